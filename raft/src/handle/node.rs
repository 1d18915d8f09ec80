//! A [`RaftNode`] of any environment, and its [`Caller`].

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tonic::service::Routes;

use super::group::GroupHandle;
use super::{BlockingPool, Visit, read_through};
use crate::log_retention::ArchivePin;
use crate::network::{self, CallError, CallHandler, Caller, GrpcPeerService};
use crate::node::Error;
use crate::node::options::NodeOptions;
use crate::registry::ReplicaRecord;
use crate::state_store::read::Reader;
use crate::telemetry::Instruments;
use crate::{FormatGate, GroupId, Identity, NodeId, Parts, PeerAddress, PeerClocks, Production, RaftNode, StillOpen};

/// The owner of a node and its groups.
pub type NodeHandle = Box<dyn AnyNode>;

/// A handle for calling other nodes. It may outlive its node.
pub type CallerHandle = Arc<dyn AnyCaller>;

/// Starts a production node, and returns it with the routes of its peer service.
///
/// This function is neither generic nor `async`, so openraft is compiled here instead of in each calling crate.
pub fn start_production(
    parts: Parts<Production>,
    options: NodeOptions,
) -> BoxFuture<'static, Result<(NodeHandle, Routes), Error>> {
    Box::pin(async {
        let node = RaftNode::start_with(parts, options).await?;
        let routes = Routes::new(GrpcPeerService::service(node.peer_server()));
        Ok((Box::new(node) as _, routes))
    })
}

erase! {
    /// The methods of [`RaftNode`] that the engine uses.
    AnyNode for RaftNode<E>;
    sync {
        identity() -> &Identity;
        instruments() -> &Instruments;
        peer_clocks() -> PeerClocks;
        stale() -> watch::Receiver<Option<String>>;
        replica_record(id: GroupId) -> Result<Option<ReplicaRecord>, Error>;
        set_archive_pin(pin: ArchivePin);
        set_call_handler(handler: Arc<dyn CallHandler>);
        set_format_gate(gate: Arc<dyn FormatGate>);
        set_metadata_group(id: GroupId);
    }
    async {
        delete_replica(id: GroupId) -> Result<(), Error>;
    }
    adapted {
        fn blocking_pool(&self) -> BlockingPool {
            BlockingPool::of::<E>()
        }

        fn caller(&self) -> CallerHandle {
            Arc::new(self.caller())
        }

        fn visit(&self, group: GroupId, reader: Visit<'_>) {
            self.read(group, reader);
        }

        fn group(&self, id: GroupId) -> Option<GroupHandle> {
            Some(Arc::new(self.group(id)?))
        }

        fn open_group(&self, id: GroupId) -> BoxFuture<'_, Result<GroupHandle, Error>> {
            Box::pin(async move { Ok(Arc::new(self.open_group(id).await?) as _) })
        }

        fn open_replica(&self, id: GroupId, generation: u32) -> BoxFuture<'_, Result<GroupHandle, Error>> {
            Box::pin(async move { Ok(Arc::new(self.open_replica(id, generation).await?) as _) })
        }

        fn shutdown(self: Box<Self>) -> BoxFuture<'static, Result<(), StillOpen>> {
            Box::pin(Self::shutdown(*self))
        }
    }
}

impl dyn AnyNode {
    /// See [`RaftNode::read`].
    pub fn read<R>(&self, group: GroupId, reader: impl FnOnce(&Reader<'_>) -> R) -> R {
        read_through(|reader| self.visit(group, reader), reader)
    }
}

erase! {
    /// The methods of [`Caller`].
    AnyCaller for Caller<E>;
    sync {
        reached_at(addresses: BTreeMap<NodeId, PeerAddress>);
    }
    async {
        call(to: NodeId, request: Bytes) -> Result<Bytes, CallError>;
        probe(to: NodeId, request: Bytes) -> Result<Bytes, CallError>;
    }
    adapted {
        fn introduce<'a>(
            &'a self,
            to: &'a PeerAddress,
            request: Bytes,
        ) -> BoxFuture<'a, Result<Bytes, network::Error>> {
            Box::pin(self.introduce(to, request))
        }
    }
}
