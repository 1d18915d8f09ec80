//! Limits decisions to half of the runtime's worker threads, and keeps the runtime responsive if decisions get stuck on
//! them.
//!
//! Decisions run directly on worker threads for speed. Moving a worker thread's tokio tasks to another thread for every
//! decision would cost a quarter of the throughput.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Once, Weak};
use std::thread;
use std::time::Duration;

use orbit_raft::internal::block_in_place;
use tokio::runtime::{Handle, RuntimeFlavor, worker_index};

/// Interval between the watchdog's checks. It is well below the timeout of a Raft heartbeat.
const WATCHDOG_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct WorkerThreads {
    /// Number of decisions that are running on the runtime's worker threads.
    occupied: Arc<AtomicUsize>,
    watchdog: Once,
}

impl Default for WorkerThreads {
    fn default() -> Self {
        Self { occupied: Arc::default(), watchdog: Once::new() }
    }
}

/// Decrements the count of occupied worker threads when dropped, even if the decision panics.
struct Occupation<'w>(&'w AtomicUsize);

impl Drop for Occupation<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl WorkerThreads {
    /// Runs `decide` on this worker thread, or outside the worker threads if half of them are already running
    /// decisions.
    pub(super) fn run<T>(&self, decide: impl FnOnce() -> T) -> T {
        let Some(runtime) = multi_thread_runtime() else { return decide() };
        let places = runtime.metrics().num_workers() / 2;
        let occupy = |occupied: usize| (occupied < places).then_some(occupied + 1);
        if self.occupied.try_update(Ordering::Relaxed, Ordering::Relaxed, occupy).is_err() {
            return block_in_place(decide);
        }
        let _occupation = Occupation(&self.occupied);
        self.watchdog.call_once(|| {
            let occupied = Arc::downgrade(&self.occupied);
            let builder = thread::Builder::new().name("watchdog".to_owned());
            if let Err(error) = builder.spawn(move || watch(&occupied, &runtime)) {
                tracing::warn!(%error, "the watchdog cannot start; a slow decision may delay other work");
            }
        });
        decide()
    }
}

/// The watchdog: while decisions occupy worker threads, it periodically spawns an empty task to wake another worker
/// thread. Otherwise the other threads could all be parked, and none would poll for I/O and timers.
fn watch(occupied: &Weak<AtomicUsize>, runtime: &Handle) {
    while let Some(count) = occupied.upgrade().map(|occupied| occupied.load(Ordering::Relaxed)) {
        if count > 0 {
            runtime.spawn(async {});
        }
        thread::park_timeout(WATCHDOG_INTERVAL);
    }
}

/// Call this before running workflow rules. Tokio keeps the task that this thread woke last in a LIFO slot, where no
/// other thread can steal it. Spawning an empty task pushes that task out of the slot.
pub(crate) fn share_woken_task() {
    if let Some(runtime) = multi_thread_runtime() {
        runtime.spawn(async {});
    }
}

/// The current runtime, if it has several worker threads. A simulation has only one thread.
fn multi_thread_runtime() -> Option<Handle> {
    worker_index()?;
    Handle::try_current().ok().filter(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread)
}
