//! Facts that belong to a run's ledger but record no event, because its history may have ended.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ItemKind;
use super::fold::Moment;
use crate::event::Seq;
use crate::key::Key;
use crate::state::envelope::HasPayloads;
use crate::state::row_kind::working::RowKind;
use crate::state::rows::ReadRows;
use crate::state::{self, RowError, Table};

/// A stored row beside the history. New variants go last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Note {
    /// A worker reported a success after the run had ended.
    LateSuccess {
        /// The sequence number of the dispatch.
        dispatch: Seq,
        /// The last event of the run at that time.
        after: Seq,
        /// The time of the report, ms.
        at_ms: u64,
    },
    /// An item was closed.
    Closed {
        /// The item's [name](super::Item::name).
        item: String,
        /// The item's revision at that time.
        revision: u64,
        /// The way in which it was closed.
        resolution: Resolution,
    },
}

/// The way in which an item was closed. New variants go last.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Resolution {
    /// An operator has dealt with it.
    Settled {
        /// The operator's explanation.
        reason: String,
        /// The operator's name, if the cluster knows it.
        by: Option<String>,
        /// The time, ms.
        at_ms: u64,
    },
    /// The execution with this id owns it now.
    HandedOver(String),
    /// The signal was delivered again.
    Redelivered,
}

impl HasPayloads for Note {}

impl Note {
    /// The key of its row. A later note about the same subject replaces it.
    pub(crate) fn key(&self) -> Key {
        match self {
            Self::LateSuccess { dispatch, .. } => format!("result:{dispatch}").into(),
            Self::Closed { item, .. } => item.as_str().into(),
        }
    }
}

/// The notes among the stored rows of a run.
///
/// # Errors
/// A row cannot be read.
pub fn stored_notes(rows: &Arc<dyn ReadRows>) -> Result<Vec<Note>, RowError> {
    let table: Table<Note> = state::table(RowKind::LedgerNote, rows);
    let notes = table.iter().map(|(_, note)| note.clone()).collect();
    rows.failure().map_or(Ok(notes), Err)
}

/// True if an operator has settled the failure that the event `last_seq` records. That needs no fold.
#[must_use]
pub fn is_failure_settled(notes: &[Note], last_seq: Seq) -> bool {
    let current = (ItemKind::Failure.name(), Moment { seq: last_seq, ..Moment::default() }.revision());
    notes.iter().any(|note| matches!(note, Note::Closed { item, revision, .. } if (&**item, *revision) == current))
}
