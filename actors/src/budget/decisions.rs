//! The budget for decisions. Each one occupies a thread, and a slow one keeps it.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::reads::EXECUTION_READS_MAX;

/// One faulty workflow can thus take only a quarter of the threads that executions have.
const PER_WORKFLOW_MAX: usize = EXECUTION_READS_MAX / 4;

/// Limits the concurrent decisions of each version of a workflow.
#[derive(Debug, Default)]
pub(crate) struct DecisionBudget(Mutex<HashMap<String, Arc<Semaphore>>>);

impl DecisionBudget {
    /// Waits until `workflow` may begin another decision.
    pub(crate) async fn acquire(&self, workflow: &str) -> Option<OwnedSemaphorePermit> {
        let permits = {
            let mut by_workflow = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            match by_workflow.get(workflow) {
                Some(permits) => Arc::clone(permits),
                None => {
                    let permits = Arc::new(Semaphore::new(PER_WORKFLOW_MAX));
                    by_workflow.insert(workflow.to_owned(), Arc::clone(&permits));
                    permits
                }
            }
        };
        // Unlike `acquire`, `try_acquire` never yields while a permit is free. The semaphore is never closed.
        match Arc::clone(&permits).try_acquire_owned() {
            Ok(permit) => Some(permit),
            Err(_) => permits.acquire_owned().await.ok(),
        }
    }
}
