//! Stops a forwarded read whose caller has left. A peer otherwise runs every call to its end.
//!
//! A cancellation may be lost, or overtake its read. The read then ends at its own limit.

use std::sync::atomic::{AtomicU64, Ordering};

use orbit_raft::NodeId;
use orbit_wire::node::question;
use tokio::runtime::Handle;
use tokio::sync::broadcast;

use crate::peer::PeerClient;

/// Cancellations that a read can fall behind by before it misses one.
const BACKLOG_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct ReadCancellations {
    next_id: AtomicU64,
    received: broadcast::Sender<(NodeId, u64)>,
}

impl Default for ReadCancellations {
    fn default() -> Self {
        Self { next_id: AtomicU64::new(0), received: broadcast::Sender::new(BACKLOG_MAX) }
    }
}

impl ReadCancellations {
    pub(super) fn new_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Handles a peer's cancellation.
    pub(crate) fn cancel(&self, from: NodeId, read_id: u64) {
        // Ignore a failed send: the read has ended.
        let _ = self.received.send((from, read_id));
    }

    /// Waits until a peer cancels this read.
    pub(super) async fn cancelled(&self, from: NodeId, read_id: Option<u64>) {
        let Some(read_id) = read_id else { return std::future::pending().await };
        let mut received = self.received.subscribe();
        while received.recv().await != Ok((from, read_id)) {}
    }
}

/// Cancels a read on a peer when it is dropped, unless it is disarmed.
pub(super) struct CancelOnDrop<'a> {
    pub(super) peers: &'a PeerClient,
    pub(super) node: NodeId,
    pub(super) read_id: Option<u64>,
}

impl CancelOnDrop<'_> {
    pub(super) fn disarm(&mut self) {
        self.read_id = None;
    }
}

impl Drop for CancelOnDrop<'_> {
    fn drop(&mut self) {
        if let Some(read_id) = self.read_id.filter(|_| self.node != self.peers.me)
            && let Ok(runtime) = Handle::try_current()
        {
            let (peers, node) = (self.peers.clone(), self.node);
            runtime.spawn(async move { peers.call(node, question::What::CancelRead(read_id)).await });
        }
    }
}
