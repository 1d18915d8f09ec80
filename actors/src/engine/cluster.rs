//! The cluster: its nodes, leaderships, format and consistency.

use std::time::Duration;

use orbit_raft::Environment;

use super::Engine;
use crate::api::{CheckReport, ClusterPlan, NodeSummary, Transferred};
use crate::cluster::upgrade::{FormatUpgrade, UpgradeMode};
use crate::error::Result;

impl<E: Environment> Engine<E> {
    /// All nodes of the cluster, by number. Where nobody leads it is what this node knows, for then it is asked most.
    ///
    /// # Errors
    /// This node goes away, or its data cannot be read.
    pub async fn nodes(&self) -> Result<Vec<NodeSummary>> {
        self.running()?.cluster.nodes().await
    }

    /// What the groups have yet to do until they are what the nodes of the cluster want of them; or would have, if a
    /// node left. Nothing is changed.
    ///
    /// # Errors
    /// `NOT_FOUND`: there is no such node.
    pub async fn plan(&self, without: Option<u64>, lost: bool) -> Result<ClusterPlan> {
        self.running()?.cluster.plan(without, lost).await
    }

    /// A node leaves the cluster for good. Returns once no group counts on it any more, and whoever takes its place
    /// votes: only then may it be stopped, and only then may another one be lost.
    ///
    /// Without `lost` it must answer, so that nobody is removed by a mistake in the number. The row that says it is all
    /// that is done here; whoever leads a group does the rest, also when this node is gone.
    ///
    /// # Errors
    /// `NOT_FOUND`; `INVALID_REQUEST` where too few would be left, where another node is leaving, or of the node that
    /// is asked itself; `OVERLOADED` when it takes longer than a call: the same call again waits on.
    pub async fn leave(&self, node: u64, lost: bool) -> Result<()> {
        self.running()?.cluster.leave(node, lost).await
    }

    /// Gives the leadership of a shard, or of the group above the shards, to a voter, which keeps it for a time as long
    /// as it is well and does not stop. To whoever leads already: it keeps it.
    ///
    /// # Errors
    /// `NOT_FOUND`: there is no such shard; `INVALID_REQUEST`: that node does not vote, lags, is not well or does not
    /// answer; `OVERLOADED`: it did not take it; `NO_LEADER`; `OUTCOME_UNKNOWN`.
    pub async fn transfer(&self, shard: Option<u32>, to: u64, hold: Duration) -> Result<Transferred> {
        self.running()?.cluster.transfer(shard, to, hold).await
    }

    /// Gives all leaderships away, as far as others take them within the time.
    pub async fn give_leaderships_away(&self, within: Duration) {
        if let Ok(running) = self.running() {
            running.cluster.give_leaderships_away(within).await;
        }
    }

    /// The format of the cluster, as this node knows it.
    ///
    /// # Errors
    /// `NO_LEADER`: the node is going away.
    pub fn format(&self) -> Result<u32> {
        Ok(self.running()?.cluster.formats.now())
    }

    /// Raises the format of the cluster to the newest that this version knows. Every member must be there and know it;
    /// done again it changes nothing.
    ///
    /// # Errors
    /// `CLUSTER_FORMAT`, naming the node that does not know it or does not answer; `NO_LEADER`; `OUTCOME_UNKNOWN`.
    pub async fn upgrade_format(&self, mode: UpgradeMode) -> Result<FormatUpgrade> {
        self.running()?.cluster.upgrade_format(mode).await
    }

    /// Checks all shards or one while the cluster works. One check at a time on a node.
    ///
    /// # Errors
    /// `NOT_FOUND` for a shard that there is not, `OVERLOADED` while another check runs, `NO_LEADER`, `STORAGE_ERROR`.
    pub async fn check_cluster(&self, shard: Option<u16>) -> Result<CheckReport> {
        self.0.checker.check(shard).await
    }
}
