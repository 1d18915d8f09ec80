//! The `version` of `continue_as_new` (L10, L15).

use super::support::{compile, differences, fault, report, shows};

/// Version 1.0.0 continues once as `wanted`. The other versions have the fields in `more`.
fn versions(wanted: &str, more: &str) -> String {
    let result = "result: '${execution.version}'";
    let first = format!(
        "signals: {{s: {{}}}}\n{result}\nsteps:\n- {{id: a, sleep: 1m}}\n\
         - {{id: b, after: [a], when: execution.run == 1, continue_as_new: {{input: {{}}, version: {wanted}}}}}"
    );
    let others = [("a", "1.10.0"), ("a", "1.9.0"), ("a", "2.0.0-rc.1"), ("b", "3.0.0")].map(|(name, version)| {
        format!("\n---\nname: {name}\nversion: {version}\n{more}\n{result}\nsteps: [{{id: a, sleep: 1s}}]")
    });
    first + &others.concat()
}

#[test]
fn all_continue_as_new_steps_need_the_same_version() {
    let steps = |first: &str, second: &str| {
        let step = |id, more| format!("{{id: {id}, when: input.{id}, continue_as_new: {{input: {{}}{more}}}}}");
        format!("steps: [{}, {}]", step("a", first), step("b", second))
    };
    let latest = ", version: latest";
    compile(&steps(latest, latest));
    for (first, second, named) in [(latest, "", "a"), ("", latest, "b"), (latest, ", version: 2.0.0", "a")] {
        let message = fault(&steps(first, second));
        assert!(message.contains(&format!("the same `version`, and `{named}` has `latest`")), "{message}");
    }
}

#[test]
fn next_version_is_a_version_or_latest() {
    for version in ["newest", "2", "1.0.0+build", "'${input.version}'", "null"] {
        let message = fault(&format!("steps: [{{id: a, continue_as_new: {{input: {{}}, version: {version}}}}}]"));
        assert!(message.contains("`latest` is also allowed"), "{message}");
    }
}

#[test]
fn case_resolves_the_next_version_among_its_documents() {
    shows(&versions("latest", ""), "expect: {status: completed, output: 1.10.0}");
    shows(&versions("1.9.0", ""), "expect: {status: completed, output: 1.9.0}");
    let absent = report(&versions("3.0.0", ""), "expect: {status: completed, output: 1.0.0, runs: 2}");
    assert!(absent.passed());
    assert_eq!(absent.notes, ["a 3.0.0 is not among the documents, so the next run stays on 1.0.0"]);
}

#[test]
fn case_fails_if_the_next_version_rejects_the_input_or_a_signal() {
    let case = "signals: [{at: 1s, name: s}], expect: {status: completed}";
    shows(&versions("latest", "signals: {s: {}}"), case);
    for (more, reason) in [
        ("", "`s`"),
        ("signals: {s: {required: [by]}}", "`s`"),
        ("signals: {s: {}}\ninput: {required: [plan]}", "plan"),
    ] {
        let found = differences(&versions("latest", more), case);
        assert!(found.contains("the next run of x") && found.contains(reason), "{found}");
    }
}
