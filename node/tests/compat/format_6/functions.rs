//! Durable functions whose results the node orders (decision 0330), and whose unused signals go back to the buffer.
//!
//! The activations end with `restart`, because a `park` would release a held result.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{command, events, matching};
use crate::compat::format_4::{FAR_FUTURE_MS, contains, next_task, output};
use crate::compat::format_5::{UPDATE_FUNCTION, complete, read_journal};
use crate::compat::stories::{get, post, start};
use crate::support::Node;

pub const IDLE: [&str; 3] = ["f6-poll", "f6-auction", "f6-tender"];
const LABEL: &str = "north";
/// The step whose user's key is [`LABEL`].
const COUNT: &str = "main.count@kdc365e79d41cfae1c3c0d969319ae621";

#[derive(Serialize, Deserialize)]
pub struct Record {
    poll_journal: Value,
    auction_journal: Value,
    /// The time at which the first run of `f6-tender` received the signal that the second has in its buffer.
    arrived_at_ms: u64,
}

/// The worker's side of one activation.
struct Activation<'a> {
    node: &'a Node,
    token: Value,
    cursor: Value,
}

impl<'a> Activation<'a> {
    /// Takes the next activation of a function, with all results so far.
    async fn take(node: &'a Node, task_name: &str) -> Self {
        let token = next_task(node, task_name).await["token"].take();
        let cursor = post(node, UPDATE_FUNCTION, &json!({"token": token, "journal_after": ""})).await["cursor"].take();
        Self { node, token, cursor }
    }

    /// Applies entries, and returns the key and payload of each new result.
    async fn update(&mut self, entries: &[Value]) -> Value {
        let request = json!({"token": self.token, "cursor": self.cursor, "entries": entries});
        let mut response = post(self.node, UPDATE_FUNCTION, &request).await;
        assert_eq!(response["applied"].as_u64().unwrap_or(0), entries.len() as u64, "{response}");
        self.cursor = response["cursor"].take();
        let steps = response["steps"].as_array().into_iter().flatten();
        steps.map(|step| json!([step["step"], step["payload"]])).collect()
    }

    /// Leaves the activation queued, and returns its journal.
    async fn restart(mut self) -> Value {
        let journal = read_journal(self.node, &self.token).await;
        self.update(&[json!({"action": "restart"})]).await;
        journal
    }

    async fn assert_journal(&self, then: &Value) {
        let now = read_journal(self.node, &self.token).await;
        assert!(contains(&now, then), "the journal was {then}, and is {now}");
    }

    async fn finish(mut self, id: &str) {
        self.update(&[json!({"action": "return", "step": "main", "payload": "done"})]).await;
        assert_eq!(output(self.node, id).await, "done");
    }
}

pub async fn write(node: &Node) -> Record {
    let poll_journal = write_held_result(node).await;
    let auction_journal = write_returned_signal(node).await;
    let arrived_at_ms = write_carried_signal(node).await;
    Record { poll_journal, auction_journal, arrived_at_ms }
}

pub async fn finish(node: &Node, record: &Record) {
    finish_held_result(node, &record.poll_journal).await;
    finish_returned_signal(node, &record.auction_journal).await;
    finish_carried_signal(node, record.arrived_at_ms).await;
}

/// Leaves a released result, a buffered signal, and the result of a labelled task that is held behind that signal.
/// The run also has an attribute, an open timer, and the time of a resume.
async fn write_held_result(node: &Node) -> Value {
    start(node, "f6-poll", "f6-poll", json!({})).await;
    let mut code = Activation::take(node, "poll()").await;
    let phase = json!({"action": "add", "step": "main.phase@1", "spec": {"kind": "attributes", "digest": "voting"},
        "payload": {"phase": "voting"}});
    let count = json!({"action": "add", "step": COUNT, "spec": {"kind": "task", "target": "f6.count"}, "label": LABEL});
    code.update(&[phase, count, sleep_until("main.end@1", FAR_FUTURE_MS)]).await;
    code.restart().await;
    command(node, "f6-poll", "pause", json!({})).await;
    command(node, "f6-poll", "resume", json!({})).await;
    send_signals(node, "f6-poll", &[1, 2]).await;
    complete(node, "f6.count", "counted").await;

    let mut code = Activation::take(node, "poll()").await;
    assert_eq!(code.update(&[wait("main.vote@1")]).await, json!([["main.vote@1", 1]]));
    let journal = code.restart().await;
    assert_eq!(events(node, "f6-poll", "ResultReleased").await.len(), 1);
    journal
}

async fn finish_held_result(node: &Node, journal: &Value) {
    assert_eq!(matching(node, "attr.phase=voting").await, ["f6-poll"]);
    let units = get(node, "/v1/executions/f6-poll/units:search?prefix=main.count").await;
    assert_eq!(units["units"][0]["label"], LABEL, "{units}");
    let mut code = Activation::take(node, "poll()").await;
    code.assert_journal(journal).await;
    assert_eq!(code.update(&[wait("main.vote@2")]).await, json!([["main.vote@2", 2]]));
    assert_eq!(code.update(&[]).await, json!([[COUNT, "counted"]]));
    code.finish("f6-poll").await;
}

/// Leaves one signal that has gone back to the buffer, and one in a revocable result.
async fn write_returned_signal(node: &Node) -> Value {
    start(node, "f6-auction", "f6-auction", json!({})).await;
    let mut code = Activation::take(node, "auction()").await;
    code.update(&[wait("main.bid@1"), wait("main.bid@2")]).await;
    code.restart().await;
    send_signals(node, "f6-auction", &[1, 2]).await;

    let mut code = Activation::take(node, "auction()").await;
    assert_eq!(code.update(&[]).await, json!([["main.bid@2", 2]]));
    code.update(&[revoke("main.bid@1")]).await;
    let journal = code.restart().await;
    assert_eq!(journal["main.bid@2"]["is_revocable"], true, "{journal}");
    assert_eq!(events(node, "f6-auction", "SignalReturned").await.len(), 1);
    journal
}

async fn finish_returned_signal(node: &Node, journal: &Value) {
    let mut code = Activation::take(node, "auction()").await;
    code.assert_journal(journal).await;
    code.update(&[revoke("main.bid@2")]).await;
    assert_eq!(code.update(&[wait("main.bid@3")]).await, json!([["main.bid@3", 1]]));
    assert_eq!(code.update(&[wait("main.bid@4")]).await, json!([["main.bid@4", 2]]));
    code.finish("f6-auction").await;
}

/// Leaves a second run with a signal from the first. Returns the time of its arrival.
async fn write_carried_signal(node: &Node) -> u64 {
    start(node, "f6-tender", "f6-tender", json!({})).await;
    send_signals(node, "f6-tender", &[1]).await;
    let spec = json!({"kind": "continue_as_new", "digest": "{}"});
    let next_run = json!({"action": "add", "step": "main.next@1", "spec": spec, "payload": {}});
    Activation::take(node, "tender()").await.update(&[next_run]).await;
    Activation::take(node, "tender()").await.restart().await;
    events(node, "f6-tender", "SignalReceived").await[0]["arrived_at_ms"].as_u64().unwrap()
}

/// The signal loses a race against the millisecond before its arrival, and wins one against that of its arrival.
async fn finish_carried_signal(node: &Node, arrived_at_ms: u64) {
    let mut code = Activation::take(node, "tender()").await;
    for (race, due_ms, winner) in [("main.race@1", arrived_at_ms - 1, "end"), ("main.race@2", arrived_at_ms, "bid")] {
        let open = json!({"action": "add", "step": race, "spec": {"kind": "race"}});
        let entries = [open, wait(&format!("{race}.bid@1")), sleep_until(&format!("{race}.end@1"), due_ms)];
        let results = code.update(&entries).await;
        assert_eq!(results[1][1]["winner"], winner, "{results}");
    }
    code.finish("f6-tender").await;
}

async fn send_signals(node: &Node, id: &str, payloads: &[u64]) {
    for payload in payloads {
        command(node, id, &format!("signals/go?dedup_id={payload}"), json!(payload)).await;
    }
}

/// A wait that may return its signal.
fn wait(step: &str) -> Value {
    json!({"action": "add", "step": step, "spec": {"kind": "await", "target": "go"}, "seen": 0})
}

fn sleep_until(step: &str, due_ms: u64) -> Value {
    json!({"action": "add", "step": step, "spec": {"kind": "sleep_until", "ms": due_ms}})
}

/// The cancel of a step whose result the code has not seen.
fn revoke(step: &str) -> Value {
    json!({"action": "cancel", "step": step, "seen": 0})
}
