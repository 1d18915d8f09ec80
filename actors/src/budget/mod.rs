//! Node-wide limits on the work in progress, so that no workload starves requests or Raft heartbeats.
//!
//! - `background`: timers, messages, batch operations and retention
//! - `bytes`: large requests and large commits
//! - `decisions`, `worker_threads`: concurrent decisions, and the threads that they run on
//! - `inputs`: documents being compiled, and webhook bodies being mapped
//! - `parsing`: large JSON in requests
//! - `reads`: reads of stored state
//! - `trials`: backtests, previews and migration checks
//!
//! All shards use the same budgets, so a shard that cannot commit must not hold its share forever. A share of the
//! `background` or `bytes` budget therefore expires after a time, and the work that held it continues outside the
//! budget.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::BlockingPool;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit, oneshot};

mod background;
mod bytes;
mod decisions;
mod inputs;
mod parsing;
mod reads;
mod trials;
mod worker_threads;

pub(crate) use background::BackgroundBudget;
pub(crate) use bytes::ByteBudget;
pub(crate) use decisions::{DecisionBudget, LARGE_CACHE_BYTES};
pub use parsing::parse_within_budget;
pub(crate) use reads::ReadBudget;
pub(crate) use worker_threads::share_woken_task;

/// The budgets of a node.
#[derive(Debug)]
pub(crate) struct Budgets {
    pub(crate) background: BackgroundBudget,
    pub(crate) bytes: ByteBudget,
    pub(crate) compilations: inputs::InputBudget,
    pub(crate) decisions: DecisionBudget,
    pub(crate) reads: ReadBudget,
    pub(crate) trials: trials::TrialBudget,
    pub(crate) webhooks: inputs::InputBudget,
}

impl Budgets {
    pub(crate) fn new(pool: BlockingPool) -> Self {
        Self {
            background: BackgroundBudget::default(),
            bytes: ByteBudget::default(),
            compilations: inputs::InputBudget::new(pool),
            decisions: DecisionBudget::default(),
            reads: ReadBudget::new(pool),
            trials: trials::TrialBudget::new(pool),
            webhooks: inputs::InputBudget::new(pool),
        }
    }
}

/// A share of a budget. It is returned when its last clone is dropped, or when it expires.
#[derive(Clone, Debug)]
pub(crate) struct Share {
    _alive: Arc<oneshot::Sender<()>>,
}

/// Permits that are granted in the order of the calls, each for a limited time.
#[derive(Debug)]
struct Pool {
    permits: Arc<Semaphore>,
    capacity: u32,
    lease: Duration,
}

impl Pool {
    fn new(capacity: u32, lease: Duration) -> Self {
        Self { permits: Arc::new(Semaphore::new(capacity as usize)), capacity, lease }
    }

    /// Waits for `amount` permits, or for the whole pool if it is smaller than `amount`.
    async fn acquire(&self, amount: usize) -> Share {
        let amount = u32::try_from(amount).unwrap_or(u32::MAX).min(self.capacity);
        // Acquiring cannot fail, because the semaphore is never closed.
        let permit = Arc::clone(&self.permits).acquire_many_owned(amount).await.ok();
        let (alive, dropped) = oneshot::channel();
        let released = tokio::time::timeout(self.lease, dropped);
        tokio::spawn(async move {
            let _ = released.await;
            drop(permit);
        });
        Share { _alive: Arc::new(alive) }
    }
}

/// Runs synchronous work once it has a permit.
async fn with_permit<T>(permits: &Semaphore, work: impl FnOnce() -> T) -> T {
    let _permit = acquire(permits).await;
    work()
}

/// Runs a job on the blocking pool. It keeps its permit even if this future is dropped.
async fn spawn_with_permit<T: Send + 'static>(
    pool: BlockingPool,
    permit: OwnedSemaphorePermit,
    job: impl FnOnce() -> T + Send + 'static,
) -> Option<T> {
    pool.run(move || {
        let _permit = permit;
        job()
    })
    .await
}

async fn acquire(permits: &Semaphore) -> Option<SemaphorePermit<'_>> {
    // Unlike `Semaphore::acquire`, `try_acquire` never yields while a permit is free. The semaphore is never closed.
    match permits.try_acquire() {
        Ok(permit) => Some(permit),
        Err(_) => permits.acquire().await.ok(),
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    const LEASE: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn share_is_released_when_its_last_clone_drops_or_it_expires() {
        let (pool, began) = (Pool::new(4, LEASE), Instant::now());
        let first = pool.acquire(100).await;
        let clone = first.clone();
        drop(first);
        assert!(tokio::time::timeout(LEASE / 4, pool.acquire(1)).await.is_err());
        drop(clone);
        let _stalled = pool.acquire(4).await;
        assert_eq!(began.elapsed(), LEASE / 4);
        pool.acquire(4).await;
        assert_eq!(began.elapsed(), LEASE / 4 + LEASE);
    }
}
