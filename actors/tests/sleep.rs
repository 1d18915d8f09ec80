//! Sleeping executions, their eviction from memory, timers and continue-as-new.

use orbit_actors::api::ListExecutions;
use orbit_actors::engine::Settings;
use orbit_actors::error::Code;

use crate::support::nodes::Cluster;
use crate::support::{
    Node, active, close, complete, deploy, end, events, open, poll, register, settings, start, within,
};

const NAP: &str = r#"
name: nap
version: 1.0.0
steps:
  - id: rest
    sleep: "${input.ms}ms"
"#;

const LAPS: &str = r#"
name: laps
version: 1.0.0
tasks:
  run: {version: 1.0.0}
steps:
  - id: lap
    task: run
    input: {left: "${input.left}"}
  - id: again
    after: [lap]
    when: input.left > 1
    continue_as_new: {input: {left: "${input.left - 1}"}}
"#;

/// Waits until no execution is in memory.
async fn all_asleep(node: &Node) {
    let asleep = async {
        while node.awake_executions() > 0 {
            tokio::task::yield_now().await;
        }
    };
    within(20, "falling asleep", asleep).await;
}

#[tokio::test(start_paused = true)]
async fn sleeping_execution_is_evicted_and_wakes_on_time() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(4)).await;
    deploy(&node, NAP).await;
    for n in 0..50 {
        node.start(start("nap", &format!("nap-{n}"), r#"{"ms": 1500}"#)).await.unwrap();
    }
    all_asleep(&node).await;
    active(&node, 50).await;
    for n in 0..50 {
        let id = format!("nap-{n}");
        assert_eq!(end(&node, &id).await, "COMPLETED");
        let page = node.history(&id, None, 1, 100).await.unwrap();
        let at = |name: &str| page.events.iter().find(|event| event.event.name() == name).unwrap().timestamp_ms;
        assert!(at("TimerFired") >= at("TimerStarted") + 1_500, "{:?}", events(&node, &id).await);
    }
    active(&node, 0).await;
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn timer_that_came_due_during_downtime_fires_after_the_restart() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(4)).await;
    deploy(&node, NAP).await;
    node.start(start("nap", "a", r#"{"ms": 50}"#)).await.unwrap();
    node.start(start("nap", "b", r#"{"ms": 3600000}"#)).await.unwrap();
    close(node).await;
    let node = open(dir.path(), settings(4)).await;
    assert_eq!(end(&node, "a").await, "COMPLETED");
    assert_eq!(node.show("b", None).await.unwrap().waiting_for, ["rest WAITING"]);
    node.cancel("b", "enough", false).await.unwrap();
    assert_eq!(end(&node, "b").await, "CANCELLED");
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_reach_the_right_run_after_continue_as_new() {
    let dir = tempfile::tempdir().unwrap();
    // No execution stays in memory, so every request loads it from its rows.
    let node = open(dir.path(), Settings { alive_max: 0, ..settings(4) }).await;
    deploy(&node, LAPS).await;
    let session = register(&node, "w", &["run"]).await;
    node.start(start("laps", "a", r#"{"left": 3}"#)).await.unwrap();
    let mut first = None;
    for lap in 1..=3 {
        let task = poll(&node, &session).await;
        assert_eq!(task.run, lap);
        complete(&node, &task, "{}").await;
        first.get_or_insert(task);
    }
    assert_eq!(end(&node, "a").await, "COMPLETED");
    let runs: Vec<_> =
        node.runs_page("a", 1, usize::MAX).await.unwrap().runs.into_iter().map(|run| (run.run, run.status)).collect();
    assert_eq!(runs, [(1, "CONTINUED"), (2, "CONTINUED"), (3, "COMPLETED")]);
    // A repeated result for a finished run gets its original response.
    complete(&node, &first.unwrap(), "{}").await;
    let again = node.start(start("laps", "a", r#"{"left": 3}"#)).await.unwrap();
    assert_eq!((again.created, again.run), (false, 3));
    assert_eq!(node.history("a", Some(4), 1, 10).await.unwrap_err().code, Code::NotFound);
    assert_eq!(node.list(ListExecutions { limit: 10, ..ListExecutions::default() }).await.unwrap().executions.len(), 1);
    close(node).await;
}

/// The stack would overflow if each run began inside the call that ends the previous one.
#[tokio::test(flavor = "multi_thread")]
async fn thousand_runs_without_a_wait_do_not_overflow_the_stack() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    let hurry = r#"
name: hurry
version: 1.0.0
steps:
  - id: again
    when: input.left > 0
    continue_as_new: {input: {left: "${input.left - 1}"}}
"#;
    deploy(&node, hurry).await;
    node.start(start("hurry", "a", r#"{"left": 1000}"#)).await.unwrap();
    assert_eq!(end(&node, "a").await, "COMPLETED");
    let unpaged = node.all_runs("a").await.unwrap();
    assert_eq!(unpaged.len(), 1_001);
    for (from, first, count, next) in
        [(0, Some(1), 600, Some(601)), (601, Some(601), 401, None), (1_002, None, 0, None)]
    {
        let page = node.runs_page("a", from, 600).await.unwrap();
        assert_eq!((page.runs.first().map(|run| run.run), page.runs.len(), page.next), (first, count, next));
    }
    assert_eq!(node.runs_page("b", 0, 600).await.unwrap_err().code, Code::NotFound);
    active(&node, 0).await;
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn an_execution_that_never_waits_can_be_paused() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    let again = "{id: again, continue_as_new: {input: {}}}";
    let skips = "{id: each, for: {each: 'range(1500)', as: n}, steps: [{id: skipped, when: 'false', sleep: 1s}]}";
    // Each run of the `long` workflow takes several commits.
    let long = format!("{skips}, {}", again.replace("id: again", "id: again, after: [each]"));
    for (name, steps) in [("short", again), ("long", &long)] {
        deploy(&node, &format!("{{name: {name}, version: 1.0.0, steps: [{steps}]}}")).await;
        node.start(start(name, name, "{}")).await.unwrap();
        let first = within(20, "a pause", node.pause(name)).await.unwrap().summary;
        assert_eq!(first.status, "PAUSED");
        assert_eq!(node.check_cluster(None).await.unwrap().findings_total, 0);
        assert_eq!(node.show(name, None).await.unwrap().summary.run, first.run);
        node.resume(name).await.unwrap();
        let second = within(20, "a pause", node.pause(name)).await.unwrap().summary;
        assert!(second.status == "PAUSED" && second.run > first.run, "{second:?}");
        node.cancel(name, "", false).await.unwrap();
        assert_eq!(end(&node, name).await, "CANCELLED");
    }
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_heartbeat_timeout_restarts_after_the_machine_has_slept() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, &LAPS.replace("    task: run\n", "    task: run\n    heartbeat_timeout: 10m\n")).await;
    deploy(node, NAP).await;
    node.start(start("laps", "a", r#"{"left": 1}"#)).await.unwrap();
    let task = poll(node, &register(node, "w", &["run"]).await).await;
    cluster.suspend(1, 3_600_000);
    // Wait for later timers to fire, which shows that the shard has checked its timeouts since the clock jump.
    for id in ["b", "c"] {
        node.start(start("nap", id, r#"{"ms": 1}"#)).await.unwrap();
        end(node, id).await;
    }
    assert!(node.task_heartbeat(&task.token, None).await.unwrap().accepted, "{:?}", events(node, "a").await);
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_list_is_paged_over_all_shards_newest_first() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, NAP).await;
    for n in 0..40 {
        let ms = if n % 4 == 0 { 1 } else { 3_600_000 };
        node.start(start("nap", &format!("nap-{n}"), &format!("{{\"ms\": {ms}}}"))).await.unwrap();
    }
    for n in (0..40).step_by(4) {
        assert_eq!(end(&node, &format!("nap-{n}")).await, "COMPLETED");
    }
    let running = ListExecutions { status: Some("RUNNING"), limit: 7, ..ListExecutions::default() };
    assert_eq!(node.count(running.clone()).await.unwrap(), (30, false));
    let (mut found, mut cursor) = (Vec::new(), None);
    loop {
        let page = node.list(ListExecutions { cursor: cursor.take(), ..running.clone() }).await.unwrap();
        assert!(page.executions.len() <= 7);
        found.extend(page.executions.into_iter().map(|one| (one.created_at_ms, one.execution_id)));
        match page.next_cursor {
            Some(next) => cursor = Some(next),
            None => break,
        }
    }
    assert_eq!(found.len(), 30);
    assert!(found.windows(2).all(|pair| pair[0].0 >= pair[1].0), "newest first");
    close(node).await;
}
