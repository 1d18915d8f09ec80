//! The examples are free of errors, and the search finds the bugs of their earlier versions in `faulty/`.

use std::path::{Path, PathBuf};

use super::*;

fn read(path: impl AsRef<Path>) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    folder.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path()).collect()
}

#[test]
fn every_example_is_clean() {
    let folders = entries(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples"));
    let mut documents = 0;
    for path in folders.iter().flat_map(|folder| entries(folder)) {
        let Some(stem) = path.to_str().unwrap().strip_suffix(".test.yaml") else { continue };
        let (source, cases) = (read(format!("{stem}.yaml")), read(&path));
        let all = explored(&source, &cases, &depth(1));
        let found = errors(&all);
        documents += 1;
        assert_eq!(found, "", "{stem}: {}", report(&all));
        let first = explored(&source, &cases, &ExploreOptions { only: Some(all.cases[0].name.clone()), ..depth(2) });
        assert_eq!(errors(&first), "", "{stem}: {}", report(&first));
    }
    assert!(documents > 100, "{documents}");
}

#[test]
fn known_bugs_are_found_with_one_deviation_and_their_cases_pass_after_the_repair() {
    let deliveries = "input: {order: o, deliveries: [{warehouse: n, items: []}, {warehouse: s, items: []}]}";
    let stock = format!(
        "{deliveries}, invariants: {{released: \"status in ['running', 'completed'] || \
         size(effects['warehouse.release']) >= size(effects['warehouse.reserve'])\"}}"
    );
    let approval = "input: {report: r, boss: eve, cents: 1}, \
                    invariants: {waits: \"steps.decision.error.code in [null, 'DEADLINE_EXCEEDED']\"}";
    for (name, fields, check, step) in [
        ("readme", "input: {order_id: o, items: [lamp]}", "partial_rollback", "ship"),
        ("park-and-redrive", "input: {merchant: m, cents: 1}", "partial_rollback", "transfer"),
        ("sub-workflow", deliveries, "partial_rollback", "book"),
        ("sub-workflow", &stock, "invariant", "book"),
        ("chain-per-element", "input: {parcels: [{id: p}]}, harmless: [pack]", "repeated_effect", "book"),
        ("saga", "input: {day: d, guests: 1}", "partial_rollback", "announce"),
        ("approval", approval, "invariant", "remind"),
    ] {
        let found = explored(&read(format!("tests/explore/faulty/{name}.yaml")), &case(fields), &depth(1));
        let error = found.errors().find(|error| error.check == check && error.step.as_deref() == Some(step));
        let error = error.unwrap_or_else(|| panic!("{name}: {}", report(&found)));
        assert_eq!(error.deviations.len(), 1, "{name}");
        let repaired = if name == "readme" { "readme/order".to_owned() } else { format!("recipes/{name}") };
        let result = test(&read(format!("../examples/{repaired}.yaml")), error.test_case.as_ref().unwrap());
        assert!(result.passed(), "{name}: {:?}", result.differences);
    }
}

#[test]
fn deleting_any_compensation_of_order_fulfilment_is_found() {
    let source = read("../examples/order-fulfilment/order-fulfilment.yaml");
    let cases = read("../examples/order-fulfilment/order-fulfilment.test.yaml");
    let options = ExploreOptions { only: Some("all well".to_owned()), ..depth(1) };
    let found = source.match_indices("compensate:").map(|(at, _)| {
        // A field that starts with `x-` is ignored.
        let found = explored(&format!("{}x-{}", &source[..at], &source[at..]), &cases, &options);
        let built_in = found.errors().filter(|error| error.check == "partial_rollback");
        built_in.filter_map(|error| error.step.clone()).collect::<String>()
    });
    assert_eq!(found.collect::<Vec<_>>(), ["reserve", "charge", "ship"]);
}
