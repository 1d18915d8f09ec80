//! Serves live streams from the local replica.
//!
//! While a shard has streams on this node, one task, the *feed*, follows the applied log and wakes the streams of the
//! executions in it. A stream therefore holds no peer call, and outlives a change of leader. The feed also tells the
//! leader which executions are streamed, so that it commits their heartbeat details early.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::{Environment, Leadership};
use orbit_wire::api as pb;
use orbit_wire::node::{Streamed, question};
use tokio::time::{sleep, timeout};

use super::ShardClient;
use crate::context::{STREAM_LEASE, StreamListener};
use crate::error::{Code, Result};
use crate::peer::RpcError;
use crate::storage::read::updates::{StreamCursor, UpdatePage};

/// Minimum time between two reads of the log, and so between two wake-ups of a stream.
const LOG_INTERVAL: Duration = Duration::from_millis(20);
const LOG_BYTES_MAX: usize = 1 << 20;
/// Minimum time between two lists for the leader.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(100);
const ANNOUNCE_RETRY: Duration = Duration::from_secs(1);
/// Interval at which the feed confirms that the replica is up to date.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(10);

impl<E: Environment> ShardClient<E> {
    /// Resolves the start of a stream with a linearizable read, and registers the stream.
    pub(crate) async fn open_stream(
        &self,
        request: &pb::StreamExecutionRequest,
    ) -> Result<(StreamCursor, StreamListener)> {
        let cursor = self.read(|group| group.read(|reader| StreamCursor::open(reader, request))).await?;
        let shard = Self { router: Arc::clone(&self.router), local: Arc::clone(&self.local) };
        let start_feed = || drop(tokio::spawn(shard.feed_streams()));
        Ok((cursor, self.local.context.streams.listen(&request.execution_id, start_feed)))
    }

    /// The updates after `cursor` that the local replica has applied.
    pub(crate) async fn updates(&self, cursor: &StreamCursor) -> Result<UpdatePage> {
        self.read_local(|| self.group().read(|reader| cursor.read(reader))).await
    }

    async fn feed_streams(self) {
        let mut leadership = self.group().leadership();
        tokio::select! {
            biased;
            _ = leadership.wait_for(|now| *now == Leadership::Stopped) => {}
            () = self.announce_streams() => return,
            () = self.until_cut_off() => {}
            _ = self.wake_streams() => {}
        }
        self.local.context.streams.fail_all();
    }

    /// Wakes streams until the group stops.
    async fn wake_streams(&self) -> Option<()> {
        let (group, streams) = (self.group(), &self.local.context.streams);
        let applied = || Some(group.read(|reader| reader.applied()).ok()??.log_id.index);
        let mut next = applied()? + 1;
        streams.wake_all();
        loop {
            group.wait_applied(next).await?;
            let end = applied()? + 1;
            let entries = group.read_log(next..end, LOG_BYTES_MAX).unwrap_or_default();
            if entries.first().is_some_and(|first| first.id.index == next) {
                let parts = entries.iter().flat_map(|entry| &entry.parts);
                streams.wake(parts.filter_map(|part| std::str::from_utf8(&part.execution_id).ok()));
                next += entries.len() as u64;
            } else {
                // The entries were purged, or replaced by a snapshot.
                streams.wake_all();
                next = end;
            }
            drop(entries);
            if next < end { tokio::task::yield_now().await } else { sleep(LOG_INTERVAL).await }
        }
    }

    /// Keeps the leader's list of this node's streamed executions current, until there are none.
    async fn announce_streams(&self) {
        let (group, peers, streams) = (self.group(), &self.router.peers, &self.local.context.streams);
        let mut leadership = group.leadership();
        loop {
            let execution_ids = streams.local_ids();
            let (is_empty, mut renewal) = (execution_ids.is_empty(), STREAM_LEASE / 3);
            if let Some(leader) = peers.remote_leader(group) {
                let list = question::What::Streamed(Streamed { group: u32::from(group.id().get()), execution_ids });
                // An older leader refuses the list, and commits details at its usual pace.
                if let Err(RpcError::NotSent | RpcError::Unknown) = peers.call_leader(group, leader, list).await {
                    renewal = ANNOUNCE_RETRY;
                }
            }
            if is_empty && streams.stop_if_unused() {
                return;
            }
            sleep(ANNOUNCE_INTERVAL).await;
            tokio::select! {
                biased;
                () = streams.ids_changed.notified() => {}
                _ = timeout(renewal, leadership.changed()) => {}
            }
        }
    }

    /// Returns once the replica cannot catch up. Its streams would otherwise look idle forever.
    async fn until_cut_off(&self) {
        loop {
            sleep(CONFIRM_INTERVAL).await;
            if self.up_to_date().await.is_err_and(|error| error.code != Code::Overloaded) {
                return;
            }
        }
    }
}
