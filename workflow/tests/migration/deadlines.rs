//! Redrives of a step with a deadline that was suspended before it began.

use workflow::command::TimerDue;
use workflow::event::{Recorded, RedriveAction, StepSuspended};
use workflow::internal::Migrate;
use workflow::state::RunStatus;

use super::driver::{Driver, compile, redrive};

const BROKEN: &str = "
name: w
version: 1.0.0
tasks: {t: {version: 1.0.0}}
steps: [{id: a, task: t, input: '${input.n.missing}', on_failure: suspend, deadline: 1m}]";

fn expired(document: &str) -> Driver {
    let mut driver = Driver::start(compile(document));
    driver.now_ms = 60_000;
    driver.apply(TimerDue { timer: "deadline:a" }).unwrap();
    driver
}

fn fix_and_retry(driver: &mut Driver, document: &str) {
    let definition = compile(&document.replacen("1.0.0", "1.0.1", 1).replace(".missing", ""));
    let command = Migrate { definition, drop_compensations: false, redrive: Some(redrive(RedriveAction::Retry, &[])) };
    assert!(driver.migrate(command).unwrap().obstacles.is_empty());
}

fn deadline_ms(driver: &Driver) -> Option<u64> {
    driver.run.state().timers.get("deadline:a").unwrap().fire_at_ms
}

fn assert_completes(mut driver: Driver) {
    assert_eq!(driver.run.state().check(), [""; 0]);
    driver.complete("a");
    assert_eq!(driver.run.state().head.status, RunStatus::Completed);
    driver.replay().unwrap();
}

#[test]
fn running_deadline_is_kept() {
    let mut driver = Driver::start(compile(BROKEN));
    driver.now_ms = 10_000;
    fix_and_retry(&mut driver, BROKEN);
    assert_eq!(deadline_ms(&driver), Some(60_000));
    assert_completes(driver);
}

#[test]
fn expired_deadline_restarts() {
    for document in [BROKEN, &BROKEN.replace("1m", "1m, on_deadline: continue")] {
        let mut driver = expired(document);
        fix_and_retry(&mut driver, document);
        assert_eq!(deadline_ms(&driver), Some(120_000));
        assert_completes(driver);
    }
}

#[test]
fn expired_deadline_that_the_fix_removes_no_longer_applies() {
    let mut driver = expired(BROKEN);
    fix_and_retry(&mut driver, &BROKEN.replace(", deadline: 1m", ""));
    driver.apply(TimerDue { timer: "deadline:a" }).unwrap();
    assert_completes(driver);
}

#[test]
fn history_of_an_earlier_release_replays() {
    let mut driver = expired(BROKEN);
    let error = driver.run.state().closing("a").unwrap().error.clone().unwrap();
    let length = driver.history.len() + 1;
    driver.apply(redrive(RedriveAction::Retry, &[])).unwrap();
    // Before 0.8.0, the expired deadline suspended the step again.
    driver.history.truncate(length);
    let event = StepSuspended { step: "a".into(), error }.into();
    driver.history.push(Recorded { seq: length as u64 + 1, timestamp_ms: driver.now_ms, event });
    driver.replay().unwrap();
}
