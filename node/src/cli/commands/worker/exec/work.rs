//! Polls for tasks, runs them and reports results.
//!
//! Every free slot is held by a pending poll. A poll asks for one task per slot that it holds, and releases its unused
//! slots to the next poll.

use std::ffi::OsString;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use orbit_client::responses::{ResultResponse, Task, TaskAlive, Tasks};
use orbit_client::{self as client, Backoff, Call, Client, Idempotency};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use workflow::value::Payload;

use super::process::{Outcome, Process, not_started};
use super::session::Session;
use super::{Exec, InFlightTasks, Logger};
use crate::cli::output::wording;

/// Timeout of one long poll.
const POLL: Duration = Duration::from_secs(20);

/// Runs the tasks of a worker. Clones share their state.
#[derive(Clone)]
pub(super) struct TaskRunner(Arc<Inner>);

struct Inner {
    client: Client,
    session: Arc<Session>,
    in_flight: Arc<InFlightTasks>,
    log: Logger,
    slots: u32,
    free: Arc<Semaphore>,
    command: Vec<OsString>,
    fatal: Vec<i32>,
    grace: Duration,
    defers: bool,
}

#[derive(Serialize)]
struct Poll {
    worker_session_id: String,
    wait_ms: u64,
    max_tasks: usize,
}

#[derive(Serialize)]
struct Complete<'a> {
    token: &'a str,
    output: &'a Payload,
}

#[derive(Serialize)]
struct Fail<'a> {
    token: &'a str,
    error_code: &'a str,
    error_message: &'a str,
    retryable: bool,
    unknown: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_ms: Option<u64>,
}

/// Builds the failure report for a task whose command was stopped. A step that is being cancelled may be waiting for
/// this report before it compensates (language rule L6). If no step is waiting, the node ignores the report.
fn stopped(token: &str) -> Fail<'_> {
    let (error_code, error_message) = ("STOPPED", "the command was stopped because the node asked for it");
    Fail { token, error_code, error_message, retryable: false, unknown: true, retry_after_ms: None }
}

/// A request whose body has only the task's token.
fn token_call(action: &str, task: &Task) -> Call {
    Call::post(["v1", "tasks", action], Idempotency::Idempotent).json(&serde_json::json!({"token": task.token}))
}

/// The reason why a reported result was not accepted, or `None` if it was accepted.
fn rejection(reported: Result<ResultResponse, client::Error>) -> Option<String> {
    match reported {
        Ok(ResultResponse { accepted: true, .. }) => None,
        Ok(ResultResponse { reason, .. }) => Some(reason.unwrap_or_default()),
        Err(error) => Some(error.to_string()),
    }
}

impl TaskRunner {
    pub(super) fn new(
        exec: &Exec,
        client: Client,
        session: Arc<Session>,
        in_flight: Arc<InFlightTasks>,
        log: Logger,
    ) -> Self {
        Self(Arc::new(Inner {
            client,
            session,
            in_flight,
            log,
            slots: exec.slots,
            free: Arc::new(Semaphore::new(exec.slots as usize)),
            command: exec.command.clone(),
            fatal: exec.fatal.clone(),
            grace: exec.grace,
            defers: exec.defer,
        }))
    }

    /// Polls for tasks until `stop` is cancelled.
    pub(super) async fn take(self, stop: CancellationToken) {
        loop {
            let slots = tokio::select! {
                slots = self.free_slots() => slots,
                () = stop.cancelled() => return,
            };
            let (work, stop) = (self.clone(), stop.clone());
            // Run polls concurrently, so that a newly freed slot does not have to wait for a pending poll.
            tokio::spawn(async move {
                tokio::select! {
                    () = work.poll(slots) => {}
                    // Abandon the poll. The node requeues any tasks that were already assigned to this poll.
                    () = stop.cancelled() => {}
                }
            });
        }
    }

    /// Acquires all free slots, waiting for at least one.
    async fn free_slots(&self) -> Vec<OwnedSemaphorePermit> {
        let mut slots = Vec::new();
        slots.extend(Arc::clone(&self.0.free).acquire_owned().await.ok());
        while let Ok(slot) = Arc::clone(&self.0.free).try_acquire_owned() {
            slots.push(slot);
        }
        slots
    }

    /// Polls once. Slots that get no task are released.
    async fn poll(&self, mut slots: Vec<OwnedSemaphorePermit>) {
        let worker_session_id = self.0.session.id();
        let wait_ms = u64::try_from(POLL.as_millis()).unwrap_or(u64::MAX);
        let request = Poll { worker_session_id: worker_session_id.clone(), wait_ms, max_tasks: slots.len() };
        let call = Call::post(["v1", "workers", "poll"], Idempotency::NotIdempotent).json(&request);
        let result = self.0.client.once(&call.within(POLL + Duration::from_secs(15))).await;
        let tasks = match result {
            Ok(response) if response.status == 204 => return,
            Ok(response) => response.read::<Tasks>(),
            Err(error) if error.code() == Some("UNKNOWN_SESSION") => {
                let _ = self.0.session.renew(&worker_session_id).await;
                // Avoid a busy loop if the node keeps rejecting the session.
                return sleep(Duration::from_millis(200)).await;
            }
            Err(error) => Err(error),
        };
        match tasks {
            Ok(Tasks { tasks }) => {
                for task in tasks {
                    let Some(stop) = self.0.in_flight.add(&task.token) else { continue };
                    tokio::spawn(self.clone().run_task(task, stop, slots.pop()));
                }
            }
            Err(error) => {
                // Log only permanent errors here, because the heartbeat loop logs transient ones.
                if !error.is_transient() {
                    self.0.log.line(wording::poll_failed(error));
                }
                sleep(Duration::from_secs(1)).await;
            }
        }
    }

    /// Runs the command for a task and reports its result.
    async fn run_task(self, task: Task, stop: CancellationToken, slot: Option<OwnedSemaphorePermit>) {
        let outcome = tokio::select! {
            outcome = self.run_command(&task, &stop) => outcome,
            never = self.send_task_heartbeats(&task, &stop) => match never {},
        };
        let (what, result) = match outcome {
            Outcome::Done(output) => self.complete(&task, &output).await,
            Outcome::Deferred => {
                ("was deferred".to_owned(), rejection(self.report(&task, &token_call("defer", &task)).await))
            }
            Outcome::Stale(reason) => (format!("was not started: {reason}"), None),
            Outcome::Failed { code, message, retryable, unknown, retry_after_ms } => {
                let (token, error_code, error_message) = (&task.token, &code, &message);
                self.fail(&task, &Fail { token, error_code, error_message, retryable, unknown, retry_after_ms }).await
            }
            // Do not report a task that was stopped by shutdown, so that the node dispatches it again.
            Outcome::Stopped if self.0.in_flight.is_shutting_down() => ("was stopped".to_owned(), None),
            Outcome::Stopped => {
                self.fail(&task, &stopped(&task.token)).await;
                ("was stopped".to_owned(), None)
            }
        };
        self.0.in_flight.remove(&task.token);
        drop(slot);
        let suffix = result.map(wording::result_ignored).unwrap_or_default();
        self.log_task(&task, format_args!("{what}{suffix}"));
    }

    /// Runs the command. For a task that will be deferred, first gets its completion token.
    async fn run_command(&self, task: &Task, stop: &CancellationToken) -> Outcome {
        #[derive(Deserialize)]
        struct Created {
            completion_token: String,
        }
        let Inner { command, fatal, grace, defers, .. } = &*self.0;
        let process = Process { command, fatal, grace: *grace, task, stop, completion_token: None };
        if !defers {
            return process.run().await;
        }
        match stop.run_until_cancelled(self.report::<Created>(task, &token_call("completion-token", task))).await {
            Some(Ok(created)) => Process { completion_token: Some(&created.completion_token), ..process }.run().await,
            // Report nothing, because a failure could end the attempt that another worker now runs.
            Some(Err(error)) if error.code() == Some("NOT_FOUND") => Outcome::Stale(error.to_string()),
            Some(Err(error)) => not_started(format!("cannot get a completion token: {error}")),
            None => Outcome::Stopped,
        }
    }

    fn log_task(&self, Task { execution_id, step_id, task_name, attempt, .. }: &Task, text: impl Display) {
        self.0.log.line(format!("{execution_id} {step_id} ({task_name}, attempt {attempt}) {text}"));
    }

    /// Reports a success. If the node refuses the output, reports a failure instead, because the task would otherwise
    /// be declared lost and run again. Returns the text to log, and the reason if the node did not accept the result.
    async fn complete(&self, task: &Task, output: &Payload) -> (String, Option<String>) {
        let token = &task.token;
        let call = Call::post(["v1", "tasks", "complete"], Idempotency::Idempotent).json(&Complete { token, output });
        let reported = self.report(task, &call).await;
        let (error_code, error) = match &reported {
            Err(error) if error.code() == Some("PAYLOAD_TOO_LARGE") => ("OUTPUT_TOO_LARGE", error),
            Err(error) if error.code() == Some("INVALID_REQUEST") => ("OUTPUT_NOT_JSON", error),
            _ => return ("succeeded".to_owned(), rejection(reported)),
        };
        let error_message = &format!("the command succeeded, but the node refused its output: {error}");
        self.fail(
            task,
            &Fail { token, error_code, error_message, retryable: false, unknown: true, retry_after_ms: None },
        )
        .await
    }

    /// Reports a failure. Returns the text to log, and the reason if the node did not accept the result.
    async fn fail(&self, task: &Task, request: &Fail<'_>) -> (String, Option<String>) {
        let call = Call::post(["v1", "tasks", "fail"], Idempotency::Idempotent).json(request);
        (format!("failed with {}", request.error_code), rejection(self.report(task, &call).await))
    }

    /// Sends a request about a task until a node answers or refuses it.
    async fn report<T: DeserializeOwned>(&self, task: &Task, call: &Call) -> Result<T, client::Error> {
        let (mut backoff, mut logged) = (Backoff::without_deadline(), String::new());
        loop {
            match self.0.client.once(call).await {
                Ok(response) => return response.read(),
                // Log why the result is delayed. The heartbeat loop does not log this, because heartbeats still
                // succeed.
                Err(client::Error::Refused(refusal)) if refusal.code == "OVERLOADED" => {
                    if refusal.message != logged {
                        self.log_task(task, format_args!("is resending its result: {}", refusal.message));
                        logged = refusal.message;
                    }
                }
                // Retry authentication errors too: the worker's credential may be in the middle of a rotation.
                Err(error) if error.is_transient() || error.code() == Some("UNAUTHENTICATED") => {}
                Err(error) if matches!(error.code(), Some("INTERNAL" | "STORAGE_ERROR")) => {}
                Err(error) => return Err(error),
            }
            backoff.wait(None).await;
        }
    }

    /// Sends heartbeats while the command runs, if the task has a heartbeat timeout.
    async fn send_task_heartbeats(&self, task: &Task, stop: &CancellationToken) -> ! {
        let Some(timeout_ms) = task.heartbeat_timeout_ms else { std::future::pending::<!>().await };
        let pause = Duration::from_millis((timeout_ms / 3).max(10));
        let call = token_call("heartbeat", task).within(pause.max(Duration::from_secs(1)));
        loop {
            sleep(pause).await;
            if let Ok(response) = self.0.client.once(&call).await
                && let Ok(TaskAlive { cancel: true, .. }) = response.read::<TaskAlive>()
            {
                stop.cancel();
            }
        }
    }

    /// Waits until no task is running.
    pub(super) async fn idle(&self) {
        let _ = self.0.free.acquire_many(self.0.slots).await;
    }
}
