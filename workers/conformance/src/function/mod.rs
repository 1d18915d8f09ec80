//! A model of the engine for one durable function, and the rules that hold for every update.
//!
//! SDKs may batch entries and poll in many ways. The model therefore responds by itself, and scripts judge the effects.

mod journal;
mod transport;

use std::collections::{BTreeMap, BTreeSet};

use orbit_wire::worker::result::Result as Outcome;
use orbit_wire::worker::{FunctionEntry, Task, UpdateFunctionRequest, UpdateFunctionResponse};
use serde_json::Value;

use self::journal::{AddedStep, Journal, name_of};
pub(crate) use self::journal::{STEP_CANCELLED, is_inside};
pub(crate) use self::transport::{OpenUpdate, Responder};
use crate::fixture::{Step, ensure, json_equals};
use crate::transcript::{describe_entry, describe_outcome, token_of};

pub(crate) const FUNCTION_TASK: &str = "interpret()";
/// The version of `interpret` with signals, races, cancels and late steps. A worker need not offer it.
pub(crate) const EXTENDED_VERSION: &str = "1.1.0";
/// The function's key. It is not `main`, so a worker must take it from the activation.
pub(crate) const PATH: &str = "f";

/// The treatment of requests with entries.
#[derive(Clone, Copy, Default, PartialEq)]
pub(crate) enum Mode {
    #[default]
    ApplyAll,
    /// Each commit is full after one entry.
    ApplyOne,
    /// Only `park` and `restart` are applied.
    Paused,
    /// The request is not applied, and gets no response.
    Hold,
    /// The code does not match the journal, so an entry or a free slot is a violation.
    Diverged,
}

/// The end of an activation.
#[derive(Clone)]
pub(crate) enum Ending {
    Entry(FunctionEntry),
    Result(Outcome),
    Revoked,
}

impl Ending {
    pub fn describe(&self) -> String {
        match self {
            Self::Entry(entry) => format!("`{}`", describe_entry(entry)),
            Self::Result(outcome) => describe_outcome(outcome),
            Self::Revoked => "a revoked token".to_owned(),
        }
    }
}

#[derive(Default)]
pub(crate) struct Activation {
    pub task: Task,
    pub ending: Option<Ending>,
    /// The applied entries, in order.
    pub entries: Vec<FunctionEntry>,
    /// The `journal_after` that the worker must send next.
    next_page: Option<String>,
    /// True if no entry of the last update was applied.
    is_stalled: bool,
}

#[derive(Default)]
pub(crate) struct Function {
    pub activation: Activation,
    pub journal: Journal,
    pub mode: Mode,
    /// If true, inline steps stay scheduled, as under a limit.
    pub withholds_tasks: bool,
    /// Keys of the added steps that the script has not checked yet.
    pub unchecked: Vec<String>,
    /// The `cause` of each `fail` entry, by its step.
    pub causes: BTreeMap<String, String>,
    /// The step that the code cancels. A `cancel` of any other is a violation.
    pub cancelled_step: Option<String>,
    /// The late step that holds up the replay until it has a result.
    pub late_step: Option<String>,
    scheduled: BTreeSet<String>,
    /// Keys of all dispatched activations and inline steps, by token.
    dispatched: BTreeMap<String, String>,
}

impl Function {
    pub fn has_started(&self) -> bool {
        !self.dispatched.is_empty()
    }

    /// Begins a new execution. Requests of earlier ones get `ended`.
    pub fn begin(&mut self, task: Task) {
        self.journal = Journal::default();
        self.scheduled.clear();
        self.late_step = None;
        self.activate(task);
        self.activation.next_page = None;
    }

    pub fn activate(&mut self, task: Task) {
        self.dispatched.insert(task.token.clone(), task.step_id.clone());
        self.activation = Activation { task, next_page: Some(String::new()), ..Activation::default() };
    }

    fn is_current(&self, token: &str) -> bool {
        self.activation.task.token == token && self.activation.ending.is_none()
    }

    /// Records an ordinary result. Returns false if it belongs to another task.
    fn report(&mut self, outcome: &Outcome) -> bool {
        let token = token_of(outcome);
        let Some(key) = self.dispatched.get(token) else { return false };
        match outcome {
            _ if self.is_current(token) => self.activation.ending = Some(Ending::Result(outcome.clone())),
            _ if !self.journal.steps.contains_key(key) => {}
            Outcome::Complete(complete) => self.journal.succeed(key, complete.output.clone()),
            Outcome::Fail(fail) => self.journal.fail(key, &fail.error_code),
            Outcome::Defer(_) => {}
        }
        true
    }

    /// Checks a request of the current activation when it arrives.
    fn check(&self, request: &UpdateFunctionRequest, open: &[OpenUpdate]) -> Step {
        let UpdateFunctionRequest { entries, cursor, free_slots, wait_ms, journal_after, .. } = request;
        let (next_page, newest) = (&self.activation.next_page, self.journal.cursor());
        if let Some(after) = journal_after {
            ensure(entries.is_empty() && *wait_ms == 0, "sent `journal_after` with `entries` or `wait_ms`")?;
            let is_next = after.is_empty() || (journal_after == next_page && *cursor == newest);
            return ensure(is_next, "did not send the `journal_after` and `cursor` of the previous page");
        }
        ensure(next_page.is_none(), "sent an update before it had read the whole journal")?;
        if self.mode == Mode::Diverged {
            ensure(entries.is_empty(), "sent an entry although the code has diverged")?;
            ensure(*free_slots == 0, "sent `free_slots` although the code has diverged")?;
        }
        if let Some(late) = self.late_step.as_ref().filter(|key| self.journal.result(key).is_none()) {
            let is_limited = *free_slots == 0 || request.only == [late.as_str()];
            ensure(is_limited, format!("sent `free_slots` during the replay, but `only` was not [{late:?}]"))?;
        }
        if entries.iter().any(|entry| entry.action == "park") {
            ensure(*cursor == newest, format!("parked with the cursor {cursor} instead of {newest}"))?;
        }
        if !entries.iter().all(is_departure) {
            ensure(open.iter().all(|update| !update.has_entries()), "had two requests with entries in flight")?;
            ensure(!self.activation.is_stalled || *wait_ms > 0, "sent no `wait_ms` after no entry was applied")?;
        }
        Ok(())
    }

    /// Applies a request, unless it is held. If the response is empty, this can be repeated.
    fn update(&mut self, request: &UpdateFunctionRequest) -> Step<Option<UpdateFunctionResponse>> {
        let mut response = UpdateFunctionResponse::default();
        for entry in &request.entries {
            match self.mode {
                _ if !self.is_current(&request.token) => break,
                Mode::Hold => return Ok(None),
                Mode::Paused if !is_departure(entry) => break,
                Mode::ApplyOne if response.applied == 1 => break,
                _ => self.apply(entry)?,
            }
            response.applied += 1;
        }
        if !self.is_current(&request.token) {
            response.ended = true;
        } else if let Some(after) = &request.journal_after {
            response = self.journal.page(after);
            self.activation.next_page.clone_from(&response.journal_after);
        } else {
            if !request.entries.is_empty() {
                self.activation.is_stalled = response.applied == 0;
            }
            (response.steps, response.cursor) = (self.journal.results_after(request.cursor), self.journal.cursor());
            response.tasks = (0..request.free_slots).map_while(|_| self.dispatch(&request.only)).collect();
            response.has_ready_steps = !self.scheduled.is_empty();
        }
        Ok(Some(response))
    }

    fn apply(&mut self, entry: &FunctionEntry) -> Step {
        self.activation.entries.push(entry.clone());
        // A `cancel` may name any number below the result that it gives back.
        let is_valid = entry.action == "cancel" || entry.seen.is_none_or(|seen| self.journal.is_past_cursor(seen));
        ensure(is_valid, "sent a `seen` that is not the `seq` of a result")?;
        if entry.action == "fail" {
            self.causes.insert(entry.step.clone(), entry.cause.clone());
        }
        match entry.action.as_str() {
            "add" => self.add(entry)?,
            "complete" => {
                let key = self.dispatched.get(&entry.token).ok_or("sent `complete` without the token of a task")?;
                self.journal.succeed(key, entry.payload.clone().unwrap_or_default());
            }
            "cancel" if self.cancelled_step.as_ref() == Some(&entry.step) => self.journal.cancel(entry),
            "return" | "fail" if entry.step != PATH => self.journal.close(entry)?,
            "return" | "fail" | "park" | "restart" => self.activation.ending = Some(Ending::Entry(entry.clone())),
            _ => return Err(format!("sent `{}`, which the code does not request", describe_entry(entry))),
        }
        Ok(())
    }

    fn add(&mut self, entry: &FunctionEntry) -> Step {
        let (key, input) = (&entry.step, entry.payload.clone().unwrap_or_default());
        let mut spec: Value = serde_json::from_slice(entry.spec()).unwrap_or_default();
        ensure(spec["kind"].is_string(), format!("added {key} without a `kind` in its spec"))?;
        if self.journal.steps.contains_key(key) {
            return Ok(());
        }
        if spec["kind"] == "inline" {
            ensure(json_equals(&input, &Value::Null), format!("sent the input of the inline step {key}"))?;
            self.scheduled.insert(key.clone());
        }
        if spec["kind"] == "value" || spec["kind"] == "reply" {
            self.journal.succeed(key, entry.payload.clone().unwrap_or_else(|| "null".into()));
        }
        if let Some(label) = &entry.label {
            spec["label"] = label.as_str().into();
        }
        if spec["kind"] == "await" && entry.seen.is_some() {
            spec["returns_signal"] = true.into();
        }
        self.journal.steps.insert(key.clone(), AddedStep { spec, input });
        self.unchecked.push(key.clone());
        Ok(())
    }

    fn dispatch(&mut self, only: &[String]) -> Option<Task> {
        let is_wanted = |key: &&String| !self.withholds_tasks && (only.is_empty() || only.contains(key));
        let key = self.scheduled.iter().find(is_wanted)?.clone();
        let name = name_of(&key);
        let token = format!("{}-{}", self.activation.task.token, self.dispatched.len());
        self.scheduled.remove(&key);
        self.dispatched.insert(token.clone(), key.clone());
        Some(Task {
            task_name: format!("interpret.{name}"),
            idempotency_key: format!("key-{token}"),
            token,
            step_id: key,
            input: "null".into(),
            attempt: 1,
            redelivery: false,
            ..self.activation.task.clone()
        })
    }
}

fn is_departure(entry: &FunctionEntry) -> bool {
    matches!(entry.action.as_str(), "park" | "restart")
}
