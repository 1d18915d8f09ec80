//! Task delivery to workers that take many tasks at once, that stop responding, or that keep running while a node
//! restarts.

use std::time::Duration;

use orbit_actors::api::{Delivery, Fail};
use orbit_actors::engine::Settings;

use crate::support::nodes::{Cluster, leads};
use crate::support::{
    Node, begin, close, complete, deploy, end, eventually, json, open, poll, register, settings, start, within, worker,
};

const DOCUMENT: &str = r#"
name: wide
version: 1.0.0
input: {type: object}
tasks: {work: {version: 1.0.0}}
steps: [{id: all, for: {each: range(input.n), concurrency: 100}, task: work, input: "${input.text}"}]
---
name: other
version: 1.0.0
tasks: {other: {version: 1.0.0}}
steps: [{id: one, task: other}]
"#;

async fn start_wide(node: &Node, id: &str, tasks: usize, bytes: usize) {
    deploy(node, DOCUMENT).await;
    begin(node, start("wide", id, &format!(r#"{{"n": {tasks}, "text": "{}"}}"#, "x".repeat(bytes)))).await;
}

async fn drain_by_polls(node: &Node, mut remaining: usize) {
    let session = register(node, "w", &["work"]).await.worker_session_id;
    while remaining > 0 {
        let tasks = node.poll(&session, 100, Duration::from_millis(200)).await.unwrap();
        assert!(tasks.iter().map(|task| task.input.len()).sum::<usize>() <= 3 << 20);
        futures::future::join_all(tasks.iter().map(|task| complete(node, task, "1"))).await;
        remaining -= tasks.len();
    }
}

#[tokio::test(start_paused = true)]
async fn polls_are_bounded_by_bytes_on_the_leader_and_on_a_follower() {
    let cluster = Cluster::start(2, settings(1)).await;
    for (node, id) in [(cluster.node(1), "a"), (cluster.node(2), "b")] {
        start_wide(node, id, 40, 100_000).await;
        within(20, "all tasks", drain_by_polls(node, 40)).await;
        assert_eq!(end(node, id).await, "COMPLETED");
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn many_large_dispatches_and_results_fit_into_log_entries() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), Settings { receipt_timeout: Duration::from_secs(60), ..settings(1) }).await;
    start_wide(&node, "x", 48, 256 << 10).await;
    let mut stream = node.connect(worker("w", &["work"])).await.unwrap();
    stream.offer_slots(100);
    let mut tasks = Vec::new();
    while tasks.len() < 48 {
        let Some(Delivery::Task(task)) = within(20, "a task", stream.deliveries.recv()).await else {
            panic!("no task")
        };
        stream.received(std::slice::from_ref(&task.token));
        tasks.push(task);
    }
    for task in &tasks {
        node.task_heartbeat(&task.token, Some(task.input.clone())).await.unwrap();
    }
    futures::future::join_all(tasks.iter().map(|task| complete(&node, task, "1"))).await;
    assert_eq!(end(&node, "x").await, "COMPLETED");
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn task_of_an_unresponsive_worker_is_redelivered_to_a_worker_on_another_node() {
    let cluster = Cluster::start(3, settings(1)).await;
    let leader = eventually("a leader", async || (1..=3).find(|number| leads(cluster.node(*number)) == 1)).await;
    let (leader, other) = (cluster.node(leader), cluster.node(leader % 3 + 1));
    let mut frozen = leader.connect(worker("frozen", &["work"])).await.unwrap();
    frozen.offer_slots(10);
    start_wide(leader, "x", 1, 1).await;
    within(20, "the first dispatch", frozen.deliveries.recv()).await.unwrap();
    within(20, "the second dispatch", drain_by_polls(other, 1)).await;
    assert_eq!(end(other, "x").await, "COMPLETED");
    let mut later = std::iter::from_fn(|| frozen.deliveries.try_recv().ok());
    assert!(!later.any(|delivery| matches!(delivery, Delivery::Task(_))));
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn heartbeat_details_are_written_before_an_idle_execution_is_evicted() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    start_wide(&node, "x", 1, 1).await;
    let session = register(&node, "w", &["work"]).await;
    node.task_heartbeat(&poll(&node, &session).await.token, Some(json("7"))).await.unwrap();
    eventually("the eviction", async || (node.awake_executions() == 0).then_some(())).await;
    node.unregister(&session.worker_session_id).await.unwrap();
    assert_eq!(poll(&node, &register(&node, "v", &["work"]).await).await.last_heartbeat_details, Some(json("7")));
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn heartbeat_details_are_omitted_if_they_do_not_fit_beside_the_input() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    let document = DOCUMENT.replace("task: other}", "task: other, input: '${[input, input, input, input]}'}");
    deploy(&node, &document.replace("name: other", "name: other\ninput: {type: string}")).await;
    begin(&node, start("other", "x", &format!("{:?}", "x".repeat(524_000)))).await;
    let session = register(&node, "w", &["other"]).await;
    let mut task = poll(&node, &session).await;
    for (bytes, fits) in [(1_500_000, true), (2_097_000, false)] {
        node.task_heartbeat(&task.token, Some(json(&format!("{:?}", "x".repeat(bytes))))).await.unwrap();
        node.fail(Fail {
            token: task.token,
            error_code: "AGAIN".into(),
            retryable: true,
            error_message: String::new(),
            unknown: false,
            details: None,
            worker_session_id: None,
            free_slots: 0,
        })
        .await
        .unwrap();
        task = poll(&node, &session).await;
        assert_eq!(task.last_heartbeat_details.is_some(), fits);
    }
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn heartbeat_restores_a_session_with_all_its_contracts_after_a_restart() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    start_wide(&node, "x", 1, 1).await;
    let session = register(&node, "w", &["work", "other"]).await;
    let held = poll(&node, &session).await;
    // This deployment is a barrier: once it commits, the earlier registration is stored in the metadata group too.
    deploy(&node, "{name: later, version: 1.0.0, steps: [{id: a, compute: '1'}]}").await;
    close(node).await;
    let node = open(dir.path(), settings(1)).await;
    node.heartbeat(&session.worker_session_id, Some(std::slice::from_ref(&held.token))).await.unwrap();
    begin(&node, start("other", "y", "{}")).await;
    assert_eq!(poll(&node, &session).await.task_name, "other");
    complete(&node, &held, "1").await;
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn queue_summary_covers_all_shards_and_nodes() {
    let cluster = Cluster::start(3, settings(3)).await;
    let mut streams = Vec::new();
    for number in 1..=3 {
        start_wide(cluster.node(number), &format!("x{number}"), 2, 1).await;
        let stream = cluster.node(number).connect(worker("w", &["other"])).await.unwrap();
        stream.offer_slots(number as u32);
        streams.push(stream);
    }
    let queues = cluster.node(2).queues().await.unwrap().queues;
    let rows: Vec<_> =
        queues.iter().map(|queue| (&*queue.task_name, queue.backlog, queue.workers, queue.free_slots)).collect();
    assert_eq!(rows, [("other", 0, 3, 6), ("work", 6, 0, 0)]);
    assert_eq!(queues[0].oldest_age_ms, 0);
    eventually("an age", async || (cluster.node(2).queues().await.ok()?.queues[1].oldest_age_ms > 0).then_some(()))
        .await;
    cluster.end().await;
}
