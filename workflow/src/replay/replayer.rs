//! Decides the events of a history again.

use super::{Error, Replayed};
use crate::collect::CollectTree;
use crate::command::child;
use crate::command::migration::Migration;
use crate::command::redrive_options::is_ended_attempt;
use crate::decide::facts::{Facts, NEWEST_RULES};
use crate::decide::work_queue::WorkQueue;
use crate::decide::{self, Corrections, Limits};
use crate::definition::Definition;
use crate::definition::extras::{DefinitionExtras, LoadedDefinition, StepRef};
use crate::event::Seq;
use crate::event::working::{Event, Recorded};
use crate::function::{continues_entry, is_activation, is_added, is_discard};
use crate::state::Status;
use crate::state::delay::START_TIMER;
use crate::state::run_state::RunState;

/// The first position at which the rules and the history differ.
#[derive(Clone, Debug, PartialEq)]
pub struct EventDifference {
    /// The sequence number, from 1.
    pub seq: Seq,
    /// The event that the rules decide; `None` if they wait for a command.
    pub expected: Option<Event>,
    /// The recorded event; `None` if the history ends earlier.
    pub recorded: Option<Event>,
}

/// The reason that a replay failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ReplayError {
    /// The history is incomplete, or belongs to another definition or rules version.
    #[error(transparent)]
    History(#[from] Error),
    /// The rules decide a different event.
    #[error("event {} differs from the replayed event", .0.seq)]
    Difference(Box<EventDifference>),
}

/// Like [`replay`](super::replay), for a run that began with `definition` and may have been migrated.
///
/// # Errors
/// [`ReplayError`].
pub fn replay_migrated(
    definition: &LoadedDefinition,
    migrations: &[Migration],
    execution_id: &str,
    history: &[Recorded],
) -> Result<Replayed, ReplayError> {
    replay(definition, &definition.extras, migrations, execution_id, history)
}

pub(crate) fn replay(
    definition: &Definition,
    extras: &DefinitionExtras,
    migrations: &[Migration],
    execution_id: &str,
    history: &[Recorded],
) -> Result<Replayed, ReplayError> {
    let Some(Event::WorkflowCreated(created)) = history.first().map(|first| &first.event) else {
        return Err(Error::NoBeginning.into());
    };
    if !(1..=NEWEST_RULES).contains(&created.rules) {
        return Err(Error::Rules(created.rules).into());
    }
    if created.definition_hash != definition.hash {
        let (recorded, given) = (created.definition_hash.clone(), definition.hash.clone());
        return Err(Error::Definition { recorded, given }.into());
    }
    let mut state = RunState::default();
    let mut again = Replayer {
        definition,
        extras,
        execution_id,
        rules: created.rules,
        work_queue: WorkQueue::default(),
        earlier: [None, None],
        since: 0,
    };
    let mut replayed = Replayed::default();
    let mut migrations = migrations.iter().filter(|migration| migration.seq > 0).peekable();
    for (expected, recorded) in (1..).zip(history) {
        if recorded.seq != expected {
            return Err(Error::Gap { expected, found: recorded.seq }.into());
        }
        // Skip the events up to `WorkflowStarted` or the start timer, because the start command writes them all.
        let has_started = state.head.started_at_ms.is_some() || state.timer_runs(START_TIMER);
        let replaces_child = matches!(&recorded.event, Event::StepScheduled(e) if child::is_replacement(e, &state));
        let previous = history[..expected as usize - 1].last();
        let is_in_entry = previous.is_some_and(|previous| continues_entry(&previous.event, &recorded.event));
        if has_started && !replaces_child && !is_in_entry && !again.is_delivery_by_key(&state, recorded) {
            let follows = |decided: Option<Event>, recorded| {
                follows(decided.map(|decided| as_emitted(decided, created.rules, &state, recorded)), recorded)
            };
            let decided = again.next(&state, recorded.timestamp_ms);
            let earlier = |error| {
                let mut decisions = again.uncorrected(&state, recorded.timestamp_ms);
                decisions.find_map(|decided| follows(decided, recorded).ok()).ok_or(error)
            };
            replayed.decided += u64::from(follows(decided, recorded).or_else(earlier)?);
        }
        replayed.events += 1;
        state.evolve(recorded);
        again.note(&state, recorded);
        while let Some(migration) = migrations.next_if(|migration| migration.seq == recorded.seq) {
            again.migrate(&state, migration);
        }
    }
    match again.full_walk(&state, state.head.updated_at_ms) {
        None => Ok(replayed),
        _ if again.uncorrected(&state, state.head.updated_at_ms).any(|decided| decided.is_none()) => Ok(replayed),
        more => Err(differs(replayed.events + 1, more, None)),
    }
}

/// Sets how often replay does a full walk of the step tree: once every `units / UNITS_PER_EVENT` events.
const UNITS_PER_EVENT: usize = 64;

/// The behaviours of earlier releases that replay also accepts, newest first.
const EARLIER: [Corrections; 2] = [Corrections::Before080, Corrections::Omitted];

/// Decides the events of one history again, in order.
struct Replayer<'a> {
    definition: &'a Definition,
    extras: &'a DefinitionExtras,
    execution_id: &'a str,
    rules: u32,
    work_queue: WorkQueue,
    /// A work queue for each release in [`EARLIER`], created when replay first finds a difference. The earlier releases
    /// cannot share `work_queue`, because it drops nodes that produce no event under the current rules, although they
    /// may have produced one under the older rules.
    earlier: [Option<WorkQueue>; 2],
    /// Events since the last full walk.
    since: usize,
}

impl<'a> Replayer<'a> {
    fn next(&mut self, state: &RunState, now_ms: u64) -> Option<Event> {
        self.since += 1;
        let by_queue = self.work_queue.next(self.facts(state, now_ms));
        if self.since * UNITS_PER_EVENT < state.units.len() {
            return by_queue;
        }
        self.since = 0;
        self.full_walk(state, now_ms)
    }

    /// True for the `SignalConsumed` that a command writes directly after the `SignalReceived` of a keyed signal.
    fn is_delivery_by_key(&self, state: &RunState, recorded: &Recorded) -> bool {
        let Event::SignalConsumed(consumed) = &recorded.event else { return false };
        let (facts, unit) = (self.facts(state, recorded.timestamp_ms), &consumed.step);
        let Some(wait) = facts.lookup(unit).and_then(StepRef::keyed_await) else { return false };
        consumed.signal_seq == state.head.seq
            && facts.role(unit) == decide::Role::Await
            && facts.unit(unit).is_some_and(|row| row.status == Status::Open)
            && state.signals.get(&consumed.signal_seq).is_some_and(|signal| wait.signals.contains(&signal.signal))
    }

    fn full_walk(&self, state: &RunState, now_ms: u64) -> Option<Event> {
        let (facts, revised) = (self.facts(state, now_ms), self.work_queue.revised_steps().clone());
        WorkQueue::of_everything(&facts, Corrections::Applied).with_revised_steps(revised).next(facts)
    }

    fn migrate(&mut self, state: &RunState, migration: &'a Migration) {
        self.definition = &migration.definition;
        self.extras = &migration.definition.extras;
        let revised = self.work_queue.revised_steps().iter().chain(&migration.revised_steps).cloned().collect_tree();
        let facts = self.facts(state, state.head.updated_at_ms);
        self.work_queue = WorkQueue::of_everything(&facts, Corrections::Applied).with_revised_steps(revised);
        self.earlier = [None, None];
    }

    /// The next event according to each earlier release. One history may contain decisions of several releases, because
    /// the shard's leader can change during an upgrade.
    fn uncorrected<'b>(&'b mut self, state: &'b RunState, now_ms: u64) -> impl Iterator<Item = Option<Event>> + 'b {
        let facts = self.facts(state, now_ms);
        self.earlier.iter_mut().zip(EARLIER).map(move |(work_queue, corrections)| {
            work_queue.get_or_insert_with(|| WorkQueue::of_everything(&facts, corrections)).next(facts)
        })
    }

    fn note(&mut self, state: &RunState, recorded: &Recorded) {
        let facts = self.facts(state, recorded.timestamp_ms);
        for work_queue in self.earlier.iter_mut().flatten().chain([&mut self.work_queue]) {
            work_queue.note(&facts, recorded);
        }
    }

    fn facts<'b>(&self, state: &'b RunState, now_ms: u64) -> Facts<'b>
    where
        'a: 'b,
    {
        let Self { definition, extras, execution_id, rules, .. } = *self;
        let (tables, limits) = (&state.tables, Limits::default());
        Facts {
            definition,
            extras,
            state,
            tables,
            execution_id,
            now_ms,
            limits,
            rules,
            new_input: None,
            new_items: None,
        }
    }
}

/// Takes from the recorded event what depends on data outside the state: an idempotency key that derives from a seed or
/// a signal (L11), and whether a redriven unit keeps its child, which needs a cluster format (L8). The rules do not
/// set `reply_to` either.
fn as_emitted(mut decided: Event, rules: u32, state: &RunState, recorded: &Recorded) -> Event {
    if let (Event::StepSucceeded(decided), Event::StepSucceeded(recorded)) = (&mut decided, &recorded.event) {
        decided.reply_to.clone_from(&recorded.reply_to);
    }
    if let (Event::StepScheduled(decided), Event::StepScheduled(recorded)) = (&mut decided, &recorded.event) {
        let has_seed = state.head.parent.is_some() || state.head.schedule_id.is_some();
        let is_taken = match state.unit(&decided.step).and_then(|unit| unit.idempotency_key.as_ref()) {
            // Under rules 2, a rerun has a seed too, and the state does not show that.
            None => has_seed || rules >= 2,
            // A task that was never dispatched keeps its key with a new input.
            Some(earlier) => rules >= 2 && *earlier == recorded.idempotency_key,
        };
        if is_taken {
            decided.idempotency_key.clone_from(&recorded.idempotency_key);
        }
        // A null input is read from an exported history as none.
        decided.input.take_if(|input| input.is_null() && recorded.input.is_none());
        if decided.child != recorded.child {
            child::keep_id(decided, state);
        }
    }
    decided
}

/// Compares a recorded event with the one that replay produced. Returns true on a match, false for an event that a
/// command wrote, and an error on a mismatch.
fn follows(decided: Option<Event>, recorded: &Recorded) -> Result<bool, ReplayError> {
    let event = &recorded.event;
    match decided {
        // Accept a command's event even if a decision is due, because it may come between two batches of one split
        // decision.
        _ if is_command(event) || is_ended_attempt(event) => Ok(false),
        None if may_be_command(event) => Ok(false),
        Some(decided) if same(&decided, event) => Ok(true),
        other => Err(differs(recorded.seq, other, Some(event.clone()))),
    }
}

/// True if two events are equal, or equal as parsed JSON. Comparing payload bytes is not enough, because an exported
/// history may have been reformatted.
fn same(decided: &Event, recorded: &Event) -> bool {
    let json = |event: &Event| {
        let recorded = Recorded { seq: 1, timestamp_ms: 0, event: event.clone() };
        serde_json::from_str::<serde_json::Value>(&recorded.to_json()).ok().map(without_faults)
    };
    decided == recorded || json(decided).is_some_and(|decided| json(recorded) == Some(decided))
}

/// Removes the list of validation errors from an event's contract violation message, because their wording depends on
/// the release.
fn without_faults(mut event: serde_json::Value) -> serde_json::Value {
    if let Some(error) = event.get_mut("error").filter(|error| error.is_object())
        && matches!(error["code"].as_str(), Some("INPUT_CONTRACT_VIOLATION" | "OUTPUT_CONTRACT_VIOLATION"))
        && let Some((subject, _)) = error["message"].as_str().and_then(|text| text.split_once(decide::BEFORE_FAULTS))
    {
        error["message"] = subject.into();
    }
    event
}

fn differs(seq: Seq, expected: Option<Event>, recorded: Option<Event>) -> ReplayError {
    ReplayError::Difference(Box::new(EventDifference { seq, expected, recorded }))
}

/// True for events that only a command can write.
fn is_command(event: &Event) -> bool {
    matches!(
        event,
        Event::WorkflowCreated(_)
            | Event::WorkflowStarted(_)
            | Event::StepDispatched(_)
            | Event::StaleResultIgnored(_)
            | Event::CancelRequested(_)
            | Event::WorkflowPaused(_)
            | Event::WorkflowResumed(_)
            | Event::WorkflowRedriven(_)
            | Event::WorkflowTimeoutReached(_)
            | Event::TimerFired(_)
            | Event::SignalReceived(_)
            | Event::StepAdded(_)
            | Event::ItemCorrected(_)
            | Event::ResultReleased(_)
    )
}

/// True for events that either a command or a rule can write.
fn may_be_command(event: &Event) -> bool {
    match event {
        Event::StepSucceeded(_) | Event::StepAttemptFailed(_) | Event::StepAttemptUncertain(_) => true,
        Event::StepClosing(closing) => is_added(&closing.step),
        Event::StepFailed(failed) if is_activation(&failed.step) => true,
        event => is_discard(event),
    }
}
