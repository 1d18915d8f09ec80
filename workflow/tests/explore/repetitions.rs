//! Effects that repeat or stay in compensations, fallbacks, handlers and earlier runs.

use super::*;

const KID: &str = "workflow: {name: kid, version: 1.0.0}";
const UNDONE: &str = "{id: a, task: pay, compensate: {task: undo}}";

fn found(steps: &str, fields: &str) -> Exploration {
    let harmless = if steps.contains("id: m") { "m" } else { "" };
    explored(&document(steps), &case(&format!("harmless: [{harmless}], {fields}")), &depth(2))
}

#[test]
fn second_refund_in_a_compensation_workflow_is_found() {
    let (refund, retry) = ("[{id: r, task: undo}, {id: m, after: [r], task: send}]", "retry: {max_attempts: 2}");
    let fallback = "[{id: r, task: undo, on_failure: continue}, {id: f, when: steps.r.error != null, task: send}]";
    for (policy, child, expected) in [
        (retry, refund, "repeated_effect r"),
        ("", &format!("[{{id: k, {retry}, steps: {refund}}}]"), "repeated_effect r"),
        ("", fallback, "abandoned_effect r"),
        ("", refund, ""),
    ] {
        // Each attempt of the block charges, and rightly refunds.
        let charge = format!("{{id: a, task: pay, compensate: {{{KID}, {policy}}}}}");
        let steps = format!("[{{id: b, {retry}, steps: [{charge}]}}] --- {child}");
        assert_eq!(errors(&found(&steps, "")), expected, "{steps}");
    }
}

#[test]
fn fallback_that_resends_a_confirmed_request_is_found() {
    let again = "{id: b, when: steps.m.output == null, task: pay, input: §, compensate: {task: undo}}";
    for middle in ["task: send, on_failure: continue", "await: {signal: go, timeout: 1d, on_timeout: continue}"] {
        let steps = format!("[{UNDONE}, {{id: m, after: [a], {middle}}}, {again}]");
        for (input, expected) in [("{}", "repeated_effect a"), ("{fee: 1}", "")] {
            let found = found(&steps.replace('§', input), "signals: [{at: 5ms, name: go}]");
            assert_eq!(errors(&found), expected, "{steps}");
        }
    }
}

#[test]
fn regular_charge_after_an_unknown_one_is_no_error() {
    let charge = "{id: a, task: pay, on_failure: continue}";
    for steps in [
        format!("[{charge}, {{id: n, after: [a], when: execution.run < 3, continue_as_new: {{input: {{}}}}}}]"),
        format!("[{{id: k, repeat: {{until: iteration == 2}}, steps: [{charge}]}}]"),
    ] {
        assert_eq!(errors(&found(&steps, "")), "", "{steps}");
    }
}

#[test]
fn effects_that_may_be_intended_are_notes() {
    let handler = format!("[{{id: z, sleep: 1h}}]\nhandlers: {{event: {{go: [{UNDONE}]}}}}");
    let next = |when: &str| format!("{{id: n, after: [m], when: {when}, continue_as_new: {{input: {{}}}}}}");
    let mail = "id: m, after: [a], task: send, timeout: 1m";
    let counted = format!("{{id: a, task: pay, input: '${{execution.run}}'}}, {{{mail}, on_failure: continue}}");
    for (steps, note) in [
        (format!("[{{id: a, task: pay}}, {{{mail}}}]"), "although its execution failed"),
        (handler.clone(), "An event handler that has finished"),
        (handler, "for another signal"),
        (format!("[{UNDONE}, {{{mail}}}, {}]", next("execution.run == 1")), "A run that has continued"),
        (format!("[{counted}, {}]", next("steps.m.error != null")), "with another input"),
        (format!("[{{id: k, {KID}, compensate: {{task: undo}}}}] --- [{UNDONE}, {{{mail}}}]"), "repeats the request"),
    ] {
        let found = found(&steps, "signals: [{at: 5ms, name: go}]");
        assert!(errors(&found).is_empty() && report(&found).contains(note), "{steps}\n{}", report(&found));
    }
}
