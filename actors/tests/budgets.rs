//! Protection against heavy workloads: node-wide budgets, and a separate connection for control traffic.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_actors::error::Code;
use orbit_proto::store::{Entry, LogRecord, log_record};
use prost::Message;

use crate::support::nodes::Cluster;
use crate::support::{begin, deploy, eventually, log_entries, poll, register, settings, start, within};

const SLEEPER: &str = "{name: sleeper, version: 1.0.0, steps: [{id: nap, sleep: 1h}]}";
const WATCHED: &str = "{name: watched, version: 1.0.0, tasks: {work: {version: 1.0.0}},
                        steps: [{id: s, task: work, heartbeat_timeout: 1h}]}";
const HOUR_MS: u64 = 3_600_000;

#[tokio::test(flavor = "multi_thread")]
async fn large_starts_beyond_the_backlog_are_rejected_without_effect() {
    // Each node leads one of the two shards, so both vote on both.
    let cluster = Cluster::start(2, settings(2)).await;
    let node = cluster.node(1);
    deploy(node, SLEEPER).await;
    let input = format!(r#"{{"text":"{}"}}"#, "x".repeat(1 << 20));
    // Nothing commits, and 80 MiB are more than the backlogs of two nodes.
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

#[tokio::test(flavor = "multi_thread")]
async fn a_timer_storm_is_committed_in_small_steps_while_the_node_serves_requests() {
    const TIMERS: usize = 4_000;
    let mut cluster = Cluster::start(1, settings(1)).await;
    let node = cluster.node(1);
    deploy(node, SLEEPER).await;
    deploy(node, WATCHED).await;
    let starts =
        (0..TIMERS).map(|number| async move { begin(node, start("sleeper", &number.to_string(), "{}")).await });
    futures::stream::iter(starts).buffer_unordered(500).count().await;
    let started_ms = node.list(Default::default()).await.unwrap().as_of_ms;

    cluster.suspend(1, 2 * HOUR_MS);
    // A dispatch with a heartbeat timeout wakes the timer loop.
    begin(node, start("watched", "task", "{}")).await;
    poll(node, &register(node, "w", &["work"]).await).await;
    // These reads are the requests.
    let fired = async || (node.show("task", None).await.is_ok() && node.active_executions() <= 1).then_some(());
    eventually("the last timer", fired).await;
    cluster.stop(1).await;

    // Each record follows a format byte.
    let entries = log_entries(&cluster.path(1), 0).into_iter().filter_map(|record| {
        match LogRecord::decode(&record[1..]).unwrap().payload? {
            log_record::Payload::Entry(entry) => Some(Entry::decode(entry).unwrap()),
            _ => None,
        }
    });
    let sizes: Vec<_> =
        entries.filter(|entry| entry.time_ms > started_ms + HOUR_MS).map(|entry| entry.parts.len()).collect();
    // A stalled disk lets shares expire, so a few entries may be larger.
    let in_small_entries: usize = sizes.iter().filter(|parts| **parts <= 65).sum();
    assert!(in_small_entries > TIMERS / 2, "parts per entry: {sizes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn votes_and_health_probes_never_queue_behind_entries() {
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
