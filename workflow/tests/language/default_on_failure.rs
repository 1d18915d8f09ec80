//! The top-level `on_failure: suspend` (L5).

use super::support::{compile, fault, shows};

const HEAD: &str = "tasks: {t: {version: 1.0.0}}\nsignals: {s: {}}";
const MOCKS: &str = "mocks: {t: {error: {code: DOWN}}}";

fn document(default: &str, steps: &str) -> String {
    format!("on_failure: {default}\n{HEAD}\nsteps: {steps}")
}

#[test]
fn failure_suspends_once_where_it_arises_and_an_operator_can_fail_it() {
    for (step, suspended) in [
        ("task: t, retry: {max_attempts: 2}", "a DOWN"),
        ("task: t, input: {n: '${input.n + 1}'}", "a EXPRESSION_ERROR"),
        ("task: t, for: {each: '[1]'}", "a[0] DOWN"),
        ("task: t, for: {each: input.list}", "a EXPRESSION_ERROR"),
        ("task: t, for: {each: '[1]'}, repeat: {until: 'true'}", "a[0]#1 DOWN"),
        ("task: t, deadline: 1m", "a DOWN"),
        ("for: {each: '[1]'}, steps: [{id: b, steps: [{id: c, compute: 1 / 0}]}]", "a[0].b.c EXPRESSION_ERROR"),
        ("when: input.flag, steps: [{id: b, task: t}]", "a EXPRESSION_ERROR"),
        ("when: input.flag, fail: {code: REFUSED}", "a EXPRESSION_ERROR"),
        ("await: {signal: s, timeout: '${input.n + 1}'}", "a EXPRESSION_ERROR"),
        ("continue_as_new: {input: {n: '${input.n + 1}'}}", "a EXPRESSION_ERROR"),
    ] {
        let expect = format!("status: failed, includes: ['StepSuspended {suspended}'], count: {{StepSuspended: 1}}");
        let case = format!("{MOCKS}, redrive: [{{at: 1h, action: fail}}], expect: {{{expect}}}");
        shows(&document("suspend", &format!("[{{id: a, {step}}}]")), &case);
    }
}

/// Asserts that something fails in these steps, and that the default changes no event.
fn assert_unaffected(steps: &str, status: &str) {
    let case = format!("{MOCKS}, signals: [{{at: 1m, name: s}}], expect: {{status: {status}}}");
    let lines = shows(&document("suspend", steps), &case);
    assert!(lines.iter().any(|(_, line)| line.contains("Failed")), "{steps}");
    assert_eq!(lines, shows(&document("fail", steps), &case), "{steps}");
}

#[test]
fn default_does_not_override_deliberate_handling() {
    for (step, status) in [
        ("task: t, on_failure: fail", "failed"),
        ("task: t, on_failure: continue", "completed"),
        ("task: t, on_failure: [{when: 'false', then: continue}]", "failed"),
        ("task: t, for: {each: '[1, 2]', max_failures: 1}", "failed"),
        ("for: {each: '[1]', max_failures: all}, steps: [{id: b, task: t}]", "completed"),
        ("retry: {max_attempts: 2}, steps: [{id: b, task: t}]", "failed"),
        ("on_failure: continue, steps: [{id: b, steps: [{id: c, task: t}]}]", "completed"),
        ("on_failure: fail, steps: [{id: b, task: t}]", "failed"),
        ("steps: [{id: b, fail: {code: REFUSED}}]", "failed"),
        ("await: {signal: s, timeout: 1s}", "failed"),
        ("await: {signal: s}, deadline: 1s", "failed"),
        ("repeat: {until: 'false', max: 2}, steps: [{id: b, compute: '1'}]", "failed"),
    ] {
        assert_unaffected(&format!("[{{id: a, {step}}}]"), status);
    }
}

#[test]
fn default_does_not_cover_closing_expressions_handlers_or_compensations() {
    for (steps, status) in [
        ("[{id: a, compute: '1'}]\nresult: '${1 / 0}'", "failed"),
        ("[{id: a, steps: [{id: b, compute: '1'}], result: '${1 / 0}'}]", "failed"),
        ("[{id: a, steps: [{id: b, compute: '1'}], done_when: input.flag}]", "failed"),
        ("[{id: a, steps: [{id: b, compute: '1'}], repeat: {until: input.flag}}]", "failed"),
        ("[{id: a, steps: [{id: b, compute: '1'}], compensate: {task: t, always: true}}]", "completed"),
        ("[{id: a, sleep: 1h}]\nhandlers: {exit: [{id: b, task: t}], event: {s: [{id: c, task: t}]}}", "completed"),
    ] {
        assert_unaffected(steps, status);
    }
}

#[test]
fn only_suspend_is_stored_and_needs_ir_version_3() {
    let steps = "steps: [{id: a, sleep: 1s, on_failure: fail}]";
    assert_eq!(compile(&format!("on_failure: fail\n{steps}")).hash, compile("steps: [{id: a, sleep: 1s}]").hash);
    assert!(compile(&format!("on_failure: suspend\n{steps}")).normal_form.contains("orbit-ir/3"));
    assert!(fault(&format!("on_failure: continue\n{steps}")).contains("fail or suspend expected"));
}

#[test]
fn document_cannot_imitate_the_default() {
    let marked = compile("on_failure: suspend\nsteps: [{id: a, sleep: 1s}]").definition;
    let marker = marked.steps[0].on_failure[0].when.as_ref().unwrap().text();
    let message = fault(&format!("steps: [{{id: a, sleep: 1s, on_failure: [{{when: '{marker}', then: fail}}]}}]"));
    assert!(message.contains("DEFAULT"), "{message}");
}
