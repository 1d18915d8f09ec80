//! One example for each migration rule.

use workflow::command::{Cancel, Heartbeat, Pause, TimerDue};
use workflow::event::RedriveAction::{Fail, Resolve, Retry};
use workflow::internal::{Migrate, check_next_run, check_next_version};
use workflow::state::{RunStatus, Status};

use super::driver::{Driver, compile, payload, redrive, signal};

pub const ORDER: &str = r#"
name: order
version: 1.0.0
input: {type: object, properties: {n: {type: integer}}}
signals: {note: {}}
tasks: {hold: {version: 1.0.0}, release: {version: 1.0.0}, pay: {version: 1.0.0}, refund: {version: 1.0.0}}
steps:
  - {id: prepare, steps: [{id: count, compute: "3"}]}
  - {id: reserve, for: {each: "range(3)"}, task: hold, compensate: {task: release}}
  - id: charge
    after: [reserve]
    task: pay
    input: {cents: "${input.n * 100}"}
    on_failure: suspend
    compensate: {task: refund, input: {all: true}, on_failure: suspend}
  - {id: rest, after: [charge], sleep: 1h}
  - {id: again, after: [rest], continue_as_new: {input: {n: "${size(steps.reserve.output)}"}}}
"#;

/// A run whose `charge` is scheduled.
pub fn charging(document: &str) -> Driver {
    let mut driver = Driver::start(compile(document));
    (0..3).for_each(|index| driver.complete(&format!("reserve[{index}]")));
    driver
}

pub fn edit(from: &str, to: &str) -> Migrate {
    assert!(ORDER.contains(from), "{from}");
    let definition = compile(&ORDER.replacen("1.0.0", "2.0.0", 1).replace(from, to));
    Migrate { definition, drop_compensations: false, redrive: None }
}

pub fn fix_and_retry() -> Migrate {
    Migrate { redrive: Some(redrive(Retry, &[])), ..edit(" * 100", "") }
}

fn obstacles(driver: &mut Driver, command: Migrate) -> String {
    let obstacles = driver.migrate(command).unwrap().obstacles;
    obstacles.into_iter().map(|finding| finding.message).collect::<Vec<_>>().join("; ")
}

#[test]
fn incompatible_edit_is_refused_with_its_step_and_reason() {
    let mut driver = charging(ORDER);
    driver.apply(signal("note")).unwrap();
    for (from, to, expected) in [
        ("name: order", "name: other", "another workflow"),
        ("charge", "bill", "`charge` has started, but is removed or renamed"),
        ("compute: \"3\"", "sleep: 1s", "`count` has started, but changes its kind"),
        ("{id: count, compute: \"3\"}", "{id: b, steps: [{id: count, compute: \"3\"}]}", "moves to another block"),
        ("for: {each: \"range(3)\"}, ", "", "`reserve` has started, but gains or loses `for`"),
        ("task: hold", "task: hold, repeat: {until: \"true\"}", "gains or loses `repeat`"),
        ("id: prepare", "id: prepare, retry: {max_attempts: 2}", "gains or loses `retry`"),
        ("id: prepare", "id: prepare, after: [charge]", "`prepare` has started, but would wait for `charge`"),
        ("[{id: count", "[{id: late, sleep: 1s}, {id: count", "`late` is added to a block that has finished"),
        ("pay: {version: 1.0.0}", "pay: {version: 2.0.0}", "`charge` is open under contract pay 1.0.0"),
        ("task: pay", "task: pay\n    deadline: ${input.n}", "can only gain a `deadline` that is a constant"),
        ("task: pay", "task: hold", "`charge` is open under contract pay 1.0.0"),
        ("hold: {", "hold: {output: {type: string}, ", "`reserve` has an output that does not match"),
        ("type: integer", "type: integer, minimum: 2", "the input does not match the new contract at /n"),
        ("properties: {", "properties: {m: {default: 1}, ", "the input lacks a property that has a default"),
        ("note: {}", "other: {}", "a signal `note` is buffered"),
        ("note: {}", "note: {type: string}", "a buffered signal `note` does not match"),
        (", compensate: {task: release}", "", "`reserve` has started and loses its compensation"),
    ] {
        let found = obstacles(&mut driver, edit(from, to));
        assert!(found.contains(expected), "{to}: {found}");
        assert_eq!(driver.run.definition().version.to_string(), "1.0.0");
    }
    let allowed = Migrate { drop_compensations: true, ..edit(", compensate: {task: release}", "") };
    assert_eq!(obstacles(&mut driver, allowed), "");
}

#[test]
fn open_work_keeps_its_input_and_due_time_with_a_warning() {
    let mut driver = charging(ORDER);
    let warning = |driver: &mut Driver, command| driver.migrate(command).unwrap().warnings.pop_last().unwrap().message;
    assert!(warning(&mut driver, edit(" * 100", "")).starts_with("`charge` is open and keeps its recorded input"));
    assert_eq!(driver.unit("charge").input.as_ref().unwrap().as_str(), r#"{"cents":100}"#);
    driver.complete("charge");
    assert!(warning(&mut driver, edit("1h", "2h")).starts_with("`rest` has started and keeps"));
    assert_eq!(driver.run.state().timers.get("rest").unwrap().fire_at_ms, Some(3_600_000));
}

#[test]
fn redrive_uses_a_new_key_only_for_a_new_input() {
    for (expression, input, keeps_key) in [("", r#"{"cents":1}"#, false), (" * 10 * 10", r#"{"cents":100}"#, true)] {
        let mut driver = charging(ORDER);
        driver.fail("charge", false, false);
        let key = driver.unit("charge").idempotency_key.clone();
        assert_eq!(obstacles(&mut driver, edit(" * 100", expression)), "");
        driver.run = driver.copy().with_key_seed(Some(7));
        driver.apply(redrive(Retry, &[])).unwrap();
        assert_eq!(driver.unit("charge").input.as_ref().unwrap().as_str(), input);
        assert_eq!(driver.unit("charge").idempotency_key == key, keeps_key);
        driver.replay().unwrap();
        driver.migrations.clear();
        assert_eq!(driver.replay().is_ok(), keeps_key);
    }
}

#[test]
fn new_input_is_refused_while_the_outcome_is_unknown() {
    let mut driver = charging(ORDER);
    driver.fail("charge", false, true);
    assert!(obstacles(&mut driver, fix_and_retry()).starts_with("`charge` may have taken effect"));
    assert_eq!(driver.run.definition().version.to_string(), "1.0.0");
    assert_eq!(obstacles(&mut driver, edit(" * 100", "")), "");
    assert!(driver.apply(redrive(Retry, &[])).is_err());
    driver.apply(redrive(Resolve, &[])).unwrap();
    assert_eq!(driver.unit("rest").status, Status::Waiting);
}

#[test]
fn failed_run_migrates_only_with_a_redrive() {
    let mut driver = charging(&ORDER.replace(", compensate: {task: release}", ""));
    let resolve = Migrate { redrive: Some(redrive(Resolve, &[])), ..edit(" * 100", "") };
    assert!(driver.migrate(resolve).is_err(), "nothing has failed yet");
    assert_eq!(driver.run.definition().version.to_string(), "1.0.0");
    driver.fail("charge", false, false);
    driver.apply(redrive(Fail, &[])).unwrap();
    assert!(obstacles(&mut driver, edit(" * 100", "")).contains("redrive it with the version"));
    assert_eq!(obstacles(&mut driver, fix_and_retry()), "");
    assert_eq!(driver.unit("charge").input.as_ref().unwrap().as_str(), r#"{"cents":1}"#);
    driver.replay().unwrap();
}

#[test]
fn ending_run_migrates_only_while_a_compensation_is_suspended() {
    let mut driver = charging(ORDER);
    driver.complete("charge");
    driver.apply(Cancel { reason: String::new(), force: false }).unwrap();
    assert_eq!(obstacles(&mut driver, edit("all: true", "all: 1")), "the run is already ending");
    driver.fail("compensate:charge", false, false);
    let dropped = Migrate { drop_compensations: true, ..edit(", compensate: {task: release}", "") };
    assert!(obstacles(&mut driver, dropped).contains("`reserve` is being compensated"));
    let fixed = Migrate { redrive: Some(redrive(Retry, &[])), ..edit("all: true", "all: 1") };
    assert_eq!(obstacles(&mut driver, fixed), "");
    assert_eq!(driver.unit("compensate:charge").input.as_ref().unwrap().as_str(), r#"{"all":1}"#);
    driver.replay().unwrap();
}

#[test]
fn next_run_accepts_any_steps_but_needs_a_fitting_input_and_signals() {
    let mut driver = charging(ORDER);
    driver.complete("charge");
    driver.apply(signal("note")).unwrap();
    assert!(check_next_version(&driver.run, &edit("charge", "bill").definition).obstacles.is_empty());
    driver.now_ms = 3_600_000;
    driver.apply(TimerDue { timer: "rest" }).unwrap();
    assert_eq!(driver.run.state().head.status, RunStatus::Continued);
    let check = |from, to| check_next_run(&driver.run, &edit(from, to).definition);
    assert_eq!(check("properties: {", "properties: {m: {default: 1}, "), Ok(()));
    assert!(check("type: integer", "type: integer, maximum: 2").unwrap_err().contains("/n"));
    assert!(check("note: {}", "other: {}").unwrap_err().contains("`note`"));
}

#[test]
fn retry_now_uses_the_fixed_input_without_the_old_checkpoint() {
    let mut driver = charging(ORDER);
    let token = driver.dispatch("charge");
    driver.apply(Heartbeat { token: &token, details: Some(payload()) }).unwrap();
    driver.fail("charge", true, false);
    assert!(driver.run.last_heartbeat("charge").is_some());
    assert_eq!(
        obstacles(&mut driver, Migrate { redrive: Some(redrive(Retry, &["charge"])), ..edit(" * 100", "") }),
        ""
    );
    assert_eq!(driver.unit("charge").input.as_ref().unwrap().as_str(), r#"{"cents":1}"#);
    assert_eq!(driver.run.last_heartbeat("charge"), None);
    driver.replay().unwrap();
}

#[test]
fn redrive_during_a_pause_does_not_hide_an_unknown_outcome() {
    let mut driver = charging(ORDER);
    driver.fail("charge", false, true);
    driver.apply(Pause).unwrap();
    driver.apply(redrive(Retry, &[])).unwrap();
    assert!(obstacles(&mut driver, edit(" * 100", "")).starts_with("`charge` may have taken effect"));
}

fn waiting(schema: &str, step: &str) -> Migrate {
    let steps = format!("[{{id: ask, {step}}}, {{id: rest, sleep: '${{steps.ask.output.n}}'}}]");
    let definition = compile(&format!("{{name: w, version: 1.0.0, signals: {{go: {schema}}}, steps: {steps}}}"));
    Migrate { definition, drop_compensations: false, redrive: None }
}

#[test]
fn removed_timeout_no_longer_applies_and_a_consumed_signal_must_fit() {
    let mut driver = Driver::start(waiting("{}", "await: {signal: go, timeout: 1s, on_timeout: continue}").definition);
    assert_eq!(obstacles(&mut driver, waiting("{}", "await: {signal: go}")), "");
    driver.now_ms = 1_000;
    driver.apply(TimerDue { timer: "ask" }).unwrap();
    assert_eq!(driver.unit("ask").status, Status::Open);
    driver.apply(signal("go")).unwrap();
    let stricter = waiting("{type: object, required: [m]}", "await: {signal: go}");
    assert!(obstacles(&mut driver, stricter).starts_with("`ask` has consumed a signal `go` that does not match"));
}

#[test]
fn bad_deadline_suspends_once_and_waits_for_its_fix() {
    let broken = waiting("{}", "await: {signal: go}, deadline: '${input.missing}', on_failure: suspend");
    let mut driver = Driver::start(broken.definition);
    assert_eq!((driver.unit("ask").status, driver.history.len()), (Status::Suspended, 3));
    let fixed = Migrate { redrive: Some(redrive(Retry, &[])), ..waiting("{}", "await: {signal: go}, deadline: 1s") };
    assert_eq!(obstacles(&mut driver, fixed), "");
    assert_eq!(driver.unit("ask").status, Status::Open);
}
