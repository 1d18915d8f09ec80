//! Protection against heavy workloads: node-wide budgets, and a separate connection for control traffic.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_actors::error::Code;
use tokio::time::Instant;

use crate::support::nodes::Cluster;
use crate::support::{begin, deploy, end, events, eventually, poll, register, settings, start, within};

const SLEEPER: &str = "{name: sleeper, version: 1.0.0, steps: [{id: nap, sleep: 1h}]}";
const WATCHED: &str = "{name: watched, version: 1.0.0, tasks: {work: {version: 1.0.0}},
                        steps: [{id: s, task: work, heartbeat_timeout: 1h}]}";
const HOUR_MS: u64 = 3_600_000;

#[tokio::test(flavor = "multi_thread")]
async fn large_starts_are_rejected_without_effect_once_the_byte_backlog_is_full() {
    // Use two nodes and two shards. Each node then leads a shard, and both are voters of both shards.
    let cluster = Cluster::start(2, settings(2)).await;
    let node = cluster.node(1);
    deploy(node, SLEEPER).await;
    let input = format!(r#"{{"text":"{}"}}"#, "x".repeat(1 << 20));
    // Block all commits. The 80 MiB of starts then exceed the backlogs of both nodes together.
    cluster.wires.lose_entries();
    let starts = (0..80).map(|number| {
        let (id, input) = (format!("large-{number}"), &input);
        async move { (node.start(start("sleeper", &id, input)).await, id) }
    });
    let mut starts: FuturesUnordered<_> = starts.collect();
    let rejection = async {
        loop {
            let (response, id) = starts.next().await.expect("no start was rejected");
            let error = response.unwrap_err();
            if error.message.contains("too many large payloads") {
                return (error.code, id);
            }
        }
    };
    let (code, rejected) = within(20, "a rejection", rejection).await;
    assert_eq!(code, Code::Overloaded);

    cluster.wires.heal();
    assert!(begin(node, start("sleeper", "small", "{}")).await);
    within(60, "the other responses", starts.count()).await;
    assert_eq!(node.show(&rejected, None).await.unwrap_err().code, Code::NotFound);
    let retry = async || node.start(start("sleeper", &rejected, &input)).await.ok();
    eventually("room for the rejected start", retry).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn background_budget_throttles_due_timers_while_the_node_serves_requests() {
    const WATCHERS: u64 = 8;
    let cluster = Cluster::start(2, settings(2)).await;
    let nodes = [cluster.node(1), cluster.node(2)];
    deploy(nodes[0], SLEEPER).await;
    deploy(nodes[0], WATCHED).await;
    let starts =
        (0..1_000).map(|id: u32| async move { begin(nodes[0], start("sleeper", &id.to_string(), "{}")).await });
    futures::stream::iter(starts).buffer_unordered(200).count().await;
    // Tasks with a heartbeat timeout keep the timer loops awake, so that the loops notice the jump in time.
    let session = register(nodes[0], "w", &["work"]).await;
    for number in 0..WATCHERS {
        begin(nodes[0], start("watched", &format!("task-{number}"), "{}")).await;
        poll(nodes[0], &session).await;
    }
    // Observe fired timers through the number of executions in memory, since a firing timer loads its execution. Each
    // count first sends a request to both nodes, so that the smaller budget of a busy node applies.
    let in_memory = async || {
        futures::future::join_all(nodes.map(|node| node.runs_page("0", 1, usize::MAX))).await;
        nodes[0].awake_executions().max(nodes[1].awake_executions())
    };
    eventually("eviction", async || (in_memory().await <= WATCHERS).then_some(())).await;

    // Block all commits. Timers then start in rounds of 64, as the previous round's budget shares expire after 250 ms.
    cluster.wires.lose_entries();
    let due = Instant::now();
    [1, 2].into_iter().for_each(|number| cluster.suspend(number, 2 * HOUR_MS));
    eventually("the fifth round of timers", async || (in_memory().await > 4 * 64 + WATCHERS).then_some(())).await;
    assert!(due.elapsed() >= Duration::from_secs(1), "five rounds started within {:?}", due.elapsed());

    cluster.wires.heal();
    let active = || nodes[0].active_executions() + nodes[1].active_executions();
    eventually("the last timer", async || (active() <= WATCHERS).then_some(())).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn a_short_sleep_overtakes_other_workflows_but_not_its_own_execution() {
    const SLEEPERS: u32 = 2_000;
    const MINUTE_MS: u64 = 60_000;
    const MIXED: &str = "{name: mixed, version: 1.0.0, steps: [
        {id: long, sleep: 61m}, {id: first, sleep: 58m}, {id: short, after: [first], sleep: 4m}]}";
    let cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    for source in [SLEEPER, WATCHED, MIXED] {
        deploy(node, source).await;
    }
    let starts = (0..SLEEPERS).map(|id| async move { begin(node, start("sleeper", &id.to_string(), "{}")).await });
    futures::stream::iter(starts).buffer_unordered(200).count().await;
    begin(node, start("mixed", "mixed", "{}")).await;
    // A task with a heartbeat timeout keeps the timer loop awake, so that it notices the jumps in time.
    begin(node, start("watched", "task", "{}")).await;
    poll(node, &register(node, "w", &["work"]).await).await;
    let position = async |event: &str, step: &str| {
        events(node, "mixed").await.iter().position(|line| line.contains(event) && line.contains(step))
    };
    cluster.suspend(1, 58 * MINUTE_MS);
    eventually("the short sleep", async || position("TimerStarted", "short").await).await;

    // Now all timers are due, and those of `mixed` are the last in the table.
    cluster.suspend(1, 10 * MINUTE_MS);
    assert_eq!(end(node, "mixed").await, "COMPLETED");
    assert!(position("TimerFired", "long").await.unwrap() < position("TimerFired", "short").await.unwrap());
    eventually("the last timer", async || (node.active_executions() <= 1).then_some(())).await;
    let ended_ms = async |id: &str| node.history(id, None, 1, 100).await.unwrap().events.last().unwrap().timestamp_ms;
    let (mixed_ms, mut overtaken) = (ended_ms("mixed").await, 0);
    for id in 0..SLEEPERS {
        overtaken += u32::from(ended_ms(&id.to_string()).await > mixed_ms);
    }
    assert!(overtaken > SLEEPERS / 2, "the short sleep overtook only {overtaken} timers");
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn votes_and_health_probes_never_share_a_connection_with_log_entries() {
    let cluster = Cluster::start(2, settings(2)).await;
    let all_kinds_seen = async || {
        let traffic = cluster.wires.traffic();
        let is_seen = |kind| traffic.iter().any(|kinds| kinds.contains(kind));
        ["entries", "vote", "probe"].into_iter().all(is_seen).then(|| traffic.clone())
    };
    for kinds in eventually("each kind of request", all_kinds_seen).await {
        assert!(!(kinds.contains("entries") && (kinds.contains("vote") || kinds.contains("probe"))), "{kinds:?}");
    }
    cluster.end().await;
}
