//! Workers that call the bank. A task takes effect when it arrives, whatever becomes of its result.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::history::TaskToken;
use orbit_harness::load::{RetryingClient, Shared};
use orbit_harness::worker::Plan as Behaviour;
use orbit_harness::{Job, Request, Worker};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::document::VERSIONS;
use super::execution::text;
use super::features::Feature;
use super::ledger::{Bank, Call};
use super::listener::Booking;
use super::{function, has_functions, pick, shop};
use crate::Plan;
use crate::environment::dial;
use crate::machine::lock;

pub(super) const TASK_TIMEOUT_MS: u64 = 400;
/// A partition can drop a worker's HTTP request. The worker gives up before the client blames the node.
pub(super) const CALL_TIME_MAX: Duration = Duration::from_secs(25);
const WORK: Duration = Duration::from_millis(40);
/// The duration of a task whose result comes after both its attempts have timed out.
const LATE_WORK: Duration = Duration::from_millis(3 * TASK_TIMEOUT_MS);

/// The misbehaviour of a service. A number limits it to the first requests for each payment.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Flaw {
    None,
    /// It fails without an effect, and forbids a retry.
    Refuses(u32),
    /// It fails without an effect, and allows a retry.
    Busy(u32),
    /// It takes effect, and responds after the timeout.
    Late(u32),
    /// It takes effect, and responds through a completion token.
    Defers,
}

impl Flaw {
    pub(super) fn any(probability: f64, rng: &mut SmallRng) -> Self {
        let count = rng.random_range(1..=2);
        let flaw = pick(rng, &[Self::Refuses(count), Self::Busy(count), Self::Late(count), Self::Defers]);
        if rng.random_bool(probability) { flaw } else { Self::None }
    }
}

/// Starts the workers, which run until the set is dropped.
pub(crate) fn start(shared: &Arc<Shared>, bank: &Arc<Mutex<Bank>>, plan: &Plan) -> JoinSet<()> {
    let shops = plan.bank.iter().flat_map(|bank| &bank.shops);
    let shops: Vec<_> = shops.map(|number| shop::name(*number)).collect();
    let charges: Vec<_> = shops.iter().map(|shop| format!("{shop}.charge")).collect();
    let tasks = charges.iter().map(String::as_str).chain(["refund", "notify"]);
    let tasks: Vec<_> = tasks.map(|task| (task, "1.0.0")).collect();
    let worker = |number: usize| {
        let mut nodes = shared.at.borrow().clone();
        let first = number % nodes.len();
        nodes.rotate_left(first);
        let (notebook, shared, bank) = (Arc::clone(&shared.notebook), Arc::clone(shared), Arc::clone(bank));
        let worker = Worker::new(&format!("worker-{number}"), &tasks).slots(32).through(dial());
        let worker = worker.plan(move |job| perform(&shared, &mut lock(&bank), job));
        let worker = worker.ignores_cancel(|job| job.input["flaw"].get("late").is_some());
        worker.stream(notebook, watch::Sender::new(nodes).subscribe())
    };
    let mut workers: JoinSet<()> = (0..plan.workers).map(worker).collect();
    for number in (1..=plan.workers as u64).filter(|_| has_functions(plan)) {
        let seed = plan.seed ^ (number << 48);
        workers.spawn(function::stream::run(Arc::clone(shared), Arc::clone(bank), shops.clone(), seed));
    }
    workers
}

/// Gives the compensation of a function's step the input that a document would compute.
fn with_document_input(job: &Job) -> Job {
    let Some(undone) = job.input.get("input") else { return job.clone() };
    let mut input = json!({"order": undone["order"], "path": undone["path"], "flaw": undone["undo_flaw"]});
    if undone["is_child"] == true {
        input["child"] = job.input["output"].clone();
    } else if job.task_name.ends_with("refund") {
        input["key"] = job.input["idempotency_key"].clone();
    }
    Job { input, ..job.clone() }
}

pub(super) fn perform(shared: &Arc<Shared>, bank: &mut Bank, job: &Job) -> Behaviour {
    let job = &with_document_input(job);
    let flaw = Flaw::deserialize(&job.input["flaw"]);
    let was_refused = matches!(flaw, Ok(Flaw::Refuses(_) | Flaw::Busy(_)));
    let call = Call {
        order: text(&job.input["order"]).to_owned(),
        path: text(&job.input["path"]).to_owned(),
        execution_id: job.execution_id.clone(),
        unit: job.step_id.clone(),
        dispatch: TaskToken::of(&job.token).map(|token| (token.run, token.seq)).unwrap_or_default(),
        is_corrected_retry: was_refused && job.attempt > 1 && job.input["price_list"] == VERSIONS[1],
        is_after_restore: bank.is_after_restore,
    };
    let count = bank.request_counts.entry([&job.task_name, &call.order, &call.path].map(Clone::clone)).or_default();
    *count += 1;
    let is_new = !bank.entries.contains_key(&job.idempotency_key);
    let failure = |code: &str, retryable| Behaviour { failure: Some((code.into(), retryable)), ..Behaviour::default() };
    let work = match flaw {
        Ok(Flaw::Refuses(first)) if is_new && *count <= first => return failure("REFUSED", false),
        Ok(Flaw::Busy(first)) if is_new && *count <= first => return failure("BUSY", true),
        Ok(Flaw::Late(first)) if *count <= first => LATE_WORK,
        Ok(Flaw::Defers) => {
            bank.features.push((call.order.clone(), Feature::CompletionToken));
            tokio::spawn(timeout(CALL_TIME_MAX, defer(RetryingClient::of(shared, *count as usize), job.token.clone())));
            LATE_WORK
        }
        _ => WORK,
    };
    tracing::info!(target: "bank", task = job.task_name, key = job.idempotency_key, ?call);
    if let Some((listener, invoice)) = job.input["listener"].as_str().zip(job.input["invoice"].as_u64()) {
        bank.bookings.insert(Booking { listener: listener.to_owned(), invoice, key: job.idempotency_key.clone() });
    }
    match (job.input["key"].as_str(), job.input["child"].as_str()) {
        (Some(key), _) => bank.refund(key, call),
        (_, Some(child)) => bank.refund_child(child, &call),
        _ if job.task_name.ends_with(".charge") => bank.charge(&job.idempotency_key, call),
        _ => {}
    }
    Behaviour { work, ..Behaviour::default() }
}

async fn defer(mut client: RetryingClient, token: String) {
    let post = |route: &str| Request::post("defer", "", &format!("/v1/{route}"), json!({"token": token}));
    let response = client.call(&post("tasks/completion-token")).await;
    let Some(completion_token) = response.body["completion_token"].as_str() else { return };
    client.call(&post("tasks/defer")).await;
    sleep(WORK).await;
    client.call(&post(&format!("callbacks/{completion_token}/complete"))).await;
}
