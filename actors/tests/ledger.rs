//! Open items of executions that ran before the cluster had a ledger.

use std::collections::BTreeSet;

use orbit_actors::api::SendSignal;
use orbit_actors::engine::UpgradeMode;
use orbit_actors::error::Code;
use orbit_actors::internal::ExecutionQuery;
use orbit_wire::api::SettleItemsRequest;

use crate::support::{Node, close, complete, deploy, end, eventually, json, open, poll, register, settings, start};

const ORDER: &str = "
name: order
version: 1.0.0
tasks: {t: {version: 1.0.0}}
signals: {pay: {}}
steps: [{id: charge, task: t, compensate: {task: t}}, {id: ship, task: t, after: [charge]}]
handlers: {event: {pay: [{id: book, compute: 1 / event.missing}]}}";

async fn problem_kinds(node: &Node) -> BTreeSet<String> {
    let groups = node.problems(ExecutionQuery::default(), None).await.unwrap().groups;
    groups.into_iter().filter(|group| group.count > 0).map(|group| group.kind).collect()
}

#[tokio::test(start_paused = true)]
async fn no_problem_is_lost_while_the_format_is_raised() {
    let dir = tempfile::tempdir().unwrap();
    let mut older = settings(2);
    older.knows.format = 5;
    let node = open(dir.path(), older).await;
    deploy(&node, ORDER).await;
    let worker = register(&node, "w", &["t"]).await;
    for id in ["forced", "dropped"] {
        node.start(start("order", id, "{}")).await.unwrap();
        complete(&node, &poll(&node, &worker).await, "1").await;
        let ship = poll(&node, &worker).await;
        if id == "forced" {
            node.cancel(id, "", true).await.unwrap();
        } else {
            let (execution_id, signal) = (id.to_owned(), "pay".to_owned());
            node.signal(SendSignal { execution_id, signal, payload: json("{}"), ..SendSignal::default() })
                .await
                .unwrap();
            complete(&node, &ship, "1").await;
        }
        end(&node, id).await;
    }
    let before = problem_kinds(&node).await;
    assert_eq!(Vec::from_iter(&before), ["compensation_failed", "dropped_signal", "uncertain_effects"]);
    let settle = |id: &str| SettleItemsRequest { execution_id: id.into(), reason: "ok".into(), ..Default::default() };
    assert_eq!(node.settle(&settle("forced"), None).await.unwrap_err().code, Code::ClusterFormat);
    close(node).await;

    let node = open(dir.path(), settings(2)).await;
    assert_eq!(problem_kinds(&node).await, before);
    eventually("the upgrade", async || node.upgrade_format(UpgradeMode::Do).await.ok()).await;
    // The clock is simulated. The backfill begins within a minute of the upgrade.
    for second in 0..120 {
        assert_eq!(problem_kinds(&node).await, before, "after {second} s");
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    }
    assert_eq!(node.check_cluster(None).await.unwrap().findings_total, 0);
    for id in ["forced", "dropped"] {
        node.settle(&settle(id), None).await.unwrap();
    }
    assert_eq!(problem_kinds(&node).await, BTreeSet::new());
    close(node).await;
}
