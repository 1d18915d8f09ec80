//! Redrives, reruns and restores, judged by the tasks and idempotency keys that a worker receives.

mod children;
mod compensations;
mod corrections;
mod dispatch_order;
mod earlier_attempts;
mod keys;
mod queued;
mod reruns;
mod restores;
mod signals;
mod start_context;
mod uncertain;

use serde_json::{Value, json};

use crate::process::{NodeProcess, eventually};
use crate::support::{Answer, Ask};

/// A node with one worker, which the test drives.
pub struct Shop {
    pub node: NodeProcess,
    pub session: Value,
}

/// Version 1.0.0 of a workflow that can use the task `t` and the signal `go`.
pub fn document(name: &str, body: &str) -> String {
    format!("name: {name}\nversion: 1.0.0\ntasks: {{t: {{version: 0.1.0}}}}\nsignals: {{go: {{}}}}\n{body}\n")
}

/// Version 2.0.0 of a document, with one edit. It also pins version 2.0.0 of its children.
pub fn fixed(document: &str, from: &str, to: &str) -> String {
    document.replace("1.0.0", "2.0.0").replace(from, to)
}

pub fn calls(child: &str) -> String {
    format!("workflow: {{name: {child}, version: 1.0.0}}")
}

impl Shop {
    pub fn new(documents: &[&str]) -> Self {
        Self::on(NodeProcess::dev(""), documents)
    }

    pub fn on(node: NodeProcess, documents: &[&str]) -> Self {
        documents.iter().for_each(|document| node.deploy(document));
        let mut shop = Self { node, session: Value::Null };
        let contracts = json!([{"task_name": "t", "contract_version": "0.1.0"}]);
        let worker = json!({"worker_id": "w", "runtime": "test", "contracts": contracts});
        shop.session = shop.post("workers/register", worker)["worker_session_id"].take();
        shop
    }

    pub fn get(&self, path: &str) -> Value {
        self.node.ok(Ask::new("GET", &format!("/v1/{path}")))
    }

    pub fn send(&self, path: &str, body: Value) -> Answer {
        Ask::new("POST", &format!("/v1/{path}")).json(&body.to_string()).send(self.node.http)
    }

    #[track_caller]
    pub fn post(&self, path: &str, body: Value) -> Value {
        let answer = self.send(path, body);
        assert!(answer.status < 300, "{path}: {}", answer.text());
        answer.json()
    }

    /// Runs a command that must succeed, and returns its stderr.
    #[track_caller]
    pub fn run(&self, arguments: &str) -> String {
        let output = self.node.client(arguments).output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    pub fn start(&self, workflow: &str, id: &str) {
        self.post("executions", json!({"workflow": workflow, "version": "1.0.0", "execution_id": id}));
    }

    pub fn poll(&self) -> Value {
        let poll = || self.send("workers/poll", json!({"worker_session_id": self.session, "wait_ms": 1_000}));
        eventually("a task", || Some(poll()).filter(|answer| answer.status == 200)).json()
    }

    /// The next task, which must be for this unit.
    #[track_caller]
    pub fn take(&self, unit: &str) -> Value {
        let task = self.poll();
        assert_eq!(task["step_id"], unit, "{task}");
        task
    }

    /// Completes a task, with its idempotency key as the output.
    pub fn complete(&self, task: Value) -> Value {
        self.post("tasks/complete", json!({"token": task["token"], "output": task["idempotency_key"]}));
        task
    }

    #[track_caller]
    pub fn succeed(&self, unit: &str) -> Value {
        self.complete(self.take(unit))
    }

    pub fn decline(&self, task: Value) -> Value {
        self.post("tasks/fail", json!({"token": task["token"], "error_code": "DOWN", "retryable": false}));
        task
    }

    #[track_caller]
    pub fn fail(&self, unit: &str) -> Value {
        self.decline(self.take(unit))
    }

    /// Waits for the end of an execution, and checks its status.
    #[track_caller]
    pub fn ends(&self, id: &str, status: &str) -> Value {
        let state = self.get(&format!("executions/{id}/wait?timeout_ms=30000"));
        assert_eq!(state["status"], status, "{state}");
        state
    }

    /// Redrives the failed executions of a workflow, and returns the finished batch.
    pub fn redrive_failed(&self, workflow: &str) -> Value {
        let request = json!({"action": "redrive", "filter": {"status": "FAILED", "workflow": workflow}});
        let path = format!("batches/{}", self.post("executions:batch", request)["batch_id"].as_str().unwrap());
        eventually("the batch", || Some(self.get(&path)).filter(|batch| batch["status"] == "DONE"))
    }

    /// Checks the stored data, and replays every execution.
    #[track_caller]
    pub fn verify(&self) {
        let report = self.post("admin/check", json!({}));
        assert_eq!(report["findings_total"], 0, "{report}");
        for execution in self.get("executions")["executions"].as_array().unwrap() {
            self.run(&format!("replay {}", execution["execution_id"].as_str().unwrap()));
        }
    }
}

#[track_caller]
pub fn assert_says(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "no {part:?} in: {text}");
}

const CHARGE_AND_MAIL: &str = "steps: [{id: charge, task: t}, {id: mail, task: t, after: [charge], input: {to: old}}]";
const LOCK: &str = "{id: lock, task: t, compensate: {task: t, always: true}}";
