//! Workflows that nobody has written: every kind of step and attribute, nested, with handlers, undo and signals. How
//! they may end nobody knows; what holds for any history holds for theirs.

use std::sync::Arc;
use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};
use random_documents::Tape;
use serde_json::json;
use tokio::time::Instant;

use super::caller::{is_over, start};
use super::{RetryingClient, Shared};
use crate::{Job, Plan, Request};

/// How their names begin.
const NAME: &str = "case-";
/// How the ids of their executions begin.
pub(super) const ID: &str = "x";
/// What they call. Some of those that undos and handlers have called end only when they are stopped.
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
/// Their tasks with their versions.
pub const TASKS: [(&str, &str); 3] = [("work", "1.0.0"), ("undo", "1.0.0"), ("strict", "1.0.0")];
/// A tape that is longer than any document needs.
const TAPE: usize = 1_500;
/// After a cancel, before it is forced.
const GRACE: Duration = Duration::from_secs(2);

/// So many documents, and what they call.
#[must_use]
pub fn documents(seed: u64, count: usize) -> String {
    let document = |number: usize| {
        let mut rng = SmallRng::seed_from_u64(seed ^ ((number as u64 + 1) << 48));
        let mut document = random_documents::random(&mut Tape::new((0..TAPE).map(|_| rng.random()).collect()));
        document["name"] = json!(format!("{NAME}{number}"));
        document.to_string()
    };
    // JSON is YAML, too.
    [CHILD.to_owned()].into_iter().chain((0..count).map(document)).collect::<Vec<_>>().join("\n---\n")
}

/// Whether this workflow is one of them, or their child.
pub(super) fn is_one(workflow: &str) -> bool {
    workflow.starts_with(NAME) || workflow == "small"
}

/// How one of their tasks goes, from a number that belongs to the unit. `None`: it is none of them.
pub(super) fn plan(job: &Job, hash: u64) -> Option<Plan> {
    if !TASKS.iter().any(|(name, _)| *name == job.task_name) {
        return None;
    }
    let fails = (hash + u64::from(job.attempt)).is_multiple_of(5);
    let failure = fails.then(|| (["E", "F"][usize::from(hash.is_multiple_of(2))].to_owned(), hash.is_multiple_of(3)));
    Some(Plan { work: Duration::from_millis(hash % 200), failure, heartbeats: true, ..Plan::default() })
}

/// One after the other, each of the next of `count` documents, until the run closes.
pub async fn run(shared: Arc<Shared>, number: usize, mut rng: SmallRng, count: usize) {
    let mut client = RetryingClient::of(&shared, number);
    for started in number.. {
        if shared.closing() {
            return;
        }
        let id = format!("{ID}{number}-{started}");
        let input = json!({"bad": rng.random_ratio(1, 3), "n": 0});
        start(&shared, &mut client, &id, &format!("{NAME}{}", started % count), &input).await;
        live(&shared, &mut client, &id, &mut rng).await;
    }
}

/// Sends signals for a while, then cancels, then forces; stops at the end, whenever that comes.
async fn live(shared: &Shared, client: &mut RetryingClient, id: &str, rng: &mut SmallRng) {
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
