//! Writes kept units as events. They keep the origin's order, which determines the order of compensations.

use std::collections::{BTreeMap, HashSet};

use super::function::is_in_effect;
use super::{Extent, KeptUnit};
use crate::command::BATCH_BYTES_MAX;
use crate::definition::Kind;
use crate::definition::extras::DefinitionExtras;
use crate::event::working::{
    CompensationCompleted, CompensationStarted, Event, StepAdded, StepAttemptFailed, StepCancelled, StepFailed,
    StepFanOut, StepOpened, StepScheduled, StepSkipped, StepSucceeded, WorkflowRedriven,
};
use crate::event::{CloseReason, Seq, SkipReason};
use crate::function::is_added;
use crate::function::spec::AddedKind;
use crate::key::{self, COMPENSATE, Key};
use crate::state::run_state::RunState;
use crate::state::{Execution, FanOut, Status};
use crate::value::Payload;

pub(super) fn write(origin: &RunState, units: &[KeptUnit<'_>], new: &DefinitionExtras) -> Vec<Event> {
    let mut ordered: Vec<(Seq, Event)> = Vec::new();
    let mut results: Vec<((Seq, Seq), Event)> = Vec::new();
    for kept in units {
        let (step, unit) = (new_key(&kept.source), kept.unit);
        let done = unit.done.unwrap_or(unit.since);
        if kept.extent == Extent::Abandoned && !is_added(&step) {
            ordered.push((done, StepCancelled { step }.into()));
            continue;
        }
        ordered.extend(adding(origin, kept));
        if let Some(fan_out) = &unit.fan_out {
            ordered.extend(items(origin, kept, fan_out).into_iter().map(|event| (unit.since, event)));
        } else if unit.opened {
            ordered.push((unit.since, StepOpened { step: step.clone(), attempt: 1 }.into()));
        }
        ordered.extend(activation(origin, kept).into_iter().flatten().map(|event| (unit.since, event)));
        if kept.extent == Extent::Abandoned && !matches!(unit.status, Status::Succeeded | Status::Failed) {
            ordered.push((done, StepCancelled { step }.into()));
        } else if kept.extent != Extent::Partial {
            let turn = turn_of_result(origin, &kept.source, done);
            results.extend(outcome(step, kept, attributes(origin, kept, new)).into_iter().map(|it| ((turn, done), it)));
        }
    }
    ordered.extend(releases(origin, units));
    let mut ordered = Vec::from_iter(ordered.into_iter().map(|(seq, event)| ((seq, 0), event)).chain(results));
    ordered.sort_by_key(|(place, _)| *place);
    let mut events: Vec<Event> = ordered.into_iter().map(|(_, event)| event).collect();
    // Cancel and redrive the missing elements. Otherwise a `for` would continue after its highest kept element.
    let steps = missing_elements(units);
    if !steps.is_empty() {
        events.extend(steps.iter().map(|step| Event::from(StepCancelled { step: step.clone() })));
        events.push(WorkflowRedriven::retry(steps).into());
    }
    events
}

/// The new run holds none of the kept results, so they come in the order in which the code has got them. A block's
/// result must still follow those of its steps.
fn turn_of_result(origin: &RunState, key: &str, done: Seq) -> Seq {
    if !is_added(key) {
        return done;
    }
    let turns = key::chain(key).filter_map(|at| origin.tables.result_seq(at, origin.unit(at)?));
    turns.min().unwrap_or(Seq::MAX).max(done)
}

/// Adds a step of a function again. A value keeps its time, because the code reads that as the clock.
fn adding(origin: &RunState, kept: &KeptUnit<'_>) -> Option<(Seq, Event)> {
    let row = origin.tables.added_step(&kept.source).filter(|_| key::last_segment(&kept.source).iteration.is_none())?;
    let mut spec: serde_json::Map<_, _> = serde_json::from_str(&row.spec).ok()?;
    if origin.tables.added_kind(&kept.source) == Some(AddedKind::Value) {
        spec.insert("kept_at_ms".to_owned(), kept.unit.finished_at_ms.into());
    }
    if kept.extent == Extent::Abandoned {
        // It was due when the origin stopped the step.
        spec.remove("compensate");
        let remains = if is_in_effect(origin, &kept.source) { "in_effect" } else { "no_effect" };
        spec.insert("kept_abandoned".to_owned(), remains.into());
    }
    // The input or the version may have changed, so the worker must verify all kept blocks.
    spec.remove("build_id");
    spec.remove("kept_unknown");
    spec.remove("first_unseen");
    if kept.extent != Extent::Partial && kept.unit.opened && origin.has_unknown_outcome(&kept.source, kept.unit) {
        spec.insert("kept_unknown".to_owned(), true.into());
    }
    let spec = Payload::parse(&serde_json::Value::from(spec).to_string()).ok()?;
    Some((row.seq, StepAdded { step: new_key(&kept.source), spec, input: row.input.clone() }.into()))
}

/// Records the first activation as cancelled. The next one gets its input and its seed, and reads the journal.
fn activation(origin: &RunState, kept: &KeptUnit<'_>) -> Option<[Event; 2]> {
    let source = kept.activation.as_ref()?;
    let (step, unit) = (new_key(source), origin.unit(source)?);
    let input = kept.function_input.clone().or_else(|| unit.input.clone());
    let scheduled = StepScheduled { input, ..idempotency_key(&step, unit.idempotency_key.as_ref()?) };
    Some([scheduled.into(), StepCancelled { step }.into()])
}

/// Records the `always` compensations of kept blocks as done, so that they do not run a second time.
fn releases(origin: &Execution, units: &[KeptUnit<'_>]) -> Vec<(Seq, Event)> {
    let mut by_block: BTreeMap<&Key, Vec<Key>> = BTreeMap::new();
    for kept in units.iter().filter(|kept| kept.extent == Extent::Whole) {
        if let Some(undo) = origin.undos.get(&kept.source).filter(|undo| undo.outcome.is_some()) {
            by_block.entry(&undo.closing).or_default().push(new_key(&kept.source));
        }
    }
    let mut events: Vec<(Seq, Event)> = Vec::new();
    for (block, steps) in by_block {
        let (step, reason) = (new_key(block), CloseReason::Done);
        let seq = origin.undo_lists.get(block).map_or(0, |list| list.since);
        events
            .push((seq, CompensationStarted { step: step.clone(), reason, steps: steps.clone(), more: false }.into()));
        for undone in steps {
            let step = format!("{COMPENSATE}{undone}").into();
            events.push((seq, StepSucceeded::new(step, 1, Some(Payload::null())).into()));
        }
        events.push((seq, CompensationCompleted { step }.into()));
    }
    events
}

/// The key in the new run, where every block is in its first attempt and so has all its retries left.
fn new_key(source: &str) -> Key {
    let renumber = |text: &str| text.split_once('~').map_or_else(|| text.to_owned(), |(unit, _)| format!("{unit}~1"));
    key::segments(source).map(renumber).collect::<Vec<_>>().join(".").into()
}

fn items(origin: &Execution, kept: &KeptUnit<'_>, fan_out: &FanOut) -> Vec<Event> {
    let source = &*kept.source;
    let (concurrency, max_failures) = (fan_out.concurrency, Some(fan_out.max_failures));
    let event = |items, more| Event::from(StepFanOut { step: new_key(source), items, concurrency, max_failures, more });
    let (mut events, mut chunk, mut bytes) = (Vec::new(), Vec::new(), 0);
    let recorded = (0..fan_out.total).filter_map(|index| origin.items.get(&key::element(source, index)));
    for item in kept.items.iter().flatten().chain(recorded.filter(|_| kept.items.is_none())) {
        if !chunk.is_empty() && bytes + item.len() > BATCH_BYTES_MAX {
            events.push(event(std::mem::take(&mut chunk), true));
            bytes = 0;
        }
        bytes += item.len();
        chunk.push(item.clone());
    }
    events.push(event(chunk, false));
    events
}

/// The attributes that a kept step has set, as far as the new version accepts them.
fn attributes(origin: &RunState, kept: &KeptUnit<'_>, new: &DefinitionExtras) -> Option<Payload> {
    let may_set = matches!(kept.step.kind, Kind::Compute(_))
        || origin.tables.added_kind(&kept.source) == Some(AddedKind::Attributes);
    kept.unit.input.as_ref().filter(|_| may_set).map(|update| new.accepted_update(update))
}

fn outcome(step: Key, kept: &KeptUnit<'_>, attributes: Option<Payload>) -> Vec<Event> {
    let unit = kept.unit;
    let mut events: Vec<Event> = unit.idempotency_key.iter().map(|key| idempotency_key(&step, key).into()).collect();
    match (unit.status, unit.error.clone()) {
        (Status::Skipped, _) => events.push(StepSkipped { step, reason: SkipReason::When }.into()),
        (Status::Failed, Some(error)) => {
            if unit.unknown {
                let attempt = StepAttemptFailed { step: step.clone(), attempt: 1, error: error.clone(), unknown: true };
                events.push(attempt.into());
            }
            events.push(StepFailed { step, error, handled: unit.handled }.into());
        }
        _ => events.push(StepSucceeded { attributes, ..StepSucceeded::new(step, 1, kept.output.clone()) }.into()),
    }
    events
}

/// Records the key under which the origin did the work, for its compensation. The event has no recipient.
fn idempotency_key(step: &Key, key: &str) -> StepScheduled {
    StepScheduled {
        step: step.clone(),
        attempt: 1,
        input: None,
        idempotency_key: key.to_owned(),
        redelivery: false,
        queue: None,
        child: None,
        signal: None,
        timeout_ms: None,
        queue_timeout_ms: None,
        heartbeat_timeout_ms: None,
        orders_results: None,
    }
}

/// The elements that must run although a later element of their `for` is kept.
fn missing_elements(units: &[KeptUnit<'_>]) -> Vec<Key> {
    let present: HashSet<&Key> = units.iter().map(|kept| &kept.source).collect();
    let mut missing = Vec::new();
    for kept in units.iter().filter(|kept| kept.extent == Extent::Partial) {
        let started = kept.unit.fan_out.as_ref().map_or(0, |fan_out| fan_out.started);
        let element = |index: u32| key::element(&kept.source, index);
        let last = (0..started).rfind(|index| present.contains(&element(*index))).unwrap_or(0);
        missing.extend((0..last).map(element).filter(|key| !present.contains(key)).map(|key| new_key(&key)));
    }
    missing
}
