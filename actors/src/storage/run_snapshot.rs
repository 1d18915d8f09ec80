//! Reads the rows of a run from one snapshot. Unlike the tables of a [`RunState`], it caches nothing, so a scan holds
//! only one row at a time. Large payloads read as `null`, unless a method says otherwise.

use std::hash::Hash;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{Claim, Subscription};
use workflow::event::Seq;
use workflow::internal::RowDetail;
use workflow::internal::working::{ReadRows, RowKind, RunState, row_key};
use workflow::key::{self, Key};
use workflow::state::{Closing, Dispatch, Head, Lookup, RowError, StoredRow, Table, Unit};
use workflow::value::Payload;

use super::payloads::PayloadCache;
use super::read::state::{RunView, may_be_closing};
use super::rows::RowSubset;
use super::{completions, correlation, read, table};
use crate::api::Summary;
use crate::error::Result;
use crate::failure::of_storage;

/// One run in a snapshot of its shard.
pub(crate) struct RunSnapshot<'a> {
    reader: &'a Reader<'a>,
    id: &'a str,
    /// The run with only its head loaded. Its tables stay empty, and are used only to decode the row in `current`.
    view: RunView,
    current: Arc<CurrentRow>,
    pub(crate) latest_run: u32,
}

impl<'a> RunSnapshot<'a> {
    /// Opens a run, by default the newest.
    pub(crate) fn open(reader: &'a Reader<'a>, id: &'a str, run: Option<u32>) -> Result<Self> {
        let missing = || read::not_found(id, run);
        let latest_run = reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(missing)?.run;
        let run = run.unwrap_or(latest_run);
        let record = reader.get(&table::run(id, run)).map_err(of_storage)?.ok_or_else(missing)?;
        let record = table::decode("runs", &record).map_err(of_storage)?;
        let head = RowSubset::new(RowDetail::Outline);
        head.load_head(reader, id, run).map_err(of_storage)?;
        let current = Arc::new(CurrentRow { head, row: Mutex::default() });
        let state = RunState::asleep(&(Arc::clone(&current) as Arc<dyn ReadRows>)).map_err(of_storage)?;
        let state = state.ok_or_else(|| of_storage("the head of the run is missing"))?;
        let view = RunView { run, record, state, definition: None, more: false };
        Ok(Self { reader, id, view, current, latest_run })
    }

    pub(crate) fn id(&self) -> &'a str {
        self.id
    }

    pub(crate) fn reader(&self) -> &'a Reader<'a> {
        self.reader
    }

    pub(crate) fn head(&self) -> &Head {
        &self.view.state.head
    }

    pub(crate) fn record(&self) -> &orbit_wire::engine::RunRecord {
        &self.view.record
    }

    pub(crate) fn summary(&self) -> Result<Summary> {
        read::summary(self.id, &self.view)
    }

    pub(crate) fn delayed_until(&self) -> Option<u64> {
        workflow::internal::delayed_until(&self.view.state)
    }

    /// The claim of a task, if the claim waits for a permit. The root key selects the claim of the whole execution.
    pub(crate) fn waiting_claim(&self, key: &str) -> Result<Option<Claim>> {
        read::limits::waiting_claim(self.reader, self.id, if key == key::ROOT { 0 } else { self.view.run }, key)
    }

    /// The key of an open keyed wait.
    pub(crate) fn correlation_key(&self, unit: &str) -> Result<Option<String>> {
        let key = correlation::subscription_key(self.id, self.head(), unit);
        Ok(table::get::<Subscription>(self.reader, "topics", &key)?.and_then(|wait| wait.key))
    }

    pub(crate) fn is_deferred(&self, unit: &Unit) -> Result<bool> {
        unit.token.map_or(Ok(false), |seq| completions::is_deferred(self.reader, self.id, self.view.run, seq))
    }

    pub(crate) fn compensation(&self) -> workflow::event::Compensation {
        self.view.state.compensation()
    }

    pub(crate) fn unit(&self, key: &str) -> Result<Option<Unit>> {
        self.get(RowKind::Unit, &self.view.state.units, key)
    }

    /// Adds the large payloads to the result of [`unit`](Self::unit).
    pub(crate) fn with_payloads(&self, key: &str, mut unit: Unit) -> Result<Unit> {
        let row = self.reader.get(&self.key(RowKind::Unit, key.as_bytes())).map_err(of_storage)?;
        let row = row.ok_or_else(|| of_storage("the row of a unit is missing"))?;
        PayloadCache::default().resolve(self.reader, (self.id, self.view.run), &row, &mut unit).map_err(of_storage)?;
        Ok(unit)
    }

    /// The due time of a running timer.
    pub(crate) fn timer(&self, name: &str) -> Result<Option<u64>> {
        Ok(self.get(RowKind::Timer, &self.view.state.timers, name)?.and_then(|timer| timer.fire_at_ms))
    }

    pub(crate) fn closing(&self, key: &str) -> Result<Option<Closing>> {
        self.get(RowKind::Closing, &self.view.state.closings, key)
    }

    /// True if the unit waits for its own compensation instead of another attempt.
    pub(crate) fn is_closing(&self, key: &str, unit: &Unit) -> bool {
        may_be_closing(unit) && matches!(self.closing(key), Ok(Some(_)))
    }

    pub(crate) fn heartbeat_details(&self, key: &str) -> Result<Option<Payload>> {
        // Decode the row with the table of items, because both hold plain payloads. Heartbeat rows are always inline.
        self.get(RowKind::Heartbeat, &self.view.state.items, key)
    }

    /// The key that a function has given this step, or the step that this unit compensates.
    pub(crate) fn label(&self, key: &str) -> Result<Option<String>> {
        if !key::last_segment(key).id.contains("@k") {
            return Ok(None);
        }
        Ok(self.get(RowKind::AddedStep, &self.view.state.tables.added, &row_key(key))?.and_then(|step| step.label()))
    }

    /// The worker of the dispatch with this sequence number.
    pub(crate) fn worker(&self, seq: Seq) -> Result<Option<String>> {
        Ok(self.dispatch(seq)?.map(|dispatch| dispatch.worker_id))
    }

    pub(crate) fn dispatch(&self, seq: Seq) -> Result<Option<Dispatch>> {
        let row = self.reader.get(&self.key(RowKind::HandOver, &seq.to_be_bytes())).map_err(of_storage)?;
        let Some(row) = row else { return Ok(None) };
        self.decode(&self.view.state.hand_overs, &seq, &row)
    }

    /// Visits the units whose keys start with `prefix`, in key order. Only `wanted` keys have their rows decoded.
    pub(crate) fn visit_units(
        &self,
        prefix: &str,
        wanted: impl Fn(&str) -> bool,
        mut visit: impl FnMut(Key, Unit),
    ) -> Result<()> {
        self.scan(&self.range(RowKind::Unit, prefix), |key, row| {
            let key = Key::from(std::str::from_utf8(key).map_err(of_storage)?);
            if wanted(&key)
                && let Some(unit) = self.decode(&self.view.state.units, &key, row)?
            {
                visit(key, unit);
            }
            Ok(true)
        })
    }

    /// Visits the units that follow `after` in key order, while `visit` returns true.
    pub(crate) fn visit_units_after(
        &self,
        after: &str,
        mut visit: impl FnMut(Key, Unit) -> Result<bool>,
    ) -> Result<()> {
        let from = self.key(RowKind::Unit, &[after.as_bytes(), &[0]].concat());
        self.scan(&KeyRange { from, ..self.range(RowKind::Unit, "") }, |key, row| {
            let key = Key::from(std::str::from_utf8(key).map_err(of_storage)?);
            self.decode(&self.view.state.units, &key, row)?.map_or(Ok(true), |unit| visit(key, unit))
        })
    }

    /// Visits the name of each unconsumed signal, oldest first.
    pub(crate) fn visit_signals(&self, mut visit: impl FnMut(Seq, String)) -> Result<()> {
        self.scan(&self.range(RowKind::Signal, ""), |key, row| {
            let seq = Seq::from_be_bytes(key.try_into().map_err(of_storage)?);
            if let Some(signal) = self.decode(&self.view.state.signals, &seq, row)? {
                visit(seq, signal.signal);
            }
            Ok(true)
        })
    }

    fn key(&self, kind: RowKind, key: &[u8]) -> Vec<u8> {
        table::run_state(self.id, self.view.run, kind, key)
    }

    fn get<V: Clone>(&self, kind: RowKind, table: &Table<V>, key: &str) -> Result<Option<V>> {
        let row = self.reader.get(&self.key(kind, key.as_bytes())).map_err(of_storage)?;
        row.map_or(Ok(None), |row| self.decode(table, &Key::from(key), &row))
    }

    fn range(&self, kind: RowKind, prefix: &str) -> KeyRange {
        KeyRange::prefix(&self.key(kind, prefix.as_bytes()))
    }

    /// Visits rows while `visit` returns true.
    fn scan(&self, range: &KeyRange, mut visit: impl FnMut(&[u8], &[u8]) -> Result<bool>) -> Result<()> {
        let (skip, mut result) = (table::run_state_prefix_len(self.id), Ok(true));
        let scanned = self.reader.scan(range, |key, row| {
            result = visit(&key[skip..], row);
            if matches!(result, Ok(true)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map_err(of_storage).and(result).map(drop)
    }

    /// Decodes a row through a temporary copy of its empty table, because row formats are private to the tables.
    fn decode<V: Clone, K>(&self, table: &Table<V, K>, key: &K, row: &[u8]) -> Result<Option<V>>
    where
        K: Ord + Hash + Clone + Lookup<K>,
    {
        *self.current.row.lock().unwrap_or_else(PoisonError::into_inner) = Some(row.to_vec());
        let value = table.clone().get(key).cloned();
        self.current.failure().map_or(Ok(value), |error| Err(of_storage(error)))
    }
}

/// A row source that has the head, and answers any other lookup with the row that is being decoded.
#[derive(Debug)]
struct CurrentRow {
    head: RowSubset,
    row: Mutex<Option<Vec<u8>>>,
}

impl ReadRows for CurrentRow {
    fn get(&self, kind: RowKind, key: &[u8]) -> std::result::Result<Option<Vec<u8>>, RowError> {
        match kind {
            RowKind::Head => self.head.get(kind, key),
            _ => Ok(self.row.lock().unwrap_or_else(PoisonError::into_inner).take()),
        }
    }

    fn scan(&self, kind: RowKind, prefix: &[u8]) -> std::result::Result<Vec<StoredRow>, RowError> {
        self.head.scan(kind, prefix)
    }

    fn detail(&self) -> RowDetail {
        RowDetail::Outline
    }

    fn fail(&self, error: RowError) {
        self.head.fail(error);
    }

    fn failure(&self) -> Option<RowError> {
        self.head.failure()
    }
}
