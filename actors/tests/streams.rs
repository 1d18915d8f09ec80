//! Live streams of executions.

use orbit_actors::api::Task;
use orbit_actors::error::Code;
use orbit_actors::internal::{ExecutionStream, UpdateKind};
use orbit_wire::api::StreamExecutionRequest;

use crate::support::nodes::{Cluster, leads};
use crate::support::{Node, begin, close, complete, deploy, json, open, poll, register, settings, start, within};

const WORKFLOWS: &str = "
name: runs
version: 1.0.0
steps:
  - {id: values, for: {each: range(100), as: i}, steps: [{id: value, compute: i}]}
  - {id: again, after: [values], when: input.n > 1, continue_as_new: {input: {n: '${input.n - 1}'}}}
---
name: tasks
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: work, for: {each: range(input.n)}, task: work}]
";

async fn stream(node: &Node, (run, seq): (u32, u64)) -> ExecutionStream {
    let request =
        StreamExecutionRequest { execution_id: "x".into(), run: Some(run), from: Some(seq + 1), omit_payloads: false };
    node.stream(&request).await.unwrap()
}

async fn next(stream: &mut ExecutionStream) -> UpdateKind {
    within(10, "an update", stream.next()).await.unwrap().unwrap().kind
}

/// Skips events, and returns the unit and the details of the next heartbeat.
async fn next_details(stream: &mut ExecutionStream) -> (String, String) {
    loop {
        if let UpdateKind::Heartbeat { unit, details } = next(stream).await {
            return (unit, details.as_str().to_owned());
        }
    }
}

async fn heartbeat(node: &Node, task: &Task, details: &str) {
    assert!(node.task_heartbeat(&task.token, Some(json(details))).await.unwrap().accepted);
}

/// Exceeds its time limit if details wait for the usual five seconds.
async fn exchange_details(node: &Node, task: &Task, stream: &mut ExecutionStream) {
    let exchange = async {
        for details in (0..8).map(|number| number.to_string()) {
            heartbeat(node, task, &details).await;
            assert_eq!(next_details(stream).await.1, details);
        }
    };
    within(5, "eight details", exchange).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_matches_the_histories_from_any_resume_point() {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(1)).await;
    deploy(&node, WORKFLOWS).await;
    begin(&node, start("runs", "x", r#"{"n": 3}"#)).await;
    for resume_every in [usize::MAX, 1] {
        let (mut updates, mut streamed, mut stored) = (stream(&node, (1, 0)).await, Vec::new(), Vec::new());
        while let UpdateKind::Event(event) = next(&mut updates).await {
            streamed.push(*event);
            if streamed.len() % resume_every == 0 {
                updates = stream(&node, updates.position()).await;
            }
        }
        assert!(updates.next().await.unwrap().is_none());
        for run in 1..=3 {
            stored.extend(node.history("x", Some(run), 1, 10_000).await.unwrap().events);
        }
        assert!(stored.len() > 3 * 128 && streamed == stored, "{} of {}", streamed.len(), stored.len());
    }
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_streams_details_promptly_across_a_failover() {
    let mut cluster = Cluster::start_placed(3, settings(1), 3, &[]).await;
    let mut numbers = [1, 2, 3];
    numbers.sort_by_key(|number| leads(cluster.node(*number)));
    let [first, second, leader] = numbers.map(|number| cluster.node(number).clone());
    deploy(&first, WORKFLOWS).await;
    begin(&first, start("tasks", "x", r#"{"n": 1}"#)).await;
    let task = poll(&first, &register(&first, "w", &["work"]).await).await;
    let mut streams = vec![stream(&first, (1, 0)).await, stream(&second, (1, 0)).await];
    exchange_details(&first, &task, &mut streams[0]).await;
    // The second follower may lag behind the quorum. A read makes it catch up.
    second.show("x", None).await.unwrap();
    assert_eq!(next_details(&mut streams[1]).await.1, "7", "a slow reader gets only the latest");

    let mut stopped = stream(&leader, (1, 0)).await;
    next_details(&mut stopped).await;
    cluster.stop(numbers[2]).await;
    assert_eq!(within(10, "the error", stopped.next()).await.unwrap_err().code, Code::NoLeader);
    first.show("x", None).await.unwrap();
    // Keep only the stream on the remaining follower.
    streams.remove(usize::from(leads(&second) == 1));
    exchange_details(&first, &task, &mut streams[0]).await;
    complete(&first, &task, "1").await;
    let rest = first.history("x", None, streams[0].position().1 + 1, 100).await.unwrap();
    for stored in rest.events {
        assert!(matches!(next(&mut streams[0]).await, UpdateKind::Event(event) if *event == stored));
    }
    assert!(matches!(next(&mut streams[0]).await, UpdateKind::End { status: "COMPLETED" }));
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_stream_gets_the_details_of_each_running_task() {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(1)).await;
    deploy(&node, WORKFLOWS).await;
    begin(&node, start("tasks", "x", r#"{"n": 3}"#)).await;
    let (session, full_page) = (register(&node, "w", &["work"]).await, format!("{:?}", "x".repeat(70_000)));
    let tasks = [poll(&node, &session).await, poll(&node, &session).await, poll(&node, &session).await];
    heartbeat(&node, &tasks[0], "0").await;
    heartbeat(&node, &tasks[1], &full_page).await;
    complete(&node, &tasks[0], "1").await;
    heartbeat(&node, &tasks[2], &full_page).await;
    let mut updates = stream(&node, (1, 0)).await;
    for task in &tasks[1..] {
        assert!(next_details(&mut updates).await == (task.step_id.clone(), full_page.clone()));
    }
    exchange_details(&node, &tasks[1], &mut updates).await;
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stream_ignores_a_new_execution_with_the_same_id() {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(1)).await;
    deploy(&node, WORKFLOWS).await;
    begin(&node, start("tasks", "x", r#"{"n": 0}"#)).await;
    let mut updates = stream(&node, (1, 0)).await;
    node.delete("x").await.unwrap();
    begin(&node, start("runs", "x", r#"{"n": 1}"#)).await;
    assert_eq!(updates.next().await.unwrap_err().code, Code::NotFound);
    close(node).await;
}
