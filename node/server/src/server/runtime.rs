//! The async runtime of a node.

use std::{env, io, thread};

use tokio::runtime::{Builder, Runtime};

/// Minimum number of runtime threads. Parsing a large payload takes tens of milliseconds, and Tokio does not preempt
/// tasks. Spare threads keep Raft heartbeats running on a machine with few cores.
const WORKER_THREADS_MIN: usize = 8;

/// Runs a node to its end on a new runtime.
pub fn block_on<T>(node: impl Future<Output = T>) -> io::Result<T> {
    let runtime = build()?;
    let result = runtime.block_on(node);
    // Do not wait for the remaining tasks, because the node has already stopped.
    runtime.shutdown_background();
    Ok(result)
}

/// Builds the runtime. Tokio's own `TOKIO_WORKER_THREADS` overrides the number of threads.
fn build() -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    if env::var_os("TOKIO_WORKER_THREADS").is_none() {
        builder.worker_threads(thread::available_parallelism().map_or(1, usize::from).max(WORKER_THREADS_MIN));
    }
    builder.enable_all().build()
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn tasks_that_do_not_yield_do_not_starve_other_tasks() {
        let runtime = build().unwrap();
        let (started, starts) = mpsc::channel();
        let mut releases = Vec::new();
        for busy in 0..8 {
            let (started, (release, released)) = (started.clone(), mpsc::channel::<()>());
            releases.push(release);
            runtime.spawn(async move {
                started.send(()).unwrap();
                released.recv()
            });
            assert!(starts.recv_timeout(Duration::from_secs(60)).is_ok(), "no task starts beside {busy} busy ones");
        }
    }
}
