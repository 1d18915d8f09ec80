//! Messages between executions (child starts, signals and results), across shards and restarts, on a real disk.

use orbit_actors::api::{ListExecutions, SendSignal};
use orbit_actors::error::Code;

use crate::support::{
    Node, active, close, complete, deploy, end, events, eventually, json, open, poll, register, settings, start,
};

const FAMILY: &str = r#"
name: parent
version: 1.0.0
workflows: {child: {version: 1.0.0}}
input:
  type: object
  properties: {n: {type: integer, default: 1}, task: {type: boolean, default: false}, bad: {type: integer, default: -1}}
steps:
  - id: all
    for: {each: range(input.n), concurrency: 10000}
    workflow: {name: child}
    input: {i: "${item}", task: "${input.task}", bad: "${item == input.bad}"}
result: "${steps.all.output.map(x, x.i).sum()}"
---
name: child
version: 1.0.0
input: {type: object, required: [i, task, bad]}
tasks: {work: {version: 1.0.0}, undo: {version: 1.0.0}}
steps:
  - {id: work, when: "input.task", task: work, retry: {max_attempts: 1}, compensate: {task: undo}}
  - {id: bad, when: "input.bad", fail: {code: UNLUCKY, message: thirteen}}
result: {i: "${input.i}"}
"#;

async fn all(node: &Node) -> Vec<(String, &'static str)> {
    let (mut found, mut cursor) = (Vec::new(), None);
    loop {
        let page = node.list(ListExecutions { limit: 1_000, cursor, ..ListExecutions::default() }).await.unwrap();
        found.extend(page.executions.into_iter().map(|summary| (summary.execution_id, summary.status)));
        cursor = page.next_cursor;
        if cursor.is_none() {
            return found;
        }
    }
}

/// Waits until the outbox is empty, then checks consistency.
async fn await_empty_outbox(node: &Node) {
    eventually("an empty outbox", async || (node.messages_under_way().unwrap() == 0).then_some(())).await;
    assert_eq!(node.check().unwrap(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn each_child_runs_once_and_returns_its_result() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, FAMILY).await;
    node.start(start("parent", "p", r#"{"n": 13}"#)).await.unwrap();
    assert_eq!(end(&node, "p").await, "COMPLETED");
    let state = node.show("p", None).await.unwrap();
    assert_eq!(state.output.unwrap().as_str(), "78");
    let executions = all(&node).await;
    assert_eq!(executions.len(), 14);
    assert!(executions.iter().all(|(_, status)| *status == "COMPLETED"), "{executions:?}");
    let child = node.show("p.all.7", None).await.unwrap();
    assert_eq!(child.summary.parent.unwrap().execution_id, "p");
    await_empty_outbox(&node).await;
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_child_fails_the_parent_step_with_the_same_error_code() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(4)).await;
    deploy(&node, FAMILY).await;
    node.start(start("parent", "p", r#"{"n": 14, "bad": 13}"#)).await.unwrap();
    assert_eq!(end(&node, "p").await, "FAILED");
    let error = node.show("p", None).await.unwrap().error.unwrap();
    assert_eq!((error.code.as_str(), error.message.as_str()), ("UNLUCKY", "thirteen"));
    assert_eq!(error.details.unwrap().as_str(), r#"{"child_execution_id":"p.all.13","index":13}"#);
    await_empty_outbox(&node).await;
    close(node).await;
}

/// Every message is stored before it is sent. After a restart, the node resends the unacknowledged messages, and none
/// takes effect twice.
#[tokio::test(flavor = "multi_thread")]
async fn children_run_exactly_once_across_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = open(dir.path(), settings(16)).await;
    deploy(&node, FAMILY).await;
    let mut interrupted = 0;
    for n in 0..8 {
        node.start(start("parent", &format!("p{n}"), r#"{"n": 60}"#)).await.unwrap();
        interrupted += u32::from(node.messages_under_way().unwrap() > 0);
        close(node).await;
        node = open(dir.path(), settings(16)).await;
    }
    println!("{interrupted} of 8 restarts with messages under way");
    assert!(interrupted > 2, "{interrupted} restarts with messages under way are too few to be a test");
    for n in 0..8 {
        assert_eq!(end(&node, &format!("p{n}")).await, "COMPLETED");
    }
    await_empty_outbox(&node).await;
    let executions = all(&node).await;
    assert_eq!(executions.len(), 8 * 61);
    assert!(executions.iter().all(|(_, status)| *status == "COMPLETED"), "{executions:?}");
    for (id, _) in &executions {
        let begun = events(&node, id).await.iter().filter(|event| event.starts_with("WorkflowCreated")).count();
        assert_eq!(begun, 1, "{id}");
    }
    assert_eq!(node.check().unwrap(), Vec::<String>::new());
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn force_cancelled_parent_leaves_no_orphan() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, FAMILY).await;
    let session = register(&node, "w", &["work", "undo"]).await;
    node.start(start("parent", "p", r#"{"n": 5, "task": true}"#)).await.unwrap();
    for _ in 0..5 {
        let task = poll(&node, &session).await;
        assert_eq!(task.task_name, "work");
        if task.execution_id == "p.all.3" {
            complete(&node, &task, "{}").await;
        }
    }
    assert_eq!(end(&node, "p.all.3").await, "COMPLETED");
    node.cancel("p", "enough", true).await.unwrap();
    assert_eq!(end(&node, "p").await, "CANCELLED");
    for n in [0, 1, 2, 4] {
        assert_eq!(end(&node, &format!("p.all.{n}")).await, "CANCELLED", "a force is passed on");
    }
    active(&node, 0).await;
    await_empty_outbox(&node).await;
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cancelled_parent_waits_for_its_children() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, FAMILY).await;
    let session = register(&node, "w", &["work", "undo"]).await;
    node.start(start("parent", "p", r#"{"n": 2, "task": true}"#)).await.unwrap();
    let tasks = [poll(&node, &session).await, poll(&node, &session).await];
    node.cancel("p", "enough", false).await.unwrap();
    // The parent waits for both children. Each compensates its step before it reports its end.
    for task in &tasks {
        // Wait for the cancel to arrive through the outbox. A child that completed earlier would have nothing to undo.
        eventually("the cancel of the child", async || {
            events(&node, &task.execution_id).await.into_iter().find(|event| event.starts_with("CancelRequested"))
        })
        .await;
        assert_eq!(node.show("p", None).await.unwrap().summary.status, "RUNNING");
        complete(&node, task, "{}").await;
        let undo = poll(&node, &session).await;
        assert_eq!((undo.task_name.as_str(), &undo.execution_id), ("undo", &task.execution_id));
        complete(&node, &undo, "{}").await;
        assert_eq!(end(&node, &task.execution_id).await, "CANCELLED");
    }
    assert_eq!(end(&node, "p").await, "CANCELLED");
    await_empty_outbox(&node).await;
    close(node).await;
}

const CHILDREN_IN_HANDLERS: &str = r#"
name: caller
version: 1.0.0
workflows: {done: {version: 1.0.0}, waits: {version: 1.0.0}}
signals: {bell: {type: object}, never: {type: object}}
steps:
  - {id: done, workflow: {name: done}, compensate: {workflow: {name: waits}}}
  - {id: wait, after: [done], await: {signal: never}}
handlers:
  event: {bell: [{id: call, workflow: {name: waits}}]}
---
name: done
version: 1.0.0
steps: [{id: one, compute: "1"}]
---
name: waits
version: 1.0.0
signals: {never: {type: object}}
steps: [{id: wait, await: {signal: never}}]
"#;

/// Children started by compensations and handlers must be cancelled too, or they would keep running as orphans.
#[tokio::test(flavor = "multi_thread")]
async fn forced_cancel_reaches_children_of_compensations_and_handlers() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, CHILDREN_IN_HANDLERS).await;
    for id in ["undoes", "handles"] {
        node.start(start("caller", id, "{}")).await.unwrap();
        eventually("the first child", async || (all(&node).await.len() % 2 == 0).then_some(())).await;
        assert_eq!(end(&node, &format!("{id}.done")).await, "COMPLETED");
    }
    node.cancel("undoes", "enough", false).await.unwrap();
    let bell = SendSignal { execution_id: "handles".into(), signal: "bell".into(), ..SendSignal::default() };
    node.signal(SendSignal { payload: json("{}"), ..bell }).await.unwrap();
    let waits =
        || ListExecutions { workflow: Some("waits".into()), status: Some("RUNNING"), ..ListExecutions::default() };
    eventually("two that wait", async || (node.count(waits()).await.unwrap().0 == 2).then_some(())).await;
    for id in ["undoes", "handles"] {
        node.cancel(id, "now", true).await.unwrap();
    }
    eventually("no orphan", async || (node.active_executions() == 0).then_some(())).await;
    await_empty_outbox(&node).await;
    close(node).await;
}

const ENDLESS_CHILD: &str = r#"
name: keeper
version: 1.0.0
workflows: {restless: {version: 1.0.0}}
steps: [{id: child, workflow: {name: restless}}]
---
name: restless
version: 1.0.0
steps: [{id: again, continue_as_new: {input: {}}}]
"#;

/// The child continues as new forever without waiting, and must still receive its parent's stop message. Otherwise the
/// parent would wait forever, or leave an orphan after a forced cancel.
#[tokio::test(flavor = "multi_thread")]
async fn cancel_reaches_a_child_that_keeps_continuing_as_new() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(4)).await;
    deploy(&node, ENDLESS_CHILD).await;
    for (id, force) in [("gently", false), ("forced", true)] {
        node.start(start("keeper", id, "{}")).await.unwrap();
        let child = format!("{id}.child");
        let runs = async || node.show(&child, None).await.ok().filter(|child| child.summary.run > 20);
        eventually("many runs", runs).await;
        node.cancel(id, "enough", force).await.unwrap();
        assert_eq!(end(&node, id).await, "CANCELLED");
        assert_eq!(end(&node, &child).await, "CANCELLED");
    }
    await_empty_outbox(&node).await;
    close(node).await;
}

const SIGNALS: &str = r#"
name: sender
version: 1.0.0
input: {type: object, required: [to, n], properties: {to: {type: string}, n: {type: integer}}}
steps:
  - id: send
    repeat: {until: "iteration == input.n"}
    signal: {execution: "${input.to}", name: number, payload: {n: "${iteration}"}}
---
name: collector
version: 1.0.0
input: {type: object, required: [n], properties: {n: {type: integer}}}
signals: {number: {type: object}}
steps:
  - id: take
    repeat: {until: "iteration == input.n"}
    steps:
      - {id: one, await: {signal: number}}
    result: {seen: "${coalesce(previous.seen, []) + [steps.one.output.n]}"}
result: "${steps.take.output.seen}"
"#;

#[tokio::test(start_paused = true)]
async fn signals_arrive_once_and_in_order() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(16)).await;
    deploy(&node, SIGNALS).await;
    node.start(start("collector", "c", r#"{"n": 30}"#)).await.unwrap();
    node.start(start("sender", "s", r#"{"to": "c", "n": 30}"#)).await.unwrap();
    assert_eq!(end(&node, "c").await, "COMPLETED");
    assert_eq!(end(&node, "s").await, "COMPLETED");
    let seen: Vec<_> = (1..=30).map(|n: u32| n.to_string()).collect();
    let output = node.show("c", None).await.unwrap().output.unwrap();
    assert_eq!(output.as_str(), format!("[{}]", seen.join(",")));
    node.start(start("sender", "lost", r#"{"to": "nobody", "n": 1}"#)).await.unwrap();
    assert_eq!(end(&node, "lost").await, "FAILED");
    assert_eq!(node.show("lost", None).await.unwrap().error.unwrap().code, "EXECUTION_NOT_FOUND");
    // An invalid id fails the sender's step and blocks no other message.
    for (id, to) in [("empty", ""), ("nul", "a\\u0000b"), ("slash", "a/b"), ("long", &"x".repeat(1_001))] {
        node.start(start("sender", id, &format!(r#"{{"to": "{to}", "n": 1}}"#))).await.unwrap();
        assert_eq!(end(&node, id).await, "FAILED", "{id}");
        assert_eq!(node.show(id, None).await.unwrap().error.unwrap().code, "EXECUTION_NOT_FOUND", "{id}");
    }
    node.start(start("sender", "late", r#"{"to": "c", "n": 1}"#)).await.unwrap();
    assert_eq!(end(&node, "late").await, "FAILED");
    assert_eq!(node.show("late", None).await.unwrap().error.unwrap().code, "EXECUTION_FINISHED");
    await_empty_outbox(&node).await;
    close(node).await;
}

/// A node that stops between a signal's delivery and its acknowledgement resends it. The receiving shard deduplicates
/// it by its sequence number.
#[tokio::test(flavor = "multi_thread")]
async fn signals_arrive_once_across_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = open(dir.path(), settings(16)).await;
    deploy(&node, SIGNALS).await;
    let pairs = 12;
    for n in 0..pairs {
        node.start(start("collector", &format!("c{n}"), r#"{"n": 150}"#)).await.unwrap();
        let input = format!(r#"{{"to": "c{n}", "n": 150}}"#);
        node.start(start("sender", &format!("s{n}"), &input)).await.unwrap();
    }
    let mut restarts = 0;
    while node.active_executions() > 0 && restarts < 12 {
        restarts += 1;
        close(node).await;
        node = open(dir.path(), settings(16)).await;
    }
    println!("{restarts} restarts");
    let seen: Vec<_> = (1..=150).map(|n: u32| n.to_string()).collect();
    for n in 0..pairs {
        assert_eq!(end(&node, &format!("c{n}")).await, "COMPLETED");
        let output = node.show(&format!("c{n}"), None).await.unwrap().output.unwrap();
        assert_eq!(output.as_str(), format!("[{}]", seen.join(",")), "c{n}");
    }
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unregistered_child_fails_the_deployment_and_taken_id_fails_the_unit() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(4)).await;
    let parent = FAMILY.split("---").next().unwrap();
    let refused = node.deploy(parent, workflow::document::Format::Yaml).await.unwrap_err();
    assert_eq!(refused.code, Code::ChildNotRegistered);
    assert_eq!(refused.details.unwrap().to_string(), r#"{"children":[{"name":"child","version":"1.0.0"}]}"#);
    deploy(&node, FAMILY).await;
    node.start(start("child", "p.all.0", r#"{"i": 1, "task": true, "bad": false}"#)).await.unwrap();
    node.start(start("parent", "p", "{}")).await.unwrap();
    assert_eq!(end(&node, "p").await, "FAILED");
    assert_eq!(node.show("p", None).await.unwrap().error.unwrap().code, "CHILD_ID_TAKEN");
    assert_eq!(node.show("p.all.0", None).await.unwrap().summary.status, "RUNNING", "it is nobody's child");
    close(node).await;
}
