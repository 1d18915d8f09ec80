//! How far the state of a group is durable.
//!
//! The consensus library asks for the current snapshot when it starts, after it has applied again what is committed
//! and was not applied; what that applied is written and not synced. So what it calls a snapshot may be ahead of this,
//! and only this says how far the log may be purged.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::consensus::RaftLogId;

/// The log index up to which the state is durable. It never decreases, and clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct DurableIndex(Arc<AtomicU64>);

impl DurableIndex {
    /// Everything up to an entry is durable from now on.
    pub(super) fn reached(&self, last: Option<RaftLogId>) {
        self.0.fetch_max(last.map_or(0, |last| last.index + 1), Ordering::AcqRel);
    }

    /// The first entry that need not be.
    pub(crate) fn next(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
}
