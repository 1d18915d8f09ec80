//! Recorded HTTP calls that are retried on other nodes until the outcome is known.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::History;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::{PATIENCE, Shared};
use crate::{Client, Outcome, Pages, Request};

/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(20);
/// How long one answer may take: longer than any wait that is asked for.
const ANSWER_TIME_MAX: Duration = Duration::from_secs(30);

/// An HTTP response.
#[derive(Debug)]
pub struct Response {
    /// The status of HTTP.
    pub status: u16,
    /// The body.
    pub body: Value,
}

impl Response {
    /// The code of the error; empty if it is none.
    #[must_use]
    pub fn code(&self) -> &str {
        self.body["error"]["code"].as_str().unwrap_or_default()
    }
}

/// A client that follows nodes across restarts and prefers one of them.
#[derive(Debug)]
pub struct RetryingClient {
    shared: Arc<Shared>,
    http: Client,
    home: usize,
}

impl RetryingClient {
    /// `home` says which node it asks first, when there are several.
    pub fn of(shared: &Arc<Shared>, home: usize) -> Self {
        let http = match shared.dial.clone() {
            Some(dial) => Client::through(dial, &shared.recorder, ANSWER_TIME_MAX),
            None => Client::patient(&shared.recorder, ANSWER_TIME_MAX).unwrap_or_else(|error| panic!("{error}")),
        };
        Self { shared: Arc::clone(shared), http, home }
    }

    /// Makes one attempt. Returns `None` if the outcome is unknown or the error is retryable.
    async fn once(&mut self, attempt: usize, request: &Request) -> Option<Response> {
        let mut at = self.shared.at.subscribe();
        // Its sender lives as long as what is shared.
        let nodes = at.wait_for(|nodes| !nodes.is_empty()).await.ok()?.clone();
        let node = &nodes[(self.home + attempt) % nodes.len()];
        let asked = Instant::now();
        match self.http.call(node, request).await {
            Outcome::Answered { status, output } => return Some(Response { status, body: output }),
            Outcome::Refused(why) if why.starts_with("no connection") => {}
            Outcome::Refused(code) => self.shared.refused(&code),
            // What a node may say of itself; anything else of the kind is looked at.
            Outcome::Unknown(code) if ["OUTCOME_UNKNOWN", "STORAGE_ERROR"].contains(&code.as_str()) => {
                self.shared.refused(&code);
            }
            Outcome::Unknown(code) if code == "INTERNAL" || code.starts_with("HTTP ") => {
                self.shared.surprise(format!("{} answered {code} to {request:?}", node.http));
            }
            Outcome::Unknown(_) if self.shared.stood_still(&node.http, asked) => {}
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
            if let Some(answer) = self.once(attempt, request).await {
                return answer;
            }
            assert!(Instant::now() < deadline, "nobody answers {request:?}");
            sleep(PAUSE).await;
        }
        unreachable!("there is no last number")
    }

    /// Registers workflows.
    pub async fn deploy(&mut self, documents: &str) {
        let answer = self.call(&Request::deploy(documents)).await;
        assert!([200, 201].contains(&answer.status), "{answer:?}");
    }

    /// The history of the newest run, page by page; `None`: there is no such execution.
    pub async fn history(&mut self, id: &str) -> Option<History> {
        self.read("history", id, Pages::of(id)).await
    }

    /// That of a certain run.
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
