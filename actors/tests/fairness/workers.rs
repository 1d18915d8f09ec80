//! The choice among workers.

use futures::future::join_all;
use orbit_actors::api::{Complete, Delivery, Fail, Register, StartExecution, TaskVersion};
use orbit_actors::engine::Connection;
use orbit_actors::error::Code;
use orbit_wire::api::{DrainWorkerRequest, LimitSettings, SetLimitRequest};

use super::*;
use crate::support::{end, events};

async fn fail(node: &Node, task: &Task) {
    let failure = Fail {
        token: task.token.clone(),
        error_code: "BROKEN".into(),
        error_message: String::new(),
        retryable: true,
        unknown: false,
        details: None,
        worker_session_id: None,
        free_slots: 0,
    };
    node.fail(failure).await.unwrap();
}

/// Runs tasks with one slot, for ever. Without a duration, it fails each at once.
async fn work(node: &Node, id: &str, duration: Option<Duration>) {
    let worker = register(node, id, &["work"]).await;
    loop {
        for task in node.poll(&worker.worker_session_id, 1, Duration::from_secs(5)).await.unwrap() {
            match duration {
                None => fail(node, &task).await,
                Some(duration) => {
                    tokio::time::sleep(duration).await;
                    complete(node, &task, "{}").await;
                }
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn broken_worker_fails_no_execution_and_shows_its_failures() {
    for nodes in [1, 3] {
        let cluster = cluster(nodes).await;
        let node = |number: u64| cluster.node(1 + number % nodes);
        for n in 0..40 {
            begin(node(0), start("job", &format!("job-{n}"), "{}")).await;
        }
        let slow = Some(Duration::from_secs(2));
        let workers = [("a", slow), ("b", slow), ("c", slow), ("broken", None)];
        let workers = join_all((0..).zip(workers).map(|(number, (id, duration))| work(node(number), id, duration)));
        let ends = async {
            for n in 0..40 {
                assert_eq!(end(node(0), &format!("job-{n}")).await, "COMPLETED", "on {nodes} nodes");
            }
        };
        tokio::select! { _ = workers => {}, () = ends => {} }
        let reports = node(1).worker_reports().await.unwrap();
        let (broken, healthy): (Vec<_>, Vec<_>) = reports.iter().partition(|it| it.worker_id == "broken");
        assert!(broken[0].recent_failures > 20 && broken[0].recent_failures == broken[0].recent_results, "{broken:?}");
        assert_eq!(healthy.iter().map(|it| it.recent_results - it.recent_failures).sum::<u64>(), 40);
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn retry_returns_to_the_same_worker_if_no_other_takes_it() {
    let cluster = cluster(1).await;
    let node = cluster.node(1);
    let (worker, _busy) = (register(node, "w", &["work"]).await, register(node, "busy", &["work"]).await);
    begin(node, start("job", "job", "{}")).await;
    for attempt in 1..=3 {
        let task = poll(node, &worker).await;
        assert_eq!(task.attempt, attempt);
        fail(node, &task).await;
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn retry_takes_the_idle_worker_before_its_queue_timeout() {
    let cluster = cluster(1).await;
    let node = cluster.node(1);
    let step = "{id: a, task: work, queue_timeout: 3s, retry: {max_attempts: 9, initial_delay: 1ms}}";
    deploy(node, &format!("name: urgent\nversion: 1.0.0\ntasks: {{work: {{version: 1.0.0}}}}\nsteps: [{step}]")).await;
    let (worker, _busy) = (register(node, "w", &["work"]).await, register(node, "busy", &["work"]).await);
    begin(node, start("urgent", "u", "{}")).await;
    for attempt in 1..=5 {
        let task = poll(node, &worker).await;
        assert_eq!(task.attempt, attempt);
        fail(node, &task).await;
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn retries_do_not_hold_a_limit_for_a_worker_that_stays_busy() {
    let cluster = cluster(1).await;
    let node = cluster.node(1);
    let settings = Some(LimitSettings { task: Some("work".into()), concurrency: Some(2), ..Default::default() });
    node.set_limit(&SetLimitRequest { name: "two".into(), settings, ..Default::default() }).await.unwrap();
    let (worker, _busy) = (register(node, "w", &["work"]).await, register(node, "busy", &["work"]).await);
    for n in 0..8 {
        begin(node, start("job", &format!("poison-{n}"), "{}")).await;
        fail(node, &poll(node, &worker).await).await;
    }
    queued(node, 2, 6).await;
    begin(node, start("job", "good", "{}")).await;
    let began = tokio::time::Instant::now();
    while let task = poll(node, &worker).await
        && task.execution_id != "good"
    {
        fail(node, &task).await;
    }
    assert!(began.elapsed() < Duration::from_secs(15));
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn fan_out_is_spread_over_the_workers_of_all_nodes() {
    let cluster = cluster(3).await;
    let mut streams = Vec::new();
    for n in 0..6 {
        let worker = crate::support::worker(&format!("w{n}"), &["work"]);
        streams.push(cluster.node(1 + n % 3).connect(worker).await.unwrap());
    }
    streams.iter().for_each(|stream| stream.offer_slots(100));
    begin(cluster.node(1), start("fan", "fan", r#"{"n": 24}"#)).await;
    let counts = async || {
        let counts: Vec<_> = streams.iter().map(|stream| stream.deliveries.len()).collect();
        (counts.iter().sum::<usize>() == 24).then_some(counts)
    };
    assert_eq!(eventually("all tasks", counts).await, [4; 6]);
    drop(streams);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn fan_out_does_not_wait_for_busy_workers_of_other_nodes() {
    let cluster = cluster(3).await;
    for n in 1..=3 {
        register(cluster.node(n), &format!("busy{n}"), &["work"]).await;
    }
    let stream = cluster.node(1).connect(crate::support::worker("idle", &["work"])).await.unwrap();
    stream.offer_slots(200);
    for n in 0..6 {
        begin(cluster.node(1), start("fan", &format!("fan-{n}"), r#"{"n": 24}"#)).await;
    }
    tokio::time::sleep(Duration::from_millis(500)).await;
    assert_eq!(stream.deliveries.len(), 6 * 24);
    drop(stream);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn drained_worker_finishes_its_task_and_gets_no_other_on_any_node() {
    let mut cluster = cluster(3).await;
    let (node, other) = (cluster.node(2).clone(), cluster.node(3).clone());
    let drain = async |undo| {
        let request = DrainWorkerRequest { worker_id: "w".into(), undo };
        retry("a drain", || other.drain_worker(&request)).await.unwrap()
    };
    let built_in = DrainWorkerRequest { worker_id: "orbit".into(), undo: false };
    assert_eq!(other.drain_worker(&built_in).await.unwrap_err().code, Code::InvalidRequest);
    let worker = register(&node, "w", &["work"]).await;
    begin(&node, start("job", "held", "{}")).await;
    let held = poll(&node, &worker).await;
    assert_eq!(drain(false).await.warnings, ["no other worker serves work 1.0.0"]);
    complete(&node, &held, "{}").await;
    assert_eq!(end(&node, "held").await, "COMPLETED");

    cluster.stop(1).await;
    for n in 0..6 {
        begin(&node, start("job", &format!("job-{n}"), "{}")).await;
    }
    let restarted = register(&node, "w", &["work"]).await;
    for session in [&worker, &restarted] {
        assert_eq!(node.poll(&session.worker_session_id, 1, Duration::from_secs(2)).await.unwrap(), []);
    }
    assert!(!events(&node, "job-0").await.concat().contains("StepDispatched"));
    assert_eq!(node.queues().await.unwrap().queues[0].workers, 0);
    drain(true).await;
    run_tasks(&node, &restarted, 6).await;
    drop((node, other));
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn urgent_steps_run_in_a_row_beside_a_backlog() {
    const CHAIN: &str = "name: chain\nversion: 1.0.0\ntasks: {work: {version: 1.0.0}}\nsteps: \
        [{id: a, task: work}, {id: b, after: [a], task: work}, {id: c, after: [b], task: work}]";
    for nodes in [1, 3] {
        let cluster = cluster(nodes).await;
        let node = cluster.node(1);
        crate::support::deploy(node, CHAIN).await;
        for n in 0..30 {
            begin(node, StartExecution { priority: Some(5), ..start("job", &format!("bulk-{n}"), "{}") }).await;
        }
        let session = register(node, "w", &["work"]).await.worker_session_id;
        for id in ["urgent-0", "urgent-1", "urgent-2", "urgent-3"] {
            begin(node, StartExecution { priority: Some(1), ..start("chain", id, "{}") }).await;
            tokio::time::sleep(Duration::from_secs(1)).await;
            let mut tasks = node.poll(&session, 1, Duration::from_secs(5)).await.unwrap();
            for (step, free_slots) in [("a", 1), ("b", 1), ("c", 0)] {
                let Task { token, execution_id, step_id, .. } = tasks.remove(0);
                assert_eq!((execution_id.as_str(), step_id.as_str()), (id, step), "on {nodes} nodes");
                let worker_session_id = Some(session.clone());
                let result = Complete { token, output: Default::default(), worker_session_id, free_slots };
                tasks = node.complete(result).await.unwrap().tasks.unwrap_or_default();
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn long_single_tasks_are_spread_by_worker_and_not_by_node() {
    let cluster = cluster(3).await;
    let mut streams = Vec::new();
    for (number, node) in [1, 2, 3, 3, 3, 3].into_iter().enumerate() {
        streams.push(open_stream(cluster.node(node), &format!("w{number}")).await);
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    for n in 0..48 {
        begin(cluster.node(1), start("job", &format!("job-{n}"), "{}")).await;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    tokio::time::sleep(Duration::from_millis(200)).await;
    let counts = Vec::from_iter(streams.iter().map(|stream| stream.deliveries.len()));
    assert!(counts.iter().sum::<usize>() == 48 && counts.iter().all(|count| (5..=11).contains(count)), "{counts:?}");
}

async fn open_stream(node: &Node, id: &str) -> Connection {
    let contracts = vec![TaskVersion { task_name: "work".into(), contract_version: "1.0.0".into() }];
    let request = Register { worker_id: id.into(), contracts, slots: Some(100), ..Register::default() };
    let stream = node.connect(request).await.unwrap();
    stream.offer_slots(100);
    stream
}

#[tokio::test(start_paused = true)]
async fn workers_of_one_node_move_until_each_node_has_its_share() {
    let cluster = cluster(3).await;
    let mut workers = Vec::new();
    for number in 0..6 {
        workers.push((1, open_stream(cluster.node(1), &format!("w{number}")).await));
    }
    let mut moves = 0;
    for _ in 0..300 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        for (number, (node, stream)) in workers.iter_mut().enumerate() {
            let session = stream.session.worker_session_id.clone();
            cluster.node(*node).heartbeat(&session, Some(&[])).await.unwrap();
            if stream.deliveries.try_recv() == Ok(Delivery::Drain) {
                *node = *node % 3 + 1;
                let contracts = vec![TaskVersion { task_name: "work".into(), contract_version: "1.0.0".into() }];
                let worker_id = format!("w{number}");
                let request =
                    Register { worker_id, contracts, worker_session_id: Some(session), ..Register::default() };
                *stream = cluster.node(*node).connect(request).await.unwrap();
                moves += 1;
            }
        }
    }
    let on = |node| workers.iter().filter(|(at, _)| *at == node).count();
    assert_eq!(([1, 2, 3].map(on), moves), ([2, 2, 2], 6));
}
