//! One change to the course of a case, and the edit of the case that causes it.

use std::fmt;
use std::sync::Arc;

use serde_json::{Value as Json, json};

use crate::case::duration;
use crate::case::ledger::HTTP_TASK;
use crate::case::script::MAIN;
use crate::case::trigger::Trigger;

/// The deviations of one run, in the order of their positions.
pub(super) type Path = Vec<Arc<Deviation>>;

/// The number of events before a deviation, and a rank among those with the same number. A path only grows forwards, so
/// the search tries each combination in one order.
pub(super) type Position = (usize, usize);

#[derive(Debug)]
pub(super) struct Deviation {
    pub(super) position: Position,
    /// The step or signal that it concerns.
    pub(super) subject: String,
    pub(super) change: Change,
}

#[derive(Debug)]
pub(super) enum Change {
    Task(Arc<Call>, Fault),
    /// A change to the signal with this index in the case.
    Signal(usize, Delivery),
    Cancel {
        to: String,
        trigger: Trigger,
    },
    Requests(Box<Requests>),
}

/// The dispatches of a unit, from one attempt on.
#[derive(Debug)]
pub(super) struct Call {
    pub(super) task: String,
    pub(super) label: String,
    /// True for a compensation, or a task of a child that is one.
    pub(super) compensates: bool,
    /// The mock condition that selects them.
    pub(super) when: String,
    /// The index of the outcome that the unchanged mock gives.
    pub(super) rule: Option<usize>,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Fails,
    FailsWith(String),
    Unknown {
        retryable: bool,
    },
    LosesWorker,
    NeverAnswers,
    /// The usual result arrives after this many ms.
    Takes(u64),
    /// The usual result arrives just after this timeout, in ms.
    Exceeds(u64),
    /// The task waits this many ms for a worker.
    Queues(u64),
    /// Every attempt exceeds this queue timeout, in ms.
    FindsNoWorker(u64),
}

#[derive(Debug)]
pub(super) enum Delivery {
    Absent,
    Repeated,
    Early(u64),
    Late(u64),
}

/// An operator's requests after one event.
#[derive(Debug)]
pub(super) struct Requests {
    pub(super) to: String,
    pub(super) trigger: Trigger,
    /// Each request's field in the case, and its own fields.
    pub(super) list: Vec<(&'static str, Json)>,
    pub(super) description: String,
    /// For a retry, the calls that each earlier deviation has answered. It answers no more, so the retry can succeed.
    pub(super) calls: Vec<usize>,
}

/// A copy of `base` with the edits of `path`. The added outcomes of a mock come first, in the order of the path.
pub(super) fn apply(base: &Json, path: &[Arc<Deviation>]) -> Json {
    let mut case = base.clone();
    let mut outcomes = Vec::new();
    for (index, deviation) in path.iter().enumerate() {
        match &deviation.change {
            Change::Task(call, fault) => outcomes.push((index, &call.task, outcome(&mut case, call, fault))),
            Change::Signal(number, Delivery::Absent) => case["signals"][number] = Json::Null,
            Change::Signal(number, Delivery::Repeated) => push(&mut case["signals"], base["signals"][number].clone()),
            Change::Signal(number, Delivery::Early(ms) | Delivery::Late(ms)) => {
                case["signals"][number]["at"] = json!(duration(*ms));
            }
            Change::Cancel { to, trigger } => push(&mut case["cancel"], request(to, trigger)),
            Change::Requests(requests) => {
                for (field, own) in &requests.list {
                    let mut request = request(&requests.to, &requests.trigger);
                    own.as_object().into_iter().flatten().for_each(|(name, value)| request[name] = value.clone());
                    push(&mut case[field], request);
                }
                for (earlier, _, outcome) in &mut outcomes {
                    if let Some(calls) = requests.calls.get(*earlier).filter(|calls| **calls > 0) {
                        outcome["times"] = json!(calls);
                    }
                }
            }
        }
    }
    for (_, task, outcome) in outcomes.into_iter().rev() {
        match &mut case["mocks"][task] {
            Json::Array(rules) => rules.insert(0, outcome),
            unmocked => *unmocked = json!([outcome, {}]),
        }
    }
    if let Some(Json::Array(signals)) = case.get_mut("signals") {
        signals.retain(|signal| !signal.is_null());
    }
    case
}

fn push(list: &mut Json, item: Json) {
    match list {
        Json::Array(items) => items.push(item),
        absent => *absent = json!([item]),
    }
}

fn request(to: &str, trigger: &Trigger) -> Json {
    let trigger = trigger.to_json();
    if to == MAIN { json!({"after_event": trigger}) } else { json!({"after_event": trigger, "to": to}) }
}

fn outcome(case: &mut Json, call: &Call, fault: &Fault) -> Json {
    let is_http = call.task == HTTP_TASK;
    let unknown = if is_http { "HTTP_UNREACHABLE" } else { "NO_ANSWER" };
    let mut outcome = match fault {
        Fault::Fails if is_http => {
            json!({"error": {"code": "HTTP_ERROR", "retryable": false, "details": r#"{"status":400}"#}})
        }
        Fault::Fails => json!({"error": {"code": "TASK_FAILED", "retryable": false}}),
        Fault::FailsWith(code) => json!({"error": {"code": code, "retryable": false}}),
        Fault::Unknown { retryable: true } => json!({"error": {"code": unknown, "unknown": true}}),
        Fault::Unknown { retryable: false } => json!({"error": {"code": unknown, "unknown": true, "retryable": false}}),
        Fault::LosesWorker => json!({"times": 1, "lost": "5ms"}),
        Fault::NeverAnswers => json!({"silent": true}),
        Fault::Takes(ms) => retimed(case, call, "after", *ms),
        Fault::Exceeds(ms) => retimed(case, call, "after", ms.saturating_add(1)),
        Fault::Queues(ms) => retimed(case, call, "pickup", *ms),
        Fault::FindsNoWorker(ms) => json!({"pickup": duration(ms.saturating_add(1))}),
    };
    outcome["when"] = json!(call.when);
    outcome
}

/// The usual outcome with another duration. It takes over one use of the original, so later calls keep their outcomes.
fn retimed(case: &mut Json, call: &Call, field: &str, ms: u64) -> Json {
    let mut outcome = json!({});
    if let Some(original) = call.rule.and_then(|rule| case.get_mut("mocks")?.get_mut(&call.task)?.get_mut(rule)) {
        outcome = original.clone();
        if let Some(times) = original.get("times").and_then(Json::as_u64) {
            original["times"] = json!(times.saturating_sub(1));
        }
    }
    (outcome["times"], outcome[field]) = (json!(1), json!(duration(ms)));
    outcome
}

impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match &self.change {
            Change::Task(call, fault) => write!(f, "{} {fault}", call.label),
            Change::Signal(_, Delivery::Absent) => write!(f, "the signal {subject} never arrives"),
            Change::Signal(_, Delivery::Repeated) => write!(f, "the signal {subject} arrives twice"),
            Change::Signal(_, Delivery::Early(_)) => write!(f, "the signal {subject} arrives at the start"),
            Change::Signal(_, Delivery::Late(ms)) => {
                write!(f, "the signal {subject} arrives only at {}", duration(*ms))
            }
            Change::Cancel { trigger, .. } => {
                let of = trigger.of.as_ref().map(|id| format!(" in {id}")).unwrap_or_default();
                match trigger.line.strip_prefix("StepDispatched ") {
                    Some(unit) => write!(f, "a cancel arrives while {unit} runs{of}"),
                    None => write!(f, "a cancel arrives after {}{of}", trigger.line),
                }
            }
            Change::Requests(requests) => f.write_str(&requests.description),
        }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fails => f.write_str("fails"),
            Self::FailsWith(code) => write!(f, "fails with {code}"),
            Self::Unknown { .. } => f.write_str("fails with an unknown outcome"),
            Self::LosesWorker => f.write_str("loses its worker once"),
            Self::NeverAnswers => f.write_str("never answers"),
            Self::Takes(ms) => write!(f, "takes {}", duration(*ms)),
            Self::Exceeds(_) => f.write_str("answers after its timeout"),
            Self::Queues(ms) => write!(f, "waits {} for a worker", duration(*ms)),
            Self::FindsNoWorker(_) => f.write_str("finds no worker"),
        }
    }
}
