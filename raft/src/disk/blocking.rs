//! Keeps disk waits off the runtime's workers, which also send and answer Raft heartbeats.

use tokio::runtime::{Handle, RuntimeFlavor, worker_index};

use super::Error;

/// Runs slow work on the calling thread. If that is one of the runtime's workers, another thread takes over its tasks.
pub fn block_in_place<R>(job: impl FnOnce() -> R) -> R {
    // Tokio panics on a current-thread runtime, and in a `LocalSet`, which does not run on a worker.
    let is_multi_thread = || Handle::try_current().is_ok_and(|it| it.runtime_flavor() == RuntimeFlavor::MultiThread);
    if worker_index().is_some() && is_multi_thread() { tokio::task::block_in_place(job) } else { job() }
}

/// Runs disk I/O on the blocking thread pool.
pub(super) async fn spawn_blocking<R: Send + 'static>(
    what: &'static str,
    job: impl FnOnce() -> Result<R, Error> + Send + 'static,
) -> Result<R, Error> {
    tokio::task::spawn_blocking(job).await.map_err(|e| Error::failed(what, e))?
}
