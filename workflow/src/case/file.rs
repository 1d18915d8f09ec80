//! The format of a test file (L15).

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::Arc;

use serde::Deserialize;

use super::built_in::Check;
use super::function_worker::FunctionWorker;
use super::invariant::Invariant;
use super::names::Names;
use super::request::{CancelStep, MigrateStep, PlainStep, QueryStep, RedriveStep, RerunStep, SignalStep, StartStep};
use super::scalar::{Moments, Ms, OneOrMany, Output, Sent, Times, When, present};
use super::wording;
use crate::collect::CollectTree;
use crate::definition::extras::LoadedDefinition;
use crate::document::invisible::naming_invisible;
use crate::document::{Data, Fault, FaultCollector, Faults, Format};
use crate::event::UncertainReason;
use crate::value::Value;

/// A test case: its input, mocks, scripted requests and expectations.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// The case's name.
    pub name: String,
    #[serde(default)]
    pub(super) input: Option<Sent>,
    #[serde(default)]
    pub(super) workflow: Option<String>,
    #[serde(default)]
    pub(super) mocks: BTreeMap<String, OneOrMany<Outcome>>,
    #[serde(default)]
    pub(super) signals: Vec<SignalStep>,
    #[serde(default)]
    pub(super) cancel: Moments<CancelStep>,
    #[serde(default)]
    pub(super) pause: Moments<PlainStep>,
    #[serde(default)]
    pub(super) resume: Moments<PlainStep>,
    #[serde(default)]
    pub(super) redrive: Vec<RedriveStep>,
    #[serde(default)]
    pub(super) rerun: Vec<RerunStep>,
    #[serde(default)]
    pub(super) migrate: Vec<MigrateStep>,
    #[serde(default)]
    pub(super) restart: Moments<PlainStep>,
    #[serde(default)]
    pub(super) queries: Vec<QueryStep>,
    #[serde(default)]
    pub(super) starts: Vec<StartStep>,
    #[serde(default)]
    pub(super) until: Option<Ms>,
    #[serde(default)]
    pub(super) expect: Expect,
    #[serde(default)]
    pub(super) invariants: BTreeMap<String, Invariant>,
    #[serde(default)]
    pub(super) checks: Vec<Check>,
    /// Tasks and steps that the built-in checks exempt, as this case lists them.
    #[serde(default)]
    pub(super) harmless: Vec<String>,
    /// The `harmless` names of all cases of the file.
    #[serde(skip)]
    pub(super) harmless_in_file: Arc<BTreeSet<String>>,
    /// The processes that run the code of functions.
    #[serde(skip)]
    pub(super) workers: Vec<Arc<dyn FunctionWorker>>,
    /// The units with an unknown outcome that took effect. Without it, each is tried both ways.
    #[serde(default)]
    pub(super) took_effect: Option<Vec<String>>,
}

impl Case {
    /// True if the case has invariants or built-in checks.
    pub(super) fn has_properties(&self) -> bool {
        !self.invariants.is_empty() || !self.checks.is_empty()
    }

    /// True if the case expects every start to be rejected, so that there is no final status.
    pub(super) fn starts_nothing(&self) -> bool {
        self.all_starts().iter().all(|start| start.refused.is_some())
    }

    /// The case's start requests. If the case lists none, returns a request that starts the default execution.
    pub(super) fn all_starts(&self) -> Vec<StartStep> {
        if !self.starts.is_empty() {
            return self.starts.clone();
        }
        vec![StartStep {
            at: Ms::default(),
            after_event: None,
            refused: None,
            answer: None,
            id: super::script::MAIN.to_owned(),
            workflow: self.workflow.clone(),
            input: self.input.clone(),
        }]
    }
}

/// A mock worker's response to one dispatch.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Outcome {
    /// This outcome applies only to dispatches that meet this condition.
    pub(super) when: Option<When>,
    /// Maximum number of dispatches that this outcome answers.
    pub(super) times: Option<u64>,
    /// Task duration. The default is 10 ms.
    pub(super) after: Option<Ms>,
    /// The worker never reports a result.
    pub(super) never: bool,
    /// The worker sends neither a result nor heartbeats.
    pub(super) silent: bool,
    /// Delay after which the dispatch is declared uncertain, as if its worker were lost. If `after` is also set, the
    /// worker still reports its result.
    pub(super) lost: Option<Ms>,
    /// Reason for the uncertainty. The default is `worker_lost`.
    pub(super) reason: Option<UncertainReason>,
    /// Time that the task waits in its queue before a worker takes it.
    pub(super) pickup: Option<Ms>,
    /// Number of times that the result is sent.
    pub(super) sent: Option<Times>,
    /// Interval between repeats of the result. The default is 10 ms.
    pub(super) again: Option<Ms>,
    /// Task output. The default is `{}`.
    pub(super) output: Option<Output>,
    /// Task error.
    pub(super) error: Option<MockError>,
    /// The worker defers the task at once, and a callback reports the result. `silent` and `lost` then have no effect.
    pub(super) deferred: bool,
}

/// The error of a mocked task.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct MockError {
    pub(super) code: String,
    #[serde(default)]
    pub(super) message: String,
    #[serde(default = "yes")]
    pub(super) retryable: bool,
    #[serde(default)]
    pub(super) details: Option<Sent>,
    /// The task may have taken effect despite the error.
    #[serde(default)]
    pub(super) unknown: bool,
    /// Minimum delay before the next attempt.
    #[serde(default)]
    pub(super) retry_after: Ms,
}

fn yes() -> bool {
    true
}

/// The expectations of a case.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Expect {
    /// The expected final status. It is required, unless every start is rejected or the case has invariants or checks.
    #[serde(default)]
    pub(super) status: Option<String>,
    /// The execution whose status, output, error and events are checked.
    #[serde(default)]
    pub(super) of: Option<String>,
    /// If set, the expectations about event lines consider only the events of this execution.
    #[serde(default)]
    pub(super) of_lines: Option<String>,
    #[serde(default, deserialize_with = "present")]
    pub(super) output: Option<Value>,
    #[serde(default)]
    pub(super) error: Option<String>,
    /// The final values of some attributes. Null stands for one that is not set.
    #[serde(default)]
    pub(super) attributes: BTreeMap<String, Value>,
    /// Event lines that must appear, in this order.
    #[serde(default)]
    pub(super) includes: Vec<String>,
    /// Event lines that must not appear.
    #[serde(default)]
    pub(super) excludes: Vec<String>,
    /// Expected number of event lines that start with each prefix.
    #[serde(default)]
    pub(super) count: BTreeMap<String, usize>,
    /// Number of dispatches per task.
    #[serde(default)]
    pub(super) calls: BTreeMap<String, usize>,
    /// Expected inputs of each task's dispatches.
    #[serde(default)]
    pub(super) inputs: BTreeMap<String, Vec<Value>>,
    /// Events that must appear in this order, each described by a subset of its fields.
    #[serde(default)]
    pub(super) events_like: Vec<BTreeMap<String, Value>>,
    /// Sizes of the event batches that the start produces.
    #[serde(default)]
    pub(super) first_batches: Option<Vec<usize>>,
    /// Number of events in the last run.
    #[serde(default)]
    pub(super) events: Option<usize>,
    /// Number of runs.
    #[serde(default)]
    pub(super) runs: Option<usize>,
    /// Latest allowed time of the last event.
    #[serde(default)]
    pub(super) ends_by: Option<Ms>,
    /// Earliest allowed time of the last event.
    #[serde(default)]
    pub(super) not_before: Option<Ms>,
}

impl Expect {
    /// True if any expectation needs an execution to exist.
    pub(super) fn is_about_an_execution(&self) -> bool {
        let Self { status, output, error, events_like, first_batches, events, runs, ends_by, not_before, .. } = self;
        let ends =
            status.is_some() || output.is_some() || error.is_some() || runs.is_some() || !self.attributes.is_empty();
        let times = ends_by.is_some() || not_before.is_some();
        ends || times || events.is_some() || first_batches.is_some() || !events_like.is_empty()
    }
}

/// Parses a test file.
///
/// # Errors
/// The first error of each invalid case, with its position.
pub fn parse(source: &str) -> Result<Vec<Case>, Faults> {
    naming_invisible(source, |source| read(source, None))
}

/// Parses a test file, and checks its names against `definitions`.
///
/// # Errors
/// Those of [`parse`], and each unknown name with its position.
pub fn parse_cases(source: &str, definitions: &[Arc<LoadedDefinition>]) -> Result<Vec<Case>, Faults> {
    naming_invisible(source, |source| read(source, Some(&Names::of(definitions))))
}

fn read(source: &str, names: Option<&Names<'_>>) -> Result<Vec<Case>, Faults> {
    let files = Data::read(source, Format::Yaml)?;
    let mut faults = FaultCollector::default();
    let mut cases = Vec::new();
    for file in &files {
        let json = file.to_json(is_payload);
        let Some(items) = json.as_array() else {
            faults.push(file.fault("", "a cases file is a list of cases: `- name: …`, `expect: {status: …}`"));
            continue;
        };
        for (index, item) in items.iter().enumerate() {
            match serde_path_to_error::deserialize::<_, Case>(item) {
                Ok(case) => {
                    if case.expect.status.is_none() && !case.starts_nothing() && !case.has_properties() {
                        faults.push(without_status(file, index, item, &case.name));
                    }
                    for (number, signal) in case.signals.iter().enumerate() {
                        let Some((field, reason)) = signal.misplaced_field() else { continue };
                        faults.push(
                            file.fault(&format!("/{index}/signals/{number}/{field}"), format!("`{field}` {reason}")),
                        );
                    }
                    if let Some(names) = names {
                        names.check(file, index, &case, &mut faults);
                    }
                    cases.push(case);
                }
                Err(error) => faults.push(case_fault(file, index, item, &error)),
            }
        }
    }
    let harmless = Arc::new(cases.iter().flat_map(|case| case.harmless.iter().cloned()).collect_tree());
    cases.iter_mut().for_each(|case| case.harmless_in_file = Arc::clone(&harmless));
    let mut seen = HashSet::new();
    for case in &cases {
        if !seen.insert(&case.name) {
            let message = format!("two cases are called {:?}; give each a name of its own", case.name);
            faults.push(files[0].fault("", message));
        }
    }
    match Faults::of(faults) {
        Some(faults) => Err(faults),
        None => Ok(cases),
    }
}

/// True if the field at the path `keys` in a case holds a payload from a client or worker.
pub(super) fn is_payload(keys: &[&str]) -> bool {
    matches!(
        keys,
        ["input"]
            | ["starts", "input"]
            | ["signals", "payload"]
            | ["redrive", "output" | "input"]
            | ["rerun", "input"]
            | ["mocks", _, "output"]
            | ["mocks", _, "error", "details"]
    )
}

fn without_status(file: &Data, index: usize, item: &serde_json::Value, name: &str) -> Fault {
    let (at, field) = match item.get("expect") {
        Some(_) => (format!("/{index}/expect"), "status"),
        None => (format!("/{index}"), "expect"),
    };
    let message =
        format!("case {name:?}: missing field `{field}`; only where every start is `refused` there is no end");
    file.fault(&at, message)
}

fn case_fault(
    file: &Data,
    index: usize,
    item: &serde_json::Value,
    error: &serde_path_to_error::Error<serde_json::Error>,
) -> Fault {
    use serde_path_to_error::Segment;
    let mut pointer = format!("/{index}");
    for segment in error.path() {
        let name = match segment {
            Segment::Seq { index } => index.to_string(),
            Segment::Map { key } => key.replace('~', "~0").replace('/', "~1"),
            Segment::Enum { .. } | Segment::Unknown => break,
        };
        pointer = format!("{pointer}/{name}");
    }
    let name = item.get("name").and_then(serde_json::Value::as_str);
    let case = name.map(|name| format!("case {name:?}: ")).unwrap_or_default();
    file.fault(&pointer, format!("{case}{}", wording::plain(&error.inner().to_string())))
}
