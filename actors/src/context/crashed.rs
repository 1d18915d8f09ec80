//! Executions stopped by an internal error. Others are unaffected, and the next leader retries them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

/// Maximum entries. An execution that is not recorded is retried on its next input.
const MAX: usize = 1_000;

/// The crashed executions of a shard, with their errors.
#[derive(Debug, Default)]
pub(crate) struct CrashedExecutions(Mutex<HashMap<Arc<str>, String>>);

impl CrashedExecutions {
    fn with<R>(&self, act: impl FnOnce(&mut HashMap<Arc<str>, String>) -> R) -> R {
        act(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn insert(&self, id: Arc<str>, why: String) {
        self.with(|broken| {
            if broken.len() < MAX {
                broken.insert(id, why);
            }
        });
    }

    /// The user-facing error message of a crashed execution.
    pub(crate) fn message(&self, id: &str) -> Option<String> {
        self.with(|broken| broken.get(id).cloned()).map(|why| {
            format!(
                "the execution hit an internal error and is stopped until the shard leader changes or the node \
                 restarts: {why}"
            )
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.with(|broken| broken.len())
    }

    /// Called when leadership ends.
    pub(crate) fn clear(&self) {
        self.with(HashMap::clear);
    }
}
