//! Handling of inputs while the shard is read-only, because a quorum of its disks is nearly full.
//!
//! ```text
//!   removals, heartbeats                 accepted: they free space or write nothing
//!   starts, signals, cancels, …          rejected: the caller can retry or free space
//!   results, messages, timers, requeues  deferred: they would be lost or merely resent
//!   slot offers                          discarded: the dispatcher offers again
//! ```
//!
//! Only inputs that were already in transit are deferred here. Later ones wait at their source.

use std::sync::Arc;

use orbit_raft::{Environment, Leadership};
use ractor::ActorRef;

use crate::context::Context;
use crate::execution::{Envelope, Input, Request, ShardMsg};
use crate::failure;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Taken,
    Refused,
    Waits,
    Dropped,
}

pub(crate) fn fate(input: &Input) -> Fate {
    match input {
        Input::Request(request) => match request {
            Request::Remove | Request::TaskHeartbeat { .. } => Fate::Taken,
            Request::Start(_) | Request::Signal(_) | Request::Cancel { .. } => Fate::Refused,
            Request::Pause | Request::Resume | Request::Redrive { .. } => Fate::Refused,
            Request::Complete { .. } | Request::Fail { .. } => Fate::Waits,
            Request::Messages(_) | Request::Requeue { .. } => Fate::Waits,
        },
        Input::Expire { .. } => Fate::Taken,
        Input::Timer(_) | Input::HeartbeatTimeout(_) | Input::Proceed => Fate::Waits,
        Input::Offer(..) => Fate::Dropped,
    }
}

/// Applies the read-only policy. Returns the input if it is accepted.
pub(super) fn deal<E: Environment>(
    context: &Arc<Context<E>>,
    shard: &ActorRef<ShardMsg>,
    id: Arc<str>,
    envelope: Envelope,
) -> Option<(Arc<str>, Envelope)> {
    match fate(&envelope.input) {
        Fate::Taken => return Some((id, envelope)),
        Fate::Refused => envelope.reject(failure::read_only()),
        // This frees the slot, and the queue is reread shortly.
        Fate::Dropped => {}
        Fate::Waits => {
            let (context, shard) = (Arc::clone(context), shard.clone());
            tokio::spawn(async move {
                let mut leadership = context.group.leadership();
                tokio::select! {
                    () = context.until_writable() => {}
                    // The shard actor then responds with `NO_LEADER`.
                    _ = leadership.wait_for(|now| !matches!(now, Leadership::Leader { .. })) => {}
                }
                let _ = shard.cast(ShardMsg::Deliver { id, envelope });
            });
        }
    }
    None
}
