//! Fairness keys take turns, whatever their backlogs.

use super::*;

#[tokio::test(start_paused = true)]
async fn new_key_passes_a_backlog_on_any_shard_and_after_a_failover() {
    let mut cluster = cluster(3).await;
    let node = cluster.node(3).clone();
    let worker = register(&node, "w", &["work", "work.other"]).await;
    start_keyed(&node, "fan", "big-fan", r#"{"n": 10000}"#).await;
    for n in 0..12 {
        start_keyed(&node, "fan", &format!("big-{n}"), r#"{"n": 50}"#).await;
    }
    queued(&node, 10_600, 0).await;
    for n in 0..8 {
        let id = format!("small-{n}");
        start_keyed(&node, ["job", "other"][n % 2], &id, "{}").await;
        assert_includes(&run_tasks(&node, &worker, 20).await, &id);
    }

    let ids: Vec<_> = (0..6).map(|n| format!("late{n}-job")).collect();
    for id in &ids {
        start_keyed(&node, "job", id, "{}").await;
    }
    cluster.stop(1).await;
    queued(&node, 10_600 - 8 * 19 + 6, 0).await;
    cluster.recovered().await;
    let order = run_tasks(&node, &worker, 20).await;
    ids.iter().for_each(|id| assert_includes(&order, id));
    drop(node);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn new_key_passes_a_backlog_in_a_cluster_with_a_matcher() {
    let cluster = cluster(6).await;
    let (node, worker) = (cluster.node(6), register(cluster.node(6), "w", &["work"]).await);
    for n in 0..12 {
        start_keyed(node, "fan", &format!("big-{n}"), r#"{"n": 40}"#).await;
    }
    for n in 0..6 {
        let id = format!("small-{n}");
        start_keyed(node, "job", &id, "{}").await;
        assert_includes(&run_tasks(node, &worker, 20).await, &id);
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn keys_alternate_within_a_priority_and_each_is_served_oldest_first() {
    let cluster = cluster(1).await;
    let (node, worker) = (cluster.node(1), register(cluster.node(1), "w", &["work"]).await);
    for id in ["acme-1", "acme-2", "acme-3", "globex-1", "globex-2", "none-1", "none-2", "urgent-1", "urgent-2"] {
        let fairness_key = id.split('-').next().filter(|key| *key != "none").map(str::to_owned);
        let priority = id.starts_with("urgent").then_some(1);
        begin(node, StartExecution { fairness_key, priority, ..start("job", id, "{}") }).await;
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let expected = ["urgent-1", "urgent-2", "none-1", "globex-1", "acme-1", "none-2", "globex-2", "acme-2", "acme-3"];
    assert_eq!(run_tasks(node, &worker, 9).await, expected);
    cluster.end().await;
}

/// The lanes do not fit in memory, so each is read again and again.
#[tokio::test(start_paused = true)]
async fn every_task_of_many_lanes_and_priorities_runs_once_after_a_restart() {
    let mut cluster = Cluster::start(1, settings(1)).await;
    deploy(cluster.node(1), WORKFLOWS).await;
    for n in 0..300 {
        let (fairness_key, priority) = (Some(format!("key{}", n / 2)), Some(2 + 2 * u8::from(n % 2 == 0)));
        let request = StartExecution { fairness_key, priority, ..start("fan", &format!("f{n}"), r#"{"n": 5}"#) };
        begin(cluster.node(1), request).await;
    }
    let address = cluster.address(1);
    cluster.stop(1).await;
    cluster.restart(1, &address).await;
    let (node, mut order) = (cluster.node(1), Vec::new());
    let worker = register(node, "w", &["work"]).await;
    while order.len() < 1_500 {
        for task in node.poll(&worker.worker_session_id, 1, Duration::from_secs(1)).await.unwrap() {
            order.push(task.execution_id[1..].parse::<u32>().unwrap());
            complete(node, &task, "{}").await;
        }
    }
    assert!(order[..750].iter().all(|n| n % 2 == 1), "{order:?}");
    queued(node, 0, 0).await;
    cluster.end().await;
}
