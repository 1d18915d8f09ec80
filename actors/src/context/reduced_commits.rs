//! The executions whose commits are kept small, because a larger one was refused. The shard remembers them, because an
//! actor may leave memory before its input is repeated.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The time after which an execution tries commits of full size again.
const LIFETIME: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct ReducedCommits(Mutex<BTreeMap<Arc<str>, (usize, Instant)>>);

impl ReducedCommits {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<Arc<str>, (usize, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set(&self, id: &Arc<str>, size: usize) {
        let (mut sizes, now) = (self.lock(), Instant::now());
        sizes.retain(|_, (_, until)| now < *until);
        sizes.insert(Arc::clone(id), (size, now + LIFETIME));
    }

    /// The maximum number of events, and of inputs, in a commit of this execution.
    pub(crate) fn size(&self, id: &str) -> Option<usize> {
        self.lock().get(id).filter(|(_, until)| Instant::now() < *until).map(|(size, _)| *size)
    }
}
