//! The limited workflows and the behaviour of their tasks.

use std::time::Duration;

use crate::{Job, Plan};

/// Task names with their versions.
pub const TASKS: [(&str, &str); 2] = [(TASK, "1.0.0"), ("limited.guarded", "1.0.0")];
pub(super) const TASK: &str = "limited.work";
/// The workflow whose tasks are limited per key.
pub(super) const FAN: &str = "limited-fan";
/// The workflow of which one execution runs at a time.
pub(super) const MUTEX: &str = "limited-mutex";
pub(in crate::load) const WORKFLOWS: [&str; 2] = [FAN, MUTEX];
pub(super) const VERSIONS: [&str; 2] = ["1.0.0", "2.0.0"];

const DOCUMENTS: &str = r#"
name: limited-fan
version: VERSION
tasks: {limited.work: {version: 1.0.0}}
steps:
  - id: each
    for: {each: "range(2)", as: i}
    task: limited.work
    input: {key: "${input.key}", mode: "${i == 0 ? input.mode : 'plain'}", version: VERSION}
    timeout: "${input.mode == 'timeout' ? 250 : 600000}"
    queue_timeout: "${input.mode == 'impatient' ? 100 : 600000}"
    retry: {max_attempts: 3, initial_delay: 50ms}
---
name: limited-mutex
version: VERSION
tasks: {limited.guarded: {version: 1.0.0}}
steps:
  - {id: enter, task: limited.guarded, input: {mode: plain}}
  - id: leave
    after: [enter]
    task: limited.guarded
    input: {mode: "${input.mode}", version: VERSION}
    timeout: "${input.mode == 'timeout' ? 250 : 600000}"
    retry: {max_attempts: 3, initial_delay: 50ms}
  - id: again
    after: [leave]
    when: input.mode == 'again'
    continue_as_new: {input: {key: "${input.key}", mode: plain}}
"#;

pub(super) fn documents() -> String {
    VERSIONS.map(|version| DOCUMENTS.replace("VERSION", version)).join("---")
}

/// The behaviour of a task of this workload. Its mode affects only the first attempt.
pub(in crate::load) fn plan(job: &Job) -> Option<Plan> {
    let (work_ms, failure) = match job.input["mode"].as_str().filter(|_| job.attempt == 1) {
        Some("slow" | "timeout") => (800, None),
        Some("flaky") => (100, Some(("BUSY".to_owned(), true))),
        Some("failing") => (100, Some(("DECLINED".to_owned(), false))),
        _ => (150, None),
    };
    let is_limited = TASKS.iter().any(|(name, _)| *name == job.task_name);
    is_limited.then(|| Plan { work: Duration::from_millis(work_ms), failure, ..Plan::default() })
}

/// True if the task keeps running after a cancel, so that it still needs its permit.
#[must_use]
pub fn ignores_cancel(job: &Job) -> bool {
    job.task_name == TASK && job.input["mode"] != "plain"
}
