//! The consistency check finds every deliberately corrupted row, and reports no faults in a healthy cluster.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use orbit_actors::api::{BatchAction, CheckReport, Complete, Fail, Finding, ListExecutions, SendSignal, StartBatch};
use orbit_actors::error::Code;
use orbit_raft::Storage;
use orbit_raft::disk::{Batch, Disk, KeyRange, RocksDisk, View};
use orbit_raft::state_store::key::slot_of;
use orbit_wire::engine::{Message, StopChild, message::Body};
use prost::Message as _;

use crate::support::nodes::Cluster;
use crate::support::{
    Node, begin, close, complete, deploy, eventually, json, open_with_state, poll, register, retry, settings, start,
    within,
};

const DOCUMENTS: &str = r#"
name: leaf
version: 1.0.0
tasks: {work: {version: 1.0.0}}
attributes: {kind: {type: string, value: "'leaf'"}}
steps:
  - {id: nap, sleep: 5ms}
  - {id: work, after: [nap], task: work, timeout: 1m}
result: "${steps.work.output}"
---
name: family
version: 1.0.0
workflows: {leaf: {version: 1.0.0}}
steps:
  - id: each
    for: {each: "range(3)", as: n}
    workflow: {name: leaf}
  - {id: tell, after: [each], signal: {execution: "${execution.id}.friend", name: go}, on_failure: continue}
---
name: friend
version: 1.0.0
signals: {go: {type: object}}
steps: [{id: wait, await: {signal: go}, deadline: 1h}]
---
name: undone
version: 1.0.0
tasks: {work: {version: 1.0.0}, fails: {version: 1.0.0}}
steps:
  - {id: one, task: work, compensate: {task: work}}
  - {id: two, after: [one], task: fails}
"#;

fn rules(report: &CheckReport) -> Vec<(&'static str, Option<&str>)> {
    let findings = report.shards.iter().flat_map(|shard| &shard.findings);
    findings.map(|finding| (finding.rule, finding.execution_id.as_deref())).collect()
}

async fn check(node: &Node) -> CheckReport {
    retry("a check", || node.check_cluster(None)).await.unwrap()
}

async fn assert_clean(node: &Node) -> CheckReport {
    let report = check(node).await;
    assert_eq!(report.findings_total, 0, "{report:#?}");
    report
}

/// The stored rows of one table of a shard.
pub fn rows(state: &RocksDisk, shard: u16, table: u8) -> Vec<(Vec<u8>, Bytes)> {
    let mut rows = Vec::new();
    let prefix = [&(shard + 1).to_be_bytes()[..], &[table]].concat();
    let scanned = state.scan(&KeyRange::prefix(&prefix), &mut |key, value| {
        rows.push((key.to_vec(), Bytes::copy_from_slice(value)));
        ControlFlow::Continue(())
    });
    scanned.unwrap();
    rows
}

pub fn put(state: &RocksDisk, key: &[u8], value: Option<&[u8]>) {
    let mut batch = Batch::default();
    match value {
        Some(value) => batch.put(key.to_vec(), Bytes::copy_from_slice(value)),
        None => batch.delete(key.to_vec()),
    }
    state.write(batch).unwrap();
}

/// Runs a worker until `stop` is set. One task in nine fails, as does every `fails` task.
async fn work(node: Node, name: String, stop: Arc<AtomicBool>, done: Arc<AtomicU64>) {
    let session = register(&node, &name, &["work", "fails"]).await;
    while !stop.load(Ordering::Relaxed) {
        let tasks = node.poll(&session.worker_session_id, 4, Duration::from_millis(50)).await.unwrap();
        for task in tasks {
            let count = done.fetch_add(1, Ordering::Relaxed);
            if task.task_name == "fails" || count % 9 == 8 && task.attempt == 1 {
                let fail = Fail {
                    token: task.token,
                    error_code: "NO".to_owned(),
                    error_message: String::new(),
                    retryable: task.task_name != "fails",
                    unknown: false,
                    details: None,
                    worker_session_id: None,
                    free_slots: 0,
                };
                retry("a failure", || node.fail(fail.clone())).await.unwrap();
            } else {
                let complete = Complete { token: task.token, output: json("1"), ..Complete::default() };
                retry("a result", || node.complete(complete.clone())).await.unwrap();
            }
        }
    }
}

/// Starts executions of every workflow until `stop` is set. Each round waits for its `family` execution to end.
async fn keep_starting(node: Node, name: &'static str, stop: Arc<AtomicBool>, begun: Arc<AtomicU64>) {
    for n in 0.. {
        if stop.load(Ordering::Relaxed) {
            return;
        }
        let id = format!("{name}{n}");
        assert!(begin(&node, start("friend", &format!("{id}.friend"), "{}")).await);
        assert!(begin(&node, start("family", &id, "{}")).await);
        assert!(begin(&node, start("undone", &format!("{id}.undone"), "{}")).await);
        if n % 5 == 4 {
            let filter = ListExecutions { workflow: Some("friend".to_owned()), ..ListExecutions::default() };
            let action = [BatchAction::Pause, BatchAction::Resume][(n / 5) % 2].clone();
            node.start_batch(StartBatch { filter, action, dry_run: false }).await.unwrap();
        }
        begun.fetch_add(3, Ordering::Relaxed);
        let over = retry("a wait", || node.wait(&id, Duration::from_secs(60))).await.unwrap();
        assert!(over.summary.finished_at_ms.is_some(), "{over:?}");
    }
}

/// The check must report nothing under a load of children on other shards, signals between executions, timers,
/// compensations and batches.
#[tokio::test(flavor = "multi_thread")]
async fn consistency_check_reports_no_false_findings_under_load() {
    let cluster = Cluster::start(3, settings(6)).await;
    deploy(cluster.node(1), DOCUMENTS).await;
    let (stop, done, begun) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicU64::new(0)), Arc::default());
    let enough = Arc::new(AtomicBool::new(false));
    let (mut tasks, mut begin_tasks) = (Vec::new(), Vec::new());
    for number in 1..=3 {
        let node = cluster.node(number).clone();
        tasks.push(tokio::spawn(work(node.clone(), format!("w{number}"), Arc::clone(&stop), Arc::clone(&done))));
        let name = ["a", "b", "c"][number as usize - 1];
        begin_tasks.push(tokio::spawn(keep_starting(node, name, Arc::clone(&enough), Arc::clone(&begun))));
    }
    let moving = async || (done.load(Ordering::Relaxed) > 20).then_some(());
    eventually("some work", moving).await;
    let mut seen = 0;
    // Let every node run the check at least once. Keep checking until the load has progressed, however slow the machine
    // is.
    for round in 0..100 {
        if round >= 3 && done.load(Ordering::Relaxed) > 40 && seen > 20 {
            break;
        }
        let report = assert_clean(cluster.node(1 + round % 3)).await;
        assert_eq!(report.shards.len(), 6);
        for shard in &report.shards {
            let hashes: Vec<_> = shard.replicas.iter().map(|one| one.hash.clone()).collect();
            assert!(hashes.len() == 3 && hashes.iter().all(|hash| hash.is_some() && *hash == hashes[0]), "{shard:?}");
        }
        seen = report.shards.iter().map(|shard| shard.runs).sum();
    }
    let moved = (done.load(Ordering::Relaxed), begun.load(Ordering::Relaxed));
    // Stop the workers last, because the tasks that start executions wait for those executions to end.
    enough.store(true, Ordering::Relaxed);
    for task in begin_tasks {
        within(20, "the end of the starts", task).await.unwrap();
    }
    stop.store(true, Ordering::Relaxed);
    for task in tasks {
        within(20, "the end of the load", task).await.unwrap();
    }
    println!("{} tasks and {} starts while it was checked; {seen} runs in the last check", moved.0, moved.1);
    assert!(moved.0 > 40 && seen > 20, "the load moved: {moved:?}, {seen}");
    assert_clean(cluster.node(2)).await;
    cluster.end().await;
}

/// An idle node with rows of every kind.
async fn idle_node(path: &std::path::Path) -> (Node, RocksDisk) {
    let (node, state) = open_with_state(path, settings(2)).await;
    deploy(&node, DOCUMENTS).await;
    for n in 0..4 {
        assert!(begin(&node, start("family", &format!("f{n}"), "{}")).await);
        assert!(begin(&node, start("friend", &format!("friend{n}"), "{}")).await);
    }
    let session = register(&node, "w", &["work"]).await;
    let first = poll(&node, &session).await;
    complete(&node, &first, "1").await;
    // Take a second task and leave it dispatched.
    poll(&node, &session).await;
    let rest = async || {
        let count = ListExecutions { workflow: Some("leaf".to_owned()), ..ListExecutions::default() };
        let all = node.count(count).await.unwrap().0 == 12 && node.messages_under_way().unwrap() == 0;
        let naps = (0..2).map(|shard| rows(&state, shard, 8).len()).sum::<usize>();
        // Expect five timers: one for the dispatched task's timeout, and one for the deadline of each of the four
        // waits.
        (all && naps == 5).then_some(())
    };
    eventually("rest", rest).await;
    (node, state)
}

/// The first row of a table, on any shard, whose key matches.
fn some_row(state: &RocksDisk, table: u8, fits: impl Fn(&[u8]) -> bool) -> (Vec<u8>, Bytes) {
    let all = (0..2).flat_map(|shard| rows(state, shard, table));
    all.into_iter().find(|(key, _)| fits(key)).expect("there is such a row")
}

fn contains(key: &[u8], text: &str) -> bool {
    key.windows(text.len()).any(|window| window == text.as_bytes())
}

const POSITION: u8 = 1;
const HISTORY: u8 = 2;
const RUN_STATE: u8 = 3;
const LIST: u8 = 6;
const READY: u8 = 7;
const TIMER: u8 = 8;
const HELD: u8 = 9;
const OUTBOX: u8 = 11;
const INBOX: u8 = 12;
const SEARCH_INDEX: u8 = 14;

/// Each rule of the check must find the row that violates it, and name that row's execution.
#[tokio::test(flavor = "multi_thread")]
async fn check_finds_missing_corrupt_and_extra_rows() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = idle_node(dir.path()).await;
    let report = assert_clean(&node).await;
    assert_eq!(report.shards.iter().map(|shard| shard.executions).sum::<u64>(), 20);

    let damaged = |value: &Bytes| [&value[..value.len() - 1], &[value[value.len() - 1] ^ 1]].concat();
    let extra_key = |key: &[u8]| [key, b"x"].concat();
    let waiting = |key: &[u8]| contains(key, "friend1");
    // A test case: the expected rule, the table, a filter for the row to delete, and the expected execution.
    type Change<'a> = (&'a str, u8, Box<dyn Fn(&[u8]) -> bool>, Option<&'a str>);
    let any = || Box::new(|_: &[u8]| true) as Box<dyn Fn(&[u8]) -> bool>;
    let gone: Vec<Change<'_>> = vec![
        ("history", HISTORY, Box::new(waiting), Some("friend1")),
        ("fold", RUN_STATE, Box::new(waiting), Some("friend1")),
        ("list", LIST, Box::new(waiting), Some("friend1")),
        ("list", SEARCH_INDEX, Box::new(waiting), Some("friend1")),
        ("timers", TIMER, Box::new(waiting), Some("friend1")),
        ("ready", READY, any(), None),
        ("held", HELD, any(), None),
    ];
    for (rule, table, fits, id) in &gone {
        let (key, value) = some_row(&state, *table, fits);
        put(&state, &key, None);
        let report = check(&node).await;
        let found = rules(&report);
        let of = |one: &&(&str, Option<&str>)| one.0 == *rule && (id.is_none() || one.1 == *id);
        assert!(found.iter().any(|one| of(&one)), "without a row of table {table}: {report:#?}");
        put(&state, &key, Some(&value));
        assert_clean(&node).await;
    }
    // Corrupt the value of one row per table.
    for (rule, table) in [("fold", RUN_STATE), ("list", LIST), ("history", HISTORY)] {
        let (key, value) = some_row(&state, table, waiting);
        let changed = if rule == "history" { b"\x01\xff".to_vec() } else { damaged(&value) };
        put(&state, &key, Some(&changed));
        let report = check(&node).await;
        assert!(rules(&report).contains(&(rule, Some("friend1"))), "another byte in table {table}: {report:#?}");
        put(&state, &key, Some(&value));
    }
    // Add one extra row per table.
    for (rule, table) in [("timers", TIMER), ("ready", READY), ("held", HELD), ("list", LIST), ("list", SEARCH_INDEX)] {
        let (key, value) = some_row(&state, table, |key| contains(key, "f"));
        put(&state, &extra_key(&key), Some(&value));
        let report = check(&node).await;
        assert!(rules(&report).iter().any(|one| one.0 == rule), "a row too many in table {table}: {report:#?}");
        assert_eq!(report.findings_total, 1, "{report:#?}");
        put(&state, &extra_key(&key), None);
    }
    assert_clean(&node).await;
    drop(state);
    close(node).await;
}

/// Deletes the last event of a run, so that the engine would still have a decision to make.
#[tokio::test(flavor = "multi_thread")]
async fn check_finds_a_truncated_history() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = idle_node(dir.path()).await;
    let of_friend = |key: &[u8]| contains(key, "friend1");
    let events: Vec<_> =
        (0..2).flat_map(|shard| rows(&state, shard, HISTORY)).filter(|(key, _)| of_friend(key)).collect();
    let (last, event) = events.last().unwrap();
    put(&state, last, None);
    let report = check(&node).await;
    let found = rules(&report);
    for rule in ["cause", "history", "fold"] {
        assert!(found.contains(&(rule, Some("friend1"))), "{rule}: {report:#?}");
    }
    put(&state, last, Some(event));
    assert_clean(&node).await;
    drop(state);
    close(node).await;
}

/// Tests a missing child, an inbox watermark that is too high, and messages that would be mistaken for duplicates.
#[tokio::test(flavor = "multi_thread")]
async fn check_finds_inconsistencies_between_shards() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = idle_node(dir.path()).await;

    // Delete a running child, so that its parent would wait forever. One child, chosen by a race, has completed.
    let is_running = node.show("f1.each.0", None).await.unwrap().summary.status == "RUNNING";
    let child = if is_running { "f1.each.0" } else { "f1.each.1" };
    let (key, value) = some_row(&state, POSITION, |key| contains(key, child));
    put(&state, &key, None);
    let report = check(&node).await;
    assert!(rules(&report).contains(&("awaited", Some("f1"))), "{}: {report:#?}", key.escape_ascii());
    put(&state, &key, Some(&value));

    // Raise a watermark above every message that was sent.
    let (key, value) = some_row(&state, INBOX, |_| true);
    put(&state, &key, Some(&[&[1][..], &[0x7f; 12]].concat()));
    let report = check(&node).await;
    assert_eq!(rules(&report), [("inbox", None)], "{report:#?}");
    put(&state, &key, Some(&value));

    // Add outbox messages whose numbers are below the receiver's watermark. They go to two executions, so they cannot
    // be the one batch that may be awaiting deletion. They stay in the outbox, because nothing wakes the sender.
    let slot = u16::from_be_bytes([key[5], key[6]]);
    let source = u16::from_be_bytes([key[7], key[8]]);
    let ids: Vec<_> = (0..).map(|n| format!("z{n}")).filter(|id| slot_of(id.as_bytes()) == slot).take(2).collect();
    let mut put_in = Vec::new();
    for (place, id) in (0_u32..).zip(&ids) {
        let body = Some(Body::Stop(StopChild { step: "s".to_owned(), force: false }));
        let message = Message { to: id.clone(), from: "f0".to_owned(), body };
        let number = [&0_u64.to_be_bytes()[..], &place.to_be_bytes()].concat();
        let row = [&(source + 1).to_be_bytes()[..], &[OUTBOX, 0, 0], &slot.to_be_bytes(), &number].concat();
        put(&state, &row, Some(&[&[1][..], &message.encode_to_vec()].concat()));
        put_in.push(row);
    }
    let report = check(&node).await;
    assert_eq!(rules(&report), [("outbox", Some("f0")), ("outbox", None)], "{report:#?}");
    put_in.iter().for_each(|row| put(&state, row, None));
    assert_clean(&node).await;
    drop(state);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_finds_orphaned_children_on_any_shard() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = idle_node(dir.path()).await;
    let mut shards = std::collections::BTreeSet::new();
    for parent in ["f0", "f1", "f2", "f3"] {
        let (key, value) = some_row(&state, POSITION, |key| contains(key, parent) && !contains(key, "."));
        put(&state, &key, None);
        let report = check(&node).await;
        for child in (0..3).map(|index| format!("{parent}.each.{index}")) {
            let reports = |finding: &Finding| finding.rule == "awaited" && finding.execution_id == Some(child.clone());
            let shard = report.shards.iter().find(|shard| shard.findings.iter().any(reports));
            let runs = node.show(&child, None).await.unwrap().summary.status == "RUNNING";
            assert_eq!(shard.is_some(), runs, "{child}: {report:#?}");
            shards.extend(shard.map(|shard| (shard.shard + 1).to_be_bytes() == key[..2]));
        }
        put(&state, &key, Some(&value));
    }
    assert_eq!(shards.len(), 2, "some children share their parent's shard, and some do not");
    // A forced cancel stops the children without waiting for them. A concurrent check must not report them as orphans.
    let (cancelled, _) = tokio::join!(node.cancel("f1", "", true), assert_clean(&node));
    cancelled.unwrap();
    assert_clean(&node).await;
    drop(state);
    close(node).await;
}

/// Every node's check detects a diverged replica by its hash. An unreachable replica is not a finding.
#[tokio::test(flavor = "multi_thread")]
async fn check_finds_a_diverged_replica_by_its_hash() {
    let mut cluster = Cluster::start(3, settings(2)).await;
    deploy(cluster.node(1), DOCUMENTS).await;
    for n in 0..4 {
        assert!(begin(cluster.node(1), start("friend", &format!("friend{n}"), "{}")).await);
    }
    assert_clean(cluster.node(1)).await;
    let address = cluster.address(3);
    cluster.stop(3).await;
    let report = assert_clean(cluster.node(1)).await;
    for shard in &report.shards {
        let away = shard.replicas.iter().find(|one| one.node == 3).unwrap();
        assert!(away.hash.is_none() && away.not_compared.is_some(), "{away:?}");
    }
    let closed = {
        let storage = Storage::open(&cluster.path(3), None).unwrap();
        let (key, _) = some_row(&storage.state, TIMER, |key| contains(key, "friend"));
        put(&storage.state, &key, Some(b"\x02"));
        let closed = futures::future::join(storage.log.closed(), storage.state.closed());
        drop(storage);
        closed
    };
    within(20, "the files closed", closed).await;
    cluster.restart(3, &address).await;
    cluster.settled(3).await;
    for number in 1..=3 {
        let report = check(cluster.node(number)).await;
        let found: Vec<_> = report.shards.iter().flat_map(|shard| &shard.findings).collect();
        assert_eq!(report.findings_total, 1, "{report:#?}");
        assert!(found[0].rule == "replicas" && found[0].place == "node 3 (n3)", "{found:?}");
    }
    let refused = cluster.node(1).check_cluster(Some(2)).await.unwrap_err();
    assert_eq!(refused.code, Code::NotFound);
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_runs_one_consistency_check_at_a_time() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = idle_node(dir.path()).await;
    node.signal(SendSignal {
        execution_id: "friend0".to_owned(),
        signal: "go".to_owned(),
        payload: json("{}"),
        ..SendSignal::default()
    })
    .await
    .unwrap();
    let (one, other) = tokio::join!(node.check_cluster(Some(0)), node.check_cluster(Some(1)));
    assert_eq!(one.unwrap().shards.len(), 1);
    assert_eq!(other.unwrap_err().code, Code::Overloaded);
    assert_clean(&node).await;
    drop(state);
    close(node).await;
}

/// In 0.3.1, a power cut could erase an execution. The remaining rows are consistent, so only the log shows the loss.
#[tokio::test(flavor = "multi_thread")]
async fn check_uses_the_log_to_detect_an_execution_whose_rows_vanished() {
    let dir = tempfile::tempdir().unwrap();
    let (node, state) = open_with_state(dir.path(), settings(1)).await;
    deploy(&node, "{name: nap, version: 1.0.0, steps: [{id: nap, sleep: 1ms}]}").await;
    for id in ["vanished", "deleted", "intact"] {
        assert!(begin(&node, start("nap", id, "{}")).await);
        crate::support::end(&node, id).await;
    }
    node.delete("deleted").await.unwrap();
    assert_clean(&node).await;
    let all = (1..u8::MAX).flat_map(|table| rows(&state, 0, table));
    all.filter(|(key, _)| contains(key, "vanished")).for_each(|(key, _)| put(&state, &key, None));
    let report = check(&node).await;
    assert_eq!(rules(&report), [("history", Some("vanished"))]);
    assert!(report.shards[0].findings[0].advice.contains("orbit leave"));
    drop(state);
    close(node).await;
}
