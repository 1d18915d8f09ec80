//! Nodes and shards as operators see them.

use serde::{Deserialize, Serialize};

use crate::health::NodeHealth;

/// How a node is.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeCondition {
    /// `ok`, `warning`, `full` (it begins no executions and leads nothing) or `critical`.
    pub disk: &'static str,
    /// How much of its disk is in use, 0 to 1.
    pub disk_used_ratio: f64,
    /// By how much its clock is ahead of the median of all nodes, ms; absent without others.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clock_ahead_ms: Option<i64>,
    /// Whether its clock is too far off to lead.
    pub clock_off: bool,
}

impl From<NodeHealth> for NodeCondition {
    fn from(condition: NodeHealth) -> Self {
        Self {
            disk: condition.disk.as_str(),
            disk_used_ratio: condition.disk_used_ratio,
            clock_ahead_ms: condition.clock_ahead_us.map(|us| us / 1000),
            clock_off: condition.clock_off,
        }
    }
}

/// A node of the cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct NodeSummary {
    /// Its number, which no other node ever gets.
    pub id: u64,
    /// What it is called.
    pub name: String,
    /// Where its peers reach it.
    pub address: String,
    /// Whether it is the one that answers.
    pub is_this: bool,
    /// How many shards it leads, as far as the one that answers knows.
    pub leads: u64,
    /// Whether it answered when this was asked.
    pub answers: bool,
    /// How it is; absent while the one that answers has not heard of it lately.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub condition: Option<NodeCondition>,
    /// It has left, and some groups still count on it: it may not be stopped yet.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub leaving: bool,
    /// When it was taken in.
    pub joined_at_ms: u64,
    /// The version of its binary, as it last said.
    pub version: String,
    /// The newest format of a cluster that it knows, as it last said.
    pub format: u32,
}

/// Where a shard stands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ShardHealth {
    /// Its number.
    pub id: u16,
    /// `leader`, `follower` or `stopped`.
    pub role: &'static str,
    /// The node that leads it, if known.
    pub leader: Option<u64>,
    /// The last entry applied.
    pub applied: u64,
    /// Entries that are committed and not yet applied.
    pub lag: u64,
    /// Whether it takes deletions only: the disks of a quorum of its nodes are nearly used up.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
}

/// What the groups have yet to do until they are what the nodes of the cluster want of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ClusterPlan {
    /// As if this node left.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without: Option<u64>,
    /// Why that node may not leave now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The moves, group by group, those of a group in their order.
    pub moves: Vec<PlannedMove>,
    /// Leaderships that stay where an operator put them.
    pub held: Vec<HeldLeadership>,
}

/// A move of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct PlannedMove {
    /// The shard, or `None` for the metadata group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<u16>,
    /// `learn`, `catch_up`, `vote`, `stop_voting`, `remove`, `lead` or `finish_change`.
    pub kind: &'static str,
    /// Whom it is about: one node; of `finish_change` all that vote then.
    pub nodes: Vec<u64>,
    /// Entries that the node lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entries_missing: Option<u64>,
    /// How much of the log it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub percent: Option<u32>,
    /// What stands in the way.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
}

/// A leadership that stays where an operator put it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldLeadership {
    /// The shard, or `None` for the metadata group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<u16>,
    /// Who leads it.
    pub node: u64,
    /// For how much longer, unless the node stops or is not well before.
    pub remaining_ms: u64,
}

/// A leadership that was given to a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transferred {
    /// The shard, or `None` for the metadata group.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard: Option<u16>,
    /// Who led it before.
    pub from: u64,
    /// Who leads it now.
    pub to: u64,
    /// For how long it stays there, unless the node stops or is not well before.
    pub hold_ms: u64,
}
