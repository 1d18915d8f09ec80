//! The messages that an execution actor receives. All of them pass through its shard actor.

use std::sync::Arc;

use orbit_raft::Leadership;
use orbit_wire::node::BatchCondition;
use ractor::ActorId;
use tokio::sync::{OwnedSemaphorePermit, oneshot};
use workflow::command::Token;

use super::observe::request_span;
use super::{Request, Response};
use crate::budget::Share;
use crate::context::InputKinds;
use crate::dispatch::{Refill, Slot};
use crate::error::{Error, Result};
use crate::storage::table::Timer;
use crate::storage::{Ready, UnitRef};

/// The channel for a response. The caller may have stopped waiting.
pub(crate) type Reply = oneshot::Sender<Result<Response>>;

/// An input to an execution: a request, or an event that arises on the leader.
#[derive(Debug)]
pub(crate) enum Input {
    Request(Request),
    /// The dispatcher has reserved a slot for a task of this execution.
    Offer(Box<Ready>, Slot),
    /// A timer is due.
    Timer(Timer),
    /// A task has missed its heartbeat timeout.
    HeartbeatTimeout(Token),
    /// The retention period of a run has passed. `ended_at_ms` is the time at which the run ended.
    Expire {
        run: u32,
        ended_at_ms: u64,
    },
    /// The last decision was split over several commits and must continue.
    Proceed,
    /// The claims of these units may not agree with the state or the limits.
    ReviewClaims(Vec<UnitRef>),
}

impl Input {
    /// True for a delete or an expiry. Both read all of the execution's stored rows, so they cannot share a commit with
    /// other inputs.
    pub(crate) fn is_removal(&self) -> bool {
        matches!(self, Self::Request(Request::Remove) | Self::Expire { .. })
    }

    /// True for a cancel or a pause. Only these requests can stop an execution that keeps making decisions and never
    /// waits.
    pub(crate) fn is_interrupt(&self) -> bool {
        matches!(self, Self::Request(Request::Cancel { .. } | Request::Pause))
    }

    pub(crate) fn is_forced_cancel(&self) -> bool {
        matches!(self, Self::Request(Request::Cancel { force: true, .. }))
    }

    /// True if an execution that must not run workflow rules receives this input. Messages are among these inputs, so
    /// that a parent learns why its child's start failed. The actor rejects them if the execution exists.
    pub(crate) fn reaches_stopped_execution(&self) -> bool {
        self.is_forced_cancel() || self.is_removal() || matches!(self, Self::Request(Request::Messages(_)))
    }

    /// The kind of this input, as recorded in the crash journal.
    pub(crate) fn kind(&self) -> InputKinds {
        1 << match self {
            Self::Request(Request::Start(_)) => 0,
            Self::Request(Request::Complete { .. } | Request::Fail { .. } | Request::Callback(_)) => 1,
            Self::Request(Request::UpdateFunction(_)) => 1,
            Self::Request(Request::Signal(_)) => 2,
            Self::Request(Request::Messages(_)) => 3,
            Self::Timer(_) | Self::HeartbeatTimeout(_) => 4,
            Self::Proceed => 5,
            Self::Offer(..) | Self::Request(Request::TaskHeartbeat { .. } | Request::Requeue { .. }) => 6,
            Self::Request(_) | Self::Expire { .. } | Self::ReviewClaims(_) => 7,
        }
    }

    /// True for new work, which is rejected under overload.
    pub(crate) fn may_be_shed(&self) -> bool {
        matches!(
            self,
            Self::Request(Request::Start(_) | Request::Rerun(_) | Request::Signal(_) | Request::SignalByKey(_))
        )
    }

    /// A copy of this input to retry after a failed commit. `None` if the input's source sends it again by itself.
    pub(crate) fn for_retry(&self) -> Option<Self> {
        match self {
            Self::Request(request @ Request::Requeue { .. }) => Some(Self::Request(request.clone())),
            Self::Timer(timer) => Some(Self::Timer(timer.clone())),
            Self::HeartbeatTimeout(token) => Some(Self::HeartbeatTimeout(token.clone())),
            Self::Proceed => Some(Self::Proceed),
            Self::Request(_) | Self::Offer(..) | Self::Expire { .. } | Self::ReviewClaims(_) => None,
        }
    }
}

/// Counts an input towards the queue limits until the input is handled.
#[derive(Debug)]
pub(crate) struct Permit {
    _of_shard: OwnedSemaphorePermit,
    _of_node: Option<Share>,
}

impl Permit {
    pub(crate) fn new(of_shard: OwnedSemaphorePermit, of_node: Option<Share>) -> Self {
        Self { _of_shard: of_shard, _of_node: of_node }
    }
}

/// An input in an execution's queue.
#[derive(Debug)]
pub(crate) struct Envelope {
    pub(crate) input: Input,
    pub(crate) reply: Option<Reply>,
    pub(crate) permit: Option<Permit>,
    /// The precondition of a batch's request.
    pub(crate) condition: Option<Arc<BatchCondition>>,
    /// The span of the request, if it is sampled.
    pub(crate) span: Option<tracing::Span>,
}

impl Envelope {
    pub(crate) fn new(input: Input, reply: Option<Reply>, permit: Option<Permit>) -> Self {
        Self { input, reply, permit, condition: None, span: request_span() }
    }

    /// Responds with an error without handling the input.
    pub(crate) fn reject(self, error: Error) {
        if let Some(reply) = self.reply {
            let _ = reply.send(Err(error));
        }
    }
}

/// A message to a shard actor.
#[derive(Debug)]
#[allow(clippy::large_enum_variant)] // the large variant is the common one
pub(crate) enum ShardMsg {
    /// An input for an execution.
    Deliver { id: Arc<str>, envelope: Envelope },
    /// This node has gained or lost leadership.
    Leadership(Leadership),
    /// An execution has nothing to do.
    Idle { actor: ActorId, handled: u64, bytes: usize, cached_bytes: usize, eviction: Eviction },
    /// The dispatcher needs more rows of a queue.
    Refill(Refill),
    /// A periodic tick that makes the shard evict idle executions and look for slow decisions.
    Sweep,
}

impl ShardMsg {
    /// An input that needs no response.
    pub(crate) fn notify(id: Arc<str>, input: Input, permit: Option<Permit>) -> Self {
        Self::Deliver { id, envelope: Envelope::new(input, None, permit) }
    }
}

/// Specifies when an idle execution may be evicted from memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Eviction {
    Now,
    /// A small execution waits for a free slot. It stays for a while, unless the backlog is long.
    IfCrowded,
    /// The execution should stay in memory for a while: a worker holds one of its tasks, so a result is expected soon.
    Later,
    /// The execution must stay in memory until its heartbeat details are written. It then reports itself idle again.
    Never,
}
