//! An execution that cannot commit is reported, and holds up no other.

use orbit_actors::api::Complete;
use orbit_actors::engine::Settings;
use orbit_actors::internal::ProgressOptions;
use orbit_actors::recovery::Recovery;
use orbit_raft::state_store::key::slot_of;
use orbit_wire::api::CreateScheduleRequest;
use uuid::Uuid;

use super::{cluster, findings, impatient, output, problem, restart, scaled, signal};
use crate::support::nodes::Cluster;
use crate::support::{
    Node, active, begin, close, complete, deploy, end, eventually, json, open, poll, register, settings, start,
};

const WORKFLOWS: &str = r#"
name: receiver
version: 1.0.0
signals: {item: {}, go: {}}
steps:
  - {id: all, await: {signal: item, until: last.payload.n == 0}}
  - {id: go, when: has(input.faulty), await: {signal: go}}
  - {id: large, after: [go], when: has(input.faulty), compute: range(10000)}
result: "${steps.all.output.map(item, item.n)}"
---
name: sender
version: 1.0.0
steps: [{id: send, signal: {execution: "${input.to}", name: item, payload: {n: "${input.n}"}}}]
---
name: job
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: work, task: work}]
---
name: parent
version: 1.0.0
steps: [{id: child, workflow: {name: tagged, version: 1.0.0}, input: "${input}"}]
---
name: family
version: 1.0.0
steps: [{id: all, for: {each: range(100)}, workflow: {name: nap, version: 1.0.0}}]
---
name: tagged
version: 1.0.0
attributes: {tag: {type: string, value: input.text + input.text + input.text}}
steps: [{id: one, compute: "1"}]
---
name: nap
version: 1.0.0
signals: {go: {}}
steps:
  - {id: go, await: {signal: go}}
  - {id: naps, after: [go], steps: [{id: nap, sleep: 200ms}], repeat: {until: iteration == 1000}}
"#;

async fn send(node: &Node, to: &str, number: u32) -> String {
    let id = format!("sender-{number}");
    begin(node, start("sender", &id, &format!(r#"{{"to":"{to}","n":{number}}}"#))).await;
    id
}

/// Leaves two messages for `faulty` in the outbox, which two for the returned execution have overtaken.
async fn overtaken(nodes: u64) -> (Cluster, String) {
    let cluster = cluster(nodes, settings(1), impatient(scaled(20_000))).await;
    let node = cluster.node(nodes);
    let other = (0..).map(|n| format!("other-{n}")).find(|id| slot_of(id.as_bytes()) == slot_of(b"faulty")).unwrap();
    deploy(node, WORKFLOWS).await;
    begin(node, start("receiver", "faulty", r#"{"faulty":true}"#)).await;
    begin(node, start("receiver", &other, "{}")).await;
    end(node, &send(node, "faulty", 1).await).await;
    signal(node, "faulty", "go", 0, 0).await;
    problem(node, "faulty", "internal_error").await;
    for (blocked, free) in [(2, 3), (4, 5)] {
        send(node, "faulty", blocked).await;
        assert_eq!(end(node, &send(node, &other, free).await).await, "COMPLETED");
    }
    (cluster, other)
}

async fn assert_all_arrive_once(node: &Node, other: &str) {
    assert_eq!(end(node, "sender-4").await, "COMPLETED");
    for (id, received) in [("faulty", "[1,2,4,0]"), (other, "[3,5,0]")] {
        signal(node, id, "item", 0, 0).await;
        assert_eq!(output(node, id).await, received);
    }
    assert_eq!(findings(node).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn quorum_recovery_keeps_overtaken_messages() {
    let (mut cluster, other) = overtaken(1).await;
    cluster.stop(1).await;
    Recovery::prepare(&cluster.path(1), Uuid::from_u128(7)).await.unwrap().commit().unwrap();
    let node = open(&cluster.path(1), Settings { node_name: "n1".to_owned(), ..settings(1) }).await;
    assert_all_arrive_once(&node, &other).await;
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn receiver_that_cannot_commit_is_reported_and_overtaken_and_later_gets_each_message_once() {
    let (mut cluster, other) = overtaken(3).await;
    for node in (1..=3).map(|number| cluster.node(number)) {
        assert_eq!(
            problem(node, "sender-2", "stalled").await,
            "No progress: its message to faulty cannot be delivered"
        );
        let found = eventually("two findings", async || Some(findings(node).await).filter(|all| all.len() == 2)).await;
        assert!(found[0].starts_with("cause faulty: its next event cannot be committed"), "{found:?}");
        assert!(found[1].starts_with("cause sender-2: "), "{found:?}");
    }

    restart(&mut cluster, ProgressOptions::default()).await;
    let node = cluster.node(1);
    assert_all_arrive_once(node, &other).await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn child_whose_start_cannot_be_committed_fails_its_step() {
    let cluster = cluster(1, settings(1), scaled(20_000)).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    begin(node, start("parent", "e", &format!(r#"{{"text":"{}"}}"#, "x".repeat(5_000)))).await;
    assert_eq!(end(node, "e").await, "FAILED");
    assert_eq!(node.show("e", None).await.unwrap().error.unwrap().code, "PAYLOAD_TOO_LARGE");
    assert_eq!(node.broken_executions(), 0);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn overdue_timer_and_refused_result_are_reported_until_their_cause_is_gone() {
    let progress = ProgressOptions { stall_timeout: std::time::Duration::from_secs(3), ..ProgressOptions::default() };
    let cluster = cluster(1, settings(1), progress).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    begin(node, start("job", "job", "{}")).await;
    begin(node, start("nap", "nap", "{}")).await;
    let task = poll(node, &register(node, "w", &["work"]).await).await;
    signal(node, "nap", "go", 0, 0).await;
    cluster.disk(1, 99);
    let message = problem(node, "nap", "stalled").await;
    assert!(
        message.starts_with("No progress: the timer of naps") && message.ends_with("the disk is full"),
        "{message}"
    );
    assert!(node.explain("nap", None, |_| true).await.unwrap().message.starts_with("The execution is stalled"));
    let result = Complete { token: task.token.clone(), output: json("1"), ..Complete::default() };
    let resend = async { while node.complete(result.clone()).await.is_err() {} };
    let message = tokio::select! {
        () = resend => panic!("the result was accepted"),
        message = problem(node, "job", "stalled") => message,
    };
    assert!(message.contains("result is refused repeatedly: the disks"), "{message}");

    cluster.disk(1, 0);
    eventually("a writable shard", async || node.resume("job").await.ok()).await;
    complete(node, &task, "1").await;
    eventually("no finding", async || findings(node).await.is_empty().then_some(())).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn cancel_reaches_more_children_than_one_commit_can_stop_also_across_a_restart() {
    let mut cluster = cluster(1, settings(1), ProgressOptions::default()).await;
    deploy(cluster.node(1), WORKFLOWS).await;
    let ids = [false, true].map(|force| (format!("{force:->100}"), force));
    for (id, _) in &ids {
        begin(cluster.node(1), start("family", id, "{}")).await;
    }
    active(cluster.node(1), 202).await;
    restart(&mut cluster, scaled(5_000)).await;
    for (id, force) in &ids {
        cluster.node(1).cancel(id, "", *force).await.unwrap();
    }
    restart(&mut cluster, scaled(5_000)).await;
    assert_eq!(end(cluster.node(1), &ids[0].0).await, "CANCELLED");
    active(cluster.node(1), 0).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn overdue_schedule_is_reported_until_it_fires() {
    let cluster = cluster(1, settings(1), impatient(ProgressOptions::default())).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    let (schedule_id, workflow, interval) = ("s".to_owned(), "job".to_owned(), Some("5s".to_owned()));
    let schedule = CreateScheduleRequest { schedule_id, workflow, interval, ..Default::default() };
    node.create_schedule(schedule, &|_| true).await.unwrap();
    cluster.disk(1, 92);
    tokio::time::sleep(std::time::Duration::from_secs(10)).await;
    assert_eq!(findings(node).await, ["cause schedule/s: its next occurrence is overdue, and the disk is full"]);
    cluster.disk(1, 0);
    eventually("no finding", async || findings(node).await.is_empty().then_some(())).await;
    cluster.end().await;
}
