//! Workflows that book invoices in turns which a timer ends. After a restore, a repeated invoice meets another turn.
//!
//! I61: if an invoice gets two keys, or a key two invoices, the listener has the problem `repeated_signal`.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_harness::Request;
use orbit_harness::load::{RetryingClient, Shared};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::execution::items;
use super::ledger::Bank;
use super::shop::post;
use super::worker::Flaw;
use super::{has_functions, pick};
use crate::Plan;
use crate::machine::lock;

const LISTENERS: u64 = 2;
const INVOICES: u64 = 4;
const TURN_MS: u64 = 500;
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const LISTED_WITHIN: Duration = Duration::from_secs(20);

/// An invoice that a listener has sent to the bank.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Booking {
    pub(super) listener: String,
    pub(super) invoice: u64,
    pub(super) key: String,
}

/// The reason why a listener has the same keys after a restore.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Origin {
    /// It is older than the restore point.
    Older,
    StableKeys,
    /// It is this many generations below an older execution.
    Descendant(usize),
}

/// A listener and its client.
#[derive(Debug)]
pub(crate) struct Listener {
    /// The name of its workflow, and the id of its top-level execution.
    name: String,
    origin: Origin,
    is_keyed: bool,
    /// The requests that the current cluster has yet to get.
    pending: Vec<Request>,
    rng: SmallRng,
}

impl Listener {
    /// Only function plans that lose their cluster have listeners.
    pub(crate) fn all(plan: &Plan) -> Vec<Self> {
        let count = if has_functions(plan) && plan.backups.is_some() { LISTENERS } else { 0 };
        let listener = |number: u64| {
            let mut rng = SmallRng::seed_from_u64(plan.seed ^ ((number + 1) << 40));
            let origins = [Origin::Older, Origin::StableKeys, Origin::Descendant(1), Origin::Descendant(2)];
            let origin = pick(&mut rng, &origins);
            Self { name: format!("listener{number}"), origin, is_keyed: rng.random(), pending: Vec::new(), rng }
        };
        (0..count).map(listener).collect()
    }

    /// Deploys the workflows, and starts an execution that must be in the backup.
    pub(crate) async fn prepare(&mut self, shared: &Arc<Shared>) {
        let mut client = RetryingClient::of(shared, 0);
        client.deploy(&Vec::from_iter(self.workflows().iter().map(Value::to_string)).join("\n---\n")).await;
        if self.origin != Origin::StableKeys {
            client.call(&self.start()).await;
        }
        self.pending = self.requests();
    }

    /// Sends the pending requests, each after a delay.
    pub(crate) async fn run(&mut self, shared: &Arc<Shared>) {
        for request in std::mem::take(&mut self.pending) {
            sleep(Duration::from_millis(self.rng.random_range(0..2 * TURN_MS))).await;
            // A descendant does not exist until its ancestors have started it.
            while RetryingClient::of(shared, 0).call(&request).await.status == 404 {
                sleep(POLL_INTERVAL).await;
            }
        }
    }

    /// Repeats the first requests during the pause, and leaves the others to `run`.
    pub(crate) async fn repeat_requests(&mut self, shared: &Arc<Shared>) {
        self.pending = self.requests();
        for _ in 0..pick(&mut self.rng, &[0, 0, 3]) {
            if RetryingClient::of(shared, 0).call(&self.pending[0]).await.status < 300 {
                self.pending.remove(0);
            }
        }
    }

    /// Sends the remaining requests, and ends the listener. Returns true if an invoice was booked wrongly.
    pub(crate) async fn finish(&mut self, shared: &Arc<Shared>, bank: &Mutex<Bank>) -> bool {
        self.run(shared).await;
        sleep(Duration::from_millis(2 * TURN_MS)).await;
        let mut client = RetryingClient::of(shared, 0);
        client.call(&post(&format!("executions/{}/cancel", self.name), json!({}))).await;
        let Some(conflict) = self.conflict(&lock(bank).bookings) else { return false };
        let route = format!("/v1/executions?id_prefix={}&problem=repeated_signal", self.name);
        let listed = async {
            while items(&client.call(&Request::get("get", "", &route)).await.body["executions"]).is_empty() {
                sleep(POLL_INTERVAL).await;
            }
        };
        if timeout(LISTED_WITHIN, listed).await.is_err() {
            shared.surprise(format!("I61 {}: {conflict}, but it is not listed ({:?})", self.name, self.origin));
        }
        true
    }

    fn conflict(&self, bookings: &BTreeSet<Booking>) -> Option<String> {
        let own = || bookings.iter().filter(|it| it.listener == self.name);
        let mut pairs = own().flat_map(|one| own().map(move |other| (one, other)));
        let (one, other) = pairs.find(|(one, other)| (one.invoice == other.invoice) != (one.key == other.key))?;
        Some(format!(
            "invoice {} has the key {}, and invoice {} has {}",
            one.invoice, one.key, other.invoice, other.key
        ))
    }

    fn generations(&self) -> usize {
        if let Origin::Descendant(count) = self.origin { count } else { 0 }
    }

    fn start(&self) -> Request {
        let workflow = format!("{}{}", self.name, "-parent".repeat(self.generations()));
        post("executions", json!({"workflow": workflow, "execution_id": self.name}))
    }

    fn requests(&self) -> Vec<Request> {
        let route = match self.is_keyed {
            true => format!("signals/{}-receiver/invoice?key=k&", self.name),
            false => format!("executions/{}{}/signals/invoice?", self.name, ".child".repeat(self.generations())),
        };
        let invoices = (1..=INVOICES).map(|number| post(&format!("{route}dedup_id={number}"), json!(number)));
        std::iter::once(self.start()).chain(invoices).collect()
    }

    /// The definitions, children first. A keyed listener has a child for each turn.
    fn workflows(&mut self) -> Vec<Value> {
        let name = self.name.clone();
        let mut turn = self.turn();
        let workflow = |name: &str, steps: Value| {
            let tasks = json!({"notify": {"version": "1.0.0"}});
            json!({"name": name, "version": "1.0.0", "signals": {"invoice": {}}, "tasks": tasks, "steps": steps})
        };
        let call = |name: &str| json!({"id": "child", "workflow": {"name": name, "version": "1.0.0"}});
        let mut workflows = Vec::new();
        if self.is_keyed {
            let receiver = format!("{name}-receiver");
            workflows.push(workflow(&receiver, json!([std::mem::replace(&mut turn, call(&receiver))])));
        }
        let steps = if self.rng.random() {
            json!([{"id": "turns", "steps": [turn], "repeat": {"until": "false"}}])
        } else {
            json!([turn, {"id": "next", "after": [turn["id"]], "continue_as_new": {"input": {}}}])
        };
        let mut listener = workflow(&name, steps);
        listener["stable_keys"] = json!(self.origin == Origin::StableKeys);
        workflows.push(listener);
        for generation in 0..self.generations() {
            let child_name = format!("{name}{}", "-parent".repeat(generation));
            let mut child = call(&child_name);
            child["after"] = json!(["nap"]);
            let nap = json!({"id": "nap", "sleep": self.rng.random_range(1..3 * TURN_MS)});
            workflows.push(workflow(&format!("{child_name}-parent"), json!([nap, child])));
        }
        workflows
    }

    /// A block that books at most one invoice.
    fn turn(&mut self) -> Value {
        let input = json!({"listener": self.name, "invoice": "${steps.wait.output}", "flaw": Flaw::None});
        let book = json!({"id": "book", "task": "notify", "when": "steps.wait.output != null", "input": input});
        let mut wait = json!({"signal": "invoice"});
        let mut others = vec![book];
        let mut turn = json!({"id": "turn"});
        if self.is_keyed {
            wait["key"] = json!("k");
        }
        match self.rng.random_range(0..4) {
            0 => (wait["timeout"], wait["on_timeout"]) = (json!(TURN_MS), json!("continue")),
            1 => (turn["deadline"], turn["on_deadline"]) = (json!(TURN_MS), json!("continue")),
            2 => {
                others.push(json!({"id": "timer", "sleep": TURN_MS}));
                turn["done_when"] = json!("steps.timer.status == 'succeeded'");
            }
            _ => {
                others.push(json!({"id": "timer", "sleep": TURN_MS}));
                others.push(json!({"id": "end", "after": ["timer"], "fail": {"code": "IDLE"}}));
                turn["on_failure"] = json!("continue");
            }
        }
        turn["steps"] = std::iter::once(json!({"id": "wait", "await": wait})).chain(others).collect();
        turn
    }
}
