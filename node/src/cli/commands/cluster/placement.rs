//! The placement of replicas, as the cluster commands print it.

use std::collections::BTreeSet;

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::output::{Output, counted, table};

/// The response of `GET /v1/cluster/placement`.
#[derive(Debug, Deserialize)]
pub(super) struct Placement {
    pub(super) replicas: Option<u32>,
    nodes: Vec<Node>,
    shards: Vec<Shard>,
    warnings: Vec<String>,
    pub(super) settled: bool,
}

#[derive(Debug, Deserialize)]
struct Node {
    node: u64,
    name: String,
    zone: Option<String>,
    replicas: u32,
    leaders: u32,
    state: String,
}

#[derive(Debug, Deserialize)]
struct Shard {
    shard: u32,
    leader: Option<u64>,
    replicas: Vec<Replica>,
}

#[derive(Debug, Deserialize)]
struct Replica {
    node: u64,
    state: String,
}

pub(super) fn call() -> Call {
    Call::get(["v1", "cluster", "placement"])
}

impl Placement {
    /// Fetches the placement to supplement another result. Errors are ignored, because older nodes lack the route.
    pub(super) async fn if_available(client: &Client) -> Option<Self> {
        client.once(&call()).await.ok()?.read().ok()
    }

    pub(super) fn summary(&self) -> String {
        let size = format!("{} on {}", counted(self.shards.len(), "shard"), counted(self.nodes.len(), "node"));
        match self.replicas {
            Some(count) => format!("{size}, with a target of {} per shard", counted(count as usize, "replica")),
            None => format!("{size}; every node stores every shard"),
        }
    }

    pub(super) fn node_table(&self) -> Vec<String> {
        let row = |node: &Node| {
            let (id, zone) = (node.node.to_string(), node.zone.clone().unwrap_or_default());
            vec![id, node.name.clone(), zone, node.state.clone(), node.replicas.to_string(), node.leaders.to_string()]
        };
        table::lines(&["NODE", "NAME", "ZONE", "STATE", "REPLICAS", "LEADS"], self.nodes.iter().map(row).collect())
    }

    pub(super) fn shard_table(&self) -> Vec<String> {
        let row = |shard: &Shard| {
            let nodes = |state: &str| {
                let replicas = shard.replicas.iter().filter(|replica| replica.state == state);
                replicas.map(|replica| replica.node.to_string()).collect::<Vec<_>>().join(", ")
            };
            let (id, leader) = (shard.shard.to_string(), shard.leader.map_or("none".to_owned(), |id| id.to_string()));
            vec![id, leader, nodes("voter"), nodes("joining"), nodes("retiring"), nodes("learner")]
        };
        let headings = ["SHARD", "LEADER", "VOTERS", "JOINING", "RETIRING", "LEARNERS"];
        table::lines(&headings, self.shards.iter().map(row).collect())
    }

    /// A warning if a zone would vanish with this node. A cluster without a number of replicas ignores zones.
    pub(super) fn zone_loss(&self, leaver: u64) -> Option<String> {
        self.replicas?;
        let zone = self.nodes.iter().find(|node| node.node == leaver)?.zone.as_ref()?;
        let others = self.nodes.iter().filter(|node| node.node != leaver && node.state != "leaving");
        let zones: BTreeSet<_> = others.filter_map(|node| node.zone.as_ref()).collect();
        let risk = if zones.len() < 3 { ", and surviving the loss of a zone needs 3" } else { "" };
        let left = counted(zones.len(), "zone");
        (!zones.contains(zone))
            .then(|| format!("node {leaver} is the last in zone {zone:?}; {left} would remain{risk}"))
    }

    /// Prints the warnings to stderr.
    pub(super) fn warn(&self, output: &mut Output) {
        for warning in &self.warnings {
            output.note(format_args!("warning: {warning}"));
        }
    }
}
