//! Writes and reads rows that refer to their large payloads (see [`crate::state::envelope`]).
//!
//! The list of a unit's consumed signals only grows. From the second signal on, each one is written once, to a row of
//! the head's kind, and the unit's envelope holds their number:
//!
//! ```text
//! key = "consumed" 00 │ unit 00 │ index u32
//! ```

use std::collections::BTreeMap;
use std::hash::Hash;
use std::sync::Arc;

use serde::Serialize;

use super::rows::{RowKey, decode, encode, encode_without_input, head_row};
use super::{InputRow, Lookup, RowError, Table, Unit, changes};
use crate::key::Key;
use crate::state::envelope::{Envelope, HasPayloads};
use crate::state::row_kind::working::RowKind;
use crate::state::rows::{ReadRows, RowChange};
use crate::state::run_state::RunState;
use crate::value::Payload;

/// The parts of a row that a reader loads. Workflow rules need [`Complete`](Self::Complete) rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowDetail {
    /// Large payloads may read as `null`, and consumed signals may be missing.
    Outline,
    /// Consumed signals may be missing.
    Payloads,
    /// Everything.
    Complete,
}

fn consumed_prefix(unit: &[u8]) -> Vec<u8> {
    [b"consumed\0", unit, b"\0"].concat()
}

fn consumed_key(unit: &[u8], index: usize) -> Vec<u8> {
    let mut key = consumed_prefix(unit);
    key.extend((index as u32).to_be_bytes());
    key
}

/// Adds to a decoded outline the parts that are stored separately.
pub(super) fn resolve<V: HasPayloads>(
    rows: &dyn ReadRows,
    key: &[u8],
    envelope: &Envelope<'_>,
    mut row: V,
) -> Result<V, RowError> {
    if rows.detail() != RowDetail::Outline {
        envelope.resolve(&mut row, |reference| rows.payload(reference))?;
    }
    if envelope.consumed_signals == 0 || rows.detail() != RowDetail::Complete {
        return Ok(row);
    }
    let signals = row.consumed_signals().filter(|signals| signals.is_empty());
    let signals = signals.ok_or_else(|| RowError::Damaged("its number of consumed signals is invalid".to_owned()))?;
    // Ignore rows beyond the unit's count, which a reader without a snapshot may find.
    let mut stored = rows.scan(RowKind::Head, &consumed_prefix(key))?.into_iter();
    for index in 0..envelope.consumed_signals {
        let Some((_, signal)) = stored.next().filter(|(found, _)| *found == consumed_key(key, index)) else {
            return Err(RowError::Damaged(format!("its consumed signal {index} is missing")));
        };
        let envelope = Envelope::open(&signal)?;
        signals.push(resolve(rows, key, &envelope, decode(envelope.outline)?)?);
    }
    Ok(row)
}

/// The number of consumed signals that have rows, by unit.
#[derive(Debug, Default)]
pub(crate) struct ConsumedRows {
    /// The rows that the run was loaded from.
    rows: Option<Arc<dyn ReadRows>>,
    written: BTreeMap<Key, usize>,
}

impl ConsumedRows {
    pub(crate) fn stored(rows: &Arc<dyn ReadRows>) -> Self {
        Self { rows: Some(Arc::clone(rows)), written: BTreeMap::new() }
    }

    pub(crate) fn has_written(&self) -> bool {
        !self.written.is_empty()
    }

    /// Records a unit's new count, and returns the previous one. If that cannot be read, all rows are written again.
    fn replace(&mut self, unit: &Key, count: usize) -> usize {
        let stored = || {
            let row = self.rows.as_ref()?.get(RowKind::Unit, unit.as_bytes()).ok()??;
            Some(Envelope::open(&row).ok()?.consumed_signals)
        };
        self.written.insert(unit.clone(), count).or_else(stored).unwrap_or(0)
    }
}

pub(super) struct Writer<'a> {
    changes: Vec<RowChange>,
    large: &'a mut Vec<Payload>,
}

impl Writer<'_> {
    pub(super) fn table<V, K>(&mut self, kind: RowKind, table: &mut Table<V, K>)
    where
        V: Serialize + HasPayloads,
        K: RowKey + Ord + Hash + Clone + Lookup<K>,
    {
        for key in table.take_changed() {
            let value = table.cached_mut(&key).map(|row| Envelope::seal(row, encode, self.large));
            self.changes.push(RowChange { kind, key: key.to_bytes(), value });
        }
    }

    fn unit(&mut self, key: &Key, unit: &mut Unit, consumed: &mut ConsumedRows) -> Vec<u8> {
        if unit.taken.len() < 2 {
            return Envelope::seal(unit, encode, self.large);
        }
        let mut signals = std::mem::take(&mut unit.taken);
        let stored = consumed.replace(key, signals.len());
        for (index, signal) in signals.iter_mut().enumerate().skip(stored) {
            let row = Envelope::seal(signal, encode, self.large);
            self.changes.push(head_row(&consumed_key(key.as_bytes(), index), row));
        }
        let row = Envelope::seal_with_signals(unit, signals.len(), encode, self.large);
        unit.taken = signals;
        row
    }
}

impl RunState {
    /// The head and all changed rows. They refer to their large payloads, which are added to
    /// `large`. An input that already has a row of its own stays there.
    pub(crate) fn take_changes_with_references(
        &mut self,
        input_row: InputRow,
        consumed: &mut ConsumedRows,
        large: &mut Vec<Payload>,
    ) -> Vec<RowChange> {
        let base = &mut self.base;
        let head = match base.head.input.take_if(|_| input_row == InputRow::Stored) {
            Some(input) => {
                let head = Envelope::seal(&mut base.head, encode_without_input, large);
                base.head.input = Some(input);
                head
            }
            None => Envelope::seal(&mut base.head, encode, large),
        };
        let mut writer = Writer { changes: vec![head_row(&[], head)], large };
        for key in base.units.take_changed() {
            let value = base.units.cached_mut(&key).map(|unit| writer.unit(&key, unit, consumed));
            writer.changes.push(RowChange { kind: RowKind::Unit, key: key.to_bytes(), value });
        }
        writer.table(RowKind::Item, &mut base.items);
        changes(RowKind::Timer, &mut base.timers, &mut writer.changes);
        writer.table(RowKind::Closing, &mut base.closings);
        changes(RowKind::UndoList, &mut base.undo_lists, &mut writer.changes);
        changes(RowKind::Undo, &mut base.undos, &mut writer.changes);
        writer.table(RowKind::Handler, &mut base.handlers);
        changes(RowKind::HandOver, &mut base.hand_overs, &mut writer.changes);
        writer.table(RowKind::Signal, &mut base.signals);
        self.tables.write(&mut writer);
        writer.changes
    }
}
