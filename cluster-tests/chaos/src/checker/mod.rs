//! Applies the simulator's checkers to a run, and adds the checks that need real processes.

use std::collections::BTreeMap;

use orbit_cluster_tests::operation::Operation;
use orbit_cluster_tests::report::{CheckerResult, Violation};
use orbit_cluster_tests::{Fault, History, log, pace, register};
use orbit_harness::load::{self, ORDER_STEPS_MAX};
use serde_json::json;

use crate::cluster::{Cluster, SHARDS, items};
use crate::error::Result;

mod porcupine;

fn violations(faults: Vec<Fault>) -> Vec<Violation> {
    faults.into_iter().map(Violation::from).collect()
}

/// Runs the checks that need no final histories, so they also apply to a run that ended early.
pub fn check_operations(cluster: &Cluster, operations: &[Operation]) -> Vec<CheckerResult> {
    let observed = load::fully_observed(operations);
    let ours =
        [("log", log::faults(&observed, ORDER_STEPS_MAX)), ("register", register::faults(&observed, ORDER_STEPS_MAX))];
    let second_opinion = porcupine::check(&cluster.settings.porcupine, &observed, &ours);
    let linearizability = violations(ours.into_iter().flat_map(|(_, faults)| faults).collect());
    let responses = cluster.shared.surprises().iter().map(|text| unexpected_response(text)).collect();
    let panics = cluster.nodes.iter().flat_map(|node| panics(node.name(), &node.log())).collect();
    vec![
        CheckerResult::new("responses", format!("{} operations", operations.len()), responses),
        CheckerResult::new("linearizability", format!("{} operations", observed.len()), linearizability),
        second_opinion,
        CheckerResult::new("panics", format!("{} node logs", cluster.nodes.len()), panics),
    ]
}

/// Runs the checks that need the final history of every execution.
pub fn check_histories(
    cluster: &Cluster,
    operations: &[Operation],
    histories: &BTreeMap<String, History>,
) -> Vec<CheckerResult> {
    let ledger = cluster.shared.ledger();
    let mut in_histories = violations([load::history_faults(histories), pace::check(operations, histories)].concat());
    in_histories.extend(load::unexpected_ends(&ledger, histories).into_iter().map(|text| {
        let id = text.split(' ').next().unwrap_or_default().to_owned();
        Violation::new("outcome", id, text)
    }));
    let extent = format!("{} starts and {} dispatches", ledger.starts.len(), ledger.tasks.len());
    vec![
        CheckerResult::new("histories", format!("{} histories", histories.len()), in_histories),
        CheckerResult::new("ledgers", extent, violations(ledger.check(histories))),
    ]
}

/// Runs `admin check` on each shard. The check skips a lagging replica, so it is repeated until it has compared all
/// replicas.
pub async fn check_replicas(cluster: &Cluster) -> Result<CheckerResult> {
    let (deadline, mut found) = (cluster.deadline(), Vec::new());
    for (shard, node) in (0..SHARDS).zip(cluster.nodes.iter().cycle()) {
        let subject = format!("shard {shard}");
        loop {
            let response = cluster.post(node, "/v1/admin/check", json!({"shard": shard})).await;
            let report = response.map(|(_, mut body)| body["shards"][0].take()).unwrap_or_default();
            let compared = items(&report["replicas"]).filter(|replica| replica["hash"].is_string()).count();
            // Release 0.7.0 reports no placement, and has a replica on every node.
            let placed = cluster.placement(node).await["shards"][shard as usize]["replicas"].as_array().map(Vec::len);
            if compared == placed.unwrap_or(cluster.nodes.len()) || items(&report["findings"]).next().is_some() {
                found.extend(
                    items(&report["findings"]).map(|finding| Violation::new("I7", &subject, finding.to_string())),
                );
                break;
            }
            deadline.retry(&subject, "all replicas catch up").await?;
        }
    }
    Ok(CheckerResult::new("replicas", format!("{SHARDS} shards on {} nodes", cluster.nodes.len()), found))
}

/// Converts a client's description of an unexpected response to a violation. If the text starts with an invariant and
/// an execution id, as in `I20 c0-1: `, the violation uses them.
fn unexpected_response(text: &str) -> Violation {
    let named = text.split_once(": ").and_then(|(head, message)| {
        let (invariant, id) = head.split_once(' ')?;
        invariant.strip_prefix('I')?.parse::<u8>().ok().map(|_| Violation::new(invariant, id, message))
    });
    named.unwrap_or_else(|| Violation::new("API", "clients", text))
}

/// Returns one violation per panic in a node's log, quoting the panic's location and message.
fn panics(node: &str, log: &str) -> Vec<Violation> {
    let lines: Vec<_> = log.lines().collect();
    let starts = (0..lines.len()).filter(|index| lines[*index].contains("panicked"));
    starts.map(|index| Violation::new("crash", node, lines[index..lines.len().min(index + 2)].join(" "))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unexpected_response_keeps_the_invariant_that_it_names() {
        assert_eq!(unexpected_response("I20 c0-1: not found: 404"), Violation::new("I20", "c0-1", "not found: 404"));
        assert_eq!(unexpected_response("In c0-1: 500"), Violation::new("API", "clients", "In c0-1: 500"));
    }

    #[test]
    fn panic_is_reported_with_its_message() {
        let found = panics("n1", "ready\nthread panicked at a.rs:1:\nboom\nmore\npanicked again");
        let messages: Vec<_> = found.iter().map(|violation| violation.message.as_str()).collect();
        assert_eq!(messages, ["thread panicked at a.rs:1: boom", "panicked again"]);
    }
}
