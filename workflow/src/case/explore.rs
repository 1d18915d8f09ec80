//! `orbit explore`: a breadth-first search for variations of a test case that break a check or an invariant.
//!
//! ```text
//!   case + deviations ──▶ edited case ──▶ World ──▶ judge ──▶ findings
//!            ▲                              │
//!            └─────────── points ◀──────────┘
//! ```
//!
//! Every variation is an ordinary case that runs from the start, so `orbit test` reproduces it. The caller supplies the
//! threads. Results are merged in the order of the search, so the report does not depend on them.
//!
//! - `base`: the case to vary; `deviation`: one change, as an edit of that case
//! - `points`, `task_points`, `operator_points`, `codes`: the deviations that a run offers
//! - `search`: the queue; `judge`, `compensation`: the verdict on one run; `coverage`: what was left out
//! - `observation`: a run for another judge
//! - `findings`: the smallest counterexamples; `yaml`, `report`: their text

mod base;
mod codes;
mod compensation;
mod coverage;
mod deviation;
mod findings;
mod judge;
mod observation;
mod operator_points;
mod points;
mod report;
mod search;
mod task_points;
mod yaml;

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value as Json, json};

use super::file::{Case, is_payload, parse_cases};
use super::names::Names;
use crate::case::function_worker::FunctionWorker;
use crate::collect::CollectTree;
use crate::definition::extras::LoadedDefinition;
use crate::document::{Data, Faults, Format};
use crate::value::Payload;
pub use observation::{Observation, ObservedAction, ObservedCall, ObservedRun, Observer};
pub use report::{Exploration, ExploredCase, Finding, FindingLevel};
pub use search::RunBatch;

/// The settings of an exploration.
#[derive(Clone, Debug)]
pub struct ExploreOptions {
    /// Maximum deviations per run.
    pub depth: usize,
    /// Maximum runs per case.
    pub runs_max: usize,
    /// Selects the cases whose name contains this text.
    pub only: Option<String>,
    /// Explores a case with this input and default mocks, instead of the cases of the test file.
    pub input: Option<Payload>,
    /// Tasks and steps that are harmless, besides those in the test file.
    pub harmless: Vec<String>,
    /// The `until` of the variations.
    pub until_ms: Option<u64>,
    /// The processes that run the code of functions.
    pub workers: Vec<Arc<dyn FunctionWorker>>,
    /// Adds an operator's actions to the deviations.
    pub operators: bool,
    /// Judges the runs in place of the built-in checks and the invariants.
    pub observer: Option<Arc<dyn Observer>>,
}

impl Default for ExploreOptions {
    fn default() -> Self {
        Self {
            depth: 2,
            runs_max: 100_000,
            only: None,
            input: None,
            harmless: Vec::new(),
            until_ms: None,
            workers: Vec::new(),
            operators: false,
            observer: None,
        }
    }
}

/// The reason why nothing can be explored.
#[derive(Debug)]
pub enum ExploreError {
    /// The test file is invalid.
    TestFile(Faults),
    /// An option is invalid.
    Options(String),
}

/// Explores the cases of a test file, or one case with default mocks if there is none. `execute` may call
/// [`RunBatch::work`] on any number of threads; what it leaves undone runs on the calling thread.
///
/// # Errors
/// The test file or an option is invalid.
pub fn explore(
    definitions: &[Arc<LoadedDefinition>],
    test_file: Option<&str>,
    options: &ExploreOptions,
    execute: &mut dyn FnMut(&RunBatch<'_>),
) -> Result<Exploration, ExploreError> {
    let names = Names::of(definitions);
    if let Some((message, meant)) = options.harmless.iter().find_map(|name| names.task_or_step(name)) {
        let hint = meant.map(|name| format!(" (did you mean `{name}`?)")).unwrap_or_default();
        return Err(ExploreError::Options(format!("--harmless: {message}{hint}")));
    }
    let mut cases = test_file.map_or(Ok(Vec::new()), |text| read(text, definitions)).map_err(ExploreError::TestFile)?;
    let harmless = cases.iter().flat_map(|(case, _)| &case.harmless).chain(&options.harmless);
    let harmless: Arc<BTreeSet<_>> = Arc::new(harmless.cloned().collect_tree());
    let inputs = cases.iter().filter(|(case, _)| !case.starts_nothing()).filter_map(|(_, json)| json["input"].as_str());
    let inputs: BTreeSet<_> = inputs.map(str::to_owned).collect_tree();
    let default_case = (test_file.is_none() || options.input.is_some()).then(|| default_case(options));
    if let Some(text) = &default_case {
        cases = read(text, definitions).map_err(|faults| ExploreError::Options(format!("--input: {faults}")))?;
    }
    cases.retain(|(case, _)| options.only.as_ref().is_none_or(|part| case.name.contains(part.as_str())));
    let (codes, mut search) = (codes::Codes::of(definitions), search::Search::new(options, execute));
    let explored = cases.into_iter().map(|(mut case, json)| {
        case.harmless_in_file = Arc::clone(&harmless);
        case.workers.clone_from(&options.workers);
        match base::Base::new(definitions, &codes, &inputs, &case, json, options) {
            Ok(_) if case.starts_nothing() => (ExploredCase::new(&case.name), Vec::new()),
            Ok(base) => (search.run(&base), Vec::new()),
            Err(it) => (ExploredCase { error: Some(it.message), ..ExploredCase::new(&case.name) }, it.violations),
        }
    });
    let explored: Vec<_> = explored.collect();
    let mut findings = search.findings.into_list();
    findings.extend(search.coverage.endless_waits());
    // A saved counterexample fails until its error is repaired. It is not a second error.
    let (known, others): (Vec<_>, Vec<_>) = explored
        .into_iter()
        .partition(|(_, violations)| violations.iter().any(|it| findings.iter().any(|finding| finding.explains(it))));
    let cases: Vec<_> = others.into_iter().map(|(case, _)| case).collect();
    let mut not_covered = search.coverage.gaps(definitions, &cases, options.depth);
    not_covered
        .extend(known.iter().map(|(case, _)| format!("the case {:?}, which fails with an error above", case.name)));
    Ok(Exploration { depth: options.depth, cases, findings, not_covered, default_case })
}

/// Each case of a test file, with the JSON that it was parsed from.
fn read(text: &str, definitions: &[Arc<LoadedDefinition>]) -> Result<Vec<(Case, Json)>, Faults> {
    let cases = parse_cases(text, definitions)?;
    let lists: Vec<_> = Data::read(text, Format::Yaml)?.iter().map(|list| list.to_json(is_payload)).collect();
    Ok(cases.into_iter().zip(lists.iter().filter_map(Json::as_array).flatten().cloned()).collect())
}

fn default_case(options: &ExploreOptions) -> String {
    let input = options.input.as_ref().map(Payload::as_str);
    let until = options.until_ms.map(super::duration);
    // Cases are saved once per name, so each input needs its own.
    let name = match input.filter(|input| *input != "{}") {
        Some(input) => format!("default mocks with input {}", hex::encode(&crate::key::digest([input])[..4])),
        None => "default mocks".to_owned(),
    };
    yaml::case(&json!({"name": name, "input": input, "until": until, "checks": ["expression_error"]}))
}
