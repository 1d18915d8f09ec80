//! The activity that this replica has counted as leader, and has not stored yet.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use orbit_wire::engine::ActivityRow;
use tokio::sync::Notify;

use crate::storage::activity::{self, Period};

/// Maximum entries. Beyond it, the oldest minute is dropped.
const ENTRIES_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(crate) struct PendingActivity {
    /// Counts by minute and workflow.
    counts: Mutex<BTreeMap<(u64, Arc<str>), ActivityRow>>,
    pub(crate) added: Notify,
    /// Held during a flush, so that a shutdown waits for it.
    pub(crate) flushing: tokio::sync::Mutex<()>,
}

impl PendingActivity {
    pub(crate) fn add(&self, workflow: Arc<str>, time_ms: u64, more: &ActivityRow) {
        let mut counts = self.counts.lock().unwrap_or_else(PoisonError::into_inner);
        if counts.is_empty() {
            self.added.notify_one();
        }
        activity::add(counts.entry((Period::HOUR.start_ms(time_ms), workflow)).or_default(), more);
        if counts.len() > ENTRIES_MAX {
            counts.pop_first();
        }
    }

    /// Takes all counts, each with its workflow, oldest first.
    pub(crate) fn take(&self) -> Vec<(Arc<str>, ActivityRow)> {
        let counts = std::mem::take(&mut *self.counts.lock().unwrap_or_else(PoisonError::into_inner));
        counts.into_iter().map(|((start_ms, workflow), row)| (workflow, ActivityRow { start_ms, ..row })).collect()
    }
}
