//! `orbit cluster --watch`: prints changes of the nodes and of the plan.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::sleep;

use super::list::{ClusterState, Node};
use super::plan::{self, PlanResponse};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat, wording};
use crate::client::{Call, Client, Response};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Polls the nodes and the plan, and prints changes.
pub(super) struct WatchNodes<'r>(pub(super) &'r Remote);

impl RemoteCommand for WatchNodes<'_> {
    fn remote(&self) -> &Remote {
        self.0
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
            sleep(POLL_INTERVAL).await;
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
            None => line.push_str(&format!(", {}", wording::node_silent())),
            Some(condition) if condition.disk != "ok" => line.push_str(&format!(", disk {}", condition.disk)),
            Some(_) => {}
        }
        if node.condition.as_ref().is_some_and(|condition| condition.clock_off) {
            line.push_str(&format!(", clock {}", wording::clock_off()));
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
        lines.push((Subject::Idle, wording::no_moves()));
    }
    lines
}

/// A node that is not there any more. A move that is made shows in what comes after it.
fn gone(what: &Subject, now: &BTreeMap<Subject, String>) -> Option<String> {
    match what {
        Subject::Node(node) if !now.contains_key(what) => Some(wording::node_gone(node)),
        _ => None,
    }
}
