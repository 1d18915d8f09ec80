//! A caller: a client that starts one execution at a time and waits for its end.

use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::ledger::Start;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{Response, RetryingClient, Shared, workload};
use crate::Request;

const HOUR_MS: u64 = 3_600_000;
/// Interval between checks for the end of the test.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Starts executions, and sometimes cancels or reads them, until the test ends.
pub async fn run(shared: Arc<Shared>, number: usize, mut rng: SmallRng) {
    let mut client = RetryingClient::of(&shared, number);
    let mut count = 0;
    while !shared.closing() {
        let (workflow, input) = workload::pick(&mut rng);
        let id = format!("c{number}-{count}");
        count += 1;
        start(&shared, &mut client, &id, workflow, &input).await;
        if rng.random_ratio(1, 4) {
            match client.history(&id).await {
                Some(history) => shared.ledger().read.push(history),
                None => shared.surprise(format!("I20 {id}: its start was acknowledged, and a read did not find it")),
            }
        }
        if workflow == "log" {
            signals(&shared, &mut client, &id, workload::SIGNALS).await;
        }
        if ["nap", "tree"].contains(&workflow) && rng.random_ratio(1, 3) {
            sleep(Duration::from_millis(rng.random_range(0..500))).await;
            cancel(&shared, &mut client, &id).await;
        }
        follow(&shared, &mut client, &id).await;
    }
}

/// Starts `asleep` executions that sleep for an hour, and cancels them when the test ends.
pub async fn crowd(shared: Arc<Shared>, number: usize, asleep: u64) {
    let mut client = RetryingClient::of(&shared, number);
    let ids: Vec<_> = (0..asleep).map(|count| format!("s{number}-{count}")).collect();
    for id in &ids {
        start(&shared, &mut client, id, "nap", &json!({"ms": HOUR_MS})).await;
    }
    while !shared.closing() {
        sleep(POLL_INTERVAL).await;
    }
    for id in &ids {
        cancel(&shared, &mut client, id).await;
        follow(&shared, &mut client, id).await;
    }
}

/// Starts an execution, and retries until the start is acknowledged.
pub async fn start(shared: &Shared, client: &mut RetryingClient, id: &str, workflow: &str, input: &Value) {
    let answer = client.call(&Request::start(workflow, id, input)).await;
    let created = answer.body["created"] == true;
    // Accept any run number if the execution already existed: by the time of a retry, it may have continued as new.
    let begun = answer.body["run"] == 1 || !created && answer.body["run"].is_u64();
    if ![200, 201].contains(&answer.status) || answer.body["execution_id"] != id || !begun {
        return shared.surprise(format!("start of {id}: {answer:?}"));
    }
    let created = u32::from(created);
    let start = Start { workflow: workflow.to_owned(), input: input.clone(), created };
    shared.ledger().starts.insert(id.to_owned(), start);
    shared.acknowledged();
}

/// Sends `count` signals, retrying each until it is answered. Every third is sent twice to test deduplication.
pub(super) async fn signals(shared: &Shared, client: &mut RetryingClient, id: &str, count: usize) {
    for n in 0..count {
        let name = format!("{id}-{n}");
        shared.ledger().signals.entry(id.to_owned()).or_default().0.insert(name.clone());
        let path = format!("/v1/executions/{id}/signals/add?dedup_id={name}");
        let signal = Request::post("signal", id, &path, json!({"n": n}));
        let first = client.call(&signal).await;
        let again = if n % 3 == 0 { Some(client.call(&signal).await) } else { None };
        if first.status != 200 || again.is_some_and(|again| again.body != first.body) {
            return shared.surprise(format!("signal {name}: {first:?}"));
        }
        shared.ledger().signals.entry(id.to_owned()).or_default().1.push(name);
        shared.acknowledged();
    }
}

/// Cancels an execution, and retries until there is a response.
pub async fn cancel(shared: &Shared, client: &mut RetryingClient, id: &str) {
    let path = format!("/v1/executions/{id}/cancel");
    let answer = client.call(&Request::post("cancel", id, &path, json!({"reason": "a test"}))).await;
    match (answer.status, answer.code()) {
        (200, _) => _ = shared.ledger().cancels.insert(id.to_owned(), true),
        (409, "EXECUTION_FINISHED") => _ = shared.ledger().cancels.insert(id.to_owned(), false),
        _ => shared.surprise(format!("cancel of {id}: {answer:?}")),
    }
}

/// Waits for an execution to end.
pub async fn follow(shared: &Shared, client: &mut RetryingClient, id: &str) {
    while !is_over(shared, id, &client.call(&Request::wait(id, Duration::from_secs(10))).await) {}
}

/// Records the execution's end if the response to a `wait` request shows one. Returns false if it is still running.
pub(super) fn is_over(shared: &Shared, id: &str, answer: &Response) -> bool {
    let end = match (answer.status, answer.body["status"].as_str().unwrap_or_default()) {
        (200, "RUNNING") => return false,
        (200, "COMPLETED") => "WorkflowCompleted",
        (200, "FAILED") => "WorkflowFailed",
        (200, "CANCELLED") => "WorkflowCancelled",
        (200, "TIMED_OUT") => "WorkflowTimedOut",
        _ => {
            shared.surprise(format!("I11 {id}: its start was acknowledged, then: {answer:?}"));
            return true;
        }
    };
    shared.acknowledged();
    shared.ledger().ends.insert(id.to_owned(), end.to_owned());
    true
}
