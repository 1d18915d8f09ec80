//! The state of one run.
//!
//! State is the left fold of the total function [`evolve`](Execution::evolve) over the history, and needs no definition
//! (L12). It is stored as one head row plus a row per unit, timer, closing and so on. A commit therefore writes only
//! the changed rows ([`Table::take_changed`]), and a waking run reads only the rows that it needs.
//!
//! Invariants: `seq` is the number of events; a resolved unit records the event that resolved it ([`Unit::done`]); and
//! the counters of containers agree with their units ([`Execution::check`]).

use serde::{Deserialize, Serialize};

use crate::event::working::Event;
use crate::event::{Compensation, Parent, Seq, TaskError};
use crate::failpoint::{self, Failpoint};
use crate::key::{self, Key};
use crate::value::Payload;

mod check;
pub(crate) mod delay;
pub(crate) mod difference;
pub(crate) mod envelope;
mod evolve;
pub(crate) mod function;
pub(crate) mod journal;
mod redriven;
pub(crate) mod references;
pub(crate) mod result_order;
pub(crate) mod row_kind;
pub(crate) mod rows;
pub(crate) mod run_state;
mod table;
pub(crate) mod taken_signals;
mod unit;

pub use crate::released::state::{Difference, ReadRows, RowChange};
pub use row_kind::RowKind;
pub(crate) use rows::{InputRow, changes, table};
pub use rows::{RowError, StoredRow};
pub use table::{Lookup, Source, Table};
pub use unit::{ConsumedSignal, FanOut, Status, Unit, Work};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{HandOver, Taken};

/// The state of one run.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Execution {
    /// Run-level state, which is read whenever the run is loaded.
    pub head: Head,
    /// Units, blocks, elements and iterations by key.
    pub units: Table<Unit>,
    /// Items of `for` steps by the key of their element; recorded once, never changed.
    pub items: Table<Payload>,
    /// Running and fired timers by name.
    pub timers: Table<Timer>,
    /// Steps that are closing or have closed.
    pub closings: Table<Closing>,
    /// The compensation list of each closing step.
    pub undo_lists: Table<UndoList>,
    /// Units whose compensation is or was due.
    pub undos: Table<Undo>,
    /// Handlers that have started.
    pub handlers: Table<Handler>,
    /// Dispatches by the sequence number of their `StepDispatched`.
    pub hand_overs: Table<Dispatch, Seq>,
    /// Unconsumed signals by the sequence number of their `SignalReceived`.
    pub signals: Table<Signal, Seq>,
}

/// Status of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStatus {
    /// Not finished.
    #[default]
    Running,
    /// Completed successfully.
    Completed,
    /// Failed.
    Failed,
    /// Cancelled.
    Cancelled,
    /// Timed out.
    TimedOut,
    /// Continued in a new run.
    Continued,
}

impl RunStatus {
    /// All statuses.
    pub const ALL: [Self; 6] =
        [Self::Running, Self::Completed, Self::Failed, Self::Cancelled, Self::TimedOut, Self::Continued];

    /// The name used in test cases and expressions.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Completed => "completed",
            Self::Failed => "failed",
            Self::Cancelled => "cancelled",
            Self::TimedOut => "timed_out",
            Self::Continued => "continued",
        }
    }
}

/// Run-level state, which is read whenever the run is loaded.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Head {
    /// Sequence number of the last event.
    pub seq: Seq,
    /// Bytes of all events, as [`Event::weight`](crate::event::Event::weight) counts them.
    pub history_bytes: u64,
    /// Time of the last event, ms.
    pub updated_at_ms: u64,
    /// The run's status.
    pub status: RunStatus,
    /// While paused, nothing is decided or dispatched.
    pub paused: bool,
    /// The cancellation reason, if cancellation was requested.
    pub cancel: Option<String>,
    /// The cancellation is forced, which skips compensation.
    pub force: bool,
    /// The run's timeout has expired.
    pub timed_out: bool,
    /// The run's input.
    pub input: Option<Payload>,
    /// The result, or the next run's input.
    pub output: Option<Payload>,
    /// The error of a failed run.
    pub error: Option<TaskError>,
    /// Creation time of this run, ms.
    pub created_at_ms: u64,
    /// Creation time of run 1, ms.
    pub first_created_at_ms: u64,
    /// Start time, ms.
    pub started_at_ms: Option<u64>,
    /// Due time of the run's timeout, ms.
    pub timeout_at_ms: Option<u64>,
    /// The id of the schedule that started the execution.
    pub schedule_id: Option<String>,
    /// Time of the schedule's occurrence, ms.
    pub scheduled_at_ms: Option<u64>,
    /// Priority from 1 (highest) to 5.
    pub priority: Option<u8>,
    /// Key for round-robin fairness within a priority.
    pub fairness_key: Option<String>,
    /// W3C trace context of the caller that started the execution.
    pub traceparent: Option<String>,
    /// Number of the run, from 1.
    pub run: u32,
    /// Counts the run's ends, including the upcoming one. It starts at 1, and grows each time a redrive reopens the
    /// finished run.
    pub ends: u32,
    /// The parent, if this is a child execution.
    pub parent: Option<Parent>,
    /// Progress of the root block.
    pub root: Progress,
    /// Number of units whose compensation is or was due.
    pub undo_total: u64,
    /// Number of units compensated successfully.
    pub undo_done: u64,
    /// Number of unconsumed signals.
    pub unconsumed_signals: u64,
    /// Number of running event handlers.
    pub handlers_running: u64,
    /// Number of suspended units, including compensations.
    pub attention: u64,
}

/// Counters of a block's steps, kept so that decisions need not read every step's row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Number of steps that are no longer pending.
    pub started: u32,
    /// Number of resolved steps.
    pub resolved: u32,
    /// The first step with an unhandled failure.
    pub failed: Option<Key>,
}

/// A timer. Its key names the unit or step that it belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timer {
    /// Due time, ms. `None` if the timer is not running.
    pub fire_at_ms: Option<u64>,
    /// Sequence number of its `TimerFired`, unless the timer was reset since.
    pub fired: Option<Seq>,
}

/// The record of a `StepClosing`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Closing {
    /// The reason.
    pub reason: crate::event::CloseReason,
    /// The step's output, fixed when closing began.
    pub output: Option<Payload>,
    /// The error with which the step will fail.
    pub error: Option<TaskError>,
    /// Sequence number of the `StepClosing`.
    pub seq: Seq,
}

/// The compensation list of one closing step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoList {
    /// The units to compensate, in order.
    pub steps: Vec<Key>,
    /// A further event will extend the list.
    pub more: bool,
    /// All compensations have finished.
    pub done: bool,
    /// Sequence number of its first `CompensationStarted`.
    pub since: Seq,
}

/// The compensation record of one unit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undo {
    /// The closing step that compensates the unit.
    pub closing: Key,
    /// The outcome, once the compensation has finished.
    pub outcome: Option<UndoOutcome>,
}

/// The outcome of a compensation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UndoOutcome {
    /// The compensation succeeded.
    Done,
    /// The compensation failed.
    Failed,
}

/// A handler that has started.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Handler {
    /// True if the handler has finished.
    pub done: bool,
    /// For an event handler, the payload of the signal that started it.
    pub event: Option<Payload>,
    /// The run's failure, if it ends unsuccessfully.
    pub failure: Option<crate::event::Failure>,
    /// Progress of the handler's block.
    pub progress: Progress,
    /// Sequence number of its `HandlerStarted`.
    pub since: Seq,
}

/// One dispatch of an attempt to a worker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dispatch {
    /// The unit.
    pub unit: Key,
    /// The attempt.
    pub attempt: u32,
    /// The token, as recorded in `StepDispatched`.
    pub token: String,
    /// The worker.
    pub worker_id: String,
}

/// A received signal.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Signal {
    /// The signal's name.
    pub signal: String,
    /// The signal's payload.
    pub payload: Payload,
    /// The sender's deduplication id.
    pub dedup_id: Option<String>,
    /// The unit that consumed the signal. Only version 0.1 set this field, and rows that have it are ignored. Later
    /// versions delete a signal's row when it is consumed.
    pub(crate) taken_by: Option<Key>,
}

impl Execution {
    /// The sequence number that `event` gets if it is appended.
    pub(crate) fn next_seq(&self, event: &Event) -> Seq {
        let left_out = failpoint::is_active(Failpoint::HistoryGap) && matches!(event, Event::RetryScheduled(_));
        self.head.seq + 1 + Seq::from(left_out)
    }

    /// True if the run has finished.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.head.status != RunStatus::Running
    }

    /// The unit at `key`.
    #[must_use]
    pub fn unit(&self, key: &str) -> Option<&Unit> {
        self.units.get(key)
    }

    /// True if timer `name` is running.
    #[must_use]
    pub fn timer_runs(&self, name: &str) -> bool {
        self.timers.get(name).is_some_and(|timer| timer.fire_at_ms.is_some())
    }

    /// True if timer `name` has fired and was not reset since.
    #[must_use]
    pub fn timer_fired(&self, name: &str) -> bool {
        self.timers.get(name).is_some_and(|timer| timer.fired.is_some())
    }

    /// The outermost closing step among `key` and its ancestors. That step's closing decides what happens to every unit
    /// inside it.
    #[must_use]
    pub fn outermost_closing<'k>(&self, key: &'k str) -> Option<&'k str> {
        if self.closings.is_surely_empty() {
            return None;
        }
        key::chain(key).filter(|at| self.closings.contains(*at)).last()
    }

    /// The closing record of `key`, ignoring its ancestors.
    #[must_use]
    pub fn closing(&self, key: &str) -> Option<&Closing> {
        self.closings.get(key)
    }

    /// The step counters of the block at `path`.
    #[must_use]
    pub fn progress(&self, path: &str) -> Option<&Progress> {
        if path.is_empty() {
            return Some(&self.head.root);
        }
        if key::is_handler_path(path) {
            return self.handlers.get(path).map(|handler| &handler.progress);
        }
        self.unit(key::unit_of(path)).map(|unit| &unit.progress)
    }

    /// The overall outcome of the run's compensations so far.
    #[must_use]
    pub fn compensation(&self) -> Compensation {
        match (self.head.undo_total, self.head.undo_done) {
            (0, _) => Compensation::None,
            (total, done) if total == done => Compensation::Completed,
            _ => Compensation::Failed,
        }
    }

    /// Marks all rows as unchanged.
    pub fn forget_changes(&mut self) {
        self.units.take_changed();
        self.items.take_changed();
        self.timers.take_changed();
        self.closings.take_changed();
        self.undo_lists.take_changed();
        self.undos.take_changed();
        self.handlers.take_changed();
        self.hand_overs.take_changed();
        self.signals.take_changed();
    }
}
