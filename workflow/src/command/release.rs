//! Gives a function's code its results in the order of their positions; see `state/result_order.rs`.

use crate::command::run::Run;
use crate::command::update_function::FunctionEntry;
use crate::command::{Command, CommandContext, Refusal, Token};
use crate::event::working::{ResultReleased, StepAdded};
use crate::function::spec::{AddedKind, StepSpec};
use crate::function::{function_of, name_of};
use crate::key::{self, Key};
use crate::state::Status;
use crate::state::function::awaited_signal;
use crate::state::result_order::Position;
use crate::state::run_state::RunState;

/// Releases the earliest held result. Send it only when the code has reacted to all others, and is blocked.
#[derive(Debug)]
pub struct ReleaseNext<'a> {
    /// The token of the activation.
    pub token: &'a Token,
}

impl Command for ReleaseNext<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let (run, _) = context.run_and_facts();
        let (activation, _) = run.activation_of(self.token).ok_or(Refusal::NotInFlight)?;
        if run.state().head.paused {
            return Err(Refusal::NotReady);
        }
        next_releases(run.state(), key::parent(activation)).into_iter().for_each(|event| context.emit(event));
        Ok(())
    }
}

/// Releases the result of an inline step, with whose output the code has already continued.
#[derive(Debug)]
pub struct ReleaseInline<'a> {
    /// The step.
    pub step: &'a Key,
}

impl Command for ReleaseInline<'_> {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        if context.state().is_held(self.step) {
            context.emit(ResultReleased { step: self.step.clone() });
        }
        Ok(())
    }
}

/// The earliest held result, and those that need no turn of their own after it.
pub(super) fn next_releases(state: &RunState, function: &str) -> Vec<ResultReleased> {
    let mut releases: Vec<ResultReleased> = Vec::new();
    for step in state.tables.held_steps(function) {
        if releases.last().is_some_and(|last| !shares_turn(state, &last.step, step)) {
            break;
        }
        releases.push(ResultReleased { step: step.clone() });
    }
    releases
}

/// The winner of a finished race runs no code. The effects of a fan-out would each cost a commit.
fn shares_turn(state: &RunState, step: &str, next: &str) -> bool {
    let scope = key::parent(step);
    if state.tables.added_kind(scope) == Some(AddedKind::Race) {
        return state.is_held(scope);
    }
    let is_effect = |key| state.tables.added_kind(key).is_some_and(AddedKind::is_effect);
    scope == key::parent(next) && name_of(step) == name_of(next) && is_effect(step) && is_effect(next)
}

/// The held results of the block whose end has kept `step` from being added. Only they tell the code about that,
/// which matters if it has got a signal in the block: without the step, that signal has gone back.
pub(super) fn releases_of_ended_block(state: &RunState, step: &str) -> Vec<ResultReleased> {
    let Some((function, block)) = function_of(step).zip(state.outermost_closing(step)) else { return Vec::new() };
    let mut waits = state.units.under(block).filter(|(_, unit)| awaited_signal(unit).is_some());
    if !waits.any(|(wait, unit)| unit.status == Status::Succeeded && !state.is_held(wait)) {
        return Vec::new();
    }
    let inside = state.tables.held_steps(function).filter(|held| key::chain(held).any(|at| at == block));
    inside.map(|held| ResultReleased { step: held.clone() }).collect()
}

impl Run {
    /// Chooses the entries to apply before `entry`, among the `later` ones of the same update.
    ///
    /// A wait takes a buffered signal as soon as it is added, and then wins its race. So the steps that were ready
    /// earlier go first. Their own turn then has no effect.
    #[must_use]
    pub fn ready_before<T>(
        &self,
        entry: &FunctionEntry,
        later: impl Iterator<Item = T>,
        entry_of: impl Fn(&T) -> Option<&FunctionEntry>,
    ) -> Vec<T> {
        let state = self.state();
        let is_ordered = state.head.unconsumed_signals > 0 && state.tables.orders_results();
        let Some(own) = new_branch(state, entry).filter(|_| is_ordered) else { return Vec::new() };
        let Some(own_spec) = waiting_spec(own) else { return Vec::new() };
        let competes = |other: &&StepAdded| key::parent(&other.step) == key::parent(&own.step);
        let mut own_position = None;
        let mut earlier = Vec::new();
        for item in later {
            let other = entry_of(&item).and_then(|entry| new_branch(state, entry)).filter(competes);
            let Some(spec) = other.and_then(waiting_spec) else { continue };
            let Some(limit) = *own_position.get_or_insert_with(|| ready_at(state, &own_spec)) else { break };
            earlier.extend(ready_at(state, &spec).filter(|position| *position < limit).map(|it| (it, item)));
        }
        earlier.sort_by_key(|(position, _)| *position);
        earlier.into_iter().map(|(_, item)| item).collect()
    }
}

/// The direct step of an undecided race that an entry would add now.
fn new_branch<'e>(state: &RunState, entry: &'e FunctionEntry) -> Option<&'e StepAdded> {
    let FunctionEntry::Add(added) = entry else { return None };
    let scope = key::parent(&added.step);
    let is_open_race = state.tables.added_kind(scope) == Some(AddedKind::Race) && state.closing(scope).is_none();
    (is_open_race && state.tables.added_step(&added.step).is_none()).then_some(added)
}

/// The spec of a wait without a key, or of a `sleep_until`.
fn waiting_spec(added: &StepAdded) -> Option<StepSpec> {
    let spec: StepSpec = serde_json::from_str(added.spec.as_str()).ok()?;
    (spec.kind == AddedKind::SleepUntil || spec.kind == AddedKind::Await && spec.key.is_none()).then_some(spec)
}

/// The position of the signal that a wait would take, or of the time of a `sleep_until`.
fn ready_at(state: &RunState, spec: &StepSpec) -> Option<Position> {
    if spec.kind == AddedKind::Await {
        let mut buffered = state.signals.iter();
        return buffered.find(|(_, signal)| signal.signal == spec.target).map(|(seq, _)| Position::at(*seq));
    }
    // Without a later signal, a timer is either not due or follows all signals.
    Some(state.tables.position_of_time(spec.due_ms(0)?).unwrap_or(Position::at(state.head.seq + 1)))
}
