//! The released state of a run, and its rows.

use std::sync::Arc;

use crate::event::{Event, Recorded};
use crate::state::envelope::PayloadRef;
use crate::state::references::RowDetail;
use crate::state::{Execution, RowError, RowKind, StoredRow};
use crate::value::Payload;
use crate::working::{self, RowDifference};

/// A row that changed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RowChange {
    /// The row's kind.
    pub kind: RowKind,
    /// The row's key within the run.
    pub key: Vec<u8>,
    /// The new value. `None` if the row was deleted.
    pub value: Option<Vec<u8>>,
}

/// A row that differs between two states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The row's kind.
    pub kind: RowKind,
    /// The row's key as text. Empty for the head.
    pub key: String,
    /// The lines of the row's debug output that appear only in the first state. `None` if that state lacks the row.
    pub first: Option<String>,
    /// The lines of the row's debug output that appear only in the second state. `None` if that state lacks the row.
    pub second: Option<String>,
}

/// Read access to the rows of one run.
pub trait ReadRows: std::fmt::Debug + Send + Sync {
    /// The value of one row.
    ///
    /// # Errors
    /// [`RowError::Unreadable`].
    fn get(&self, kind: RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError>;

    /// All rows whose key begins with `prefix`: keys and values.
    ///
    /// # Errors
    /// [`RowError::Unreadable`].
    fn scan(&self, kind: RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError>;

    /// Like [`scan`](Self::scan), one row at a time: its key and its value.
    ///
    /// # Errors
    /// [`RowError::Unreadable`].
    fn visit(&self, kind: RowKind, prefix: &[u8], visitor: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), RowError> {
        self.scan(kind, prefix)?.iter().for_each(|(key, value)| visitor(key, value));
        Ok(())
    }

    /// The parts of a row that this reader loads.
    #[doc(hidden)]
    fn detail(&self) -> RowDetail {
        RowDetail::Complete
    }

    /// A large payload of the run.
    #[doc(hidden)]
    fn payload(&self, _reference: &PayloadRef) -> Result<Payload, RowError> {
        Err(RowError::Unreadable("it refers to a payload, and this store has none".to_owned()))
    }

    /// Records a read error that occurred during a decision, for [`failure`](Self::failure) to return.
    fn fail(&self, error: RowError);

    /// The first recorded read error, if any. Check this after each command. A decision that was made without a row
    /// that failed to load must be discarded, together with the in-memory run.
    fn failure(&self) -> Option<RowError>;
}

/// A released store. It has no rows of newer kinds.
#[derive(Debug)]
struct ReleasedRows(Arc<dyn ReadRows>);

impl working::ReadRows for ReleasedRows {
    fn get(&self, kind: working::RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        kind.into_released().map_or(Ok(None), |kind| self.0.get(kind, key))
    }

    fn scan(&self, kind: working::RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        kind.into_released().map_or(Ok(Vec::new()), |kind| self.0.scan(kind, prefix))
    }

    fn visit(&self, kind: working::RowKind, prefix: &[u8], each: &mut dyn FnMut(&[u8], &[u8])) -> Result<(), RowError> {
        kind.into_released().map_or(Ok(()), |kind| self.0.visit(kind, prefix, each))
    }

    fn detail(&self) -> RowDetail {
        self.0.detail()
    }

    fn payload(&self, reference: &PayloadRef) -> Result<Payload, RowError> {
        self.0.payload(reference)
    }

    fn fail(&self, error: RowError) {
        self.0.fail(error);
    }

    fn failure(&self) -> Option<RowError> {
        self.0.failure()
    }
}

pub(super) fn working_rows(rows: &Arc<dyn ReadRows>) -> Arc<dyn working::ReadRows> {
    Arc::new(ReleasedRows(Arc::clone(rows)))
}

pub(super) fn released_changes(changes: Vec<working::RowChange>) -> Vec<RowChange> {
    let released =
        |working::RowChange { kind, key, value }| Some(RowChange { kind: kind.into_released()?, key, value });
    changes.into_iter().filter_map(released).collect()
}

impl Execution {
    /// Applies one event of the history.
    pub fn evolve(&mut self, recorded: &Recorded) {
        self.apply(&recorded.into());
    }

    /// Computes the state from a history.
    #[must_use]
    pub fn fold(history: &[Recorded]) -> Self {
        let mut state = Self::default();
        history.iter().for_each(|recorded| state.evolve(recorded));
        state.forget_changes();
        state
    }

    /// Appends one event.
    pub fn append(&mut self, timestamp_ms: u64, event: Event) -> Recorded {
        let recorded = Recorded { seq: self.next_seq(&event.clone().into()), timestamp_ms, event };
        self.evolve(&recorded);
        recorded
    }

    /// Opens a run that is stored in `rows`, reading only its head. Returns `None` if there is no head.
    ///
    /// # Errors
    /// [`RowError`] if the head cannot be read.
    pub fn asleep(rows: &Arc<dyn ReadRows>) -> Result<Option<Self>, RowError> {
        Ok(Self::load(&working_rows(rows))?.map(|(state, _)| state))
    }

    /// The head, and all rows that changed since the last call.
    pub fn take_changes(&mut self) -> Vec<RowChange> {
        released_changes(self.take_rows())
    }

    /// Returns up to `limit` rows that differ between the two states. Reads all rows of both states.
    #[must_use]
    pub fn differences(&self, other: &Self, limit: usize) -> Vec<Difference> {
        let released = |RowDifference { kind, key, first, second }| {
            Some(Difference { kind: kind.into_released()?, key, first, second })
        };
        self.row_differences(other, limit).into_iter().filter_map(released).collect()
    }
}
