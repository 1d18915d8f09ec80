//! Remote calls between nodes, used by the crates built on this one.
//!
//! Requests and responses are opaque bytes on the existing peer link. The error of a failed call says whether the peer
//! may have executed it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::BoxFuture;
use orbit_proto::peer::FrameKind;

use super::link::NO_ROUTE;
use super::peers::Traffic;
use super::{Error, Peers};
use crate::environment::Environment;
use crate::types::{NodeId, PeerAddress};

/// Handles calls from other nodes.
pub trait CallHandler: Send + Sync + 'static {
    /// Handles a call from a cluster member.
    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes>;

    /// Handles the `Introduce` RPC, which needs no handshake. The sender may belong to another cluster, or to none.
    fn introduce(&self, question: Bytes) -> BoxFuture<'static, Bytes>;
}

/// A remote call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// The peer did not execute the call.
    #[error("the request to node {to} was not sent: {reason}")]
    NotAsked {
        /// The node.
        to: NodeId,
        /// The cause.
        reason: String,
    },
    /// The call was sent, and the peer may have executed it.
    #[error("node {to} did not answer: {reason}")]
    NoAnswer {
        /// The node.
        to: NodeId,
        /// The cause.
        reason: String,
    },
}

/// The addresses of the cluster's members.
pub(crate) trait MemberAddresses: Send + Sync {
    /// A member's address, according to the memberships of this node's groups.
    fn address_of(&self, node: NodeId) -> Option<PeerAddress>;
}

/// A cloneable handle for calling other nodes. It may outlive its node, after which pending and new calls fail.
pub struct Caller<E: Environment> {
    pub(crate) peers: Weak<Peers<E::Transport>>,
    pub(crate) members: Weak<dyn MemberAddresses>,
}

impl<E: Environment> Clone for Caller<E> {
    fn clone(&self) -> Self {
        Caller { peers: Weak::clone(&self.peers), members: Weak::clone(&self.members) }
    }
}

impl<E: Environment> fmt::Debug for Caller<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Caller")
    }
}

impl<E: Environment> Caller<E> {
    /// Calls a cluster member. Dropping the future does not cancel the call on the peer.
    pub async fn call(&self, to: NodeId, question: Bytes) -> Result<Bytes, CallError> {
        self.call_over(Traffic::General, to, question).await
    }

    /// Like [`Caller::call`], but never queued behind appends or other calls. Request and response must be small.
    #[doc(hidden)]
    pub async fn probe(&self, to: NodeId, question: Bytes) -> Result<Bytes, CallError> {
        self.call_over(Traffic::Control, to, question).await
    }

    async fn call_over(&self, traffic: Traffic, to: NodeId, question: Bytes) -> Result<Bytes, CallError> {
        let not_asked = |reason: &str| CallError::NotAsked { to, reason: reason.to_owned() };
        let peers = self.peers.upgrade().ok_or_else(|| not_asked("this node is stopping"))?;
        let address = self.members.upgrade().and_then(|members| members.address_of(to));
        let address = address.ok_or_else(|| not_asked("it is not a member"))?;
        let link = peers.link::<E::Runtime>(to, &address, traffic);
        drop(peers);
        let answer = link.ask(NO_ROUTE, FrameKind::Call, question).await.map_err(|e| not_asked(&e.to_string()))?;
        // Release the link, so that it closes when this node stops. The peer may need this node in order to answer.
        drop(link);
        match answer.await.unwrap_or(Err(Error::Interrupted)) {
            Ok(answer) => Ok(answer),
            Err(error @ (Error::Unreachable { .. } | Error::Refused(_))) => Err(not_asked(&error.to_string())),
            Err(error) => Err(CallError::NoAnswer { to, reason: error.to_string() }),
        }
    }

    /// Sets the nodes' addresses, overriding those in the groups' memberships.
    pub fn reached_at(&self, addresses: BTreeMap<NodeId, PeerAddress>) {
        if let Some(peers) = self.peers.upgrade() {
            peers.reached_at(addresses);
        }
    }

    /// Sends the `Introduce` RPC to an address. The node there need not belong to a cluster.
    pub async fn introduce(&self, address: &PeerAddress, question: Bytes) -> Result<Bytes, Error> {
        let gone = || Error::Refused("this node is stopping".into());
        let transport = Arc::clone(self.peers.upgrade().ok_or_else(gone)?.transport());
        super::Transport::introduce(&*transport, address, question).await
    }
}
