//! Reads of keyed signals and their waits.

use std::cmp::Reverse;
use std::sync::Arc;

use bytes::Bytes;
use orbit_wire::api as pb;
use orbit_wire::engine::KeyedSignalRecord;
use serde::{Deserialize, Serialize};

use crate::correlation::view;
use crate::error::Result;
use crate::id::ShardId;
use crate::queries::list::{first_items, merge_first};
use crate::routing::{LocalReplica, ReadRegistry, Router, ScatterRead, ShardRead};
use crate::storage::{correlation, table};
use crate::wire_format::Proto;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadTopic>();
    reads.add::<ReadSignal>();
    reads.add_scatter::<ListUndelivered>();
}

impl Router {
    /// The newest undelivered signals of a workflow.
    pub(crate) async fn undelivered_signals(
        self: &Arc<Self>,
        workflow: &str,
        limit: usize,
    ) -> Result<pb::ListKeyedSignalsResponse> {
        let parts = self.scatter(ListUndelivered { workflow: workflow.to_owned(), limit: limit + 1 }).await?;
        let truncated = parts.iter().map(Vec::len).sum::<usize>() > limit;
        let signals = merge_first(parts, limit, newest_first).into_iter().map(|(_, signal)| signal.0).collect();
        Ok(pb::ListKeyedSignalsResponse { signals, waits: Vec::new(), truncated })
    }

    /// The record of one signal.
    pub(crate) async fn keyed_signal(self: &Arc<Self>, topic: Bytes, id: Bytes) -> Result<Option<KeyedSignalRecord>> {
        Ok(self.shard(&correlation::address(&topic)).read(ReadSignal { topic, id }).await?.map(|record| record.0))
    }

    /// The newest signals and the oldest waits of one key.
    pub(crate) async fn topic(self: &Arc<Self>, topic: &[u8], limit: usize) -> Result<pb::ListKeyedSignalsResponse> {
        let read = ReadTopic { topic: Bytes::copy_from_slice(topic), limit };
        Ok(self.shard(&correlation::address(topic)).read(read).await?.0)
    }
}

#[derive(Serialize, Deserialize)]
struct ReadTopic {
    topic: Bytes,
    limit: usize,
}

impl ShardRead for ReadTopic {
    const NAME: &'static str = "topics.get";
    type Output = Proto<pb::ListKeyedSignalsResponse>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let mut list = replica.read_current_rows(|reader| view::of_topic(reader, &self.topic)).await?;
        view::truncate(&mut list, self.limit);
        Ok(Proto(list))
    }
}

#[derive(Serialize, Deserialize)]
struct ReadSignal {
    topic: Bytes,
    id: Bytes,
}

impl ShardRead for ReadSignal {
    const NAME: &'static str = "topics.signal";
    type Output = Option<Proto<KeyedSignalRecord>>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let key = correlation::Kind::Signal.key(&[&self.topic, &self.id]);
        Ok(replica.read_current_rows(|reader| table::get(reader, "topics", &key)).await?.map(Proto))
    }
}

#[derive(Serialize, Deserialize)]
struct ListUndelivered {
    workflow: String,
    limit: usize,
}

impl ScatterRead for ListUndelivered {
    const NAME: &'static str = "topics.undelivered";
    type Output = Vec<(ShardId, Proto<pb::KeyedSignal>)>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        first_items(replicas, self.limit, newest_first, |shard, reader| {
            let signals = view::undelivered(reader, &self.workflow, self.limit)?;
            Ok(signals.into_iter().map(|signal| (shard, Proto(signal))).collect())
        })
        .await
    }
}

/// The shard breaks ties, so that the order does not depend on the placement.
fn newest_first((shard, signal): &(ShardId, Proto<pb::KeyedSignal>)) -> (Reverse<u64>, ShardId) {
    (Reverse(signal.0.received_at_ms), *shard)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::{assert_round_trip, assert_wire_form};

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<ReadTopic>("topics.get", r#"{"topic":"0x01","limit":1}"#, r#""0x""#);
        assert_wire_form::<ReadSignal>("topics.signal", r#"{"topic":"0x01","id":"0x02"}"#, r#""0x""#);
        assert_eq!(ListUndelivered::NAME, "topics.undelivered");
        assert_round_trip::<ListUndelivered>(r#"{"workflow":"w","limit":1}"#);
        assert_round_trip::<<ListUndelivered as ScatterRead>::Output>(r#"[[1,"0x"]]"#);
    }
}
