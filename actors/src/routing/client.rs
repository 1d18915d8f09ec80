//! [`ShardClient`] and its write methods. Its read methods are in `reads.rs`, `query.rs` and `wait.rs`.

use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::{Environment, Group, Leadership, NodeId};
use orbit_wire::engine::BatchRecord;
use orbit_wire::node::{answer, question};
use tokio::sync::watch;
use tokio::time::Instant;

use super::forward::{Route, forward_to_leader};
use super::{Router, wire};
use crate::error::Result;
use crate::execution::outbox::MessageBatch;
use crate::execution::{Request, Response};
use crate::peer::RpcError;
use crate::shard::Shard;
use crate::storage::batch;

/// Sends requests to one shard. Arguments and results are plain data, so callers do not depend on where its replicas
/// are.
pub(crate) struct ShardClient<E: Environment> {
    pub(super) router: Arc<Router<E>>,
    pub(super) local: Arc<Shard<E>>,
}

impl<E: Environment> ShardClient<E> {
    /// Sends a request to an execution on the shard's leader.
    pub(crate) async fn request(&self, id: &str, request: Request) -> Result<Response> {
        let until = Instant::now() + self.router.peers.leader_timeout();
        // The future has several kilobytes, which every layer of the gateway would otherwise copy.
        Box::pin(forward_to_leader(&ExecutionRoute { shard: self, id }, id, request, until)).await
    }

    /// Delivers messages from an outbox. Returns the shard's backup epoch after it has received them.
    pub(crate) async fn send_messages(&self, id: &str, batch: MessageBatch) -> Result<u64> {
        // If this node is the leader, wait here for the definitions of the children to be started. A remote leader does
        // that itself when it receives the messages.
        if self.local.is_leader() {
            self.await_child_definitions(&batch).await?;
        }
        let response = self.request(id, Request::Messages(Box::new(batch))).await?;
        Ok(if let Response::Delivered { epoch } = response { epoch } else { 0 })
    }

    /// Stores a new batch operation with its execution ids, if it has any.
    pub(crate) async fn create_batch(&self, id: &str, record: &BatchRecord, execution_ids: &[String]) -> Result<()> {
        let mut part = batch::part(id, None, record, self.local.context.retention_ms);
        part.writes.extend(batch::put_ids(id, execution_ids));
        let (peers, group) = (&self.router.peers, self.group());
        peers.propose_with(group, id, vec![part], |parts| self.local.propose_and_wake(parts)).await.map(drop)
    }

    /// Writes the record of a batch operation if its row still equals `stored`. Returns false otherwise.
    pub(crate) async fn write_batch(&self, id: &str, stored: Bytes, record: &BatchRecord) -> Result<bool> {
        let part = batch::part(id, Some(stored), record, self.local.context.retention_ms);
        Ok(self.router.peers.propose(self.group(), id, vec![part]).await? == [true])
    }

    /// The current time, which is never earlier than the last timestamp in the shard's log.
    pub(crate) fn now_ms(&self) -> u64 {
        self.group().now_ms()
    }

    /// Fails with `CLUSTER_FORMAT` unless the cluster has at least this format.
    pub(crate) fn require_format(&self, format: u32) -> Result<()> {
        self.local.context.formats.allows(format)
    }

    /// True if the shard accepts only deletions, because disks are nearly full.
    pub(crate) fn is_read_only(&self) -> bool {
        self.local.context.is_read_only()
    }

    /// The replica that a consistency check scans. A full scan is too large to send as a request, so it reads the
    /// replica directly.
    pub(crate) fn replica_to_scan(&self) -> Group<E> {
        self.group().clone()
    }

    pub(super) fn group(&self) -> &Group<E> {
        &self.local.context.group
    }
}

struct ExecutionRoute<'r, E: Environment> {
    shard: &'r ShardClient<E>,
    id: &'r str,
}

impl<E: Environment> Route for ExecutionRoute<'_, E> {
    fn is_leader(&self) -> bool {
        self.shard.local.is_leader()
    }

    fn me(&self) -> NodeId {
        self.shard.router.peers.me
    }

    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.shard.group().leadership()
    }

    async fn handle_locally(&self, request: Request) -> Result<Response> {
        self.shard.handle_as_leader(self.id, request).await
    }

    async fn call(&self, node: NodeId, request: &Request) -> Result<answer::What, RpcError> {
        self.shard.router.peers.call(node, question::What::Ask(wire::encode_request(self.id, request))).await
    }
}
