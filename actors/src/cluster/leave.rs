//! A node leaves the cluster for good.

use std::collections::BTreeSet;
use std::time::Duration;

use orbit_raft::{Environment, NodeId};
use tokio::time::Instant;

use super::planner::{self, View, named};
use super::{Cluster, members};
use crate::error::{Code, Error, Result};

/// How long a node that leaves is waited for.
const LEAVE_WAIT: Duration = Duration::from_secs(20);
/// Between two looks at the members of the groups.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// How often a change is tried when others change something at the same time.
const TRIES: usize = 10;

impl<E: Environment> Cluster<E> {
    /// Implements `Engine::leave`.
    pub(crate) async fn leave(&self, node: u64, lost: bool) -> Result<()> {
        let node = NodeId(node);
        self.see_off(node, lost).await?;
        let until = Instant::now() + LEAVE_WAIT;
        let meta = self.meta();
        loop {
            // What this node knows of a group may be old, or nothing yet: only a leader can say that it is done.
            let nodes = members::nodes(meta)?;
            let gathered = self.gather(&nodes).await;
            let roll = gathered.roll(members::present(&nodes).into_keys().collect(), BTreeSet::new());
            let waits = |view: &View| match planner::lacks(view, &roll) {
                _ if view.leader.is_none() => Some("it has no leader".to_owned()),
                _ if view.is_member(node) => Some("the node is still a member".to_owned()),
                Some(successor) => Some(format!("node {successor} is not a voter yet")),
                None => None,
            };
            let waiting: Vec<_> = gathered.views.iter().filter_map(|view| Some((view.group, waits(view)?))).collect();
            let Some((first, why)) = waiting.first() else { return Ok(()) };
            if Instant::now() >= until {
                let message = format!(
                    "node {node} is leaving and {} of {} groups have not finished reconfiguring ({}: {why}); retry the \
                     request",
                    waiting.len(),
                    gathered.views.len(),
                    named(*first)
                );
                return Err(Error::new(Code::Overloaded, message));
            }
            tokio::time::sleep(LOOK_AGAIN).await;
        }
    }

    /// Writes down that a node has left, unless that stands there. Stands only if no node has come or gone since it was
    /// looked at: of two that would leave at the same time, one is refused.
    async fn see_off(&self, node: NodeId, lost: bool) -> Result<()> {
        let meta = self.meta();
        for _ in 0..TRIES {
            let current = self.peers.read_index(meta, None).await;
            let nodes = members::nodes(meta)?;
            // Where nobody leads, this says whom to bring back.
            self.may_leave(&nodes, &self.gather(&nodes).await, node, lost)?;
            current?;
            if nodes.get(&node).is_none_or(|record| record.left_at_ms.is_some()) {
                return Ok(());
            }
            if members::see_off(&self.peers, meta, &nodes, node).await? {
                tracing::info!(%node, lost, "a node is leaving the cluster");
                return Ok(());
            }
        }
        Err(Error::new(Code::NoLeader, "conflict with a concurrent membership change; retry the request"))
    }
}
