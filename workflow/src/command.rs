//! Commands: the external inputs of a run, and their responses.
//!
//! A [`Run`] handles one command at a time. The command writes its own events, then the rules run to their fixpoint
//! (L10). The events of one command form one atomic batch. A batch ends after the event that brings it to 1 000 events
//! or 1 MiB ([`Batch::unfinished`]), and the rest follows in the next batch, before any other command (L12).
//!
//! A refused command writes nothing. If the batch of an accepted command is not committed, the run must be dropped and
//! reloaded from storage, because its state already includes the batch.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::contract::is_too_large;
use crate::decide::{DecisionCost, Facts, Limits, WorkQueue};
use crate::definition::Definition;
use crate::event::{Recorded, Seq};
use crate::state::references::ConsumedRows;
use crate::state::{self, Dispatch, Execution, ReadRows, RowChange, RowError, RowKind, Table};
use crate::value::Payload;

mod cancel;
mod complete;
mod context;
pub(crate) mod deliver_by_key;
mod delivery_result;
mod dispatch;
mod fail;
mod heartbeat;
pub(crate) mod migrate;
pub(crate) mod next_run;
mod pause;
mod redrive;
mod references;
pub(crate) mod rerun;
mod result;
pub(crate) mod signal;
mod start;
mod timer;
mod token;
mod uncertain;

pub use cancel::Cancel;
pub use complete::Complete;
pub use delivery_result::{DeliveryResult, end_of_child, undeliverable, unstartable};
pub use dispatch::DispatchTask;
pub use fail::Fail;
pub use heartbeat::{Heartbeat, HeartbeatAnswer};
pub use pause::{Pause, Resume};
pub use redrive::Redrive;
pub use result::{FirstResult, ResultAnswer};
pub use signal::{Accepted, SendSignal};
pub use start::{CarriedSignal, Start};
pub use timer::{Expire, Expiry, TimeoutDue, TimerDue};
pub use token::{Token, TokenError};
pub use uncertain::Uncertain;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Answered, OfferTaken, Turn};

/// The number of events at which a batch ends. The command's remaining events go into the next batch.
pub const BATCH_EVENTS_MAX: usize = 1_000;

/// The size at which a batch ends, as [`Event::weight`](crate::event::Event::weight) counts it. The command's remaining
/// events go into the next batch.
pub const BATCH_BYTES_MAX: usize = 1 << 20;

/// One run of an execution, which handles commands.
#[derive(Debug)]
pub struct Run {
    definition: Arc<Definition>,
    execution_id: String,
    state: Execution,
    /// The first result of each dispatch, and the response to it. Unlike the state, these rows cannot be derived from
    /// the history.
    results: Table<FirstResult, Seq>,
    /// The latest heartbeat details of each unit's attempt. Unlike the state, these rows cannot be derived from the
    /// history.
    heartbeats: Table<Payload>,
    work_queue: WorkQueue,
    limits: Limits,
    input_row: state::InputRow,
    consumed_rows: ConsumedRows,
    uses_references: bool,
    /// Replaces the creation time in idempotency keys. See [`crate::key::child_key_seed`].
    key_seed: Option<u64>,
    needs_admission: bool,
    next_definition: Option<next_run::NextDefinition>,
    batch_events_max: usize,
}

/// The reason for refusing a command. Nothing was written.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// The run is over.
    #[error("the execution has finished or is finishing; read its result, or start a new one")]
    Finished,
    /// The input breaks the contract.
    #[error("the input does not match the workflow's contract: {}", listed(.0))]
    InvalidInput(Vec<crate::contract::ValueFault>),
    /// The unit cannot be dispatched now.
    #[error("the unit is not ready for dispatch")]
    NotReady,
    /// The timer is not running or not due.
    #[error("the timer is not due")]
    NotDue,
    /// The dispatch or delivery is not in flight.
    #[error("the dispatch or delivery is not in flight")]
    NotInFlight,
    /// The document declares no such signal.
    #[error("the workflow declares no signal {name:?}; it has: {declared}")]
    UnknownSignal {
        /// The name that was sent.
        name: String,
        /// The declared names, formatted for the message.
        declared: String,
    },
    /// The payload of a signal breaks its contract, or the signal must be sent by key.
    #[error("{}", signal::invalid_signal(.0))]
    InvalidSignal(Vec<crate::contract::ValueFault>),
    /// Too many signals are unconsumed.
    #[error("the signal buffer is full; try again later")]
    SignalBufferFull,
    /// The run has nothing to redrive, or can no longer be redriven.
    #[error("nothing to redrive: {0}")]
    NotRedrivable(&'static str),
    /// The error code is reserved for Orbit.
    #[error("{0} is a reserved error code; use another code")]
    ReservedCode(String),
}

fn listed(faults: &[crate::contract::ValueFault]) -> String {
    faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// Formats names for a message: the first twenty, or `none`.
#[must_use]
pub fn declared<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    const SHOWN: usize = 20;
    let count = names.len();
    let shown = names.take(SHOWN).map(String::as_str).collect::<Vec<_>>().join(", ");
    match count {
        0 => "none".to_owned(),
        1..=SHOWN => shown,
        _ => format!("{shown} and {} more", count - SHOWN),
    }
}

impl Refusal {
    /// The refusal of a signal that the execution's workflow does not declare.
    #[must_use]
    pub fn unknown_signal(definition: &Definition, name: &str) -> Self {
        Self::UnknownSignal { name: name.to_owned(), declared: declared(definition.signals.keys()) }
    }

    /// The public error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::InvalidInput(faults) | Self::InvalidSignal(faults) if is_too_large(faults) => "PAYLOAD_TOO_LARGE",
            Self::Finished => "EXECUTION_FINISHED",
            Self::InvalidInput(_) => "INVALID_INPUT",
            Self::UnknownSignal { .. } => "UNKNOWN_SIGNAL",
            Self::InvalidSignal(_) => "INVALID_SIGNAL",
            Self::SignalBufferFull => "OVERLOADED",
            Self::NotRedrivable(_) => "NOT_REDRIVABLE",
            Self::ReservedCode(_) | Self::NotReady | Self::NotDue | Self::NotInFlight => "INVALID_REQUEST",
        }
    }
}

/// An external input to a run.
pub trait Command {
    /// The response to the caller.
    type Answer;

    /// Writes the command's own events.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    fn decide(self, context: &mut CommandContext<'_>) -> Result<Self::Answer, Refusal>;
}

/// Events that are committed together.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    /// The events, in order. The list may be empty.
    pub events: Vec<Recorded>,
    /// True if the command has more events than fit in this batch. Call [`Run::proceed`] for the next batch before
    /// doing anything else with the run.
    pub unfinished: bool,
}

/// The run, the time and the events written so far, while one command is applied.
#[derive(Debug)]
pub struct CommandContext<'r> {
    run: &'r mut Run,
    now_ms: u64,
    events: Vec<Recorded>,
    bytes: usize,
    /// Hashes of the large payloads that `bytes` includes.
    large_payloads: BTreeSet<[u8; 32]>,
}

impl Run {
    /// A run without events.
    #[must_use]
    pub fn new(definition: Arc<Definition>, execution_id: impl Into<String>) -> Self {
        Self {
            definition,
            execution_id: execution_id.into(),
            state: Execution::default(),
            results: Table::default(),
            heartbeats: Table::default(),
            work_queue: WorkQueue::default(),
            limits: Limits::default(),
            input_row: state::InputRow::Absent,
            consumed_rows: ConsumedRows::default(),
            uses_references: false,
            key_seed: None,
            needs_admission: false,
            next_definition: None,
            batch_events_max: BATCH_EVENTS_MAX,
        }
    }

    /// Replaces the default limits.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// Derives idempotency keys from this seed instead of the creation time. The caller must store the seed, because
    /// the history does not contain it.
    #[doc(hidden)]
    #[must_use]
    pub fn with_key_seed(self, key_seed: Option<u64>) -> Self {
        Self { key_seed, ..self }
    }

    /// The seed that was given to [`with_key_seed`](Self::with_key_seed).
    #[doc(hidden)]
    #[must_use]
    pub fn key_seed(&self) -> Option<u64> {
        self.key_seed
    }

    /// While this is set, a new run waits for its start timer, and a finished run that is redriven is paused.
    #[doc(hidden)]
    pub fn set_needs_admission(&mut self, needs_admission: bool) {
        self.needs_admission = needs_admission;
    }

    /// Ends further batches at this number of events, in place of [`BATCH_EVENTS_MAX`].
    #[doc(hidden)]
    pub fn set_batch_events_max(&mut self, events: usize) {
        self.batch_events_max = events.max(1);
    }

    /// Restores a run from its state. `unfinished` means that its last batch ended before the command was fully
    /// processed; the caller must then call [`proceed`](Self::proceed) first.
    #[must_use]
    pub fn stored(
        definition: Arc<Definition>,
        execution_id: impl Into<String>,
        state: Execution,
        results: Table<FirstResult, Seq>,
        unfinished: bool,
    ) -> Self {
        let mut run = Self { state, results, ..Self::new(definition, execution_id) };
        if unfinished {
            let now_ms = run.state.head.updated_at_ms;
            let mut work_queue = WorkQueue::default();
            work_queue.add_everything(&run.facts(now_ms));
            run.work_queue = work_queue;
        }
        run
    }

    /// Loads a run from `rows`, or returns `None` if there is none. See [`stored`](Self::stored) for `unfinished`.
    ///
    /// # Errors
    /// [`RowError`] when its head cannot be read.
    pub fn asleep(
        definition: Arc<Definition>,
        execution_id: impl Into<String>,
        rows: &Arc<dyn ReadRows>,
        unfinished: bool,
    ) -> Result<Option<Self>, RowError> {
        let Some((state, input_row)) = Execution::load(rows)? else { return Ok(None) };
        let results = state::table(RowKind::FirstResult, rows);
        let mut run = Self::stored(definition, execution_id, state, results, unfinished);
        run.heartbeats = state::table(RowKind::Heartbeat, rows);
        run.input_row = input_row;
        run.consumed_rows = ConsumedRows::stored(rows);
        Ok(Some(run))
    }

    /// Returns the rows to store with the batch: all rows that changed since the last call, including task results and
    /// heartbeat details.
    pub fn take_changes(&mut self) -> Vec<RowChange> {
        let changes = self.state.take_changes();
        self.with_side_rows(changes)
    }

    /// Like [`take_changes`](Self::take_changes), but a large input is written once to its own row, instead of with
    /// every update of the head row. Versions before 0.6.0 cannot read such a run.
    pub fn take_changes_with_input_row(&mut self) -> Vec<RowChange> {
        let changes = self.state.take_changes_with_input_row(&mut self.input_row);
        self.with_side_rows(changes)
    }

    fn with_side_rows(&mut self, mut all: Vec<RowChange>) -> Vec<RowChange> {
        state::changes(RowKind::FirstResult, &mut self.results, &mut all);
        state::changes(RowKind::Heartbeat, &mut self.heartbeats, &mut all);
        all
    }

    /// Handles one command at `at_ms`, the shard's time.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn handle<C: Command>(&mut self, at_ms: u64, command: C) -> Result<(C::Answer, Batch), Refusal> {
        debug_assert!(self.work_queue.is_empty(), "a batch of {} was not finished", self.execution_id);
        let is_held_if_reopened = self.needs_admission && self.state.is_over();
        let mut context = self.context(at_ms);
        let answer = command.decide(&mut context)?;
        if is_held_if_reopened && !context.state().is_over() {
            Pause.decide(&mut context)?;
        }
        Ok((answer, context.settle()))
    }

    /// Writes a run's start events without making any decisions, so that even a workflow that never waits can be
    /// cancelled or paused. The next call must be [`proceed`](Self::proceed), [`cancel_begun`](Self::cancel_begun) or
    /// [`pause_begun`](Self::pause_begun).
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn begin(&mut self, at_ms: u64, start: Start) -> Result<Batch, Refusal> {
        let mut context = self.context(at_ms);
        start.decide(&mut context)?;
        Ok(Batch { events: context.events, unfinished: true })
    }

    /// Cancels a run that has [begun](Self::begin), before its first decision.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn cancel_begun(&mut self, at_ms: u64, cancel: Cancel) -> Result<Batch, Refusal> {
        let mut context = self.context(at_ms);
        cancel.decide(&mut context)?;
        Ok(context.settle())
    }

    /// Pauses a run that has [begun](Self::begin), before its first decision.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn pause_begun(&mut self, at_ms: u64) -> Result<Batch, Refusal> {
        let mut context = self.context(at_ms);
        Pause.decide(&mut context)?;
        Ok(context.settle())
    }

    /// Produces the next batch of a command whose previous batch was unfinished.
    pub fn proceed(&mut self, at_ms: u64) -> Batch {
        self.context(at_ms).settle()
    }

    fn context(&mut self, at_ms: u64) -> CommandContext<'_> {
        // Never let a run's time go backwards, even if the caller's clock does.
        let now_ms = at_ms.max(self.state.head.updated_at_ms);
        CommandContext { run: self, now_ms, events: Vec::new(), bytes: 0, large_payloads: BTreeSet::new() }
    }

    /// The current definition.
    #[must_use]
    pub fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    /// The execution's id.
    #[must_use]
    pub fn execution_id(&self) -> &str {
        &self.execution_id
    }

    /// The state after the last event.
    #[must_use]
    pub fn state(&self) -> &Execution {
        &self.state
    }

    /// The first result of each dispatch. These rows cannot be derived from the history, so they must be stored with
    /// the batch that created them.
    #[must_use]
    pub fn results(&self) -> &Table<FirstResult, Seq> {
        &self.results
    }

    /// True if a dispatch has received its first result since the last [`take_changes`](Self::take_changes). That
    /// result must be stored even if it produced no event.
    #[must_use]
    pub fn has_new_results(&self) -> bool {
        self.results.is_changed()
    }

    /// True if heartbeat details have arrived since the last [`take_changes`](Self::take_changes).
    #[must_use]
    pub fn has_unwritten_details(&self) -> bool {
        self.heartbeats.is_changed()
    }

    /// The latest heartbeat details of the attempt of `unit`.
    #[must_use]
    pub fn last_heartbeat(&self, unit: &str) -> Option<&Payload> {
        self.heartbeats.get(unit)
    }

    /// The inputs of the rules at `now_ms`.
    #[must_use]
    pub fn facts(&self, now_ms: u64) -> Facts<'_> {
        Facts {
            definition: &self.definition,
            state: &self.state,
            execution_id: &self.execution_id,
            now_ms,
            limits: self.limits,
        }
    }

    /// The cost of all decisions since this run was created or loaded.
    #[must_use]
    pub fn work(&self) -> DecisionCost {
        self.work_queue.work()
    }

    /// The dispatch that `token` identifies, if it belongs to this run.
    #[must_use]
    pub fn dispatch_of(&self, token: &Token) -> Option<&Dispatch> {
        let dispatch = self.state.hand_overs.get(&token.seq)?;
        (dispatch.token == token.to_string()).then_some(dispatch)
    }
}
