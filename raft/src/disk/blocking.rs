//! Keeps disk waits off the runtime's worker threads, which also send and answer Raft heartbeats.

use tokio::runtime::{Handle, RuntimeFlavor, worker_index};

use super::Error;

/// Runs slow work on the calling thread. If the caller is a worker thread of the runtime, another thread takes over its
/// tokio tasks.
pub fn block_in_place<R>(job: impl FnOnce() -> R) -> R {
    // Tokio's `block_in_place` panics on a current-thread runtime, and in a `LocalSet`, which is not on a worker
    // thread.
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
