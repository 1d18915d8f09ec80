//! A worker's tasks, from their arrival until their results are acknowledged.

use std::collections::BTreeMap;
use std::sync::Arc;

use orbit_cluster_tests::ledger::{Outcome, Received};
use serde_json::{Value, json};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

use super::{Job, Plan, Worker};
use crate::Notebook;

/// The result of a finished task.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Report {
    Success(Value),
    Failure { code: String, retryable: bool },
}

/// A task that is running or being reported.
#[derive(Debug)]
struct ActiveTask {
    report: Option<Report>,
    heartbeats: bool,
    ignores_cancel: bool,
    /// True while the report is in flight.
    sent: bool,
}

/// A node's reply to a report.
#[derive(Debug)]
pub(super) enum ReportReply {
    /// The node accepted the result, or refused it with a reason.
    Decided { accepted: bool, reason: Option<String> },
    /// The request failed with this code.
    Refused(String),
}

/// The token and report of a finished task.
pub(super) type Completion = (String, Report);

/// The tasks that one worker holds.
pub(super) struct ActiveTasks {
    pub(super) worker: Worker,
    pub(super) notebook: Arc<Notebook>,
    /// The session, once there is one.
    pub(super) session: Option<String>,
    held: BTreeMap<String, ActiveTask>,
    done: mpsc::UnboundedSender<Completion>,
    /// Number of tasks started. It is included in each output to make the output unique.
    count: u64,
}

impl ActiveTasks {
    /// Creates an empty set and its completion channel, which holds at most one item per slot.
    pub(super) fn new(worker: Worker, notebook: Arc<Notebook>) -> (Self, mpsc::UnboundedReceiver<Completion>) {
        let (done, finished) = mpsc::unbounded_channel();
        (Self { worker, notebook, session: None, held: BTreeMap::new(), done, count: 0 }, finished)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.held.is_empty()
    }

    /// The number of free slots.
    pub(super) fn free(&self) -> u32 {
        let working = self.held.values().filter(|held| held.report.is_none()).count();
        u32::try_from(self.worker.slots.saturating_sub(working)).unwrap_or(u32::MAX)
    }

    /// The tokens of all held tasks.
    pub(super) fn tokens(&self) -> Vec<String> {
        self.held.keys().cloned().collect()
    }

    /// The tokens of running tasks that send heartbeats.
    pub(super) fn beating(&self) -> impl Iterator<Item = &String> {
        self.held.iter().filter(|(_, held)| held.heartbeats && held.report.is_none()).map(|(token, _)| token)
    }

    /// Progress details for a heartbeat.
    pub(super) fn details(&self) -> Value {
        json!({"at": self.count})
    }

    /// Records a received task and starts it.
    pub(super) fn begin(&mut self, job: Job) {
        let Plan { work, until, failure, heartbeats } = (self.worker.plan)(&job);
        let ignores_cancel = (self.worker.ignores_cancel)(&job);
        self.notebook.timeline().begin(&job.token, &job.idempotency_key);
        self.count += 1;
        // Some outputs exceed 1 KiB, so that they are stored in rows of their own.
        let digits = if self.count.is_multiple_of(8) { 1_100 } else { 1 };
        let report = match failure {
            None => Report::Success(json!({"by": format!("{}-{:0digits$}", self.worker.id(), self.count)})),
            Some((code, retryable)) => Report::Failure { code, retryable },
        };
        let received = Received {
            worker_id: self.worker.id().to_owned(),
            unit: job.step_id,
            attempt: job.attempt.into(),
            redelivery: job.redelivery,
            idempotency_key: job.idempotency_key,
            input: job.input,
            result: None,
            answered: None,
        };
        let token = job.token;
        if self.notebook.ledger().tasks.insert(token.clone(), received).is_some() {
            return self.notebook.surprise(format!("I26: the hand-over {token} came twice"));
        }
        self.held.insert(token.clone(), ActiveTask { report: None, heartbeats, ignores_cancel, sent: false });
        let done = self.done.clone();
        tokio::spawn(async move {
            sleep(work).await;
            if let Some(mut until) = until {
                // Ignore the error: the sender is dropped only when the test ends.
                let _ = until.wait_for(|may| *may).await;
            }
            // Ignore the error: the worker may have been stopped in the meantime.
            let _ = done.send((token, report));
        });
    }

    /// Stores the result of a task. Returns false if the task was cancelled in the meantime.
    pub(super) fn finish(&mut self, token: &str, report: Report) -> bool {
        let Some(held) = self.held.get_mut(token) else { return false };
        if let Some(task) = self.notebook.ledger().tasks.get_mut(token) {
            task.result = Some(match &report {
                Report::Success(output) => Outcome::Success(output.clone()),
                Report::Failure { code, .. } => Outcome::Failure(code.clone()),
            });
        }
        self.notebook.timeline().stop(token);
        held.report = Some(report);
        true
    }

    /// Returns the unsent reports and marks them as in flight.
    pub(super) fn outgoing(&mut self) -> Vec<Completion> {
        let waiting = self.held.iter_mut().filter(|(_, held)| held.report.is_some() && !held.sent);
        let take = |(token, held): (&String, &mut ActiveTask)| {
            held.sent = true;
            held.report.clone().map(|report| (token.clone(), report))
        };
        waiting.filter_map(take).collect()
    }

    /// Cancels a running task, and returns true if that frees a slot. A finished task is not cancelled: it stays until
    /// the node has answered its report.
    pub(super) fn cancel(&mut self, token: &str) -> bool {
        let stops = self.held.get(token).is_some_and(|held| held.report.is_none() && !held.ignores_cancel);
        if stops {
            self.notebook.timeline().stop(token);
            self.held.remove(token);
        }
        stops
    }

    /// Handles the reply to a report.
    pub(super) fn answered(&mut self, token: &str, answer: ReportReply) {
        let Some(held) = self.held.get_mut(token) else { return };
        match answer {
            ReportReply::Decided { accepted, reason } => {
                self.notebook.ledger().answered(token, accepted);
                if accepted {
                    self.notebook.timeline().accept(token);
                    self.notebook.accepted().push((Instant::now(), token.to_owned()));
                    self.notebook.acknowledged();
                } else {
                    self.notebook.refused(&format!("result {}", reason.unwrap_or_default()));
                }
                self.held.remove(token);
            }
            ReportReply::Refused(code) if is_transient(&code) => {
                self.notebook.refused(&format!("result {code}"));
                held.sent = false;
            }
            ReportReply::Refused(code) => {
                self.notebook.surprise(format!("the result of {token} was refused with {code}"))
            }
        }
    }

    /// Marks unacknowledged reports for resending after the connection is lost.
    pub(super) fn lost(&mut self) {
        let unanswered = self.held.values().filter(|held| held.sent).count();
        self.held.values_mut().for_each(|held| held.sent = false);
        self.notebook.unanswered.fetch_add(unanswered, std::sync::atomic::Ordering::SeqCst);
    }
}

/// Returns true if the error code describes a temporary condition of the node, so that a retry may succeed.
pub(super) fn is_transient(code: &str) -> bool {
    ["NO_LEADER", "OVERLOADED", "OUTCOME_UNKNOWN", "STORAGE_ERROR"].contains(&code)
}
