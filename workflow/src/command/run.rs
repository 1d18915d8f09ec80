//! A run, which turns commands into batches of events and changed rows.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::idempotency::KeySource;
use super::{BATCH_EVENTS_MAX, Cancel, Command, CommandContext, FirstResult, Pause, Refusal, Token};
use crate::command::start::StartRun;
use crate::decide::creation::NextDefinition;
use crate::decide::facts::Facts;
use crate::decide::work_queue::WorkQueue;
use crate::decide::{DecisionCost, Limits};
use crate::definition::extras::LoadedDefinition;
use crate::definition::fixed_keys::has_fixed_keys;
use crate::event::Seq;
use crate::event::working::Recorded;
use crate::ledger::Note;
use crate::state::references::ConsumedRows;
use crate::state::row_kind::working::RowKind;
use crate::state::rows::{ReadRows, RowChange};
use crate::state::run_state::RunState;
use crate::state::{self, Dispatch, RowError, Table};
use crate::value::Payload;

/// One run of an execution, which handles commands.
#[derive(Debug)]
pub struct Run {
    pub(super) definition: Arc<LoadedDefinition>,
    pub(super) execution_id: String,
    pub(super) state: RunState,
    /// The first result of each dispatch, and the response to it. Unlike the state, these rows cannot be derived from
    /// the history.
    pub(super) results: Table<FirstResult, Seq>,
    /// The latest heartbeat details of each unit's attempt. Unlike the state, these rows cannot be derived from the
    /// history.
    pub(super) heartbeats: Table<Payload>,
    /// The notes of the run's ledger. They cannot be derived from the history either.
    pub(super) notes: Table<Note>,
    /// The history, while a correction of the input needs it.
    pub(super) history: Vec<Recorded>,
    pub(super) work_queue: WorkQueue,
    pub(super) limits: Limits,
    pub(super) input_row: state::InputRow,
    pub(super) consumed_rows: ConsumedRows,
    pub(super) uses_references: bool,
    pub(super) keys: KeySource,
    pub(super) continues_children: bool,
    pub(super) keeps_ledger: bool,
    pub(super) needs_admission: bool,
    pub(super) repeat_time_ms: Option<u64>,
    pub(super) next_definition: Option<NextDefinition>,
    pub(super) batch_events_max: usize,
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

/// The reason for refusing a command. Nothing was written.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum CommandError {
    /// A reason that the released API has.
    #[error(transparent)]
    Released(#[from] Refusal),
}

impl CommandError {
    /// The public error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Released(refusal) => refusal.code(),
        }
    }
}

/// An external input to a run. Unlike a [`Command`], it can be refused for a newer reason.
pub trait RunCommand {
    /// The response to the caller.
    type Answer;

    /// Writes the command's own events.
    ///
    /// # Errors
    /// [`CommandError`]: nothing was written.
    fn apply(self, context: &mut CommandContext<'_>) -> Result<Self::Answer, CommandError>;
}

impl<C: Command> RunCommand for C {
    type Answer = C::Answer;

    fn apply(self, context: &mut CommandContext<'_>) -> Result<C::Answer, CommandError> {
        Ok(self.decide(context)?)
    }
}

impl Run {
    /// A run without events.
    #[must_use]
    pub fn new(definition: Arc<LoadedDefinition>, execution_id: impl Into<String>) -> Self {
        Self {
            definition,
            execution_id: execution_id.into(),
            state: RunState::default(),
            results: Table::default(),
            heartbeats: Table::default(),
            notes: Table::default(),
            history: Vec::new(),
            work_queue: WorkQueue::default(),
            limits: Limits::default(),
            input_row: state::InputRow::Absent,
            consumed_rows: ConsumedRows::default(),
            uses_references: false,
            keys: KeySource::default(),
            continues_children: false,
            keeps_ledger: false,
            needs_admission: false,
            repeat_time_ms: None,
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
    #[must_use]
    pub fn with_key_seed(self, seed: Option<u64>) -> Self {
        Self { keys: KeySource { seed, ..self.keys }, ..self }
    }

    /// Restores the rules version of a stored run.
    #[must_use]
    pub fn with_rules(self, rules: u32) -> Self {
        Self { keys: KeySource { rules, ..self.keys }, ..self }
    }

    /// While this is set, a redriven unit keeps its child. The caller must then deliver the start of such a child as
    /// [`Recovery::ByParent`](super::recovery::Recovery::ByParent).
    pub fn set_continues_children(&mut self, continues_children: bool) {
        self.continues_children = continues_children;
    }

    /// While this is set, the run may store what cluster format 6 adds: late results, and corrected items.
    pub fn set_keeps_ledger(&mut self, keeps_ledger: bool) {
        self.keeps_ledger = keeps_ledger;
    }

    /// While this is set, signals may repeat those of a lost cluster, and a function counts them from that time.
    pub fn set_repeat_time(&mut self, at_ms: Option<u64>) {
        self.repeat_time_ms = at_ms;
    }

    /// The time from which a new signal counts, if it may be a repeat whose steps can get other keys.
    pub(super) fn repeat_arrival_ms(&self, signal: &str) -> Option<u64> {
        let at_ms = self.repeat_time_ms.filter(|_| self.keeps_ledger && !has_fixed_keys(&self.definition, signal))?;
        Some(self.state.tables.not_before_last_arrival(at_ms))
    }

    /// Gives the run its whole history for the next command, which needs it to check a corrected input.
    pub fn lend_history(&mut self, history: Vec<Recorded>) {
        self.history = history;
    }

    /// The rules version. It is 0 until the run is created.
    #[must_use]
    pub fn rules(&self) -> u32 {
        self.keys.rules
    }

    /// The seed that was given to [`with_key_seed`](Self::with_key_seed).
    #[must_use]
    pub fn key_seed(&self) -> Option<u64> {
        self.keys.seed
    }

    /// While this is set, a new run waits for its start timer, and a finished run that is redriven is paused.
    pub fn set_needs_admission(&mut self, needs_admission: bool) {
        self.needs_admission = needs_admission;
    }

    /// Ends further batches at this number of events, in place of [`BATCH_EVENTS_MAX`].
    pub fn set_batch_events_max(&mut self, events: usize) {
        self.batch_events_max = events.max(1);
    }

    /// Restores a run from its state. `unfinished` means that its last batch ended before the command was fully
    /// processed; the caller must then call [`proceed`](Self::proceed) first.
    #[must_use]
    pub fn stored(
        definition: Arc<LoadedDefinition>,
        execution_id: impl Into<String>,
        state: RunState,
        results: Table<FirstResult, Seq>,
        unfinished: bool,
    ) -> Self {
        let mut run = Self { state, results, ..Self::new(definition, execution_id) };
        if unfinished {
            run.rebuild_work_queue();
        }
        run
    }

    /// Derives the rest of an unfinished decision from the state, as a new leader must.
    pub(crate) fn rebuild_work_queue(&mut self) {
        let mut work_queue = WorkQueue::default().with_revised_steps(self.work_queue.revised_steps().clone());
        work_queue.add_everything(&self.facts(self.state.head.updated_at_ms));
        self.work_queue = work_queue;
    }

    /// Loads a run from `rows`, or returns `None` if there is none. See [`stored`](Self::stored) for `unfinished`.
    ///
    /// # Errors
    /// [`RowError`] when its head cannot be read.
    pub fn asleep(
        definition: Arc<LoadedDefinition>,
        execution_id: impl Into<String>,
        rows: &Arc<dyn ReadRows>,
        unfinished: bool,
    ) -> Result<Option<Self>, RowError> {
        let Some((state, input_row)) = RunState::load(rows)? else { return Ok(None) };
        let results = state::table(RowKind::FirstResult, rows);
        let mut run = Self::stored(definition, execution_id, state, results, unfinished);
        run.heartbeats = state::table(RowKind::Heartbeat, rows);
        run.notes = state::table(RowKind::LedgerNote, rows);
        run.keys.handlers = state::table(RowKind::HandlerIdentity, rows);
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

    pub(super) fn with_side_rows(&mut self, mut all: Vec<RowChange>) -> Vec<RowChange> {
        state::changes(RowKind::FirstResult, &mut self.results, &mut all);
        state::changes(RowKind::Heartbeat, &mut self.heartbeats, &mut all);
        state::changes(RowKind::LedgerNote, &mut self.notes, &mut all);
        state::changes(RowKind::HandlerIdentity, &mut self.keys.handlers, &mut all);
        all
    }

    /// Handles one command at `at_ms`, the shard's time.
    ///
    /// # Errors
    /// [`CommandError`]: nothing was written.
    pub fn handle<C: RunCommand>(&mut self, at_ms: u64, command: C) -> Result<(C::Answer, Batch), CommandError> {
        self.handle_with(at_ms, |context| command.apply(context))
    }

    pub(crate) fn handle_with<A, E: From<Refusal>>(
        &mut self,
        at_ms: u64,
        decide: impl FnOnce(&mut CommandContext<'_>) -> Result<A, E>,
    ) -> Result<(A, Batch), E> {
        debug_assert!(self.work_queue.is_empty(), "a batch of {} was not finished", self.execution_id);
        let is_held_if_reopened = self.needs_admission && self.state.is_over();
        let mut context = self.context(at_ms);
        let answer = decide(&mut context);
        context.run.history = Vec::new();
        let answer = answer?;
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
    pub fn begin(&mut self, at_ms: u64, start: StartRun) -> Result<Batch, Refusal> {
        let mut context = self.context(at_ms);
        start.create(&mut context)?;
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

    pub(super) fn context(&mut self, at_ms: u64) -> CommandContext<'_> {
        // Never let a run's time go backwards, even if the caller's clock does.
        let now_ms = at_ms.max(self.state.head.updated_at_ms);
        CommandContext { run: self, now_ms, events: Vec::new(), bytes: 0, large_payloads: BTreeSet::new() }
    }

    /// The current definition.
    #[must_use]
    pub fn definition(&self) -> &Arc<LoadedDefinition> {
        &self.definition
    }

    /// The execution's id.
    #[must_use]
    pub fn execution_id(&self) -> &str {
        &self.execution_id
    }

    /// The state after the last event.
    #[must_use]
    pub fn state(&self) -> &RunState {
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

    /// The notes of the run's ledger.
    pub fn notes(&self) -> impl Iterator<Item = &Note> {
        self.notes.iter().map(|(_, note)| note)
    }

    /// True if a note has been added since the last [`take_changes`](Self::take_changes).
    #[must_use]
    pub fn has_new_notes(&self) -> bool {
        self.notes.is_changed()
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
            limits: self.limits,
            rules: self.rules(),
            ..Facts::new(&self.definition, &self.state, &self.execution_id, now_ms)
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
