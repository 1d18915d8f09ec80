//! Messages between executions: child starts, signals and results (L8). Delivered in order, exactly once.
//!
//! ```text
//!   commit ─▶ outbox row, numbered by the log ─▶ outbox sender ─▶ receiver commits effect and watermark ─▶ row deleted
//!                 ▲                                    │
//!                 └────────── not acknowledged ────────┘
//! ```
//!
//! A shard sends the messages for one outbox slot (a hash bucket of receiver ids) sequentially, and different slots
//! independently. Duplicates are detected by their number: the receiving shard stores a watermark, the last number
//! received, per source shard and slot. An execution that holds up its slot gets a watermark of its own.

mod outgoing;

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Message, StartChild};

use crate::id::ShardId;
use crate::storage::table::MessageNumber;
use crate::{correlation, format, permits};

pub(crate) use outgoing::{
    NO_SUCH_EXECUTION, answer_to, answer_to_request, children, fit_format, outgoing, request, result, stop_request,
    stop_requests, with_result,
};

/// Maximum messages per batch.
pub(crate) const MESSAGES_MAX: usize = 64;

/// True for messages whose deletion after delivery is deferred and batched. Deleting them at once would delay the next
/// message in their outbox slot, or cost a commit per schedule. A schedule's reports have no watermark, so they must
/// not linger.
pub(crate) fn is_deleted_later(message: &Message, cluster_format: u32) -> bool {
    permits::is_permit_message(message)
        || correlation::is_topic_message(message)
        || matches!(message.body, Some(Body::StartScheduled(_))) && cluster_format >= format::LINGERING_STARTS
}

/// Messages for one execution, in order.
#[derive(Clone, Debug)]
pub(crate) struct MessageBatch {
    pub(crate) source: ShardId,
    /// The sending shard's backup epoch, read after the messages were read.
    pub(crate) epoch: u64,
    pub(crate) messages: Vec<(MessageNumber, Message)>,
    /// The parent's trace, which any child that this batch starts will join. The receiving node looks it up.
    pub(crate) parent_trace: Option<opentelemetry::TraceId>,
}

impl MessageBatch {
    pub(crate) fn child_starts(&self) -> impl Iterator<Item = &StartChild> {
        self.messages.iter().filter_map(|(_, message)| match &message.body {
            Some(Body::Start(start)) => Some(start),
            _ => None,
        })
    }

    pub(crate) fn is_for_permit_owner(&self) -> bool {
        self.messages.first().is_some_and(|(_, message)| matches!(message.body, Some(Body::PermitRequest(_))))
    }

    pub(crate) fn has_only_permit_messages(&self) -> bool {
        self.messages.iter().all(|(_, message)| permits::is_permit_message(message))
    }

    /// The revision of the limits that the receiver needs.
    pub(crate) fn limits_revision(&self) -> Option<u64> {
        self.messages.iter().filter_map(|(_, message)| permits::revision_of(message)).max()
    }

    /// The number of background operations that a delivery counts as. The messages of schedules count more, because
    /// each also needs a linearizable read, and thousands are often due in the same second.
    pub(crate) fn cost(&self) -> usize {
        match self.messages.first().and_then(|(_, message)| message.body.as_ref()) {
            Some(Body::StartScheduled(_) | Body::ScheduleReport(_)) => 3,
            _ => 1,
        }
    }
}
