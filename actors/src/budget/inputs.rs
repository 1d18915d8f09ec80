//! A budget for jobs that turn a text into a tree, such as compiling a document or mapping a webhook's body.
//!
//! The tree can take 80 times the memory of its text, so large inputs run one at a time, whatever the number of cores.
//! They also run on the same thread. The allocator keeps freed memory in a thread's arena for ten seconds, so even
//! consecutive jobs would add up on different threads.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread;

use orbit_raft::internal::BlockingPool;
use tokio::sync::{OnceCell, OwnedSemaphorePermit, Semaphore};

use super::spawn_with_permit;

/// Inputs up to this size have permits of their own, so that they never wait behind large ones.
const SMALL_BYTES_MAX: usize = 256 << 10;
const SMALL_JOBS_MAX: usize = 4;

type Job = Box<dyn FnOnce() + Send>;

#[derive(Debug)]
pub(crate) struct InputBudget {
    pool: BlockingPool,
    small: Arc<Semaphore>,
    large: Arc<Semaphore>,
    /// The queue of the thread for large inputs. The thread starts on demand, and ends with the budget.
    thread: OnceCell<mpsc::Sender<Job>>,
}

impl InputBudget {
    pub(super) fn new(pool: BlockingPool) -> Self {
        let [small, large] = [SMALL_JOBS_MAX, 1].map(|jobs| Arc::new(Semaphore::new(jobs)));
        Self { pool, small, large, thread: OnceCell::new() }
    }

    /// Waits until there is room for an input of this size.
    pub(crate) async fn acquire(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(if bytes <= SMALL_BYTES_MAX { &self.small } else { &self.large }).acquire_owned().await.ok()
    }

    /// Runs a job once there is room for its input. Returns `None` if it panics, or gets no thread.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        bytes: usize,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let permit = self.acquire(bytes).await?;
        if bytes <= SMALL_BYTES_MAX {
            return spawn_with_permit(self.pool, permit, job).await;
        }
        let thread = self.thread.get_or_try_init(|| async { start_thread() }).await.ok()?.clone();
        // Wait for the result in a blocking job, so that a simulation stays deterministic.
        let delegate = move || {
            let (sender, result) = mpsc::channel();
            thread.send(Box::new(move || drop(sender.send(job())))).ok()?;
            result.recv().ok()
        };
        spawn_with_permit(self.pool, permit, delegate).await?
    }
}

fn start_thread() -> std::io::Result<mpsc::Sender<Job>> {
    let (sender, jobs) = mpsc::channel::<Job>();
    let serve = move || jobs.into_iter().for_each(|job| drop(catch_unwind(AssertUnwindSafe(job))));
    thread::Builder::new().name("large-inputs".to_owned()).spawn(serve).map(|_| sender)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use orbit_raft::Production;

    use super::*;

    const LARGE_BYTES: usize = SMALL_BYTES_MAX + 1;

    #[test]
    fn large_input_runs_alone_and_leaves_room_for_small_ones() {
        let budget = InputBudget::new(BlockingPool::of::<Production>());
        let fill = |bytes| std::iter::from_fn(|| budget.acquire(bytes).now_or_never()).collect::<Vec<_>>();
        let (large, small) = (fill(LARGE_BYTES), fill(SMALL_BYTES_MAX));
        assert_eq!((large.len(), small.len()), (1, SMALL_JOBS_MAX));
    }

    #[tokio::test]
    async fn thread_for_large_inputs_survives_a_panic() {
        let budget = InputBudget::new(BlockingPool::of::<Production>());
        let thread = || budget.run(LARGE_BYTES, || thread::current().id());
        let first = thread().await.unwrap();
        assert_eq!(budget.run::<()>(LARGE_BYTES, || panic!("planted")).await, None);
        assert_eq!(thread().await, Some(first));
    }
}
