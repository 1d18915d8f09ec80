//! The messages between a case and the process that runs function code. `docs/function-protocol.md` describes them.

use std::fmt::Debug;
use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::file::Case;
use crate::command::run::Run;
use crate::command::update_function::{EntryDetails, FunctionEntry};
use crate::event::working::StepAdded;
use crate::event::{Queue, Seq, TaskError};
use crate::key::{self, Key};
use crate::state::{Status, Unit};
use crate::value::Payload;

/// A process that runs the code of durable functions for test cases.
pub trait FunctionWorker: Debug + Send + Sync + RefUnwindSafe {
    /// True if it has the code of this version of a function.
    fn serves(&self, function: &str, version: &str) -> bool;

    /// Sends a message, and returns the response.
    ///
    /// # Errors
    /// The reason why there is no response.
    fn request(&self, message: &str) -> Result<String, String>;

    /// Sends a message that has no response.
    fn notify(&self, message: &str);
}

/// Has `workers` run the functions that the case does not mock.
#[must_use]
pub fn with_workers(case: Case, workers: &[Arc<dyn FunctionWorker>]) -> Case {
    Case { workers: workers.to_vec(), ..case }
}

/// The entries of the code, or its failure.
pub(super) type CodeResult = Result<Vec<(FunctionEntry, EntryDetails)>, TaskError>;

/// The code of one activation in a worker.
#[derive(Debug)]
pub(super) struct Coroutine {
    worker: Arc<dyn FunctionWorker>,
    id: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Response {
    Entries(Vec<Entry>),
    Failure {
        code: String,
        #[serde(default)]
        message: String,
        #[serde(default)]
        retryable: bool,
    },
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    action: String,
    step: String,
    spec: Option<String>,
    payload: Option<String>,
    error_code: String,
    error_message: String,
    cause: String,
    seen: Option<Seq>,
    label: Option<String>,
}

impl Coroutine {
    pub(super) fn new(worker: Arc<dyn FunctionWorker>) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        Self { worker, id: NEXT_ID.fetch_add(1, Ordering::Relaxed) }
    }

    /// Runs the code from the top, against the journal.
    pub(super) fn start(&mut self, run: &Run, activation: &str, queue: &Queue) -> Result<CodeResult, String> {
        let (state, function) = (run.state(), key::parent(activation));
        let call = state.input_unit(activation);
        let task = json!({
            "task_name": queue.task,
            "version": queue.version,
            "execution_id": run.execution_id(),
            "run": state.head.run,
            "workflow_name": run.definition().name,
            "workflow_version": run.definition().version.to_string(),
            "step_id": activation,
            "attempt": state.unit(activation).map(|unit| unit.attempt),
            "idempotency_key": call.and_then(|unit| unit.idempotency_key.as_ref()),
            "input": call.and_then(|unit| unit.input.as_ref()).map_or("null", Payload::as_str),
        });
        let journal = state.journal(function, state.newest_cursor(function), "", true);
        let steps: Vec<_> = journal.map(|step| encode_step(run, &step.key, Some(step.spec), step.result)).collect();
        self.request(&json!({"type": "start", "id": self.id, "task": task, "steps": steps}))
    }

    /// Delivers the results after `cursor`.
    pub(super) fn resume(&mut self, run: &Run, function: &str, cursor: Seq) -> Result<CodeResult, String> {
        let results = run.state().results_after(function, cursor);
        let steps: Vec<_> = results.map(|(key, unit)| encode_step(run, key, None, Some(unit))).collect();
        self.request(&json!({"type": "results", "id": self.id, "steps": steps}))
    }

    fn request(&self, message: &Json) -> Result<CodeResult, String> {
        let line = self.worker.request(&message.to_string())?;
        match serde_json::from_str(&line).map_err(|error| format!("the invalid response `{line:.200}`: {error}"))? {
            Response::Entries(entries) => entries.into_iter().map(Entry::decode).collect::<Result<_, _>>().map(Ok),
            Response::Failure { code, message, retryable } => {
                Ok(Err(TaskError { code, message, retryable, details: None }))
            }
        }
    }
}

impl Drop for Coroutine {
    fn drop(&mut self) {
        self.worker.notify(&json!({"type": "drop", "id": self.id}).to_string());
    }
}

impl Entry {
    fn decode(self) -> Result<(FunctionEntry, EntryDetails), String> {
        let step = Key::from(self.step);
        let parse = |text: Option<String>| {
            let parsed = text.as_deref().map(Payload::parse).transpose();
            parsed.map_err(|error| format!("invalid JSON for {step:.200}: {error}"))
        };
        let (spec, payload) = (parse(self.spec)?.unwrap_or_default(), parse(self.payload)?);
        let entry = match self.action.as_str() {
            "add" => FunctionEntry::Add(StepAdded { step, spec, input: payload }),
            "cancel" => FunctionEntry::Cancel(step),
            "return" => FunctionEntry::Return(step, payload.unwrap_or_default()),
            "fail" if !self.cause.is_empty() => FunctionEntry::Rethrow(step, self.cause.into()),
            "fail" => {
                let error = TaskError::permanent(&self.error_code, self.error_message);
                FunctionEntry::Fail(step, TaskError { details: payload, ..error })
            }
            action => return Err(format!("the action `{action:.100}`, but tests allow add, cancel, return and fail")),
        };
        Ok((entry, EntryDetails { seen: self.seen, label: self.label }))
    }
}

fn encode_step(run: &Run, key: &str, spec: Option<&str>, result: Option<&Unit>) -> Json {
    let error = result.filter(|unit| unit.status == Status::Failed).and_then(|unit| unit.error.as_ref());
    let payload = error.map_or(result.and_then(|unit| unit.output.as_ref()), |error| error.details.as_ref());
    let is_revocable = result.is_some_and(|unit| run.state().tables.is_revocable(run.state(), key, unit));
    let mut step = json!({
        "step": key,
        "spec": spec,
        "seq": result.and_then(|unit| run.state().tables.result_seq(key, unit)),
        "finished_at_ms": result.and_then(|unit| unit.finished_at_ms),
        "payload": payload.map(Payload::as_str),
        "error_code": error.map(|error| &error.code),
        "error_message": error.map(|error| &error.message),
        "unknown": result.map(|unit| run.state().has_unknown_outcome(key, unit)),
        "is_revocable": is_revocable.then_some(true),
    });
    if let Some(fields) = step.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    step
}
