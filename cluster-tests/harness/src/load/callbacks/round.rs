//! One round of the keyed signal workload. Executions wait for two correlation keys. While the signals arrive, the
//! first execution gets a `Disturbance`, such as a cancel or a pause.

use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::keyed::{self, Signal, Topic};
use orbit_cluster_tests::{Fault, History, stream};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{KEYED, NEVER_MS, command, read_stream, report, start, succeed};
use crate::Request;
use crate::load::{RetryingClient, Shared, caller};

/// Time limit for the keys to settle after healing.
const SETTLES_WITHIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
const SHORT_TTL_MS: u64 = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Disturbance {
    Cancel,
    ForcedCancel,
    Timeout,
    Pause,
    Redrive,
    /// The waits begin at about the time at which an early signal expires.
    Expiry,
}

impl Disturbance {
    pub(super) const ALL: [Self; 6] =
        [Self::Cancel, Self::Pause, Self::Timeout, Self::Redrive, Self::ForcedCancel, Self::Expiry];

    async fn apply(self, shared: &Arc<Shared>, home: usize, id: &str) {
        let client = &mut RetryingClient::of(shared, home);
        match self {
            Self::Timeout | Self::Expiry => {}
            Self::Cancel => command(shared, client, id, "cancel", json!({})).await,
            Self::ForcedCancel => command(shared, client, id, "cancel", json!({"force": true})).await,
            // `Round::settle` resumes the execution later.
            Self::Pause => command(shared, client, id, "pause", json!({})).await,
            Self::Redrive => {
                caller::follow(shared, client, id).await;
                command(shared, client, id, "redrive", json!({})).await;
            }
        }
    }
}

pub(super) struct Round<'a> {
    shared: &'a Arc<Shared>,
    client: RetryingClient,
    name: &'a str,
    ids: Vec<String>,
    topics: [Topic; 2],
    /// The topic's index, the id and the first response of each signal.
    responses: Vec<(usize, String, Value)>,
    /// All runs, as last read.
    runs: Vec<History>,
}

fn url_encoded(key: &str) -> String {
    key.replace(" ä/", "%20%C3%A4%2F")
}

fn is_paused(run: &History) -> bool {
    run.end().is_none() && run.of_kind("WorkflowPaused").count() > run.of_kind("WorkflowResumed").count()
}

impl<'a> Round<'a> {
    pub(super) fn new(shared: &'a Arc<Shared>, home: usize, name: &'a str, ids: Vec<String>) -> Self {
        let topics = [0, 1].map(|index| Topic { key: format!("{name} ä/{index}"), ..Topic::default() });
        let client = RetryingClient::of(shared, home);
        Self { shared, client, name, ids, topics, responses: Vec::new(), runs: Vec::new() }
    }

    pub(super) async fn run(mut self, disturbance: Disturbance, rng: &mut SmallRng, skew_ms: u64) {
        if disturbance == Disturbance::Expiry {
            self.send(SHORT_TTL_MS, rng).await;
            sleep(Duration::from_millis(SHORT_TTL_MS - rng.random_range(0..200))).await;
        }
        for _ in 0..[0, 0, 1, 3][rng.random_range(0..4)] {
            self.send(NEVER_MS, rng).await;
        }
        self.start(disturbance, rng).await;
        let (shared, target) = (self.shared, self.ids[0].clone());
        let followed = self.ids[rng.random_range(0..self.ids.len())].clone();
        let reader = read_stream(shared, &followed, rng.random_range(3..20), |_| {});
        let work = async {
            let (home, count) = (rng.random_range(0..5), rng.random_range(2..7));
            let signals = async {
                for _ in 0..count {
                    self.send(NEVER_MS, rng).await;
                }
            };
            tokio::join!(signals, disturbance.apply(shared, home, &target));
            sleep(POLL_INTERVAL).await;
            self.finish(skew_ms).await;
        };
        let (updates, ()) = tokio::join!(reader, Box::pin(work));
        report(shared, stream::check(&followed, &updates, &self.runs));
        self.count_cases();
    }

    async fn start(&mut self, disturbance: Disturbance, rng: &mut SmallRng) {
        for (index, id) in self.ids.iter().enumerate() {
            let shape = ["one", "again", "until", "fan"][rng.random_range(0..4)];
            let timeout_ms = if disturbance == Disturbance::Timeout { rng.random_range(30..300) } else { NEVER_MS };
            let keys = [0, 1, 0].map(|topic| &self.topics[topic].key);
            let fails = index == 0 && disturbance == Disturbance::Redrive;
            let input = json!({"keys": keys, "shape": shape, "timeout_ms": timeout_ms, "fails": fails});
            start(self.shared, &mut self.client, KEYED, id, input).await;
        }
    }

    /// Sends a signal until it is acknowledged, and sometimes once more through another node.
    async fn send(&mut self, ttl_ms: u64, rng: &mut SmallRng) {
        let index = usize::from(rng.random_ratio(1, 6));
        let name = if rng.random_ratio(1, 5) { "refunded" } else { "paid" };
        let (id, key) = (format!("{}-s{:02}", self.name, self.responses.len()), &self.topics[index].key);
        let path = format!("/v1/signals/{KEYED}/{name}?key={}&dedup_id={id}&ttl_ms={ttl_ms}", url_encoded(key));
        let request = Request::post("signal-by-key", key, &path, json!({"id": id}));
        let response = succeed(&mut self.client, &request).await;
        if rng.random_ratio(1, 3) {
            let again = succeed(&mut RetryingClient::of(self.shared, rng.random_range(0..5)), &request).await;
            if again["duplicate"] != true {
                self.shared.surprise(format!("I38 {key}: the repetition of signal {id} got {again}"));
            }
        }
        self.responses.push((index, id.clone(), response));
        self.topics[index].signals.push(Signal { id, name: name.to_owned(), may_expire: ttl_ms == SHORT_TTL_MS });
    }

    /// Checks the round with the signals that were committed before the backup's cut.
    pub(super) async fn finish_restored(mut self, skew_ms: u64) {
        self.read_topics().await;
        let signal = |record: &Value| {
            let [id, name] = ["dedup_id", "signal"].map(|field| record[field].as_str().unwrap_or_default().to_owned());
            let short_expiry_ms = record["received_at_ms"].as_u64().map(|at_ms| at_ms + SHORT_TTL_MS);
            Signal { id, name, may_expire: record["expires_at_ms"].as_u64() == short_expiry_ms }
        };
        for topic in &mut self.topics {
            topic.signals = topic.listing["signals"].as_array().into_iter().flatten().map(signal).collect();
            topic.signals.sort_by(|one, other| one.id.cmp(&other.id));
        }
        self.finish(skew_ms).await;
    }

    /// Waits for all possible deliveries, cancels the executions that still wait, and runs the checkers.
    async fn finish(&mut self, skew_ms: u64) {
        let mut unsettled = self.settle().await;
        for run in self.runs.iter().filter(|run| run.end().is_none()) {
            command(self.shared, &mut self.client, &run.execution_id, "cancel", json!({})).await;
        }
        for id in &self.ids {
            caller::follow(self.shared, &mut self.client, id).await;
        }
        unsettled.extend(self.settle().await);
        report(self.shared, self.topics.iter().flat_map(|topic| topic.check(&self.runs, skew_ms)));
        report(self.shared, self.runs.iter().flat_map(keyed::check_unbuffered).chain(unsettled));
    }

    /// Polls until the keys have settled. Returns the violations that remain at the time limit.
    async fn settle(&mut self) -> Vec<Fault> {
        let mut since = Instant::now();
        loop {
            self.read_runs().await;
            self.read_topics().await;
            if !self.shared.closing() {
                since = Instant::now();
            }
            let faults: Vec<_> = self.topics.iter().flat_map(|topic| topic.check_settled(&self.runs)).collect();
            if let Some(paused) = self.runs.iter().find(|run| is_paused(run)) {
                command(self.shared, &mut self.client, &paused.execution_id, "resume", json!({})).await;
            } else if faults.is_empty() || since.elapsed() > SETTLES_WITHIN {
                return faults;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads the runs of the executions that had not ended.
    async fn read_runs(&mut self) {
        self.runs.retain(|run| run.end().is_some());
        for id in &self.ids {
            loop {
                let number = match self.runs.iter().rfind(|run| run.execution_id == *id) {
                    None => 1,
                    Some(run) if run.end().is_some_and(|end| end.kind() == "WorkflowContinuedAsNew") => run.run + 1,
                    Some(_) => break,
                };
                let run = self.client.run(id, number).await;
                self.runs.push(run.unwrap_or_else(|| panic!("I11 {id}: run {number} does not exist")));
            }
        }
    }

    async fn read_topics(&mut self) {
        for topic in &mut self.topics {
            let path = format!("/v1/signals/{KEYED}?key={}", url_encoded(&topic.key));
            topic.listing = succeed(&mut self.client, &Request::get("signals", &topic.key, &path)).await;
        }
    }

    fn count_cases(&self) {
        for (topic, id, response) in &self.responses {
            let record = self.topics[*topic].record(id);
            let case = match (response["state"].as_str(), record["state"].as_str().unwrap_or_default()) {
                (Some("delivering"), _) if response["execution_id"] != record["execution_id"] => "declined",
                (Some("kept"), "delivered") => "early",
                (_, state) => state,
            };
            self.shared.cover(&format!("callback signal {case}"));
        }
        for event in self.runs.iter().flat_map(|run| &run.events) {
            match event.kind() {
                "TimerFired" => self.shared.cover("callback wait timed out"),
                "WorkflowContinuedAsNew" => self.shared.cover("callback wait continued"),
                _ => {}
            }
        }
    }
}
