//! Deciding a recorded history again.
//!
//! The rules are a function of the state alone (L4, L10), so at each place of a history they give exactly the event
//! that stands there — or nothing, where an event came from outside: a start, a dispatch, a result, a signal, a timer.
//! Anything else means that the history is not what these rules wrote: it was changed, or the rules were.
//!
//! What came from outside is taken as it stands; that a worker answered something else, no replay can know.

use crate::decide::{self, Corrections, Facts, Limits, RULES, WorkQueue};
use crate::definition::Definition;
use crate::event::{Event, Recorded, Seq};
use crate::state::Execution;

/// A history that the rules decide as it stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// Events looked at.
    pub events: u64,
    /// Those of them that the rules decided; the others came from outside.
    pub decided: u64,
}

/// The first place at which the rules say something else.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// The place, from 1.
    pub seq: Seq,
    /// What the rules decide there; none if they wait for something from outside.
    pub expected: Option<Event>,
    /// What stands there; none if the history ends before.
    pub recorded: Option<Event>,
}

/// Why a history was not decided to its end.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Error {
    /// It is none, or not from its beginning.
    #[error("the history does not begin with WorkflowCreated; export it from its first event")]
    NoBeginning,
    /// Its events are not numbered one by one.
    #[error("expected event {expected}, found event {found}; export all events in order")]
    Gap {
        /// The number that belongs there.
        expected: Seq,
        /// The number that stands there.
        found: Seq,
    },
    /// It began under other rules.
    #[error("the history uses rules version {0}, not {RULES}; replay it with the release that wrote it")]
    Rules(u32),
    /// It is the history of another definition.
    #[error("the history belongs to definition {recorded}, not {given}; replay it with its original definition")]
    Definition {
        /// The hash that stands in the history.
        recorded: String,
        /// The hash of the definition given.
        given: String,
    },
    /// The rules say something else.
    #[error("event {} differs from the replayed event", .0.seq)]
    Difference(Box<Difference>),
}

/// Decides the history of a run again, event by event, by a walk over everything that is open: so it also shows that
/// the queue of the node that wrote it forgot nothing, and that its batches might have been cut anywhere. Of a run
/// with many units the walk comes only now and then and a queue decides in between, so that the time stays in
/// proportion to the history.
///
/// Tokens may be without their random part, as the API shows them: the rules never look at it.
///
/// # Errors
/// The first [`Difference`]; or it is no whole history of this definition under these rules.
pub fn replay(definition: &Definition, execution_id: &str, history: &[Recorded]) -> Result<Replayed, Error> {
    let Some(Event::WorkflowCreated(created)) = history.first().map(|first| &first.event) else {
        return Err(Error::NoBeginning);
    };
    if created.rules != RULES {
        return Err(Error::Rules(created.rules));
    }
    if created.definition_hash != definition.hash {
        let (recorded, given) = (created.definition_hash.clone(), definition.hash.clone());
        return Err(Error::Definition { recorded, given });
    }
    let mut state = Execution::default();
    let mut again =
        Replayer { definition, execution_id, work_queue: WorkQueue::default(), earlier: [None, None], since: 0 };
    let mut replayed = Replayed::default();
    for (expected, recorded) in (1..).zip(history) {
        if recorded.seq != expected {
            return Err(Error::Gap { expected, found: recorded.seq });
        }
        // Before, what a start wrote is its own.
        if state.head.started_at_ms.is_some() {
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
    }
    match decide::next_event(definition, &state, execution_id, state.head.updated_at_ms) {
        None => Ok(replayed),
        _ if again.uncorrected(&state, state.head.updated_at_ms).any(|decided| decided.is_none()) => Ok(replayed),
        more => Err(differs(replayed.events + 1, more, None)),
    }
}

/// One walk over so many units is worth as much as one event.
const UNITS_PER_EVENT: usize = 64;

/// The decisions of earlier releases, newest first.
const EARLIER: [Corrections; 2] = [Corrections::Before080, Corrections::Omitted];

/// Decides the events of one history again, in order.
struct Replayer<'a> {
    definition: &'a Definition,
    execution_id: &'a str,
    work_queue: WorkQueue,
    /// A queue for each of [`EARLIER`], from the first difference on. A node that produces no event today has left
    /// `work_queue`, but may have produced one then.
    earlier: [Option<WorkQueue>; 2],
    /// Events since the last walk.
    since: usize,
}

impl<'a> Replayer<'a> {
    fn next(&mut self, state: &Execution, now_ms: u64) -> Option<Event> {
        self.since += 1;
        let by_agenda = self.work_queue.next(self.facts(state, now_ms));
        if self.since * UNITS_PER_EVENT < state.units.len() {
            return by_agenda;
        }
        self.since = 0;
        decide::next_event(self.definition, state, self.execution_id, now_ms)
    }

    /// The next event of each earlier release. A history may mix releases, because leaders change.
    fn uncorrected<'b>(&'b mut self, state: &'b Execution, now_ms: u64) -> impl Iterator<Item = Option<Event>> + 'b {
        let facts = self.facts(state, now_ms);
        self.earlier.iter_mut().zip(EARLIER).map(move |(work_queue, corrections)| {
            work_queue.get_or_insert_with(|| WorkQueue::of_everything(&facts, corrections)).next(facts)
        })
    }

    fn note(&mut self, state: &Execution, recorded: &Recorded) {
        let facts = self.facts(state, recorded.timestamp_ms);
        for work_queue in self.earlier.iter_mut().flatten().chain([&mut self.work_queue]) {
            work_queue.note(&facts, recorded);
        }
    }

    fn facts<'b>(&self, state: &'b Execution, now_ms: u64) -> Facts<'b>
    where
        'a: 'b,
    {
        let Self { definition, execution_id, .. } = *self;
        Facts { definition, state, execution_id, now_ms, limits: Limits::default() }
    }
}

/// Whether the rules decided this event; if not, it came from outside.
fn follows(decided: Option<Event>, recorded: &Recorded) -> Result<bool, Error> {
    let event = &recorded.event;
    match decided {
        // A batch may be cut, and then something from outside stands before the rest of it.
        _ if is_command(event) => Ok(false),
        None if may_be_command(event) => Ok(false),
        Some(decided) if same(&decided, event) => Ok(true),
        other => Err(differs(recorded.seq, other, Some(event.clone()))),
    }
}

/// Whether two events say the same. Payloads are kept byte for byte, and a file may have been laid out anew since.
fn same(decided: &Event, recorded: &Event) -> bool {
    let json = |event: &Event| {
        let recorded = Recorded { seq: 1, timestamp_ms: 0, event: event.clone() };
        serde_json::from_str::<serde_json::Value>(&recorded.to_json()).ok().map(without_faults)
    };
    decided == recorded || json(decided).is_some_and(|decided| json(recorded) == Some(decided))
}

/// An event without the list of faults in a contract violation, whose wording depends on the release.
fn without_faults(mut event: serde_json::Value) -> serde_json::Value {
    if let Some(error) = event.get_mut("error").filter(|error| error.is_object())
        && matches!(error["code"].as_str(), Some("INPUT_CONTRACT_VIOLATION" | "OUTPUT_CONTRACT_VIOLATION"))
        && let Some((subject, _)) = error["message"].as_str().and_then(|text| text.split_once(decide::BEFORE_FAULTS))
    {
        error["message"] = subject.into();
    }
    event
}

fn differs(seq: Seq, expected: Option<Event>, recorded: Option<Event>) -> Error {
    Error::Difference(Box::new(Difference { seq, expected, recorded }))
}

/// Events that only a command writes.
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
    )
}

/// Events that a command or a rule writes.
fn may_be_command(event: &Event) -> bool {
    matches!(event, Event::StepSucceeded(_) | Event::StepAttemptFailed(_) | Event::StepAttemptUncertain(_))
}
