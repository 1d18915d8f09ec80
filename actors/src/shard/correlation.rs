//! Commits the changes of correlation keys on the shard's leader.

use std::time::Duration;

use bytes::Bytes;
use orbit_raft::Part;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_wire::engine::message::Body;
use prost::Message as _;

use super::Shard;
use crate::correlation::{self, Topic, TopicCommit};
use crate::error::{Code, Error, Result};
use crate::failure::{not_leader, of_commit, of_storage, read_only};
use crate::format;
use crate::storage::{correlation as stored, table};

/// Maximum wait for earlier changes of the topic, and for the node's byte budget.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(5);
const WITHDRAWALS_PER_COMMIT: usize = 256;

impl Shard {
    /// Applies `change` to a topic that this shard owns, and waits for the commit.
    pub(crate) async fn change_topic<T>(
        &self,
        id: Bytes,
        change: impl FnOnce(&mut Topic<'_>) -> Result<T>,
    ) -> Result<T> {
        let context = &self.context;
        let busy = |_| Error::new(Code::Overloaded, "too many signals are queued for this key; retry later");
        let _lock = tokio::time::timeout(QUEUE_TIMEOUT, context.topics.lock(&id)).await.map_err(busy)?;
        if !self.is_leader() {
            return Err(not_leader());
        }
        let decide = || {
            context.group.read(|reader| {
                let mut topic = Topic::open(reader, id, context.group.now_ms(), context.random)?;
                topic.offers_with_time = context.formats.current() >= format::DEADLINES;
                change(&mut topic).map(|result| (result, topic.finish()))
            })
        };
        let (result, TopicCommit { part, outcomes }) = context.budgets.reads.for_execution(decide).await?;
        if let Some(part) = part {
            let reservation = context.budgets.bytes.reserve_commit(part.encoded_len());
            let _reservation = tokio::time::timeout(QUEUE_TIMEOUT, reservation).await.map_err(busy)?;
            of_commit("", self.propose_and_wake(vec![part]).await).map_or(Ok(()), Err)?;
            context.expiries.notify_one();
        }
        outcomes.into_iter().for_each(|(workflow, state)| context.telemetry.metrics.signals.count(workflow, state));
        Ok(result)
    }

    /// Withdraws the subscriptions whose keys have this prefix. Their run must have ended for good.
    pub(crate) async fn withdraw_subscriptions(&self, prefix: &[u8]) -> Result<()> {
        let mut range = KeyRange::prefix(prefix);
        while !self.context.is_read_only() {
            let rows = self.context.group.read(|reader| reader.range(&range, WITHDRAWALS_PER_COMMIT));
            let mut part = Part { kind: PartKind::Topic.into(), ..Part::default() };
            for (key, row) in rows.map_err(of_storage)? {
                let message = correlation::to_owner(stored::decode(&row)?, Body::Unsubscribe);
                part.writes.extend([table::delete(key.to_vec()), table::put_message(&message)]);
                range.from = key.to_vec();
            }
            if part.writes.is_empty() {
                return Ok(());
            }
            of_commit("", self.propose_and_wake(vec![part]).await).map_or(Ok(()), Err)?;
        }
        Err(read_only())
    }
}
