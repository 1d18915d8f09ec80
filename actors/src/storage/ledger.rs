//! Folds the ledger of a stored run, and marks the runs that may have an open item.
//!
//! ```text
//!   LEDGER  by id    run u32      LedgerMark
//!           ordered  (nothing)    present once every run from before the marks has been folded
//! ```
//!
//! A commit writes a mark without reading anything. The leader then folds the run, and either removes the mark or
//! stores the open items in it. So a healthy run costs nothing, and an item that stays open is folded once.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{self, Table, hashed, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::run_annotation::Fact;
use orbit_wire::engine::{FoldedItems, LedgerMark, OpenItem, RerunOrigin, RunAnnotation, RunRecord};
use workflow::internal::ledger::{Handover, ItemKind, Ledger, LedgerFold, Note, stored_notes};
use workflow::internal::working::{LoadedDefinition, ReadRows, RowKind};
use workflow::internal::{CollectTree, RowDetail};
use workflow::state::{Head, RunStatus};

use super::payloads::event_outline;
use super::read::history::seq_of;
use super::rows::RowSubset;
use super::run_snapshot::RunSnapshot;
use super::table;
use crate::error::Result;
use crate::failure::of_storage;

const LEDGER: Table = table::table(27);
/// Maximum items of one kind in a mark.
const STORED_ITEMS_MAX: usize = 100;

/// Finds the definition that a run has now.
pub(crate) trait RunDefinitions: std::fmt::Debug + Send + Sync {
    fn of_run(&self, record: &RunRecord) -> Result<Arc<LoadedDefinition>>;
}

pub(crate) fn mark_key(id: &str, run: u32) -> Vec<u8> {
    hashed(LEDGER, id.as_bytes(), &run.to_be_bytes())
}

/// The marks of all runs of an execution.
pub(crate) fn marks_of(id: &str) -> KeyRange {
    KeyRange::prefix(&hashed(LEDGER, id.as_bytes(), &[]))
}

/// All marks.
pub(crate) fn marks() -> KeyRange {
    KeyRange { from: [complete_marker(), vec![0]].concat(), ..KeyRange::prefix(&complete_marker()) }
}

/// The execution id and the run in a [`mark_key`].
pub(crate) fn mark_parts(key: &[u8]) -> Option<(&str, u32)> {
    let (id, run) = table::text(key.get(5..)?)?;
    Some((id, u32::from_be_bytes(run.try_into().ok()?)))
}

/// The write that asks for a run to be folded. With a new `nonce`, it defeats a removal that was decided before it.
pub(crate) fn mark(id: &str, run: u32, nonce: [u8; 8]) -> Write {
    table::put(mark_key(id, run), table::encode(&LedgerMark { nonce: u64::from_be_bytes(nonce), folded: None }))
}

pub(crate) fn decode_mark(row: &[u8]) -> Result<LedgerMark> {
    table::decode("ledger marks", row).map_err(of_storage)
}

pub(crate) fn complete_marker() -> Vec<u8> {
    ordered(LEDGER, &[])
}

/// True if every run with an open item has a mark.
pub(crate) fn is_complete(reader: &Reader<'_>) -> Result<bool> {
    Ok(reader.get(&complete_marker()).map_err(of_storage)?.is_some())
}

/// The ids of up to `limit` marked executions, and true if they are all.
pub(crate) fn marked_ids(reader: &Reader<'_>, limit: usize) -> Result<(Vec<String>, bool)> {
    let mut ids: Vec<String> = Vec::new();
    let scanned = reader.scan(&marks(), |key, _| {
        let id = mark_parts(key).map(|(id, _)| id).filter(|id| ids.last().is_none_or(|last| last != id));
        ids.extend(id.map(str::to_owned));
        if ids.len() > limit { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    scanned.map_err(of_storage)?;
    let is_complete = ids.len() <= limit;
    Ok((ids, is_complete))
}

/// The runs of an execution that may have an open item, each with what is stored about it. `head` and `record` are
/// those of its newest run. Until the marks are complete, the runs that earlier releases examined are among them.
pub(crate) fn candidate_runs(
    reader: &Reader<'_>,
    id: &str,
    head: &Head,
    record: &RunRecord,
) -> Result<BTreeMap<u32, Option<FoldedItems>>> {
    let mut runs = BTreeMap::new();
    if !is_complete(reader)? {
        let is_unsuccessful = matches!(head.status, RunStatus::Failed | RunStatus::TimedOut | RunStatus::Cancelled);
        let numbers = record.uncertain_runs.iter().copied().chain(is_unsuccessful.then_some(head.run));
        runs.extend(numbers.map(|number| (number, None)));
    }
    for (key, row) in reader.range(&marks_of(id), usize::MAX).map_err(of_storage)? {
        let folded = decode_mark(&row)?.folded;
        runs.extend(mark_parts(&key).map(|(_, number)| (number, folded)));
    }
    Ok(runs)
}

/// The fold of a run's events up to `last_seq`. `on_row` is called with each stored event.
pub(crate) fn fold(
    reader: &Reader<'_>,
    (id, run): (&str, u32),
    last_seq: u64,
    on_row: &mut dyn FnMut(&[u8]),
) -> Result<LedgerFold> {
    let range = KeyRange { to: key::event(id.as_bytes(), run, last_seq + 1), ..key::events(id.as_bytes(), run) };
    let mut fold = LedgerFold::default();
    let mut outcome = Ok(());
    let scanned = reader.scan(&range, |key, row| {
        on_row(row);
        outcome = event_outline(seq_of(key), row).map(|recorded| fold.apply(&recorded));
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.map_err(of_storage)?;
    outcome.map(|()| fold)
}

/// The ledger of a run. Without `definitions`, it lacks the compensations that a forced cancel has skipped.
pub(crate) fn read(
    reader: &Reader<'_>,
    definitions: Option<&dyn RunDefinitions>,
    run: &RunSnapshot<'_>,
    on_row: &mut dyn FnMut(&[u8]),
) -> Result<Ledger> {
    let (id, head, record) = (run.id(), run.head(), run.record());
    let mut fold = fold(reader, (id, head.run), head.seq, on_row)?;
    if rerun_origin(&record.annotations).is_some() {
        fold.set_rerun();
    }
    let definition = definitions.filter(|_| head.force).map(|all| all.of_run(record)).transpose()?;
    let kinds: &[_] = if head.force { &[RowKind::LedgerNote, RowKind::AddedStep] } else { &[RowKind::LedgerNote] };
    let rows = load(reader, id, head.run, kinds)?;
    fold.finish_stored(&rows, handover(record, head).as_ref(), definition.as_deref()).map_err(of_storage)
}

/// The notes of a run.
pub(crate) fn notes(reader: &Reader<'_>, id: &str, run: u32) -> Result<Vec<Note>> {
    stored_notes(&load(reader, id, run, &[RowKind::LedgerNote])?).map_err(of_storage)
}

fn load(reader: &Reader<'_>, id: &str, run: u32, kinds: &[RowKind]) -> Result<Arc<dyn ReadRows>> {
    let rows = RowSubset::new(RowDetail::Outline);
    rows.load_head(reader, id, run).map_err(of_storage)?;
    for kind in kinds {
        rows.load_many(reader, id, run, *kind, &[], None, usize::MAX, usize::MAX).map_err(of_storage)?;
    }
    Ok(Arc::new(rows))
}

/// The origin of the first run of a rerun.
pub(crate) fn rerun_origin(annotations: &[RunAnnotation]) -> Option<&RerunOrigin> {
    if let Some(Fact::Rerun(origin)) = &annotations.first()?.fact { Some(origin) } else { None }
}

/// The work that a rerun has taken over, unless the run was redriven since.
fn handover(record: &RunRecord, head: &Head) -> Option<Handover> {
    let next = record.successor.as_ref().filter(|next| !next.is_pending && next.linked_at_seq == head.seq)?;
    let units: BTreeSet<_> = next.kept_units.iter().map(|unit| unit.as_str().into()).collect_tree();
    Some(Handover { to: next.execution_id.clone(), units, is_release: next.is_released })
}

/// The open items of a ledger that ends at the event `seq`, as a mark stores them.
pub(crate) fn folded_items(ledger: &Ledger, seq: u64) -> FoldedItems {
    let mut counts = BTreeMap::<ItemKind, usize>::new();
    let mut is_stored = |kind| {
        let count = counts.entry(kind).or_default();
        *count += 1;
        *count <= STORED_ITEMS_MAX
    };
    let items = ledger.open_items().filter(|item| is_stored(item.kind)).map(|item| OpenItem {
        kind: item.kind.name().to_owned(),
        unit: String::from(&*item.unit),
        message: item.message.clone(),
        since_ms: item.since_ms,
    });
    let items = items.collect();
    FoldedItems { seq, items, doubts: counts.get(&ItemKind::Doubt).map_or(0, |count| *count as u64) }
}

/// The write that stores the open items in the mark `stored`.
pub(crate) fn with_items(key: &Bytes, stored: &LedgerMark, folded: FoldedItems) -> Write {
    table::put(key.to_vec(), table::encode(&LedgerMark { nonce: stored.nonce, folded: Some(folded) }))
}
