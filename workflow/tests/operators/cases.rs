//! Corrections, redeliveries and `orbit explore --operators`, judged by the calls that workers get.

use workflow::case::Checks;
use workflow::internal::working::{parse_cases, run_case};
use workflow::internal::{ExploreOptions, explore};

use super::*;

const HEAD: &str = "name: w\nversion: 1.0.0\nsignals: {ok: {}}\n\
                    tasks: {pay: {version: 1.0.0}, mail: {version: 1.0.0}, refund: {version: 1.0.0}}\n";
const FAILS_ONCE: &str = "[{times: 1, error: {code: DOWN, retryable: false}}, {}]";
const FAILS_TWICE: &str = "[{times: 2, error: {code: DOWN, retryable: false}}, {}]";
const FAILS: &str = "{error: {code: DOWN, retryable: false}}";
const PAY_ALL: &str = "steps: [{id: pay, task: pay, input: {to: '${item}'}, for: {each: input.to, concurrency: 1}}, \
                       {id: mail, after: [pay], task: mail}]";
const TYPO: &str =
    "input: {to: [a, b, typo, d]}, mocks: {pay: {when: input.to == 'typo', error: {code: NO, retryable: false}}}";

fn definitions(body: &str) -> Vec<Arc<LoadedDefinition>> {
    compile(&format!("{HEAD}{body}"))
}

#[track_caller]
fn assert_passes(body: &str, fields: &str) {
    let definitions = definitions(body);
    let cases = parse_cases(&format!("- {{name: it, {fields}}}"), &definitions).unwrap_or_else(|it| panic!("{it}"));
    let report = run_case(&cases[0], &definitions, Checks::Engine);
    assert!(report.passed(), "{body}\n{:#?}", report.differences);
}

fn paid(payees: &[&str]) -> String {
    format!("inputs: {{pay: [{}]}}", payees.iter().map(|it| format!("{{to: {it}}}")).collect::<Vec<_>>().join(", "))
}

#[test]
fn correction_is_refused_after_any_decision_that_would_differ() {
    for (decision, signal) in [
        ("await: {signal: ok, where: payload.cents == input.cents}", ""),
        ("await: {signal: ok, until: last.payload.cents >= input.cents}", ""),
        ("await: {signal: ok, key: '${input.cents}'}", "key: 100, "),
        ("compute: input.cents < 500", ""),
        ("compute: '1', when: input.cents < 500", ""),
        ("steps: [{id: one, compute: '1'}], result: '${input.cents < 500}'", ""),
        ("steps: [{id: review, sleep: 1h}], done_when: input.cents < 500", ""),
        ("task: mail, repeat: {until: iteration * 100 >= input.cents, max: 3}", ""),
        ("compute: 1 / 0, on_failure: [{when: input.cents < 500, then: continue}]", ""),
        ("task: refund, on_failure: [{when: input.cents < 500, then: continue}]", ""),
    ] {
        let body = format!(
            "steps: [{{id: check, {decision}}}, \
             {{id: pay, after: [check], task: pay, input: {{cents: '${{input.cents}}'}}}}]"
        );
        let case = format!(
            "input: {{cents: 100}}, mocks: {{pay: {FAILS_TWICE}, refund: {FAILS}}}, \
             signals: [{{name: ok, {signal}payload: {{cents: 100}}}}]"
        );
        let refused = "expect: {status: failed, inputs: {pay: [{cents: 100}]}}";
        assert_passes(
            &body,
            &format!("{case}, redrive: [{{at: 1s, input: {{cents: 900000}}, refused: NOT_REDRIVABLE}}], {refused}"),
        );
        assert_passes(
            &body,
            &format!(
                "{case}, rerun: [{{at: 1s, from: pay, input: {{cents: 900000}}, refused: INVALID_REQUEST}}], {refused}"
            ),
        );
        assert_passes(
            &body,
            &format!(
                "{case}, rerun: [{{at: 1s, from: pay}}], \
                 redrive: [{{at: 2s, to: x-rerun, input: {{cents: 900000}}, refused: NOT_REDRIVABLE}}], \
                 expect: {{status: failed, calls: {{pay: 2}}}}"
            ),
        );
        let harmless = "redrive: [{at: 1s, input: {cents: 100, note: x}}, {at: 2s}], expect: {status: completed}";
        assert_passes(&body, &format!("{case}, {harmless}"));
    }
}

#[test]
fn correction_lets_a_wait_that_timed_out_take_the_signal_that_it_had_rejected() {
    assert_passes(
        "steps: [{id: check, await: {signal: ok, timeout: 1s, where: payload.cents == input.cents}}]",
        "input: {cents: 10}, signals: [{name: ok, payload: {cents: 100}}], redrive: [{at: 2s, input: {cents: 100}}], \
         expect: {status: completed}",
    );
}

#[test]
fn corrected_list_keeps_the_finished_elements() {
    for (list, rest) in [("c, d", &["c", "d"][..]), ("d", &["d"]), ("c, d, e", &["c", "d", "e"]), ("", &[])] {
        let input = format!("input: {{to: [a, b, {list}]}}");
        let paid = paid(&[&["a", "b", "typo"], rest].concat());
        assert_passes(
            PAY_ALL,
            &format!("{TYPO}, redrive: [{{at: 1s, {input}}}], expect: {{status: completed, {paid}}}"),
        );
        assert_passes(
            PAY_ALL,
            &format!(
                "{TYPO}, rerun: [{{at: 1s, from: mail, {input}}}], expect: {{of: x-rerun, status: completed, {paid}}}"
            ),
        );
    }
}

#[test]
fn corrected_list_may_not_change_move_or_drop_an_element_that_had_an_effect() {
    let expect = format!("expect: {{status: failed, {}}}", paid(&["a", "b", "typo"]));
    for list in ["a, z, c, d", "b, a, c, d", "a"] {
        let input = format!("input: {{to: [{list}]}}");
        assert_passes(PAY_ALL, &format!("{TYPO}, redrive: [{{at: 1s, {input}, refused: NOT_REDRIVABLE}}], {expect}"));
        assert_passes(
            PAY_ALL,
            &format!("{TYPO}, rerun: [{{at: 1s, from: mail, {input}, refused: INVALID_REQUEST}}], {expect}"),
        );
    }
}

#[test]
fn dropped_signal_is_delivered_again_once_unless_its_handler_compensated() {
    let body = |undo: &str| {
        format!(
            "steps: [{{id: open, sleep: 1h}}]\n\
             handlers: {{event: {{ok: [{{id: pay, task: pay{undo}}}, {{id: mail, after: [pay], task: mail}}]}}}}"
        )
    };
    let case = format!("mocks: {{mail: {FAILS_ONCE}}}, signals: [{{name: ok, at: 1s}}]");
    let item = "item: '1/dropped_signal:4'";
    assert_passes(
        &body(""),
        &format!(
            "{case}, redrive: [{{at: 2s, {item}}}, {{at: 3s, {item}, refused: NOT_REDRIVABLE}}], \
             expect: {{status: completed, calls: {{mail: 2}}}}"
        ),
    );
    assert_passes(
        &body(", compensate: {task: refund}"),
        &format!(
            "{case}, redrive: [{{at: 2s, {item}, refused: NOT_REDRIVABLE}}], \
             expect: {{status: completed, calls: {{pay: 1}}}}"
        ),
    );
}

#[test]
fn redrive_without_consent_skips_work_that_a_failure_handler_may_have_undone() {
    let body = "steps: [{id: pay, task: pay}, {id: mail, after: [pay], task: mail}]\n\
                handlers: {failure: [{id: back, task: refund}]}";
    let case = |choice: &str| format!("mocks: {{mail: {FAILS_ONCE}}}, redrive: [{{at: 1s, on_repeat: {choice}}}]");
    assert_passes(body, &format!("{}, expect: {{status: failed, calls: {{mail: 1}}}}", case("skip")));
    assert_passes(body, &format!("{}, expect: {{status: completed, calls: {{mail: 2}}}}", case("run")));
}

#[test]
fn explore_with_operators_finds_a_rerun_that_charges_a_refunded_order() {
    let definitions = definitions(
        "steps: [{id: pay, task: pay, compensate: {task: refund}}, \
         {id: mail, after: [pay], task: mail, retry: {max_attempts: 1}}]",
    );
    let cases = "- {name: it, harmless: [mail], invariants: {once: size(effects.pay) <= 1}}";
    let errors = |operators| {
        let options = ExploreOptions { operators, ..ExploreOptions::default() };
        let found = explore(&definitions, Some(cases), &options, &mut |_| {}).unwrap();
        found.errors().filter(|it| it.test_case.is_some()).map(|it| it.deviations.join(", ")).collect::<Vec<_>>()
    };
    assert_eq!(errors(false), [""; 0]);
    let found = errors(true);
    assert!(found.iter().any(|it| it.contains("an operator reruns from")), "{found:?}");
}

#[test]
fn signal_of_a_wait_is_not_delivered_again_if_that_would_repeat_a_payment() {
    let body = "steps: [{id: round, repeat: {until: iteration >= 2, max: 2}, steps: [{id: order, on_failure: continue, \
                steps: [{id: wait, await: {signal: ok}}, {id: pay, after: [wait], task: pay}, \
                {id: mail, after: [pay], task: mail}]}]}]";
    let redrive = "signals: [{name: ok, at: 1s}], redrive: [{at: 2s, item: '1/dropped_signal:7'";
    let case = |failing: &str, rest: &str| format!("mocks: {{{failing}: {FAILS_ONCE}}}, {redrive}{rest}");
    assert_passes(body, &case("mail", ", refused: NOT_REDRIVABLE}], expect: {status: running, calls: {pay: 1}}"));
    assert_passes(body, &case("pay", "}], expect: {status: completed, calls: {pay: 2, mail: 1}}"));
}

#[test]
fn recovery_without_consent_repeats_no_end_handler_and_drops_no_buffered_signal() {
    let mail = format!("mocks: {{mail: {FAILS}}}");
    for handler in ["exit", "failure"] {
        let body = format!("steps: [{{id: mail, task: mail}}]\nhandlers: {{{handler}: [{{id: fee, task: pay}}]}}");
        for request in ["redrive: [{", "rerun: [{from: mail, "] {
            let expect = "expect: {status: failed, calls: {pay: 1}}";
            assert_passes(&body, &format!("{mail}, {request}at: 1s, on_repeat: skip}}], {expect}"));
        }
    }
    assert_passes(
        "steps: [{id: mail, task: mail}, {id: wait, after: [mail], await: {signal: ok}}]",
        &format!(
            "{mail}, signals: [{{name: ok}}], rerun: [{{at: 1s, from: mail, on_repeat: skip}}], \
             expect: {{status: failed, calls: {{mail: 1}}}}"
        ),
    );
}

#[test]
fn paused_race_takes_failures_and_successes_in_their_order() {
    let nested = |task| format!("steps: [{{id: in_{task}, task: {task}}}]");
    for (pay, mail) in [("task: pay".to_owned(), "task: mail".to_owned()), (nested("pay"), nested("mail"))] {
        let body = format!(
            "steps: [{{id: race, done_when: \"'succeeded' in [steps.a.status, steps.b.status]\", \
             steps: [{{id: a, {pay}}}, {{id: b, {mail}}}]}}]"
        );
        for (failing, other) in [("pay", "mail"), ("mail", "pay")] {
            for (fails_after, status) in [("2s", "failed"), ("4s", "completed")] {
                let failure = format!("{{after: {fails_after}, error: {{code: DOWN, retryable: false}}}}");
                let mocks = format!("mocks: {{{failing}: {failure}, {other}: {{after: 3s}}}}");
                assert_passes(&body, &format!("{mocks}, pause: 1s, resume: 1m, expect: {{status: {status}}}"));
            }
        }
    }
}

/// Follows the deviations that contain these texts, and keeps the inputs of the calls at the end of that path.
#[derive(Debug)]
struct Path {
    texts: [&'static str; 3],
    inputs: Mutex<Vec<String>>,
}

impl Observer for Path {
    fn observe(&self, seen: &Observation<'_>, _: Option<&Observation<'_>>) {
        if seen.timeline.iter().any(|event| event.line.starts_with("WorkflowPaused")) {
            *self.inputs.lock().unwrap() = seen.calls.iter().map(|call| call.input.to_string()).collect();
        }
    }

    fn select(&self, path: &[String], next: &[String]) -> Vec<usize> {
        let is_wanted = |text: &String| self.texts.get(path.len()).is_some_and(|wanted| text.contains(wanted));
        next.iter().position(is_wanted).into_iter().collect()
    }
}

#[test]
fn explore_with_operators_corrects_the_input_while_a_redrive_waits() {
    let definitions = definitions(
        "on_failure: suspend\nsteps: [{id: pay, task: pay, input: '${input.cents}'}, \
         {id: mail, task: mail, input: '${input.cents}'}]",
    );
    let cases = "[{name: first, input: {cents: 1}, expect: {status: completed}}, \
                 {name: second, input: {cents: 2}, expect: {status: completed}}]";
    let path = Arc::new(Path { texts: ["pay fails", "mail fails", "pauses and redrives"], inputs: Mutex::default() });
    let options = ExploreOptions {
        depth: path.texts.len(),
        only: Some("first".to_owned()),
        operators: true,
        observer: Some(path.clone()),
        ..ExploreOptions::default()
    };
    explore(&definitions, Some(cases), &options, &mut |_| {}).unwrap();
    assert_eq!(*path.inputs.lock().unwrap(), ["1", "1", "2", "2"]);
}
