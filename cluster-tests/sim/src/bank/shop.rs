//! A shop: one random document, and a random script of client requests and operator actions.
//!
//! The loss of the cluster can interrupt a shop at any `await`. It then goes on with the restored cluster, so it
//! records each request before sending it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::History;
use orbit_harness::Request;
use orbit_harness::load::migrations::{Definitions, annotate};
use orbit_harness::load::{Response, RetryingClient, Shared};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use ring::hmac;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::audit::Evidence;
use super::document::{Document, VERSIONS};
use super::execution::{Execution, Identity, items, text};
use super::features::Feature;
use super::ledger::Bank;
use super::pick;
use crate::Plan;
use crate::environment::BEGAN_MS;

const WEBHOOK_SECRET: &str = "the secret of a simulated webhook";

/// A step of a shop's script.
#[derive(Debug, Clone, Copy)]
enum Step {
    Start(Feature),
    Signal,
    Operate,
    PauseSchedule,
}

/// A request that the restore runbook repeats.
#[derive(Debug, Clone)]
pub(super) enum Repeatable {
    Request(Request),
    /// Signals have independent senders, so they are repeated in any order.
    Signal(Request),
    Deletion(Identity),
    Redrive(Execution, Value),
    Rerun(Execution, Value),
}

/// The clients and the operator of one document.
#[derive(Debug)]
pub(crate) struct Shop {
    /// The name of its workflow, limit and webhook, and the prefix of its ids.
    pub(super) name: String,
    pub(super) document: Document,
    /// With functions, the definitions against which every run is replayed.
    definitions: Option<Definitions>,
    /// The settings of its limit, or null.
    pub(super) limit: Value,
    pub(super) evidence: Evidence,
    /// The features that its requests used, by order.
    pub(super) features: BTreeMap<String, BTreeSet<Feature>>,
    pub(super) rng: SmallRng,
    pub(super) shared: Arc<Shared>,
    pub(super) bank: Arc<Mutex<Bank>>,
    /// The remaining steps, each with its delay in milliseconds.
    script: VecDeque<(u64, Step)>,
    /// The requests so far, each with the time of its response, or `u64::MAX`.
    journal: Vec<(u64, Repeatable)>,
    /// The wall-clock time at which the current cluster's simulation began.
    epoch_ms: u64,
    serial: u64,
}

pub(super) fn name(number: u64) -> String {
    format!("shop{number}")
}

pub(super) fn post(route: &str, body: Value) -> Request {
    Request::post("post", route, &format!("/v1/{route}"), body)
}

fn script(document: &Document, rng: &mut SmallRng) -> VecDeque<(u64, Step)> {
    let (first_ms, spread_ms) = (rng.random_range(0..1_500), pick(rng, &[1, 300, 1_000]));
    let mut steps = Vec::new();
    for _ in 0..rng.random_range(2..=3) {
        let origin = if rng.random_ratio(1, 3) { Feature::Request } else { pick(rng, &Feature::ORIGINS) };
        let at_ms = first_ms + rng.random_range(0..spread_ms);
        steps.push((at_ms, Step::Start(origin)));
        steps.extend((origin == Feature::Schedule).then_some((at_ms + 1_500, Step::PauseSchedule)));
    }
    steps.extend((0..4 * document.signals.len()).map(|_| (first_ms + rng.random_range(1..2_000), Step::Signal)));
    steps.extend((0..rng.random_range(2..=8)).map(|_| (first_ms + rng.random_range(1..2_500), Step::Operate)));
    steps.sort_by_key(|(at_ms, _)| *at_ms);
    let mut previous_ms = 0;
    steps.into_iter().map(|(at_ms, step)| (at_ms - std::mem::replace(&mut previous_ms, at_ms), step)).collect()
}

/// Formats a time on the day on which simulations begin.
fn rfc3339(time_ms: u64) -> String {
    let seconds = time_ms / 1_000;
    format!("2023-11-14T{:02}:{:02}:{:02}Z", seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60)
}

impl Shop {
    pub(crate) fn new(plan: &Plan, number: u64, shared: &Arc<Shared>, bank: &Arc<Mutex<Bank>>) -> Self {
        let (name, mut rng) = (name(number), SmallRng::seed_from_u64(plan.seed ^ ((number + 1) << 32)));
        let document = Document::any(&name, plan, &mut rng);
        let when_full = pick(&mut rng, &["queue", "skip", "cancel_running", "cancel_running"]);
        let limit = match rng.random_range(0..6) {
            0 => json!({"task": format!("{name}.charge"), "key": "input.order", "concurrency": 1}),
            1..4 => json!({"workflow": name, "when_full": when_full, "concurrency": 1}),
            _ => Value::Null,
        };
        Self {
            script: script(&document, &mut rng),
            definitions: document.has_functions.then(|| Definitions::compile(&document.text())),
            name,
            document,
            limit,
            evidence: Evidence::default(),
            features: BTreeMap::new(),
            rng,
            shared: Arc::clone(shared),
            bank: Arc::clone(bank),
            journal: Vec::new(),
            epoch_ms: BEGAN_MS,
            serial: 0,
        }
    }

    /// Creates the workflows, the limit and the webhook.
    pub(crate) async fn prepare(&mut self) {
        self.client().deploy(&self.document.text()).await;
        let settings = json!({"workflow": self.name, "scheme": "hmac", "execution_id": "body.order"});
        self.call(&post("webhooks", json!({"name": self.name, "settings": settings, "secret": WEBHOOK_SECRET}))).await;
        self.set_limit(1).await;
    }

    /// Runs the rest of the script.
    pub(crate) async fn run(&mut self) {
        while let Some((delay_ms, step)) = self.script.front().copied() {
            sleep(Duration::from_millis(delay_ms)).await;
            self.script.pop_front();
            match step {
                Step::Start(origin @ (Feature::Schedule | Feature::Backfill)) => self.schedule(origin).await,
                Step::Start(origin) => drop(self.start(origin, None).await),
                Step::Signal => self.signal().await,
                Step::Operate => self.operate().await,
                Step::PauseSchedule => self.pause_schedule().await,
            }
        }
    }

    /// Starts a new order, and returns its name. That is also the default id.
    pub(super) async fn start(&mut self, origin: Feature, id: Option<&str>) -> String {
        let number = self.next_serial();
        let order = format!("{}-order{number}", self.name);
        let (id, input) = (id.unwrap_or(&order), json!({"order": order, "round": 1}));
        let mut body = json!({"workflow": self.name, "version": VERSIONS[0], "input": input});
        let (origin, request) = match (origin, self.document.signals.iter().rfind(|signal| **signal != "verdict")) {
            (Feature::SignalWithStart, Some(signal)) => {
                body["payload"] = json!({"number": number});
                body["dedup_id"] = json!(number.to_string());
                (origin, post(&format!("executions/{id}/signals/{signal}:start"), body))
            }
            (Feature::Webhook, _) => {
                let key = hmac::Key::new(hmac::HMAC_SHA256, WEBHOOK_SECRET.as_bytes());
                let signature = hex::encode(hmac::sign(&key, input.to_string().as_bytes()));
                let request = Request::post("webhook", id, &format!("/hooks/{}", self.name), input);
                (origin, request.header("x-signature", signature))
            }
            (Feature::DelayedStart, _) => {
                body["execution_id"] = json!(id);
                body["start_after_ms"] = json!(self.rng.random_range(100..800));
                (origin, post("executions", body))
            }
            _ => {
                body["execution_id"] = json!(id);
                (Feature::Request, post("executions", body))
            }
        };
        self.cover(&order, origin);
        self.deliver(&order, Repeatable::Request(request)).await;
        order
    }

    async fn schedule(&mut self, origin: Feature) {
        let id = format!("{}-schedule", self.name);
        let settings = json!({
            "schedule_id": id, "workflow": self.name, "version": VERSIONS[0], "interval": "1s", "replace": true,
            "input": {"order": id, "scheduled": true, "round": 1}, "paused": origin == Feature::Backfill,
            "overlap": pick(&mut self.rng, &["allow", "skip", "buffer_one", "cancel_running"]),
        });
        self.send(post("schedules", settings)).await;
        if origin == Feature::Backfill {
            let from_ms = self.now_ms() / 1_000 * 1_000 - 1_000;
            self.cover(&format!("{id}{from_ms}"), origin);
            let period = json!({"from": rfc3339(from_ms), "to": rfc3339(from_ms + 1_000)});
            self.send(post(&format!("schedules/{id}/backfill"), period)).await;
        }
    }

    pub(super) async fn pause_schedule(&mut self) {
        self.send(post(&format!("schedules/{}-schedule/pause", self.name), json!({}))).await;
    }

    async fn signal(&mut self) {
        let open: Vec<_> = self.list().await.into_iter().filter(|it| it.is_root() && it.is_open()).collect();
        let Some(target) = open.choose(&mut self.rng) else { return };
        let signal = pick(&mut self.rng, &self.document.signals);
        for sent in 0..pick(&mut self.rng, &[1, 1, 1, 3]) {
            let number = self.next_serial();
            let route = match signal {
                "verdict" => format!("signals/{}/verdict?key={}&dedup_id={number}", self.name, target.order()),
                _ => format!("executions/{}/signals/{signal}?dedup_id={number}", target.id()),
            };
            self.deliver(target.order(), Repeatable::Signal(post(&route, json!({"number": number})))).await;
            if sent > 0 {
                self.cover(target.order(), Feature::MessageBurst);
            }
        }
    }

    /// Sends a client's message, sometimes twice.
    async fn deliver(&mut self, order: &str, message: Repeatable) {
        if self.record(message.clone()).await && self.rng.random_ratio(1, 4) {
            self.cover(order, Feature::RepeatedMessage);
            self.record(message).await;
        }
    }

    /// Returns false if the shop has no limit.
    pub(super) async fn set_limit(&mut self, concurrency: u64) -> bool {
        let Some(setting) = self.limit.get_mut("concurrency") else { return false };
        *setting = json!(concurrency);
        self.send(Request::put("limit", &self.name, &format!("/v1/limits/{}", self.name), self.limit.clone())).await
    }

    /// Turns to a restored, paused cluster, and repeats the requests that were open at `since_ms` or later.
    pub(crate) async fn repeat_requests(&mut self, shared: &Arc<Shared>, epoch_ms: u64, since_ms: u64) {
        (self.shared, self.epoch_ms) = (Arc::clone(shared), epoch_ms);
        let journal = self.journal.drain(..).filter(|(at_ms, _)| *at_ms >= since_ms).map(|(_, request)| request);
        let (mut signals, others): (Vec<_>, Vec<_>) = journal.partition(|it| matches!(it, Repeatable::Signal(_)));
        for request in &others {
            if let Repeatable::Deletion(identity) = request {
                self.evidence.executions.remove(identity);
            }
        }
        let mut survivors: Vec<_> = self.evidence.executions.values().cloned().collect();
        for summary in self.list().await {
            survivors.push(self.state(summary.id()).await);
        }
        let position = |it: &Execution| (it.identity(), (it.number("run"), it.number("last_seq")));
        self.evidence.restored = Some(survivors.iter().map(position).collect());
        signals.shuffle(&mut self.rng);
        for request in others.into_iter().chain(signals) {
            // The id may belong to another order now.
            if let Repeatable::Redrive(target, _) | Repeatable::Rerun(target, _) = &request
                && self.state(target.id()).await.order() != target.order()
            {
                continue;
            }
            self.record(request).await;
        }
    }

    /// Sends an idempotent request that the restore runbook repeats. Returns true if it is accepted.
    pub(super) async fn send(&mut self, request: Request) -> bool {
        self.record(Repeatable::Request(request)).await
    }

    pub(super) async fn record(&mut self, request: Repeatable) -> bool {
        let position = self.journal.len();
        self.journal.push((u64::MAX, request.clone()));
        let is_accepted = match &request {
            Repeatable::Request(request) | Repeatable::Signal(request) => self.call(request).await.status < 300,
            Repeatable::Deletion(identity) => self.delete(identity).await,
            Repeatable::Redrive(target, body) => self.redrive(target, body.clone()).await,
            Repeatable::Rerun(target, body) => self.rerun(target, body.clone()).await,
        };
        self.journal[position].0 = self.now_ms();
        is_accepted
    }

    /// Deletes a finished execution, and keeps its history for the audit.
    async fn delete(&mut self, (id, order): &Identity) -> bool {
        let execution = self.state(id).await;
        if execution.order() != order || execution.is_open() {
            return false;
        }
        self.archive(execution).await;
        self.call(&Request::delete("delete", id, &format!("/v1/executions/{id}"))).await.status != 409
    }

    pub(super) async fn archive(&mut self, mut execution: Execution) {
        for run in 1..=execution.number("run") {
            let history = self.client().run(execution.id(), run).await;
            if let Some((definitions, history)) = self.definitions.as_ref().zip(history.as_ref()) {
                let annotated = annotate(&mut RetryingClient::of(&self.shared, 0), history.clone()).await;
                if let Err(error) = definitions.replay(&annotated) {
                    self.shared.surprise(format!("{}: run {run} does not replay: {error:?}", execution.id()));
                }
            }
            execution.runs.extend(history);
            let explanation = self.get(&format!("executions/{}/explanation?run={run}", execution.id())).await;
            let units = items(&explanation["uncertain_effects"]).iter();
            execution.uncertain_effects.extend(units.map(|unit| (run, text(unit).to_owned())));
        }
        let effects = self.get(&format!("executions/{}/effects", execution.id())).await;
        let own = items(&effects["ledgers"]).iter().filter(|ledger| ledger["execution_id"] == execution.id());
        execution.ledgers = own.cloned().collect();
        self.evidence.executions.insert(execution.identity(), execution);
    }

    pub(crate) fn histories(&self) -> impl Iterator<Item = &History> {
        self.evidence.executions.values().flat_map(|execution| &execution.runs)
    }

    /// The summaries of all the shop's executions, including children.
    pub(super) async fn list(&mut self) -> Vec<Execution> {
        let page = self.get(&format!("executions?id_prefix={}-&limit=1000", self.name)).await;
        assert!(page["executions"].is_array() && page["next_cursor"].is_null(), "an incomplete list: {page}");
        items(&page["executions"]).iter().cloned().map(Execution::of).collect()
    }

    pub(super) async fn state(&mut self, id: &str) -> Execution {
        Execution::of(self.get(&format!("executions/{id}")).await)
    }

    pub(super) async fn get(&mut self, route: &str) -> Value {
        self.call(&Request::get("get", route, &format!("/v1/{route}"))).await.body
    }

    pub(super) async fn call(&mut self, request: &Request) -> Response {
        self.client().call(request).await
    }

    pub(super) fn client(&mut self) -> RetryingClient {
        RetryingClient::of(&self.shared, self.rng.random_range(0..super::NODES))
    }

    pub(super) fn cover(&mut self, order: &str, feature: Feature) {
        self.features.entry(order.to_owned()).or_default().insert(feature);
    }

    pub(super) fn next_serial(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    fn now_ms(&self) -> u64 {
        self.epoch_ms + turmoil::sim_elapsed().unwrap_or_default().as_millis() as u64
    }
}
