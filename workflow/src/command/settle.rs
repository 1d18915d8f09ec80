//! Closes items of a run's ledger. That records no event, so it works for a run that has ended, too.

use super::run::Run;
use crate::ledger::{Note, Resolution};

/// Items to close, as they were when the caller folded the ledger.
#[derive(Debug)]
pub struct CloseItems {
    /// The name and the revision of each item.
    pub items: Vec<(String, u64)>,
    /// The way in which they are closed.
    pub resolution: Resolution,
}

impl CloseItems {
    /// False if somebody has closed one of the items since.
    #[must_use]
    pub fn finds_all_open(&self, run: &Run) -> bool {
        self.items.iter().all(|(name, revision)| !run.is_closed(name, *revision))
    }
}

impl Run {
    /// Closes the items. One that is already closed keeps its first resolution.
    pub fn close_items(&mut self, CloseItems { items, resolution }: CloseItems) {
        for (item, revision) in items {
            if !self.is_closed(&item, revision) {
                let note = Note::Closed { item, revision, resolution: resolution.clone() };
                self.notes.insert(note.key(), note);
            }
        }
    }

    fn is_closed(&self, item: &str, seen: u64) -> bool {
        matches!(self.notes.get(item), Some(Note::Closed { revision, .. }) if *revision >= seen)
    }
}
