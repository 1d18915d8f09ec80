//! The memory of a function worker: its activations, inline steps and unacknowledged results. A crash loses all of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::history::TaskToken;
use orbit_harness::Job;
use orbit_harness::load::Shared;
use orbit_wire::worker::result::Result as Report;
use orbit_wire::worker::{self as pb, Task, UpdateFunctionRequest, UpdateFunctionResponse, WorkerMessage};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::BUG_AT_END;
use super::activation::{Activation, Failure, Purpose};
use super::program::TEXT_BYTES_MAX;
use super::replay::entry;
use crate::bank::features::Feature;
use crate::bank::ledger::Bank;
use crate::bank::worker::perform;
use crate::machine::lock;

const TRANSIENT_ERRORS: [&str; 4] = ["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN", "STORAGE_ERROR"];
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A running inline step.
struct Body {
    task: Task,
    /// The token of its activation.
    activation: String,
    report: Report,
    ends_at: Instant,
    ignores_cancel: bool,
}

pub(super) struct Host {
    shared: Arc<Shared>,
    bank: Arc<Mutex<Bank>>,
    rng: SmallRng,
    activations: BTreeMap<String, Activation>,
    bodies: Vec<Body>,
    /// The unacknowledged results by token, each with the time at which to send it, unless it is in flight.
    reports: BTreeMap<String, (Option<Instant>, Report)>,
    /// The updates to send, each with its time.
    scheduled: Vec<(Instant, Purpose, UpdateFunctionRequest)>,
    /// The updates in flight, by request id.
    requests: BTreeMap<u64, (Purpose, UpdateFunctionRequest)>,
    request_count: u64,
}

fn failure(token: &str, code: &str, retryable: Option<bool>) -> Report {
    let (token, error_code, error_message) = (token.to_owned(), code.to_owned(), "as planned".to_owned());
    Report::Fail(pb::FailRequest { token, error_code, error_message, retryable, ..Default::default() })
}

fn success(token: &str, output: bytes::Bytes) -> Report {
    Report::Complete(pb::CompleteRequest { token: token.to_owned(), output, ..Default::default() })
}

impl Host {
    pub(super) fn new(shared: &Arc<Shared>, bank: &Arc<Mutex<Bank>>, rng: SmallRng) -> Self {
        Self {
            shared: Arc::clone(shared),
            bank: Arc::clone(bank),
            rng,
            activations: BTreeMap::new(),
            bodies: Vec::new(),
            reports: BTreeMap::new(),
            scheduled: Vec::new(),
            requests: BTreeMap::new(),
            request_count: 0,
        }
    }

    pub(super) fn tokens(&self) -> Vec<String> {
        let chained = self.activations.values().flat_map(|it| &it.outbox).map(|entry| &entry.token);
        let steps = self.bodies.iter().map(|body| &body.task.token).chain(chained).chain(self.reports.keys());
        steps.chain(self.activations.keys()).filter(|token| !token.is_empty()).cloned().collect()
    }

    /// Notes that every held function has met a feature.
    pub(super) fn cover(&self, feature: Feature) {
        lock(&self.bank).features.extend(self.activations.values().map(|it| (it.order().to_owned(), feature)));
    }

    /// Has everything that is in flight sent again.
    pub(super) fn disconnect(&mut self) {
        let (now, requests) = (Instant::now(), std::mem::take(&mut self.requests));
        self.scheduled.extend(requests.into_values().map(|(purpose, update)| (now, purpose, update)));
        self.reports.values_mut().for_each(|(due, _)| *due = Some(now));
    }

    pub(super) fn receive(&mut self, message: pb::NodeMessage) {
        for task in message.tasks {
            match Activation::new(&task, &mut self.rng) {
                Ok(activation) => drop(self.activations.insert(task.token, activation)),
                Err(error) => self.shared.surprise(format!("{} has lost its input: {error}", task.token)),
            }
        }
        message.function_responses.into_iter().for_each(|response| self.handle_response(response));
        for token in message.cancel {
            self.bodies.retain(|body| body.task.token != token || body.ignores_cancel);
            // Otherwise the holder goes on until an update is refused.
            if self.rng.random() {
                self.drop_activation(&token);
            }
        }
        for ack in message.acks {
            let Some((_, report)) = self.reports.remove(&ack.token) else { continue };
            if ack.error_code.as_ref().is_some_and(|code| self.is_transient(code, ack.reason())) {
                self.reports.insert(ack.token, (Some(Instant::now() + RETRY_DELAY), report));
            }
        }
    }

    /// Any other error fails the run.
    fn is_transient(&self, code: &str, message: &str) -> bool {
        let is_transient = TRANSIENT_ERRORS.contains(&code);
        if !is_transient {
            self.shared.surprise(format!("a function worker got {code}: {message}"));
        }
        is_transient
    }

    fn handle_response(&mut self, mut response: UpdateFunctionResponse) {
        let Some((purpose, update)) = self.requests.remove(&response.request_id) else { return };
        let (token, applied, ended) = (&update.token.clone(), response.applied, response.ended);
        let entries: Vec<_> = update.entries.iter().map(|entry| (&entry.action, &entry.step)).collect();
        tracing::debug!(target: "bank", token, ?purpose, ?entries, applied, ended, error = response.error_code());
        if let Some(code) = &response.error_code {
            if self.is_transient(code, response.error_message()) {
                self.scheduled.push((Instant::now() + RETRY_DELAY, purpose, update));
            }
            return;
        }
        if purpose == Purpose::Stale && (applied > 0 || !ended) {
            self.shared.surprise(format!("{token} has ended, but can still update its function"));
        }
        std::mem::take(&mut response.tasks).into_iter().for_each(|task| self.begin_body(token, task));
        let Some(activation) = self.activations.get_mut(token) else { return };
        activation.in_flight.remove(&purpose);
        if ended {
            if self.rng.random_ratio(1, 4) {
                let entries = vec![entry("return", &activation.code.key, Some(&Value::Null))];
                activation.features.push(Feature::StaleUpdate);
                self.send_late(Purpose::Stale, UpdateFunctionRequest { entries, journal_after: None, ..update });
            }
            return self.drop_activation(token);
        }
        let outcome = match purpose {
            Purpose::Journal => activation.read_page(response, &mut self.rng),
            _ => activation.receive(purpose, response),
        };
        if let Err(Failure::Violation(violation)) = &outcome {
            self.shared.surprise(format!("{token}: {violation}"));
        }
        let report = match outcome {
            Err(_) => failure(token, "FUNCTION_DIVERGED", Some(false)),
            Ok(()) if self.rng.random_ratio(1, 150) => failure(token, "BUG", None),
            Ok(()) if activation.is_returning() && self.rng.random_ratio(1, 10) => {
                failure(token, BUG_AT_END, Some(false))
            }
            Ok(()) => return,
        };
        self.drop_activation(token);
        self.report(token, report);
    }

    fn drop_activation(&mut self, token: &str) {
        let Some(activation) = self.activations.remove(token) else { return };
        lock(&self.bank).features.extend(activation.features.iter().map(|it| (activation.order().to_owned(), *it)));
        for entry in activation.outbox.into_iter().filter(|entry| entry.action == "complete") {
            self.report(&entry.token, success(&entry.token, entry.payload.unwrap_or_default()));
        }
    }

    fn report(&mut self, token: &str, report: Report) {
        self.reports.insert(token.to_owned(), (Some(Instant::now()), report));
    }

    fn send_late(&mut self, purpose: Purpose, update: UpdateFunctionRequest) {
        self.scheduled.push((Instant::now() + Duration::from_millis(self.rng.random_range(0..300)), purpose, update));
    }

    /// Without its activation, the task is left out of the heartbeats, so that the node takes it back.
    fn begin_body(&mut self, activation: &str, task: Task) {
        let Some(holder) = self.activations.get_mut(activation) else { return };
        let Some(input) = holder.inputs.get(&task.step_id).cloned() else {
            return self.shared.surprise(format!("{activation} got {}, which is not open", task.step_id));
        };
        let (bytes, ignores_cancel) = (input["bytes"].as_u64(), input["flaw"].get("late").is_some());
        holder.features.push(match bytes {
            Some(0) => Feature::EmptyOutput,
            Some(TEXT_BYTES_MAX) => Feature::LargestOutput,
            Some(bytes) if bytes > TEXT_BYTES_MAX => Feature::OversizedOutput,
            _ if task.task_name.ends_with(".refund") => Feature::RefundFunction,
            _ => Feature::InlineStep,
        });
        let Task { token, execution_id, step_id, task_name, idempotency_key, attempt, redelivery, .. } = task.clone();
        let job = Job { token, execution_id, step_id, task_name, input, idempotency_key, attempt, redelivery };
        let behaviour = perform(&self.shared, &mut lock(&self.bank), &job);
        // Each dispatch has its own output. The nonce of its token would make two runs of a seed differ.
        let dispatch = TaskToken::of(&job.token).map_or(0, |token| token.seq);
        let output = json!(bytes.map_or(dispatch.to_string(), |bytes| "x".repeat(bytes as usize)));
        let report = match behaviour.failure {
            Some((code, retryable)) => failure(&task.token, &code, Some(retryable)),
            None => success(&task.token, output.to_string().into()),
        };
        let ends_at = Instant::now() + behaviour.work;
        self.bodies.push(Body { task, activation: activation.to_owned(), report, ends_at, ignores_cancel });
    }

    fn end_bodies(&mut self, now: Instant) {
        for body in std::mem::take(&mut self.bodies) {
            let is_chained = self.activations.get_mut(&body.activation).is_some_and(|holder| {
                holder.busy_at = now;
                let Report::Complete(complete) = &body.report else { return false };
                body.ends_at <= now && holder.chain(&body.task, &complete.output)
            });
            if body.ends_at > now {
                self.bodies.push(body);
            } else if !is_chained {
                self.report(&body.task.token, body.report);
            }
        }
    }

    /// The messages that are due. Each has one result or update, so none exceeds the size limit.
    pub(super) fn outgoing(&mut self) -> Vec<WorkerMessage> {
        let (now, mut messages, mut duplicates) = (Instant::now(), Vec::new(), Vec::new());
        self.end_bodies(now);
        for activation in self.activations.values_mut() {
            let Some((purpose, update)) = activation.next_update(&mut self.rng) else { continue };
            if purpose == Purpose::Entries && self.rng.random_ratio(1, 6) {
                activation.features.push(Feature::RepeatedUpdate);
                duplicates.push(update.clone());
            }
            self.scheduled.push((now, purpose, update));
        }
        duplicates.into_iter().for_each(|update| self.send_late(Purpose::Duplicate, update));
        for (_, purpose, mut update) in self.scheduled.extract_if(.., |(due, ..)| *due <= now) {
            self.request_count += 1;
            update.request_id = self.request_count;
            self.requests.insert(update.request_id, (purpose, update.clone()));
            messages.push(WorkerMessage { function_updates: vec![update], ..WorkerMessage::default() });
        }
        for (due, report) in self.reports.values_mut() {
            if due.take_if(|due| *due <= now).is_some() {
                let results = vec![pb::Result { result: Some(report.clone()) }];
                messages.push(WorkerMessage { results, ..WorkerMessage::default() });
            }
        }
        messages
    }
}
