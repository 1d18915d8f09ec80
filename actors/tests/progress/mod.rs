//! Every execution makes progress or is reported, also when its commits reach the size limit.

mod carry_over;
mod fan_out;
mod orphan_rows;
mod other_stalls;
mod random;
mod receivers;

use std::time::Duration;

use orbit_actors::api::{ListExecutions, SendSignal};
use orbit_actors::engine::Settings;
use orbit_actors::internal::ProgressOptions;

use crate::support::nodes::Cluster;
use crate::support::{Node, eventually, json, retry};

/// Options under which no commit of an execution may exceed `bytes`.
fn scaled(bytes: usize) -> ProgressOptions {
    ProgressOptions { commit_bytes_max: Some(bytes), ..ProgressOptions::default() }
}

fn impatient(options: ProgressOptions) -> ProgressOptions {
    ProgressOptions { stall_timeout: Duration::from_secs(1), ..options }
}

async fn cluster(nodes: u64, settings: Settings, progress: ProgressOptions) -> Cluster {
    let mut cluster = Cluster::empty(settings);
    cluster.progress = progress;
    cluster.grow(1..=nodes).await;
    cluster
}

/// Restarts all nodes with these options.
async fn restart(cluster: &mut Cluster, progress: ProgressOptions) {
    cluster.progress = progress;
    for number in 1..=cluster.nodes.len() as u64 {
        let address = cluster.address(number);
        cluster.stop(number).await;
        cluster.restart(number, &address).await;
        cluster.placed().await;
    }
}

fn signal_request(id: &str, name: &str, number: usize, bytes: usize) -> SendSignal {
    let payload = json(&format!(r#"{{"n":{number},"text":"{}"}}"#, "x".repeat(bytes)));
    let dedup_id = Some(number.to_string());
    SendSignal { execution_id: id.to_owned(), signal: name.to_owned(), payload, dedup_id, start: None }
}

async fn signal(node: &Node, id: &str, name: &str, number: usize, bytes: usize) {
    retry("a signal", || node.signal(signal_request(id, name, number, bytes))).await.unwrap();
}

/// Waits until the execution is an example of this kind of problem, and returns the message.
async fn problem(node: &Node, id: &str, kind: &str) -> String {
    eventually(&format!("the problem {kind} of {id}"), async || {
        let groups = node.problems(ListExecutions::default().into(), None).await.ok()?.groups;
        let causes = groups.into_iter().find(|group| group.kind == kind)?.causes;
        Some(causes.into_iter().find(|cause| cause.execution_id == id)?.problem?.message)
    })
    .await
}

async fn output(node: &Node, id: &str) -> String {
    let completed = async || node.show(id, None).await.ok().filter(|state| state.summary.status == "COMPLETED");
    eventually("the output", completed).await.output.unwrap().to_string()
}

/// The execution and the text of each finding of `admin check`.
async fn findings(node: &Node) -> Vec<String> {
    let report = retry("a check", || node.check_cluster(None)).await.unwrap();
    let findings = report.shards.into_iter().flat_map(|shard| shard.findings);
    findings.map(|one| format!("{} {}: {}", one.rule, one.execution_id.unwrap_or_default(), one.found)).collect()
}
