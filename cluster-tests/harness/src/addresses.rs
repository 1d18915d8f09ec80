//! The listen addresses of a node.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::Error;

/// The `host:port` of each listener, as in `addresses.json` in the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Addresses {
    /// The HTTP API.
    pub http: String,
    /// The gRPC API.
    pub grpc: String,
    /// The port for other nodes.
    pub peer: String,
    /// Health and metrics.
    pub health: String,
}

impl Addresses {
    /// Reads the addresses that a node wrote to its data directory.
    ///
    /// # Errors
    ///
    /// The file is missing or malformed.
    pub fn read(data_dir: &Path) -> Result<Self, Error> {
        let path = data_dir.join("addresses.json");
        let text = std::fs::read(&path).map_err(Error::file("reading", &path))?;
        serde_json::from_slice(&text).map_err(|error| Error::File { path, why: error.to_string() })
    }
}
