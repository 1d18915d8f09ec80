//! The network between nodes.
//!
//! ```text
//!   group 1 ─┐                                                        ┌─ group 1
//!   group 2 ─┤ PeerLink: two per peer ══ frames {group, seq, …} ══▶ PeerServer ─┤ group 2
//!   group 3 ─┘        ◀═══════════════════ answers ═════════════════  └─ group 3
//!
//!   snapshot ──────────────── a stream of its own ────────────────▶ installed as a whole
//! ```
//!
//! Each node opens two streams to a peer, shared by all groups: one for heartbeats, votes and health probes, and one
//! for all other requests. Responses return on the same stream. Frames that are ready together are sent as one message.
//! Appends of a group are pipelined and handled in order. Nothing is accepted before both sides have named their
//! cluster and node. Other crates make remote calls over the same streams, with [`Caller`] and [`CallHandler`].
//!
//! [`Transport`] carries the bytes: [`GrpcTransport`] in production, and [`StreamTransport`] over a simulated byte
//! stream.

mod append;
mod backlog;
mod call;
mod client;
#[cfg(any(test, feature = "fuzz"))]
#[doc(hidden)]
pub mod fuzz;
pub(crate) mod grpc;
mod learner_throttle;
mod link;
mod log_throttle;
mod node_transport;
mod peer_identities;
mod peers;
mod pipeline;
mod server;
#[cfg(test)]
mod silence_test;
mod snapshot;
mod stream;
mod wire;

use std::task::Poll;
use std::time::Duration;

use futures::StreamExt;
use tokio::sync::oneshot;

pub(crate) use call::MemberAddresses;
pub use call::{CallError, CallHandler, Caller};
pub(crate) use client::Clients;
pub(crate) use grpc::GrpcConnector;
pub use grpc::{GrpcBootstrapService, GrpcPeerService, GrpcTransport};
pub(crate) use learner_throttle::LearnerThrottle;
pub(crate) use link::Handshake;
pub(crate) use node_transport::NodeTransport;
pub(crate) use peer_identities::{PeerIdentities, StoredPeerIdentities};
pub(crate) use peers::Peers;
pub(crate) use pipeline::AwaitedCommits;
pub use server::PeerServer;
pub(crate) use server::ServedReplica;
pub(crate) use snapshot::SendPermits;
pub(crate) use snapshot::pins::SnapshotTransfers;
pub use stream::{StreamTransport, serve_stream};

pub use crate::transport::{Error, Incoming, Pipe, Transport};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Answers, GrpcNewcomer};

/// The version of the protocol between nodes.
pub const PROTOCOL: u32 = 1;
/// Maximum size of a message between nodes.
pub const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Idle time after which a connection with pending requests is pinged, and the time limit for that ping.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_secs(2);
/// Capacity of a connection's message queue.
pub(crate) const PIPE_MESSAGES: usize = 64;

/// Lets other ready tasks run first, so that their frames can share the next message.
async fn yield_once() {
    let mut yielded = false;
    std::future::poll_fn(|context| {
        if std::mem::replace(&mut yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// Moves `open` into the `incoming` stream, so that dropping the stream closes the channel. The writer then discards
/// its queued messages, which on a slow link would compete with the next connection.
fn closing_on_drop(incoming: Incoming, open: oneshot::Sender<()>) -> Incoming {
    incoming
        .inspect(move |_| {
            let _owned = &open;
        })
        .boxed()
}
