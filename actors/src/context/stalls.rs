//! The repeated failures of a shard's executions, and the stalls that the detector has found. Empty on a follower.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use orbit_wire::node::Stall;
use tokio::time::Instant;

use crate::error::Error;

/// Maximum executions per shard whose failures are tracked, and maximum stalls.
pub(crate) const STALLS_MAX: usize = 1_000;
const MESSAGE_CHARS_MAX: usize = 200;

/// The limits by which a shard judges the progress of its executions.
#[derive(Clone, Copy, Debug)]
pub struct ProgressOptions {
    /// An execution is stalled once due work has not happened for this long.
    pub stall_timeout: Duration,
    /// For tests: a limit for the commits of executions that is lower than that of a log entry.
    pub commit_bytes_max: Option<usize>,
}

impl Default for ProgressOptions {
    fn default() -> Self {
        Self { stall_timeout: Duration::from_secs(60), commit_bytes_max: None }
    }
}

/// Work that is repeated until it succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Attempt {
    Commit,
    TaskResult,
    /// The receipt of messages from this shard.
    Messages(u16),
}

/// Failures of one kind without a success in between.
#[derive(Clone, Debug)]
pub(crate) struct Failures {
    pub(crate) first: Instant,
    last: Instant,
    pub(crate) message: String,
}

#[derive(Debug, Default)]
struct State {
    failures: BTreeMap<String, BTreeMap<Attempt, Failures>>,
    stalls: BTreeMap<String, Stall>,
}

#[derive(Debug, Default)]
pub(crate) struct Stalls(Mutex<State>);

impl Stalls {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn failed(&self, id: &str, attempt: Attempt, error: &Error) {
        let (failures, last) = (&mut self.lock().failures, Instant::now());
        if failures.len() < STALLS_MAX || failures.contains_key(id) {
            let kinds = failures.entry(id.to_owned()).or_default();
            let first = kinds.get(&attempt).map_or(last, |earlier| earlier.first);
            let message = error.message.chars().take(MESSAGE_CHARS_MAX).collect();
            kinds.insert(attempt, Failures { first, last, message });
        }
    }

    pub(crate) fn succeeded(&self, id: &str, attempt: Attempt) {
        if let Some(kinds) = self.lock().failures.get_mut(id) {
            kinds.remove(&attempt);
        }
    }

    /// Forgets an execution that has ended, or is no longer set aside.
    pub(crate) fn forget(&self, id: &str) {
        let mut state = self.lock();
        state.failures.remove(id);
        state.stalls.remove(id);
    }

    /// The failures that have recurred over at least `timeout`. Forgets those that have stopped for twice as long.
    pub(crate) fn lasting_failures(&self, timeout: Duration) -> Vec<(String, Attempt, Failures)> {
        let mut lasting = Vec::new();
        self.lock().failures.retain(|id, kinds| {
            kinds.retain(|_, failures| failures.last.elapsed() < 2 * timeout);
            let first = kinds.iter().find(|(_, failures)| failures.last - failures.first >= timeout);
            lasting.extend(first.map(|(attempt, failures)| (id.clone(), *attempt, failures.clone())));
            !kinds.is_empty()
        });
        lasting
    }

    pub(crate) fn publish(&self, stalls: BTreeMap<String, Stall>) {
        self.lock().stalls = stalls;
    }

    /// Reports a stall ahead of the detector's next scan.
    pub(crate) fn add(&self, stall: Stall) {
        self.lock().stalls.insert(stall.execution_id.clone(), stall);
    }

    pub(crate) fn get(&self, id: &str) -> Option<Stall> {
        self.lock().stalls.get(id).cloned()
    }

    pub(crate) fn all(&self) -> Vec<Stall> {
        self.lock().stalls.values().cloned().collect()
    }

    pub(crate) fn clear(&self) {
        *self.lock() = State::default();
    }
}
