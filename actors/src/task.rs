//! Spawns the tasks for which one more allocation does not matter.

use futures::FutureExt;
use tokio::task::JoinHandle;

/// Like [`tokio::spawn`], which compiles 30 kB of code for each type of future. Boxed futures share one copy.
pub fn spawn_boxed(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(task.boxed())
}
