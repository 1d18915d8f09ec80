//! Permanent removal of a node.

use std::time::Duration;

use orbit_raft::NodeId;
use tokio::time::Instant;

use super::planner::{self, GroupView, group_name};
use super::{Cluster, members};
use crate::error::{Code, Error, Result};
use crate::storage::placement::generation_on;

/// Time that one call waits for the removal to finish.
const LEAVE_WAIT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl Cluster {
    /// Implements `EngineCore::leave`.
    pub(crate) async fn leave(&self, node: u64, lost: bool) -> Result<()> {
        let node = NodeId(node);
        self.begin_leave(node, lost).await?;
        let until = Instant::now() + LEAVE_WAIT;
        loop {
            // Ask the other nodes: the local view may be stale or empty, and only a group's leader can confirm the
            // change.
            let stored = self.topology()?;
            let mut gathered = self.cluster_view(&stored).await;
            let topology = self.predict(&stored, &mut gathered).await?;
            let node_sets = self.answering_sets(&topology, &gathered);
            let is_listed = |group| topology.row(group).is_some_and(|row| generation_on(row, node).is_some());
            let waits = |view: &GroupView| {
                let why = match planner::missing_voter(view, &node_sets) {
                    _ if view.leader.is_none() => return Some("it has no leader".to_owned()),
                    _ if view.is_member(node) || is_listed(view.group) => "the node is still a member".to_owned(),
                    successor => format!("node {} is not a voter yet", successor?),
                };
                let blocker = planner::next(view, &node_sets).and_then(|step| step.waits_for);
                Some(blocker.map_or_else(|| why.clone(), |blocker| format!("{why}, and {blocker}")))
            };
            let waiting: Vec<_> = gathered.views.iter().filter_map(|view| Some((view.group, waits(view)?))).collect();
            // Name a shard if possible, because the metadata group waits for the shards.
            let Some((first, why)) = waiting.iter().min_by_key(|(group, _)| *group == 0) else { return Ok(()) };
            if Instant::now() >= until {
                let message = format!(
                    "node {node} is leaving and {} of {} groups have not finished reconfiguring ({}: {why}); retry the \
                     request",
                    waiting.len(),
                    gathered.views.len(),
                    group_name(*first)
                );
                return Err(Error::new(Code::Overloaded, message));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Marks a node as left, unless it is already marked. The write is conditional on the node list, so one of two
    /// concurrent removals is refused.
    async fn begin_leave(&self, node: NodeId, lost: bool) -> Result<()> {
        let meta = self.meta();
        for _ in 0..members::TRIES {
            let current = self.peers.read_index(meta, None).await;
            let topology = self.topology()?;
            let nodes = &topology.nodes;
            // Run this check before reporting a failed read index. Without a leader both fail, but only this check's
            // error names the nodes to bring back.
            self.may_leave(nodes, &self.cluster_view(&topology).await, node, lost)?;
            current?;
            if nodes.get(&node).is_none_or(|record| record.left_at_ms.is_some()) {
                return Ok(());
            }
            if members::mark_left(&self.peers, meta, nodes, node).await? {
                tracing::info!(%node, lost, "a node is leaving the cluster");
                return Ok(());
            }
        }
        Err(Error::new(Code::NoLeader, "conflict with a concurrent membership change; retry the request"))
    }
}
