//! Notes about documents, and warnings about test cases. Each names a field that has no effect.

use std::sync::Arc;

use semver::Version;
use workflow::case::Checks;
use workflow::definition::Definition;
use workflow::document::{Format, Registry, registry_warnings};
use workflow::internal::working::{case_warnings, parse_cases, run_case};
use workflow::internal::{CompiledDocument, compile_documents};

const HEAD: &str = "name: a
version: 1.0.0
tasks: {t: {version: 1.0.0}}
workflows: {kid: {version: 1.0.0}}
stable_keys: false
signals: {s: {}}
queries: {q: '1'}
";

fn compile(source: &str) -> CompiledDocument {
    compile_documents(source, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}\n{source}")).remove(0)
}

/// The paths of the notes about a document whose only step has `fields`.
fn noted(fields: &str, rest: &str) -> Vec<String> {
    let document = compile(&format!("{HEAD}steps: [{{id: x, {fields}}}]{rest}"));
    assert!(document.compiled.warnings.is_empty(), "{:?}", document.compiled.warnings);
    document.notes.into_iter().map(|note| note.path).collect()
}

#[test]
fn ineffective_setting_has_a_note_and_its_correction_has_none() {
    let each = "task: t, for: {each: '[true]', as: it}, on_failure: [{when: it, then: continue}]";
    let again = "task: t, repeat: {until: 'true'}, on_failure: [{when: iteration > 1, then: continue}]";
    let block = "steps: [{id: i, task: t}], compensate: {task: t, input: {key: '${idempotency_key}'}}";
    for (fields, path, (from, to)) in [
        ("workflow: {name: kid, version: 2.0.0}", "workflow/version", ("2.0.0", "1.0.0")),
        ("task: t, compensate: {workflow: {name: kid, version: 2.0.0}}", "compensate/workflow/version", ("kid", "b")),
        ("workflow: {name: '${input.kind}', version: 1.0.0}", "workflow/version", (", version: 1.0.0", "")),
        ("await: {signal: s, on_timeout: continue}", "await/on_timeout", ("s,", "s, timeout: 1m,")),
        ("task: t, repeat: {until: 'true', multiplier: 2}", "repeat/multiplier", ("2", "2, delay: 1s")),
        ("task: t, repeat: {until: 'true', max_delay: 1m}", "repeat/max_delay", ("1m", "1m, delay: 1s")),
        ("task: t, retry: {initial_delay: 10m}", "retry/initial_delay", ("10m", "10m, max_delay: 1h")),
        ("task: t, on_failure: [{then: continue}, {then: suspend}]", "on_failure/1", ("[{", "[{when: 'false', ")),
        (each, "on_failure/0/when", ("continue", "suspend")),
        (again, "on_failure/0/when", ("iteration", "input.n")),
        (block, "compensate", ("steps: [{id: i, task: t}]", "task: t")),
    ] {
        assert_eq!(noted(fields, ""), [format!("/steps/0/{path}")], "{fields}");
        assert_eq!(noted(&fields.replace(from, to), ""), [""; 0], "{fields}");
        assert_eq!(noted(fields, " # orbit: allow"), [""; 0], "{fields}");
    }
    let handler = "\nhandlers: {timeout: [{id: alert, task: t}]}";
    assert_eq!(noted("task: t", handler), ["/handlers/timeout"]);
    assert_eq!(noted("task: t", &format!("{handler}\ntimeout: 1h")), [""; 0]);
}

/// A registry in which only version 1.0.0 of a child has a compensation.
struct Children;

impl Registry for Children {
    fn is_served(&self, _: &str, _: &Version) -> bool {
        true
    }

    fn definition(&self, _: &str, version: &Version) -> Option<Arc<Definition>> {
        let undo = if version.major == 1 { ", compensate: {task: t}" } else { "" };
        Some(Arc::new(compile(&format!("{HEAD}steps: [{{id: x, task: t{undo}}}]")).compiled.definition))
    }
}

#[test]
fn warning_about_a_child_needs_compensations_in_the_pinned_and_in_the_written_version() {
    let warnings = |(pinned, written)| {
        let head = HEAD.replace("kid: {version: 1.0.0}", &format!("kid: {{version: {pinned}}}"));
        let parent = compile(&format!("{head}steps: [{{id: x, workflow: {{name: kid, version: {written}}}}}]"));
        registry_warnings(&parent.compiled.definition, &Children)
    };
    assert!(warnings(("1.0.0", "1.1.0"))[0].message.contains("kid 1.0.0"));
    assert!([("2.0.0", "1.0.0"), ("1.0.0", "2.0.0")].map(warnings).iter().all(Vec::is_empty));
}

#[test]
fn ignored_fields_of_a_case_cause_warnings() {
    let steps = "steps: [{id: x, task: t, on_failure: suspend}, {id: w, await: {signal: s}}]";
    let definitions = [compile(&format!("{HEAD}{steps}")).into_definition()];
    let warnings = |fields: &str, expect: &str| {
        let source = format!("- {{name: it, {fields}, expect: {{status: running, {expect}}}}}");
        let cases = parse_cases(&source, &definitions).unwrap_or_else(|faults| panic!("{faults}\n{source}"));
        let report = run_case(&cases[0], &definitions, Checks::Expectations);
        assert!(report.passed(), "{source}: {:?}", report.differences);
        case_warnings(&cases[0], &report)
    };
    for (fields, part) in [
        ("until: 1m, queries: [{at: 2m, name: q, value: wrong}]", "query q at 2m comes after `until`"),
        ("input: {n: 1}, starts: [{id: x}]", "`input` has no effect"),
        ("workflow: a, starts: [{id: x}]", "`workflow` does not apply"),
        ("mocks: {t: {error: {code: E}}}, redrive: [{at: 1m, steps: [x], output: 5}]", "without `action: resolve`"),
        ("mocks: {t: {output: 1, error: {code: E}}}", "`output` has no effect with `error`"),
        ("mocks: {t: {never: true, after: 1s}}", "`after` has no effect with `never`"),
        ("mocks: {t: {silent: true, output: 1}}", "`output` has no effect with `silent`"),
        ("mocks: {t: {lost: 1s, sent: 2}}", "`sent` has no effect with `lost`"),
        ("mocks: {t: {reason: node_lost}}", "`reason` has no effect"),
        ("mocks: {t: {again: 1s}}", "`again` has no effect"),
        ("mocks: {t: {error: {code: TIMEOUT, retryable: false}}}", "`retryable` has no effect"),
    ] {
        let found = warnings(fields, "");
        assert!(matches!(&found[..], [warning] if warning.contains(part)), "{fields}: {found:?}");
    }
    assert!(warnings("until: 1m", "of_lines: x.typo, excludes: [StepScheduled]")[0].contains("no execution x.typo"));
    let effective = "until: 1m, queries: [{at: 1m, name: q, value: 1}], mocks: {t: {lost: 1s, after: 2s, output: 1}}";
    assert_eq!(warnings(effective, "of_lines: x"), [""; 0]);
}
