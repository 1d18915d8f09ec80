//! Formats protocol messages as text for reports.

use std::collections::VecDeque;

use orbit_wire::worker::result::Result as Outcome;
use orbit_wire::worker::{FunctionEntry, NodeMessage, UpdateFunctionRequest, UpdateFunctionResponse, WorkerMessage};
use tokio::time::Instant;

const LINES_MAX: usize = 60;
const EXCERPT_BYTES: usize = 200;

/// The latest events of a situation. Repetitions, such as heartbeats, share a line.
pub(crate) struct Transcript {
    started: Instant,
    lines: VecDeque<Line>,
}

struct Line {
    seconds: f64,
    text: String,
    count: usize,
}

impl Default for Transcript {
    fn default() -> Self {
        Self { started: Instant::now(), lines: VecDeque::new() }
    }
}

impl Transcript {
    pub fn record(&mut self, text: impl Into<String>) {
        let text = text.into();
        match self.lines.back_mut() {
            Some(last) if last.text == text => last.count += 1,
            _ => self.lines.push_back(Line { seconds: self.started.elapsed().as_secs_f64(), text, count: 1 }),
        }
        if self.lines.len() > LINES_MAX {
            self.lines.pop_front();
        }
    }

    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.lines.iter().map(|Line { seconds, text, count }| match count {
            1 => format!("{seconds:7.3} {text}"),
            _ => format!("{seconds:7.3} {text} ({count} times)"),
        })
    }
}

pub(crate) fn excerpt(bytes: &[u8]) -> String {
    if bytes.len() <= EXCERPT_BYTES {
        return String::from_utf8_lossy(bytes).into_owned();
    }
    format!("{}… ({} bytes)", String::from_utf8_lossy(&bytes[..EXCERPT_BYTES / 2]), bytes.len())
}

pub(crate) fn token_of(outcome: &Outcome) -> &str {
    match outcome {
        Outcome::Complete(complete) => &complete.token,
        Outcome::Fail(fail) => &fail.token,
        Outcome::Defer(defer) => &defer.token,
    }
}

pub(crate) fn describe_outcome(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Complete(complete) => format!("output {}", excerpt(&complete.output)),
        Outcome::Defer(_) => "a deferral".into(),
        Outcome::Fail(fail) => format!(
            "failure {} (retryable: {}, unknown: {}) {:?}",
            fail.error_code,
            fail.retryable.unwrap_or(true),
            fail.unknown(),
            excerpt(fail.error_message.as_bytes())
        ),
    }
}

pub(crate) fn describe_worker_message(message: &WorkerMessage) -> String {
    let mut parts = Vec::new();
    parts.extend((message.slots > 0).then(|| format!("slots {}", message.slots)));
    parts.extend(message.receipts.iter().map(|token| format!("receipt {token}")));
    for beat in &message.task_heartbeats {
        parts.push(format!("task heartbeat {} {}", beat.token, excerpt(beat.details())));
    }
    for outcome in message.results.iter().filter_map(|result| result.result.as_ref()) {
        parts.push(format!("result {}: {}", token_of(outcome), describe_outcome(outcome)));
    }
    parts.extend(message.heartbeat.iter().map(|held| format!("heartbeat {:?}", held.tokens)));
    parts.join(", ")
}

pub(crate) fn describe_node_message(message: &NodeMessage) -> String {
    let mut parts = Vec::new();
    parts.extend(message.welcome.iter().map(|welcome| format!("welcome {}", welcome.worker_session_id)));
    for task in &message.tasks {
        parts.push(format!(
            "task {}: {}@{} {}",
            task.token,
            task.task_name,
            task.contract_version,
            excerpt(&task.input)
        ));
    }
    parts.extend(message.cancel.iter().map(|token| format!("cancel {token}")));
    for ack in &message.acks {
        let status = ack.error_code.as_deref().unwrap_or(if ack.accepted { "accepted" } else { "not accepted" });
        parts.push(format!("ack {}: {status}", ack.token));
    }
    parts.extend(message.function_responses.iter().map(describe_response));
    parts.extend(message.drain.then(|| "drain".to_owned()));
    parts.join(", ")
}

pub(crate) fn describe_entry(entry: &FunctionEntry) -> String {
    let (spec, payload) = (excerpt(entry.spec()), excerpt(entry.payload()));
    let seen = entry.seen.map(|seen| format!("seen {seen}")).unwrap_or_default();
    let parts = [&entry.action, &entry.step, &entry.token, &entry.cause, &entry.error_code, &spec, &payload, &seen];
    parts.into_iter().map(String::as_str).filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

pub(crate) fn describe_update(request: &UpdateFunctionRequest) -> String {
    let mut parts = vec![format!("update {} of {}: cursor {}", request.request_id, request.token, request.cursor)];
    parts.extend(request.journal_after.iter().map(|after| format!("journal_after {after:?}")));
    parts.extend((request.free_slots > 0).then(|| format!("free_slots {}", request.free_slots)));
    parts.extend((!request.only.is_empty()).then(|| format!("only {:?}", request.only)));
    parts.extend((request.wait_ms > 0).then(|| format!("wait_ms {}", request.wait_ms)));
    parts.extend(request.entries.iter().map(describe_entry));
    parts.join(", ")
}

pub(crate) fn describe_response(response: &UpdateFunctionResponse) -> String {
    let progress = format!("applied {}, cursor {}", response.applied, response.cursor);
    let mut parts =
        vec![format!("response {}: {}", response.request_id, response.error_code.as_ref().unwrap_or(&progress))];
    for step in &response.steps {
        let result = step.error_code.clone().unwrap_or_else(|| excerpt(step.payload()));
        parts.push(match step.seq {
            0 => format!("{} is open", step.step),
            seq if step.is_revocable() => format!("{} at seq {seq}: {result} (revocable)", step.step),
            seq => format!("{} at seq {seq}: {result}", step.step),
        });
    }
    parts.extend(response.tasks.iter().map(|task| format!("task {} for {}", task.token, task.step_id)));
    parts.extend(response.journal_after.iter().map(|after| format!("journal_after {after:?}")));
    parts.extend(response.ended.then(|| "ended".to_owned()));
    parts.join(", ")
}
