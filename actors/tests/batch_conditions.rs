//! A batch acts only on the executions that match in the commit that acts.

use std::time::Duration;

use futures::future::join_all;
use orbit_actors::api::{BatchAction, Fail, ListExecutions, Redrive, Registered, SendSignal};
use orbit_actors::engine::Settings;
use orbit_actors::error::Code;
use orbit_actors::internal::{BatchDetails, BatchRequest, ExecutionQuery, MigrationTarget, OnRepeat, RecoveryAction};

use crate::support::nodes::Cluster;
use crate::support::{Node, close, complete, deploy, end, events, eventually, json, open, poll, register};
use crate::support::{settings, start};

const INVOICE: &str = "{name: invoice, version: 1.0.0, signals: {pay: {}, note: {}}, \
    steps: [{id: paid, await: {signal: pay}}, {id: keep, after: [paid], sleep: 24h}]}";
const ORDER: &str = "{name: order, version: 1.0.0, tasks: {ship: {version: 1.0.0}}, steps: [{id: ship, task: ship}]}";

/// One execution per second.
fn slow() -> Settings {
    Settings { batch_rate: 1, ..settings(3) }
}

fn ids(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|n| format!("{prefix}-{n}")).collect()
}

fn action(action: BatchAction) -> BatchRequest {
    BatchRequest { action: Some(action), ..BatchRequest::default() }
}

fn cancel(force: bool) -> BatchRequest {
    action(BatchAction::Cancel { reason: String::new(), force })
}

fn redrive() -> BatchRequest {
    action(BatchAction::Redrive { steps: None, action: None, output: None })
}

fn rerun() -> BatchRequest {
    let recovery = Some(RecoveryAction::Rerun { from_step: "ship".to_owned(), version: None });
    BatchRequest { recovery, ..BatchRequest::default() }
}

fn unpaid() -> ExecutionQuery {
    let mut query = ExecutionQuery::default();
    query.conditions.step = Some("paid".to_owned());
    query
}

fn failed() -> ExecutionQuery {
    ListExecutions { status: Some("FAILED"), ..ListExecutions::default() }.into()
}

async fn submit(node: &Node, request: BatchRequest, query: ExecutionQuery, ids: Option<&[String]>) -> String {
    let workflows = vec!["invoice".to_owned(), "order".to_owned()];
    let request = BatchRequest { query, execution_ids: ids.map(<[_]>::to_vec), workflows, ..request };
    node.submit_batch(request).await.unwrap().batch_id.unwrap()
}

async fn until(node: &Node, id: &str, is_wanted: fn(&BatchDetails) -> bool) -> BatchDetails {
    eventually("the batch", async || node.batch_details(id).await.ok().filter(is_wanted)).await
}

/// The numbers of done, failed and skipped executions of a finished batch.
async fn result(node: &Node, id: &str) -> [u64; 3] {
    let batch = until(node, id, |batch| batch.state.status == "DONE").await;
    [batch.state.done, batch.state.failed, batch.skipped.unwrap_or(0)]
}

async fn start_invoices(node: &Node, ids: &[String]) {
    for id in ids {
        node.start(start("invoice", id, "{}")).await.unwrap();
    }
}

async fn pay(node: &Node, ids: &[String]) {
    let signal = |id: &String| SendSignal {
        execution_id: id.clone(),
        signal: "pay".to_owned(),
        payload: json("{}"),
        ..SendSignal::default()
    };
    for paid in join_all(ids.iter().map(|id| node.signal(signal(id)))).await {
        paid.unwrap();
    }
}

async fn fail_orders(node: &Node, worker: &Registered, ids: &[String]) {
    for id in ids {
        node.start(start("order", id, "{}")).await.unwrap();
        let token = poll(node, worker).await.token;
        let failure = Fail {
            token,
            error_code: "DOWN".to_owned(),
            error_message: String::new(),
            retryable: false,
            unknown: false,
            details: None,
            worker_session_id: None,
            free_slots: 0,
        };
        node.fail(failure).await.unwrap();
        assert_eq!(end(node, id).await, "FAILED");
    }
}

/// Completes tasks until none has come for a while, and returns the origins of their executions.
async fn ship_all(node: &Node, worker: &Registered) -> Vec<String> {
    let mut shipped = Vec::new();
    while let Some(task) = node.poll(&worker.worker_session_id, 1, Duration::from_secs(5)).await.unwrap().pop() {
        complete(node, &task, "{}").await;
        shipped.extend(task.execution_id.split("-rerun").next().map(str::to_owned));
    }
    shipped.sort();
    shipped
}

#[tokio::test(start_paused = true)]
async fn slow_batch_skips_the_invoices_that_are_paid_meanwhile() {
    let cluster = Cluster::start(3, slow()).await;
    let node = cluster.node(1);
    deploy(node, &INVOICE.replace("1.0.0", "0.9.0")).await;
    deploy(node, INVOICE).await;
    let target = MigrationTarget { version: "0.9.0".to_owned(), ..MigrationTarget::default() };
    let requests = [
        cancel(false),
        cancel(true),
        action(BatchAction::Pause),
        action(BatchAction::Resume),
        action(BatchAction::Signal { name: "note".to_owned(), payload: json("{}") }),
        BatchRequest { migration: Some(target), ..BatchRequest::default() },
    ];
    for (round, request) in requests.into_iter().enumerate() {
        let ids = ids(&format!("i{round}"), 10);
        start_invoices(node, &ids).await;
        let batch = submit(node, request, unpaid(), Some(&ids)).await;
        pay(node, &ids[1..]).await;
        let before = join_all(ids[1..].iter().map(|id| events(node, id))).await;
        assert_eq!(result(node, &batch).await, [1, 0, 9], "round {round}");
        assert_eq!(join_all(ids[1..].iter().map(|id| events(node, id))).await, before, "round {round}");
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn order_whose_redrive_has_finished_is_not_rerun_redriven_or_deleted() {
    let cluster = Cluster::start(3, slow()).await;
    let node = cluster.node(1);
    deploy(node, ORDER).await;
    let worker = register(node, "w", &["ship"]).await;
    let family = BatchRequest { child_workflows: Some(vec!["*".to_owned()]), ..action(BatchAction::Delete) };
    for (round, request) in [action(BatchAction::Delete), family, redrive(), rerun()].into_iter().enumerate() {
        let ids = ids(&format!("o{round}"), 2);
        fail_orders(node, &worker, &ids).await;
        let batch = submit(node, request, failed(), Some(&ids)).await;
        node.redrive(Redrive { execution_id: ids[1].clone(), steps: None, action: None, output: None }).await.unwrap();
        let shipped = ship_all(node, &worker).await;
        assert_eq!(result(node, &batch).await, [1, 0, 1], "round {round}");
        assert_eq!(shipped.iter().filter(|id| **id == ids[1]).count(), 1, "round {round}");
        assert_eq!(end(node, &ids[1]).await, "COMPLETED");
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn each_order_ships_once_although_two_batches_recover_it() {
    for pair in [[redrive(), rerun()], [rerun(), redrive()], [redrive(), redrive()], [rerun(), rerun()]] {
        let cluster = Cluster::start(3, Settings { batch_rate: 20, ..settings(3) }).await;
        let node = cluster.node(1);
        deploy(node, ORDER).await;
        let worker = register(node, "w", &["ship"]).await;
        let mut ids = ids("o", 20);
        fail_orders(node, &worker, &ids).await;
        let [first, second] = pair;
        // A filter takes the newest first, so each batch reaches orders that the other has already shipped.
        let batches = tokio::join!(submit(node, first, failed(), Some(&ids)), submit(node, second, failed(), None));
        ids.sort();
        assert_eq!(ship_all(node, &worker).await, ids);
        assert_eq!(result(node, &batches.0).await.iter().sum::<u64>(), 20);
        result(node, &batches.1).await;
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn repeated_chunk_counts_an_execution_that_shows_the_effect_as_done() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), slow()).await;
    deploy(&node, INVOICE).await;
    let ids = ids("i", 4);
    start_invoices(&node, &ids).await;
    let batch = submit(&node, cancel(false), unpaid(), Some(&ids)).await;
    // This is the state after a leader has cancelled the third invoice, and has failed before it could record that.
    node.cancel(&ids[2], "", false).await.unwrap();
    pay(&node, &ids[3..]).await;
    until(&node, &batch, |batch| batch.state.done > 0).await;
    close(node).await;
    let node = open(dir.path(), slow()).await;
    assert_eq!(result(&node, &batch).await, [3, 0, 1]);
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn bare_ids_and_format_5_have_no_precondition() {
    for (format, query) in [(5, unpaid()), (6, ExecutionQuery::default())] {
        let dir = tempfile::tempdir().unwrap();
        let mut settings = slow();
        settings.knows.format = format;
        let node = open(dir.path(), settings).await;
        deploy(&node, INVOICE).await;
        let ids = ids("i", 2);
        start_invoices(&node, &ids).await;
        let batch = submit(&node, cancel(false), query, Some(&ids)).await;
        pay(&node, &ids[1..]).await;
        assert_eq!(result(&node, &batch).await, [2, 0, 0]);
        let skips = node.submit_batch(BatchRequest { query: failed(), on_repeat: OnRepeat::Skip, ..redrive() }).await;
        assert_eq!(skips.err().map(|error| error.code), (format == 5).then_some(Code::ClusterFormat));
        close(node).await;
    }
}
