//! Dispatch on six nodes, where demand goes through the matcher and token lists go only to the leaders concerned.
//!
//! The scenarios share one cluster, because it takes seconds to form.

use std::time::Duration;

use orbit_actors::api::{Complete, Registered, StartExecution};
use orbit_actors::engine::Settings;
use orbit_wire::node::workers::What;

use crate::support::nodes::Cluster;
use crate::support::{Node, begin, complete, deploy, eventually, json, poll, register, settings, start};

const JOB: &str = "{name: job, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: one, task: work}]}";
const NODES: u64 = 6;
/// Enough executions to use every shard.
const JOBS: usize = 18;

#[tokio::test(start_paused = true)]
async fn six_nodes_dispatch_without_broadcasts_and_survive_the_loss_of_the_matcher() {
    let settings = Settings { receipt_timeout: Duration::from_millis(200), ..settings(6) };
    let mut cluster = Cluster::start_placed(NODES, settings, 3, &[]).await;
    deploy(cluster.node(1), JOB).await;
    let node = cluster.node(NODES).clone();
    let worker = register(&node, "w", &["work"]).await;

    broadcasts_end(&cluster, &node, &worker).await;
    urgent_tasks_of_all_nodes_go_first(&cluster, &node, &worker).await;
    leaders_detect_lost_and_cancelled_tasks(&cluster, &node, &worker).await;

    // Node 1 has led the metadata group since it created the cluster.
    start_jobs(&node, "orphan", 3).await;
    cluster.stop(1).await;
    for _ in 0..JOBS {
        assert!(poll(&node, &worker).await.execution_id.starts_with("orphan"));
    }
    drop(node);
    cluster.end().await;
}

async fn start_jobs(node: &Node, prefix: &str, priority: u8) {
    for n in 0..JOBS {
        begin(node, StartExecution { priority: Some(priority), ..start("job", &format!("{prefix}-{n}"), "{}") }).await;
    }
}

/// Nodes broadcast until their health polls have shown that the peers use the matcher.
async fn broadcasts_end(cluster: &Cluster, node: &Node, worker: &Registered) {
    let mut started = 0;
    let quiet = async || {
        cluster.wires.take_worker_calls();
        for _ in 0..JOBS {
            started += 1;
            let request = start("job", &format!("idle-{started}"), "{}");
            let (task, _) = tokio::join!(poll(node, worker), begin(cluster.node(2), request));
            node.heartbeat(&worker.worker_session_id, Some(std::slice::from_ref(&task.token))).await.unwrap();
            complete(node, &task, "{}").await;
        }
        let calls = cluster.wires.take_worker_calls();
        let is_broadcast = |call: &What| matches!(call, What::Demand(_) | What::Heartbeat(_));
        (!calls.iter().any(is_broadcast) && calls.iter().any(|call| matches!(call, What::Matches(_)))).then_some(())
    };
    eventually("tasks without a broadcast", quiet).await;
}

/// The worker offers its slot with each result. The slot must not stay with that result's leader.
async fn urgent_tasks_of_all_nodes_go_first(cluster: &Cluster, node: &Node, worker: &Registered) {
    // After a late report, a node dispatches without the matcher for a while. That can spoil a round.
    let mut orders = Vec::new();
    for round in 0..3 {
        start_jobs(cluster.node(2), &format!("routine-{round}"), 5).await;
        start_jobs(cluster.node(3), &format!("urgent-{round}"), 1).await;
        let order = delivery_order(node, worker).await;
        if order[..JOBS].iter().filter(|id| id.starts_with("urgent")).count() >= JOBS - 4 {
            return;
        }
        orders.push(order);
    }
    panic!("routine tasks overtook urgent ones: {orders:?}");
}

/// Completes two sets of jobs with one slot, and returns their ids.
async fn delivery_order(node: &Node, worker: &Registered) -> Vec<String> {
    let (mut order, mut next) = (Vec::new(), None);
    for _ in 0..2 * JOBS {
        let task = match next {
            Some(task) => task,
            None => poll(node, worker).await,
        };
        order.push(task.execution_id);
        let worker_session_id = Some(worker.worker_session_id.clone());
        let result = Complete { token: task.token, output: json("{}"), worker_session_id, free_slots: 1 };
        next = node.complete(result).await.unwrap().tasks.unwrap().pop();
    }
    order
}

async fn leaders_detect_lost_and_cancelled_tasks(cluster: &Cluster, node: &Node, worker: &Registered) {
    let session = &worker.worker_session_id;
    start_jobs(node, "held", 3).await;
    let mut tasks = Vec::new();
    for _ in 0..JOBS {
        tasks.push(poll(node, worker).await);
    }
    let tokens: Vec<_> = tasks.iter().map(|task| task.token.clone()).collect();
    assert!(node.heartbeat(session, Some(&tokens)).await.unwrap().cancel.is_empty());
    let counted = async || (cluster.node(2).workers().await.unwrap()[0].in_flight == JOBS as u64).then_some(());
    eventually("a count of all tasks on another node", counted).await;

    for task in &tasks[..JOBS / 2] {
        cluster.node(4).cancel(&task.execution_id, "test", true).await.unwrap();
    }
    let mut cancelled = tokens[..JOBS / 2].to_vec();
    cancelled.sort();
    let told = async || (node.heartbeat(session, Some(&tokens)).await.unwrap().cancel == cancelled).then_some(());
    eventually("the cancellations", told).await;

    // An empty list names no shard, but must reach every leader that expects a task in it.
    let mut redelivered = 0;
    let all = async || {
        node.heartbeat(session, Some(&[])).await.unwrap();
        for task in node.poll(session, 1, Duration::ZERO).await.unwrap() {
            assert!(task.redelivery);
            complete(node, &task, "{}").await;
            redelivered += 1;
        }
        (redelivered == JOBS / 2).then_some(())
    };
    eventually("the lost tasks", all).await;
}
