//! Start-up errors.

use std::net::SocketAddr;
use std::path::PathBuf;

use crate::grpc;

/// A failure to start a node or to keep it running. Its message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The data cannot be used.
    #[error("DATA_NOT_OPENED: {0}")]
    Data(#[from] orbit_raft::identity::Error),
    /// The Raft node does not start.
    #[error("NODE_NOT_STARTED: {0}")]
    Node(#[from] orbit_raft::node::Error),
    /// The engine does not start.
    #[error("NODE_NOT_STARTED: {0}")]
    Engine(#[from] orbit_actors::error::Error),
    /// The built-in protobuf descriptors are invalid.
    #[error("INTERNAL: {0}")]
    Descriptors(#[from] grpc::DescriptorError),
    /// A listener without authentication has a non-loopback address.
    #[error(
        "NOT_LOOPBACK: {key}.listen is {address}, which is not a loopback address, and there is no authentication; \
         listen on 127.0.0.1, or {}",
        if *.key == "peer" {
            "set tls.cert or cluster.secret, or run `orbit server --insecure-listen` for a cluster"
        } else {
            "set auth.admin_token_file, or pass --insecure-listen to allow this"
        }
    )]
    NotLoopback {
        /// The listener's name, such as `http` for the key `http.listen`.
        key: &'static str,
        /// The address.
        address: SocketAddr,
    },
    /// The peer address is a wildcard, and none is advertised.
    #[error(
        "NOT_ADVERTISED: other nodes cannot reach this one at {address}; set peer.advertise to a host:port that they \
         can reach"
    )]
    NotAdvertised {
        /// The address.
        address: SocketAddr,
    },
    /// An address cannot be listened on.
    #[error(
        "CANNOT_LISTEN: {key}.listen {address}: {source}; stop the process that uses it, or choose another address \
         (port 0 picks a free port)"
    )]
    Listen {
        /// The listener's name, such as `http` for the key `http.listen`.
        key: &'static str,
        /// The address.
        address: SocketAddr,
        /// The cause.
        source: std::io::Error,
    },
    /// A file in the data directory cannot be written.
    #[error("CANNOT_WRITE: {path}: {source}; check the disk, free space and permissions")]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
}
