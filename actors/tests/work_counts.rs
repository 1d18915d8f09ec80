//! The reads, writes, tasks and commits that common operations cost. They are counted only while the clock is paused.

use std::time::Duration;

use orbit_actors::api::{Delivery, Fail, ListExecutions, Task};
use orbit_actors::engine::{Connection, Settings, UpgradeMode};
use orbit_actors::format::knows;
use orbit_actors::internal::{ExecutionQuery, ProblemFilter};
use orbit_raft::SupportedFormats;
use orbit_wire::api::CreateScheduleRequest;
use tokio::time::sleep;

use crate::support::counting::count;
use crate::support::nodes::{Cluster, leads};
use crate::support::{
    Node, begin, close, complete, deploy, eventually, is_paused, json, open, poll, register, settings, start, within,
    worker,
};

const WORKFLOWS: &str = r#"
name: three
version: 1.0.0
attributes: {kind: {type: string, value: "'order'"}}
tasks: {work: {version: 1.0.0}}
steps: [{id: a, task: work}, {id: b, after: [a], task: work}, {id: c, after: [b], task: work}]
---
name: sleeper
version: 1.0.0
steps: [{id: nap, sleep: 1d}]
---
name: flaky
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps:
  - {id: a, task: work, retry: {max_attempts: 2, initial_delay: 1h, max_delay: 1h}}
  - {id: nap, after: [a], sleep: 1d}
---
name: instant
version: 1.0.0
steps: [{id: a, compute: "1"}]
"#;
const MINUTE: Duration = Duration::from_secs(60);

async fn connect(node: &Node) -> Connection {
    let stream = node.connect(worker("w", &["work"])).await.unwrap();
    stream.offer_slots(100);
    stream
}

async fn next_task(stream: &mut Connection) -> Task {
    loop {
        if let Delivery::Task(task) = within(20, "a task", stream.deliveries.recv()).await.unwrap() {
            stream.received(std::slice::from_ref(&task.token));
            return *task;
        }
    }
}

async fn fail(node: &Node, task: Task, retryable: bool) {
    let failure = Fail {
        token: task.token,
        error_code: "NO".into(),
        error_message: "declined".into(),
        retryable,
        unknown: false,
        details: Some(json("[1]")),
        worker_session_id: None,
        free_slots: 0,
    };
    assert!(node.fail(failure).await.unwrap().accepted);
}

/// Starts an execution of three tasks, serves them and waits for its end.
async fn run_three(node: &Node, stream: &mut Connection, id: &str) {
    begin(node, start("three", id, "{}")).await;
    let serve = async {
        for _ in 0..3 {
            complete(node, &next_task(stream).await, "1").await;
        }
    };
    assert_eq!(tokio::join!(node.wait(id, MINUTE), serve).0.unwrap().summary.status, "COMPLETED");
}

/// The length of all shards' logs.
fn entries(node: &Node) -> u64 {
    node.replicas().into_iter().filter(|(group, _)| *group > 0).filter_map(|(_, replica)| replica.last_index).sum()
}

fn member(cluster: &Cluster, led_shards: usize) -> &Node {
    cluster.nodes.values().map(|member| &member.engine).find(|node| leads(node) == led_shards).unwrap()
}

#[tokio::test(start_paused = true)]
async fn execution_of_three_tasks_stays_within_its_counts() {
    let cluster = Cluster::start(1, settings(1)).await;
    deploy(cluster.node(1), WORKFLOWS).await;
    let mut stream = connect(cluster.node(1)).await;
    run_three(cluster.node(1), &mut stream, "first").await;
    let work = count(run_three(cluster.node(1), &mut stream, "counted")).await;
    let is_within = work.gets <= 13 && work.scans == 0 && work.puts + work.deletes <= 53 && work.tasks <= 5;
    assert!(is_within && work.allocations <= 1_400 || !is_paused(), "{work:?}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_short_backlog_stays_in_memory() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    let session = register(node, "w", &["work"]).await;
    let run = async |id: &str| {
        begin(node, start("three", id, "{}")).await;
        for _ in 0..3 {
            sleep(Duration::from_millis(5)).await;
            complete(node, &poll(node, &session).await, "1").await;
        }
    };
    run("first").await;
    let work = count(run("counted")).await;
    assert!(work.gets <= 16 || !is_paused(), "{work:?}");

    begin_many(node, "three", 300).await;
    assert!(node.awake_executions() <= 100, "{}", node.awake_executions());
    eventually("eviction", async || (node.awake_executions() == 0).then_some(())).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn replication_stays_within_its_counts() {
    let cluster = Cluster::start(3, settings(1)).await;
    let leader = member(&cluster, 1);
    deploy(leader, WORKFLOWS).await;
    let mut stream = connect(leader).await;
    run_three(leader, &mut stream, "first").await;
    let work = count(async {
        for number in 0..20 {
            run_three(leader, &mut stream, &format!("e{number}")).await;
        }
    });
    let work = work.await;
    assert!(work.appends <= 160 && work.messages <= 200 || !is_paused(), "{work:?}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn due_timers_stay_within_their_counts() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, "{name: nap, version: 1.0.0, steps: [{id: nap, sleep: 2m}]}").await;
    futures::future::join_all((0..200).map(|number| begin(node, start("nap", &format!("e{number}"), "{}")))).await;
    sleep(2 * MINUTE - Duration::from_secs(2)).await;
    let work = count(sleep(Duration::from_secs(3))).await;
    assert_eq!(node.wait("e199", MINUTE).await.unwrap().summary.status, "COMPLETED");
    assert!((200..=1_100).contains(&work.gets) && work.scans <= 250 || !is_paused(), "{work:?}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn expiry_stays_within_its_counts() {
    let cluster = Cluster::start(1, Settings { retention: MINUTE, ..settings(1) }).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    run_three(node, &mut connect(node).await, "expired").await;
    let work = count(sleep(2 * MINUTE)).await;
    assert!(node.show("expired", None).await.is_err());
    assert!(work.deletes <= 29 || !is_paused(), "{work:?}");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn start_through_a_follower_commits_its_first_dispatch() {
    let cluster = Cluster::start(3, settings(1)).await;
    let (follower, leader) = (member(&cluster, 0), member(&cluster, 1));
    deploy(follower, WORKFLOWS).await;
    let mut stream = connect(follower).await;
    run_three(follower, &mut stream, "first").await;
    let before = entries(leader);
    run_three(follower, &mut stream, "counted").await;
    assert!(entries(leader) - before == 4 || !is_paused(), "{} entries", entries(leader) - before);

    // A worker on the leader needs no calls between nodes, so it gets all tasks.
    let mut local = leader.connect(worker("local", &["work"])).await.unwrap();
    local.offer_slots(100);
    for id in ["a", "b", "c"] {
        run_three(follower, &mut local, id).await;
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn refused_start_delivers_the_task_that_took_its_slot() {
    let cluster = Cluster::start(3, settings(1)).await;
    let (follower, leader) = (member(&cluster, 0), member(&cluster, 1));
    deploy(follower, WORKFLOWS).await;
    begin(follower, start("sleeper", "taken", "{}")).await;
    let mut stream = connect(follower).await;
    // Let the other start fall on each moment of the refused one.
    for turns in 0..40 {
        let other = async {
            for _ in 0..turns {
                tokio::task::yield_now().await;
            }
            begin(leader, start("three", &format!("other-{turns}"), "{}")).await
        };
        let (refused, _) = tokio::join!(follower.start(start("three", "taken", "{}")), other);
        assert!(refused.is_err() && !next_task(&mut stream).await.redelivery);
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn wait_returns_the_stored_state_without_reading_it() {
    let cluster = Cluster::start(3, settings(1)).await;
    let (leader, large) = (member(&cluster, 1), format!(r#"{{"text": "{}"}}"#, "x".repeat(2_000)));
    deploy(leader, WORKFLOWS).await;
    let mut stream = connect(leader).await;
    // Time passes between nodes, so a periodic scan can fall into one of the waits.
    let mut fewest_scans = [u64::MAX; 2];
    for (role, ending) in [0, 1].into_iter().flat_map(|role| ["complete", "fail", "cancel"].map(|end| (role, end))) {
        let (node, id, mut state) = (member(&cluster, role), format!("{ending}-{role}"), None);
        begin(leader, start("three", &id, &large)).await;
        let end = async {
            for _ in 0..2 {
                complete(leader, &next_task(&mut stream).await, &large).await;
            }
            let last = next_task(&mut stream).await;
            match ending {
                "complete" => complete(leader, &last, "null").await,
                "fail" => fail(leader, last, false).await,
                _ => drop(leader.cancel(&id, "no", true).await.unwrap()),
            }
        };
        let work = count(async { state = tokio::join!(node.wait(&id, MINUTE), end).0.ok() }).await;
        assert_eq!(state, Some(node.show(&id, None).await.unwrap()));
        fewest_scans[role] = fewest_scans[role].min(work.scans);
    }
    assert_eq!(fewest_scans, [0, 0]);
    cluster.end().await;
}

/// Makes the reads of the overview, checks what they find, and returns the number of gets.
async fn overview(node: &Node, retrying: &[&str]) -> u64 {
    let mut stuck = ExecutionQuery::from(ListExecutions { limit: 10, ..Default::default() });
    stuck.conditions.problem = ProblemFilter::named("stuck");
    let work = count(async {
        let groups = node.problems(ExecutionQuery::default(), None).await.unwrap().groups;
        assert_eq!(groups.iter().find(|group| group.kind == "retrying").unwrap().count, retrying.len() as u64);
        assert_eq!(node.count_matching(&stuck).await.unwrap(), (retrying.len() as u64, false));
        let mut ids: Vec<_> =
            node.search(&stuck).await.unwrap().executions.into_iter().map(|one| one.execution_id).collect();
        ids.sort();
        assert_eq!(ids, retrying);
    });
    work.await.gets
}

async fn begin_retrying(node: &Node, id: &str) {
    begin(node, start("flaky", id, "{}")).await;
    fail(node, poll(node, &register(node, "w", &["work"]).await).await, true).await;
}

async fn begin_many(node: &Node, workflow: &str, executions: usize) {
    for number in 0..executions {
        begin(node, start(workflow, &format!("e{number}"), "{}")).await;
    }
}

#[tokio::test(start_paused = true)]
async fn overview_reads_only_executions_with_problems() {
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    begin(node, start("sleeper", "first", "{}")).await;
    let healthy = overview(node, &[]).await;
    begin_many(node, "sleeper", 50).await;
    assert_eq!(overview(node, &[]).await, healthy);

    begin_retrying(node, "a").await;
    node.pause("a").await.unwrap();
    sleep(MINUTE).await;
    node.resume("a").await.unwrap();
    overview(node, &["a"]).await;
    node.cancel("a", "", true).await.unwrap();
    sleep(MINUTE).await;
    node.delete("a").await.unwrap();
    assert_eq!(overview(node, &[]).await, healthy);

    begin_retrying(node, "b").await;
    let session = register(node, "w", &["work"]).await;
    let retry_now = orbit_actors::api::Redrive {
        execution_id: "b".into(),
        steps: Some(vec!["a".into()]),
        action: None,
        output: None,
    };
    node.redrive(retry_now).await.unwrap();
    complete(node, &poll(node, &session).await, "1").await;
    sleep(MINUTE).await;
    assert_eq!(overview(node, &[]).await, healthy);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn retries_from_before_the_problem_index_stay_listed() {
    let home = tempfile::tempdir().unwrap();
    close(open(home.path(), Settings { knows: SupportedFormats { format: 4, ..knows() }, ..settings(1) }).await).await;
    let node = open(home.path(), settings(1)).await;
    deploy(&node, WORKFLOWS).await;
    begin_retrying(&node, "old").await;
    begin_many(&node, "sleeper", 100).await;
    let unindexed = overview(&node, &["old"]).await;
    eventually("the upgrade", async || node.upgrade_format(UpgradeMode::Do).await.ok()).await;
    begin_retrying(&node, "new").await;
    for _ in 0..15 {
        overview(&node, &["new", "old"]).await;
        sleep(MINUTE / 10).await;
    }
    assert!(overview(&node, &["new", "old"]).await * 5 <= unindexed);
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn retention_does_not_pause_while_runs_are_overdue() {
    let cluster = Cluster::start(1, Settings { retention: MINUTE, ..settings(1) }).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    begin_many(node, "instant", 1_000).await;
    let stored = async || node.count(ListExecutions::default()).await.unwrap().0;
    sleep(MINUTE).await;
    eventually("the first removal", async || (stored().await < 1_000).then_some(())).await;
    sleep(Duration::from_millis(1_200)).await;
    assert_eq!(stored().await, 0);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn schedules_that_are_due_together_share_entries() {
    let cluster = Cluster::start(1, settings(4)).await;
    let node = cluster.node(1);
    deploy(node, WORKFLOWS).await;
    // Begin just after an occurrence, so that no schedule fires before the last one exists.
    let create = async |number: u32| {
        let (schedule_id, workflow, interval) = (format!("s{number}"), "sleeper".into(), Some("1m".into()));
        let request = CreateScheduleRequest { schedule_id, workflow, interval, ..Default::default() };
        node.create_schedule(request, &|_| true).await.unwrap();
    };
    let started = async || node.count(ListExecutions::default()).await.unwrap().0;
    create(0).await;
    while started().await == 0 {
        sleep(MINUTE / 10).await;
    }
    futures::future::join_all((1..=400).map(create)).await;
    let before = entries(node);
    sleep(MINUTE + MINUTE / 10).await;
    assert_eq!(started().await, 401);
    assert!(entries(node) - before <= 45 || !is_paused(), "{} entries", entries(node) - before);
    cluster.end().await;
}
