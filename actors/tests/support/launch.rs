//! Starts an engine on a Raft node of `orbit-test-support`.

use orbit_actors::engine::Settings;
use orbit_actors::error::Result;
use orbit_actors::internal::EngineOptions;
use orbit_raft::PeerAddress;
use orbit_raft::disk::RocksDisk;
use orbit_test_support::{RaftLaunch, StartedRaft, node_runtime};

use super::{Node, within};

/// The arguments for starting a node.
pub struct Launch {
    pub raft: RaftLaunch,
    pub settings: Settings,
    pub options: EngineOptions,
    /// The address with which the node bootstraps a cluster.
    pub create: Option<PeerAddress>,
}

impl Launch {
    /// Returns the node, and its state database if that is RocksDB.
    pub async fn start(self) -> Result<(Node, Option<RocksDisk>)> {
        within(20, "the groups", node_runtime().spawn(self.open())).await.unwrap()
    }

    async fn open(self) -> Result<(Node, Option<RocksDisk>)> {
        let StartedRaft { node, state, server, closed } = self.raft.start().await;
        let error = match Node::open(node, self.settings, self.create, self.options).await {
            Ok(engine) => return Ok((engine, state)),
            Err(error) => error,
        };
        if let Some(server) = server {
            server.abort();
            let _ = server.await;
        }
        drop(state);
        // Wait until the node's background tasks have closed its databases, because the test may reopen them.
        closed.await;
        Err(error)
    }
}
