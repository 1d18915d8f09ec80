//! The *feed*: one task for each shard that has streams on this node.
//!
//! It follows the applied log and wakes the streams of the executions in it. Without a local replica, it does so with
//! one long poll to the leader. It also tells the leader which executions are streamed, so that the leader commits
//! their heartbeat details early.

use std::collections::BTreeSet;
use std::time::Duration;

use orbit_raft::internal::GroupHandle;
use orbit_raft::{Leadership, Part};
use orbit_wire::node::{Streamed, question};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64;

use crate::context::STREAM_LEASE;
use crate::error::{Code, Error, Result};
use crate::failure::no_leader;
use crate::peer::RpcError;
use crate::routing::{LocalReplica, ShardClient, ShardRead};
use crate::storage::read::updates::applied_index;

/// Minimum time between two reads of the log, and so between two wake-ups of a stream.
const LOG_INTERVAL: Duration = Duration::from_millis(20);
const LOG_BYTES_MAX: usize = 1 << 20;
/// Maximum wait for a log entry on the local replica. A replica that has left its group receives no more entries.
const LOCAL_WAIT_MAX: Duration = Duration::from_secs(1);
/// Maximum duration of a poll.
const POLL_MAX: Duration = Duration::from_secs(10);
/// Time for which a poll keeps waiting after a log entry of an execution that it does not watch. A stream opened after
/// the poll began may get one update this much later.
const POLL_LINGER: Duration = Duration::from_millis(200);
/// Minimum interval between sending two lists of streamed executions to the leader.
const ANNOUNCE_INTERVAL: Duration = Duration::from_millis(100);
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Interval at which the feed confirms that the shard can be read.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(10);

impl ShardClient {
    pub(super) async fn feed_streams(self) {
        // Detect shutdown through the leader table. A replica is unsuitable, because it also stops when it is deleted.
        let mut leadership = self.router.leaders.watch(self.id());
        tokio::select! {
            biased;
            _ = leadership.wait_for(|now| *now == Leadership::Stopped) => {}
            () = self.announce_streams() => return,
            () = self.until_cut_off() => {}
            () = self.wake_streams() => {}
        }
        self.listeners().fail_all();
    }

    /// Wakes streams until the local replica fails.
    async fn wake_streams(&self) {
        loop {
            if let Some(replica) = self.local() {
                if self.wake_from_log(replica.group()).await.is_err() && !replica.is_removed() {
                    return;
                }
            } else {
                // Retry after any error: `until_cut_off` decides when to give up.
                let delay = self.wake_from_leader().await.map_or(RETRY_DELAY, |()| LOG_INTERVAL);
                sleep(delay).await;
            }
        }
    }

    async fn wake_from_log(&self, group: &GroupHandle) -> Result<()> {
        let listeners = self.listeners();
        let Ok(chunk) = timeout(LOCAL_WAIT_MAX, LogChunk::after(group, listeners.feed_index())).await else {
            return Ok(());
        };
        let chunk = chunk?;
        match chunk.execution_ids() {
            Some(ids) => listeners.wake(chunk.index, ids),
            None => listeners.wake_if(chunk.index, |_| true),
        }
        chunk.pause().await;
        Ok(())
    }

    async fn wake_from_leader(&self) -> Result<()> {
        let listeners = self.listeners();
        let watched: BTreeSet<_> = listeners.ids().iter().map(|id| hash(id)).collect_tree();
        let poll = PollChanges { after: listeners.feed_index(), watched: watched.clone() };
        let Changes { index, changed } = self.read(poll).await?;
        // Only the executions that the poll watched are known to be unchanged. Streams opened during the poll must be
        // woken too.
        let unchanged = &watched - &changed;
        listeners.wake_if(index, |id| !unchanged.contains(&hash(id)));
        Ok(())
    }

    /// Keeps the leader's list of this node's streamed executions current, until there are none.
    async fn announce_streams(&self) {
        let listeners = self.listeners();
        loop {
            let mut leadership = self.leadership();
            leadership.mark_unchanged();
            let execution_ids: Vec<_> = listeners.ids().iter().map(ToString::to_string).collect();
            let is_empty = execution_ids.is_empty();
            let renewal = self.send_streamed(execution_ids).await;
            if is_empty && listeners.stop_if_unused() {
                return;
            }
            sleep(ANNOUNCE_INTERVAL).await;
            tokio::select! {
                biased;
                () = listeners.ids_changed.notified() => {}
                _ = timeout(renewal, leadership.changed()) => {}
            }
        }
    }

    /// Returns the time after which the list must be sent again.
    async fn send_streamed(&self, execution_ids: Vec<String>) -> Duration {
        if let Some(local) = self.router.local_shard(self.id()) {
            local.context.streams.set_remote(self.router.peers.me, execution_ids.clone());
        }
        let Some(leader) = self.remote_leader() else { return STREAM_LEASE / 3 };
        let list = question::What::Streamed(Streamed { group: u32::from(self.id()) + 1, execution_ids });
        match self.call_leader(leader, list).await {
            // An older leader refuses the list, and commits details at its usual pace.
            Ok(_) | Err(RpcError::Fault(Error { code: Code::InvalidRequest, .. })) => STREAM_LEASE / 3,
            Err(_) => RETRY_DELAY,
        }
    }

    /// Returns once the shard cannot be read. Its streams would otherwise look idle forever.
    async fn until_cut_off(&self) {
        loop {
            sleep(CONFIRM_INTERVAL).await;
            if self.read(ConfirmQuorum {}).await.is_err_and(|error| error.code != Code::Overloaded) {
                return;
            }
        }
    }
}

/// Consecutive applied entries.
struct LogChunk {
    /// The index of the last entry.
    index: u64,
    /// `None` if the entries were purged, or replaced by a snapshot.
    parts: Option<Vec<Part>>,
    has_more: bool,
}

impl LogChunk {
    /// Waits for the entries that follow `index`.
    async fn after(group: &GroupHandle, index: u64) -> Result<Self> {
        group.wait_applied(index + 1).await.ok_or_else(no_leader)?;
        let applied = group.read(applied_index)?;
        let entries = group.read_log(index + 1..applied + 1, LOG_BYTES_MAX).unwrap_or_default();
        if entries.first().is_none_or(|first| first.id.index != index + 1) {
            return Ok(Self { index: applied, parts: None, has_more: false });
        }
        let index = index + entries.len() as u64;
        let parts = entries.into_iter().flat_map(|entry| entry.parts).collect();
        Ok(Self { index, parts: Some(parts), has_more: index < applied })
    }

    fn execution_ids(&self) -> Option<impl Iterator<Item = &str>> {
        Some(self.parts.as_ref()?.iter().filter_map(|part| std::str::from_utf8(&part.execution_id).ok()))
    }

    /// Frees the entries, and waits until the log may be read again.
    async fn pause(self) {
        drop(self.parts);
        if self.has_more { tokio::task::yield_now().await } else { sleep(LOG_INTERVAL).await }
    }
}

/// Stands for an execution id in a poll. A collision only wakes a stream needlessly.
pub(super) fn hash(id: &str) -> u64 {
    xxh3_64(id.as_bytes())
}

/// Waits until a log entry after the index `after` changes one of the `watched` executions.
#[derive(Serialize, Deserialize)]
pub(super) struct PollChanges {
    after: u64,
    watched: BTreeSet<u64>,
}

/// The watched executions that may have changed up to the log index `index`.
#[derive(Serialize, Deserialize)]
pub(super) struct Changes {
    index: u64,
    changed: BTreeSet<u64>,
}

impl ShardRead for PollChanges {
    const NAME: &'static str = "stream.poll";
    type Output = Changes;

    async fn run(&self, replica: &LocalReplica) -> Result<Changes> {
        let (mut index, mut changed, mut until) = (self.after, BTreeSet::new(), Instant::now() + POLL_MAX);
        while let Ok(chunk) = timeout_at(until, LogChunk::after(replica.group(), index)).await {
            let chunk = chunk?;
            match chunk.execution_ids() {
                Some(ids) => changed.extend(ids.map(hash).filter(|id| self.watched.contains(id))),
                None => changed.clone_from(&self.watched),
            }
            (index, until) = (chunk.index, until.min(Instant::now() + POLL_LINGER));
            if !changed.is_empty() && !chunk.has_more || Instant::now() >= until {
                break;
            }
            chunk.pause().await;
        }
        Ok(Changes { index, changed })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct ConfirmQuorum {}

impl ShardRead for ConfirmQuorum {
    const NAME: &'static str = "stream.confirm";
    type Output = ();

    async fn run(&self, replica: &LocalReplica) -> Result<()> {
        replica.up_to_date().await.map(drop)
    }
}
