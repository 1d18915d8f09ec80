//! `orbit init`, `join`, `drain`, `cluster`: the nodes of a cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tokio::time::sleep;

use super::leave::Leave;
use super::plan::{self, Plan, PlanResponse, Transfer};
use super::recover::Recover;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat, table, time};
use crate::client::{Call, Client, Idempotency, Response};

/// How often a watcher looks.
const LOOK: Duration = Duration::from_secs(1);

/// Create a cluster on the target node, unless it already belongs to one.
#[derive(Debug, clap::Args)]
pub(crate) struct Init {
    #[command(flatten)]
    remote: Remote,
}

/// Tell an empty node to join a cluster through the given seed nodes.
#[derive(Debug, clap::Args)]
pub(crate) struct Join {
    /// Advertised peer address (host:port) of a node in the cluster.
    #[arg(long = "seed", required = true)]
    seeds: Vec<String>,
    #[command(flatten)]
    remote: Remote,
}

/// Shut down the target node gracefully: transfer leadership, finish in-flight work and exit.
#[derive(Debug, clap::Args)]
pub(crate) struct Drain {
    #[command(flatten)]
    remote: Remote,
}

/// List the cluster's nodes, or manage its membership, leadership and format.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct Cluster {
    #[command(subcommand)]
    change: Option<Change>,
    /// Show node status and pending shard moves, then print changes until interrupted.
    #[arg(long)]
    watch: bool,
    #[command(flatten)]
    remote: Remote,
}

/// Cluster-wide operations.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Change {
    Init(Init),
    Join(Join),
    Leave(Leave),
    Drain(Drain),
    Plan(Plan),
    Transfer(Transfer),
    Raise(Raise),
    Recover(Recover),
}

/// Upgrade the cluster format to the newest that the target node supports. Older versions can no longer open the data
/// afterwards.
#[derive(Debug, clap::Args)]
pub(crate) struct Raise {
    /// Check whether the upgrade is possible, without applying it.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Debug, Deserialize)]
struct InitResponse {
    cluster: String,
    node_id: u64,
    #[serde(default)]
    silent_seeds: Vec<String>,
}

/// A cluster.
#[derive(Debug, Deserialize)]
pub(crate) struct ClusterState {
    cluster: String,
    format: u32,
    nodes: Vec<Node>,
}

#[derive(Debug, Deserialize)]
struct Node {
    id: u64,
    name: String,
    address: String,
    is_this: bool,
    leads: u64,
    /// Older nodes do not say.
    #[serde(default = "yes")]
    answers: bool,
    joined_at_ms: u64,
    version: String,
    format: u32,
    #[serde(default)]
    leaving: bool,
    condition: Option<NodeHealth>,
}

fn yes() -> bool {
    true
}

#[derive(Debug, Deserialize)]
struct NodeHealth {
    disk: String,
    disk_used_ratio: f64,
    clock_ahead_ms: Option<i64>,
    clock_off: bool,
}

impl NodeHealth {
    fn disk(&self) -> String {
        let used = format!("{:.0} %", self.disk_used_ratio * 100.0);
        if self.disk == "ok" { used } else { format!("{used} ({})", self.disk) }
    }

    fn clock(&self) -> String {
        let off = if self.clock_off { " (off)" } else { "" };
        self.clock_ahead_ms.map_or_else(|| "-".to_owned(), |ahead| format!("{ahead:+} ms{off}"))
    }
}

#[derive(Debug, Deserialize)]
struct FormatUpgrade {
    from: u32,
    to: u32,
    raised: bool,
}

/// Prints the nodes.
pub(crate) fn list(output: &mut Output, nodes: ClusterState) {
    output.line(format_args!("cluster {}, format {}", nodes.cluster, nodes.format));
    let row = |node: Node| {
        let this = if node.is_this { " (this one)" } else { "" };
        let leaving = if node.leaving { " (leaving)" } else { "" };
        let name = format!("{}{this}{leaving}", node.name);
        let said = |what: fn(&NodeHealth) -> String| node.condition.as_ref().map_or_else(|| "?".to_owned(), what);
        let (disk, clock) = (said(NodeHealth::disk), said(NodeHealth::clock));
        let answers = if node.answers { "yes" } else { "NO" };
        let joined = if node.joined_at_ms == 0 { String::new() } else { time::seconds(node.joined_at_ms) };
        let knows = if node.format == 0 { String::new() } else { format!("{}, format {}", node.version, node.format) };
        let (id, leads) = (node.id.to_string(), node.leads.to_string());
        vec![id, name, node.address, answers.to_owned(), leads, disk, clock, knows, joined]
    };
    let silent: Vec<_> = nodes.nodes.iter().filter(|node| !node.answers).map(|node| node.id).collect();
    let all = nodes.nodes.len();
    let rows = nodes.nodes.into_iter().map(row).collect();
    let head = ["NODE", "NAME", "ADDRESS", "ANSWERS", "LEADS SHARDS", "DISK", "CLOCK", "VERSION", "JOINED"];
    table::print(output, &head, rows, "no node");
    if 2 * silent.len() >= all {
        output.note(format!(
            "{} of {all} nodes are unreachable from this node: without a majority the cluster cannot make progress or \
             remove nodes; bring them back, or if their disks are permanently lost, see `orbit cluster recover --help`",
            silent.len()
        ));
        return;
    }
    for node in silent {
        output.note(format!(
            "node {node} is unreachable; bring it back, or if it is permanently lost: orbit leave --node {node} --lost"
        ));
    }
}

impl RemoteCommand for Init {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "init"], Idempotency::Idempotent).json(&json!({}));
        let answer = client.first_node_only().send(&call).await?;
        self.remote.show(&answer, output, |output, founded: InitResponse| {
            output.line(format_args!("node {} of cluster {}", founded.node_id, founded.cluster));
            for seed in founded.silent_seeds {
                output.note(format!(
                    "{seed} did not respond; if it already belongs to a cluster, the two clusters will stay separate"
                ));
            }
        })
    }
}

impl RemoteCommand for Join {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "join"], Idempotency::Idempotent).json(&json!({ "seeds": self.seeds }));
        let answer = client.first_node_only().send(&call).await?;
        self.remote.show(&answer, output, |output, _: serde_json::Value| {
            output.line(format_args!("it asks {} to take it in", self.seeds.join(", ")));
        })
    }
}

impl RemoteCommand for Drain {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::post(["v1", "cluster", "drain"], Idempotency::Idempotent).json(&json!({}));
        let answer = client.first_node_only().send(&call).await?;
        self.remote.show(&answer, output, |output, _: serde_json::Value| {
            output.line("it gives its leaderships away, finishes what it has, and ends");
        })
    }
}

impl RemoteCommand for Raise {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let body = json!({ "dry_run": self.dry_run });
        let call = Call::post(["v1", "cluster", "raise"], Idempotency::Idempotent).json(&body);
        let answer = client.send(&call).await?;
        self.remote.show(&answer, output, |output, FormatUpgrade { from, to, raised }: FormatUpgrade| {
            output.line(match (from == to, raised) {
                (true, _) => format!("the cluster has format {to} already, the newest that this node knows"),
                (false, true) => {
                    format!("the cluster has format {to} now; versions that know {from} only cannot go on")
                }
                (false, false) => format!("the format would be raised from {from} to {to}: every node knows it"),
            });
        })
    }
}

impl Cluster {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        match &self.change {
            Some(Change::Init(init)) => init.run(output),
            Some(Change::Join(join)) => join.run(output),
            Some(Change::Leave(leave)) => leave.run(output),
            Some(Change::Drain(drain)) => drain.run(output),
            Some(Change::Plan(plan)) => plan.run(output),
            Some(Change::Transfer(transfer)) => transfer.run(output),
            Some(Change::Raise(raise)) => raise.run(output),
            Some(Change::Recover(recover)) => recover.run(output),
            None if self.watch => WatchNodes(self).run(output),
            None => ListNodes(self).run(output),
        }
    }
}

/// Lists the nodes once.
struct ListNodes<'c>(&'c Cluster);

impl RemoteCommand for ListNodes<'_> {
    fn remote(&self) -> &Remote {
        &self.0.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let answer = client.send(&Call::get(["v1", "cluster"])).await?;
        self.remote().show(&answer, output, list)
    }
}

/// Polls the nodes and the plan, and prints changes.
struct WatchNodes<'c>(&'c Cluster);

impl RemoteCommand for WatchNodes<'_> {
    fn remote(&self) -> &Remote {
        &self.0.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let (mut known, mut shown) = (BTreeMap::new(), String::new());
        loop {
            let cluster = client.send(&Call::get(["v1", "cluster"])).await?;
            let plan = client.send(&plan::call(None, false)).await?;
            match self.remote().output {
                OutputFormat::Table => {
                    let now = lines(&cluster.read()?, &plan.read()?);
                    for (what, line) in &now {
                        if known.get(what) != Some(line) {
                            output.line(line);
                        }
                    }
                    let now: BTreeMap<_, _> = now.into_iter().collect();
                    known.keys().filter_map(|what| gone(what, &now)).for_each(|line| output.line(line));
                    known = now;
                }
                form => self.show_both(form, [&cluster, &plan], &mut shown, output),
            }
            output.flush();
            // `| head` has seen enough.
            if output.is_closed() {
                return Ok(());
            }
            sleep(LOOK).await;
        }
    }
}

impl WatchNodes<'_> {
    /// Both answers as one value, unless they are what was shown last.
    fn show_both(&self, form: OutputFormat, [cluster, plan]: [&Response; 2], shown: &mut String, output: &mut Output) {
        let both = format!("{{\"cluster\":{},\"plan\":{}}}", cluster.text.trim_end(), plan.text.trim_end());
        if both != *shown {
            if form == OutputFormat::Yaml {
                output.line("---");
            }
            self.remote().show_text(form, &both, output);
            *shown = both;
        }
    }
}

/// Subject of a line of `--watch`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Node(u64),
    Move(Option<u16>, String, Vec<u64>),
    Idle,
}

/// How each node is, and each move, in what changes seldom.
fn lines(nodes: &ClusterState, planned: &PlanResponse) -> Vec<(Subject, String)> {
    let node = |node: &Node| {
        let (mut line, shards) = (format!("node {} {}: leads {} shard", node.id, node.name, node.leads), node.leads);
        line.push_str(if shards == 1 { "" } else { "s" });
        match &node.condition {
            None => line.push_str(", not heard of"),
            Some(condition) if condition.disk != "ok" => line.push_str(&format!(", disk {}", condition.disk)),
            Some(_) => {}
        }
        if node.condition.as_ref().is_some_and(|condition| condition.clock_off) {
            line.push_str(", clock off");
        }
        if node.leaving {
            line.push_str(", leaving");
        }
        (Subject::Node(node.id), line)
    };
    let about = |one: &plan::Move| Subject::Move(one.shard, one.kind.clone(), one.nodes.clone());
    let mut lines: Vec<_> = nodes.nodes.iter().map(node).collect();
    lines.extend(planned.moves.iter().map(|one| (about(one), one.describe())));
    if planned.moves.is_empty() {
        lines.push((Subject::Idle, "nothing to do".to_owned()));
    }
    lines
}

/// A node that is not there any more. A move that is made shows in what comes after it.
fn gone(what: &Subject, now: &BTreeMap<Subject, String>) -> Option<String> {
    match what {
        Subject::Node(node) if !now.contains_key(what) => Some(format!("node {node} is gone")),
        _ => None,
    }
}
