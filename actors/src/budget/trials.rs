//! The budget for trials: backtests, previews and migration checks of one execution.
//!
//! A trial runs workflow rules and stores nothing, so it can stop at any point. Each expression has a budget, but a
//! small document can evaluate thousands of them.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::BlockingPool;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use workflow::internal::StopFlag;

use super::spawn_with_permit;
use crate::error::{Code, Error, Result};

const TRIALS_MAX: usize = 4;
/// Maximum wait for a permit.
const WAIT_MAX: Duration = Duration::from_secs(3);
/// Maximum duration of a trial. A real decision that takes as long sets its execution aside.
const DURATION_MAX: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct TrialBudget {
    pool: BlockingPool,
    permits: Arc<Semaphore>,
}

struct StopOnDrop(StopFlag);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.set();
    }
}

impl TrialBudget {
    pub(super) fn new(pool: BlockingPool) -> Self {
        Self { pool, permits: Arc::new(Semaphore::new(TRIALS_MAX)) }
    }

    /// Runs a trial on the blocking pool. Its flag is set when its time is up, or when this future is dropped.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        trial: impl FnOnce(&StopFlag) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let Ok(Ok(permit)) = timeout(WAIT_MAX, Arc::clone(&self.permits).acquire_owned()).await else {
            let message = "too many backtests, previews and migration checks are running; retry later";
            return Err(Error::new(Code::Overloaded, message));
        };
        let flag = StopFlag::default();
        let guard = StopOnDrop(flag.clone());
        let mut job = pin!(spawn_with_permit(self.pool, permit, move || trial(&flag)));
        let in_time = timeout(DURATION_MAX, &mut job).await;
        drop(guard);
        let result = if let Ok(result) = in_time { result } else { job.await };
        result.ok_or_else(|| Error::new(Code::Internal, "the execution could not be analyzed; see the node's log"))?
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use orbit_raft::Production;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn trial_is_stopped_when_its_time_is_up_and_returns_its_result() {
        let budget = TrialBudget::new(BlockingPool::of::<Production>());
        let mut trial = pin!(budget.run(|flag| {
            while !flag.is_set() {
                std::thread::yield_now();
            }
            Ok("partial")
        }));
        assert_eq!((&mut trial).now_or_never(), None);
        tokio::time::advance(DURATION_MAX * 2).await;
        assert_eq!(trial.await, Ok("partial"));
    }
}
