//! A worker that polls over HTTP. While it has a free slot, it keeps one poll in flight, concurrently with its
//! heartbeats and result reports.

use std::sync::Arc;
use std::time::Duration;

use reqwest::Client;
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use super::tasks::{ActiveTasks, Completion, Report, ReportReply, is_transient};
use super::{HEARTBEAT_INTERVAL, Nodes, PAUSE, SILENCE_MAX, WELCOME_TIME_MAX, Worker};
use crate::{Addresses, Notebook};

/// The long-poll timeout.
const WAIT: Duration = Duration::from_secs(2);

/// The result of an HTTP call, with one variant per kind of call.
enum CallResult {
    Polled(HttpReply),
    Beat(HttpReply),
    Progress(HttpReply),
    Reported(String, HttpReply),
}

/// Status and body, or `None` if the node did not respond.
type HttpReply = Option<(u16, Value)>;

/// An error that tells the worker to switch to another node.
struct Disconnect;

struct Poll {
    tasks: ActiveTasks,
    http: Client,
    /// Calls in flight.
    calls: JoinSet<CallResult>,
    polling: bool,
    beating: bool,
}

pub(super) async fn run(worker: Worker, notebook: Arc<Notebook>, mut nodes: Nodes) {
    let (tasks, mut finished) = ActiveTasks::new(worker, notebook);
    let http = crate::http_builder().connect_timeout(SILENCE_MAX).build();
    let http = match http {
        Ok(http) => http,
        Err(error) => return tasks.notebook.surprise(format!("no HTTP client: {error}")),
    };
    let mut poll = Poll { tasks, http, calls: JoinSet::new(), polling: false, beating: false };
    while let Some(node) = nodes.next().await {
        if let Ok(()) = poll.register(&node).await {
            let Disconnect = poll.serve(&node, &mut finished).await;
            poll.calls.shutdown().await;
            (poll.polling, poll.beating) = (false, false);
            poll.tasks.lost();
        }
        sleep(PAUSE).await;
    }
}

impl Poll {
    /// Resumes or creates the session, and lists all held tokens.
    async fn register(&mut self, node: &Addresses) -> Result<(), Disconnect> {
        let tasks = &self.tasks;
        let contract = |(name, version): &(String, String)| json!({"task_name": name, "contract_version": version});
        let contracts: Vec<_> = tasks.worker.tasks.iter().map(contract).collect();
        let mut body = json!({"worker_id": tasks.worker.id(), "runtime": "rust", "contracts": contracts,
            "tokens": tasks.tokens()});
        if let Some(session) = &tasks.session {
            body["worker_session_id"] = json!(session);
        }
        let said = call(self.http.clone(), url(node, "workers/register"), body, WELCOME_TIME_MAX).await;
        let answer = self.success_body("register", said)?;
        self.tasks.session = answer["worker_session_id"].as_str().map(ToOwned::to_owned);
        Ok(())
    }

    async fn serve(&mut self, node: &Addresses, finished: &mut mpsc::UnboundedReceiver<Completion>) -> Disconnect {
        let mut beat = interval(HEARTBEAT_INTERVAL);
        loop {
            self.send_poll(node);
            let heard = tokio::select! {
                Some(Ok(heard)) = self.calls.join_next() => self.handle_result(heard),
                Some((token, report)) = finished.recv() => {
                    self.tasks.finish(&token, report);
                    Ok(())
                }
                _ = beat.tick() => {
                    self.send_heartbeats_and_results(node);
                    Ok(())
                }
            };
            if let Err(leave) = heard {
                return leave;
            }
        }
    }

    fn spawn(
        &mut self,
        url: String,
        body: Value,
        time_limit: Duration,
        heard: impl FnOnce(HttpReply) -> CallResult + Send + 'static,
    ) {
        let http = self.http.clone();
        self.calls.spawn(async move { heard(call(http, url, body, time_limit).await) });
    }

    /// Sends a poll if there is a free slot and no poll is in flight.
    fn send_poll(&mut self, node: &Addresses) {
        let free = self.tasks.free();
        if free > 0 && !self.polling {
            self.polling = true;
            let body = json!({"worker_session_id": self.tasks.session, "max_tasks": free,
                "wait_ms": u64::try_from(WAIT.as_millis()).unwrap_or(u64::MAX)});
            self.spawn(url(node, "workers/poll"), body, WAIT + SILENCE_MAX, CallResult::Polled);
        }
    }

    /// Sends the session heartbeat, the task heartbeats and all unsent results.
    fn send_heartbeats_and_results(&mut self, node: &Addresses) {
        if !self.beating {
            self.beating = true;
            let body = json!({"worker_session_id": self.tasks.session, "tokens": self.tasks.tokens()});
            self.spawn(url(node, "workers/heartbeat"), body, SILENCE_MAX, CallResult::Beat);
        }
        let details = self.tasks.details();
        let signs: Vec<_> = self.tasks.beating().map(|token| json!({"token": token, "details": details})).collect();
        for sign in signs {
            self.spawn(url(node, "tasks/heartbeat"), sign, SILENCE_MAX, CallResult::Progress);
        }
        for (token, report) in self.tasks.outgoing() {
            let (route, body) = match report {
                Report::Success(output) => ("tasks/complete", json!({"token": token, "output": output})),
                Report::Failure { code, retryable } => (
                    "tasks/fail",
                    json!({"token": token, "error_code": code,
                    "error_message": "as planned", "retryable": retryable}),
                ),
            };
            self.spawn(url(node, route), body, WELCOME_TIME_MAX, move |said| CallResult::Reported(token, said));
        }
    }

    fn handle_result(&mut self, heard: CallResult) -> Result<(), Disconnect> {
        match heard {
            CallResult::Polled(said) => {
                self.polling = false;
                let answer = self.success_body("poll", said)?;
                for task in answer["tasks"].as_array().into_iter().flatten() {
                    match serde_json::from_value(task.clone()) {
                        Ok(job) => self.tasks.begin(job),
                        Err(error) => self.tasks.notebook.surprise(format!("{task} is no task: {error}")),
                    }
                }
            }
            CallResult::Beat(said) => {
                self.beating = false;
                let answer = self.success_body("heartbeat", said)?;
                for token in answer["cancel"].as_array().into_iter().flatten().filter_map(Value::as_str) {
                    self.tasks.cancel(token);
                }
            }
            CallResult::Progress(said) => _ = self.success_body("task heartbeat", said)?,
            CallResult::Reported(token, said) => {
                let (status, body) = said.ok_or(Disconnect)?;
                let code = body["error"]["code"].as_str();
                let answer = match (code, body["accepted"].as_bool()) {
                    (None, Some(accepted)) => {
                        let reason = body["reason"].as_str().map(ToOwned::to_owned);
                        ReportReply::Decided { accepted, reason }
                    }
                    _ => ReportReply::Refused(code.map_or_else(|| format!("HTTP {status}"), ToOwned::to_owned)),
                };
                self.tasks.answered(&token, answer);
            }
        }
        Ok(())
    }

    /// Returns the body of a successful response. Any other response makes the worker switch nodes.
    fn success_body(&mut self, what: &str, said: HttpReply) -> Result<Value, Disconnect> {
        let (status, body) = said.ok_or(Disconnect)?;
        if status < 300 {
            return Ok(body);
        }
        let code = body["error"]["code"].as_str().unwrap_or("none").to_owned();
        self.tasks.notebook.refused(&format!("{what} {code}"));
        if code == "UNKNOWN_SESSION" {
            self.tasks.session = None;
        } else if !is_transient(&code) {
            let id = self.tasks.worker.id();
            self.tasks.notebook.surprise(format!("{id}: {what} was answered with {status} {body}"));
        }
        Err(Disconnect)
    }
}

fn url(node: &Addresses, route: &str) -> String {
    format!("http://{}/v1/{route}", node.http)
}

async fn call(http: Client, url: String, body: Value, time_limit: Duration) -> HttpReply {
    let request = http.post(url).header("content-type", "application/json").body(body.to_string()).timeout(time_limit);
    let response = request.send().await.ok()?;
    let status = response.status().as_u16();
    let bytes = response.bytes().await.ok()?;
    // An empty body means that there were no tasks.
    let body = if bytes.is_empty() { Value::Null } else { serde_json::from_slice(&bytes).ok()? };
    Some((status, body))
}
