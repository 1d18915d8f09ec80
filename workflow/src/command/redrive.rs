//! Redrives a failed run or suspended units (L10). The event lists the affected units, so that it can be applied to the
//! state without the definition.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::recovery::Recovery;
use super::{Command, CommandContext, Refusal};
use crate::decide::facts::Facts;
use crate::decide::step_name;
use crate::event::working::{Event, TimerFired, WorkflowRedriven};
use crate::event::{RedriveAction, Seq};
use crate::failpoint::{self, Failpoint};
use crate::function::{STEP_CANCELLED, function_of, is_activation, is_added, is_internal};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::state::function::awaited_signal;
use crate::state::run_state::NewerTables;
use crate::state::{Execution, RunStatus, Status, Unit};
use crate::value::Payload;

/// Retries, resolves or fails units that failed, were cancelled or are suspended. A named unit that waits for a
/// retry is retried now.
#[derive(Debug)]
pub struct Redrive {
    /// The keys of the units, or `None` for all.
    pub steps: Option<Vec<Key>>,
    /// The action to apply.
    pub action: RedriveAction,
    /// The output of resolved units.
    pub output: Option<Payload>,
}

impl Command for Redrive {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let facts = context.run.facts(context.now_ms);
        let revised = &facts.revised_steps(context.run.work_queue.revised_steps());
        let events = Recovery::Redrive(self).events(&facts, revised)?;
        if unsafe_retry(&facts, revised, retried(&events)).is_some() {
            return Err(Refusal::NotRedrivable(
                "a step may have taken effect, and a migration or correction has changed its input; resolve or fail it",
            ));
        }
        events.into_iter().for_each(|event| context.emit(event));
        Ok(())
    }
}

impl WorkflowRedriven {
    pub(crate) fn retry(steps: Vec<Key>) -> Self {
        Self {
            steps,
            action: RedriveAction::Retry,
            output: None,
            parent_attempt: None,
            timeout_at_ms: None,
            input: None,
        }
    }
}

/// The units that these events retry.
pub(super) fn retried(events: &[Event]) -> impl Iterator<Item = &Key> {
    let units = |retried: bool| {
        events.iter().flat_map(move |event| match event {
            Event::WorkflowRedriven(event) if (event.action == RedriveAction::Retry) == retried => &event.steps[..],
            _ => &[],
        })
    };
    let resolved: HashSet<&Key> = units(false).collect();
    units(true).filter(move |key| !resolved.contains(key))
}

/// The calls that an earlier redrive has yet to send, because the run is paused. They will be evaluated with the
/// definition and the input that the run has by then, so a command that changes either must check them like its own.
pub(super) fn awaiting_retry(state: &Execution) -> impl Iterator<Item = &Key> {
    let units = state.units.unresolved();
    units.filter(|(_, unit)| unit.status == Status::Redriven && unit.work.is_some()).map(|(key, _)| key)
}

/// The units that stay suspended after these events, and get another call from the corrected input at their next
/// redrive. By then other work has used that input, so the correction must check them like its own.
pub(super) fn corrected_later<'a>(facts: &Facts<'a>, events: &[Event]) -> Vec<&'a Key> {
    let redrives = events.iter().filter_map(|it| if let Event::WorkflowRedriven(it) = it { Some(it) } else { None });
    let redriven: HashSet<&str> = redrives.flat_map(|it| &it.steps).map(|key| &**key).collect();
    let is_changed = |(key, unit): &(&Key, &Unit)| {
        unit.status == Status::Suspended
            && unit.work.is_some()
            && function_of(key).is_none()
            && !redriven.contains(&***key)
            && facts.changes_call(key)
    };
    let units = facts.new_input.iter().flat_map(|_| facts.state.units.unresolved());
    units.filter(is_changed).map(|(key, _)| key).collect()
}

/// The step of a unit whose retry would have a new idempotency key, although it may have taken effect.
pub(super) fn unsafe_retry<'k>(
    facts: &Facts<'_>,
    revised: &BTreeSet<String>,
    units: impl Iterator<Item = &'k Key>,
) -> Option<String> {
    units
        .filter(|key| revised.contains(&step_name(key)))
        .find(|key| facts.revision_may_duplicate(key))
        .map(|key| step_name(key))
}

impl Redrive {
    /// Firing a retry timer would repeat the recorded input, so a unit of a revised step is redriven instead.
    pub(super) fn events_after_migrations(
        self,
        state: &Execution,
        tables: &NewerTables,
        revised: &BTreeSet<String>,
    ) -> Result<Vec<Event>, Refusal> {
        let (mut events, mut steps) = (Vec::new(), Vec::new());
        for event in self.events(state, tables)? {
            match event {
                Event::TimerFired(fired) if revised.contains(&step_name(&fired.step)) => steps.push(fired.step),
                event => events.push(event),
            }
        }
        if !steps.is_empty() {
            events.push(WorkflowRedriven::retry(steps).into());
        }
        Ok(events)
    }

    pub(crate) fn events(self, state: &Execution, tables: &NewerTables) -> Result<Vec<Event>, Refusal> {
        if state.head.status == RunStatus::Running {
            return self.events_while_running(state, tables);
        }
        if !matches!(state.head.status, RunStatus::Failed | RunStatus::TimedOut) {
            return Err(Refusal::NotRedrivable("only a failed or timed-out execution can be redriven"));
        }
        if !state.undo_lists.is_empty() {
            return Err(Refusal::NotRedrivable(
                "compensations have already run; use `orbit rerun --from STEP` instead",
            ));
        }
        if state.head.parent.is_some() {
            return Err(Refusal::NotRedrivable("the parent has already received the result; redrive the parent"));
        }
        let all = reopened(state, tables, ROOT);
        let retries = self.action == RedriveAction::Retry;
        if let Some(key) = self.steps.iter().flatten().find(|key| !all.contains(key)) {
            let mut blocks = all.iter().filter(|block| key::is_under(key, block));
            return Err(Refusal::NotRedrivable(match blocks.any(|block| opens_new_attempt(state, block)) {
                true => "a named step is in a block with `retry`, which would open a new attempt; name that block",
                false => "a named step neither failed nor was cancelled",
            }));
        }
        if self.action == RedriveAction::Fail {
            return Err(Refusal::NotRedrivable("the execution has finished; only a suspended step can be failed"));
        }
        if self.steps.is_none() && !retries {
            // Require the operator to name the steps, because one output is unlikely to suit every failed or cancelled
            // unit.
            return Err(Refusal::NotRedrivable("the execution has finished; name the steps to resolve"));
        }
        let by_hand = if retries { Vec::new() } else { outermost(self.steps.unwrap_or_default()) };
        // Do not retry the units inside a step that the operator resolves: they need not run again.
        let tried_again =
            all.into_iter().filter(|key| !by_hand.iter().any(|named| named != key && key::is_under(key, named)));
        let retry = WorkflowRedriven::retry(tried_again.collect());
        let mut events = vec![retry.into()];
        if !by_hand.is_empty() {
            let output = resolved_output(self.action, self.output);
            events.push(WorkflowRedriven { action: self.action, output, ..WorkflowRedriven::retry(by_hand) }.into());
        }
        Ok(events)
    }

    fn events_while_running(self, state: &Execution, tables: &NewerTables) -> Result<Vec<Event>, Refusal> {
        let steps = self
            .steps
            .unwrap_or_else(|| by_first_event(state.units.iter().filter(|(_, unit)| unit.status == Status::Suspended)));
        let is_suspended = |key: &Key| state.unit(key).is_some_and(|unit| unit.status == Status::Suspended);
        if steps.is_empty() {
            return Err(Refusal::NotRedrivable(
                "the execution is running and has no suspended step; to end a back-off, name its step; to end a \
                 running attempt, also give `end_attempt` (--end-attempt)",
            ));
        }
        let (mut backing_off, mut steps): (Vec<Key>, Vec<Key>) = steps.into_iter().partition(|key| {
            state.unit(key).is_some_and(|unit| unit.status == Status::RetryWait) && state.timer_runs(key)
        });
        if !backing_off.is_empty() && self.action != RedriveAction::Retry {
            return Err(Refusal::NotRedrivable("a step that waits for a retry can only be retried"));
        }
        if !backing_off.is_empty() && state.head.paused {
            return Err(Refusal::NotRedrivable("the execution is paused; resume it to retry a step now"));
        }
        if let Some(key) = steps.iter().find(|key| state.unit(key).is_some_and(|unit| unit.token.is_some())) {
            return Err(Refusal::NotRedrivable(match key::is_undo(key) || state.outermost_closing(key).is_none() {
                true => "a named step is running; to end it as an unknown outcome, give `end_attempt` (--end-attempt)",
                false => "a named step is being stopped, and ends when its `cancel_grace` has passed",
            }));
        }
        if steps.iter().filter_map(|key| state.unit(key)).any(|unit| unit.is_in_flight()) {
            return Err(Refusal::NotRedrivable(
                "a named step waits for a child or a delivery; redrive a child by its id",
            ));
        }
        if !steps.iter().all(is_suspended) {
            return Err(Refusal::NotRedrivable(
                "a named step is not suspended or waiting for a retry; name it by its whole key, as `show` does",
            ));
        }
        if self.action == RedriveAction::Retry {
            if steps.iter().any(|key| was_compensated(state, key)) {
                return Err(Refusal::NotRedrivable("the step is partly compensated; resolve or fail it"));
            }
            let with_inside = |key: &Key| {
                if key::is_undo(key) { vec![key.clone()] } else { reopened(state, tables, key) }
            };
            steps = steps.iter().flat_map(with_inside).collect();
        }
        let mut seen: HashSet<Key> = steps.iter().cloned().collect();
        backing_off.retain(|key| seen.insert(key.clone()));
        let (action, output) = (self.action, resolved_output(self.action, self.output));
        let redriven =
            (!steps.is_empty()).then(|| WorkflowRedriven { action, output, ..WorkflowRedriven::retry(steps) }.into());
        Ok(redriven.into_iter().chain(backing_off.into_iter().map(|step| TimerFired { step }.into())).collect())
    }
}

pub(super) fn resolved_output(action: RedriveAction, output: Option<Payload>) -> Option<Payload> {
    (action == RedriveAction::Resolve).then(|| output.unwrap_or_else(Payload::null))
}

/// Removes each key that is nested inside another key of the list.
fn outermost(mut steps: Vec<Key>) -> Vec<Key> {
    let named: HashSet<Key> = steps.iter().cloned().collect();
    steps.retain(|key| !key::chain(key).skip(1).any(|around| named.contains(around)));
    steps
}

pub(super) fn by_first_event<'a>(units: impl Iterator<Item = (&'a Key, &'a Unit)>) -> Vec<Key> {
    let mut units: Vec<_> = units.map(|(key, unit)| (unit.since, key.clone())).collect();
    units.sort();
    units.into_iter().map(|(_, key)| key).collect()
}

/// True for a failed block with `retry`. A redrive opens a new attempt of such a block.
pub(super) fn opens_new_attempt(state: &Execution, key: &str) -> bool {
    state.unit(key).is_some_and(|unit| {
        unit.status != Status::Cancelled && state.closing(&format!("{key}~{}", unit.attempt)).is_some()
    })
}

/// True if the unit or a part of it was compensated, which prevents a retry. A block with `retry` is exempt, because it
/// starts a new attempt (L16).
fn was_compensated(state: &Execution, key: &str) -> bool {
    !key.starts_with(COMPENSATE)
        && !opens_new_attempt(state, key)
        && state.undos.under(key).any(|(_, undo)| undo.outcome.is_some())
}

/// Returns the units at or below `top` that a redrive with `retry` reopens, in creation order: unhandled failures,
/// cancelled units, and `top` itself if it is suspended. The search does not descend into units that keep their state
/// or open a new attempt.
pub(super) fn reopened(state: &Execution, tables: &NewerTables, top: &str) -> Vec<Key> {
    let (mut out, mut closed): (Vec<Key>, HashSet<Key>) = (Vec::new(), Default::default());
    let functions = FunctionProgress::of(state, tables, top);
    for key in by_first_event(state.units.under(top)) {
        let Some(unit) = state.unit(&key) else { continue };
        if key::chain(&key).skip(1).any(|around| closed.contains(around)) {
            continue;
        }
        let stays = match unit.status {
            Status::Succeeded => !failpoint::is_active(Failpoint::RedriveSucceeded),
            Status::Skipped => true,
            // No code receives the signal of an SDK's own wait.
            Status::Failed | Status::Cancelled
                if is_added(&key) && is_internal(&key) && awaited_signal(unit).is_some() =>
            {
                true
            }
            // The signal may have had an effect elsewhere since.
            Status::Failed
                if is_added(&key) && unit.opened && is_cancelled(unit) && state.has_returned_signal(&key) =>
            {
                true
            }
            Status::Failed => unit.handled && !functions.is_last_failure(&key, tables.result_seq(&key, unit)),
            Status::Cancelled => functions.is_replaced(&key, unit),
            Status::Suspended => &*key != top,
            _ => false,
        };
        if stays || opens_new_attempt(state, &key) {
            closed.insert(key.clone());
        }
        if !stays {
            out.push(key);
        }
    }
    out
}

fn is_cancelled(unit: &Unit) -> bool {
    unit.error.as_ref().is_some_and(|error| error.code == STEP_CANCELLED)
}

/// The progress of each function's code. An SDK's own steps do not count.
#[derive(Default)]
struct FunctionProgress<'a> {
    /// No step is a reaction to this event or a later one.
    steps: HashMap<&'a str, Seq>,
    /// The first event of the newest activation.
    activations: HashMap<&'a str, Seq>,
}

impl<'a> FunctionProgress<'a> {
    fn of(state: &'a Execution, tables: &NewerTables, top: &'a str) -> Self {
        let mut progress = Self::default();
        for (key, unit) in state.units.under(top) {
            let Some(function) = function_of(key).filter(|_| !is_internal(key)) else { continue };
            let (newest, seq) = if is_activation(key) {
                (&mut progress.activations, unit.since)
            } else {
                let step = tables.compiled_step(key).filter(|_| key::last_segment(key).iteration.is_none());
                let unseen = step.and_then(|it| it.spec.first_unseen.as_deref());
                let result = unseen.and_then(|step| tables.result_seq(step, state.unit(step)?));
                (&mut progress.steps, result.map_or(unit.since, |seq| seq.min(unit.since)))
            };
            newest.entry(function).and_modify(|newest| *newest = seq.max(*newest)).or_insert(seq);
        }
        progress
    }

    /// True if the code has added no step since it got this failure. No effect depends on it, so it can be taken back.
    fn is_last_failure(&self, key: &str, failure: Option<Seq>) -> bool {
        let newest = function_of(key).and_then(|function| self.steps.get(function));
        newest.is_some_and(|newest| failure.is_none_or(|failure| *newest <= failure))
    }

    /// True for an activation that a migration has ended.
    fn is_replaced(&self, key: &str, unit: &Unit) -> bool {
        is_activation(key) && self.activations.get(key::parent(key)) != Some(&unit.since)
    }
}
