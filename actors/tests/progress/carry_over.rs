//! Signals that take several commits to reach the next run.

use orbit_actors::engine::UpgradeMode;
use orbit_actors::format::knows;
use orbit_wire::api::{LimitSettings, SetLimitRequest};

use super::{cluster, findings, output, problem, restart, scaled, signal};
use crate::support::nodes::Cluster;
use crate::support::{begin, deploy, end, events, eventually, settings, start};

const RELAY: &str = r#"
name: relay
version: 1.0.0
signals: {item: {}, go: {}}
steps:
  - {id: go, when: execution.run == 1, await: {signal: go}}
  - {id: again, after: [go], when: execution.run == 1, continue_as_new: {input: {}}}
  - id: all
    when: execution.run == 2
    for: {each: range(6), concurrency: 1}
    steps: [{id: one, await: {signal: item}}]
    result: "${steps.one.output.n}"
result: "${steps.all.output}"
"#;

/// Leaves `e` unable to commit the fourth of its carried signals. `waiter` needs the permit that `e` holds.
async fn interrupted(format: u32) -> Cluster {
    let mut settings = settings(1);
    settings.knows.format = format;
    let mut cluster = cluster(1, settings, scaled(100_000)).await;
    let node = cluster.node(1);
    deploy(node, RELAY).await;
    let limit = LimitSettings { workflow: Some("relay".into()), concurrency: Some(1), ..Default::default() };
    node.set_limit(&SetLimitRequest { name: "one".into(), settings: Some(limit), ..Default::default() }).await.unwrap();
    begin(node, start("relay", "e", "{}")).await;
    eventually("the permit", async || (events(node, "e").await.len() > 2).then_some(())).await;
    begin(node, start("relay", "waiter", "{}")).await;
    for (number, bytes) in [9_000, 10, 9_000, 30_000, 9_000, 10].into_iter().enumerate() {
        signal(node, "e", "item", number, bytes).await;
    }
    restart(&mut cluster, scaled(20_000)).await;
    signal(cluster.node(1), "e", "go", 0, 0).await;
    problem(cluster.node(1), "e", "internal_error").await;
    cluster
}

#[tokio::test(start_paused = true)]
async fn new_leader_carries_the_remaining_signals_and_the_execution_keeps_its_permit() {
    let mut cluster = interrupted(5).await;
    let state = cluster.node(1).show("e", None).await.unwrap();
    assert_eq!((state.summary.run, state.last_seq), (2, 4));
    assert_eq!(events(cluster.node(1), "waiter").await.len(), 2, "it has not started");
    restart(&mut cluster, scaled(40_000)).await;
    assert_eq!(output(cluster.node(1), "e").await, "[0,1,2,3,4,5]");
    assert_eq!(findings(cluster.node(1)).await, [""; 0]);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn signals_that_need_several_commits_wait_for_the_format_upgrade() {
    let mut cluster = interrupted(4).await;
    cluster.settings.knows = knows();
    restart(&mut cluster, scaled(40_000)).await;
    let node = cluster.node(1);
    let names_remedy = async || problem(node, "e", "internal_error").await.contains("cluster raise").then_some(());
    eventually("the remedy", names_remedy).await;
    let state = node.show("e", None).await.unwrap();
    assert_eq!((state.summary.run, state.summary.status), (1, "RUNNING"), "an older node can still cancel it");
    assert!(state.internal_error.unwrap().message.contains("orbit cluster raise"));
    eventually("the upgrade", async || node.upgrade_format(UpgradeMode::Do).await.ok()).await;
    assert_eq!(output(node, "e").await, "[0,1,2,3,4,5]");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn forced_cancel_ends_an_execution_between_its_runs() {
    for format in [4, 5] {
        let cluster = interrupted(format).await;
        let node = cluster.node(1);
        node.cancel("e", "", true).await.unwrap();
        assert_eq!(end(node, "e").await, "CANCELLED");
        eventually("the waiter's start", async || (events(node, "waiter").await.len() > 2).then_some(())).await;
        assert_eq!((node.broken_executions(), findings(node).await), (0, vec![]));
        cluster.end().await;
    }
}
