//! Signals that are sent by key. They are kept and matched to waits as in a cluster (L7).

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::rejection::Rejection;
use super::request::SignalStep;
use super::simulated_run::RunIndex;
use super::world::{Action, World};
use crate::command::deliver_by_key::DeliverByKey;
use crate::command::{Refusal, TimerDue};
use crate::decide::correlation::{keyed_wait, keyed_waits};
use crate::definition::correlation::{correlation_key, is_keyed_signal};
use crate::definition::extras::LoadedDefinition;
use crate::event::Seq;
use crate::event::working::Event;
use crate::key::Key;
use crate::value::{Payload, Value};

const DAY_MS: u64 = 86_400_000;
const TTL_MS: RangeInclusive<u64> = 1_000..=90 * DAY_MS;
const DEFAULT_TTL_MS: u64 = 7 * DAY_MS;
const DEFAULT_RETENTION_MS: u64 = 30 * DAY_MS;
/// Maximum number of undelivered signals per key.
const KEPT_MAX: usize = 1_000;
/// Maximum number of notes about undelivered signals.
const NOTES_MAX: usize = 5;

/// A workflow name and a correlation key.
pub(super) type TopicId = (String, String);

#[derive(Default)]
pub(super) struct Topics {
    by_id: BTreeMap<TopicId, Topic>,
}

#[derive(Default)]
struct Topic {
    kept: VecDeque<KeptSignal>,
    /// Waits by signal name, oldest first. One that has ended is removed when it reaches the front.
    waits: HashMap<String, BTreeMap<WaitOrder, (RunIndex, Key)>>,
    /// The first payload, and the time until which it is remembered, by signal name and deduplication id.
    dedup: HashMap<(String, String), (Value, u64)>,
    /// The names of the signals that expired or were rejected, each with the explanation for the report.
    dropped: Vec<(String, String)>,
}

struct KeptSignal {
    name: String,
    payload: Payload,
    dedup_id: Option<String>,
    accepted_at_ms: u64,
    expires_at_ms: u64,
}

/// The start time and first event of a wait, its run number and its execution id.
type WaitOrder = (u64, Seq, u32, String);

impl Topics {
    /// The topic, without the signals that have expired.
    fn current(&mut self, id: &TopicId, now_ms: u64) -> &mut Topic {
        let topic = self.by_id.entry(id.clone()).or_default();
        let expired = topic.kept.iter().filter(|signal| signal.expires_at_ms <= now_ms);
        topic.dropped.extend(expired.map(|signal| (signal.name.clone(), "expired".to_owned())));
        topic.kept.retain(|signal| signal.expires_at_ms > now_ms);
        topic
    }

    /// Notes about the signals that no wait consumed, because a mistyped key causes no error.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let notes = self.by_id.iter().flat_map(|((_, key), topic)| {
            let dropped = topic.dropped.iter().map(|(name, outcome)| (name, outcome.as_str()));
            let kept = topic.kept.iter().map(|signal| (&signal.name, "reached no wait"));
            dropped.chain(kept).map(move |(name, outcome)| format!("the signal {name} with the key {key:?} {outcome}"))
        });
        notes.take(NOTES_MAX)
    }
}

impl World<'_> {
    /// Sends a signal by key. Returns true if it is a duplicate.
    pub(super) fn signal_by_key(
        &mut self,
        step: &SignalStep,
        key: &Value,
        payload: Payload,
    ) -> Result<bool, Rejection> {
        let key = correlation_key(key).map_err(|message| Rejection::because("INVALID_REQUEST", message))?;
        let ttl_ms = step.ttl.map_or(DEFAULT_TTL_MS, |ttl| ttl.0);
        if !TTL_MS.contains(&ttl_ms) {
            return Err(Rejection::because("INVALID_REQUEST", "`ttl` must be from 1s to 90d"));
        }
        let definition = self.receiver(step, &payload)?;
        let (id, now_ms) = ((definition.name.clone(), key), self.now_ms);
        let topic = self.topics.current(&id, now_ms);
        let row = step.dedup_id.clone().map(|dedup_id| (step.name.clone(), dedup_id));
        if let Some((first, until_ms)) = row.as_ref().and_then(|row| topic.dedup.get(row))
            && now_ms < *until_ms
        {
            return if *first == payload.value() { Ok(true) } else { Err("DEDUP_CONFLICT".into()) };
        }
        if topic.kept.len() >= KEPT_MAX {
            return Err("OVERLOADED".into());
        }
        let until_ms = now_ms.saturating_add(ttl_ms.max(definition.retention_ms.unwrap_or(DEFAULT_RETENTION_MS)));
        topic.dedup.extend(row.map(|row| (row, (payload.value(), until_ms))));
        let (name, dedup_id) = (step.name.clone(), step.dedup_id.clone());
        let expires_at_ms = now_ms.saturating_add(ttl_ms);
        topic.kept.push_back(KeptSignal { name, payload, dedup_id, accepted_at_ms: now_ms, expires_at_ms });
        self.deliver_kept(&id);
        Ok(false)
    }

    /// A version of the addressed workflow that awaits the signal by key, and accepts its payload.
    fn receiver(&self, step: &SignalStep, payload: &Payload) -> Result<Arc<LoadedDefinition>, Rejection> {
        let first = self.definitions.first().map(|definition| &definition.name);
        let workflow = step.workflow.as_ref().or(first).filter(|name| self.definition(name, None).is_some());
        let workflow = workflow.ok_or("WORKFLOW_NOT_FOUND")?;
        let mut rejection = Rejection::because("UNKNOWN_SIGNAL", format!("{workflow} awaits no {} by key", step.name));
        for version in self.definitions.iter().filter(|it| it.name == *workflow && is_keyed_signal(it, &step.name)) {
            match version
                .signals
                .get(&step.name)
                .ok_or("UNKNOWN_SIGNAL")?
                .with_rules(crate::decide::facts::NEWEST_RULES)
                .accept(payload.clone())
            {
                Ok(_) => return Ok(Arc::clone(version)),
                Err(faults) => rejection = Refusal::InvalidSignal(faults).into(),
            }
        }
        Err(rejection)
    }

    /// Subscribes the keyed waits that the events from index `first_event` on have opened.
    pub(super) fn subscribe(&mut self, at: RunIndex, first_event: usize) {
        let simulated = &self.runs[at.0];
        let facts = simulated.run.facts(self.now_ms);
        let opened = simulated.history[first_event..].iter().flat_map(|recorded| match &recorded.event {
            Event::StepOpened(e) => Vec::from_iter(keyed_wait(&facts, &e.step).map(|wait| (e.step.clone(), wait))),
            Event::WorkflowRedriven(_) | Event::WorkflowResumed(_) => keyed_waits(&facts),
            _ => Vec::new(),
        });
        let mut ready = Vec::new();
        for (unit, wait) in opened {
            let Some(row) = facts.unit(&unit) else { continue };
            let order = (row.started_at_ms, row.since, facts.state.head.run, facts.execution_id.to_owned());
            let id = (facts.definition.name.clone(), wait.key);
            let topic = self.topics.current(&id, self.now_ms);
            for name in wait.signals {
                topic.waits.entry(name.clone()).or_default().insert(order.clone(), (at, unit.clone()));
            }
            if !topic.kept.is_empty() {
                ready.push(id);
            }
        }
        for id in ready {
            self.at(self.now_ms, Action::DeliverKept(id));
        }
    }

    /// Delivers every signal of the topic that has a wait.
    pub(super) fn deliver_kept(&mut self, id: &TopicId) {
        while !self.stopped
            && let Some((index, (at, unit))) = self.next_match(id)
        {
            let accepted_at_ms = self.topics.by_id[id].kept[index].accepted_at_ms;
            let earlier = self.runs[at.0].run.facts(self.now_ms).timers_before_keyed_signal(&unit, accepted_at_ms);
            if earlier.iter().any(|timer| self.send_to_run(at, TimerDue { timer }).is_ok()) {
                self.effects(at);
                continue;
            }
            let signal = self.topics.by_id.get_mut(id).and_then(|topic| topic.kept.remove(index));
            let Some(KeptSignal { name, payload, dedup_id, .. }) = signal else { return };
            if let Err(refusal) =
                self.send_to_run(at, DeliverByKey { unit: &unit, name: name.clone(), payload, dedup_id })
            {
                self.topics.current(id, self.now_ms).dropped.push((name, format!("was rejected: {refusal}")));
            }
            self.effects(at);
        }
    }

    /// The index of the oldest signal that has a wait, and the oldest such wait.
    fn next_match(&mut self, id: &TopicId) -> Option<(usize, (RunIndex, Key))> {
        let (Topic { kept, waits, .. }, runs, now_ms) = (self.topics.by_id.get_mut(id)?, &self.runs, self.now_ms);
        let is_open = |(at, unit): &(RunIndex, Key)| keyed_wait(&runs[at.0].run.facts(now_ms), unit).is_some();
        kept.iter().enumerate().find_map(|(index, signal)| {
            let queue = waits.get_mut(&signal.name)?;
            while !is_open(queue.values().next()?) {
                queue.pop_first();
            }
            Some((index, queue.values().next()?.clone()))
        })
    }
}
