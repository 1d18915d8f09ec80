//! The stored form of a run: one head row and rows of several kinds. Only changed rows are written.
//!
//! ```text
//! value = format byte 1 │ bincode 1 of the row          key = bytes of the key; for dispatches, results and
//!                                                             signals the sequence number, u64 big-endian
//! ```
//!
//! A large input would be rewritten with the head at every commit. To avoid that, the head can use format byte 2, which
//! omits the input. The input is then stored in a second row of the head's kind, with the key `input`.
//! Format byte 3 is an [`Envelope`], which refers to all large payloads of a row.
//!
//! These formats are private. The store prefixes each key with the execution and its run. A release that changes a
//! format writes a new format byte, and still reads the old one. Rows can always be rebuilt from the history.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::references::{RowDetail, resolve};
use super::{Execution, Head, RunStatus, Signal, Source, Table};
use crate::event::Seq;
use crate::key::Key;
use crate::state::envelope::{Envelope, HasPayloads, INLINE_BYTES_MAX, PayloadRef};
use crate::state::row_kind::working::RowKind;
use crate::value::Payload;

/// The format of all rows, except a head without its input.
const FORMAT: u8 = 1;
/// The format of a head whose input is in the row [`INPUT_KEY`].
const HEAD_WITHOUT_INPUT: u8 = 2;
/// The key of the input among the rows of the kind [`RowKind::Head`].
const INPUT_KEY: &[u8] = b"input";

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

/// An error in reading a stored row.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RowError {
    /// Written by a newer release.
    #[error("a row has format {0}, which needs a newer release")]
    UnknownFormat(u8),
    /// The row is corrupt.
    #[error("a row is damaged: {0}")]
    Damaged(String),
    /// The store failed to read the row.
    #[error("a row cannot be read: {0}")]
    Unreadable(String),
}

/// A stored row: its key within the run, and its value.
pub type StoredRow = (Vec<u8>, Vec<u8>);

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
    fn detail(&self) -> RowDetail {
        RowDetail::Complete
    }

    /// A large payload of the run.
    fn payload(&self, _reference: &PayloadRef) -> Result<Payload, RowError> {
        Err(RowError::Unreadable("it refers to a payload, and this store has none".to_owned()))
    }

    /// Records a read error that occurred during a decision, for [`failure`](Self::failure) to return.
    fn fail(&self, error: RowError);

    /// The first recorded read error, if any. Check this after each command. A decision that was made without a row
    /// that failed to load must be discarded, together with the in-memory run.
    fn failure(&self) -> Option<RowError>;
}

/// A key that can be stored as bytes.
pub(crate) trait RowKey: Sized {
    /// Encodes the key.
    fn to_bytes(&self) -> Vec<u8>;

    /// Decodes a key.
    fn from_bytes(bytes: &[u8]) -> Option<Self>;
}

impl RowKey for Key {
    fn to_bytes(&self) -> Vec<u8> {
        self.as_bytes().to_vec()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        std::str::from_utf8(bytes).ok().map(Key::from)
    }
}

impl RowKey for Seq {
    fn to_bytes(&self) -> Vec<u8> {
        self.to_be_bytes().to_vec()
    }

    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        bytes.try_into().ok().map(Seq::from_be_bytes)
    }
}

/// Encodes a row, with its format byte.
pub(super) fn encode<V: Serialize>(row: &V) -> Vec<u8> {
    let mut bytes = vec![FORMAT];
    // Serialization cannot fail: rows have no unsupported map keys and no fallible `Serialize` implementations.
    let written = bincode::serialize_into(&mut bytes, row);
    debug_assert!(written.is_ok(), "a row that cannot be written: {written:?}");
    bytes
}

/// Encodes a head whose input has been removed.
pub(super) fn encode_without_input(head: &Head) -> Vec<u8> {
    let mut row = encode(head);
    row[0] = HEAD_WITHOUT_INPUT;
    row
}

pub(super) fn decode<V: DeserializeOwned>(bytes: &[u8]) -> Result<V, RowError> {
    match bytes.split_first() {
        Some((&FORMAT, row)) => deserialize(row),
        Some((format, _)) => Err(RowError::UnknownFormat(*format)),
        None => Err(RowError::Damaged("it is empty".to_owned())),
    }
}

fn deserialize<V: DeserializeOwned>(row: &[u8]) -> Result<V, RowError> {
    bincode::deserialize(row).map_err(|error| RowError::Damaged(error.to_string()))
}

/// Tracks whether the input of a run has been stored in a separate row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InputRow {
    Absent,
    Stored,
}

impl Head {
    /// The key of the row that must be read together with this stored head, if its input is stored separately.
    #[must_use]
    pub fn input_key(row: &[u8]) -> Option<&'static [u8]> {
        (Envelope::open(row).ok()?.outline.first() == Some(&HEAD_WITHOUT_INPUT)).then_some(INPUT_KEY)
    }

    /// Reads the status from a stored head, without decoding the fields after it.
    #[doc(hidden)]
    pub fn stored_status(row: &[u8]) -> Result<RunStatus, RowError> {
        let ((_seq, _history_bytes, _updated_at_ms, status), _): ((Seq, u64, u64, RunStatus), _) =
            decode_head(Envelope::open(row)?.outline)?;
        Ok(status)
    }
}

fn decode_head<V: DeserializeOwned>(outline: &[u8]) -> Result<(V, InputRow), RowError> {
    match outline.split_first() {
        Some((&HEAD_WITHOUT_INPUT, head)) => Ok((deserialize(head)?, InputRow::Stored)),
        _ => Ok((decode(outline)?, InputRow::Absent)),
    }
}

fn read_head(rows: &dyn ReadRows) -> Result<Option<(Head, InputRow)>, RowError> {
    let Some(row) = rows.get(RowKind::Head, &[])? else { return Ok(None) };
    let envelope = Envelope::open(&row)?;
    let (head, input_row) = decode_head(envelope.outline)?;
    let mut head: Head = resolve(rows, &[], &envelope, head)?;
    if input_row == InputRow::Stored {
        let missing = || RowError::Damaged("the input of the run is missing".to_owned());
        head.input = Some(match rows.detail() {
            RowDetail::Outline => Payload::null(),
            _ => decode(&rows.get(RowKind::Head, INPUT_KEY)?.ok_or_else(missing)?)?,
        });
    }
    Ok(Some((head, input_row)))
}

/// The stored rows of one kind.
#[derive(Debug)]
struct StoredRows {
    kind: RowKind,
    rows: Arc<dyn ReadRows>,
}

impl StoredRows {
    /// Decodes a row. `matches` sees only its outline, so that the payloads of other rows are not read.
    fn read<V>(&self, key: &[u8], row: &[u8], matches: &dyn Fn(&V) -> bool) -> Result<Option<V>, RowError>
    where
        V: DeserializeOwned + HasPayloads,
    {
        let envelope = Envelope::open(row)?;
        let row = decode(envelope.outline)?;
        matches(&row).then(|| resolve(&*self.rows, key, &envelope, row)).transpose()
    }
}

impl<V: DeserializeOwned + HasPayloads, K: RowKey> Source<V, K> for StoredRows {
    fn load(&self, key: &K) -> Option<V> {
        let key = key.to_bytes();
        let row = self.rows.get(self.kind, &key);
        let row = row.and_then(|row| row.map_or(Ok(None), |row| self.read(&key, &row, &|_| true)));
        row.unwrap_or_else(|error| {
            self.rows.fail(error);
            None
        })
    }

    fn load_all(&self, prefix: &str) -> Vec<(K, V)> {
        self.load_matching(prefix, &|_| true)
    }

    fn load_matching(&self, prefix: &str, matches: &dyn Fn(&V) -> bool) -> Vec<(K, V)> {
        let read = |bytes: &[u8], row: &[u8]| {
            let key = K::from_bytes(bytes).ok_or_else(|| RowError::Damaged("its key is invalid".to_owned()))?;
            Ok(self.read(bytes, row, matches)?.map(|row| (key, row)))
        };
        let mut rows: Vec<Result<(K, V), RowError>> = Vec::new();
        let visited =
            self.rows.visit(self.kind, prefix.as_bytes(), &mut |key, row| rows.extend(read(key, row).transpose()));
        visited.and_then(|()| rows.into_iter().collect()).unwrap_or_else(|error| {
            self.rows.fail(error);
            Vec::new()
        })
    }
}

/// A row source that yields only unconsumed signals. It filters out the consumed signals that version 0.1 kept in the
/// same rows.
#[derive(Debug)]
struct PendingSignals(StoredRows);

impl Source<Signal, Seq> for PendingSignals {
    fn load(&self, key: &Seq) -> Option<Signal> {
        self.0.load(key).filter(|signal: &Signal| signal.taken_by.is_none())
    }

    fn load_all(&self, prefix: &str) -> Vec<(Seq, Signal)> {
        let mut signals: Vec<(Seq, Signal)> = self.0.load_all(prefix);
        signals.retain(|(_, signal)| signal.taken_by.is_none());
        signals
    }
}

/// A table that loads its rows from `rows`.
pub(crate) fn table<V, K>(kind: RowKind, rows: &Arc<dyn ReadRows>) -> Table<V, K>
where
    V: DeserializeOwned + HasPayloads,
    K: RowKey + Ord + std::hash::Hash + Clone,
{
    Table::stored(Arc::new(StoredRows { kind, rows: Arc::clone(rows) }))
}

/// The changed rows of one table.
pub(crate) fn changes<V, K>(kind: RowKind, table: &mut Table<V, K>, changes: &mut Vec<RowChange>)
where
    V: Serialize,
    K: RowKey + Ord + std::hash::Hash + Clone + super::Lookup<K>,
{
    for key in table.take_changed() {
        changes.push(RowChange { kind, key: key.to_bytes(), value: table.get(&key).map(encode) });
    }
}

pub(super) fn head_row(key: &[u8], value: Vec<u8>) -> RowChange {
    RowChange { kind: RowKind::Head, key: key.to_vec(), value: Some(value) }
}

impl Execution {
    pub(crate) fn load(rows: &Arc<dyn ReadRows>) -> Result<Option<(Self, InputRow)>, RowError> {
        let Some((head, input_row)) = read_head(&**rows)? else { return Ok(None) };
        let state = Self {
            head,
            units: table(RowKind::Unit, rows),
            items: table(RowKind::Item, rows),
            timers: table(RowKind::Timer, rows),
            closings: table(RowKind::Closing, rows),
            undo_lists: table(RowKind::UndoList, rows),
            undos: table(RowKind::Undo, rows),
            handlers: table(RowKind::Handler, rows),
            hand_overs: table(RowKind::HandOver, rows),
            signals: Table::stored(Arc::new(PendingSignals(StoredRows {
                kind: RowKind::Signal,
                rows: Arc::clone(rows),
            }))),
        };
        Ok(Some((state, input_row)))
    }

    /// The head, and all rows that changed since the last call.
    pub(crate) fn take_rows(&mut self) -> Vec<RowChange> {
        self.with_table_changes(vec![head_row(&[], encode(&self.head))])
    }

    /// Like [`take_rows`](Self::take_rows), but a large input is written once, in a row of its own.
    pub(crate) fn take_changes_with_input_row(&mut self, input_row: &mut InputRow) -> Vec<RowChange> {
        let Some(input) = self.head.input.take_if(|input| input.len() > INLINE_BYTES_MAX) else {
            return self.take_rows();
        };
        let mut all = vec![head_row(&[], encode_without_input(&self.head))];
        if std::mem::replace(input_row, InputRow::Stored) == InputRow::Absent {
            all.push(head_row(INPUT_KEY, encode(&input)));
        }
        self.head.input = Some(input);
        self.with_table_changes(all)
    }

    fn with_table_changes(&mut self, mut all: Vec<RowChange>) -> Vec<RowChange> {
        changes(RowKind::Unit, &mut self.units, &mut all);
        changes(RowKind::Item, &mut self.items, &mut all);
        changes(RowKind::Timer, &mut self.timers, &mut all);
        changes(RowKind::Closing, &mut self.closings, &mut all);
        changes(RowKind::UndoList, &mut self.undo_lists, &mut all);
        changes(RowKind::Undo, &mut self.undos, &mut all);
        changes(RowKind::Handler, &mut self.handlers, &mut all);
        changes(RowKind::HandOver, &mut self.hand_overs, &mut all);
        changes(RowKind::Signal, &mut self.signals, &mut all);
        all
    }
}
