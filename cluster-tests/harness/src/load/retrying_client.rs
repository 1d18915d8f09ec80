//! Recorded HTTP calls that are retried on other nodes until the outcome is known.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::History;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use xxhash_rust::xxh3::xxh3_64;

use super::{PATIENCE, Shared};
use crate::{Client, Outcome, Pages, Request};

/// Pause between attempts.
const PAUSE: Duration = Duration::from_millis(20);
/// The request timeout. It exceeds every long poll in the workloads.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);
/// Number of hash slots, which are divided evenly among the shards.
const SLOTS: u64 = 4096;

/// An HTTP response.
#[derive(Debug)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The body.
    pub body: Value,
}

impl Response {
    /// The error code, or `""` on success.
    #[must_use]
    pub fn code(&self) -> &str {
        self.body["error"]["code"].as_str().unwrap_or_default()
    }
}

/// A client that retries each request until its outcome is known. It tries its home node first, and finds nodes again
/// after they restart.
#[derive(Debug)]
pub struct RetryingClient {
    shared: Arc<Shared>,
    http: Client,
    home: usize,
}

impl RetryingClient {
    /// Creates a client. `home` selects the node that it tries first.
    pub fn of(shared: &Arc<Shared>, home: usize) -> Self {
        let http = match shared.dial.clone() {
            Some(dial) => Client::through(dial, &shared.recorder, ANSWER_TIME_MAX),
            None => Client::patient(&shared.recorder, ANSWER_TIME_MAX).unwrap_or_else(|error| panic!("{error}")),
        };
        Self { shared: Arc::clone(shared), http, home }
    }

    /// Makes one attempt. Returns `None` if the outcome is unknown or the error is retryable.
    #[doc(hidden)]
    pub async fn try_once(&mut self, attempt: usize, request: &Request) -> Option<Response> {
        let mut at = self.shared.at.subscribe();
        // The wait cannot fail, because `Shared` owns the sender.
        let nodes = at.wait_for(|nodes| !nodes.is_empty()).await.ok()?.clone();
        let node = &nodes[(self.home + attempt) % nodes.len()];
        let asked = Instant::now();
        match self.http.call(node, request).await {
            Outcome::Answered { status, output } => return Some(Response { status, body: output }),
            Outcome::Refused(why) if why.starts_with("no connection") => {}
            Outcome::Refused(code) => self.shared.refused(&code),
            // These errors are expected under faults. Internal and unrecognized server errors fail the test.
            Outcome::Unknown(code) if ["OUTCOME_UNKNOWN", "STORAGE_ERROR"].contains(&code.as_str()) => {
                self.shared.refused(&code);
            }
            Outcome::Unknown(code) if code == "INTERNAL" || code.starts_with("HTTP ") => {
                self.shared.surprise(format!("{} answered {code} to {request:?}", node.http));
            }
            Outcome::Unknown(_) if self.shared.was_paused_since(&node.http, asked) => {}
            Outcome::Unknown(_) if crate::node::has_ended_since(&node.http, asked) => {}
            Outcome::Unknown(_) if asked.elapsed() >= ANSWER_TIME_MAX && self.shared.at.borrow().contains(node) => {
                self.shared.surprise(format!("{} has not answered {request:?} in {ANSWER_TIME_MAX:?}", node.http));
            }
            Outcome::Unknown(_) => {}
        }
        None
    }

    /// Retries until the outcome is known. The request must be idempotent.
    pub async fn call(&mut self, request: &Request) -> Response {
        let deadline = Instant::now() + 2 * PATIENCE;
        for attempt in 0.. {
            if let Some(answer) = self.try_once(attempt, request).await {
                return answer;
            }
            assert!(Instant::now() < deadline, "no node responded to {request:?}");
            sleep(PAUSE).await;
        }
        unreachable!("the range is unbounded")
    }

    /// The leader of the shard of an execution or batch, according to the first healthy node.
    pub(super) async fn leader_of(&mut self, id: &str) -> Option<u64> {
        let (nodes, request) = (self.shared.at.borrow().clone(), Request::get("health", "", "/v1/health"));
        for node in &nodes {
            if let Outcome::Answered { status: 200, output } = self.http.call(node, &request).await {
                let shards = output["shards"].as_array()?;
                let shard = xxh3_64(id.as_bytes()) % SLOTS * shards.len() as u64 / SLOTS;
                return shards.iter().find(|view| view["id"] == shard)?["leader"].as_u64();
            }
        }
        None
    }

    /// Registers workflows.
    pub async fn deploy(&mut self, documents: &str) {
        let answer = self.call(&Request::deploy(documents)).await;
        assert!([200, 201].contains(&answer.status), "{answer:?}");
    }

    /// Reads all pages of the newest run's history. `None` if the execution does not exist.
    pub async fn history(&mut self, id: &str) -> Option<History> {
        self.read("history", id, Pages::of(id)).await
    }

    /// Reads the history of a given run.
    pub async fn run(&mut self, id: &str, run: u64) -> Option<History> {
        self.read("run", id, Pages::run(id, run)).await
    }

    async fn read(&mut self, name: &str, id: &str, mut pages: Pages) -> Option<History> {
        loop {
            let page = self.call(&Request::get(name, id, &pages.path())).await;
            match pages.add(page.status, &page.body).unwrap_or_else(|error| panic!("{error}")) {
                ControlFlow::Break(history) => return history,
                ControlFlow::Continue(more) => pages = more,
            }
        }
    }
}
