//! The budget for decisions. Each decision occupies a thread for as long as it runs.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::Semaphore;

use super::worker_threads::WorkerThreads;
use super::{acquire, with_permit};

const DECISIONS_MAX: usize = 128;
/// Limits one faulty workflow to a quarter of the threads that run decisions.
const PER_WORKFLOW_MAX: usize = DECISIONS_MAX / 4;

/// Limits the concurrent decisions of a node, and of each version of a workflow.
#[derive(Debug)]
pub(crate) struct DecisionBudget {
    all: Semaphore,
    by_workflow: Mutex<HashMap<String, Arc<Semaphore>>>,
    threads: WorkerThreads,
}

impl Default for DecisionBudget {
    fn default() -> Self {
        Self { all: Semaphore::new(DECISIONS_MAX), by_workflow: Mutex::default(), threads: WorkerThreads::default() }
    }
}

impl DecisionBudget {
    /// Runs a decision of `workflow` once both limits allow it.
    pub(crate) async fn run<T>(&self, workflow: String, decide: impl FnOnce() -> T) -> T {
        let of_workflow = {
            let mut by_workflow = self.by_workflow.lock().unwrap_or_else(PoisonError::into_inner);
            // Before the map grows, forget the versions without a decision in progress.
            if by_workflow.len() == by_workflow.capacity() && !by_workflow.contains_key(&workflow) {
                by_workflow.retain(|_, permits| Arc::strong_count(permits) > 1);
            }
            Arc::clone(by_workflow.entry(workflow).or_insert_with(|| Arc::new(Semaphore::new(PER_WORKFLOW_MAX))))
        };
        let _permit = acquire(&of_workflow).await;
        with_permit(&self.all, || self.threads.run(decide)).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn idle_versions_are_forgotten() {
        let budget = DecisionBudget::default();
        for version in 0..1_000 {
            budget.run(version.to_string(), || ()).await;
        }
        assert!(budget.by_workflow.lock().unwrap().len() < 16);
    }
}
