//! The code of a function. It makes the same payments as the document steps from which it is translated.

use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::bank::execution::{items, text};
use crate::bank::pick;
use crate::bank::worker::TASK_TIMEOUT_MS;

/// The length of the longest text that is a legal output.
pub(super) const TEXT_BYTES_MAX: u64 = (2 << 20) - 2;

/// Sequences that run concurrently.
pub(super) type Block = Vec<Vec<Operation>>;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Operation {
    /// The step `name`, with the key `id`.
    Step { name: String, id: String, spec: Value, input: Value },
    /// Two concurrent scopes.
    Gather { id: String, body: Block },
    /// Two iterations.
    Repeat { id: String, body: Block },
    /// A scope with a time limit. Unless it succeeds, a second scope makes the same payments.
    Attempt { id: String, body: Block, stop: Stop, ms: u64 },
}

/// The means by which code limits the time of a scope.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Stop {
    Race,
    Deadline,
    Cancel,
}

/// The code for the steps of a shop's document.
pub(in crate::bank) fn translate(steps: &[Value], shop: &str, rng: &mut SmallRng) -> String {
    json!(block(steps, shop, rng)).to_string()
}

/// The code of a compensation that is a workflow.
pub(in crate::bank) fn refund() -> String {
    let spec = json!({"kind": "inline", "timeout_ms": TASK_TIMEOUT_MS, "retry": {"initial_delay_ms": 100}});
    json!([[step("refund", "1", spec, json!({}))]]).to_string()
}

fn step(name: &str, id: &str, spec: Value, input: Value) -> Operation {
    Operation::Step { name: name.to_owned(), id: id.to_owned(), spec, input }
}

fn block(steps: &[Value], shop: &str, rng: &mut SmallRng) -> Block {
    let mut block = Block::new();
    for source in steps {
        let mut operations = extras(text(&source["id"]), rng);
        operations.push(operation(source, shop, rng));
        match block.last_mut().filter(|_| source.get("after").is_some()) {
            Some(sequence) => sequence.extend(operations),
            None => block.push(operations),
        }
    }
    block
}

/// Steps that a document does not have. Large outputs are rare, because they are slow to simulate.
fn extras(id: &str, rng: &mut SmallRng) -> Vec<Operation> {
    let read = |name, bytes: u64| step(name, id, json!({"kind": "inline"}), json!({"bytes": bytes}));
    match rng.random_range(0..600) {
        0 => vec![read("read", TEXT_BYTES_MAX)],
        1 => vec![read("read", TEXT_BYTES_MAX + 1)],
        2 => vec![read("a", 550_000), read("b", 550_000)],
        3..60 => vec![read("read", pick(rng, &[0, 2_000]))],
        60..120 => vec![step("note", id, json!({"kind": pick(rng, &["value", "publish"])}), json!({}))],
        120..150 => vec![step("send", id, json!({"kind": "signal", "target": "note"}), json!({"is_optional": true}))],
        _ => Vec::new(),
    }
}

fn operation(source: &Value, shop: &str, rng: &mut SmallRng) -> Operation {
    let (id, body) = (text(&source["id"]).to_owned(), block(items(&source["steps"]), shop, rng));
    let has = |field: &str| source.get(field).is_some();
    match () {
        () if has("for") => Operation::Gather { id, body },
        () if has("repeat") => Operation::Repeat { id, body },
        () if has("steps") => {
            let stop = pick(rng, &[Stop::Race, Stop::Deadline, Stop::Cancel]);
            Operation::Attempt { id, body, stop, ms: rng.random_range(20..200) }
        }
        () if has("sleep") => step("sleep", &id, json!({"kind": "sleep", "ms": source["sleep"]}), json!({})),
        () if has("await") => {
            let wait = &source["await"];
            let spec = json!({"kind": "await", "target": wait["signal"], "timeout_ms": wait["timeout"]});
            step(text(&wait["signal"]), &id, spec, json!({"is_optional": wait["on_timeout"] == "continue"}))
        }
        () => call(source, shop, rng),
    }
}

/// A task or a child. An inline charge has the same task name as any other, so the shop's limit applies to it.
fn call(source: &Value, shop: &str, rng: &mut SmallRng) -> Operation {
    let (mut spec, mut input) = (call_spec(source), json!({"flaw": source["input"]["flaw"]}));
    if spec["kind"] == "task" && rng.random_ratio(2, 3) {
        spec["kind"] = json!("inline");
        spec["target"] = json!("");
    }
    if let Some(undo) = source.get("compensate") {
        spec["compensate"] = match undo["task"] == "refund" && rng.random_ratio(1, 5) {
            true => json!({"kind": "workflow", "target": format!("{shop}-refund")}),
            false => call_spec(undo),
        };
        input["undo_flaw"] = undo["input"]["flaw"].clone();
        input["is_child"] = json!(spec["kind"] == "workflow");
    }
    let name = source["task"].as_str().and_then(|task| task.rsplit('.').next()).unwrap_or("child");
    step(name, text(&source["id"]), spec, input)
}

fn call_spec(source: &Value) -> Value {
    let (suspend, retry) = (source["on_failure"] == "suspend", &source["retry"]);
    match source.get("workflow") {
        Some(child) => json!({"kind": "workflow", "target": child["name"], "suspend": suspend}),
        None => json!({
            "kind": "task", "target": source["task"], "timeout_ms": source["timeout"], "suspend": suspend,
            "retry": {"max_attempts": retry["max_attempts"], "initial_delay_ms": retry["initial_delay"]},
            "always": source["always"] == true,
        }),
    }
}
