//! The working state of a run: the released [`Execution`], and the tables that were added since.

use std::ops::Deref;
use std::sync::Arc;

use super::references::Writer;
use super::{Execution, InputRow, RowError, Table};
use crate::attributes::attribute_update;
use crate::event::Seq;
use crate::event::working::{Event, Recorded};
use crate::key::Key;
use crate::state::difference::RowDifference;
use crate::state::envelope::HasPayloads;
use crate::state::function::{AddedStep, FunctionRow, ResultLink};
use crate::state::result_order::HeldResult;
use crate::state::row_kind::working::RowKind;
use crate::state::rows::{ReadRows, RowChange};
use crate::state::taken_signals::TakenSignal;

/// The key of the row that marks a run's input as corrected.
pub(crate) const CORRECTED_INPUT: &str = "input";

/// Generates [`NewerTables`] from documented lines `Kind => name: Table<Row>,`.
macro_rules! newer_tables {
    ($($(#[$doc:meta])* $kind:ident => $name:ident: $type:ty,)*) => {
        /// The tables that [`Execution`] lacks. They are folded from the history, too.
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct NewerTables {
            $($(#[$doc])* pub $name: $type,)*
        }

        impl NewerTables {
            /// The row kinds of these tables.
            pub const KINDS: &[RowKind] = &[$(RowKind::$kind),*];

            fn stored(rows: &Arc<dyn ReadRows>) -> Self {
                Self { $($name: super::table(RowKind::$kind, rows),)* }
            }

            fn take_changes(&mut self, all: &mut Vec<RowChange>) {
                $(super::changes(RowKind::$kind, &mut self.$name, all);)*
            }

            pub(super) fn write(&mut self, writer: &mut Writer<'_>) {
                $(writer.table(RowKind::$kind, &mut self.$name);)*
            }

            fn forget_changes(&mut self) {
                $(self.$name.take_changed();)*
            }

            fn differences(&self, other: &Self, limit: usize, found: &mut Vec<RowDifference>) {
                $(super::difference::rows(RowKind::$kind, &self.$name, &other.$name, limit, found);)*
            }
        }
    };
}

newer_tables! {
    /// Durable functions by their path.
    Function => functions: Table<FunctionRow>,
    /// Added steps by `SCOPE/SEGMENT`.
    AddedStep => added: Table<AddedStep>,
    /// Their results by `FUNCTION/CURSOR`.
    ResultLink => results: Table<ResultLink>,
    /// Scheduled inline steps by `FUNCTION/SEQ`, with the sequence number of their `StepAdded`.
    ReadyInline => ready_inline: Table<Key>,
    /// Added waits that are open, by the same key.
    OpenWait => open_waits: Table<Key>,
    /// The newest `publish` step of each name.
    Published => published: Table<Key>,
    /// The sequence number of the last redrive with an input.
    Correction => corrections: Table<Seq>,
    /// The scope of the newest nested step by `FUNCTION/NAME.NAME…`.
    SampledScope => sampled_scopes: Table<Key>,
    /// The signals that added waits have taken and may return, by wait.
    TakenSignal => taken_signals: Table<TakenSignal>,
    /// The sequence number of the first signal of each millisecond, in a run that orders results.
    Arrival => arrivals: Table<Seq>,
    /// The results that are held or were, by step.
    HeldResult => held_results: Table<HeldResult>,
    /// The steps whose results are held, by `FUNCTION/POSITION/SEQ`.
    ReleaseQueue => release_queue: Table<Key>,
    /// The open sleeps and waits with a timeout by `FUNCTION/DUE/SEQ`, in a run that orders results.
    TimedStep => timed_steps: Table<Key>,
}

impl HasPayloads for Seq {}

/// The state of one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RunState {
    /// The released part.
    pub base: Execution,
    /// The tables that [`Execution`] lacks.
    pub tables: NewerTables,
}

// There is no `DerefMut`, because the mutating methods of `Execution` would miss the newer tables.
impl Deref for RunState {
    type Target = Execution;

    fn deref(&self) -> &Execution {
        &self.base
    }
}

impl From<Execution> for RunState {
    fn from(base: Execution) -> Self {
        Self { base, tables: NewerTables::default() }
    }
}

impl RunState {
    /// Applies one event of the history.
    pub fn evolve(&mut self, recorded: &Recorded) {
        self.evolve_taken_signals(&recorded.event);
        self.base.apply(recorded);
        self.evolve_result_order(recorded);
        self.evolve_functions(recorded);
        if matches!(&recorded.event, Event::WorkflowRedriven(event) if event.input.is_some()) {
            self.tables.corrections.insert(CORRECTED_INPUT.into(), recorded.seq);
        }
        // The update of attributes is the input of its step, where a rerun finds it.
        if let Some((update, step)) = attribute_update(&recorded.event).zip(recorded.event.step()) {
            self.base.with_unit(step, |unit| unit.input = Some(update.clone()));
        }
    }

    /// Computes the state from a history.
    #[must_use]
    pub fn fold(history: &[Recorded]) -> Self {
        let mut state = Self::default();
        history.iter().for_each(|recorded| state.evolve(recorded));
        state.forget_changes();
        state
    }

    /// Appends one event.
    pub fn append(&mut self, timestamp_ms: u64, event: Event) -> Recorded {
        let recorded = Recorded { seq: self.next_seq(&event), timestamp_ms, event };
        self.evolve(&recorded);
        recorded
    }

    /// Opens a run that is stored in `rows`, reading only its head. Returns `None` if there is no head.
    ///
    /// # Errors
    /// [`RowError`] if the head cannot be read.
    pub fn asleep(rows: &Arc<dyn ReadRows>) -> Result<Option<Self>, RowError> {
        Ok(Self::load(rows)?.map(|(state, _)| state))
    }

    pub(crate) fn load(rows: &Arc<dyn ReadRows>) -> Result<Option<(Self, InputRow)>, RowError> {
        Ok(Execution::load(rows)?.map(|(base, input)| (Self { base, tables: NewerTables::stored(rows) }, input)))
    }

    /// The head, and all rows that changed since the last call.
    pub fn take_changes(&mut self) -> Vec<RowChange> {
        let mut all = self.base.take_rows();
        self.tables.take_changes(&mut all);
        all
    }

    pub(crate) fn take_changes_with_input_row(&mut self, input_row: &mut InputRow) -> Vec<RowChange> {
        let mut all = self.base.take_changes_with_input_row(input_row);
        self.tables.take_changes(&mut all);
        all
    }

    /// Marks all rows as unchanged.
    pub fn forget_changes(&mut self) {
        self.base.forget_changes();
        self.tables.forget_changes();
    }

    /// Returns up to `limit` rows that differ between the two states. Reads all rows of both states.
    #[must_use]
    pub fn differences(&self, other: &Self, limit: usize) -> Vec<RowDifference> {
        let mut found = self.base.row_differences(other, limit);
        self.tables.differences(&other.tables, limit, &mut found);
        found
    }
}
