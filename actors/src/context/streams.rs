//! The executions of a shard that have a live stream, on this node or on another.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::waiters::Waiters;

/// Lifetime of a node's list of streamed executions.
pub(crate) const STREAM_LEASE: Duration = Duration::from_secs(60);

/// The list of each node, with its expiry.
type Leases = BTreeMap<NodeId, (Instant, BTreeSet<String>)>;

#[derive(Debug, Default)]
pub(crate) struct Streams {
    leases: Mutex<Leases>,
    /// Executions with unwritten heartbeat details and no stream.
    unstreamed: Waiters,
}

impl Streams {
    fn lock(&self) -> MutexGuard<'_, Leases> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Replaces the list of a node.
    pub(crate) fn set_remote(&self, node: NodeId, ids: Vec<String>) {
        let (mut leases, now) = (self.lock(), Instant::now());
        ids.iter().for_each(|id| self.unstreamed.wake(id));
        leases.retain(|_, (expires, _)| *expires > now);
        leases.insert(node, (now + STREAM_LEASE, ids.into_iter().collect_tree()));
    }

    fn is_streamed(&self, id: &str) -> bool {
        let now = Instant::now();
        self.lock().values().any(|(expires, ids)| *expires > now && ids.contains(id))
    }

    /// Returns once the execution has a stream on any node.
    pub(crate) async fn until_streamed(&self, id: &Arc<str>) {
        let mut waiter = self.unstreamed.wait(id);
        if !self.is_streamed(id) {
            waiter.woken().await;
        }
    }
}
