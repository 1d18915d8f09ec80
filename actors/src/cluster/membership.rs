//! Handles joins, lists nodes, and transfers leaderships before shutdown.

use std::time::Duration;

use bytes::Bytes;
use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::internal::GroupHandle;
use orbit_raft::{Leadership, NodeId, SupportedFormats};
use orbit_wire::engine::NodeRecord;
use orbit_wire::node::{self, answer, membership, question};
use tokio::time::Instant;

use super::join::version_status;
use super::members::{self, JoinRequest};
use super::{Cluster, health_monitor};
use crate::api::{NodeCondition, NodeSummary};
use crate::error::{Code, Error, Result};
use crate::format;
use crate::health::ClusterHealth;
use crate::id::ShardId;

/// Timeout for a leadership transfer or a peer probe.
pub(super) const MOVE_WAIT: Duration = Duration::from_millis(500);

impl Cluster {
    /// Handles a request that needs no peer handshake.
    pub(crate) async fn handle_non_member(&self, question: question::What) -> Result<answer::What> {
        match question {
            question::What::Standing(_) => Ok(answer::What::Standing(self.node_status())),
            question::What::Membership(node::Membership { what: Some(membership::What::Join(join)) }) => {
                self.handle_join(join).await.map(answer::What::Membership)
            }
            _ => Err(Error::new(Code::InvalidRequest, "a node outside the cluster may only request to join")),
        }
    }

    pub(crate) fn node_status(&self) -> node::StandingAnswer {
        let identity = self.identity;
        let standing = node::StandingAnswer {
            cluster: Bytes::copy_from_slice(identity.cluster.as_bytes()),
            node_id: identity.node.0,
            name: self.settings.node_name.clone(),
            makes_a_cluster: false,
            reaches: self.reachable_peers(),
            leads: self.leader_terms(),
            long_silent: self.long_silent_peers(),
            broken_links: self.connectivity.borrow().broken_links(identity.node).iter().map(|node| node.0).collect(),
            ..version_status(self.settings.knows.clone())
        };
        health_monitor::encode_health(&self.peers.health.own(), standing)
    }

    /// Admits a new node, or records a member's announcement.
    pub(super) async fn handle_join(&self, join: node::Join) -> Result<node::MembershipAnswer> {
        if join.name.is_empty() || join.address.is_empty() || join.incarnation.len() != 16 {
            return Err(Error::new(Code::InvalidRequest, "a join request needs the node's name, address and identity"));
        }
        self.formats.allows(format::CLUSTERS)?;
        let newcomer = JoinRequest {
            name: join.name,
            address: join.address,
            incarnation: join.incarnation,
            knows: SupportedFormats { version: join.version, format: join.format, rules: join.rules },
            number: join.node_id.map(NodeId),
        };
        self.check_name_unused(&newcomer).await?;
        let meta = self.meta();
        if failpoint::is_active(Failpoint::OldNumber)
            && let Some((node, _)) =
                members::present(&members::nodes(meta)?).iter().find(|(_, record)| record.name == newcomer.name)
        {
            let cluster = Bytes::copy_from_slice(self.identity.cluster.as_bytes());
            return Ok(node::MembershipAnswer { cluster, node_id: node.0 });
        }
        let node = members::admit(&self.peers, meta, &newcomer, &self.settings.knows).await?;
        if newcomer.number.is_none() {
            tracing::info!(%node, name = newcomer.name, address = newcomer.address, "a node is joining the cluster");
        } else if self.require_stored_format(format::PLACEMENT).is_ok() {
            members::set_zone(&self.peers, meta, node, &join.zone).await?;
        }
        let cluster = Bytes::copy_from_slice(self.identity.cluster.as_bytes());
        Ok(node::MembershipAnswer { cluster, node_id: node.0 })
    }

    /// Checks that no live node has the requested name, so that operators can tell nodes apart.
    async fn check_name_unused(&self, request: &JoinRequest) -> Result<()> {
        self.peers.read_index(self.meta(), None).await?;
        for (node, record) in members::present(&members::nodes(self.meta())?) {
            if record.name != request.name || record.incarnation == request.incarnation {
                continue;
            }
            let lives = node == self.peers.me || {
                let asked = self.peers.call(node, question::What::Standing(node::Standing::default()));
                matches!(tokio::time::timeout(MOVE_WAIT, asked).await, Ok(Ok(_)))
            };
            if lives {
                let message =
                    format!("node {node} is called {:?} already and is running; rename one of them", record.name);
                return Err(Error::new(Code::InvalidRequest, message));
            }
            tracing::warn!(
                %node, name = record.name,
                "an unreachable node has the same name, so the new node gets a new id; if the old one is lost, remove \
                 it with `orbit leave --node {node} --lost`"
            );
        }
        Ok(())
    }

    /// Implements `EngineCore::nodes`.
    pub(crate) async fn nodes(&self) -> Result<Vec<NodeSummary>> {
        let meta = self.meta();
        self.peers.read_index_if_led(meta).await?;
        let leaders: Vec<_> = (0..self.router.shard_count()).filter_map(|shard| self.leader_of(shard)).collect();
        let led = |node: NodeId| leaders.iter().filter(|leader| **leader == node).count() as u64;
        let topology = self.topology()?;
        let involved = self.involved_nodes(&topology);
        let listed: Vec<_> = topology.nodes.clone().into_iter().filter(|(node, _)| involved.contains(node)).collect();
        // Removed nodes are not probed, since the call would only time out.
        let answering = self.probe(listed.iter().map(|(node, _)| *node), MOVE_WAIT).await;
        let node = |(node, record): (NodeId, NodeRecord)| NodeSummary {
            id: node.0,
            leaving: record.left_at_ms.is_some(),
            name: record.name,
            address: record.address,
            is_this: node == self.peers.me,
            leads: led(node),
            answers: answering.contains(&node),
            condition: self.health_of(node).filter(|_| answering.contains(&node)).map(NodeCondition::from),
            joined_at_ms: record.joined_at_ms,
            version: record.version,
            format: record.format,
        };
        let mut listed: Vec<_> = listed.into_iter().map(node).collect();
        if listed.is_empty() {
            // A cluster in format 1 consists of this node alone and has no node rows.
            listed.push(self.own_summary(led(self.peers.me)));
        }
        Ok(listed)
    }

    /// Builds the summary of this node for a cluster that stores no node rows.
    fn own_summary(&self, leads: u64) -> NodeSummary {
        let (me, SupportedFormats { version, format, .. }) = (self.peers.me, self.settings.knows.clone());
        let address = self.meta().members().get(&me).cloned();
        NodeSummary {
            id: me.0,
            leaving: false,
            name: self.settings.node_name.clone(),
            address: address.map_or_else(String::new, |address| address.0),
            is_this: true,
            leads,
            answers: true,
            condition: self.health_of(me).map(NodeCondition::from),
            joined_at_ms: 0,
            version,
            format,
        }
    }

    /// Implements `EngineCore::give_leaderships_away`.
    pub(crate) async fn give_leaderships_away(&self, within: Duration) {
        let until = Instant::now() + within;
        self.peers.health.drain();
        let groups = self.groups();
        let moved = groups.iter().map(|group| step_down(group, &self.peers.health, until));
        futures::future::join_all(moved).await;
    }
}

impl Cluster {
    /// True if a node has left and is no longer a member of any group.
    pub(crate) fn is_removed(&self, node: NodeId) -> Result<bool> {
        // Check the metadata group first, so that health probes from members never wait for a disk read.
        let status = self.meta().status();
        if status.voters.contains(&node) || status.learners.contains(&node) {
            return Ok(false);
        }
        let topology = self.topology()?;
        Ok(topology.nodes.contains_key(&node) && !self.involved_nodes(&topology).contains(&node))
    }

    /// The leader of a shard, as known to this node.
    pub(crate) fn leader_of(&self, shard: ShardId) -> Option<NodeId> {
        match self.local_group(shard + 1).filter(|group| group.is_voter()) {
            Some(group) => group.status().leader,
            None => self.router.shard_at(shard).leader(),
        }
    }
}

async fn step_down(group: &GroupHandle, health: &ClusterHealth, until: Instant) {
    let me = health.me();
    let mut leadership = group.leadership();
    loop {
        let mut others: Vec<_> = group.status().voters.into_iter().filter(|voter| *voter != me).collect();
        // Prefer the healthy voter with the longest log, which takes over soonest.
        let (matched, unhealthy) = (group.status().matched, health.unhealthy(&group.status().voters, Instant::now()));
        others.sort_by_key(|node| (unhealthy.contains(node), std::cmp::Reverse(matched.get(node).copied())));
        if others.is_empty() {
            return;
        }
        for to in others {
            if !matches!(*leadership.borrow_and_update(), Leadership::Leader { .. }) || Instant::now() >= until {
                return;
            }
            let _ = group.transfer_leadership(to).await;
            let moved = leadership.wait_for(|now| !matches!(now, Leadership::Leader { .. }));
            if tokio::time::timeout_at(until.min(Instant::now() + MOVE_WAIT), moved).await.is_ok() {
                return;
            }
        }
    }
}
