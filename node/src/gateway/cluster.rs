//! The nodes: who they are, who leads, who leaves, what they may write, whether what they hold is right.

use std::time::Duration;

use orbit_actors::api::{CheckReport, ClusterPlan, NodeSummary, Transferred};
use orbit_actors::engine::{FormatUpgrade, UpgradeMode};
use orbit_actors::error::Result;
use orbit_raft::{Environment, Identity};
use serde::Serialize;

use super::audit::Change;
use super::caller::Caller;
use super::service::Service;

/// How long a leadership stays with a node that was given it, unless something else is asked for.
const HOLD: Duration = Duration::from_secs(3600);

/// The nodes of a cluster.
#[derive(Clone, Debug, Serialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct ClusterState {
    pub cluster: uuid::Uuid,
    pub format: u32,
    pub nodes: Vec<NodeSummary>,
}

#[allow(missing_docs)] // as in docs/api.md
impl<E: Environment> Service<E> {
    pub async fn cluster(&self, _: Caller) -> Result<ClusterState> {
        let (engine, cluster) = (self.engine(), self.engine().identity().cluster);
        let nodes = engine.nodes().await?;
        Ok(ClusterState { cluster, format: engine.format()?, nodes })
    }

    pub fn identity(&self, _: Caller) -> Result<Identity> {
        Ok(self.engine().identity())
    }

    pub async fn leave(&self, _: Caller, node: u64, lost: bool) -> Result<()> {
        self.access().audit(&Change::of_node("leave", node.to_string()), self.engine().leave(node, lost).await)
    }

    pub async fn plan(&self, _: Caller, without: Option<u64>, lost: bool) -> Result<ClusterPlan> {
        self.engine().plan(without, lost).await
    }

    pub async fn transfer(&self, _: Caller, shard: Option<u32>, to: u64, hold_ms: Option<u64>) -> Result<Transferred> {
        let given = self.engine().transfer(shard, to, hold_ms.map_or(HOLD, Duration::from_millis)).await;
        let what = shard.map_or_else(|| "above the shards".to_owned(), |shard| format!("shard {shard}"));
        self.access().audit(&Change { group: Some(what), ..Change::of_node("transfer", to) }, given)
    }

    pub async fn upgrade_format(&self, _: Caller, intent: UpgradeMode) -> Result<FormatUpgrade> {
        let raised = self.engine().upgrade_format(intent).await;
        if intent == UpgradeMode::Try {
            self.access().skip_audit();
            return raised;
        }
        self.access().audit(&Change::of_node("raise", self.0.node.as_str()), raised)
    }

    pub fn drain(&self, _: Caller) -> Result<()> {
        self.access().audit(&Change::of_node("drain", self.0.node.as_str()), Ok(()))?;
        self.0.drain.send_replace(true);
        Ok(())
    }

    pub(super) fn log_level(&self, level: Option<&str>) -> Result<String> {
        let result = crate::server::log::level(level);
        if level.is_none() {
            self.access().skip_audit();
            return result;
        }
        self.access().audit(&Change { log_level: level.map(str::to_owned), ..Change::new("log-level") }, result)
    }

    pub async fn check(&self, _: Caller, shard: Option<u32>) -> Result<CheckReport> {
        // One beyond all that can be: there is none, and that is said.
        let shard = shard.map(|shard| u16::try_from(shard).unwrap_or(u16::MAX));
        self.engine().check_cluster(shard).await
    }
}

/// What a raise is asked for, by what every surface calls `dry_run`.
pub(super) fn intent(dry_run: bool) -> UpgradeMode {
    if dry_run { UpgradeMode::Try } else { UpgradeMode::Do }
}
