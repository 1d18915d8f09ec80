use super::*;
use crate::command::fixture::{TestRun, start, start_run};
use crate::command::migrate::Migrate;
use crate::command::start::StartRun;
use crate::command::{Cancel, Pause, Redrive, Resume, Start};
use crate::document::fixture::{definition, edited};
use crate::event::RedriveAction;
use crate::state::delay::START_TIMER;
use crate::value::Payload;

const ORDER: &str = "
timeout: 1d
steps:
- {id: charge, task: t, input: {amount: '${input.price * 100}'}, compensate: {task: undo}}
- {id: nap, sleep: 1h, after: [charge]}
- {id: ship, task: t, after: [nap]}
result: {parcel: '${steps.ship.output}'}
";
const NONE: [&str; 0] = [];
const CHEAPER: &str = "would now run `charge` with a different input | amount: 500 → 5";

fn completed_order() -> TestRun {
    let mut run = TestRun::start(ORDER);
    run.succeed("charge", "1").fire("nap").succeed("ship", "2");
    run
}

fn lines(run: &TestRun, body: &str) -> Vec<String> {
    let line =
        |found: BacktestDifference| [found.message].into_iter().chain(found.detail).collect::<Vec<_>>().join(" | ");
    backtest(&definition(body), "x", &run.history).unwrap().into_iter().map(line).collect()
}

/// The differences that one edit causes. Without it, there must be none.
fn differences(run: &TestRun, from: &str, to: &str) -> Vec<String> {
    assert_eq!(lines(run, &run.body), NONE);
    lines(run, &edited(&run.body, from, to))
}

#[test]
fn skipped_step_is_reported_with_its_known_consequences() {
    assert_eq!(
        differences(&completed_order(), "id: ship", "id: ship, when: input.price > 9"),
        ["would now skip `ship` | succeeded → skipped", "would now return a different result | parcel: 2 → null"]
    );
    assert_eq!(differences(&completed_order(), "id: ship", "id: ship, when: input.price > 1"), NONE);
}

#[test]
fn unknown_result_has_no_knock_on_effects() {
    let run = completed_order();
    assert_eq!(differences(&run, " * 100", ""), [CHEAPER]);
    let checked = "- {id: check, task: t, input: {a: 1}}\n- {id: charge, after: [check]";
    assert_eq!(differences(&run, "- {id: charge", checked), [r#"would now run `check` | input {"a":1}"#]);
    assert_eq!(
        differences(&run, "ship, task: t", "ship, task: undo"),
        ["would now run `ship` with a different target | task t 1.0.0 → task undo 1.0.0"]
    );
    let mut cancelled = TestRun::start(ORDER);
    cancelled.succeed("charge", "1").handle(Cancel { reason: String::new(), force: false });
    assert_eq!(differences(cancelled.succeed("compensate:charge", "1"), " * 100", ""), [CHEAPER]);
}

#[test]
fn independent_branch_is_tested_beside_an_unknown_result() {
    let mut run = TestRun::start(
        "steps: [{id: a, task: t, input: {v: 1}}, {id: b, task: t}, {id: c, task: t, after: [b], input: {v: 1}}]",
    );
    run.succeed("a", "1").succeed("b", "1").succeed("c", "1");
    let expected = ["a", "c"].map(|id| format!("would now run `{id}` with a different input | v: 1 → 2"));
    assert_eq!(lines(&run, &run.body.replace("v: 1", "v: 2")), expected);
}

#[test]
fn results_move_with_a_changed_sleep() {
    let run = completed_order();
    for time in ["1m", "5h"] {
        let expected = format!("would now wait for a different time at `nap` | 1h → {time}");
        assert_eq!(differences(&run, "1h", time), [expected]);
    }
    let late = differences(&run, "1h", "2d");
    assert!(late[1].starts_with("would now cancel `nap`"), "{late:?}");
    assert!(late[2].starts_with("would now run the compensation of `charge`"), "{late:?}");
}

#[test]
fn open_run_is_tested_up_to_its_last_event() {
    let mut run = TestRun::start(ORDER);
    run.succeed("charge", "1");
    assert_eq!(differences(&run, "ship, task: t", "ship, task: undo"), NONE);
    assert_eq!(differences(&run, "1h", "1s"), ["would now wait for a different time at `nap` | 1h → 1s"]);
    let parallel = TestRun::start("steps: [{id: a, task: t}, {id: b, task: t}]");
    assert_eq!(differences(&parallel, "id: b", "id: b, after: [a]"), ["would not yet have started `b`"]);
}

#[test]
fn time_limits_matter_only_if_they_are_reached() {
    let run = completed_order();
    assert_eq!(differences(&run, "id: ship", "id: ship, timeout: 3s, deadline: 3s"), NONE);
    assert_eq!(differences(&run, "id: ship", "id: ship, timeout: 1s"), ["would now time out at `ship`"]);
    let mut slow = TestRun::start("steps: [{id: a, task: t, deadline: 1m}]");
    slow.dispatch("a");
    assert_eq!(
        differences(slow.fire("deadline:a"), ", deadline: 1m", ""),
        ["would now wait longer for the result of `a`"]
    );
}

#[test]
fn recorded_failures_meet_the_new_rules() {
    let mut run = TestRun::start("steps: [{id: a, task: t, retry: {max_attempts: 2}}]");
    run.fail("a", "BUSY").fire("a").fail("a", "BUSY");
    assert_eq!(differences(&run, "2", "3"), ["would now make another attempt at `a`"]);
    assert_eq!(differences(&run, "2", "1"), ["would now make fewer attempts at `a` | 2 → 1"]);
    assert_eq!(
        differences(&run, "id: a", "id: a, on_failure: continue"),
        [
            "would now continue after a failure of `a` | failed (BUSY) → continued (BUSY)",
            "would now complete | failed (BUSY) → completed"
        ]
    );
}

#[test]
fn dropped_work_is_reported() {
    let mut run = TestRun::start(ORDER);
    run.succeed("charge", "1").fire("nap").fail("ship", "LOST").succeed("compensate:charge", "1");
    assert_eq!(
        differences(&run, ", compensate: {task: undo}", ""),
        ["would no longer run the compensation of `charge`"]
    );
    let mut each = TestRun::start("steps: [{id: e, task: t, for: {each: 'range(3)'}}]");
    each.succeed("e[0]", "1").succeed("e[1]", "1").succeed("e[2]", "1");
    assert_eq!(differences(&each, "3", "1"), ["would no longer run some units of `e` | e[1]"]);
}

#[test]
fn recorded_data_meets_the_new_contracts() {
    let mut run = TestRun::start("signals: {go: {}}\nsteps: [{id: a, task: t}, {id: w, await: {signal: go}}]");
    run.succeed("a", "1").signal("go", "1");
    let refused = differences(&run, "go: {}", "go: {type: string}");
    assert!(refused[0].starts_with("would now refuse the signal `go`"), "{refused:?}");
    assert_eq!(refused[1..], ["would still wait at `w`", "would still be open | completed → running"]);
    let input = differences(&run, "steps:", "input: {type: object, properties: {price: {type: string}}}\nsteps:");
    assert!(input.len() == 1 && input[0].starts_with("would now refuse the input"), "{input:?}");
    let output = differences(&run, "steps:", "tasks: {t: {version: 1.0.0, output: {type: string}}}\nsteps:");
    assert!(output[0].starts_with("would now fail at `a` | succeeded → failed (OUTPUT_CONTRACT"), "{output:?}");
}

#[test]
fn longer_wait_does_not_assume_that_no_signal_comes() {
    let mut run = TestRun::start("signals: {go: {}}\nsteps: [{id: w, await: {signal: go, timeout: 1h}}]");
    assert_eq!(differences(run.fire("w"), "1h", "2h")[1], "would still wait at `w`");
}

#[test]
fn delays_pauses_and_redrives_are_repeated() {
    let body = edited(ORDER, ", compensate: {task: undo}", "");
    let mut run = TestRun::start_with(&body, "x", StartRun { at_ms: Some(9_000), ..start_run() });
    assert_eq!(differences(&run, " * 100", ""), NONE);
    run.fire(START_TIMER).fail("charge", "BUSY");
    run.handle(Redrive { steps: Some(vec!["charge".into()]), action: RedriveAction::Retry, output: None });
    run.succeed("charge", "1").handle(Pause);
    run.now_ms += 7_200_000;
    run.handle(Resume);
    run.fire("nap").fail("ship", "LOST");
    let output = Some(Payload::stored("7"));
    run.handle(Redrive { steps: Some(vec!["ship".into()]), action: RedriveAction::Resolve, output });
    assert_eq!(
        differences(&run, "ship.output", "ship.output + 1"),
        ["would now return a different result | parcel: 7 → 8"]
    );
    let cancel = Some(Cancel { reason: String::new(), force: false });
    assert_eq!(differences(&TestRun::start_with(ORDER, "x", Start { cancel, ..start() }), " * 100", ""), NONE);
}

#[test]
fn decisions_of_later_batches_keep_their_times() {
    let mut run = TestRun::start(
        "steps: [{id: e, for: {each: 'range(400)'}, steps: [{id: a, compute: '1'}]},
           {id: b, task: t, input: {at: '${steps.e.finished_at}'}}]",
    );
    assert_eq!(run.input_of("b"), r#"{"at":1001}"#);
    assert_eq!(
        differences(run.succeed("b", "1"), "'1'", "'2'"),
        ["would now get a different output from `a` | e[0].a: 1 → 2"]
    );
}

#[test]
fn looping_candidate_is_stopped() {
    let endless = "steps: [{id: a, repeat: {until: 'false', max: 10000}, steps: [
        {id: b, repeat: {until: 'iteration > 9000', max: 10000}, steps: [{id: c, sleep: 1s}]}]}]";
    assert!(lines(&completed_order(), endless).contains(&"would now write a far longer history".to_owned()));
}

#[test]
fn values_are_compared_by_content_and_shown_briefly() {
    let same = |before: &str, after: &str| report::is_same(&Payload::stored(before), &Payload::stored(after));
    assert!(same(r#"{"a": 1.0, "b": 2}"#, r#"{"b":2,"a":1}"#));
    assert!(!same("[123456789012345678901234]", "[123456789012345678901235]"));
    let long = differences(&completed_order(), "${input.price * 100}", &"é".repeat(5_000));
    assert!(long[0].ends_with("é…") && long[0].chars().count() < 300, "{long:?}");
}

#[test]
fn incomplete_history_is_untested() {
    let mut history = completed_order().history;
    let reason = |history: &[Recorded]| backtest(&definition(ORDER), "x", history).unwrap_err();
    assert!(reason(&history[1..]).contains("WorkflowCreated"));
    history.remove(3);
    assert!(reason(&history).contains("lacks some"));
}

#[test]
fn early_retry_of_a_revised_call_is_repeated() {
    let (mut run, fixed) = (TestRun::start(ORDER), definition(&edited(ORDER, " * 100", "")));
    let redrive = Some(Redrive { steps: Some(vec!["charge".into()]), action: RedriveAction::Retry, output: None });
    let recovery = redrive.map(crate::command::recovery::Recovery::Redrive);
    run.fail("charge", "BUSY").handle(Migrate { definition: fixed, drop_compensations: false, recovery });
    assert_eq!(lines(&run, ORDER), ["would now run `charge` with a different input | amount: 5 → 500"]);
}

#[test]
fn migrated_run_supplies_the_result_of_its_revised_call() {
    let broken = edited(ORDER, "id: charge", "id: charge, on_failure: suspend");
    let fixed = edited(&broken, " * 100", "");
    let mut run = TestRun::start(&broken);
    let redrive = Some(Redrive { steps: None, action: RedriveAction::Retry, output: None });
    let recovery = redrive.map(crate::command::recovery::Recovery::Redrive);
    run.fail("charge", "LIMIT").handle(Migrate { definition: definition(&fixed), drop_compensations: false, recovery });
    run.succeed("charge", "1").fire("nap").succeed("ship", "2");
    assert_eq!(lines(&run, &fixed), [CHEAPER]);
    let result = "would now return a different result | parcel: 2 → 1";
    assert_eq!(lines(&run, &edited(&fixed, "ship.output", "charge.output")), [CHEAPER, result]);
    assert_eq!(lines(&run, &broken), ["would now run `charge` with a different input | amount: 5 → 500"]);
}
