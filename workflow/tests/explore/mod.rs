//! `orbit explore`, and the fields of test cases that it relies on.

mod case_fields;
mod checks;
mod examples;
mod limits;
mod repetitions;
mod restarts;
mod search;
mod text;

use std::sync::Arc;

use workflow::case::{Checks, Report};
use workflow::document::Format;
use workflow::internal::working::{LoadedDefinition, parse_cases, run_case};
use workflow::internal::{CompiledDocument, Exploration, ExploreOptions, compile_documents, explore};

const SAGA: &str = "[{id: a, task: pay, compensate: {task: undo}}, {id: b, after: [a], task: send}]";

/// A workflow with these steps. Further lists of steps, after `---`, become the child `kid`.
fn document(steps: &str) -> String {
    let head = "version: 1.0.0\nstable_keys: false\nsignals: {go: {}}\n\
                tasks: {pay: {version: 1.0.0}, send: {version: 1.0.0}, undo: {version: 1.0.0}}\nsteps:";
    format!("name: w\n{head} {}", steps.replace("---", &format!("\n---\nname: kid\n{head}")))
}

fn definitions(source: &str) -> Vec<Arc<LoadedDefinition>> {
    let compiled = compile_documents(source, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}\n{source}"));
    compiled.into_iter().map(CompiledDocument::into_definition).collect()
}

fn depth(depth: usize) -> ExploreOptions {
    ExploreOptions { depth, ..ExploreOptions::default() }
}

fn case(fields: &str) -> String {
    format!("- {{name: it, checks: [expression_error], {fields}}}")
}

fn test(source: &str, cases: &str) -> Report {
    let definitions = definitions(source);
    let parsed = parse_cases(cases, &definitions).unwrap_or_else(|faults| panic!("{faults}\n{cases}"));
    run_case(&parsed[0], &definitions, Checks::Engine)
}

/// Explores, and checks that each error comes with a case that fails.
fn explored(source: &str, cases: &str, options: &ExploreOptions) -> Exploration {
    let found = explore(&definitions(source), Some(cases), options, &mut |_| {}).unwrap();
    for error in found.errors() {
        assert!(error.test_case.as_ref().is_some_and(|text| !test(source, text).passed()), "{error:#?}");
    }
    found
}

/// The check and step of each error.
fn errors(found: &Exploration) -> String {
    assert!(found.cases.iter().all(|case| case.error.is_none()), "{}", report(found));
    let errors = found.errors().map(|error| format!("{} {}", error.check, error.step.as_deref().unwrap_or("-")));
    errors.collect::<Vec<_>>().join(", ")
}

fn report(found: &Exploration) -> String {
    found.lines("w.yaml").join("\n")
}
