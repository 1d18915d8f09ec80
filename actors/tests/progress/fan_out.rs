//! A pause, a resume and a forced cancel of more tasks and timers than one commit holds.

use std::collections::BTreeSet;
use std::time::Duration;

use orbit_wire::api::{LimitSettings, SetLimitRequest};

use super::{cluster, findings, restart, scaled};
use crate::support::nodes::Cluster;
use crate::support::{Node, begin, complete, deploy, end, events, eventually, poll, register, retry, settings, start};

const ELEMENTS: usize = 600;
const COMMIT_BYTES: usize = 20_000;
const ID: &str = concat!(
    "a-long-id-makes-every-row-larger-0123456789012345678901234567890123456789012345678901234567890123456",
    "01234567890123456789012345678901234567890123456789012345678901234567890123456789"
);

async fn limit(node: &Node, concurrency: Option<u32>) {
    let settings = Some(LimitSettings { task: Some("work".into()), concurrency, ..Default::default() });
    node.set_limit(&SetLimitRequest { name: "few".into(), settings, ..Default::default() }).await.unwrap();
}

/// Starts an execution in which each element has a queued task and a timer.
async fn wide(format: u32, concurrency: Option<u32>) -> Cluster {
    let mut settings = settings(1);
    settings.knows.format = format;
    let mut cluster = cluster(1, settings, Default::default()).await;
    let node = cluster.node(1);
    if concurrency.is_some() {
        limit(node, concurrency).await;
    }
    let each = |id, body| format!("{{id: {id}, for: {{each: range({ELEMENTS})}}, {body}}}");
    let steps = [each("tasks", "task: work"), each("naps", "steps: [{id: nap, sleep: 1d}]")].join(", ");
    deploy(node, &format!("{{name: wide, version: 1.0.0, tasks: {{work: {{version: 1.0.0}}}}, steps: [{steps}]}}"))
        .await;
    begin(node, start("wide", ID, "{}")).await;
    let timers = async || events(node, ID).await.iter().filter(|line| line.starts_with("TimerStarted")).count();
    eventually("all timers", async || (timers().await == ELEMENTS).then_some(())).await;
    restart(&mut cluster, scaled(COMMIT_BYTES)).await;
    cluster
}

/// Checks the data and replaces the leader, while the rows of the last request are still being written.
async fn interrupt(cluster: &mut Cluster) {
    assert_eq!(cluster.node(1).check().unwrap(), [""; 0]);
    restart(cluster, scaled(COMMIT_BYTES)).await;
}

/// A deleted execution must leave no queue, timer or permit rows.
async fn delete(node: &Node) {
    assert_eq!(end(node, ID).await, "CANCELLED");
    eventually("the deletion", async || node.delete(ID).await.ok()).await;
    assert_eq!(findings(node).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn paused_tasks_wait_and_each_runs_once_after_the_resume() {
    for concurrency in [None, Some(50)] {
        let mut cluster = wide(5, concurrency).await;
        retry("a pause", || cluster.node(1).pause(ID)).await.unwrap();
        interrupt(&mut cluster).await;
        let node = cluster.node(1);
        let session = register(node, "early", &["work"]).await.worker_session_id;
        assert!(node.poll(&session, 1, Duration::from_millis(200)).await.unwrap().is_empty());
        node.unregister(&session).await.unwrap();
        retry("a resume", || node.resume(ID)).await.unwrap();
        interrupt(&mut cluster).await;
        let (node, mut steps) = (cluster.node(1), BTreeSet::new());
        let session = register(node, "w", &["work"]).await;
        while steps.len() < ELEMENTS {
            let task = poll(node, &session).await;
            complete(node, &task, "1").await;
            assert!(steps.insert(task.step_id));
        }
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn forced_cancel_removes_all_rows_even_if_it_overtakes_a_pause() {
    for (concurrency, pauses) in [(None, false), (None, true), (Some(50), false)] {
        let mut cluster = wide(5, concurrency).await;
        if pauses {
            retry("a pause", || cluster.node(1).pause(ID)).await.unwrap();
        }
        retry("a cancel", || cluster.node(1).cancel(ID, "", true)).await.unwrap();
        interrupt(&mut cluster).await;
        // The pause waits behind the remaining rows, so the state is then compared with the history.
        retry("a pause", || cluster.node(1).pause(ID)).await.unwrap_err();
        assert_eq!(findings(cluster.node(1)).await, [""; 0]);
        delete(cluster.node(1)).await;
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn forced_cancel_ends_all_dispatches() {
    let cluster = wide(5, None).await;
    let node = cluster.node(1);
    let session = register(node, "w", &["work"]).await;
    for _ in 0..ELEMENTS {
        poll(node, &session).await;
    }
    retry("a cancel", || node.cancel(ID, "", true)).await.unwrap();
    delete(node).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn older_format_refuses_the_requests_and_changes_nothing() {
    let cluster = wide(4, None).await;
    let node = cluster.node(1);
    for refused in [retry("a pause", || node.pause(ID)).await, retry("a cancel", || node.cancel(ID, "", true)).await] {
        let refusal = refused.unwrap_err().to_string();
        assert!(refusal.starts_with("PAYLOAD_TOO_LARGE") && refusal.contains("cluster raise"), "{refusal}");
    }
    assert_eq!(node.show(ID, None).await.unwrap().summary.status, "RUNNING");
    cluster.end().await;
}

/// The first leader queues tasks without claims. The second finds that they must wait.
#[tokio::test(start_paused = true)]
async fn repeated_resume_withdraws_the_tasks_that_now_wait_for_a_permit() {
    let mut cluster = wide(5, None).await;
    retry("a pause", || cluster.node(1).pause(ID)).await.unwrap();
    retry("a resume", || cluster.node(1).resume(ID)).await.unwrap();
    limit(cluster.node(1), Some(0)).await;
    interrupt(&mut cluster).await;
    // This request waits behind the remaining rows.
    retry("a resume", || cluster.node(1).resume(ID)).await.unwrap();
    assert_eq!(findings(cluster.node(1)).await, [""; 0]);
    cluster.end().await;
}
