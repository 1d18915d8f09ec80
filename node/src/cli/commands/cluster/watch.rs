//! `orbit cluster --watch`: prints changes of the nodes and of the plan.

use std::collections::BTreeMap;
use std::time::Duration;

use orbit_client::{Call, Client, Response};
use tokio::time::sleep;

use super::list::{ClusterState, Node};
use super::plan::{self, PlanResponse};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::{Output, OutputFormat, wording};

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
                    for (subject, line) in &now {
                        if known.get(subject) != Some(line) {
                            output.line(line);
                        }
                    }
                    let now: BTreeMap<_, _> = now.into_iter().collect();
                    known.keys().filter_map(|subject| gone(subject, &now)).for_each(|line| output.line(line));
                    known = now;
                }
                format => self.show_both(format, [&cluster, &plan], &mut shown, output),
            }
            output.flush();
            // Stop if the program that reads stdout has closed the pipe.
            if output.is_closed() {
                return Ok(());
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}

impl WatchNodes<'_> {
    /// Prints the cluster and plan responses as one JSON or YAML value, if either has changed since the last call.
    fn show_both(
        &self,
        format: OutputFormat,
        [cluster, plan]: [&Response; 2],
        shown: &mut String,
        output: &mut Output,
    ) {
        let both = format!("{{\"cluster\":{},\"plan\":{}}}", cluster.text.trim_end(), plan.text.trim_end());
        if both != *shown {
            if format == OutputFormat::Yaml {
                output.line("---");
            }
            self.remote().show_text(format, &both, output);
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

/// Builds one status line per node and per pending move. The lines omit numbers that change often, so that they are not
/// reprinted constantly.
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
    let subject_of = |one: &plan::Move| Subject::Move(one.shard, one.kind.clone(), one.nodes.clone());
    let mut lines: Vec<_> = nodes.nodes.iter().map(node).collect();
    lines.extend(planned.moves.iter().map(|one| (subject_of(one), one.describe())));
    if planned.moves.is_empty() {
        lines.push((Subject::Idle, wording::no_moves()));
    }
    lines
}

/// Returns the line that reports a node's removal. A finished move gets no such line, because the next status line
/// implies it.
fn gone(subject: &Subject, now: &BTreeMap<Subject, String>) -> Option<String> {
    match subject {
        Subject::Node(node) if !now.contains_key(subject) => Some(wording::node_gone(node)),
        _ => None,
    }
}
