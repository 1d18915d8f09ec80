//! Per-node options that were added after the settings structs were released. Released structs cannot gain fields.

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

/// Options for opening or creating a [`Storage`](crate::Storage).
#[derive(Clone, Copy, Debug, Default)]
pub struct StorageOptions {
    /// Size of the state database's block cache. The default is 64 MiB.
    pub state_cache_bytes: Option<usize>,
}

/// Creates a data directory that other users cannot read. An existing directory keeps its mode.
pub fn create_data_dir(path: &std::path::Path) -> std::io::Result<()> {
    use std::os::unix::fs::DirBuilderExt;
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::DirBuilder::new().recursive(true).mode(0o750).create(path)
}
