//! Derives the idempotency key of a new unit (L11). Work that is requested again after a restore must get its old key,
//! so a key depends on what caused the work, and not on when that arrived.

use std::collections::BTreeSet;

use crate::collect::CollectTree;
use crate::event::working::{Event, StepScheduled};
use crate::key::{self, Key};
use crate::ledger::REDELIVERED;
use crate::state::{Execution, Table, Work};
use crate::value::Payload;

const EVENT_HANDLER: &str = "on:event:";

/// The inputs of a run's keys that its state lacks.
#[derive(Debug, Default)]
pub(super) struct KeySource {
    pub rules: u32,
    /// Replaces the creation time. See [`key::child_key_seed`].
    pub seed: Option<u64>,
    /// A hash of the signal of each running event handler. Empty under rules 1.
    pub handlers: Table<String>,
    pub dispatched: DispatchedUnits,
    /// Hashes of the keys that a deleted execution with the same seed has used and undone.
    pub retired: BTreeSet<u64>,
}

/// The units that were ever dispatched. It reads all dispatches on first use, and is valid until the next dispatch.
#[derive(Debug, Default)]
pub(crate) struct DispatchedUnits(Option<BTreeSet<Key>>);

impl DispatchedUnits {
    /// The idempotency key of a task that no worker has received.
    pub(crate) fn unused_key<'a>(&mut self, step: &Key, state: &'a Execution) -> Option<&'a String> {
        let unit = state.unit(step).filter(|unit| matches!(unit.work, Some(Work::Task(_))))?;
        let all = self.0.get_or_insert_with(|| state.hand_overs.iter().map(|(_, it)| it.unit.clone()).collect_tree());
        unit.idempotency_key.as_ref().filter(|_| !all.contains(step))
    }
}

impl KeySource {
    /// Sets the key of a unit that `event` schedules. Call it for every event, before the event is applied.
    pub(super) fn complete(&mut self, event: &mut Event, id: &str, state: &Execution) {
        match event {
            Event::WorkflowCreated(created) => self.rules = created.rules,
            Event::HandlerStarted(started) if self.rules >= 2 => {
                if let Some(identity) = identity(&started.step, state) {
                    self.handlers.insert(started.step.clone(), identity);
                }
            }
            Event::HandlerFinished(finished) if is_keyed_by_signal(self.rules, &finished.step) => {
                self.handlers.remove(&*finished.step);
            }
            Event::StepScheduled(scheduled)
                if (self.seed.is_some() || is_keyed_by_signal(self.rules, &scheduled.step))
                    && !is_kept_result(scheduled)
                    && state.unit(&scheduled.step).is_none_or(|unit| unit.idempotency_key.is_none()) =>
            {
                scheduled.idempotency_key = self.key_of(&scheduled.step, id, state);
            }
            // A task that was never dispatched keeps its key with a new input. After a restore, the old cluster may
            // have used that key.
            Event::StepScheduled(scheduled)
                if self.rules >= 2 && scheduled.attempt > 1 && scheduled.input.is_some() =>
            {
                if let Some(key) = self.dispatched.unused_key(&scheduled.step, state) {
                    scheduled.idempotency_key.clone_from(key);
                }
            }
            Event::StepDispatched(_) => self.dispatched = DispatchedUnits::default(),
            _ => {}
        }
    }

    /// The first key of a unit.
    pub(super) fn key_of(&self, unit: &str, id: &str, state: &Execution) -> String {
        let mut key = self.derived_key(unit, id, state);
        while !self.retired.is_empty() && self.retired.contains(&key_hash(&key)) {
            key = hex::encode(&key::digest([&key, "undone"])[..16]);
        }
        key
    }

    fn derived_key(&self, unit: &str, mut id: &str, state: &Execution) -> String {
        let head = &state.head;
        if self.rules >= 2 && self.seed.is_some() && head.parent.is_some() {
            // The rest of the id holds the position of a signal. The seed tells such children apart.
            id = id.split_once(EVENT_HANDLER).map_or(id, |(ancestor, _)| ancestor);
        }
        let seed = self.seed.unwrap_or(head.first_created_at_ms);
        match event_handler(unit).and_then(|handler| Some((handler, self.handlers.get(handler)?))) {
            // A repeated signal may reach another run.
            Some((handler, identity)) => key::idempotency_key(id, seed, 0, &unit.replacen(handler, identity, 1)),
            None => key::idempotency_key(id, seed, head.run, unit),
        }
    }
}

pub(super) fn key_hash(key: &str) -> u64 {
    key::child_key_seed(key, 0)
}

/// True for the event without a receiver that gives a rerun the key of its origin.
fn is_kept_result(scheduled: &StepScheduled) -> bool {
    scheduled.queue.is_none() && scheduled.child.is_none() && scheduled.signal.is_none()
}

/// True if the unit's key derives from the signal of an event handler.
fn is_keyed_by_signal(rules: u32, unit: &str) -> bool {
    rules >= 2 && event_handler(unit).is_some()
}

fn event_handler(unit: &str) -> Option<&str> {
    let path = unit.strip_prefix(key::COMPENSATE).unwrap_or(unit);
    key::segments(path).next().filter(|top| top.starts_with(EVENT_HANDLER))
}

fn identity(handler: &str, state: &Execution) -> Option<String> {
    let signal = state.signals.get(&key::signal_of_handler(handler)?)?;
    Some(signal_identity(handler, state.head.run, &signal.signal, &signal.payload, signal.dedup_id.as_deref()))
}

/// Without a `dedup_id`, only its position identifies a signal. The payload keeps another signal in that position from
/// sharing its keys.
pub(super) fn signal_identity(
    handler: &str,
    run: u32,
    name: &str,
    payload: &Payload,
    dedup_id: Option<&str>,
) -> String {
    match dedup_id {
        Some(dedup_id) if let Some(first) = dedup_id.strip_prefix(REDELIVERED) => first.to_owned(),
        Some(dedup_id) => hex::encode(key::digest([name, dedup_id])),
        None => hex::encode(key::digest([handler, &run.to_string(), &payload.value().to_json()])),
    }
}

#[cfg(test)]
mod tests {
    use crate::command::SendSignal;
    use crate::command::fixture::start;
    use crate::command::run::Run;
    use crate::command::start::StartRun;
    use crate::document::fixture::definition;
    use crate::value::Payload;

    /// The values were computed from the formulas of L11, without this code.
    #[test]
    fn handler_keys_match_their_golden_values() {
        let body = "signals: {go: {}}\nsteps: [{id: nap, sleep: 1h}]\nhandlers: {event: {go: [{id: pay, task: t}]}}";
        for (rules, dedup_id, expected) in [
            (1, Some("a"), "3bc5abfba286293fe69fabb78d16689c"),
            (2, Some("a"), "53e1d6688f1fbe4c5c510299d4a176d4"),
            (2, None, "2e51687be01b9051ef7fcf256ffe99bc"),
        ] {
            let mut run = Run::new(definition(body), "x");
            run.handle(1_000, StartRun { rules, ..StartRun::new(start()) }).unwrap();
            let (payload, dedup_id) = (Payload::stored(r#"{"b": 1, "a": 2}"#), dedup_id.map(str::to_owned));
            run.handle(1_000, SendSignal { name: "go".into(), payload, dedup_id }).unwrap();
            assert_eq!(run.state().unit("on:event:go@4.pay").unwrap().idempotency_key.as_deref(), Some(expected));
        }
    }
}
