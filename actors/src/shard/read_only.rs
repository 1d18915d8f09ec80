//! Handling of inputs while the shard is read-only, because a quorum of its disks is nearly full.
//!
//! ```text
//!   removals, heartbeats                 accepted: they free space or write nothing
//!   forced cancels                       accepted: only a finished execution can be removed
//!   starts, signals, cancels, …          rejected: the caller can retry or free space
//!   results                              held briefly, then rejected: the worker logs the reason and resends
//!   messages, timers, requeues           deferred: they would be lost or merely resent
//!   slot offers                          discarded: the dispatcher offers again
//! ```
//!
//! This module defers only the inputs that were already in transit when the shard became read-only. Later inputs wait
//! at their source.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::Leadership;
use ractor::ActorRef;

use crate::context::Context;
use crate::error::Result;
use crate::execution::{Envelope, Input, Request, ShardMsg};
use crate::failure;
use crate::task::spawn_boxed;

/// Time for which a task result is held before it is rejected. Holding it slows down a worker's resends, whatever
/// backoff the worker uses.
const HOLD_TIME: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadOnlyPolicy {
    Accept,
    Reject,
    Hold,
    Defer,
    Discard,
}

pub(crate) fn policy_for(input: &Input) -> ReadOnlyPolicy {
    match input {
        Input::Request(request) => match request {
            Request::Remove
            | Request::DeleteSignals(_)
            | Request::Cancel { force: true, .. }
            | Request::TaskHeartbeat { .. } => ReadOnlyPolicy::Accept,
            Request::Start(_) | Request::Signal(_) | Request::Cancel { .. } => ReadOnlyPolicy::Reject,
            Request::Pause | Request::Resume | Request::Redrive { .. } | Request::SetSuccessor(_) => {
                ReadOnlyPolicy::Reject
            }
            Request::Retain(_)
            | Request::CloseItems(_)
            | Request::Migrate(_)
            | Request::Rerun(_)
            | Request::SignalByKey(_) => ReadOnlyPolicy::Reject,
            Request::Complete { .. } | Request::Fail { .. } | Request::UpdateFunction(_) => ReadOnlyPolicy::Hold,
            Request::CreateCompletionToken(_) | Request::Defer(_) | Request::Callback(_) => ReadOnlyPolicy::Hold,
            Request::Messages(_) | Request::Requeue { .. } => ReadOnlyPolicy::Defer,
        },
        Input::Expire { .. } => ReadOnlyPolicy::Accept,
        Input::Timer(_) | Input::HeartbeatTimeout(_) | Input::Proceed | Input::ReviewClaims(_) => ReadOnlyPolicy::Defer,
        Input::Offer(..) => ReadOnlyPolicy::Discard,
    }
}

/// Waits until the shard is writable. An input with the `Hold` policy is rejected after [`HOLD_TIME`].
pub(super) async fn until_writable(context: &Context, policy: ReadOnlyPolicy) -> Result<()> {
    let writable = context.until_writable();
    if policy == ReadOnlyPolicy::Hold {
        return tokio::time::timeout(HOLD_TIME, writable).await.map_err(|_| failure::read_only());
    }
    writable.await;
    Ok(())
}

/// Applies the read-only policy. Returns the input if it is accepted.
pub(super) fn apply_policy(
    context: &Arc<Context>,
    shard: &ActorRef<ShardMsg>,
    id: Arc<str>,
    envelope: Envelope,
) -> Option<(Arc<str>, Envelope)> {
    match policy_for(&envelope.input) {
        ReadOnlyPolicy::Accept => return Some((id, envelope)),
        ReadOnlyPolicy::Reject => envelope.reject(failure::read_only()),
        // Discarding an offer frees its slot, and the queue is reread shortly.
        ReadOnlyPolicy::Discard => {}
        policy @ (ReadOnlyPolicy::Hold | ReadOnlyPolicy::Defer) => {
            let (context, shard) = (Arc::clone(context), shard.clone());
            spawn_boxed(async move {
                let mut leadership = context.group.leadership();
                tokio::select! {
                    writable = until_writable(&context, policy) => if let Err(error) = writable {
                        return envelope.reject(error);
                    },
                    // If leadership is lost, deliver the input anyway, so that the shard actor responds with
                    // `NO_LEADER`.
                    _ = leadership.wait_for(|now| !matches!(now, Leadership::Leader { .. })) => {}
                }
                let _ = shard.cast(ShardMsg::Deliver { id, envelope });
            });
        }
    }
    None
}
