//! A seeded search over random businesses, with failures and an operator's actions.
//!
//! `ORBIT_SEARCH_RUNS` sets its length, and `ORBIT_SEARCH_SEED` the first business.
//! `ORBIT_SEARCH_HISTORIES=1` prints the histories of each violation.

mod bank;
mod cases;
mod properties;
mod timing;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};

use random_documents::Tape;
use random_documents::business::{Business, business};
use serde_json::{Value as Json, json};
use workflow::document::Format;
use workflow::internal::working::{Event, LoadedDefinition, StepClosing};
use workflow::internal::{
    CompiledDocument, ExploreOptions, Observation, ObservedRun, Observer, compile_documents, explore,
};
use workflow::value::Value;

use self::bank::{Bank, text};
use self::properties::Judge;

/// The number of deviations that follow a run at each depth.
const BREADTH: [usize; 5] = [6, 3, 2, 2, 1];

/// Situations that a search of any length must reach.
const REQUIRED: [&str; 7] =
    ["doubt", "failed_undo", "late_success", "dropped_signal", "redelivery", "correction", "rerun"];

#[derive(Debug, Default)]
struct Results {
    runs: usize,
    reached: BTreeSet<&'static str>,
    /// The number of violations of each property, and the shortest example.
    violations: BTreeMap<&'static str, (usize, String)>,
    failed_seeds: BTreeSet<u64>,
}

#[derive(Debug)]
struct Search {
    seed: u64,
    /// The order is an occurrence of a schedule, without `stable_keys`.
    is_scheduled: bool,
    documents: String,
    fresh: Vec<(Value, BTreeSet<String>)>,
    results: Arc<Mutex<Results>>,
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Without `stable_keys`, a repeated occurrence with a failure of its own compensates or retries the work that it
/// shares with the deleted one. A backfill warns of that, as a rerun does.
fn has_failed_backfill(seen: &Observation<'_>) -> bool {
    let is_order = |run: &&ObservedRun<'_>| run.run.execution_id() == "x" && run.run.state().head.run == 1;
    let mut repeated = seen.runs.iter().enumerate().filter(|(_, run)| is_order(run)).skip(1);
    let Some((first, _)) = repeated.find(|(_, run)| run.run.state().head.schedule_id.is_some()) else { return false };
    let is_own = |closing: &StepClosing| closing.error.as_ref().is_none_or(|error| error.code != "CHILD_ID_TAKEN");
    let mut events = seen.runs[first..].iter().flat_map(|run| run.history);
    events.any(|it| matches!(&it.event, Event::StepClosing(closing) if closing.reason.is_bad() && is_own(closing)))
}

fn print_histories(seen: &Observation<'_>) {
    for run in &seen.runs {
        println!("{}", run.run.execution_id());
        run.history.iter().for_each(|it| println!("  {} {}", it.timestamp_ms, it.event));
    }
}

impl Observer for Search {
    fn observe(&self, seen: &Observation<'_>, twin: Option<&Observation<'_>>) {
        let judge = Judge { seen, bank: Bank::after(seen), twin, fresh: &self.fresh };
        let mut results = self.results.lock().unwrap();
        results.runs += 1;
        for item in seen.runs.iter().flat_map(|run| &run.ledger.items) {
            results.reached.insert(item.kind.name());
            results.reached.extend(item.signal.and(item.resolution.as_ref()).map(|_| "redelivery"));
        }
        results.reached.extend(seen.actions.iter().find_map(|action| action.input.as_ref()).map(|_| "correction"));
        results.reached.extend(seen.runs.first().filter(|run| run.last_rerun > 0).map(|_| "rerun"));
        let is_promised = |name: &str| name == "Distinct" || !has_failed_backfill(seen);
        let violations = judge.verdicts().into_iter().filter_map(|(name, it)| Some((name, it.err()?)));
        for (property, message) in violations.filter(|(name, _)| is_promised(name)) {
            let example = format!("{message} (ORBIT_SEARCH_SEED={})\n{}{}", self.seed, seen.case(), self.documents);
            if setting("ORBIT_SEARCH_HISTORIES").is_some() {
                print_histories(seen);
            }
            if results.failed_seeds.insert(self.seed) {
                println!("ORBIT_SEARCH_SEED={}: {property}: {message}", self.seed);
            }
            let (count, shortest) = results.violations.entry(property).or_insert((0, example.clone()));
            *count += 1;
            if example.len() < shortest.len() {
                *shortest = example;
            }
        }
    }

    /// Draws a kind of deviation first, so that the rare kinds are tried as often as the common ones.
    fn select(&self, path: &[String], next: &[String]) -> Vec<usize> {
        // See `has_failed_backfill`.
        if self.is_scheduled && path.last().is_some_and(|last| last.contains("is deleted")) {
            return Vec::new();
        }
        let is_fixed = |word: &&str| word.chars().all(|letter| letter.is_ascii_alphabetic());
        let kind = |text: &String| text.split(' ').filter(is_fixed).take(4).collect::<Vec<_>>().join(" ");
        let mut order: Vec<usize> = (0..next.len()).collect();
        order.sort_by_key(|index| hash((self.seed, path, index)));
        let mut kinds = BTreeSet::new();
        order.retain(|index| kinds.insert(kind(&next[*index])));
        // Most trouble begins with a failure and goes on with a recovery.
        let weight = |text: &str| if text.contains("fails") || text.contains("an operator") { 3 } else { 1 };
        order.sort_by_key(|index| hash((self.seed, path, kind(&next[*index]))) / weight(&next[*index]));
        order.truncate(BREADTH.get(path.len()).copied().unwrap_or(0));
        order
    }

    fn starts_occurrences(&self) -> bool {
        self.is_scheduled
    }
}

/// Collects the payments of a run without deviations.
#[derive(Debug, Default)]
struct FreshRun(Mutex<BTreeSet<String>>);

impl Observer for FreshRun {
    fn observe(&self, seen: &Observation<'_>, _: Option<&Observation<'_>>) {
        self.0.lock().unwrap().extend(seen.calls.iter().filter_map(|call| text(call, "ref")).map(str::to_owned));
    }

    fn select(&self, _: &[String], _: &[String]) -> Vec<usize> {
        Vec::new()
    }
}

/// The payments that a case makes if they all succeed in time, with either version.
fn fresh_payments(definitions: &[Arc<LoadedDefinition>], case: &Json) -> (Value, BTreeSet<String>) {
    let observer = Arc::new(FreshRun::default());
    let mut case = case.clone();
    case["mocks"] = json!({});
    if let Some(starts) = case["starts"].as_array_mut().filter(|starts| !starts.is_empty()) {
        starts.push(json!({"id": "typo", "workflow": "account"}));
    }
    let options = ExploreOptions { depth: 0, observer: Some(observer.clone()), ..ExploreOptions::default() };
    explore(&definitions[1..], Some(&json!([case]).to_string()), &options, &mut |_| {}).unwrap();
    let payments = observer.0.lock().unwrap().clone();
    (Value::from_json(&case["input"].to_string()).unwrap(), payments)
}

fn compile(documents: &str) -> Vec<Arc<LoadedDefinition>> {
    let compiled = compile_documents(documents, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}\n{documents}"));
    compiled.into_iter().map(CompiledDocument::into_definition).collect()
}

fn search(seed: u64, results: &Arc<Mutex<Results>>) {
    let mut tape = Tape::new((0..400).map(|index| hash((seed, index)) as u32).collect());
    let Business { mut documents, cases } = business(&mut tape);
    // Only `stable_keys` protects work that a handler refunds.
    let is_scheduled = seed % 2 == 1 && documents.iter().all(|it| it["handlers"]["failure"].is_null());
    documents[..2].iter_mut().for_each(|order| order["stable_keys"] = json!(!is_scheduled));
    let documents = documents.iter().map(Json::to_string).collect::<Vec<_>>();
    let text = documents.join("\n---\n");
    let definitions = compile(&text);
    let without_delays =
        compile(&text.replace(r#""sleep":"45s""#, r#""sleep":1"#).replace(r#""sleep":"10s""#, r#""sleep":1"#));
    let fresh = cases.as_array().unwrap().iter().map(|case| fresh_payments(&without_delays, case)).collect();
    let documents = [&documents[..1], &documents[2..]].concat().join("\n---\n");
    let options = ExploreOptions {
        depth: BREADTH.len(),
        only: Some(if seed.is_multiple_of(3) { "100 to typo" } else { "100 to c" }.to_owned()),
        operators: true,
        observer: Some(Arc::new(Search { seed, is_scheduled, documents, fresh, results: Arc::clone(results) })),
        ..ExploreOptions::default()
    };
    let found = explore(&definitions, Some(&cases.to_string()), &options, &mut |_| {}).unwrap();
    assert_eq!(found.cases[0].error, None, "ORBIT_SEARCH_SEED={seed}");
}

/// Businesses in which the long search has found a fault.
#[test]
fn earlier_findings_stay_fixed() {
    let results = Arc::new(Mutex::new(Results::default()));
    for seed in [101_935, 102_901, 110_134, 201_707, 205_591, 300_442, 401_976, 504_229] {
        search(seed, &results);
    }
    assert_eq!(results.lock().unwrap().violations, BTreeMap::new());
}

fn setting(name: &str) -> Option<u64> {
    std::env::var(name).ok().map(|value| value.parse().unwrap())
}

#[test]
fn search_finds_no_violation() {
    let results = Arc::new(Mutex::new(Results::default()));
    let runs = setting("ORBIT_SEARCH_RUNS").unwrap_or(10_000) as usize;
    let is_complete = |it: &Results| it.runs >= runs && REQUIRED.iter().all(|name| it.reached.contains(name));
    for seed in setting("ORBIT_SEARCH_SEED").unwrap_or(0).. {
        search(seed, &results);
        let results = results.lock().unwrap();
        if is_complete(&results) || results.runs >= runs && !results.violations.is_empty() {
            break;
        }
        assert!(results.runs < runs + 50_000, "the search reaches only {:?}", results.reached);
    }
    let results = results.lock().unwrap();
    println!("{} runs", results.runs);
    let report = results.violations.iter().map(|(name, (count, example))| format!("{name}, {count} times: {example}"));
    assert!(results.violations.is_empty(), "{}", report.collect::<Vec<_>>().join("\n\n"));
}
