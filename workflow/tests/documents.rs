//! Document compilation. Examples keep their released normal form, invalid documents are rejected at the right
//! position, and the JSON Schema for editors agrees with the compiler.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::{Value as Json, json};
use workflow::contract::Contract;
use workflow::definition::Definition;
use workflow::document::{Compiled, Format, JSON_SCHEMA, compile};
use workflow::internal::{DefinitionSummary, is_keyed_signal};

/// The documents in `examples/language`, by name.
fn sources() -> BTreeMap<String, String> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../examples/language");
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(&folder).unwrap() {
        let path: PathBuf = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        if let Some(stem) = name.strip_suffix(".yaml").filter(|stem| !stem.ends_with(".test")) {
            found.insert(stem.to_owned(), fs::read_to_string(&path).unwrap());
        }
    }
    assert_eq!(found.len(), 52);
    found
}

fn compiled(name: &str, source: &str) -> Vec<Compiled> {
    compile(source, Format::Yaml).unwrap_or_else(|faults| panic!("{name}:\n{faults}"))
}

/// A released normal form never changes, because executions are pinned to its hash.
#[test]
#[allow(clippy::disallowed_methods)] // Reads `UPDATE_GOLDEN`.
fn normal_forms_match_the_golden_files() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/normal_form");
    for (name, source) in sources() {
        // If an example has changed since its release, the released text is in `sources/`.
        let source = fs::read_to_string(folder.join(format!("../sources/{name}.yaml"))).unwrap_or(source);
        let documents = compiled(&name, &source);
        let forms: Vec<Json> = documents
            .iter()
            .map(|document| {
                let form: Json = serde_json::from_str(&document.normal_form).unwrap();
                json!({ "hash": document.hash, "normal_form": form })
            })
            .collect();
        let path = folder.join(format!("{name}.json"));
        if !path.exists() && std::env::var("UPDATE_GOLDEN").is_ok() {
            fs::write(&path, serde_json::to_string_pretty(&forms).unwrap() + "\n").unwrap();
        }
        let golden = fs::read_to_string(&path).unwrap_or_else(|_| panic!("{name}: run with UPDATE_GOLDEN=1"));
        let golden: Vec<Json> = serde_json::from_str(&golden).unwrap();
        assert_eq!(forms, golden, "{name}");
    }
}

#[test]
fn normal_form_compiles_to_itself() {
    for (name, source) in sources() {
        for document in compiled(&name, &source) {
            for format in [Format::Json, Format::Yaml] {
                let again = compile(&document.normal_form, format).unwrap_or_else(|faults| panic!("{name}:\n{faults}"));
                assert_eq!(again.len(), 1);
                assert_eq!(again[0].normal_form, document.normal_form, "{name}");
                assert_eq!(again[0].hash, document.hash, "{name}");
            }
        }
    }
}

#[test]
fn summary_agrees_with_the_compiled_definition() {
    for (name, source) in sources() {
        for Compiled { definition, normal_form, .. } in compiled(&name, &source) {
            let summary = DefinitionSummary::from_normal_form(&normal_form).unwrap();
            assert_eq!(summary.description, definition.description, "{name}");
            assert!(summary.steps().eq(definition.steps.iter().map(|step| &step.id)), "{name}");
            let tasks = definition.tasks.iter().map(|(task, contract)| (task.as_str(), contract.version.to_string()));
            assert!(summary.tasks().map(|(task, version)| (task, version.to_owned())).eq(tasks), "{name}");
            for signal in definition.signals.keys() {
                assert_eq!(summary.keyed_contract(signal).is_some(), is_keyed_signal(&definition, signal), "{name}");
            }
        }
    }
}

/// A node that has only the stored normal form must decide like the node that compiled the source.
#[test]
fn definition_is_built_from_the_normal_form_alone() {
    for (name, source) in sources() {
        for document in compiled(&name, &source) {
            let built = Definition::from_normal_form(&document.normal_form).unwrap();
            assert_eq!(format!("{:?}", Sorted(&built)), format!("{:?}", Sorted(&document.definition)), "{name}");
            for (index, step) in built.steps.iter().enumerate() {
                assert_eq!(built.by_id[&step.id].0 as usize, index, "{name}");
                for &target in &step.depends_on {
                    assert_eq!(built.step(target).parent, step.parent);
                    assert!(built.step(target).position < step.position, "{name}: order of {}", step.id);
                    assert!(built.step(target).dependents.iter().any(|waiting| waiting.0 as usize == index));
                }
            }
        }
    }
}

/// Formats a definition without its hash map, whose order is random.
struct Sorted<'a>(&'a Definition);

impl std::fmt::Debug for Sorted<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let it = self.0;
        (&it.name, &it.hash, &it.steps, &it.root, &it.handlers, &it.tasks, &it.signals, &it.queries).fmt(f)?;
        (&it.input, &it.output, &it.attributes, &it.workflows, it.timeout_ms, it.watches_elsewhere).fmt(f)
    }
}

#[test]
fn invalid_normal_form_is_an_error_not_a_panic() {
    for text in ["", "[]", "{}", r#"{"steps": [{}]}"#, r#"{"steps": [{"id": "a"}]}"#] {
        assert!(Definition::from_normal_form(text).is_err(), "{text}");
    }
    let form = r#"{"name": "a", "version": "1.0.0", "steps": [{"id": "a", "compute": "1 +"}]}"#;
    let error = Definition::from_normal_form(form).unwrap_err();
    assert_eq!(error.path, "/steps/0/compute");
}

/// One row of `bad_documents.toml`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Refused {
    what: String,
    document: Option<String>,
    generator: Option<String>,
    format: Option<String>,
    message: String,
    line: u32,
    column: u32,
    path: String,
    suggestion: Option<String>,
    faults: Option<usize>,
}

#[derive(Deserialize)]
struct BadDocuments {
    refused: Vec<Refused>,
}

fn bad_documents() -> Vec<Refused> {
    toml::from_str::<BadDocuments>(include_str!("bad_documents.toml")).unwrap().refused
}

#[test]
fn invalid_documents_are_rejected_at_the_right_position() {
    let rows = bad_documents();
    assert!(rows.len() > 180);
    for row in rows {
        let source = row.source();
        let format = if row.format.as_deref() == Some("json") { Format::Json } else { Format::Yaml };
        let faults = match compile(&source, format) {
            Ok(_) => panic!("accepted: {}", row.what),
            Err(faults) => faults,
        };
        let first = &faults.list()[0];
        assert!(first.message.contains(&row.message), "{}: {first}", row.what);
        assert_eq!((first.line, first.column), (row.line, row.column), "{}: {first}", row.what);
        assert_eq!(first.path, row.path, "{}: {first}", row.what);
        assert_eq!(first.suggestion, row.suggestion, "{}: {first}", row.what);
        assert_eq!(faults.list().len(), row.faults.unwrap_or(1), "{}:\n{faults}", row.what);
    }
}

impl Refused {
    fn source(&self) -> String {
        match (&self.document, self.generator.as_deref()) {
            (Some(document), None) => document.clone(),
            (None, Some(name)) => generated(name),
            _ => panic!("{}: a document or a generator", self.what),
        }
    }
}

/// Generates documents that are too long for `bad_documents.toml`.
fn generated(name: &str) -> String {
    const HEAD: &str = "name: a\nversion: 1.0.0\n";
    const STEPS: &str = "steps: [{id: one, sleep: 1s}]\n";
    match name {
        "flow_levels" | "json_levels" => "[".repeat(10_000),
        "block_levels" => (0..1_500).map(|level| " ".repeat(level) + "a:").collect::<Vec<_>>().join("\n"),
        "json_object_levels" => "{\"a\":".repeat(10_000),
        "alias_bomb" => {
            let nine = |text: String| vec![text; 9].join(", ");
            let levels = (1..10).map(|level| format!("a{level}: &a{level} [{}]\n", nine(format!("*a{}", level - 1))));
            format!("a0: &a0 [{}]\n{}", nine("x".to_owned()), levels.collect::<String>())
        }
        "alias_text" => format!("a: &a {}\nb: [{}]\n", "x".repeat(100_000), vec!["*a"; 100].join(", ")),
        "nul" => "name: a\0b\n".to_owned(),
        "five_mebibytes" => "x".repeat(5 << 20),
        "many_steps" => {
            let steps = (0..1_001).map(|step| format!("  - {{id: s{step}, sleep: 1s}}\n"));
            format!("{HEAD}steps:\n{}", steps.collect::<String>())
        }
        "nine_blocks" => {
            let open = (0..9).map(|block| format!("[{{id: b{block}, steps: ")).collect::<String>();
            format!("{HEAD}steps: {open}[{{id: one, sleep: 1s}}]{}\n", "}]".repeat(9))
        }
        "deep_expression" => format!("{HEAD}result: \"${{{}1{}}}\"\n{STEPS}", "(".repeat(5_000), ")".repeat(5_000)),
        "long_expression" => format!("{HEAD}result: \"${{{}1}}\"\n{STEPS}", "1 + ".repeat(20_000)),
        _ => panic!("no generator {name}"),
    }
}

fn schema() -> Contract {
    let schema: Json = serde_json::from_str(JSON_SCHEMA).unwrap();
    Contract::compile(&schema).unwrap()
}

#[test]
fn json_schema_accepts_valid_documents_and_normal_forms() {
    let schema = schema();
    for (name, source) in sources() {
        for document in compiled(&name, &source) {
            let form = workflow::value::Payload::parse(&document.normal_form).unwrap();
            assert_eq!(schema.check(&form), Ok(()), "{name}");
        }
    }
    for (name, document) in plain_documents() {
        let document = workflow::value::Payload::parse(&document).unwrap();
        assert_eq!(schema.check(&document), Ok(()), "{name}");
    }
}

/// The JSON Schema rejects the same structural errors as the compiler. Only the compiler finds semantic errors.
#[test]
fn json_schema_rejects_structural_errors() {
    let schema = schema();
    let (mut seen, mut unseen) = (0, 0);
    for row in plain_documents_that_are_refused() {
        let document = workflow::value::Payload::parse(&row.1).unwrap();
        match (schema.check(&document), row.2) {
            (Err(_), true) => seen += 1,
            (Ok(()), false) => unseen += 1,
            (verdict, visible) => panic!("{}: {verdict:?}, visible: {visible}", row.0),
        }
    }
    assert!(seen > 10 && unseen > 3, "{seen} {unseen}");
}

fn plain_documents() -> Vec<(&'static str, String)> {
    let whole = |step: Json| json!({ "name": "a", "version": "1.0.0", "x-owner": 1, "steps": [step] }).to_string();
    vec![
        ("a task", whole(json!({ "id": "a", "task": "t", "timeout": "1h30m", "queue_timeout": 5 }))),
        ("a chosen task", whole(json!({ "id": "a", "task": "${input.t}", "on_failure": "suspend" }))),
        ("a sleep", whole(json!({ "id": "a", "sleep": "${input.ms}", "x-why": "because" }))),
        ("a moment", whole(json!({ "id": "a", "sleep_until": "2027-01-31T08:00:00Z" }))),
        ("an undo", whole(json!({ "id": "a", "task": "t", "compensate": { "task": "u", "always": true } }))),
        ("a next version", whole(json!({ "id": "a", "continue_as_new": { "input": {}, "version": "2.0.0" } }))),
        ("a wait", whole(json!({ "id": "a", "await": { "signal": ["s"], "on_timeout": "continue" } }))),
    ]
}

/// Rows of description, document, and whether the error is structural.
fn plain_documents_that_are_refused() -> Vec<(&'static str, String, bool)> {
    let whole = |step: Json| json!({ "name": "a", "version": "1.0.0", "steps": [step] }).to_string();
    let rows = vec![
        ("no steps", json!({ "name": "a", "version": "1.0.0" }).to_string(), true),
        (
            "a bad name",
            json!({ "name": "A", "version": "1.0.0", "steps": [{"id": "a", "sleep": 1}] }).to_string(),
            true,
        ),
        (
            "a number as version",
            json!({ "name": "a", "version": 1.1, "steps": [{"id": "a", "sleep": 1}] }).to_string(),
            true,
        ),
        (
            "build metadata",
            json!({ "name": "a", "version": "1.0.0+b", "steps": [{"id": "a", "sleep": 1}] }).to_string(),
            true,
        ),
        ("an unknown field", whole(json!({ "id": "a", "sleep": 1, "colour": "red" })), true),
        ("no kind", whole(json!({ "id": "a" })), true),
        ("two kinds", whole(json!({ "id": "a", "sleep": 1, "compute": "1" })), true),
        ("retry on a sleep", whole(json!({ "id": "a", "sleep": 1, "retry": {} })), true),
        ("result on a task", whole(json!({ "id": "a", "task": "orbit.http.request", "result": 1 })), true),
        ("compensate on await", whole(json!({ "id": "a", "await": {"signal": "s"}, "compensate": {} })), true),
        ("a bad duration", whole(json!({ "id": "a", "sleep": "soon" })), true),
        (
            "an undo without action",
            whole(json!({ "id": "a", "task": "orbit.http.request", "compensate": {"input": 1} })),
            true,
        ),
        (
            "an undo with two",
            whole(json!({ "id": "a", "sleep": 1, "compensate": {"task": "t", "workflow": {"name": "c"}} })),
            true,
        ),
        ("a bad rule", whole(json!({ "id": "a", "compute": "1", "on_failure": [{"when": "true"}] })), true),
        ("an empty list of signals", whole(json!({ "id": "a", "await": {"signal": []} })), true),
        ("on_deadline alone", whole(json!({ "id": "a", "task": "orbit.http.request", "on_deadline": "fail" })), true),
        ("no CEL", whole(json!({ "id": "a", "compute": "1 +" })), false),
        ("a bad next version", whole(json!({ "id": "a", "continue_as_new": { "input": {}, "version": "new" } })), true),
        ("an unknown step", whole(json!({ "id": "a", "compute": "steps.b.output" })), false),
        ("an undeclared task", whole(json!({ "id": "a", "task": "t" })), false),
        ("one of Orbit's codes", whole(json!({ "id": "a", "fail": {"code": "TIMEOUT"} })), false),
        ("a cycle", whole(json!({ "id": "a", "sleep": 1, "after": ["a"] })), false),
    ];
    for (what, document, _) in &rows {
        assert!(compile(document, Format::Json).is_err(), "{what}");
    }
    rows
}

#[test]
fn compiler_and_loader_build_the_same_definition_extras() {
    for (field, checks) in [("", false), ("check_formats: false", false), ("check_formats: true", true)] {
        let source = format!("name: w\nversion: 1.0.0\n{field}\nsteps: [{{id: one, compute: '1'}}]");
        let document = workflow::internal::compile_documents(&source, Format::Yaml).unwrap().remove(0);
        let loaded = workflow::internal::LoadedDefinition::from_normal_form(&document.compiled.normal_form).unwrap();
        assert_eq!((document.extras.check_formats, &loaded.extras), (checks, &document.extras));
        #[allow(deprecated)]
        let released = loaded.definition.checks_formats();
        assert_eq!(released, checks);
    }
}

#[test]
fn extras_have_the_next_version_and_the_default_on_failure() {
    let sources = sources();
    for (name, expected) in
        [("next-run", (None, false)), ("next-version", (Some("latest"), false)), ("suspend-by-default", (None, true))]
    {
        let normal_form = compiled(name, &sources[name]).remove(0).normal_form;
        let extras = workflow::internal::LoadedDefinition::from_normal_form(&normal_form).unwrap().extras;
        assert_eq!((extras.next_version.as_deref(), extras.has_default_on_failure), expected, "{name}");
    }
}
