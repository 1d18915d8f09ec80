//! Tracks the log index up to which a group's state is durable.
//!
//! A snapshot does not flush the state, so openraft's snapshot index can be ahead of the durable state. Only the
//! durable index is a safe limit for purging the log.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::consensus::RaftLogId;

/// The log index up to which the state is durable. It never decreases, and clones share it.
#[derive(Debug, Clone, Default)]
pub(crate) struct DurableIndex(Arc<AtomicU64>);

impl DurableIndex {
    /// Records that the state is durable up to and including `last`.
    pub(crate) fn reached(&self, last: Option<RaftLogId>) {
        self.0.fetch_max(last.map_or(0, |last| last.index + 1), Ordering::AcqRel);
    }

    /// Index of the first entry that may not be durable.
    pub(crate) fn next(&self) -> u64 {
        self.0.load(Ordering::Acquire)
    }
}
