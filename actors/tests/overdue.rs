//! No task starts after its run's timeout or its step's deadline, even if the timer is late.

use std::time::Duration;

use orbit_actors::api::{Redrive, Registered, SendSignal, StartExecution};
use orbit_wire::api::MigrateExecutionRequest;

use crate::support::nodes::Cluster;
use crate::support::{Node, begin, complete, deploy, end, events, json, poll, register, settings, start};

/// The sleeps of `naps` are a backlog, which makes the later timers late. Some of the `parcels` share an outbox slot.
const WORKFLOWS: &str = "
name: timeout
version: 1.0.0
tasks: {t: {version: 1.0.0}}
timeout: 3s
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: ship, after: [charge], task: t}
  - {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}
---
name: deadline
version: 1.0.0
tasks: {t: {version: 1.0.0}}
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: delivery, after: [charge], deadline: 3s, steps: [{id: ship, task: t}]}
  - {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}
---
name: shipment
version: 1.0.0
tasks: {t: {version: 1.0.0}}
steps: [{id: ship, task: t}]
---
name: delivery
version: 1.0.0
steps: [{id: parcels, for: {each: range(200)}, workflow: {name: shipment, version: 1.0.0}}]
---
name: parent
version: 1.0.0
tasks: {t: {version: 1.0.0}}
timeout: 3s
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: delivery, after: [charge], workflow: {name: delivery, version: 1.0.0}}
  - {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}
---
name: warehouse
version: 1.0.0
tasks: {t: {version: 1.0.0}}
signals: {go: {}}
steps: [{id: wait, await: {signal: go}}, {id: ship, after: [wait], task: t}]
---
name: sender
version: 1.0.0
tasks: {t: {version: 1.0.0}}
timeout: 3s
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: release, after: [charge], signal: {name: go, execution: warehouse}}
  - {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}
---
name: crowd
version: 1.0.0
tasks: {t: {version: 1.0.0}}
timeout: 3s
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: parcels, after: [charge], for: {each: range(1000)}, workflow: {name: shipment, version: 1.0.0}}
---
name: slow
version: 1.0.0
tasks: {t: {version: 1.0.0}}
steps:
  - {id: pack, task: t, compensate: {task: t}}
  - {id: ship, after: [pack], workflow: {name: shipment, version: 1.0.0}}
---
name: carrier
version: 1.0.0
steps: [{id: slow, workflow: {name: slow, version: 1.0.0}}]
---
name: lenient
version: 1.0.0
steps: [{id: carrier, deadline: 3s, workflow: {name: carrier, version: 1.0.0}}]
---
name: lenient
version: 2.0.0
steps: [{id: carrier, workflow: {name: carrier, version: 1.0.0}}]
---
name: draining
version: 1.0.0
timeout: 3s
signals: {go: {}}
handlers: {event: {go: [{id: slow, workflow: {name: slow, version: 1.0.0}}]}}
done_when: steps.rest.status == 'succeeded'
steps: [{id: rest, sleep: 1s}, {id: long, sleep: 1h}]
---
name: late
version: 1.0.0
timeout: 3s
steps: [{id: nap, sleep: 4s}]
---
name: race
version: 1.0.0
tasks: {t: {version: 1.0.0}}
timeout: 3s
done_when: steps.rest.status == 'succeeded'
steps:
  - {id: rest, sleep: 2s}
  - {id: ship, task: t}
  - {id: naps, for: {each: range(300)}, steps: [{id: nap, sleep: 1s}]}
";

async fn cluster() -> Cluster {
    let cluster = Cluster::start(1, settings(1)).await;
    deploy(cluster.node(1), WORKFLOWS).await;
    cluster
}

/// Waits past every timeout, then resumes `order` while the worker polls. Returns the step of the worker's task.
async fn resume_late(node: &Node, worker: &Registered) -> Option<String> {
    tokio::time::sleep(Duration::from_secs(4)).await;
    let polled = node.poll(&worker.worker_session_id, 1, Duration::from_secs(5));
    let (tasks, resumed) = tokio::join!(biased; polled, node.resume("order"));
    resumed.unwrap();
    let task = tasks.unwrap().pop()?;
    if task.step_id.starts_with("compensate:") {
        complete(node, &task, "{}").await;
    }
    Some(task.step_id)
}

#[tokio::test(start_paused = true)]
async fn resume_after_the_timeout_starts_no_task_in_the_run_a_child_or_a_signals_receiver() {
    for workflow in ["timeout", "parent", "sender", "crowd"] {
        let cluster = cluster().await;
        let node = cluster.node(1);
        let worker = register(cluster.node(1), "w", &["t"]).await;
        begin(node, start("warehouse", "warehouse", "{}")).await;
        begin(node, start(workflow, "order", "{}")).await;
        let charge = poll(node, &worker).await;
        node.pause("order").await.unwrap();
        complete(node, &charge, "{}").await;
        assert_eq!(resume_late(node, &worker).await.unwrap(), "compensate:charge", "{workflow}");
        assert_eq!(end(node, "order").await, "TIMED_OUT");
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn resume_after_a_timeout_or_deadline_dispatches_no_queued_task() {
    for (workflow, status) in [("timeout", "TIMED_OUT"), ("deadline", "FAILED")] {
        let cluster = cluster().await;
        let node = cluster.node(1);
        let worker = register(cluster.node(1), "w", &["t"]).await;
        begin(node, start(workflow, "order", "{}")).await;
        complete(node, &poll(node, &worker).await, "{}").await;
        node.pause("order").await.unwrap();
        assert_eq!(resume_late(node, &worker).await.unwrap(), "compensate:charge", "{workflow}");
        assert_eq!(end(node, "order").await, status);
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn timer_that_was_due_before_the_timeout_still_fires_first() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    let worker = register(cluster.node(1), "w", &["t"]).await;
    begin(node, start("race", "order", "{}")).await;
    node.pause("order").await.unwrap();
    assert_eq!(resume_late(node, &worker).await, None);
    assert_eq!(end(node, "order").await, "COMPLETED");
    cluster.end().await;
}

/// Pauses `order` past its deadline while its grandchild packs. Returns once that has stopped by itself.
async fn pack_past_the_deadline(node: &Node, worker: &Registered) {
    begin(node, StartExecution { version: Some("1.0.0".to_owned()), ..start("lenient", "order", "{}") }).await;
    let pack = poll(node, worker).await;
    node.pause("order").await.unwrap();
    tokio::time::sleep(Duration::from_secs(4)).await;
    complete(node, &pack, "{}").await;
    node.resume(&pack.execution_id).await.unwrap();
    assert!(node.poll(&worker.worker_session_id, 1, Duration::from_secs(2)).await.unwrap().is_empty());
    assert_eq!(node.show(&pack.execution_id, None).await.unwrap().summary.status, "PAUSED");
}

#[tokio::test(start_paused = true)]
async fn descendant_of_a_paused_execution_stops_at_its_deadline() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    let worker = register(cluster.node(1), "w", &["t"]).await;
    pack_past_the_deadline(node, &worker).await;
    assert_eq!(resume_late(node, &worker).await.unwrap(), "compensate:pack");
    assert_eq!(end(node, "order").await, "FAILED");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn resume_of_a_running_descendant_past_its_deadline_records_nothing() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    let worker = register(cluster.node(1), "w", &["t"]).await;
    pack_past_the_deadline(node, &worker).await;
    let before = events(node, "order.carrier").await;
    node.resume("order.carrier").await.unwrap();
    assert_eq!(events(node, "order.carrier").await, before);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn descendant_goes_on_once_a_migration_has_removed_the_deadline() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    let worker = register(cluster.node(1), "w", &["t"]).await;
    pack_past_the_deadline(node, &worker).await;
    let execution_id = "order".to_owned();
    let version = "2.0.0".to_owned();
    node.migrate(&MigrateExecutionRequest { execution_id, version, ..Default::default() }).await.unwrap();
    complete(node, &poll(node, &worker).await, "{}").await;
    assert_eq!(end(node, "order.carrier").await, "COMPLETED");
    node.resume("order").await.unwrap();
    assert_eq!(end(node, "order").await, "COMPLETED");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn child_of_a_handler_goes_on_once_its_parent_has_closed_in_time() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    let worker = register(cluster.node(1), "w", &["t"]).await;
    begin(node, start("draining", "order", "{}")).await;
    let execution_id = "order".to_owned();
    let signal = "go".to_owned();
    node.signal(SendSignal { execution_id, signal, payload: json("{}"), dedup_id: None, start: None }).await.unwrap();
    let pack = poll(node, &worker).await;
    tokio::time::sleep(Duration::from_secs(4)).await;
    complete(node, &pack, "{}").await;
    complete(node, &poll(node, &worker).await, "{}").await;
    assert_eq!(end(node, "order").await, "COMPLETED");
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn every_redrive_gets_the_same_timeout() {
    let cluster = cluster().await;
    let node = cluster.node(1);
    begin(node, start("late", "order", "{}")).await;
    for _ in 0..3 {
        assert_eq!(end(node, "order").await, "TIMED_OUT");
        node.redrive(Redrive { execution_id: "order".to_owned(), ..Redrive::default() }).await.unwrap();
    }
    cluster.end().await;
}
