//! Tasks that the worker has received and whose results are not yet acknowledged.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use tokio_util::sync::CancellationToken;

/// Task tokens, each with its cancellation handle.
#[derive(Debug, Default)]
pub(super) struct InFlightTasks {
    tokens: Mutex<BTreeMap<String, CancellationToken>>,
    /// Set when the worker shuts down.
    ending: AtomicBool,
}

impl InFlightTasks {
    /// Adds a task. Returns `None` for a duplicate delivery, which must not run again.
    pub(super) fn add(&self, token: &str) -> Option<CancellationToken> {
        let mut in_flight = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        if in_flight.contains_key(token) {
            return None;
        }
        let stop = CancellationToken::new();
        in_flight.insert(token.to_owned(), stop.clone());
        Some(stop)
    }

    /// Removes an acknowledged task.
    pub(super) fn remove(&self, token: &str) {
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner).remove(token);
    }

    /// All tokens.
    pub(super) fn list(&self) -> Vec<String> {
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner).keys().cloned().collect()
    }

    /// Cancels these tasks.
    pub(super) fn cancel(&self, tokens: &[String]) {
        let in_flight = self.tokens.lock().unwrap_or_else(PoisonError::into_inner);
        tokens.iter().filter_map(|token| in_flight.get(token)).for_each(CancellationToken::cancel);
    }

    /// Cancels all tasks at shutdown. They are dispatched again to other workers.
    pub(super) fn cancel_all(&self) {
        self.ending.store(true, Ordering::SeqCst);
        self.tokens.lock().unwrap_or_else(PoisonError::into_inner).values().for_each(CancellationToken::cancel);
    }

    /// True once shutdown has cancelled all tasks.
    pub(super) fn is_shutting_down(&self) -> bool {
        self.ending.load(Ordering::SeqCst)
    }
}
