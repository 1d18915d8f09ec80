//! Bulk reruns, replaced failures and charts, across nodes, restarts and formats.

use orbit_actors::api::{BatchAction, ListExecutions};
use orbit_actors::engine::Settings;
use orbit_actors::error::Code;
use orbit_actors::internal::{BatchRequest, Comparison, ExecutionQuery, ProblemFilter, RecoveryAction};
use orbit_wire::api::GetActivityRequest;

use crate::support::nodes::Cluster;
use crate::support::{Node, close, deploy, eventually, open, settings, start};

const CHILD: &str = "{name: child, version: 1.0.0, steps: [{id: a, fail: {code: AS_WANTED}}]}";
const PARENT: &str = "{name: parent, version: 1.0.0, steps: [{id: a, workflow: {name: child, version: 1.0.0}}]}";
const TARGETS: u64 = 60;

fn of(workflow: &str) -> ExecutionQuery {
    ListExecutions { workflow: Some(workflow.to_owned()), ..ListExecutions::default() }.into()
}

fn rerun(workflow: &str) -> BatchRequest {
    let recovery = Some(RecoveryAction::Rerun { from_step: "a".to_owned(), version: None });
    BatchRequest { query: of(workflow), recovery, ..BatchRequest::default() }
}

async fn await_failed_parents(node: &Node, count: u64) {
    let mut query = of("parent");
    query.filter.status = Some("FAILED");
    eventually("the failures", async || node.count_matching(&query).await.ok().filter(|found| found.0 == count)).await;
}

#[tokio::test(start_paused = true)]
async fn each_target_has_one_rerun_although_every_node_restarts_during_the_batch() {
    let mut cluster = Cluster::start_placed(4, Settings { batch_rate: 20, ..settings(4) }, 3, &[]).await;
    deploy(cluster.node(1), CHILD).await;
    deploy(cluster.node(1), PARENT).await;
    for n in 0..TARGETS {
        cluster.node(1).start(start("parent", &format!("p{n}"), "{}")).await.unwrap();
    }
    await_failed_parents(cluster.node(1), TARGETS).await;
    let id = cluster.node(1).submit_batch(rerun("parent")).await.unwrap().batch_id.unwrap();
    for number in 1..=4 {
        let has_advanced = async || {
            let (count, _) = cluster.node(number).count_matching(&of("parent")).await.ok()?;
            (count > TARGETS + 5 * number).then_some(())
        };
        eventually("more reruns", has_advanced).await;
        let address = cluster.address(number);
        cluster.stop(number).await;
        cluster.restart(number, &address).await;
    }
    let node = cluster.node(1);
    let batch = eventually("the batch", async || node.batch(&id).await.ok().filter(|one| one.status == "DONE")).await;
    assert_eq!((batch.done, batch.errors), (TARGETS, Vec::new()));
    assert_eq!(node.count_matching(&of("parent")).await.unwrap().0, 2 * TARGETS);
    await_failed_parents(node, 2 * TARGETS).await;
    cluster.placed().await;
    for number in 1..=4 {
        for mut query in ["parent", "child"].map(of) {
            query.conditions.problem = ProblemFilter::named("failed");
            assert_eq!(cluster.node(number).count_matching(&query).await.unwrap().0, TARGETS, "{query:?}");
        }
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn shutdown_stores_the_last_counts() {
    let dir = tempfile::tempdir().unwrap();
    for starts in 0..3 {
        let node = open(dir.path(), settings(1)).await;
        deploy(&node, CHILD).await;
        let activity = node.activity(&GetActivityRequest { name: "child".to_owned(), period: None }).await.unwrap();
        assert_eq!(activity.intervals.iter().map(|interval| interval.failed).sum::<u64>(), starts);
        node.start(start("child", &format!("c{starts}"), "{}")).await.unwrap();
        close(node).await;
    }
}

#[tokio::test(start_paused = true)]
async fn format_4_stores_no_batch_that_an_older_runner_would_misread() {
    let (dir, mut settings) = (tempfile::tempdir().unwrap(), settings(1));
    settings.knows.format = 4;
    let node = open(dir.path(), settings).await;
    let delete = BatchRequest { query: of("child"), action: Some(BatchAction::Delete), ..BatchRequest::default() };
    let mut requests = [delete.clone(), delete.clone(), delete, rerun("child")];
    requests[0].query.conditions.comparisons.push(Comparison::parse("n.gt", "1").unwrap());
    requests[1].query.conditions.step = Some("a".to_owned());
    requests[2].query.conditions.finished_since_ms = Some(0);
    for request in requests {
        assert_eq!(node.submit_batch(request).await.unwrap_err().code, Code::ClusterFormat);
    }
    close(node).await;
}
