//! The executions of a shard that have a live stream, on this node or on another.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use orbit_raft::NodeId;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use super::waiters::Waiters;
use crate::error::Result;
use crate::failure::no_leader;

/// Lifetime of another node's list of streamed executions.
pub(crate) const STREAM_LEASE: Duration = Duration::from_secs(60);

/// The stream registry of a shard. It holds no storage, so it may outlive the engine.
#[derive(Debug, Default)]
pub(crate) struct Streams {
    state: Mutex<State>,
    /// Notified when the result of [`Self::local_ids`] changes.
    pub(crate) ids_changed: Notify,
    /// Executions with unwritten heartbeat details and no stream.
    unstreamed: Waiters,
}

#[derive(Debug, Default)]
struct State {
    /// The number of streams of each execution, and the channel that wakes them.
    local: BTreeMap<Arc<str>, (usize, watch::Sender<()>)>,
    /// The list of each other node, with its expiry.
    remote: BTreeMap<NodeId, (Instant, BTreeSet<String>)>,
    /// True while a task follows the log for the local streams.
    has_feed: bool,
}

/// The registration of one stream. Dropping it unregisters the stream.
#[derive(Debug)]
pub(crate) struct StreamListener {
    streams: Arc<Streams>,
    id: Arc<str>,
    commits: watch::Receiver<()>,
}

impl Streams {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Registers a stream, and calls `start_feed` unless the feed is running.
    pub(crate) fn listen(self: &Arc<Self>, id: &str, start_feed: impl FnOnce()) -> StreamListener {
        let (mut state, id) = (self.lock(), Arc::<str>::from(id));
        if !std::mem::replace(&mut state.has_feed, true) {
            start_feed();
        }
        let (count, commits) = state.local.entry(Arc::clone(&id)).or_default();
        *count += 1;
        if *count == 1 {
            self.ids_changed.notify_one();
            self.unstreamed.wake(&id);
        }
        StreamListener { streams: Arc::clone(self), id, commits: commits.subscribe() }
    }

    pub(crate) fn local_ids(&self) -> Vec<String> {
        self.lock().local.keys().map(ToString::to_string).collect()
    }

    pub(crate) fn wake<'a>(&self, ids: impl Iterator<Item = &'a str>) {
        let state = self.lock();
        ids.filter_map(|id| state.local.get(id)).for_each(|(_, commits)| commits.send_replace(()));
    }

    pub(crate) fn wake_all(&self) {
        self.lock().local.values().for_each(|(_, commits)| commits.send_replace(()));
    }

    /// Marks the feed as stopped if there are no local streams. Returns true in that case.
    pub(crate) fn stop_if_unused(&self) -> bool {
        let mut state = self.lock();
        state.has_feed = !state.local.is_empty();
        !state.has_feed
    }

    /// Marks the feed as stopped, and fails the local streams.
    pub(crate) fn fail_all(&self) {
        let mut state = self.lock();
        state.local.clear();
        state.has_feed = false;
    }

    /// Replaces the list of another node.
    pub(crate) fn set_remote(&self, node: NodeId, ids: Vec<String>) {
        let (mut state, now) = (self.lock(), Instant::now());
        ids.iter().for_each(|id| self.unstreamed.wake(id));
        state.remote.retain(|_, (expires, _)| *expires > now);
        state.remote.insert(node, (now + STREAM_LEASE, ids.into_iter().collect()));
    }

    fn is_streamed(&self, id: &str) -> bool {
        let (state, now) = (self.lock(), Instant::now());
        state.local.contains_key(id) || state.remote.values().any(|(expires, ids)| *expires > now && ids.contains(id))
    }

    /// Returns once the execution has a stream on any node.
    pub(crate) async fn until_streamed(&self, id: &Arc<str>) {
        let mut waiter = self.unstreamed.wait(id);
        if !self.is_streamed(id) {
            waiter.woken().await;
        }
    }
}

impl StreamListener {
    /// Waits until the execution may have changed since the previous call.
    pub(crate) async fn changed(&mut self) -> Result<()> {
        self.commits.changed().await.map_err(|_| no_leader())
    }
}

impl Drop for StreamListener {
    fn drop(&mut self) {
        let mut state = self.streams.lock();
        // After `fail_all`, an entry with this id belongs to newer streams.
        let Some((count, _)) = state.local.get_mut(&self.id).filter(|_| self.commits.has_changed().is_ok()) else {
            return;
        };
        *count -= 1;
        if *count == 0 {
            state.local.remove(&self.id);
            self.streams.ids_changed.notify_one();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_failed_stream_does_not_unregister_its_successor() {
        let (streams, mut feeds) = (Arc::<Streams>::default(), 0);
        let mut failed = streams.listen("x", || feeds += 1);
        streams.fail_all();
        let [first, second] = [(); 2].map(|()| streams.listen("x", || feeds += 1));
        assert!(failed.changed().await.is_err());
        drop((failed, first));
        assert_eq!((feeds, streams.is_streamed("x"), streams.stop_if_unused()), (2, true, false));
        drop(second);
        assert!(streams.stop_if_unused());
    }
}
