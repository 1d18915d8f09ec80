//! Nodes whose disks fill up or whose clocks are wrong.

use std::time::Duration;

use orbit_actors::api::{BatchAction, Complete, ListExecutions, ResultAnswer, SendSignal, StartBatch};
use orbit_actors::disk::DiskLevel;
use orbit_actors::error::{Code, Error};
use serde_json::json as details;

use crate::support::nodes::{Cluster, leads};
use crate::support::{Node, begin, complete, deploy, eventually, json, poll, register, settings, start, within};

const WORK: &str = r#"
name: work
version: 1.0.0
signals: {go: {type: object}}
tasks: {work: {version: 1.0.0}}
steps: [{id: one, task: work, input: "${input}"}]
"#;

const NAP: &str = r#"
name: nap
version: 1.0.0
input: {type: object}
steps: [{id: rest, sleep: "${input.for}"}]
"#;

const QUICK: &str = r#"
name: quick
version: 1.0.0
steps: [{id: one, compute: "1"}]
"#;

fn ids(count: usize) -> Vec<String> {
    (0..count).map(|n| format!("x{n}")).collect()
}

fn is_disk(error: &Error) -> bool {
    error.code == Code::Overloaded && error.details.as_deref() == Some(&details!({ "reason": "DISK_FULL" }))
}

fn signal(id: &str, starts: bool) -> SendSignal {
    SendSignal {
        execution_id: id.to_owned(),
        signal: "go".to_owned(),
        payload: json("{}"),
        start: starts.then(|| start("work", id, "{}")),
        ..SendSignal::default()
    }
}

async fn led(cluster: &Cluster, wanted: [usize; 3]) {
    let look = async || {
        let leads = [1, 2, 3].map(|number| leads(cluster.node(number)));
        (leads == wanted).then_some(())
    };
    eventually("leaders where they belong", look).await;
}

#[tokio::test(start_paused = true)]
async fn node_with_a_full_disk_gives_up_leadership_and_starts_still_succeed() {
    let mut cluster = Cluster::start(3, settings(6)).await;
    deploy(cluster.node(1), WORK).await;
    cluster.disk(1, 91);
    // No start may be refused while the leaderships move. No start may get an unknown outcome either, not even one that
    // was still queued when the leader changed.
    for id in ids(60) {
        assert!(cluster.node(1).start(start("work", &id, "{}")).await.unwrap().created);
    }
    led(&cluster, [0, 3, 3]).await;
    assert!(begin(cluster.node(1), start("work", "one", "{}")).await);
    let told = async || {
        let nodes = cluster.node(3).nodes().await.unwrap();
        let condition = nodes[0].condition.clone()?;
        (condition.disk == "full" && condition.disk_used_ratio == 0.91).then_some(())
    };
    eventually("that the others know it", told).await;

    // The node with the full disk does not take over shards when another node stops.
    let address = cluster.address(3);
    cluster.stop(3).await;
    eventually("the other one leads all", async || (leads(cluster.node(2)) == 6).then_some(())).await;
    cluster.restart(3, &address).await;
    led(&cluster, [0, 3, 3]).await;

    cluster.disk(1, 89);
    assert!(begin(cluster.node(1), start("work", "two", "{}")).await);
    assert_eq!(leads(cluster.node(1)), 0, "a little room is not enough");
    cluster.disk(1, 50);
    led(&cluster, [2, 2, 2]).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn only_new_executions_are_refused_when_all_disks_are_full() {
    let cluster = Cluster::start(1, settings(2)).await;
    deploy(cluster.node(1), WORK).await;
    let session = register(cluster.node(1), "w", &["work"]).await;
    assert!(begin(cluster.node(1), start("work", "before", "{}")).await);
    cluster.disk(1, 92);
    let node = cluster.node(1);
    let full = async || (node.health().disk == DiskLevel::Full).then_some(());
    eventually("a look at the disk", full).await;
    let refused = node.start(start("work", "other", "{}")).await.unwrap_err();
    assert!(is_disk(&refused), "{refused}");
    assert!(is_disk(&node.signal(signal("other", true)).await.unwrap_err()));
    assert_eq!(node.show("other", None).await.unwrap_err().code, Code::NotFound);
    // Repeating the start of an existing execution still succeeds.
    assert!(!node.start(start("work", "before", "{}")).await.unwrap().created);
    assert_eq!(node.signal(signal("before", true)).await.unwrap().created, Some(false));
    let task = poll(node, &session).await;
    complete(node, &task, "1").await;
    assert_eq!(node.wait("before", Duration::from_secs(30)).await.unwrap().summary.status, "COMPLETED");
    node.delete("before").await.unwrap();
    cluster.disk(1, 10);
    eventually("room", async || cluster.node(1).start(start("work", "new", "{}")).await.ok()).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn problems_lists_every_execution_that_a_read_only_shard_holds() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, NAP).await;
    deploy(node, WORK).await;
    for (number, id) in ids(12).iter().enumerate() {
        assert!(begin(node, start(if number < 9 { "nap" } else { "work" }, id, r#"{"for":"20s"}"#)).await);
    }
    let stalled = async |count| {
        let problems = node.problems(ListExecutions::default().into(), None).await.unwrap();
        let group = problems.groups.iter().find(|group| group.kind == "stalled" && group.count == count)?;
        Some((group.at_least, problems.read_only_shards.clone()))
    };
    cluster.disk(1, 99);
    // The report says that it is partial before the stall timeout has passed.
    eventually("the warning", async || stalled(0).await.filter(|found| *found == (true, vec![0]))).await;
    // Time is paused, so this wait for the stall timeout costs nothing.
    assert_eq!(node.wait("x0", Duration::from_secs(100)).await.unwrap().summary.status, "RUNNING");
    eventually("all held executions", async || stalled(12).await).await;
    cluster.disk(1, 10);
    eventually("the end of the stalls", async || stalled(0).await.filter(|found| *found == (false, vec![]))).await;
    cluster.end().await;
}

fn result(token: String) -> Complete {
    Complete { token, output: json("1"), ..Complete::default() }
}

/// Resends a result while it is refused for lack of space, as a worker does.
async fn resend(node: Node, result: Complete) -> Result<ResultAnswer, Error> {
    loop {
        match node.complete(result.clone()).await {
            Err(error) if is_disk(&error) => {}
            answer => return answer,
        }
    }
}

/// Asserts that every node refuses the result with the `DISK_FULL` reason, whether or not it forwards it to the leader.
async fn refuses_on_every_node(cluster: &Cluster, result: Complete) {
    let refusals = futures::future::join_all([1, 2, 3].map(|number| cluster.node(number).complete(result.clone())));
    for refused in within(30, "refusals", refusals).await {
        assert!(refused.as_ref().is_err_and(is_disk), "{refused:?}");
    }
}

/// Asserts that single and batch deletes succeed.
async fn deletes(node: &Node) {
    node.delete("x0").await.unwrap();
    assert_eq!(node.show("x0", None).await.unwrap_err().code, Code::NotFound);
    let filter = ListExecutions { workflow: Some("quick".to_owned()), ..ListExecutions::default() };
    let purge = StartBatch { filter, action: BatchAction::Delete, dry_run: false };
    let batch = node.start_batch(purge).await.unwrap().batch_id.unwrap();
    let done = async || (node.batch(&batch).await.unwrap().done == 8).then_some(());
    eventually("a purge", done).await;
}

#[tokio::test(start_paused = true)]
async fn shards_on_nearly_exhausted_disks_accept_only_deletes_and_lose_nothing() {
    let cluster = Cluster::start(3, settings(3)).await;
    for source in [WORK, NAP, QUICK] {
        deploy(cluster.node(1), source).await;
    }
    let session = register(cluster.node(1), "w", &["work"]).await;
    for id in ["a", "b", "c"] {
        assert!(begin(cluster.node(1), start("work", id, "{}")).await);
    }
    let held = [poll(cluster.node(1), &session).await, poll(cluster.node(1), &session).await];
    for id in ids(9) {
        assert!(begin(cluster.node(1), start("quick", &id, "{}")).await);
        cluster.node(1).wait(&id, Duration::from_secs(30)).await.unwrap();
    }
    // Start a timer that comes due while the shards are read-only. Do it now, because full disks refuse starts.
    assert!(begin(cluster.node(3), start("nap", "sleeper", r#"{"for": "4s"}"#)).await);
    cluster.disk(1, 96);
    cluster.disk(2, 96);
    let read_only = async || {
        let all = (1..=3).all(|number| cluster.node(number).shards().iter().all(|shard| shard.read_only));
        all.then_some(())
    };
    eventually("shards that are read-only", read_only).await;
    // A result that is forwarded while the full nodes give up leadership would get `OUTCOME_UNKNOWN`.
    led(&cluster, [0, 0, 3]).await;

    let node = cluster.node(2);
    for refused in [
        node.signal(signal("c", false)).await.err(),
        node.cancel("c", "", false).await.err(),
        node.pause("c").await.err(),
        node.start(start("work", "new", "{}")).await.err(),
        node.deploy(QUICK, workflow::document::Format::Yaml).await.err(),
    ] {
        assert!(refused.as_ref().is_some_and(is_disk), "{refused:?}");
    }
    let at = |number: u64| cluster.node(number).clone();
    let results = held.clone().map(|task| tokio::spawn(resend(at(3), result(task.token))));
    // Deletes succeed although results are waiting.
    deletes(node).await;
    // The worker's tasks are not cancelled.
    let tokens = held.clone().map(|task| task.token);
    assert_eq!(at(1).heartbeat(&session.worker_session_id, Some(&tokens)).await.unwrap().cancel, [""; 0]);
    // The read-only shard does not dispatch the third task, and the poll still returns in time.
    let none = within(10, "an answer", at(1).poll(&session.worker_session_id, 1, Duration::from_millis(100))).await;
    assert_eq!(none.unwrap(), []);
    refuses_on_every_node(&cluster, result(held[0].token.clone())).await;
    // Sleep, because there is no event to await for a timer that must not fire.
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(node.show("sleeper", None).await.unwrap().summary.status, "RUNNING", "it was due a second ago");
    assert!(results.iter().all(|result| !result.is_finished()));

    cluster.disk(2, 91);
    for result in results {
        assert!(within(10, "a result", result).await.unwrap().unwrap().accepted);
    }
    let waited = within(10, "the timer", at(2).wait("sleeper", Duration::from_secs(60))).await.unwrap();
    assert_eq!(waited.summary.status, "COMPLETED");
    let task = poll(cluster.node(1), &session).await;
    complete(cluster.node(1), &task, "1").await;
    for id in ["a", "b", "c"] {
        let over = at(3).wait(id, Duration::from_secs(30)).await.unwrap();
        assert_eq!(over.summary.status, "COMPLETED", "{id}");
        assert!(!over.units.values().any(|unit| unit.redelivery), "{id}");
    }
    cluster.assert_equal().await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn node_with_a_wrong_clock_gives_up_leadership_until_it_is_corrected() {
    let cluster = Cluster::start(3, settings(6)).await;
    deploy(cluster.node(1), NAP).await;
    for hour in [3_600_000, -3_600_000] {
        cluster.clock(2, hour);
        led(&cluster, [3, 0, 3]).await;
        let off = cluster.node(2).health();
        assert!(off.clock_off && off.clock_ahead_us.unwrap().abs_diff(hour * 1000) < 500_000, "{off:?}");
        let others = [1, 3].map(|number| cluster.node(number).health());
        assert!(others.iter().all(|other| !other.clock_off && other.is_healthy()), "{others:?}");
        // The wrong clock does not affect timers.
        for id in ids(6).iter().map(|id| format!("{id}{hour}")) {
            let begun = tokio::time::Instant::now();
            assert!(begin(cluster.node(2), start("nap", &id, r#"{"for": "1s"}"#)).await);
            let over = within(10, "a nap", cluster.node(2).wait(&id, Duration::from_secs(60))).await.unwrap();
            assert_eq!(over.summary.status, "COMPLETED");
            assert!(begun.elapsed() >= Duration::from_millis(900), "it slept for {:?}", begun.elapsed());
        }
        cluster.clock(2, 0);
        led(&cluster, [2, 2, 2]).await;
    }
    cluster.end().await;
}

const LOOP: &str = "{name: loop, version: 1.0.0, signals: {go: {}}, steps: [{id: a, continue_as_new: {input: {}}}]}";

/// A node whose disk fills up to `percent` while the executions `a` and `b` continue as new without a wait.
async fn node_with_loops(percent: u64) -> Cluster {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, LOOP).await;
    for id in ["a", "b"] {
        begin(node, start("loop", id, "{}")).await;
    }
    cluster.disk(1, percent);
    for id in ["a", "b"] {
        eventually("a refusal", async || node.signal(signal(id, false)).await.err().filter(is_disk)).await;
    }
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_loop_waits_on_a_full_disk_and_can_be_paused_and_cancelled() {
    let cluster = node_with_loops(91).await;
    let node = cluster.node(1);
    let run = async || node.show("b", None).await.unwrap().summary.run;
    let held = run().await;
    assert_eq!(node.delete("b").await.unwrap_err().code, Code::ExecutionRunning);
    assert_eq!(node.pause("a").await.unwrap().summary.status, "PAUSED");
    node.resume("a").await.unwrap();
    assert_eq!(node.cancel("a", "", false).await.unwrap().summary.status, "CANCELLED");
    node.delete("a").await.unwrap();
    assert_eq!(run().await, held);
    cluster.disk(1, 10);
    eventually("further runs", async || (run().await > held).then_some(())).await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn endless_loop_can_be_force_cancelled_and_deleted_on_a_critical_disk() {
    let mut cluster = node_with_loops(96).await;
    let (node, address) = (cluster.node(1), cluster.address(1));
    assert_eq!(within(20, "a refusal", node.delete("a")).await.unwrap_err().code, Code::ExecutionRunning);
    assert_eq!(node.cancel("a", "", true).await.unwrap().summary.status, "CANCELLED");
    node.delete("a").await.unwrap();

    cluster.stop(1).await;
    cluster.restart(1, &address).await;
    let node = cluster.node(1);
    eventually("a read-only leader", async || (node.has_read_only_shards() && leads(node) == 1).then_some(())).await;
    for action in [BatchAction::Cancel { reason: String::new(), force: true }, BatchAction::Delete] {
        let filter = ListExecutions { workflow: Some("loop".to_owned()), ..ListExecutions::default() };
        let batch = node.start_batch(StartBatch { filter, action, dry_run: false }).await.unwrap().batch_id.unwrap();
        eventually("the batch", async || (node.batch(&batch).await.unwrap().done == 1).then_some(())).await;
    }
    assert_eq!(node.show("b", None).await.unwrap_err().code, Code::NotFound);
    cluster.assert_equal().await;
    cluster.end().await;
}
