//! The budget for decisions. Each decision occupies a thread for as long as it runs.
//!
//! A parsed payload can take 70 times the memory of its text. So decisions on large payloads also share a budget in
//! bytes, and so do the idle runs that keep such payloads parsed.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use workflow::decide::PAYLOAD_BYTES_MAX;

use super::worker_threads::WorkerThreads;
use super::{Pool, Share, acquire, with_permit};

const DECISIONS_MAX: usize = 128;
/// Limits one faulty workflow to a quarter of the threads that run decisions.
const PER_WORKFLOW_MAX: usize = DECISIONS_MAX / 4;
/// A decision that can read no more payload bytes than this needs no share of the byte budget.
const SMALL_BYTES_MAX: usize = 32 << 10;
/// The time after which a slow decision or commit no longer holds up others.
const LEASE: Duration = Duration::from_secs(5);
/// An idle run that caches more than this needs a share of [`IDLE_MIB_MAX`].
pub(crate) const LARGE_CACHE_BYTES: usize = 16 << 20;
const IDLE_MIB_MAX: usize = 384;

/// Limits the concurrent decisions of a node, and of each version of a workflow.
#[derive(Debug)]
pub(crate) struct DecisionBudget {
    all: Semaphore,
    by_workflow: Mutex<HashMap<String, Arc<Semaphore>>>,
    threads: WorkerThreads,
    payload_bytes: Pool,
    idle_mib: Arc<Semaphore>,
}

impl Default for DecisionBudget {
    fn default() -> Self {
        let large_max = Handle::try_current().map_or(0, |runtime| runtime.metrics().num_workers() / 2).clamp(2, 16);
        Self {
            all: Semaphore::new(DECISIONS_MAX),
            by_workflow: Mutex::default(),
            threads: WorkerThreads::default(),
            payload_bytes: Pool::new((large_max * PAYLOAD_BYTES_MAX) as u32, LEASE),
            idle_mib: Arc::new(Semaphore::new(IDLE_MIB_MAX)),
        }
    }
}

impl DecisionBudget {
    /// Runs a decision of `workflow` that can read `bytes` of payloads, once the limits allow it. Returns its share
    /// of the byte budget.
    pub(crate) async fn run(&self, workflow: String, bytes: usize, decide: impl FnOnce()) -> Option<Share> {
        let of_workflow = {
            let mut by_workflow = self.by_workflow.lock().unwrap_or_else(PoisonError::into_inner);
            // Before the map grows, forget the versions without a decision in progress.
            if by_workflow.len() == by_workflow.capacity() && !by_workflow.contains_key(&workflow) {
                by_workflow.retain(|_, permits| Arc::strong_count(permits) > 1);
            }
            Arc::clone(by_workflow.entry(workflow).or_insert_with(|| Arc::new(Semaphore::new(PER_WORKFLOW_MAX))))
        };
        let _permit = acquire(&of_workflow).await;
        let mut share = None;
        if bytes > SMALL_BYTES_MAX {
            share = Some(self.payload_bytes.acquire(bytes.min(PAYLOAD_BYTES_MAX)).await);
        }
        with_permit(&self.all, || self.threads.run(decide)).await;
        share
    }

    /// Reserves memory for the large cache of an idle run. One run always fits.
    pub(crate) fn reserve_idle(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.idle_mib).try_acquire_many_owned((bytes >> 20).min(IDLE_MIB_MAX) as u32).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn idle_versions_are_forgotten() {
        let budget = DecisionBudget::default();
        for version in 0..1_000 {
            budget.run(version.to_string(), 0, || ()).await;
        }
        assert!(budget.by_workflow.lock().unwrap().len() < 16);
    }
}
