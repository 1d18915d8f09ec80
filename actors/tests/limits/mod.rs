//! Task and workflow limits on one node with several shards.

mod check;
mod debounce;
mod inspection;
mod keys;
mod order;
mod tasks;
mod workflows;

use std::time::Duration;

use orbit_actors::api::{Fail, Registered, Task};
use orbit_wire::api::{GetLimitRequest, LimitSettings, SetLimitRequest};
use tempfile::TempDir;

use crate::support::{self, Node, begin, deploy, eventually, open, register, settings, start};

const WORKFLOWS: &str = r#"
name: job
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: work, task: work, input: "${input}", retry: {initial_delay: 1h, max_delay: 1h}}]
---
name: fan
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: all, for: {each: range(input.n), concurrency: 10000}, task: work, input: "${input}"}]
---
name: twice
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps:
  - {id: work, task: work}
  - {id: again, after: [work], when: "execution.run == 1", continue_as_new: {input: {}}}
---
name: tree
version: 1.0.0
workflows: {tree: {version: 1.0.0}}
steps: [{id: child, when: "input.depth > 0", workflow: {name: tree}, input: {depth: "${input.depth - 1}"}}]
"#;

struct Setup {
    node: Node,
    worker: Registered,
    home: TempDir,
}

fn task_limit(concurrency: u32) -> LimitSettings {
    LimitSettings { task: Some("wor*".into()), concurrency: Some(concurrency), ..Default::default() }
}

impl Setup {
    async fn new() -> Self {
        Self::open(tempfile::tempdir().unwrap()).await
    }

    async fn open(home: TempDir) -> Self {
        let mut settings = settings(4);
        settings.session_timeout = Duration::from_secs(600);
        let node = open(home.path(), settings).await;
        deploy(&node, WORKFLOWS).await;
        Self { worker: register(&node, "worker", &["work"]).await, node, home }
    }

    async fn set(&self, name: &str, settings: LimitSettings) {
        let request = SetLimitRequest { name: name.into(), settings: Some(settings), ..Default::default() };
        self.node.set_limit(&request).await.unwrap();
    }

    async fn start(&self, workflow: &str, id: &str, input: &str) {
        begin(&self.node, start(workflow, id, input)).await;
    }

    /// Waits until a limit has these numbers of holders and waiters.
    async fn usage(&self, name: &str, held: u64, waiting: u64) {
        let request = GetLimitRequest { name: name.into(), key: None };
        let matches = async || {
            let usage = self.node.limit(&request).await.unwrap().limit?.usage?;
            ((usage.held, usage.waiting) == (held, waiting)).then_some(())
        };
        eventually(&format!("{held} holders and {waiting} waiters of {name}"), matches).await;
    }

    /// Takes the next task, which must be of this execution.
    async fn take(&self, id: &str) -> Task {
        let task = support::poll(&self.node, &self.worker).await;
        assert_eq!(task.execution_id, id);
        task
    }

    async fn complete(&self, task: &Task) {
        support::complete(&self.node, task, "null").await;
    }

    async fn run(&self, id: &str) {
        self.complete(&self.take(id).await).await;
    }

    async fn fail(&self, task: &Task, retryable: bool) {
        let fail = Fail {
            token: task.token.clone(),
            error_code: "BUSY".into(),
            error_message: String::new(),
            retryable,
            unknown: false,
            details: None,
            worker_session_id: None,
            free_slots: 0,
        };
        self.node.fail(fail).await.unwrap();
    }

    async fn assert_nothing_is_ready(&self) {
        let tasks = self.node.poll(&self.worker.worker_session_id, 1, Duration::from_millis(50)).await.unwrap();
        assert!(tasks.is_empty(), "{tasks:?}");
        assert_eq!(self.node.check().unwrap(), Vec::<String>::new());
    }

    /// Checks that no permit is left.
    async fn close(self) {
        for limit in self.node.limits().await.unwrap().limits {
            self.usage(&limit.name, 0, 0).await;
        }
        support::close(self.node).await;
    }
}
