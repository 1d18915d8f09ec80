//! The health and lifecycle phase of a node.

use orbit_actors::api::{NodeCondition, ShardHealth};
use serde::Serialize;
use tokio::sync::watch;

/// Lifecycle phase of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lifecycle {
    /// Opening its data.
    Starting,
    /// Accepting requests.
    Started,
    /// Transferring leadership and finishing in-flight work.
    Draining,
    /// Closing each connection after its current response.
    Closing,
}

/// Waits until the node starts closing its connections, which is when long polls must end. If they ended earlier,
/// during the drain, their callers would just poll again over the same connection.
pub(crate) async fn closing(mut lifecycle: watch::Receiver<Lifecycle>) {
    // Ignore the error: it means that the node has already stopped and dropped the sender.
    let _ = lifecycle.wait_for(|phase| *phase == Lifecycle::Closing).await;
}

/// True if this node has no replica of the shard.
pub(crate) fn is_remote(shard: &ShardHealth) -> bool {
    shard.role == "remote"
}

/// The health of a node. Fields that are not serialized appear only in the metrics.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Health {
    pub status: &'static str,
    /// The reason why the node is cut off from the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    pub api_version: &'static str,
    pub runtime_version: &'static str,
    pub ir_versions: [&'static str; 3],
    pub active_executions: u64,
    pub worker_sessions: u64,
    #[serde(skip)]
    pub broken_executions: u64,
    #[serde(skip)]
    pub awake_executions: u64,
    #[serde(skip)]
    pub removed_runs: u64,
    #[serde(skip)]
    pub long_histories: u64,
    #[serde(skip)]
    pub disk_available_bytes: u64,
    pub node: String,
    pub condition: NodeCondition,
    pub shards: Vec<ShardHealth>,
}

impl Health {
    /// True if the node accepts requests.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        self.status == "ok"
    }
}
