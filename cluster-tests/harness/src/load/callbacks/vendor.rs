//! A worker that defers its tasks, and the outside system that completes them.
//!
//! The worker simulates a restart before each poll and after each deferral. It registers again without any task tokens,
//! so Orbit requeues every task that it still attributes to the session.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::deferred::Attempt;
use orbit_cluster_tests::history::TaskToken;
use orbit_cluster_tests::ledger::Outcome;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{DEFERRED, NEVER_MS, command, report, start, succeed};
use crate::load::{RetryingClient, Shared, caller};
use crate::{Job, Request};

/// Maximum time between a deferral and its callbacks.
const DELAY_MAX_MS: u64 = 1_200;

struct Vendor<'a> {
    shared: &'a Arc<Shared>,
    client: RetryingClient,
    rng: SmallRng,
    session: Option<Value>,
    /// The records, by execution id and attempt number.
    attempts: BTreeMap<(String, u32), Attempt>,
}

/// Runs one execution at a time until the test ends. The first task stays deferred throughout, and its session is
/// abandoned.
pub(super) async fn run(shared: &Arc<Shared>, rng: SmallRng) {
    let client = RetryingClient::of(shared, 0);
    let mut vendor = Vendor { shared, client, rng, session: None, attempts: BTreeMap::new() };
    let first = vendor.start(0, NEVER_MS).await;
    let mut parked = None;
    while let Some((job, token)) = vendor.next_task(&first).await {
        if vendor.defer(&job).await {
            (parked, vendor.session) = (Some((job, token)), None);
            break;
        }
    }
    for number in (1..).take_while(|_| !shared.closing()) {
        let id = vendor.start(number, if number % 4 == 0 { DELAY_MAX_MS / 2 } else { NEVER_MS }).await;
        vendor.finish(&id).await;
    }
    if let Some((job, token)) = parked {
        vendor.call_back(&job, &token).await;
    }
    vendor.finish(&first).await;
    for ((id, _), attempt) in &vendor.attempts {
        // Skip an execution without a history here, because the ledger's checker reports it.
        let history = vendor.client.history(id).await;
        report(shared, history.iter().flat_map(|history| attempt.check(history)));
    }
}

impl Vendor<'_> {
    async fn start(&mut self, number: usize, timeout_ms: u64) -> String {
        let id = format!("{DEFERRED}-{number}");
        self.client = RetryingClient::of(self.shared, number);
        start(self.shared, &mut self.client, DEFERRED, &id, json!({"timeout_ms": timeout_ms})).await;
        id
    }

    async fn finish(&mut self, id: &str) {
        while let Some((job, token)) = self.next_task(id).await {
            match self.rng.random_range(0..6) {
                // The worker crashes before it hands the task over.
                0 => {}
                1 => {
                    self.call_back(&job, &token).await;
                    self.defer(&job).await;
                }
                case => {
                    self.defer(&job).await;
                    self.restart().await;
                    sleep(Duration::from_millis(self.rng.random_range(0..DELAY_MAX_MS))).await;
                    if case == 2 {
                        command(self.shared, &mut self.client, id, "cancel", json!({})).await;
                    }
                    self.call_back(&job, &token).await;
                }
            }
        }
    }

    /// Makes a worker's request. Returns null if it is refused with the code `tolerated`.
    async fn post(&mut self, route: &str, body: Value, tolerated: &str) -> Value {
        let response = self.client.call(&Request::post(route, "", &format!("/v1/{route}"), body)).await;
        assert!(response.status < 300 || response.code() == tolerated, "{route}: {response:?}");
        if response.status < 300 { response.body } else { Value::Null }
    }

    async fn restart(&mut self) {
        let contract = json!({"task_name": "deferred.submit", "contract_version": "1.0.0"});
        let mut body = json!({"worker_id": "vendor", "runtime": "rust", "contracts": [contract], "tokens": []});
        if let Some(session) = self.session.take() {
            body["worker_session_id"] = session;
        }
        self.session = self.post("workers/register", body, "UNKNOWN_SESSION").await.get("worker_session_id").cloned();
    }

    /// The next task and its completion token, or `None` once the execution has ended.
    async fn next_task(&mut self, id: &str) -> Option<(Job, String)> {
        let wait = Request::wait(id, Duration::from_millis(1));
        while !caller::is_over(self.shared, id, &self.client.call(&wait).await) {
            self.restart().await;
            let Some(session) = &self.session else { continue };
            let poll = json!({"worker_session_id": session, "max_tasks": 1, "wait_ms": 500});
            let polled = self.post("workers/poll", poll, "UNKNOWN_SESSION").await;
            let Some(task) = polled["tasks"].get(0) else { continue };
            let job: Job = serde_json::from_value(task.clone()).unwrap_or_else(|error| panic!("{task}: {error}"));
            let created = self.post("tasks/completion-token", json!({"token": job.token}), "NOT_FOUND").await;
            if let Some(token) = created["completion_token"].as_str() {
                self.attempt(&job).tokens.insert(token.to_owned());
                return Some((job, token.to_owned()));
            }
        }
        None
    }

    fn attempt(&mut self, job: &Job) -> &mut Attempt {
        self.attempts.entry((job.execution_id.clone(), job.attempt)).or_default()
    }

    /// Returns true if the deferral is accepted.
    async fn defer(&mut self, job: &Job) -> bool {
        let request = Request::post("defer", &job.execution_id, "/v1/tasks/defer", json!({"token": job.token}));
        let is_accepted = succeed(&mut self.client, &request).await["accepted"] == true;
        if is_accepted && self.attempt(job).callbacks.is_empty() {
            self.attempt(job).deferred = TaskToken::of(&job.token);
            self.shared.cover("callback task deferred");
        }
        is_accepted
    }

    /// Sends a success and a failure at once through different nodes, and then repeats both.
    async fn call_back(&mut self, job: &Job, token: &str) {
        let (shared, home) = (self.shared, self.rng.random_range(0..5));
        let (output, code) = (json!({"attempt": job.attempt}), format!("VENDOR_{}", job.attempt));
        for node in [home, home + 1] {
            let (success, failure) = tokio::join!(
                send_result(shared, node, job, token, Outcome::Success(output.clone())),
                send_result(shared, node + 1, job, token, Outcome::Failure(code.clone())),
            );
            self.attempt(job).callbacks.extend([success, failure]);
        }
    }
}

async fn send_result(shared: &Arc<Shared>, node: usize, job: &Job, token: &str, result: Outcome) -> (Outcome, bool) {
    let (verb, body) = match &result {
        Outcome::Success(output) => ("complete", output.clone()),
        Outcome::Failure(code) => ("fail", json!({"error_code": code})),
    };
    let request = Request::post("callback", &job.execution_id, &format!("/v1/callbacks/{token}/{verb}"), body);
    let response = succeed(&mut RetryingClient::of(shared, node), &request).await;
    shared.cover(&format!("callback token {}", response["reason"].as_str().unwrap_or("accepted")));
    (result, response["accepted"] == true)
}
