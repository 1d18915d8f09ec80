//! The standard workload: its workflows, the behaviour of their tasks and their allowed outcomes.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::{callbacks, contest, limits, migrations, random};
use crate::{Job, Plan};

/// The standard workflows. They cover task chains with transient failures, sagas that compensate, fan-outs, sleeps,
/// long tasks with heartbeats, and children on other shards. They also cover signals that arrive before or after the
/// workflow starts waiting for them.
pub const DOCUMENTS: &str = r#"
name: chain
version: 1.0.0
tasks: {do.step: {version: 1.0.0}, do.flaky: {version: 1.0.0}}
steps:
  - {id: a, task: do.step, input: {n: "${input.n}"}}
  - {id: b, task: do.flaky, input: {from: "${steps.a.output.by}"}, retry: {max_attempts: 5, initial_delay: 50ms}}
  - {id: c, task: do.step, input: {from: "${steps.b.output.by}"}}
result: {by: "${steps.c.output.by}"}
---
name: saga
version: 1.0.0
tasks: {do.step: {version: 1.0.0}, do.flaky: {version: 1.0.0}, do.decline: {version: 1.0.0}, do.undo: {version: 1.0.0}}
steps:
  - {id: flight, task: do.step, compensate: {task: do.undo, input: {by: "${output.by}", key: "${idempotency_key}"}}}
  - {id: hotel, after: [flight], task: do.flaky, retry: {max_attempts: 5, initial_delay: 50ms},
     compensate: {task: do.undo, input: {by: "${output.by}", key: "${idempotency_key}"}}}
  - {id: car, after: [hotel], task: do.step,
     compensate: {task: do.undo, input: {by: "${output.by}", key: "${idempotency_key}"}}}
  - {id: pay, after: [car], task: do.decline}
---
name: fan
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
steps:
  - {id: each, for: {each: "range(20)", as: i}, task: do.step, input: {i: "${i}"}}
  - {id: sum, task: do.step, input: {count: "${steps.each.output.size()}"}}
---
name: nap
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
steps:
  - {id: nap, sleep: "${input.ms}"}
  - {id: wake, after: [nap], task: do.step}
---
name: long
version: 1.0.0
tasks: {do.long: {version: 1.0.0}}
steps:
  - {id: work, task: do.long, heartbeat_timeout: 5s, retry: {max_attempts: 10, initial_delay: 50ms}}
---
name: leaf
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
steps:
  - {id: one, task: do.step}
  - {id: nap, after: [one], sleep: 30ms}
result: {by: "${steps.one.output.by}"}
---
name: tree
version: 1.0.0
workflows: {leaf: {version: 1.0.0}}
steps:
  - {id: leaves, for: {each: "range(5)", concurrency: 2}, workflow: {name: leaf}}
  - {id: last, after: [leaves], workflow: {name: leaf}}
result: {count: "${steps.leaves.output.size()}"}
---
name: log
version: 1.0.0
tasks: {do.step: {version: 1.0.0}}
signals: {add: {type: object}}
steps:
  - {id: first, task: do.step}
  - {id: all, after: [first], await: {signal: add, until: "count == 12"}}
result: {all: "${steps.all.output}"}
---
name: box
version: 1.0.0
signals: {letter: {type: object}}
steps:
  - {id: all, await: {signal: letter, until: "count == 8"}}
---
name: letters
version: 1.0.0
workflows: {box: {version: 1.0.0}}
steps:
  - {id: box, workflow: {name: box}}
  - {id: post, for: {each: "range(8)", as: n, concurrency: 1}, retry: {max_attempts: 3, initial_delay: 50ms},
     signal: {execution: "${execution.id}.box", name: letter, payload: {n: "${n}"}}}
"#;

/// Task names with their versions.
pub const TASKS: [(&str, &str); 5] =
    [("do.step", "1.0.0"), ("do.flaky", "1.0.0"), ("do.decline", "1.0.0"), ("do.undo", "1.0.0"), ("do.long", "1.0.0")];

/// Picks a random workflow to start, and its input.
pub fn pick(rng: &mut SmallRng) -> (&'static str, Value) {
    match rng.random_range(0..14) {
        // This input exceeds 1 KiB, so it is stored once for the workflow and its first task.
        0 => ("chain", json!({"n": format!("{:01100}", rng.random_range(0..1_000_000))})),
        1..4 => ("chain", json!({"n": rng.random_range(0..1_000_000)})),
        4..6 => ("saga", json!({"n": rng.random_range(0..1_000_000)})),
        6 => ("fan", json!({"n": rng.random_range(0..1_000_000)})),
        // Include some long sleeps, which reveal whether cluster time runs at the right speed.
        7..9 => ("nap", json!({"ms": if rng.random_ratio(1, 3) { 3_000 } else { rng.random_range(50..=500) }})),
        9 => ("long", json!({"n": rng.random_range(0..1_000_000)})),
        10..12 => ("tree", json!({"n": rng.random_range(0..1_000_000)})),
        // This workflow detects duplicate signals. A duplicate would end its child `box` early, and the last signal to
        // `box` would then fail.
        12 => ("letters", json!({"n": rng.random_range(0..1_000_000)})),
        _ => ("log", json!({"n": rng.random_range(0..1_000_000)})),
    }
}

/// The steps of a workflow that have a compensation.
pub fn compensated(workflow: &str) -> &'static [&'static str] {
    match workflow {
        "saga" => &["flight", "hotel", "car"],
        "transfer" => &["take"],
        "entity" => &["lock"],
        _ => &[],
    }
}

/// True if an execution of `workflow` may end with the event type `end`. A child of a cancelled parent may still
/// complete, if it does so before the cancel reaches it.
pub fn may_end(workflow: &str, end: &str, cancelled: bool) -> bool {
    if let Some(may) = contest::may_end(workflow, end) {
        return may;
    }
    if random::is_generated(workflow) || workflow == migrations::WORKFLOW && end == "WorkflowContinuedAsNew" {
        return true;
    }
    if limits::WORKFLOWS.contains(&workflow) || workflow == callbacks::DEFERRED {
        return !end.is_empty();
    }
    if workflow == callbacks::KEYED {
        return ["WorkflowCompleted", "WorkflowCancelled", "WorkflowContinuedAsNew"].contains(&end);
    }
    if workflow == "leaf" && cancelled && end == "WorkflowCompleted" {
        return true;
    }
    let due = if workflow == "saga" { "WorkflowFailed" } else { "WorkflowCompleted" };
    if cancelled { end == "WorkflowCancelled" } else { end == due }
}

/// True if other executions may send signals to this execution. In that case, the clients do not know all of its
/// signals.
pub(super) fn is_signalled_by_executions(execution_id: &str) -> bool {
    execution_id.ends_with(".box") || execution_id.starts_with(random::ID)
}

/// Chooses how a worker performs a task. Every dispatch of the same attempt gets the same behaviour.
pub fn plan(job: &Job) -> Plan {
    let hash = job.idempotency_key.get(..8).and_then(|digits| u64::from_str_radix(digits, 16).ok()).unwrap_or_default();
    let special = contest::plan(job, hash).or_else(|| random::plan(job, hash));
    if let Some(plan) = special.or_else(|| limits::plan(job)).or_else(|| callbacks::plan(job)) {
        return plan;
    }
    let failure = match job.task_name.as_str() {
        "do.flaky" if job.attempt == 1 && hash.is_multiple_of(2) => Some(("BUSY", true)),
        "do.decline" => Some(("DECLINED", false)),
        _ => None,
    };
    let long = job.task_name == "do.long";
    let work = Duration::from_millis(if long { 600 } else { hash % 15 });
    Plan {
        work,
        failure: failure.map(|(code, retryable): (&str, bool)| (code.to_owned(), retryable)),
        heartbeats: long,
        until: None,
    }
}

/// Number of signals that the `log` workflow waits for.
pub const SIGNALS: usize = 12;
