//! The decider: computes the next event from a state, by the rules of the language (L3–L11).
//!
//! # The walk
//!
//! The next event is the first one that a walk from the root finds. The walk visits closings of the root, event
//! handlers to start, then each block's steps in order and a `for`'s elements by index, depth first; then running event
//! handlers, end handlers and the end of the run. After each event, the walk logically restarts (L4). So the order of
//! events depends only on the state, a batch may be cut anywhere, and two engines write the same history.
//!
//! # Cost
//!
//! A full walk after each event would take time proportional to the size of the execution. Instead, a [`WorkQueue`]
//! holds the *nodes* that may produce an event, in walk order. Each event queues the nodes that it can affect: its
//! unit, the ancestors and the dependants. The first node is visited, and either produces the next event or leaves the
//! queue. Invariant: a node outside the queue would produce no event. A test compares this with a full walk.
//!
//! ```text
//!   event ──evolve──▶ state          queue: [root] [a] [b] [b[3].x] … [end]
//!     ▲                 │               │ first
//!     └─────────────────┴── visit ◀─────┘
//! ```
//!
//! A rule is a method that either returns an outcome or stops the walk with an event. The event propagates through the
//! calling rules as the `Err` of a [`WalkResult`].

use crate::decide::creation::NextDefinition;
use crate::event::TaskError;
use crate::event::working::Event;
use crate::value::Payload;

mod attempts;
mod backlog;
mod block;
mod close;
pub(crate) mod correction;
pub(crate) mod correlation;
pub(crate) mod creation;
pub(crate) mod deadline;
mod events;
pub(crate) mod facts;
mod failure;
mod fan_out;
mod function;
mod handlers;
mod kept;
mod payloads;
mod position;
mod race;
mod repeat;
mod retry;
mod revise;
mod root;
mod scope;
mod step;
mod stored_size;
mod undo;
mod undo_list;
mod undo_order;
mod wait;
mod waiting;
mod watching;
pub(crate) mod work_queue;

pub use crate::released::decide::{BlockScope, Facts, WorkQueue, next_event};
pub use crate::value::payload::PAYLOAD_BYTES_MAX;
pub(crate) use attempts::Action;
pub(crate) use block::{BEFORE_FAULTS, violation};
pub(crate) use facts::Role;
pub(crate) use function::compensation_input;
pub(crate) use kept::has_always;
pub(crate) use payloads::Corrections;
pub(crate) use revise::step_name;
pub use scope::StartScope;
pub use work_queue::DecisionCost;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Agenda, Work};

/// The version of the rules for runs that [`Start`](crate::command::Start) begins. A run keeps its version.
pub const RULES: u32 = 1;

/// Maximum size of a value that the rules assemble from several payloads. A log entry has room for one such event.
pub(crate) const EVENT_BYTES_MAX: usize = 8 << 20;

/// Size limits of a run. A history that reaches one closes the run with `HISTORY_LIMIT` (L12). Closing, compensation
/// and end handlers are exempt, so that a run can always end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Maximum number of events.
    pub history_events_max: u64,
    /// Maximum size of the history in bytes, as [`Event::weight`](crate::event::Event::weight) counts them.
    pub history_bytes_max: u64,
    /// Maximum size of a worker's output in bytes; at most [`PAYLOAD_BYTES_MAX`].
    pub output_bytes_max: usize,
}

impl Default for Limits {
    fn default() -> Self {
        Self { history_events_max: 1_000_000, history_bytes_max: 256 << 20, output_bytes_max: PAYLOAD_BYTES_MAX }
    }
}

impl Limits {
    /// True if a history has reached a fifth of its event or size limit. This threshold gives the operator an early
    /// warning.
    #[must_use]
    pub fn are_near(&self, head: &crate::state::Head) -> bool {
        head.seq >= self.history_events_max / 5 || head.history_bytes >= self.history_bytes_max / 5
    }
}

/// Maximum size of the fan-out items or compensation keys in one event. A longer list is split over several events.
const CHUNK_BYTES_MAX: usize = 1 << 20;

/// The next event, found by a rule.
#[derive(Debug)]
pub(crate) struct Next(Box<Event>);

/// The result of a rule: an outcome, or the event that stops the walk.
pub(crate) type WalkResult<T = ()> = Result<T, Next>;

/// The result of a block, step or unit: an output or an error. `Err(None)` means cancelled or timed out.
pub(crate) type Outcome = Result<Option<Payload>, Option<TaskError>>;

/// Stops the walk with `event`.
pub(crate) fn next<T>(event: impl Into<Event>) -> WalkResult<T> {
    Err(Next(Box::new(event.into())))
}

/// One traversal of the execution's step tree, which searches for the next event.
pub(crate) struct Walk<'a> {
    facts: facts::Facts<'a>,
    memo: &'a mut work_queue::Memo,
    corrections: Corrections,
    next_definition: Option<&'a NextDefinition>,
}

impl<'a> std::ops::Deref for Walk<'a> {
    type Target = facts::Facts<'a>;

    fn deref(&self) -> &facts::Facts<'a> {
        &self.facts
    }
}
