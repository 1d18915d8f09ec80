//! Replays a history with a corrected input, and finds the first decision that would differ.
//!
//! Before each event, its unit and the scopes around it are decided with both inputs. The recorded event is then
//! applied in either case, so a difference that is allowed does not hide those after it. No field of the language is
//! named here: whatever a rule reads, its event shows.

use std::collections::BTreeSet;

use crate::decide::Role;
use crate::decide::facts::Facts;
use crate::decide::position::Node;
use crate::decide::work_queue::WorkQueue;
use crate::definition::Kind;
use crate::definition::extras::StepRef;
use crate::event::working::{Event, Recorded};
use crate::expression::Expression;
use crate::function::{function_of, is_activation};
use crate::key::{self, DEADLINE, GRACE, Key};
use crate::state::Status;
use crate::state::run_state::RunState;
use crate::value::Payload;

/// The future of a unit or block after the correction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Nothing of it remains, or nothing depends on it any more.
    Discarded,
    /// Its failure is taken back, and its call is evaluated again.
    Retried,
    /// It goes on.
    Open,
    /// It keeps its outcome.
    Finished,
}

/// The meaning of a difference between two decisions.
enum Verdict {
    Harmless,
    /// A call or a due time stays as it was.
    Outdated,
    Refused,
}

struct Replay<'a> {
    /// The run as it is now, with the new input.
    facts: Facts<'a>,
    fate: &'a dyn Fn(&str) -> Fate,
    state: RunState,
    /// The caches of the rules, for the old and for the new input.
    queues: [WorkQueue; 2],
    outdated: BTreeSet<Key>,
}

impl Facts<'_> {
    /// The units that keep a call or a due time from the old input.
    ///
    /// # Errors
    /// The first decision that stays although the new input would not give it.
    pub(crate) fn replay_corrected(
        &self,
        history: &[Recorded],
        fate: &dyn Fn(&str) -> Fate,
    ) -> Result<BTreeSet<Key>, String> {
        if history.len() as u64 != self.state.head.seq {
            return Err("the history could not be read to its end; retry the request".to_owned());
        }
        let (state, queues, outdated) = Default::default();
        let mut replay = Replay { facts: *self, fate, state, queues, outdated };
        for recorded in history {
            if let Some(key) = decided_key(&recorded.event) {
                replay.compare(key, recorded)?;
            }
            replay.state.evolve(recorded);
            let both = both_inputs(replay.facts, &replay.state, recorded.timestamp_ms);
            replay.queues.iter_mut().zip(both).for_each(|(queue, facts)| queue.note_without_queuing(&facts, recorded));
        }
        Ok(replay.outdated)
    }
}

fn both_inputs<'a>(now: Facts<'a>, state: &'a RunState, now_ms: u64) -> [Facts<'a>; 2] {
    let new = Facts { state, tables: &state.tables, now_ms, ..now };
    [Facts { new_input: None, new_items: None, ..new }, new]
}

/// The unit or block that an event is about, if the input can have led to it. The code of a function reads its own
/// input, and compensations have their own check.
fn decided_key(event: &Event) -> Option<&str> {
    let key = subject(event)?;
    let is_repeat = matches!(event, Event::StepScheduled(scheduled) if scheduled.attempt > 1);
    let is_own = function_of(key).is_none() || is_activation(key);
    (is_own && !is_repeat && !key::is_undo(key) && !matches!(event, Event::StepDispatched(_))).then_some(key)
}

fn subject(event: &Event) -> Option<&str> {
    let name = event.step()?;
    Some(name.strip_prefix(DEADLINE).or_else(|| name.strip_prefix(GRACE)).unwrap_or(name))
}

impl Replay<'_> {
    fn compare(&mut self, key: &str, recorded: &Recorded) -> Result<(), String> {
        let [old, new] = both_inputs(self.facts, &self.state, recorded.timestamp_ms);
        if (self.fate)(key) != Fate::Discarded && has_hidden_change(&old, &new, key, &recorded.event) {
            return Err(format!("`{key}` has a condition or a key that reads a corrected value{}", advice(key)));
        }
        let is_changed = |step: StepRef<'_>| step.step.has_expression(true, &|it| reads_change(&old, &new, it));
        if (self.fate)(key) == Fate::Finished
            && is_kept_behind_open_step(&old, key)
            && new.lookup(key).is_some_and(is_changed)
        {
            self.outdated.insert(key.into());
        }
        let mut nodes = Vec::from_iter(key::chain(key).map(Node::of));
        nodes.dedup();
        for node in nodes.iter().rev() {
            let before = self.queues[0].decide_at(old, node);
            let after = self.queues[1].decide_at(new, node);
            let Some(key) = before.iter().chain(&after).find_map(subject).filter(|_| before != after) else { continue };
            match self.verdict(key, before.as_ref(), after.as_ref()) {
                Verdict::Harmless => {}
                Verdict::Outdated => drop(self.outdated.insert(key.into())),
                Verdict::Refused => return Err(refusal(key, before.as_ref(), after.as_ref())),
            }
        }
        Ok(())
    }

    fn verdict(&self, key: &str, before: Option<&Event>, after: Option<&Event>) -> Verdict {
        let fate = if key::is_undo(key) { Fate::Discarded } else { (self.fate)(key) };
        let unit = self.facts.unit(key::unit_of(key));
        let stays_failed = fate == Fate::Finished && unit.is_some_and(|unit| unit.status == Status::Failed);
        let outdated = if fate == Fate::Retried { Verdict::Harmless } else { Verdict::Outdated };
        match (before, after) {
            _ if fate == Fate::Discarded => Verdict::Harmless,
            (Some(failure), _) if is_failure(failure) && !stays_failed => Verdict::Harmless,
            // What the new input adds is still decided, unless the unit has finished.
            (None, _) | (Some(Event::TimerStarted(_)), Some(Event::SignalConsumed(_))) if fate != Fate::Finished => {
                Verdict::Harmless
            }
            (Some(before), Some(after)) if before.step() == after.step() => match (before, after) {
                // An earlier correction has given it this input.
                (Event::StepScheduled(_), Event::StepScheduled(call))
                    if unit.is_some_and(|unit| unit.attempt > 1 && unit.input == call.input) =>
                {
                    Verdict::Harmless
                }
                (Event::StepScheduled(_), Event::StepScheduled(_))
                | (Event::TimerStarted(_), Event::TimerStarted(_))
                | (Event::RetryScheduled(_), Event::RetryScheduled(_)) => outdated,
                // Nothing reads the attributes that a step has set.
                (Event::StepSucceeded(old), Event::StepSucceeded(new)) if old.output == new.output => outdated,
                (Event::StepFailed(old), Event::StepFailed(new)) if old.handled == new.handled => outdated,
                (Event::StepClosing(old), Event::StepClosing(new))
                    if old.reason == new.reason && old.reason.is_bad() =>
                {
                    outdated
                }
                // Items are compared one by one. The tolerance stays, so it must not exceed the new one.
                (Event::StepFanOut(old), Event::StepFanOut(new)) if old.max_failures <= new.max_failures => {
                    let is_same = (old.concurrency, old.max_failures) == (new.concurrency, new.max_failures);
                    if is_same { Verdict::Harmless } else { Verdict::Outdated }
                }
                _ => Verdict::Refused,
            },
            _ => Verdict::Refused,
        }
    }
}

fn is_failure(event: &Event) -> bool {
    match event {
        Event::StepFailed(_) | Event::StepSuspended(_) => true,
        Event::StepClosing(closing) => closing.reason.is_bad(),
        _ => false,
    }
}

/// Some decisions are in no event of their run: the correlation key of a wait, and for a unit that a rerun has kept,
/// its choice of signals and of a failure rule. For a kept unit, any change of the input that these read counts.
fn has_hidden_change(old: &Facts<'_>, new: &Facts<'_>, key: &str, event: &Event) -> bool {
    let Some(step) = new.lookup(key) else { return false };
    let is_wait = matches!(event, Event::StepOpened(_)) && new.role(key) == Role::Await;
    let correlation_key = |facts: &Facts<'_>| {
        step.extras.correlation_key.as_ref().map(|template| facts.with_walk(|walk| walk.evaluate_key(key, template)))
    };
    let reads_change = |condition: &Expression| reads_change(old, new, condition);
    let is_kept = old.state.head.started_at_ms.is_none();
    let has_changed_condition = || match (&step.step.kind, event) {
        (Kind::Await(wait), _) if is_wait => wait.accept.iter().chain(&wait.until).any(reads_change),
        (_, Event::StepFailed(_)) => {
            step.step.on_failure.iter().filter_map(|rule| rule.when.as_ref()).any(reads_change)
        }
        _ => false,
    };
    is_wait && correlation_key(old) != correlation_key(new)
        || is_kept && has_changed_condition()
        || is_kept_behind_open_step(old, key) && step.step.has_expression(false, &reads_change)
}

/// The rules do not reach a kept unit before the steps that its rerun repeats, so the replay cannot decide it.
fn is_kept_behind_open_step(facts: &Facts<'_>, key: &str) -> bool {
    facts.state.head.started_at_ms.is_none() && facts.waits_behind_kept_steps(key)
}

fn reads_change(old: &Facts<'_>, new: &Facts<'_>, expression: &Expression) -> bool {
    let member = |facts: &Facts<'_>, name: &str| facts.input().map(Payload::value)?.get(name).cloned();
    let references = expression.references();
    let mut members = references.input_members.keys().peekable();
    references.variables.contains_key("input")
        && (members.peek().is_none() || members.any(|name| member(old, name) != member(new, name)))
}

fn refusal(key: &str, before: Option<&Event>, after: Option<&Event>) -> String {
    let change = match (before, after) {
        (Some(before), Some(after)) if before.to_string() == after.to_string() => "it would have another result".into(),
        (Some(before), Some(after)) => format!("`{after}` would replace `{before}`"),
        (Some(before), None) => format!("`{before}` would not occur"),
        (None, after) => format!("`{}` would occur", after.map(ToString::to_string).unwrap_or_default()),
    };
    format!("`{}` was decided with the old input, and would differ: {change}{}", Key::from(key), advice(key))
}

fn advice(key: &str) -> String {
    match key::last_segment(key).id {
        id if id.is_empty() || key::is_handler(key) => String::new(),
        id => format!("; rerun the finished execution from `{id}` or earlier"),
    }
}
