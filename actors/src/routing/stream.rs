//! Serves live streams, from the local replica or else from the leader.
//!
//! A stream is a cursor, which the `feed` wakes when its execution has changed. An idle stream holds no peer call.
//!
//! Consecutive reads may reach different replicas. Each read therefore names the log index that the stream and the feed
//! have reached. A replica behind that index could miss an update, repeat old details or report the run as deleted.

use std::sync::Arc;

use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::error::Result;
use crate::failure::no_leader;
use crate::storage::read::updates::{StreamCursor, UpdatePage, applied_index};
use crate::task::spawn_boxed;
use crate::wire_format::Proto;

mod feed;
mod listeners;

pub(crate) use listeners::{Listeners, StreamListener};

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<OpenStream>();
    reads.add::<GetUpdates>();
    reads.add::<feed::PollChanges>();
    reads.add::<feed::ConfirmQuorum>();
}

impl ShardClient {
    /// Resolves the start of a stream with a linearizable read, and registers the stream.
    pub(crate) async fn open_stream(
        &self,
        request: &pb::StreamExecutionRequest,
    ) -> Result<(StreamCursor, StreamListener)> {
        let cursor = self.read(OpenStream { request: Proto(request.clone()) }).await?;
        let start_feed = || drop(spawn_boxed(self.clone().feed_streams()));
        let listener = self.listeners().listen(&cursor.id, cursor.log_index, start_feed);
        Ok((cursor, listener))
    }

    /// The next updates after `cursor`.
    pub(crate) async fn updates(&self, cursor: &Arc<StreamCursor>) -> Result<UpdatePage> {
        let listeners = self.listeners();
        let _permit = if self.local().is_none() {
            // Allow twice the leader timeout, because the reads that hold the permits may be waiting for an election.
            let permit = timeout(2 * self.router.peers.leader_timeout(), listeners.remote_reads.acquire());
            permit.await.map_err(|_| no_leader())?.ok()
        } else {
            None
        };
        // Boxed, so that the future of an idle stream stays small.
        Box::pin(self.read(GetUpdates { cursor: Arc::clone(cursor), feed_index: listeners.feed_index() })).await
    }

    fn listeners(&self) -> &Arc<Listeners> {
        &self.router.streams[usize::from(self.id())]
    }
}

#[derive(Serialize, Deserialize)]
struct OpenStream {
    request: Proto<pb::StreamExecutionRequest>,
}

impl ShardRead for OpenStream {
    const NAME: &'static str = "stream.open";
    type Output = StreamCursor;

    async fn run(&self, replica: &LocalReplica) -> Result<StreamCursor> {
        replica.read(|group| group.read(|reader| StreamCursor::open(reader, &self.request.0))).await
    }
}

#[derive(Serialize, Deserialize)]
struct GetUpdates {
    cursor: Arc<StreamCursor>,
    feed_index: u64,
}

impl ShardRead for GetUpdates {
    const NAME: &'static str = "stream.updates";
    type Output = UpdatePage;

    async fn run(&self, replica: &LocalReplica) -> Result<UpdatePage> {
        let page = || {
            replica.group().read(|reader| {
                let applied = applied_index(reader)?;
                let has_caught_up = applied >= self.feed_index.max(self.cursor.log_index);
                has_caught_up.then(|| self.cursor.read(reader, applied)).transpose()
            })
        };
        if let Some(page) = replica.read_local(page).await? {
            return Ok(page);
        }
        replica.read(|_| page()).await?.ok_or_else(no_leader)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    const CURSOR: &str = r##"{
        "id": "x", "workflow": "w", "created_at_ms": 1, "omit_payloads": false, "run": 1, "seq": 2, "log_index": 3,
        "details": {"#2": 18446744073709551615}, "oldest_dispatch": 2, "next_dispatch": 2
    }"##;
    const UPDATES: &str = r#"[
        {"run": 1, "seq": 2, "kind": {"Event": [2, "0x0108011a00"]}},
        {"run": 1, "seq": 2, "kind": {"Heartbeat": {"unit": "a", "details": "null"}}},
        {"run": 1, "seq": 2, "kind": {"End": {"status": "FAILED"}}}
    ]"#;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<OpenStream>("stream.open", r#"{"request": "0x0a0178"}"#, CURSOR);
        assert_wire_form::<GetUpdates>(
            "stream.updates",
            &format!(r#"{{"cursor": {CURSOR}, "feed_index": 3}}"#),
            &format!(r#"{{"updates": {UPDATES}, "cursor": {CURSOR}, "is_current": true, "scan_cost": 1}}"#),
        );
        let (poll, changes) = (r#"{"after": 1, "watched": [7, 8]}"#, r#"{"index": 2, "changed": [7]}"#);
        assert_wire_form::<feed::PollChanges>("stream.poll", poll, changes);
        assert_wire_form::<feed::ConfirmQuorum>("stream.confirm", "{}", "null");
        assert_eq!(feed::hash(""), 0x2d06_8005_38d3_94c2);
    }
}
