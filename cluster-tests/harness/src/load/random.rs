//! Generated workflows with every kind of step and attribute, nesting, handlers, compensation and signals. Their
//! outcomes are unpredictable, so only the generic invariants are checked.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use random_documents::Tape;
use serde_json::json;
use tokio::time::Instant;

use super::caller::{is_over, start};
use super::{RetryingClient, Shared};
use crate::{Job, Plan, Request};

/// The name prefix of generated workflows.
const NAME: &str = "case-";
/// The id prefix of executions of generated workflows.
pub(super) const ID: &str = "x";
/// The child workflow that generated workflows call. When a compensation or handler calls it, it sometimes runs until
/// it is cancelled.
const CHILD: &str = r#"
name: small
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps:
  - {id: one, task: work}
  - {id: no, after: [one], when: "input.bad == true", fail: {code: E}}
  - {id: stay, after: [one], when: "execution.id.contains(':') && execution.id.size() % 2 == 0", sleep: 1h}
result: {n: 1}
"#;
/// The names and versions of the tasks in generated workflows.
pub const TASKS: [(&str, &str); 3] = [("work", "1.0.0"), ("undo", "1.0.0"), ("strict", "1.0.0")];
/// Length of the generator's random input, which is more than any document needs.
const TAPE_LENGTH: usize = 1_500;
/// Time between a cancel and a forced cancel.
const GRACE: Duration = Duration::from_secs(2);

/// Generates `count` documents, preceded by their child workflow.
#[must_use]
pub fn documents(seed: u64, count: usize) -> String {
    let document = |number: usize| {
        let mut rng = SmallRng::seed_from_u64(seed ^ ((number as u64 + 1) << 48));
        let mut document = random_documents::random(&mut Tape::new((0..TAPE_LENGTH).map(|_| rng.random()).collect()));
        document["name"] = json!(format!("{NAME}{number}"));
        document.to_string()
    };
    // The generated documents are JSON, which is valid in a YAML stream.
    [CHILD.to_owned()].into_iter().chain((0..count).map(document)).collect::<Vec<_>>().join("\n---\n")
}

/// True for a generated workflow or the child workflow that it calls.
pub(super) fn is_generated(workflow: &str) -> bool {
    workflow.starts_with(NAME) || workflow == "small"
}

/// Chooses how a worker performs a task, based on `hash`, the hash of the task's step instance. Returns `None` if the
/// task is not one of [`TASKS`].
pub(super) fn plan(job: &Job, hash: u64) -> Option<Plan> {
    if !TASKS.iter().any(|(name, _)| *name == job.task_name) {
        return None;
    }
    let fails = (hash + u64::from(job.attempt)).is_multiple_of(5);
    let failure = fails.then(|| (["E", "F"][usize::from(hash.is_multiple_of(2))].to_owned(), hash.is_multiple_of(3)));
    Some(Plan { work: Duration::from_millis(hash % 200), failure, heartbeats: true, ..Plan::default() })
}

/// Runs one execution at a time, cycling through `count` documents, until the test ends.
pub async fn run(shared: Arc<Shared>, number: usize, mut rng: SmallRng, count: usize) {
    let mut client = RetryingClient::of(&shared, number);
    for started in number.. {
        if shared.closing() {
            return;
        }
        let id = format!("{ID}{number}-{started}");
        let input = json!({"bad": rng.random_ratio(1, 3), "n": 0});
        start(&shared, &mut client, &id, &format!("{NAME}{}", started % count), &input).await;
        drive_to_end(&shared, &mut client, &id, &mut rng).await;
    }
}

/// Sends signals for a while, then cancels, then force-cancels. Returns as soon as the execution ends.
async fn drive_to_end(shared: &Shared, client: &mut RetryingClient, id: &str, rng: &mut SmallRng) {
    let time_limit = Duration::from_millis(rng.random_range(1_000..12_000));
    let (began, mut closed) = (Instant::now(), None);
    loop {
        let wait = Request::wait(id, Duration::from_millis(rng.random_range(200..2_000)));
        if is_over(shared, id, &client.call(&wait).await) {
            return;
        }
        let request = match closed {
            None if shared.closing() || began.elapsed() > time_limit => {
                closed = Some(Instant::now());
                cancel(id, false)
            }
            None => signal(id, rng),
            Some(at) if at.elapsed() > GRACE => cancel(id, true),
            Some(_) => continue,
        };
        let answer = client.call(&request).await;
        if answer.status != 200 && answer.code() != "EXECUTION_FINISHED" {
            shared.surprise(format!("{request:?}: {answer:?}"));
        }
    }
}

fn signal(id: &str, rng: &mut SmallRng) -> Request {
    let (signal, n) = (["go", "go", "stop", "bell"][rng.random_range(0..4)], rng.random_range(0..4));
    let path = format!("/v1/executions/{id}/signals/{signal}?dedup_id={n}-{}", rng.random::<u32>());
    Request::post("signal", id, &path, json!({"n": n}))
}

fn cancel(id: &str, force: bool) -> Request {
    Request::post("cancel", id, &format!("/v1/executions/{id}/cancel"), json!({"reason": "a test", "force": force}))
}
