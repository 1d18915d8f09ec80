//! Runs a read directly on local replicas, or forwards it to the leaders of shards that this node does not store.
//!
//! A replica may be deleted during a read, and its rows would then look absent. Each result is therefore accepted only
//! if the replica still exists afterwards. Otherwise the read is repeated elsewhere, so it must have no lasting effect.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::{BoxFuture, try_join_all};
use orbit_raft::network::MESSAGE_BYTES_MAX;
use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::{ReadShards, answer, question};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use super::read_cancellation::CancelOnDrop;
use super::{LocalReplica, Router, ShardClient, partial};
use crate::budget::parse_within_budget;
use crate::error::{Code, Error, Result};
use crate::failure::{not_leader, shutting_down, unexpected_response};
use crate::id::ShardId;
use crate::peer::RpcError;
use crate::wire_format::{decode, encode};

/// Maximum size of a forwarded read or its result. The rest of a peer message is left to other frames.
const BYTES_MAX: usize = MESSAGE_BYTES_MAX / 4 * 3;

/// A read of one shard.
pub(crate) trait ShardRead: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Identifies the read between nodes. It never changes.
    const NAME: &'static str;
    /// True if the read can be so costly that stopping it on a peer is worth a call.
    const IS_CANCELLABLE: bool = false;
    type Output: Serialize + DeserializeOwned + Send;

    fn run(&self, replica: &LocalReplica) -> impl Future<Output = Result<Self::Output>> + Send;
}

/// A read of many shards. Each node reads some of them, and the caller merges the outputs.
pub(crate) trait ScatterRead: Serialize + DeserializeOwned + Send + Sync + 'static {
    /// Identifies the read between nodes. It never changes.
    const NAME: &'static str;
    type Output: Serialize + DeserializeOwned + Send;

    /// `replicas` is not empty, and is ordered by shard id.
    fn run(&self, replicas: &[LocalReplica]) -> impl Future<Output = Result<Self::Output>> + Send;
}

type Handler = for<'a> fn(Bytes, &'a [LocalReplica]) -> BoxFuture<'a, Result<Bytes>>;

/// A read on one node. It yields `None` if the node does not serve it.
type LeaderRead<T> = BoxFuture<'static, Result<Option<T>>>;

/// The reads that this node serves to its peers, by name.
pub(crate) struct ReadRegistry(BTreeMap<&'static str, Handler>);

impl ReadRegistry {
    pub(super) fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(crate) fn add<R: ShardRead>(&mut self) {
        self.insert(R::NAME, |arguments, replicas| {
            Box::pin(async move { encode(&decode_within_budget::<R>(arguments).await?.run(&replicas[0]).await?) })
        });
    }

    pub(crate) fn add_scatter<R: ScatterRead>(&mut self) {
        self.insert(R::NAME, |arguments, replicas| {
            Box::pin(async move { encode(&decode_within_budget::<R>(arguments).await?.run(replicas).await?) })
        });
    }

    fn insert(&mut self, name: &'static str, handler: Handler) {
        let previous = self.0.insert(name, handler);
        debug_assert!(previous.is_none(), "two reads are named {name}");
    }
}

impl ShardClient {
    pub(crate) async fn read<R: ShardRead>(&self, read: R) -> Result<R::Output> {
        debug_assert!(self.router.reads.0.contains_key(R::NAME), "the read {} is not registered", R::NAME);
        let mut until = None;
        let read_id = || R::IS_CANCELLABLE.then(|| self.router.read_cancellations.new_id());
        loop {
            if let Some(replica) = self.local() {
                let output = read.run(&replica).await;
                if !replica.is_removed() {
                    return output;
                }
            } else if let Some(leader) = self.leader()
                && let Some(output) =
                    self.router.forward_read(leader, R::NAME, encode(&read)?, &[self.id()], read_id()).await?
            {
                return decode_within_budget(output).await;
            }
            self.await_retry(&mut until).await?;
        }
    }

    /// Waits before a retry. The deadline is set at the first failure, so that even a read that failed after a long
    /// time is retried.
    pub(crate) async fn await_retry(&self, until: &mut Option<Instant>) -> Result<()> {
        let until = *until.get_or_insert_with(|| Instant::now() + self.router.peers.leader_timeout());
        self.wait_for_leader(until).await
    }
}

/// The shards of a scatter read, by where they can be read now.
struct Targets {
    local: Vec<LocalReplica>,
    remote: BTreeMap<NodeId, Vec<ShardId>>,
    leaderless: Vec<ShardId>,
}

impl Router {
    /// Reads all shards. The outputs cover each shard exactly once, except those that a [`partial`] report omits.
    pub(crate) async fn scatter<R: ScatterRead>(self: &Arc<Self>, read: R) -> Result<Vec<R::Output>> {
        self.scatter_to(0..self.shard_count(), read).await
    }

    /// Like [`Self::scatter`], for some of the shards.
    pub(crate) async fn scatter_to<R: ScatterRead>(
        self: &Arc<Self>,
        shards: impl IntoIterator<Item = ShardId>,
        read: R,
    ) -> Result<Vec<R::Output>> {
        debug_assert!(self.reads.0.contains_key(R::NAME), "the read {} is not registered", R::NAME);
        let (mut pending, mut outputs, mut until) = (Vec::from_iter(shards), Vec::new(), None);
        pending.retain(|shard| !partial::omits(*shard));
        loop {
            let Targets { local, remote, leaderless } = self.targets(pending);
            pending = leaderless;
            let arguments = if remote.is_empty() { Bytes::new() } else { encode(&read)? };
            let mut calls = Vec::new();
            for (node, shards) in &remote {
                calls.push(self.forward_read(*node, R::NAME, arguments.clone(), shards, None));
            }
            let (own, responses) = futures::try_join!(read_local_replicas(&read, &local), try_join_all(calls))?;
            match own {
                Some(output) => outputs.push(output),
                None => pending.extend(local.iter().map(LocalReplica::id)),
            }
            for (shards, response) in remote.into_values().zip(responses) {
                match response {
                    Some(output) => outputs.push(decode_within_budget(output).await?),
                    None => pending.extend(shards),
                }
            }
            let Some(shard) = pending.first() else { return Ok(outputs) };
            self.shard_at(*shard).await_retry(&mut until).await?;
        }
    }

    /// One try of a read on each node that leads shards. Leaders learn of a commit first. The outputs omit the shards
    /// that have no leader, or whose leader does not serve them.
    pub(crate) fn read_at_leaders<R: ScatterRead<Output: 'static>>(
        self: &Arc<Self>,
        read: &R,
    ) -> Result<Vec<LeaderRead<R::Output>>> {
        let mut led = BTreeMap::<NodeId, Vec<ShardId>>::new();
        for shard in 0..self.shard_count() {
            self.shard_at(shard).leader().into_iter().for_each(|leader| led.entry(leader).or_default().push(shard));
        }
        let arguments = encode(read)?;
        let calls = led.iter().map(|(node, shards)| self.forward_read(*node, R::NAME, arguments.clone(), shards, None));
        Ok(calls.map(|call| async { call.await?.map(|output| decode(&output)).transpose() }.boxed()).collect())
    }

    fn targets(self: &Arc<Self>, mut shards: Vec<ShardId>) -> Targets {
        shards.sort_unstable();
        shards.dedup();
        let mut targets = Targets { local: Vec::new(), remote: BTreeMap::new(), leaderless: Vec::new() };
        for shard in shards.into_iter().map(|shard| self.shard_at(shard)) {
            if let Some(replica) = shard.local() {
                targets.local.push(replica);
            } else if let Some(leader) = shard.leader() {
                targets.remote.entry(leader).or_default().push(shard.id());
            } else {
                targets.leaderless.push(shard.id());
            }
        }
        targets
    }

    /// Sends a read to the leader of `shards`. Returns `None` if it must be repeated. The future is boxed, to keep
    /// those of local reads small.
    fn forward_read(
        self: &Arc<Self>,
        leader: NodeId,
        name: &str,
        arguments: Bytes,
        shards: &[ShardId],
        read_id: Option<u64>,
    ) -> BoxFuture<'static, Result<Option<Bytes>>> {
        let first = self.shard_at(shards[0]);
        let shards = shards.iter().map(|id| (*id).into()).collect();
        let read = ReadShards { name: name.to_owned(), arguments, shards, read_id };
        Box::pin(async move {
            check_size(&read.arguments)?;
            let (peers, start) = (&first.router.peers, Instant::now());
            let mut guard = CancelOnDrop { peers, node: leader, read_id };
            let response = match leader == peers.me {
                true => {
                    first.router.serve_read(leader, read).await.map(answer::What::ReadShards).map_err(RpcError::Fault)
                }
                false => first.call_leader(leader, question::What::ReadShards(read)).await,
            };
            if !matches!(response, Err(RpcError::Unknown)) {
                guard.disarm();
            }
            match response {
                Ok(answer::What::ReadShards(output)) => Ok(Some(output)),
                Ok(_) => Err(unexpected_response()),
                Err(RpcError::Fault(error)) if error.code != Code::NoLeader => Err(error),
                // Do not retry: the leader has already waited the whole timeout for a quorum.
                Err(RpcError::Fault(error)) if start.elapsed() >= peers.leader_timeout() => Err(error),
                Err(_) => Ok(None),
            }
        })
    }

    /// Runs a read that another node has forwarded.
    pub(crate) async fn serve_read(self: &Arc<Self>, from: NodeId, read: ReadShards) -> Result<Bytes> {
        let unknown =
            || Error::new(Code::ClusterFormat, "the node with this shard is too old for the request; upgrade it");
        let handler = self.reads.0.get(read.name.as_str()).ok_or_else(unknown)?;
        let replicas = read.shards.iter().map(|shard| self.serving_replica(ShardId::try_from(*shard).ok()?));
        let replicas = replicas.collect::<Option<Vec<_>>>().ok_or_else(not_leader)?;
        let mut leadership = replicas.first().ok_or_else(not_leader)?.group().leadership();
        self.budgets.background.note_request();
        let output = tokio::select! {
            biased;
            () = self.read_cancellations.cancelled(from, read.read_id) => Err(not_leader()),
            output = handler(read.arguments, &replicas) => output,
            // A long read must not keep the databases open at shutdown.
            _ = leadership.wait_for(|now| *now == Leadership::Stopped) => Err(shutting_down()),
        };
        if replicas.iter().any(LocalReplica::is_removed) {
            return Err(not_leader());
        }
        output.and_then(|output| check_size(&output).map(|()| output))
    }
}

/// Returns `None` if there are no replicas, or if one was deleted meanwhile.
async fn read_local_replicas<R: ScatterRead>(read: &R, replicas: &[LocalReplica]) -> Result<Option<R::Output>> {
    if replicas.is_empty() {
        return Ok(None);
    }
    let output = read.run(replicas).await;
    if replicas.iter().any(LocalReplica::is_removed) { Ok(None) } else { output.map(Some) }
}

async fn decode_within_budget<T: DeserializeOwned + Send>(bytes: Bytes) -> Result<T> {
    parse_within_budget(bytes.len(), || decode(&bytes)).await
}

fn check_size(message: &Bytes) -> Result<()> {
    if message.len() <= BYTES_MAX {
        return Ok(());
    }
    let message = format!("the data from another node would exceed {} MiB; request a smaller page", BYTES_MAX >> 20);
    Err(Error::new(Code::PayloadTooLarge, message))
}
