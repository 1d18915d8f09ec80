//! Options of a node that were added after its settings were released. Released structs cannot gain fields.

use crate::network::GrpcConnector;
use crate::telemetry::Instruments;

/// Options for starting a [`RaftNode`](crate::RaftNode).
#[derive(Debug, Default)]
pub struct NodeOptions {
    /// Records metrics and spans.
    pub instruments: Instruments,
    /// Opens this node's connections to its peers, in place of [`Parts::transport`](crate::Parts::transport).
    pub connector: Option<GrpcConnector>,
}
