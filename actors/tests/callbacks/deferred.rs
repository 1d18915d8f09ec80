//! Deferred tasks: they stay in flight without a worker, and a completion token ends them only once.

use orbit_actors::api::{Fail, Registered, Task};
use orbit_actors::error::Code;
use orbit_wire::api::{LimitSettings, SetLimitRequest};

use super::{JOB, node};
use crate::support::nodes::Cluster;
use crate::support::{
    Node, begin, close, deploy, end, events, eventually, json, open, poll, register, settings, start,
};

/// Starts a job, and returns its worker, its task and the completion token.
pub(super) async fn running_job(node: &Node) -> (Registered, Task, String) {
    let worker = register(node, "worker", &["work"]).await;
    begin(node, start("job", "a", "{}")).await;
    let task = poll(node, &worker).await;
    let token = node.completion_token(&task.token).await.unwrap();
    (worker, task, token)
}

pub(super) fn failure(token: &str) -> Fail {
    Fail {
        token: token.into(),
        error_code: "DECLINED".into(),
        error_message: String::new(),
        retryable: true,
        unknown: false,
        details: None,
        worker_session_id: None,
        free_slots: 0,
    }
}

async fn count(node: &Node, event: &str) -> usize {
    events(node, "a").await.iter().filter(|line| line.contains(event)).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_task_outlives_its_worker_and_a_restart() {
    let (home, node) = node().await;
    let (worker, task, token) = running_job(&node).await;
    assert!(node.defer(&task.token).await.unwrap().accepted);
    node.unregister(&worker.worker_session_id).await.unwrap();
    close(node).await;
    let node = open(home.path(), settings(4)).await;
    assert!(node.explain("a", None, |_| true).await.unwrap().message.contains("waiting for a callback"));
    node.unregister(&worker.worker_session_id).await.unwrap();
    for (output, reason) in [("1", None), ("1", None), ("2", Some("already used"))] {
        assert_eq!(node.complete_deferred(&token, json(output)).await.unwrap().reason.as_deref(), reason);
    }
    assert_eq!((end(&node, "a").await, count(&node, "Uncertain").await), ("COMPLETED", 0));
    node.delete("a").await.unwrap();
    assert_eq!(node.complete_deferred(&token, json("1")).await.unwrap_err().code, Code::NotFound);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn callback_may_precede_the_deferral() {
    let (_home, node) = node().await;
    let (_, task, token) = running_job(&node).await;
    assert!(node.complete_deferred(&token, json("1")).await.unwrap().accepted);
    assert!(node.defer(&task.token).await.unwrap().accepted);
    assert_eq!(node.completion_token(&task.token).await.unwrap_err().code, Code::NotFound);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn redelivery_keeps_the_token_and_a_retry_gets_another() {
    let (_home, node) = node().await;
    let (lost, first, token) = running_job(&node).await;
    node.unregister(&lost.worker_session_id).await.unwrap();
    eventually("the requeue", async || (count(&node, "Uncertain").await == 1).then_some(())).await;
    assert!(!node.defer(&first.token).await.unwrap().accepted);
    assert_eq!(node.fail_deferred(failure(&token)).await.unwrap_err().code, Code::Overloaded);
    assert_eq!(node.complete_deferred(&token, json("[]")).await.unwrap_err().code, Code::Overloaded);
    let worker = register(&node, "other", &["work"]).await;
    assert_eq!(node.completion_token(&poll(&node, &worker).await.token).await.unwrap(), token);
    assert!(node.fail_deferred(failure(&token)).await.unwrap().accepted);

    let retry = poll(&node, &worker).await;
    let before = events(&node, "a").await;
    assert!(node.fail_deferred(failure(&token)).await.unwrap().accepted);
    assert!(!node.complete_deferred(&token, json("1")).await.unwrap().accepted);
    assert_eq!(events(&node, "a").await, before);
    assert_eq!(node.defer(&retry.token).await.unwrap_err().code, Code::InvalidRequest);
    assert_ne!(node.completion_token(&retry.token).await.unwrap(), token);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_task_holds_its_permit_until_it_ends() {
    let (_home, node) = node().await;
    let settings = Some(LimitSettings { task: Some("work".into()), concurrency: Some(1), ..Default::default() });
    node.set_limit(&SetLimitRequest { name: "one".into(), settings, ..Default::default() }).await.unwrap();
    let (worker, task, token) = running_job(&node).await;
    node.defer(&task.token).await.unwrap();
    begin(&node, start("job", "b", "{}")).await;
    let has_waiter = async || node.limits().await.unwrap().limits.pop()?.usage.filter(|usage| usage.waiting == 1);
    eventually("a waiter", has_waiter).await;
    node.cancel("a", "", true).await.unwrap();
    assert_eq!(poll(&node, &worker).await.execution_id, "b");
    assert_eq!(node.complete_deferred(&token, json("1")).await.unwrap().reason.unwrap(), "too late");
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn token_with_another_secret_is_unknown() {
    let (_home, node) = node().await;
    let (_, task, mut token) = running_job(&node).await;
    token.replace_range(30..31, if &token[30..31] == "A" { "B" } else { "A" });
    for token in [&token, &task.token, ""] {
        assert_eq!(node.complete_deferred(token, json("1")).await.unwrap_err().code, Code::NotFound);
    }
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn worker_that_was_lost_during_a_pause_cannot_defer() {
    let (_home, node) = node().await;
    let (lost, task, _) = running_job(&node).await;
    node.pause("a").await.unwrap();
    node.unregister(&lost.worker_session_id).await.unwrap();
    assert_eq!(node.defer(&task.token).await.unwrap().reason.unwrap(), "too late");
    node.resume("a").await.unwrap();
    assert!(poll(&node, &register(&node, "other", &["work"]).await).await.redelivery);
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn lagging_node_recognizes_a_valid_completion_token() {
    let cluster = Cluster::start(3, settings(1)).await;
    deploy(cluster.node(1), JOB).await;
    (1..=2).for_each(|other| cluster.wires.cut(3, other));
    eventually("the leaders", async || cluster.node(1).webhooks().await.ok()).await;
    eventually("the leaders", async || cluster.node(1).count(Default::default()).await.ok()).await;
    let (_, _, token) = running_job(cluster.node(1)).await;
    let complete = async || cluster.node(3).complete_deferred(&token, json("1")).await.map_err(|error| error.code);
    assert_eq!(complete().await.unwrap_err(), Code::NoLeader);
    cluster.wires.heal();
    let retry = async || complete().await.inspect_err(|code| assert_ne!(*code, Code::NotFound)).ok();
    assert!(eventually("the completion", retry).await.accepted);
    cluster.end().await;
}
