//! [`ShardClient`] and its write methods. Its read methods are in `reads.rs`, `query.rs` and `wait.rs`.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use orbit_raft::failpoint::ignores_local_replicas;
use orbit_raft::{Leadership, NodeId, Part};
use orbit_wire::engine::BatchRecord;
use orbit_wire::node::{BatchCondition, answer, question};
use tokio::sync::watch;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::forward::{Route, forward_to_leader};
use super::{LocalReplica, Router, wire};
use crate::error::Result;
use crate::execution::outbox::MessageBatch;
use crate::execution::{Request, Response};
use crate::failure::no_leader_of;
use crate::id::ShardId;
use crate::peer::{self, RpcError};
use crate::shard::Shard;
use crate::storage::{batch, placement};

/// Sends requests to one shard. Arguments and results are plain data, so callers do not depend on where its replicas
/// are.
#[derive(Clone)]
pub(crate) struct ShardClient {
    pub(crate) router: Arc<Router>,
    pub(super) shard: ShardId,
    pub(super) condition: Option<Arc<BatchCondition>>,
}

impl ShardClient {
    /// A client that sends a batch's precondition with each request to an execution.
    pub(crate) fn with_condition(self, condition: Option<Arc<BatchCondition>>) -> Self {
        Self { condition, ..self }
    }

    /// Sends a request to an execution on the shard's leader.
    pub(crate) async fn request(&self, id: &str, request: Request) -> Result<Response> {
        let is_deletion = matches!(request, Request::Remove);
        if is_deletion {
            Box::pin(self.router.refuse_awaited_child(id)).await?;
        }
        let until = Instant::now() + self.router.peers.leader_timeout();
        // Box the future: it takes several kilobytes, which every layer of the gateway would otherwise copy.
        let result = Box::pin(forward_to_leader(&ExecutionRoute { shard: self, id }, id, request, until)).await;
        if is_deletion {
            self.router.audit_deletion(id, result.as_ref().err().map(|error| error.code));
        }
        result
    }

    /// Delivers messages from an outbox. Returns the shard's backup epoch after it has received them.
    pub(crate) async fn send_messages(&self, id: &str, batch: MessageBatch) -> Result<u64> {
        // If this node is the leader, wait here for the definitions of the children to be started. A remote leader does
        // that itself when it receives the messages.
        if self.is_leader() {
            self.router.await_child_definitions(&batch).await?;
        }
        let response = self.request(id, Request::Messages(Box::new(batch))).await?;
        Ok(if let Response::Delivered { epoch } = response { epoch } else { 0 })
    }

    /// Stores a new batch operation with its execution ids, if it has any.
    pub(crate) async fn create_batch(&self, id: &str, record: &BatchRecord, execution_ids: &[String]) -> Result<()> {
        let mut part = batch::part(id, None, record, self.router.retention_ms);
        part.writes.extend(batch::put_ids(id, execution_ids));
        self.propose(id, vec![part]).await.map(drop)
    }

    /// Writes the record of a batch operation if its row still equals `stored`. Returns false otherwise.
    pub(crate) async fn write_batch(&self, id: &str, stored: Bytes, record: &BatchRecord) -> Result<bool> {
        let part = batch::part(id, Some(stored), record, self.router.retention_ms);
        Ok(self.propose(id, vec![part]).await? == [true])
    }

    /// Commits parts through the leader, and wakes its background loops. Returns for each part whether its
    /// preconditions held.
    pub(crate) async fn propose(&self, id: &str, parts: Vec<Part>) -> Result<Vec<bool>> {
        let peers = &self.router.peers;
        let until = Instant::now() + peers.leader_timeout();
        loop {
            if let Some(local) = self.router.local_shard(self.shard)
                && let Some(applied) = peer::local_outcome(id, local.propose_and_wake(parts.clone()).await)?
            {
                return Ok(applied);
            }
            if let Some(leader) = self.remote_leader()
                && let Some(applied) = peers.propose_to(leader, self.shard + 1, id, parts.clone()).await?
            {
                return Ok(applied);
            }
            self.wait_for_leader(until).await?;
        }
    }

    /// The current time. With a local replica, it is never earlier than the last timestamp in the shard's log.
    pub(crate) fn now_ms(&self) -> u64 {
        self.serving().map_or_else(|| self.router.now_ms(), |local| local.context.group.now_ms())
    }

    /// Fails with `CLUSTER_FORMAT` unless the cluster has at least this format.
    pub(crate) fn require_format(&self, format: u32) -> Result<()> {
        self.router.formats.allows(format)
    }

    /// True if the shard accepts only deletions, because disks are nearly full.
    pub(crate) fn is_read_only(&self) -> bool {
        if let Some(replica) = self.router.serving_replica(self.shard) {
            return replica.local.context.is_read_only();
        }
        self.router.leaders.get(self.shard).is_some_and(|(_, report)| {
            let voters = report.majorities.iter().flat_map(|set| &set.nodes).copied().map(NodeId).collect_tree();
            self.router.peers.health.is_read_only(&voters, Instant::now())
        })
    }

    pub(crate) fn id(&self) -> ShardId {
        self.shard
    }

    /// The replica on this node, if requests may use it.
    pub(crate) fn local(&self) -> Option<LocalReplica> {
        self.serving().map(|local| LocalReplica { router: Arc::clone(&self.router), local })
    }

    fn serving(&self) -> Option<Arc<Shard>> {
        self.router.local_shard(self.shard).filter(|local| local.is_serving() && !ignores_local_replicas())
    }

    /// The nodes that have or are getting a replica, according to this node's metadata.
    pub(crate) fn replica_nodes(&self) -> BTreeSet<NodeId> {
        let meta = self.router.definitions.meta();
        match meta.read(|reader| placement::row(reader, self.shard)) {
            Ok(Some(row)) => row.members.iter().chain(&row.retiring).map(|one| NodeId(one.node)).collect_tree(),
            _ => meta.members().into_keys().collect_tree(),
        }
    }

    /// True if this node leads the shard and has recovered its pending work.
    pub(crate) fn is_leader(&self) -> bool {
        self.router.local_shard(self.shard).is_some_and(|local| local.is_leader())
    }

    /// Watches the leader, in the local replica or else in the leader table. Call this again for each attempt, because
    /// replicas come and go.
    pub(crate) fn leadership(&self) -> watch::Receiver<Leadership> {
        self.serving().map_or_else(|| self.router.leaders.watch(self.shard), |local| local.context.group.leadership())
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        if self.is_leader() { Some(self.router.peers.me) } else { self.remote_leader() }
    }

    /// The leader, if it is another node.
    pub(crate) fn remote_leader(&self) -> Option<NodeId> {
        peer::remote_leader(*self.leadership().borrow(), self.router.peers.me)
    }

    /// Makes an idempotent call to the leader, and abandons it if the leader changes.
    pub(crate) async fn call_leader(&self, leader: NodeId, what: question::What) -> Result<answer::What, RpcError> {
        peer::until_deposed(self.leadership(), leader, self.router.peers.call(leader, what)).await
    }

    /// Waits briefly for a leader change. Returns `NO_LEADER` after the deadline.
    pub(crate) async fn wait_for_leader(&self, until: Instant) -> Result<()> {
        peer::wait_for_leader(self.leadership(), until).await.map_err(|_| no_leader_of(self.shard + 1))
    }
}

struct ExecutionRoute<'r> {
    shard: &'r ShardClient,
    id: &'r str,
}

impl Route for ExecutionRoute<'_> {
    fn is_leader(&self) -> bool {
        self.shard.is_leader()
    }

    fn me(&self) -> NodeId {
        self.shard.router.peers.me
    }

    fn leadership(&self) -> watch::Receiver<Leadership> {
        self.shard.leadership()
    }

    async fn handle_locally(&self, request: Request) -> Result<Response> {
        let replica = self.shard.router.local_replica(self.shard.id())?;
        replica.handle_as_leader(self.id, request, self.shard.condition.clone()).await
    }

    async fn call(&self, node: NodeId, request: &Request) -> Result<answer::What, RpcError> {
        let router = &self.shard.router;
        let mut ask = wire::encode_request(self.id, request);
        ask.condition = self.shard.condition.as_deref().cloned();
        match request {
            Request::Start(start) => router.forward_start(node, start, ask).await,
            _ => router.peers.call(node, question::What::Ask(ask)).await,
        }
    }
}
