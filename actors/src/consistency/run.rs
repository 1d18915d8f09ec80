//! Checks one run. Its history must be complete, and its rows must equal the state folded from that history. An
//! unfinished run must be waiting for something, or it would be stuck.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::RunRecord;
use workflow::internal::Envelope;
use workflow::internal::working::{Event, Facts, LoadedDefinition, NEWEST_RULES, RowKind, RunState, awaits};
use workflow::internal::{attribute_update, evolve_attributes};
use workflow::state::{Status, Unit};
use workflow::value::Value;

use super::payloads::HistoryPayloads;
use super::{Findings, Rule, Scope};
use crate::definitions::Definitions;
use crate::error::Result;
use crate::failure::of_storage;
use crate::history;
use crate::id::is_id;
use crate::storage::awaited::{self, WaitingUnit};
use crate::storage::payloads::PayloadCache;
use crate::storage::read::state::attributes as stored_attributes;
use crate::storage::rows::RowSubset;
use crate::storage::{annotations, table};

/// Maximum differing rows reported per run.
const ROWS_MAX: usize = 5;

/// The result of checking a run.
#[derive(Debug, Default)]
pub(super) struct RunCheck {
    /// The folded state and the run record, if the history is complete.
    pub(super) state: Option<(RunState, RunRecord)>,
    pub(super) events: u64,
    /// The run's units that wait for another execution.
    pub(super) awaited: Vec<WaitingUnit>,
}

/// Checks a run. `seq` is the stored history position, given only for the newest run.
pub(super) fn check(
    reader: &Reader<'_>,
    definitions: &Definitions,
    id: &Arc<str>,
    run: u32,
    seq: Option<u64>,
    findings: &mut Findings,
) -> Result<RunCheck> {
    let at = Scope::run(id, run);
    let mut looked = RunCheck::default();
    let Folded { state, rules, first_hash, payloads, attributes } = match fold(reader, id, run, &mut looked.events)? {
        Ok(folded) => folded,
        Err((place, found, expected)) => {
            findings.add(Rule::History, at, place, found, expected);
            return Ok(looked);
        }
    };
    let last = state.head.seq;
    if seq.is_some_and(|seq| seq != last) {
        let seq = seq.unwrap_or_default();
        findings.add(Rule::History, at, "position", format!("event {seq} is the last"), format!("event {last}"));
    }
    if state.head.run != run {
        findings.add(Rule::History, at, "event 1", format!("it begins run {}", state.head.run), format!("run {run}"));
    }
    payloads.check(reader, id, run, findings)?;
    // After a forced cancel, the rows of timers may still be running.
    if !state.is_over() || !table::has_pending_rows(reader, id, run)? {
        compare(reader, at, (id, run), &state, findings)?;
    }
    let record = reader.get(&table::run(id, run)).map_err(of_storage)?.unwrap_or_default();
    let record: RunRecord = match table::decode("runs", &record) {
        Ok(record) => record,
        Err(error) => {
            findings.add(Rule::Fold, at, "run record", error, "a readable record");
            return Ok(looked);
        }
    };
    if let Some((place, found, expected)) = migration_fault(&record, &first_hash, last) {
        findings.add(Rule::Fold, at, place, found, expected);
    }
    if attributes.is_some_and(|folded| stored_attributes(&record.attributes).ok() != Some(folded)) {
        findings.add(Rule::Fold, at, "attributes", "other values", "those that the history has set");
    }
    if let Some(successor) =
        record.successor.as_ref().filter(|next| !is_id(&next.execution_id) || *next.execution_id == **id)
    {
        findings.add(Rule::Fold, at, "successor", &successor.execution_id, "the id of another execution");
    }
    check_handler_identities(reader, (id, run), rules, &state, findings)?;
    // Skip the state checks while a decision is split across several commits, because the invariants need not hold
    // until its last commit.
    let cut = reader.get(&table::unfinished(id, run)).map_err(of_storage)?.is_some();
    if !cut && seq.is_some() {
        for fault in state.check() {
            findings.add(Rule::State, at, "state", fault, "a consistent state");
        }
        let definition = definitions.by_hash(&record.definition_hash)?.filter(|_| rules <= NEWEST_RULES);
        check_pending_cause(id, at, rules, &state, definition.as_deref(), findings);
        if let Some(definition) = &definition {
            let facts = Facts::new(definition, &state, id, state.head.updated_at_ms);
            super::callbacks::check_run(reader, &facts, findings)?;
        }
        looked.awaited = awaited::of(reader, id, run, &state)?;
    }
    looked.state = Some((state, record));
    Ok(looked)
}

/// From rules 2 on, exactly the running event handlers have the row from which their idempotency keys derive.
fn check_handler_identities(
    reader: &Reader<'_>,
    (id, run): (&str, u32),
    rules: u32,
    state: &RunState,
    findings: &mut Findings,
) -> Result<()> {
    for (name, handler) in state.handlers.iter().filter(|(name, _)| name.contains('@')) {
        let row =
            reader.get(&table::run_state(id, run, RowKind::HandlerIdentity, name.as_bytes())).map_err(of_storage)?;
        let [found, expected] =
            [row.is_some(), rules >= 2 && !handler.done].map(|has| if has { "a row" } else { "no row" });
        if found != expected {
            findings.add(Rule::Fold, Scope::run(id, run), format!("identity of {name}"), found, expected);
        }
    }
    Ok(())
}

/// Checks that the migrations lead, in order, from the run's first definition to the one in its record.
fn migration_fault(record: &RunRecord, first_hash: &str, last_seq: u64) -> Option<Fault> {
    let (mut hash, mut earliest) = (first_hash, 1);
    for (seq, migration) in annotations::migrations(&record.annotations).filter(|(seq, _)| *seq > 0) {
        if migration.from_definition_hash != hash || !(earliest..=last_seq).contains(&seq) {
            let found = format!("from {} after event {seq}", migration.from_definition_hash);
            let expected = format!("from {hash} after one of the events {earliest} to {last_seq}");
            return Some((format!("migration to {}", migration.version), found, expected));
        }
        (hash, earliest) = (&migration.definition_hash, seq);
    }
    (record.definition_hash != hash).then(|| ("run record".to_owned(), record.definition_hash.clone(), hash.to_owned()))
}

struct Folded {
    state: RunState,
    /// The run's rules version.
    rules: u32,
    /// The hash of the definition that the run began with.
    first_hash: String,
    payloads: HistoryPayloads,
    /// The attributes, if a step has set any.
    attributes: Option<BTreeMap<String, Value>>,
}

/// The location of a fault, the value found and the value expected.
type Fault = (String, String, String);

/// Folds the history of a run, event by event.
fn fold(reader: &Reader<'_>, id: &str, run: u32, events: &mut u64) -> Result<std::result::Result<Folded, Fault>> {
    let (mut state, mut rules, mut fault) = (RunState::default(), 0, None);
    let (mut payloads, mut cache) = (HistoryPayloads::default(), PayloadCache::default());
    let mut first_hash = String::new();
    let mut attributes = BTreeMap::new();
    let mut has_update = false;
    let mut decode = |seq, row: &[u8]| -> std::result::Result<_, Box<dyn std::error::Error>> {
        let mut recorded = history::decode_event(seq, Envelope::open(row)?.outline)?;
        cache.resolve(reader, (id, run), row, &mut recorded)?;
        payloads.add(&mut recorded);
        Ok(recorded)
    };
    let scanned = reader.scan(&key::events(id.as_bytes(), run), |key, value| {
        let found = key.last_chunk::<8>().map_or(0, |seq| u64::from_be_bytes(*seq));
        let expected = *events + 1;
        if found != expected {
            fault = Some((format!("event {expected}"), format!("event {found} follows"), "no gap".to_owned()));
            return ControlFlow::Break(());
        }
        match decode(found, value) {
            Ok(recorded) => {
                if let Event::WorkflowCreated(created) = &recorded.event {
                    rules = created.rules;
                    first_hash.clone_from(&created.definition_hash);
                }
                has_update |= attribute_update(&recorded.event).is_some();
                evolve_attributes(&mut attributes, &recorded.event);
                state.evolve(&recorded);
                *events += 1;
                ControlFlow::Continue(())
            }
            Err(error) => {
                fault = Some((format!("event {found}"), error.to_string(), "a readable event".to_owned()));
                ControlFlow::Break(())
            }
        }
    });
    scanned.map_err(of_storage)?;
    state.forget_changes();
    if fault.is_none() && rules == 0 {
        fault = Some(("event 1".to_owned(), "no WorkflowCreated".to_owned(), "the beginning of a run".to_owned()));
    }
    Ok(fault
        .map_or(Ok(Folded { state, rules, first_hash, payloads, attributes: has_update.then_some(attributes) }), Err))
}

/// Compares the stored rows with the folded state.
fn compare(
    reader: &Reader<'_>,
    at: Scope<'_>,
    (id, run): (&str, u32),
    folded: &RunState,
    findings: &mut Findings,
) -> Result<()> {
    let rows = RowSubset::whole_state(reader, id, run).map_err(of_storage)?;
    let stored = match RunState::asleep(&rows) {
        Ok(Some(stored)) => stored,
        Ok(None) => {
            findings.add(Rule::Fold, at, "head", "nothing", "the head of the run");
            return Ok(());
        }
        Err(error) => {
            findings.add(Rule::Fold, at, "head", error, "a readable head");
            return Ok(());
        }
    };
    let differences = stored.differences(folded, ROWS_MAX);
    if let Some(error) = rows.failure() {
        findings.add(Rule::Fold, at, "rows", error, "readable rows");
        return Ok(());
    }
    for one in differences {
        let row = match one.key.is_empty() {
            true => format!("{:?}", one.kind),
            false => format!("{:?} {}", one.kind, one.key),
        };
        let text = |side: Option<String>| side.unwrap_or_else(|| "no such row".to_owned());
        findings.add(Rule::Fold, at, row, text(one.first), text(one.second));
    }
    Ok(())
}

/// Checks the invariant *every running execution has a pending cause*: the execution has no decision left to make, and
/// it waits for something. The check is skipped if the definition is missing or the run uses another rules version.
fn check_pending_cause(
    id: &str,
    at: Scope<'_>,
    rules: u32,
    state: &RunState,
    definition: Option<&LoadedDefinition>,
    findings: &mut Findings,
) {
    let Some(definition) = definition.filter(|_| !state.is_over() && !state.head.paused) else { return };
    let mut facts = Facts::new(definition, state, id, state.head.updated_at_ms);
    facts.rules = rules;
    if let Some(event) = facts.next_event() {
        let expected = format!("{event} as the next event");
        findings.add(Rule::Cause, at, "history", format!("it ends with event {}", state.head.seq), expected);
        return;
    }
    let timer = state.timers.iter().any(|(_, timer)| timer.fire_at_ms.is_some());
    let unit = |key: &str, unit: &Unit| match unit.status {
        Status::Scheduled | Status::Dispatched | Status::Suspended => true,
        Status::Open => awaits(definition, key, unit),
        _ => false,
    };
    if !timer && !state.units.iter().any(|(key, one)| unit(key, one)) {
        let expected = "a pending task, timer, child, signal or operator action";
        findings.add(Rule::Cause, at, "units", "running, but with nothing to wait for", expected);
    }
}

#[cfg(test)]
mod tests {
    use orbit_wire::engine::run_annotation::Fact;
    use orbit_wire::engine::{Migration, RunAnnotation};

    use super::*;

    fn is_faulty(current: &str, moves: &[(u64, &str, &str)]) -> bool {
        let annotation = |&(seq, from, to): &(u64, &str, &str)| {
            let moved =
                Migration { from_definition_hash: from.into(), definition_hash: to.into(), ..Migration::default() };
            RunAnnotation { seq, timestamp_ms: 0, fact: Some(Fact::Migration(moved)) }
        };
        let annotations = moves.iter().map(annotation).collect();
        migration_fault(&RunRecord { definition_hash: current.into(), annotations, ..RunRecord::default() }, "a", 9)
            .is_some()
    }

    #[test]
    fn migrations_must_form_a_chain_within_the_history() {
        assert!(!is_faulty("c", &[(0, "z", "a"), (3, "a", "b"), (3, "b", "c")]));
        assert!(is_faulty("b", &[]));
        assert!(is_faulty("c", &[(3, "b", "c")]));
        assert!(is_faulty("b", &[(10, "a", "b")]));
        assert!(is_faulty("c", &[(4, "a", "b"), (3, "b", "c")]));
    }
}
