//! Cancellation safety.
//!
//! A caller that disconnects drops its request's future at any await point. Most writes are safe anyway: they consist
//! of one actor message or one proposal, which completes without the caller. A write that needs several such operations
//! uses [`detached`].

use futures::FutureExt;
use tracing::Instrument;

use crate::error::Result;
use crate::failure::shutting_down;

/// Runs `work` in its own task, so that it finishes even if this future is dropped.
pub(crate) async fn detached<T: Send + 'static>(work: impl Future<Output = Result<T>> + Send + 'static) -> Result<T> {
    match tokio::spawn(work.in_current_span().boxed()).await.map_err(tokio::task::JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        // The task was cancelled, which happens only when the runtime shuts down.
        Err(Err(_)) => Err(shutting_down()),
    }
}
