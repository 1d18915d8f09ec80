//! Operations on the cluster: its nodes, placement, leaderships, format and consistency check.

use std::sync::Arc;
use std::time::Duration;

use orbit_wire::api::ClusterPlacement;

use super::EngineCore;
use crate::api::{CheckReport, ClusterPlan, NodeSummary, Transferred};
use crate::cluster::upgrade::{FormatUpgrade, UpgradeMode};
use crate::detach::detached;
use crate::error::Result;

impl EngineCore {
    /// Lists all nodes, ordered by id. Without a leader, this returns the local view, because operators need the list
    /// most during an outage.
    ///
    /// # Errors
    /// The node is shutting down, or its data cannot be read.
    pub async fn nodes(&self) -> Result<Vec<NodeSummary>> {
        self.running()?.cluster.nodes().await
    }

    /// Lists the pending membership and leadership moves. If `without` is set, lists the moves that would be needed if
    /// that node left. Changes nothing.
    ///
    /// # Errors
    /// `NOT_FOUND`: there is no such node.
    pub async fn plan(&self, without: Option<u64>, lost: bool) -> Result<ClusterPlan> {
        self.running()?.cluster.plan(without, lost).await
    }

    /// The replicas of each shard and node.
    pub async fn placement(&self) -> Result<ClusterPlacement> {
        self.running()?.cluster.placement().await
    }

    /// Sets the number of replicas per shard, and returns before they have moved.
    ///
    /// # Errors
    /// `INVALID_REQUEST` unless the number is 1, 3 or 5; `CLUSTER_FORMAT`; `NO_LEADER`; `OUTCOME_UNKNOWN`.
    pub async fn set_replicas(&self, replicas: u32) -> Result<ClusterPlacement> {
        let cluster = Arc::clone(&self.running()?.cluster);
        detached(async move { cluster.set_replicas(replicas).await }).await?;
        self.placement().await
    }

    /// Removes a node permanently. Returns once the node is in no group and its replacements are voters. Only then may
    /// the node be stopped, and only then can the cluster tolerate another failure.
    ///
    /// Unless `lost` is true, the node must respond, which guards against a mistyped id. This call only marks the node
    /// as leaving. The group leaders carry out the removal, even if the calling node stops.
    ///
    /// # Errors
    /// `NOT_FOUND`; `INVALID_REQUEST` if too few nodes would remain, another node is leaving, or `node` is this node;
    /// `OVERLOADED` on timeout, after which the same call continues to wait.
    pub async fn leave(&self, node: u64, lost: bool) -> Result<()> {
        self.running()?.cluster.leave(node, lost).await
    }

    /// Transfers leadership of a shard or the metadata group to a voter, which may be the current leader. The voter
    /// keeps the leadership for `hold`, as long as it stays healthy and running.
    ///
    /// # Errors
    /// `NOT_FOUND`: no such shard; `INVALID_REQUEST`: the node is not a voter, lags, or is unhealthy or unreachable;
    /// `OVERLOADED`: it did not take over; `NO_LEADER`; `OUTCOME_UNKNOWN`.
    pub async fn transfer(&self, shard: Option<u32>, to: u64, hold: Duration) -> Result<Transferred> {
        let cluster = Arc::clone(&self.running()?.cluster);
        detached(async move { cluster.transfer(shard, to, hold).await }).await
    }

    /// Transfers as many leaderships as possible to other nodes within the time limit.
    pub async fn give_leaderships_away(&self, within: Duration) {
        if let Ok(running) = self.running() {
            running.cluster.give_leaderships_away(within).await;
        }
    }

    /// The cluster format known to this node.
    ///
    /// # Errors
    /// `NO_LEADER` during shutdown.
    pub fn format(&self) -> Result<u32> {
        Ok(self.running()?.cluster.formats.current())
    }

    /// Upgrades the cluster to this version's newest format. Every member must be reachable and support it. Idempotent.
    ///
    /// # Errors
    /// `CLUSTER_FORMAT`, naming the incompatible or unreachable node; `NO_LEADER`; `OUTCOME_UNKNOWN`.
    pub async fn upgrade_format(&self, mode: UpgradeMode) -> Result<FormatUpgrade> {
        let cluster = Arc::clone(&self.running()?.cluster);
        detached(async move { cluster.upgrade_format(mode).await }).await
    }

    /// Checks one shard or all shards online. A node runs one check at a time.
    ///
    /// # Errors
    /// `NOT_FOUND` for an unknown shard, `OVERLOADED` while another check runs, `NO_LEADER`, `STORAGE_ERROR`.
    pub async fn check_cluster(&self, shard: Option<u16>) -> Result<CheckReport> {
        self.0.checker.check(shard).await
    }
}
