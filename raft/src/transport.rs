//! The interface between the [`network`](crate::network) and whatever carries its bytes.

use std::time::Duration;

use futures::stream::BoxStream;
use orbit_proto::peer;
use tokio::sync::mpsc;

use crate::types::PeerAddress;

/// A peer was unreachable or rejected a request.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// There is no connection.
    #[error("{address} is unreachable: {reason}")]
    Unreachable {
        /// The address.
        address: PeerAddress,
        /// The cause.
        reason: String,
    },
    /// The connection closed before the response arrived.
    #[error("the connection ended before the answer")]
    Interrupted,
    /// The peer rejected the request, which had no effect.
    #[error("the peer refused: {0}")]
    Refused(String),
    /// A node runs on a stale copy of its data, or is running twice.
    #[error("{0}")]
    Stale(String),
    /// The peer violated the protocol.
    #[error("peer protocol error: {0}")]
    Protocol(String),
}

impl Error {
    /// Converts the text of a peer's refusal to an error. If the peer formatted the text from an [`Error::Refused`], it
    /// already starts with that error's prefix, which is stripped so that it does not appear twice.
    pub(crate) fn refused_by_peer(text: &[u8]) -> Self {
        let text = String::from_utf8_lossy(text);
        Self::Refused(text.trim_start_matches("the peer refused: ").to_owned())
    }
}

/// The incoming messages of a connection.
pub type Incoming = BoxStream<'static, Result<peer::FrameBatch, Error>>;

/// A connection to a peer. It ends when either end is dropped.
pub struct Pipe {
    /// Outgoing messages.
    pub outgoing: mpsc::Sender<peer::FrameBatch>,
    /// Incoming messages.
    pub incoming: Incoming,
}

impl std::fmt::Debug for Pipe {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Pipe").finish_non_exhaustive()
    }
}

/// Carries messages between nodes.
pub trait Transport: Send + Sync + 'static {
    /// Connects to a peer.
    fn connect(&self, address: &PeerAddress) -> impl Future<Output = Result<Pipe, Error>> + Send;

    /// Sends a snapshot in chunks and returns the peer's reply.
    fn send_snapshot(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<peer::SnapshotChunk>,
    ) -> impl Future<Output = Result<peer::SnapshotReply, Error>> + Send;

    /// Like [`Transport::connect`], with a time limit for the transport's pings, which may queue behind messages.
    #[doc(hidden)]
    fn connect_with(
        &self,
        address: &PeerAddress,
        _ping_timeout: Duration,
    ) -> impl Future<Output = Result<Pipe, Error>> + Send {
        self.connect(address)
    }

    /// Like [`Transport::send_snapshot`], with a time limit for the transport's pings, which may queue behind chunks.
    #[doc(hidden)]
    fn send_snapshot_with(
        &self,
        address: &PeerAddress,
        chunks: mpsc::Receiver<peer::SnapshotChunk>,
        _ping_timeout: Duration,
    ) -> impl Future<Output = Result<peer::SnapshotReply, Error>> + Send {
        self.send_snapshot(address, chunks)
    }

    /// Sends the `Introduce` RPC, used for discovery and joining. It has its own connection and needs no handshake.
    fn introduce(
        &self,
        address: &PeerAddress,
        question: bytes::Bytes,
    ) -> impl Future<Output = Result<bytes::Bytes, Error>> + Send;
}

#[cfg(test)]
mod tests {
    use super::Error;

    #[test]
    fn a_refusal_has_the_same_message_on_both_nodes() {
        let sent = Error::Refused("this node is starting".into()).to_string();
        assert_eq!(Error::refused_by_peer(sent.as_bytes()).to_string(), sent);
    }
}
