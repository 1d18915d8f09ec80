//! The effects that a preview reports.

use workflow::command::{Cancel, Command, Pause};
use workflow::event::RedriveAction;
use workflow::internal::preview;

use super::driver::{Driver, compile, redrive, signal};
use super::rules::{ORDER, charging, fix_and_retry};

fn effects(driver: &Driver, command: impl Command) -> Vec<String> {
    let effects = preview(driver.copy(), driver.now_ms, command).unwrap().1.effects;
    effects.iter().map(|effect| format!("{} {}", effect.count, effect.message)).collect()
}

#[test]
fn cancel_lists_compensations_that_wait_for_a_task_in_flight() {
    let mut driver = charging(ORDER);
    driver.dispatch("charge");
    let cancel = |force| Cancel { reason: String::new(), force };
    assert_eq!(
        effects(&driver, cancel(false)),
        [
            "1 cancels `charge`",
            "1 compensates `charge` with task `refund`, because it may have taken effect",
            "3 compensates `reserve` with task `release`",
            "1 ends the execution as cancelled",
        ]
    );
    assert_eq!(effects(&driver, cancel(true)), ["1 ends the execution as cancelled"]);
    let (previewed, before) = (preview(driver.copy(), 0, cancel(false)).unwrap().1, driver.history.len());
    driver.apply(cancel(false)).unwrap();
    assert_eq!(previewed.events, driver.history[before..]);
}

#[test]
fn redrive_and_signal_say_what_follows() {
    let mut driver = charging(ORDER);
    driver.fail("charge", false, false);
    assert_eq!(effects(&driver, signal("note")), ["1 buffers the signal `note`"]);
    assert_eq!(effects(&driver, redrive(RedriveAction::Retry, &[])), ["1 retries `charge`"]);
    assert_eq!(effects(&driver, redrive(RedriveAction::Resolve, &[])), ["1 completes `charge`", "1 sleeps at `rest`"]);
    assert_eq!(effects(&driver, fix_and_retry()), ["1 retries `charge` with a new input and a new idempotency key"]);
}

const SAGA: &str = "
name: saga
version: 1.0.0
tasks: {t: {version: 1.0.0}}
steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: ship, after: [charge], task: t, on_failure: continue, compensate: {task: t, on_failure: suspend}}";
const REFUND: &str = "1 compensates `charge` with task `t`";
const RECALL: &str = "1 waits for the compensation of `ship`, which has begun";

fn cancel() -> Cancel {
    Cancel { reason: String::new(), force: false }
}

/// A run whose `ship` has failed with an unknown outcome.
fn shipment_lost(document: &str) -> Driver {
    let mut driver = Driver::start(compile(document));
    driver.complete("charge");
    driver.fail("ship", false, true);
    driver
}

#[test]
fn cancel_lists_compensations_that_wait_for_an_open_one() {
    let mut driver = shipment_lost(SAGA);
    let expected = |wait| ["1 cancels `ship`", wait, REFUND, "1 ends the execution as cancelled"];
    assert_eq!(effects(&driver, cancel()), expected(RECALL));
    driver.dispatch("compensate:ship");
    assert_eq!(effects(&driver, cancel()), expected(RECALL));
    driver.fail("compensate:ship", false, false);
    assert_eq!(effects(&driver, cancel()), expected("1 waits for a redrive of the compensation of `ship`"));
}

#[test]
fn unrelated_command_does_not_list_what_an_open_compensation_leads_to() {
    let driver = shipment_lost(&SAGA.replace("steps:", "signals: {note: {}}\nsteps:"));
    assert_eq!(effects(&driver, signal("note")), ["1 buffers the signal `note`"]);
}

#[test]
fn redrive_lists_compensations_that_wait_for_another_element() {
    let document = SAGA.replace("on_failure: continue", "for: {each: range(2)}");
    let mut driver = Driver::start(compile(&format!("{document}\n  - {{id: rest, after: [ship], sleep: 1h}}")));
    ["charge", "ship[0]", "ship[1]"].into_iter().for_each(|unit| driver.complete(unit));
    driver.apply(cancel()).unwrap();
    driver.fail("compensate:ship[1]", false, false);
    assert_eq!(
        effects(&driver, redrive(RedriveAction::Resolve, &[])),
        ["1 completes the compensation of `ship`", RECALL, REFUND, "1 ends the execution as cancelled"]
    );
}

#[test]
fn later_compensation_that_cannot_start_is_listed() {
    let broken = "compensate: {task: t, input: '${1 / (input.n - 1)}', on_failure: suspend}}\n  - {id: ship";
    let driver = shipment_lost(&SAGA.replace("compensate: {task: t}}\n  - {id: ship", broken));
    let listed = effects(&driver, cancel());
    assert!(listed.contains(&"1 suspends the compensation of `charge` with EXPRESSION_ERROR".into()), "{listed:?}");
    assert!(!listed.iter().any(|effect| effect.contains("compensates")), "{listed:?}");
}

#[test]
fn redrive_of_a_paused_run_lists_what_follows_the_resume() {
    let mut driver = shipment_lost(&SAGA.replace("continue", "fail"));
    driver.fail("compensate:ship", false, false);
    driver.apply(Pause).unwrap();
    let retry = || redrive(RedriveAction::Retry, &[]);
    assert_eq!(
        effects(&driver, retry()),
        [
            "1 waits for a resume, because the execution is paused",
            "1 retries the compensation of `ship`",
            REFUND,
            "1 fails the execution with DECLINED",
        ]
    );
    let (previewed, before) = (preview(driver.copy(), 0, retry()).unwrap().1, driver.history.len());
    driver.apply(retry()).unwrap();
    assert_eq!(previewed.events, driver.history[before..]);
    assert!(previewed.head.paused);
}

#[test]
fn timeout_that_passed_during_a_pause_fires_before_the_next_task() {
    let steps = "  - {id: wait, after: [charge], await: {signal: go}}\n  - {id: ship, after: [wait],";
    let document = SAGA.replace("  - {id: ship, after: [charge],", steps) + "\ntimeout: 3s\nsignals: {go: {}}";
    let mut driver = Driver::start(compile(&document));
    driver.complete("charge");
    driver.apply(Pause).unwrap();
    let first =
        ["1 buffers the signal `go`", "1 waits for a resume, because the execution is paused", "1 completes `wait`"];
    assert_eq!(effects(&driver, signal("go")), [&first[..], &["1 runs `ship` with task `t`"]].concat());
    driver.now_ms = 3_000;
    let timeout = "1 applies the timeout of the execution, which has passed";
    let rest = [timeout, "1 cancels `ship`", REFUND, "1 ends the execution as timed out"];
    assert_eq!(effects(&driver, signal("go")), [&first[..], &rest].concat());
}

#[test]
fn cancel_lists_the_compensations_of_a_failing_run_that_it_resumes() {
    let mut driver = shipment_lost(&SAGA.replace("continue", "fail"));
    driver.apply(Pause).unwrap();
    assert_eq!(
        effects(&driver, cancel()),
        ["1 resumes the execution", RECALL, REFUND, "1 fails the execution with DECLINED"]
    );
}

#[test]
fn cancel_says_that_a_child_has_compensations_of_its_own() {
    let parent = "{name: parent, version: 1.0.0, steps: [{id: order, workflow: {name: saga, version: 1.0.0}}]}";
    let driver = Driver::start(compile(parent));
    assert_eq!(
        effects(&driver, cancel()),
        [
            "1 waits for the child of `order`, which may run compensations of its own",
            "1 cancels `order`",
            "1 ends the execution as cancelled",
        ]
    );
}
