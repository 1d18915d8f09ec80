//! `problems` names stalled work that belongs to no unfinished execution, within the caller's workflows.

use orbit_actors::api::ListExecutions;
use orbit_actors::internal::{ExecutionQuery, ProgressOptions};
use orbit_wire::api::{CreateScheduleRequest, SignalByKeyRequest};

use super::{cluster, impatient, problem, restart, scaled, signal};
use crate::support::{Node, begin, deploy, eventually, settings, start};

const WORKFLOWS: &str = r"
name: parent
version: 1.0.0
signals: {go: {}, paid: {}}
steps:
  - {id: child, workflow: {name: child, version: 1.0.0}}
  - {id: paid, await: {signal: paid, key: k}}
  - {id: go, await: {signal: go}}
  - {id: large, after: [go], compute: range(10000)}
---
name: child
version: 1.0.0
signals: {go: {}}
steps: [{id: go, await: {signal: go}}]
";

/// The kind, workflow and message of each stall that a client with this scope sees.
async fn stalls(node: &Node, scope: Option<&str>) -> Vec<String> {
    let workflows = scope.map(|name| vec![name.to_owned()]);
    let query = ExecutionQuery { workflows, ..ListExecutions::default().into() };
    let stalls = node.problems(query, None).await.unwrap().other_stalls;
    stalls.iter().map(|one| format!("{} of {}. {}", one.kind, one.workflow(), one.message)).collect()
}

/// Waits for one stall, and checks that only the clients of its workflow see it.
async fn assert_reported(node: &Node, kind: &str, workflow: &str, cause: &str) {
    let all = eventually("a stall", async || Some(stalls(node, None).await).filter(|all| !all.is_empty())).await;
    assert_eq!(all, [format!("{kind} of {workflow}. No progress: {cause}")]);
    assert_eq!(stalls(node, Some(workflow)).await, all);
    assert_eq!(stalls(node, Some("other")).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn undelivered_message_of_a_finished_execution_or_a_key_is_a_problem_until_it_arrives() {
    for (kind, workflow) in [("execution", "child"), ("key", "parent")] {
        let mut cluster = cluster(3, settings(2), impatient(scaled(20_000))).await;
        let node = cluster.node(1);
        deploy(node, WORKFLOWS).await;
        begin(node, start("parent", "p", "{}")).await;
        eventually("the child", async || node.show("p.child", None).await.ok()).await;
        signal(node, "p", "go", 0, 0).await;
        problem(node, "p", "internal_error").await;
        if kind == "key" {
            let (workflow, signal, key) = ("parent".into(), "paid".into(), "k".into());
            node.signal_by_key(&SignalByKeyRequest { workflow, signal, key, ..Default::default() }).await.unwrap();
        } else {
            signal(node, "p.child", "go", 0, 0).await;
        }
        for number in 1..=3 {
            assert_reported(cluster.node(number), kind, workflow, "its message to p cannot be delivered").await;
        }
        restart(&mut cluster, impatient(ProgressOptions::default())).await;
        eventually("no stall", async || stalls(cluster.node(1), None).await.is_empty().then_some(())).await;
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn overdue_schedule_is_a_problem() {
    let cluster = cluster(1, settings(4), impatient(ProgressOptions::default())).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    let (schedule_id, workflow, interval) = ("s".to_owned(), "child".to_owned(), Some("5s".to_owned()));
    let schedule = CreateScheduleRequest { schedule_id, workflow, interval, ..Default::default() };
    node.create_schedule(schedule, &|_| true).await.unwrap();
    cluster.disk(1, 92);
    assert_reported(node, "schedule", "child", "its next occurrence is overdue, and the disk is full").await;
    cluster.end().await;
}
