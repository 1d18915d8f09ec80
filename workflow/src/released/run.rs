//! The released run.

use std::sync::Arc;

use super::loaded;
use super::state::{released_changes, working_rows};
use crate::command::{Cancel, Command, CommandContext, FirstResult, Refusal, Start, Token};
use crate::decide::{DecisionCost, Facts, Limits};
use crate::definition::Definition;
use crate::event::{Parent, Recorded, Seq, TaskError};
use crate::state::{Dispatch, Execution, ReadRows, RowChange, RowError, Table};
use crate::value::Payload;
use crate::working::{self, StartRun};

/// One run of an execution, which handles commands.
#[derive(Debug)]
pub struct Run(pub(super) working::Run);

/// Events that are committed together.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Batch {
    /// The events, in order. The list may be empty.
    pub events: Vec<Recorded>,
    /// True if the command has more events than fit in this batch. Call [`Run::proceed`] for the next batch before
    /// doing anything else with the run.
    pub unfinished: bool,
}

impl Batch {
    pub(super) fn of(working::Batch { events, unfinished }: working::Batch) -> Self {
        Self { events: events.into_iter().filter_map(working::Recorded::into_released).collect(), unfinished }
    }
}

impl StartRun {
    /// A start through the released API. It stays on rules 1, which write only released events.
    pub(super) fn released(start: Start) -> Self {
        Self { rules: 1, ..Self::new(start) }
    }
}

impl Command for Start {
    type Answer = ();

    fn decide(self, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        StartRun::released(self).create(context)
    }
}

/// The parent of a finished child run, and the result to deliver to it. `None` if the run has no parent, is still
/// running, or continued as new (L8).
#[must_use]
pub fn end_of_child(run: &Run) -> Option<(Parent, Result<Payload, TaskError>)> {
    working::end_of_child(&run.0)
}

impl Run {
    /// A run without events.
    #[must_use]
    pub fn new(definition: Arc<Definition>, execution_id: impl Into<String>) -> Self {
        Self(working::Run::new(loaded(definition), execution_id))
    }

    /// Replaces the default limits.
    #[must_use]
    pub fn with_limits(self, limits: Limits) -> Self {
        Self(self.0.with_limits(limits))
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
        Self(working::Run::stored(loaded(definition), execution_id, state.into(), results, unfinished))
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
        Ok(working::Run::asleep(loaded(definition), execution_id, &working_rows(rows), unfinished)?.map(Self))
    }

    /// Returns the rows to store with the batch: all rows that changed since the last call, including task results and
    /// heartbeat details.
    pub fn take_changes(&mut self) -> Vec<RowChange> {
        released_changes(self.0.take_changes())
    }

    /// Like [`take_changes`](Self::take_changes), but a large input is written once to its own row, instead of with
    /// every update of the head row. Versions before 0.6.0 cannot read such a run.
    pub fn take_changes_with_input_row(&mut self) -> Vec<RowChange> {
        released_changes(self.0.take_changes_with_input_row())
    }

    /// Handles one command at `at_ms`, the shard's time.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn handle<C: Command>(&mut self, at_ms: u64, command: C) -> Result<(C::Answer, Batch), Refusal> {
        let (answer, batch) = self.0.handle_with(at_ms, |context| command.decide(context))?;
        Ok((answer, Batch::of(batch)))
    }

    /// Writes a run's start events without making any decisions, so that even a workflow that never waits can be
    /// cancelled or paused. The next call must be [`proceed`](Self::proceed), [`cancel_begun`](Self::cancel_begun) or
    /// [`pause_begun`](Self::pause_begun).
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn begin(&mut self, at_ms: u64, start: Start) -> Result<Batch, Refusal> {
        self.0.begin(at_ms, StartRun::released(start)).map(Batch::of)
    }

    /// Cancels a run that has [begun](Self::begin), before its first decision.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn cancel_begun(&mut self, at_ms: u64, cancel: Cancel) -> Result<Batch, Refusal> {
        self.0.cancel_begun(at_ms, cancel).map(Batch::of)
    }

    /// Pauses a run that has [begun](Self::begin), before its first decision.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    pub fn pause_begun(&mut self, at_ms: u64) -> Result<Batch, Refusal> {
        self.0.pause_begun(at_ms).map(Batch::of)
    }

    /// Produces the next batch of a command whose previous batch was unfinished.
    pub fn proceed(&mut self, at_ms: u64) -> Batch {
        Batch::of(self.0.proceed(at_ms))
    }

    /// The current definition.
    #[must_use]
    pub fn definition(&self) -> &Arc<Definition> {
        &self.0.definition().definition
    }

    /// The execution's id.
    #[must_use]
    pub fn execution_id(&self) -> &str {
        self.0.execution_id()
    }

    /// The state after the last event.
    #[must_use]
    pub fn state(&self) -> &Execution {
        self.0.state()
    }

    /// The first result of each dispatch. These rows cannot be derived from the history, so they must be stored with
    /// the batch that created them.
    #[must_use]
    pub fn results(&self) -> &Table<FirstResult, Seq> {
        self.0.results()
    }

    /// True if a dispatch has received its first result since the last [`take_changes`](Self::take_changes). That
    /// result must be stored even if it produced no event.
    #[must_use]
    pub fn has_new_results(&self) -> bool {
        self.0.has_new_results()
    }

    /// True if heartbeat details have arrived since the last [`take_changes`](Self::take_changes).
    #[must_use]
    pub fn has_unwritten_details(&self) -> bool {
        self.0.has_unwritten_details()
    }

    /// The latest heartbeat details of the attempt of `unit`.
    #[must_use]
    pub fn last_heartbeat(&self, unit: &str) -> Option<&Payload> {
        self.0.last_heartbeat(unit)
    }

    /// The inputs of the rules at `now_ms`.
    #[must_use]
    pub fn facts(&self, now_ms: u64) -> Facts<'_> {
        let working::Facts { definition, state, execution_id, limits, .. } = self.0.facts(now_ms);
        Facts { definition, state, execution_id, now_ms, limits }
    }

    /// The cost of all decisions since this run was created or loaded.
    #[must_use]
    pub fn work(&self) -> DecisionCost {
        self.0.work()
    }

    /// The dispatch that `token` identifies, if it belongs to this run.
    #[must_use]
    pub fn dispatch_of(&self, token: &Token) -> Option<&Dispatch> {
        self.0.dispatch_of(token)
    }
}
