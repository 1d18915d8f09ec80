//! A run in memory, and the state of its stored rows.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use orbit_wire::engine;
use orbit_wire::store::precondition::Check;
use orbit_wire::store::{Blank, Position, Precondition};
use tokio::sync::OwnedSemaphorePermit;
use workflow::decide::Limits;
use workflow::event::Queue;
use workflow::internal::PayloadRef;
use workflow::internal::working::{ReadRows, Run, RunState, StartRun};
use workflow::key::Key;
use workflow::value::Payload;

use super::pending_rows::PendingRows;
use crate::budget::{DecisionBudget, LARGE_CACHE_BYTES};
use crate::error::Error;
use crate::failure::of_storage;
use crate::storage::Order;
use crate::storage::index::{self, Index};
use crate::storage::lanes::Lanes;
use crate::storage::read::status;
use crate::storage::rows::Prefetch;

/// The history position that must be stored for the next commit to apply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExpectedPosition {
    /// There is no such execution.
    Absent,
    /// The history ends at this event.
    At { run: u32, seq: u64 },
}

impl ExpectedPosition {
    pub(crate) fn precondition(self) -> Precondition {
        let check = match self {
            Self::Absent => Check::Absent(Blank {}),
            Self::At { run, seq } => Check::Position(Position { run, seq }),
        };
        Precondition { check: Some(check) }
    }
}

/// The parts of a run's record that can change, other than its version.
#[derive(Debug, Default)]
pub(crate) struct RunNotes {
    pub(crate) annotations: Vec<engine::RunAnnotation>,
    pub(crate) next_version: Option<String>,
    pub(crate) successor: Option<engine::Successor>,
    pub(crate) released_reruns: u32,
    pub(crate) uncertain_runs: Vec<u32>,
    pub(crate) deadline: Option<engine::Deadline>,
    pub(crate) is_held_by_deadline: bool,
    pub(crate) has_stable_keys: bool,
    pub(crate) retained_until_ms: Option<u64>,
    /// The run's attributes, if this copy of it has updated them.
    pub(crate) attributes: Option<bytes::Bytes>,
    /// True if the next commit must write the record.
    pub(crate) is_changed: bool,
}

/// The newest run of an execution.
#[derive(Debug)]
pub(crate) struct LoadedRun {
    pub(crate) run: Run,
    /// The run number, starting at 1.
    pub(crate) number: u32,
    pub(crate) expected: ExpectedPosition,
    /// True if the last decision was split over several commits and is still incomplete.
    pub(crate) unfinished: bool,
    /// The stored value of `unfinished`.
    pub(crate) stored_unfinished: bool,
    /// True if the run has begun but has made no decision yet.
    pub(crate) begun: bool,
    /// The cached start of a run that has not received all its carried signals yet.
    pub(crate) pending_start: Option<Box<StartRun>>,
    /// The stop messages that later commits must send. `None` if they are unknown.
    pub(crate) pending_stops: Option<VecDeque<engine::Message>>,
    pub(crate) pending_rows: PendingRows,
    /// The reader of the run's stored rows. `None` until the run is first stored.
    pub(crate) rows: Option<Arc<dyn ReadRows>>,
    /// Serves `rows` until the first commit.
    pub(crate) prefetch: Option<Arc<Prefetch>>,
    pub(crate) index: Index,
    /// The large payloads that the commits of this copy of the run have referred to.
    pub(crate) stored_payloads: BTreeSet<PayloadRef>,
    /// The stored `(paused, finished)` flags.
    pub(crate) stored_flags: (bool, bool),
    /// True if the stored history has reached the size at which a warning is logged.
    pub(crate) was_long: bool,
    /// The execution's stored list row.
    pub(crate) list_row: Option<engine::ListRow>,
    /// The stored attribute index keys. `None` until loaded.
    pub(crate) attributes: Option<BTreeSet<Vec<u8>>>,
    pub(crate) notes: RunNotes,
    /// Approximate number of claims that wait for a permit.
    pub(crate) waiting_claims: usize,
    /// Approximate memory of the rows that this copy of the run has written.
    pub(crate) bytes: usize,
    /// Approximate memory of the rows that it has read, and of its parsed payloads.
    pub(crate) cached_bytes: usize,
    /// The reservation for `cached_bytes`, if they are many.
    pub(crate) cache_permit: Option<OwnedSemaphorePermit>,
}

impl LoadedRun {
    /// Wraps a run that is not stored yet.
    pub(crate) fn new(run: Run, number: u32, expected: ExpectedPosition) -> Self {
        Self {
            run,
            number,
            expected,
            unfinished: false,
            stored_unfinished: false,
            begun: false,
            pending_start: None,
            pending_stops: Some(VecDeque::new()),
            pending_rows: PendingRows::None,
            rows: None,
            prefetch: None,
            index: Index::of_new_run(),
            stored_payloads: BTreeSet::new(),
            stored_flags: (false, false),
            was_long: false,
            list_row: None,
            attributes: Some(BTreeSet::new()),
            notes: RunNotes::default(),
            waiting_claims: 0,
            bytes: 0,
            cache_permit: None,
            cached_bytes: 0,
        }
    }

    /// True if the run may leave memory: it expects no task result, permit or further signal soon.
    pub(super) fn is_evictable(&self) -> bool {
        self.run.state().is_over()
            || !(self.index.has_in_flight() || self.waiting_claims > 0 || self.run.collects_signals())
    }

    /// The error of a failed row read, if any. A decision that was made despite such an error must be discarded.
    pub(super) fn row_failure(&self) -> Option<Error> {
        self.rows.as_ref().and_then(|rows| rows.failure()).map(of_storage)
    }

    pub(crate) fn lanes(&self) -> Lanes {
        Lanes::of_rules(self.run.rules())
    }

    /// The queue, order and attempt of a task that is ready.
    pub(super) fn ready_entry(&self, unit: &Key) -> Option<(Queue, Order, u32)> {
        self.lanes().entries(self.run.state(), unit).ready
    }

    /// Returns false if the node has no room to keep this run's cache while it is idle.
    pub(super) fn reserve_cache(&mut self, budget: &DecisionBudget) -> bool {
        if self.cached_bytes <= LARGE_CACHE_BYTES {
            return true;
        }
        // Return the former reservation first.
        self.cache_permit = None;
        self.cache_permit = budget.reserve_idle(self.cached_bytes);
        self.cache_permit.is_some()
    }

    /// Wraps a run that was loaded from storage.
    pub(crate) fn stored(run: Run, record: engine::RunRecord, rows: Arc<dyn ReadRows>, unfinished: bool) -> Self {
        let state = run.state();
        let (number, seq) = (state.head.run, state.head.seq);
        Self {
            number,
            expected: ExpectedPosition::At { run: number, seq },
            unfinished,
            stored_unfinished: unfinished,
            begun: false,
            pending_start: None,
            pending_stops: (!unfinished).then(VecDeque::new),
            pending_rows: PendingRows::None,
            rows: Some(rows),
            prefetch: None,
            index: Index::of_stored_run(state),
            stored_payloads: BTreeSet::new(),
            stored_flags: (state.head.paused, state.is_over()),
            was_long: Limits::default().are_near(&state.head),
            list_row: Some(list_row(&run)),
            attributes: None,
            notes: RunNotes {
                annotations: record.annotations,
                next_version: record.next_version,
                successor: record.successor,
                released_reruns: record.released_reruns,
                uncertain_runs: record.uncertain_runs,
                deadline: record.deadline,
                is_held_by_deadline: record.is_held_by_deadline,
                has_stable_keys: record.has_stable_keys,
                retained_until_ms: record.retained_until_ms,
                attributes: None,
                is_changed: false,
            },
            waiting_claims: 0,
            bytes: 0,
            cache_permit: None,
            cached_bytes: state.head.input.as_ref().map_or(0, Payload::len),
            run,
        }
    }
}

/// Builds the run's row in the execution list.
pub(crate) fn list_row(run: &Run) -> engine::ListRow {
    let (state, definition) = (run.state(), run.definition());
    engine::ListRow {
        run: state.head.run,
        status: status(state).into(),
        workflow: definition.name.clone(),
        version: definition.version.to_string(),
        attention: state.head.attention,
    }
}

/// The state of a run before the current commit, read lazily.
#[derive(Debug)]
pub(crate) struct StoredState {
    rows: Option<Arc<dyn ReadRows>>,
    state: Option<Option<RunState>>,
}

impl StoredState {
    pub(crate) fn new(rows: Option<Arc<dyn ReadRows>>) -> Self {
        Self { rows, state: None }
    }
}

impl index::PreviousState for StoredState {
    fn state(&mut self) -> Option<&RunState> {
        let rows = self.rows.as_ref()?;
        let read = || {
            RunState::asleep(rows).unwrap_or_else(|error| {
                rows.fail(error);
                None
            })
        };
        self.state.get_or_insert_with(read).as_ref()
    }
}
