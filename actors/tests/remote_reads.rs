//! Reads and live streams on a node without a replica of the execution's shard.

use std::time::Duration;

use futures::FutureExt;
use futures::future::join_all;
use orbit_actors::api::{Fail, ListExecutions, Task};
use orbit_actors::error::Code;
use orbit_actors::internal::{ExecutionStream, StartTime, UpdateKind};
use orbit_wire::api as pb;
use workflow::decide::PAYLOAD_BYTES_MAX;
use workflow::document::Format;
use workflow::event::Recorded;
use workflow::value::DEPTH_MAX;

use crate::support::nodes::{Cluster, leads, stored_shards};
use crate::support::{
    Node, begin, complete, deploy, end, eventually, json, poll, register, retry, settings, start, within,
};

const WORKFLOW: &str = "
name: job
version: 1.0.0
tasks: {work: {version: 1.0.0}}
queries: {input: input, twice: '[input, input]', nothing: 'null'}
steps:
  - {id: first, compute: 'null'}
  - {id: work, after: [first], task: work}
result: '${steps.work.output}'
";
const LONG: Duration = Duration::from_secs(600);

/// Asserts that a read gives the same result or error on both nodes, and returns it.
macro_rules! same {
    ($nodes:expr, |$node:ident| $read:expr) => {{
        let [local, remote] = $nodes.each_ref().map(|$node| $read);
        let (local, remote) = (local.await, remote.await);
        assert!(local == remote, "{:.2000}\n{:.2000}", format!("{local:?}"), format!("{remote:?}"));
        remote
    }};
}

/// A cluster with one shard. Also returns the shard's leader, and the one node without a replica.
async fn cluster_with_outsider(replicas: u32) -> (Cluster, [Node; 2]) {
    let cluster = Cluster::start_placed(u64::from(replicas) + 1, settings(1), replicas, &[]).await;
    deploy(cluster.node(1), WORKFLOW).await;
    let all = || cluster.nodes.values().map(|member| member.engine.clone());
    let nodes = [all().find(|node| leads(node) == 1), all().find(|node| stored_shards(node).is_empty())];
    (cluster, nodes.map(Option::unwrap))
}

async fn start_task(node: &Node, id: &str, input: &str) -> Task {
    begin(node, start("job", id, input)).await;
    poll(node, &register(node, id, &["work"]).await).await
}

async fn fail(node: &Node, task: Task, details: &str) {
    let failure = Fail {
        token: task.token,
        error_code: "BROKEN".into(),
        error_message: "it broke".into(),
        retryable: false,
        unknown: false,
        details: Some(json(details)),
        worker_session_id: None,
        free_slots: 0,
    };
    assert!(node.fail(failure).await.unwrap().accepted);
}

/// Returns the number of reads that succeeded.
async fn compare_reads(nodes: &[Node; 2], id: &str) -> usize {
    let execution_id = || id.to_owned();
    let outline = pb::GetHistoryRequest {
        execution_id: execution_id(),
        limit: Some(99),
        omit_payloads: true,
        ..Default::default()
    };
    let unit = pb::GetUnitRequest { execution_id: execution_id(), key: "work".into(), ..Default::default() };
    let search = pb::SearchUnitsRequest { execution_id: execution_id(), limit: Some(9), ..Default::default() };
    let explain =
        async |node: &Node| node.explain(id, None, |_| true).await.map(|one| pb::Explanation { as_of_ms: 0, ..one });
    let digest = async |node: &Node| node.query_change(id, "input", "", LONG).await.map(|change| change.digest);
    let mut from = Some(1);
    while let Some(seq) = from {
        from = same!(nodes, |node| node.history(id, None, seq, 4)).ok().and_then(|page| page.next);
    }
    for query in ["input", "twice", "nothing", "undeclared"] {
        let _ = same!(nodes, |node| node.query(id, query, Duration::ZERO));
    }
    for expression in ["[input, input]", "0.1 + 0.2", "1 +", "steps.unknown.output"] {
        let _ = same!(nodes, |node| node.evaluate(id, expression));
    }
    let outcomes = [
        same!(nodes, |node| node.show(id, None)).is_ok(),
        same!(nodes, |node| node.wait(id, LONG)).is_ok(),
        same!(nodes, |node| node.units(id, Some(1), "", Some("first"))).is_ok(),
        same!(nodes, |node| node.runs_page(id, 1, 9)).is_ok(),
        same!(nodes, |node| node.workflow_of(id)).is_ok(),
        same!(nodes, |node| node.annotations(id, 1)).is_ok(),
        same!(nodes, |node| node.filtered_history(&outline)).is_ok(),
        same!(nodes, |node| node.unit(&unit)).is_ok(),
        same!(nodes, |node| node.search_units(&search)).is_ok(),
        same!(nodes, |node| explain(node)).is_ok(),
        same!(nodes, |node| digest(node)).is_ok(),
    ];
    outcomes.into_iter().filter(|is_ok| *is_ok).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn forwarded_reads_equal_local_ones_for_extreme_payloads() {
    let (cluster, nodes) = cluster_with_outsider(1).await;
    let payloads = [
        "null".to_owned(),
        r#"{"z": [1.10, -0.0, 5e-324, 1.0715660391465826e-75, 9223372036854775807], "a": "\u0000"}"#.into(),
        "[".repeat(DEPTH_MAX - 1) + &"]".repeat(DEPTH_MAX - 1),
        format!("\"{}\"", "€".repeat((PAYLOAD_BYTES_MAX - 8) / 3)),
    ];
    for (id, payload) in ["null", "numbers", "deep", "large"].into_iter().zip(&payloads) {
        let input = format!(r#"{{"a":{payload}}}"#);
        complete(&nodes[0], &start_task(&nodes[0], id, &input).await, payload).await;
        assert_eq!(end(&nodes[1], id).await, "COMPLETED", "{id}");
        assert!(nodes[1].input(id, None).await.unwrap().as_str() == input, "{id}");
        same!(nodes, |node| node.output(id, None)).unwrap();
        assert_eq!(compare_reads(&nodes, id).await, 11, "{id}");
    }
    assert!(nodes[1].show("large", None).await.unwrap().omitted.contains(&"input"));
    assert_eq!(nodes[1].query("large", "twice", LONG).await.unwrap().omitted, ["value"]);
    fail(&nodes[0], start_task(&nodes[0], "failed", "{}").await, "123456789012345678901234567890").await;
    assert_eq!(compare_reads(&nodes, "failed").await, 11);
    assert_eq!(compare_reads(&nodes, "missing").await, 0);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn backtest_and_migration_work_without_a_local_replica() {
    let (cluster, nodes) = cluster_with_outsider(1).await;
    fail(&nodes[0], start_task(&nodes[0], "x", r#"{"a": 1.10}"#).await, "null").await;
    let changed = WORKFLOW.replace("\nversion: 1", "\nversion: 2").replace("task: work}", "task: work, when: 1 > 2}");
    let candidate = nodes[1].compile_candidate(changed.clone(), Format::Yaml, None).await.unwrap();
    let all = || ListExecutions { limit: 9, ..ListExecutions::default() }.into();
    assert_eq!(same!(nodes, |node| node.backtest(&candidate, all())).unwrap().changed, 1);

    deploy(&nodes[1], &changed).await;
    let (execution_id, version) = (|| "x".to_owned(), || "2.0.0".to_owned());
    let check = pb::MigrateExecutionRequest {
        execution_id: execution_id(),
        version: version(),
        dry_run: true,
        ..Default::default()
    };
    same!(nodes, |node| node.migrate(&check)).unwrap();
    for (action, version) in [("redrive", None), ("redrive", Some(version())), ("cancel", None), ("signal", None)] {
        let request = pb::PreviewCommandRequest {
            execution_id: execution_id(),
            action: action.into(),
            version,
            ..Default::default()
        };
        // The events have the time of the preview.
        let effects = async |node: &Node| node.preview(&request).await.map(|preview| preview.unwrap().effects);
        assert_eq!(same!(nodes, |node| effects(node)).is_ok(), action == "redrive");
    }
    let rerun = pb::RerunExecutionRequest {
        execution_id: execution_id(),
        from_step: "work".into(),
        version: Some(version()),
        ..Default::default()
    };
    let rerun = nodes[1].rerun(&rerun).await.unwrap();
    assert_eq!(rerun.kept_steps, ["first"]);
    assert_eq!(nodes[1].input(&rerun.execution_id, None).await, Ok(json(r#"{"a": 1.10}"#)));
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn token_lookup_and_result_wait_work_without_a_local_replica() {
    let (cluster, [leader, outsider]) = cluster_with_outsider(1).await;
    outsider.start_delayed(start("job", "later", "{}"), StartTime::At(1 << 42)).await.unwrap();
    let delayed = outsider.wait("later", Duration::from_millis(20)).await.unwrap();
    assert_eq!(outsider.delayed_until(&delayed).await, Ok(Some(1 << 42)));

    let (delivered, before) = (start_task(&outsider, "near", "{}").await, cluster.wires.forwarded_reads());
    assert_eq!(outsider.worker_of(&delivered.token).await, Ok(Some("near".to_owned())));
    assert_eq!(cluster.wires.forwarded_reads(), before);

    let task = start_task(&leader, "x", "{}").await;
    assert_eq!(outsider.worker_of(&task.token).await, Ok(Some("x".to_owned())));
    let token = outsider.completion_token(&task.token).await.unwrap();
    let wrong = format!("{}{}{}", &token[..28], "A".repeat(12), &token[40..]);
    assert_eq!(outsider.complete_deferred(&wrong, json("1")).await.unwrap_err().code, Code::NotFound);
    let both = async { tokio::join!(outsider.wait("x", LONG), outsider.complete_deferred(&token, json("2"))) };
    assert_eq!(within(10, "the end", both).await.0.unwrap().output, Some(json("2")));
    cluster.end().await;
}

/// Numbers that change with every election. A node does not know the term of a remote shard, so the applied index
/// stands in for it.
fn election_marks(node: &Node) -> Vec<u64> {
    let terms = node.replicas().into_iter().map(|(_, status)| status.term.0);
    let remote = node.shards().into_iter().filter(|shard| shard.role == "remote");
    terms.chain(remote.map(|shard| shard.applied)).collect()
}

/// A stream, with the events that it has returned.
struct Watcher {
    stream: ExecutionStream,
    events: Vec<Recorded>,
}

impl Watcher {
    async fn open(node: &Node, id: &str) -> Self {
        let request = pb::StreamExecutionRequest { execution_id: id.into(), ..Default::default() };
        Self { stream: node.stream(&request).await.unwrap(), events: Vec::new() }
    }

    /// Returns the next heartbeat details, or the final status.
    async fn next(&mut self) -> String {
        loop {
            match within(10, "an update", self.stream.next()).await.unwrap().unwrap().kind {
                UpdateKind::Event(event) => self.events.push(*event),
                UpdateKind::Heartbeat { details, .. } => return details.to_string(),
                UpdateKind::End { status } => return status.to_owned(),
            }
        }
    }

    /// Causes events and new details, and expects them.
    async fn exchange(&mut self, node: &Node, task: &Task, number: u32) {
        retry("a pause", || node.pause(&task.execution_id)).await.unwrap();
        retry("a resumption", || node.resume(&task.execution_id)).await.unwrap();
        // Repeat the heartbeat after an election, which loses details that are not committed.
        let heartbeat = || node.task_heartbeat(&task.token, Some(json(&number.to_string())));
        let heartbeats = async {
            let mut seen = election_marks(node);
            while retry("a heartbeat", heartbeat).await.unwrap().accepted {
                seen = eventually("an election", async || Some(election_marks(node)).filter(|now| *now != seen)).await;
            }
        };
        tokio::select! {
            details = self.next() => assert_eq!(details, number.to_string()),
            () = heartbeats => panic!("the task was lost"),
        }
    }

    async fn finish(mut self, node: &Node, task: &Task) {
        complete(node, task, "1").await;
        assert_eq!(self.next().await, "COMPLETED");
        assert_eq!(self.events, node.history(&task.execution_id, None, 1, 100_000).await.unwrap().events);
    }
}

#[tokio::test(start_paused = true)]
async fn stream_without_a_replica_gets_details_promptly_across_a_failover() {
    let (mut cluster, [_, outsider]) = cluster_with_outsider(3).await;
    let task = start_task(&outsider, "x", "{}").await;
    let mut watcher = Watcher::open(&outsider, "x").await;
    watcher.exchange(&outsider, &task, 0).await;
    cluster.stop(outsider.shards()[0].leader.unwrap()).await;
    // This exceeds its time limit if details wait for the usual five seconds.
    let exchanges = async {
        for number in 1..=8 {
            watcher.exchange(&outsider, &task, number).await;
        }
    };
    within(5, "eight details", exchanges).await;
    watcher.finish(&outsider, &task).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn streams_and_waits_continue_while_their_replica_leaves_and_returns() {
    let mut cluster = Cluster::start_placed(1, settings(2), 1, &[]).await;
    let (node, mut watched) = (cluster.node(1).clone(), Vec::new());
    deploy(&node, WORKFLOW).await;
    for id in ["a", "b", "c", "d"] {
        let (task, waiter) = (start_task(&node, id, "{}").await, node.clone());
        let wait = tokio::spawn(async move { waiter.wait(id, LONG).await });
        watched.push((Watcher::open(&node, id).await, task, wait));
    }
    let (progress, rounds) = tokio::sync::watch::channel(0);
    let moves = async {
        let mut rounds = rounds;
        cluster.grow([2]).await;
        let (round, before) = (*rounds.borrow(), cluster.wires.forwarded_reads());
        rounds.wait_for(|now| *now >= round + 2).await.unwrap();
        assert!(stored_shards(&node).len() == 1 && cluster.wires.forwarded_reads() > before);
        node.set_replicas(3).await.unwrap();
        cluster.grow([3]).await;
        assert_eq!(stored_shards(&node), [0, 1]);
    };
    let traffic = async {
        for round in (0..).take_while(|round| progress.send(*round).is_ok()) {
            join_all(watched.iter_mut().map(|(watcher, task, _)| watcher.exchange(&node, task, round))).await;
        }
    };
    tokio::join!(moves, traffic);
    for (watcher, task, wait) in watched {
        watcher.finish(&node, &task).await;
        assert_eq!(within(10, "the wait", wait).await.unwrap().unwrap().summary.status, "COMPLETED");
    }
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_streams_share_one_poll_and_fail_at_shutdown() {
    let (cluster, [leader, outsider]) = cluster_with_outsider(1).await;
    let (idle, busy) = (start_task(&leader, "idle", "{}").await, start_task(&leader, "busy", "{}").await);
    Watcher::open(&leader, "idle").await.exchange(&leader, &idle, 0).await;
    let mut watchers = join_all((0..1_000).map(|_| Watcher::open(&outsider, "idle"))).await;
    assert_eq!(join_all(watchers.iter_mut().map(Watcher::next)).await, ["0"; 1_000]);

    let (mut active, before) = (Watcher::open(&outsider, "busy").await, cluster.wires.forwarded_reads());
    let traffic = async {
        for number in 0..3 {
            active.exchange(&leader, &busy, number).await;
        }
        assert!(cluster.wires.forwarded_reads() - before < 100);
        complete(&leader, &idle, "1").await;
    };
    assert_eq!(tokio::join!(join_all(watchers.iter_mut().map(Watcher::next)), traffic).0, ["COMPLETED"; 1_000]);
    assert!(active.stream.next().now_or_never().is_none());
    cluster.end().await;
    assert_eq!(within(1, "the error", active.stream.next()).await.unwrap_err().code, Code::NoLeader);
}
