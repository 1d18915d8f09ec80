//! `orbit cluster`: lists the nodes.

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, table, time, wording};

/// The response of `GET /v1/cluster`.
#[derive(Debug, Deserialize)]
pub(super) struct ClusterState {
    cluster: String,
    format: u32,
    #[serde(default)]
    paused: bool,
    pub(super) nodes: Vec<Node>,
    /// The groups that lack a quorum, from the node's health.
    #[serde(skip)]
    outage: Option<String>,
    /// The nodes that only other nodes can reach, from the node's health.
    #[serde(skip)]
    broken_links: Vec<u64>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) name: String,
    address: String,
    is_this: bool,
    pub(super) leads: u64,
    /// True if the node is reachable. Older nodes omit this field.
    #[serde(default = "yes")]
    answers: bool,
    joined_at_ms: u64,
    version: String,
    format: u32,
    #[serde(default)]
    pub(super) leaving: bool,
    pub(super) condition: Option<NodeHealth>,
}

fn yes() -> bool {
    true
}

#[derive(Debug, Deserialize)]
pub(super) struct NodeHealth {
    pub(super) disk: String,
    disk_used_ratio: f64,
    clock_ahead_ms: Option<i64>,
    pub(super) clock_off: bool,
}

impl NodeHealth {
    fn disk(&self) -> String {
        let used = format!("{:.0} %", self.disk_used_ratio * 100.0);
        if self.disk == "ok" { used } else { format!("{used} ({})", self.disk) }
    }

    fn clock(&self) -> String {
        let off = if self.clock_off { format!(" ({})", wording::clock_off()) } else { String::new() };
        self.clock_ahead_ms.map_or_else(|| "-".to_owned(), |ahead| format!("{ahead:+} ms{off}"))
    }
}

/// Prints the nodes.
pub(super) fn print(output: &mut Output, nodes: ClusterState) {
    output.line(wording::cluster_title(&nodes.cluster, nodes.format));
    let row = |node: Node| {
        let this = if node.is_this { format!(" ({})", wording::this_node()) } else { String::new() };
        let leaving = if node.leaving { " (leaving)" } else { "" };
        let name = format!("{}{this}{leaving}", node.name);
        let health = |what: fn(&NodeHealth) -> String| node.condition.as_ref().map_or_else(|| "?".to_owned(), what);
        let (disk, clock) = (health(NodeHealth::disk), health(NodeHealth::clock));
        let answers = if node.answers { "yes" } else { "NO" };
        let joined = if node.joined_at_ms == 0 { String::new() } else { time::seconds(node.joined_at_ms) };
        let version =
            if node.format == 0 { String::new() } else { format!("{}, format {}", node.version, node.format) };
        let (id, leads) = (node.id.to_string(), node.leads.to_string());
        vec![id, name, node.address, answers.to_owned(), leads, disk, clock, version, joined]
    };
    let unreachable: Vec<_> =
        nodes.nodes.iter().filter(|node| !node.answers).map(|node| (node.id, node.name.clone())).collect();
    let all = nodes.nodes.len();
    let rows = nodes.nodes.into_iter().map(row).collect();
    let reachable = wording::reachable_heading();
    let head = ["NODE", "NAME", "ADDRESS", &reachable, "LEADS SHARDS", "DISK", "CLOCK", "VERSION", "JOINED"];
    table::print(output, &head, rows, &wording::no_nodes());
    if nodes.paused {
        output.note(
            "the cluster was restored and is paused; `orbit cluster resume` shows the waiting work and resumes it",
        );
    }
    if unreachable.iter().any(|(id, _)| nodes.broken_links.contains(id)) {
        // This node's view is no basis for a removal or a recovery.
        for (id, name) in unreachable {
            output.note(match nodes.broken_links.contains(&id) {
                true => format!("node {id} ({name}) is running, but this node cannot reach it; repair the network"),
                false => format!("node {id} ({name}) is unreachable; ask the others before you treat it as lost"),
            });
        }
        if let Some(outage) = nodes.outage {
            output.note(outage);
        }
        return;
    }
    if !unreachable.is_empty() && unreachable.len() + 1 < all {
        output.note("this is one node's view; ask the others before you treat a node as lost");
    }
    if 2 * unreachable.len() >= all {
        output.note(format!(
            "{} of {all} nodes are unreachable from this node: without a majority the cluster cannot make progress or \
             remove nodes; bring them back, or if their disks are permanently lost, see `orbit cluster recover --help`",
            unreachable.len()
        ));
        return;
    }
    if let Some(outage) = nodes.outage {
        return output
            .note(format!("{outage}; if their disks are permanently lost, see `orbit cluster recover --help`"));
    }
    for (id, name) in unreachable {
        output.note(format!(
            "node {id} ({name}) is unreachable; bring it back, or if it is permanently lost: \
             orbit leave --node {id} --lost"
        ));
    }
}

async fn health(client: &Client) -> Option<serde_json::Value> {
    client.once(&Call::get(["v1", "health"]).accepting(503)).await.ok()?.read().ok()
}

/// Lists the nodes once.
pub(super) struct ListNodes<'r>(pub(super) &'r Remote);

impl RemoteCommand for ListNodes<'_> {
    fn remote(&self) -> &Remote {
        self.0
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "cluster"])).await?;
        // If a node is unreachable, check for a lost quorum, because no node can be removed without one. In a large
        // cluster, a few unreachable nodes are enough for a shard to lose its quorum.
        let has_unreachable =
            response.read::<ClusterState>().is_ok_and(|state| state.nodes.iter().any(|node| !node.answers));
        let health = health(client).await.unwrap_or_default();
        let outage = health["degraded"].as_str().filter(|_| has_unreachable).map(str::to_owned);
        let broken_links = Vec::<u64>::deserialize(&health["broken_links"]).unwrap_or_default();
        if let Some(warning) = health["time_warning"]["message"].as_str() {
            output.note(warning);
        }
        self.remote().show(&response, output, |output, state: ClusterState| {
            print(output, ClusterState { outage, broken_links, ..state })
        })
    }
}
