//! The case that a search varies. It must pass and be small. Its expectations describe one course, so they are dropped.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::codes::Codes;
use super::compensation::{self, FailedCompensation};
use super::judge::{default_outputs, rejected_defaults};
use super::{ExploreOptions, Observer};
use crate::case::compare::compare;
use crate::case::file::Case;
use crate::case::function_worker::FunctionWorker;
use crate::case::report::Difference;
use crate::case::scalar::Ms;
use crate::case::trace::{Detail, Trace};
use crate::case::world::World;
use crate::case::{Checks, duration};
use crate::collect::CollectTree;
use crate::definition::extras::LoadedDefinition;

/// Maximum events and fan-out items of a case. A search runs it thousands of times.
const SIZE_MAX: usize = 10_000;
/// The events that a variation may have beyond four times those of its case.
const GROWTH_MAX: usize = 2_000;

pub(super) struct Base<'d> {
    pub(super) definitions: &'d [Arc<LoadedDefinition>],
    pub(super) codes: &'d Codes,
    /// The inputs of all cases of the file, as JSON. An operator corrects the input to one of them.
    pub(super) inputs: &'d BTreeSet<String>,
    pub(super) operators: bool,
    pub(super) observer: Option<Arc<dyn Observer>>,
    pub(super) name: String,
    /// The case without expectations. Its mocks and requests are lists.
    pub(super) json: Json,
    /// The text of `expect`. An error code in it is intended.
    pub(super) expected: String,
    /// The tasks whose default output is good enough for the case itself.
    pub(super) unmocked: BTreeSet<String>,
    /// The compensations that fail in the case itself.
    pub(super) failed_compensations: Vec<FailedCompensation>,
    pub(super) workers: Vec<Arc<dyn FunctionWorker>>,
    harmless: Arc<BTreeSet<String>>,
    /// The number of events and fan-out items of the case itself.
    pub(super) size: usize,
}

/// The reason why a case cannot be explored.
pub(super) struct Refusal {
    pub(super) message: String,
    /// The failures of a case that has no `expect`, such as a counterexample.
    pub(super) violations: Vec<Difference>,
}

impl From<String> for Refusal {
    fn from(message: String) -> Self {
        Self { message, violations: Vec::new() }
    }
}

impl<'d> Base<'d> {
    /// Runs the case. The error says why it cannot be explored.
    pub(super) fn new(
        definitions: &'d [Arc<LoadedDefinition>],
        codes: &'d Codes,
        inputs: &'d BTreeSet<String>,
        case: &Case,
        mut json: Json,
        options: &ExploreOptions,
    ) -> Result<Self, Refusal> {
        let world = simulate(World::new(case, definitions, Checks::Expectations), Detail::Dispatches, SIZE_MAX);
        if world.size > SIZE_MAX {
            return Err(format!(
                "it has more than {SIZE_MAX} events or elements after {}; use three elements per fan-out, and end a \
                 loop with a mock or with `until`",
                duration(world.now_ms)
            )
            .into());
        }
        if let Some(task) = rejected_defaults(&world).next().filter(|_| case.expect.status.is_none()) {
            return Err(
                format!("the default output {{}} violates the contract of {task}; mock it in a test case").into()
            );
        }
        if let Some(start) = world.differences.first().filter(|_| world.start_refused && case.starts.is_empty()) {
            return Err(format!("its start is {}; give a valid input in the case or with --input", start.came).into());
        }
        let unmocked: BTreeSet<_> = default_outputs(&world).map(|dispatch| dispatch.task.clone()).collect_tree();
        let (size, failed_compensations) = (world.size, compensation::failures(&world));
        let differences = compare(case, world).differences;
        if let Some(first) = differences.first() {
            let needs_mocks = first.what == "expression_error" && case.mocks.is_empty() && !unmocked.is_empty();
            let hint = if needs_mocks { "; tasks return {} unless a test case mocks them" } else { "" };
            let message =
                format!("it already fails: {}: expected {}, got {}{hint}", first.what, first.expected, first.came);
            let violations = if json["expect"].is_null() { differences } else { Vec::new() };
            return Err(Refusal { message, violations });
        }
        if !is_editable(&json) {
            return Err("it has a list in place of an object; write the names of its fields".to_owned().into());
        }
        let expected = json["expect"].to_string();
        remove_expectations(&mut json);
        if let Some(ms) = options.until_ms.filter(|ms| case.until.is_none_or(|until| Ms(*ms) < until)) {
            json["until"] = json!(duration(ms));
        }
        let harmless = Arc::clone(&case.harmless_in_file);
        json["harmless"] = json!(*harmless);
        Ok(Self {
            definitions,
            codes,
            inputs,
            operators: options.operators,
            observer: options.observer.clone(),
            name: case.name.clone(),
            json,
            expected,
            unmocked,
            failed_compensations,
            workers: case.workers.clone(),
            harmless,
            size,
        })
    }

    /// Parses an edited copy of the case.
    pub(super) fn parse(&self, json: &Json) -> Result<Case, String> {
        let case = Case::deserialize(json).map_err(|error| error.to_string())?;
        Ok(Case { harmless_in_file: Arc::clone(&self.harmless), workers: self.workers.clone(), ..case })
    }

    pub(super) fn simulate<'c>(&'c self, case: &'c Case, detail: Detail) -> World<'c> {
        simulate(self.world(case), detail, 4 * self.size + GROWTH_MAX)
    }

    /// Like [`simulate`](Self::simulate), with a failover after every event of a decision.
    pub(super) fn simulate_split<'c>(&'c self, case: &'c Case) -> World<'c> {
        let mut world = self.world(case);
        world.splits_decisions = true;
        simulate(world, Detail::Dispatches, 4 * self.size + GROWTH_MAX)
    }

    fn world<'c>(&'c self, case: &'c Case) -> World<'c> {
        let mut world = World::new(case, self.definitions, Checks::Expectations);
        world.starts_occurrences = self.observer.as_ref().is_some_and(|it| it.starts_occurrences());
        world
    }
}

fn simulate(mut world: World<'_>, detail: Detail, size_max: usize) -> World<'_> {
    (world.trace, world.size_max) = (Trace::new(detail), size_max);
    world.run();
    world
}

/// False if the case, an outcome or a signal is a list of field values, which the parser also accepts.
fn is_editable(case: &Json) -> bool {
    let lists = case["mocks"].as_object().into_iter().flat_map(|mocks| mocks.values()).chain([&case["signals"]]);
    case.is_object() && lists.filter_map(Json::as_array).flatten().all(Json::is_object)
}

fn remove_expectations(case: &mut Json) {
    let Some(fields) = case.as_object_mut() else { return };
    fields.retain(|name, _| !["expect", "queries", "checks", "took_effect"].contains(&name.as_str()));
    for (name, value) in fields {
        match name.as_str() {
            "mocks" => value.as_object_mut().into_iter().flatten().for_each(|(_, it)| *it = list(it.take()).into()),
            "starts" | "signals" | "cancel" | "pause" | "resume" | "redrive" | "rerun" | "migrate" | "restart" => {
                let mut requests = list(value.take());
                requests.retain(|request| request["refused"].is_null());
                requests.iter_mut().filter_map(Json::as_object_mut).for_each(|request| drop(request.remove("answer")));
                *value = requests.into();
            }
            _ => {}
        }
    }
}

/// Expands the short forms of a list: one object, or the time of one request.
fn list(value: Json) -> Vec<Json> {
    match value {
        Json::Array(items) => items,
        Json::Object(_) => vec![value],
        time => vec![json!({"at": time})],
    }
}
