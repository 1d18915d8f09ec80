//! The protocol between keyed waits and the owners of their topics (decision 0318). Nothing here commits or waits.
//!
//! ```text
//!   execution   wait opens ── subscribe ─▶        ◀─ offer ── consumes or declines ── receipt ─▶
//!   owner                          wait row + queued signal                              next offer
//! ```
//!
//! - `topic`: one commit of an owner; `view`: signals and waits in the API

mod topic;
pub(crate) mod view;

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Message, Subscription};
use workflow::internal::working::{Facts, keyed_wait};
use workflow::value::Payload;

use crate::storage::correlation;

pub(crate) use topic::{Topic, TopicCommit};

/// A validated signal for a correlation key.
#[derive(Clone, Debug)]
pub(crate) struct KeyedSignal {
    pub(crate) workflow: String,
    pub(crate) name: String,
    pub(crate) key: String,
    pub(crate) payload: Payload,
    pub(crate) dedup_id: Option<String>,
    pub(crate) ttl_ms: u64,
    /// True if it replaces a rejected or expired signal with the same `dedup_id`.
    pub(crate) is_resendable: bool,
}

/// The subscription that a unit must have.
pub(crate) fn subscription(facts: &Facts<'_>, unit: &str) -> Option<Subscription> {
    let (wait, row) = (keyed_wait(facts, unit)?, facts.state.unit(unit)?);
    Some(Subscription {
        topic: correlation::topic_of(&facts.definition.name, &wait.key),
        signals: wait.signals.to_vec(),
        execution_id: facts.execution_id.to_owned(),
        created_at_ms: facts.state.head.first_created_at_ms,
        run: facts.state.head.run,
        unit: unit.to_owned(),
        since_ms: row.started_at_ms,
        seq: row.since,
        key: Some(wait.key),
    })
}

/// Removes the correlation key from a subscription, which gives the form that the topic's owner stores.
pub(crate) fn without_key(wait: Subscription) -> Subscription {
    Subscription { key: None, ..wait }
}

/// A message from a wait to the owner of its topic.
pub(crate) fn to_owner(wait: Subscription, body: impl FnOnce(Subscription) -> Body) -> Message {
    Message {
        to: correlation::address(&wait.topic),
        from: wait.execution_id.clone(),
        body: Some(body(without_key(wait))),
    }
}

pub(crate) fn is_topic_message(message: &Message) -> bool {
    use Body::{SignalOffer, SignalReceipt, Subscribe, Unsubscribe};
    matches!(message.body, Some(Subscribe(_) | Unsubscribe(_) | SignalOffer(_) | SignalReceipt(_)))
}
