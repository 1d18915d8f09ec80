//! Migrates runs of random documents to random edits of them, at random moments.

use std::cell::Cell;
use std::sync::Arc;

use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed, TestRunner};
use random_documents::{Tape, random};
use serde_json::{Value as Json, json};
use workflow::command::{Cancel, DeliveryResult, Pause, Resume, TimerDue};
use workflow::decide::next_event;
use workflow::definition::Definition;
use workflow::document::{self, Format};
use workflow::event::{Event, RedriveAction};
use workflow::internal::Migrate;
use workflow::key::{Key, ROOT};
use workflow::state::{Execution, Status};

use super::driver::{Driver, payload, redrive, signal};

const MOVES: usize = 60;

pub fn for_random_documents(test: impl Fn(Json, &mut Tape)) {
    let mut config = Config { failure_persistence: None, ..Config::default() };
    if config.rng_seed == RngSeed::Random {
        config.rng_seed = RngSeed::Fixed(1);
    }
    let numbers = |length| proptest::collection::vec(any::<u32>(), length).no_shrink();
    let result = TestRunner::new(config).run(&(numbers(300), numbers(1_500)), |(document, moves)| {
        test(random(&mut Tape::new(document)), &mut Tape::new(moves));
        Ok(())
    });
    assert!(result.is_ok(), "see the panic above");
}

pub fn compile(document: &Json) -> Option<Arc<Definition>> {
    Some(Arc::new(document::compile(&document.to_string(), Format::Json).ok()?.remove(0).definition))
}

/// Answers one thing that the run waits for. Returns false if it waits for nothing.
fn advance(driver: &mut Driver, tape: &mut Tape) -> bool {
    let (state, definition) = (driver.run.state(), driver.run.definition());
    let units = state.units.iter().filter(|(key, unit)| match unit.status {
        Status::Scheduled => !unit.is_task() || state.closing(key).is_none(),
        Status::Dispatched | Status::Suspended => true,
        Status::Open => definition.awaits(key),
        _ => false,
    });
    let timers = state.timers.iter().filter(|(_, timer)| timer.fire_at_ms.is_some());
    let timers = timers.map(|(name, timer)| (name.clone(), timer.fire_at_ms));
    let pending: Vec<(Key, _)> = units.map(|(key, _)| (key.clone(), None)).chain(timers).collect();
    if pending.is_empty() {
        return false;
    }
    let (key, due_ms) = tape.pick(&pending);
    if let Some(due_ms) = due_ms {
        driver.now_ms = driver.now_ms.max(due_ms);
        return driver.apply(TimerDue { timer: &key }).is_ok();
    }
    let unit = driver.unit(&key).clone();
    match unit.status {
        Status::Open => drop(driver.apply(signal(tape.pick(&["go", "stop", "bell"])))),
        Status::Suspended => drop(driver.apply(redrive(tape.pick(RedriveAction::ALL), &[&key]))),
        _ if !unit.is_task() => {
            driver.apply(DeliveryResult { unit: &key, attempt: unit.attempt, result: Ok(payload()) }).unwrap()
        }
        _ if tape.chance(30) => driver.fail(&key, tape.chance(30), tape.chance(30)),
        _ if tape.chance(20) => drop(driver.dispatch(&key)),
        _ => driver.complete(&key),
    }
    true
}

pub fn make_move(driver: &mut Driver, tape: &mut Tape) {
    if driver.run.state().is_over() {
        drop(driver.apply(redrive(RedriveAction::Retry, &[])));
    } else if driver.run.state().head.paused {
        driver.apply(Resume).unwrap();
    } else if tape.chance(3) {
        drop(driver.apply(Pause));
    } else if tape.chance(2) {
        driver.apply(Cancel { reason: String::new(), force: false }).unwrap();
    } else {
        assert!(advance(driver, tape), "the run cannot continue\n{}", describe(driver));
    }
}

pub fn describe(driver: &Driver) -> String {
    let events = driver.history.iter().map(|recorded| recorded.to_json());
    let migrations = driver.migrations.iter().map(|to| format!("after {}: {}", to.seq, to.definition.normal_form));
    migrations.chain(events).collect::<Vec<_>>().join("\n")
}

fn edit_steps(steps: &mut Vec<Json>, tape: &mut Tape, number: usize) {
    let (index, other) = (tape.below(steps.len()), tape.pick(steps)["id"].clone());
    if let Some(inner) = steps[index].get_mut("steps").and_then(Json::as_array_mut).filter(|_| tape.chance(60)) {
        return edit_steps(inner, tape, number);
    }
    let (id, step) = (format!("new{number}"), &mut steps[index]);
    let (field, value) = match tape.below(18) {
        0 => return drop(steps.remove(index)),
        1 => return steps.insert(index, json!({"id": id, "task": "work"})),
        2 => return steps.reverse(),
        3 => return *step = json!({"id": id, "steps": [step.clone()]}),
        4 => return *step = json!({"id": step["id"], "sleep": "1s"}),
        5 => return step["id"] = id.into(),
        6 => ("after", json!([other])),
        7 => ("for", json!({"each": "[1, 2]", "as": id})),
        8 => ("repeat", json!({"until": "iteration == 2"})),
        9 => ("retry", json!({"max_attempts": 2})),
        10 => ("compensate", json!({"task": "undo", "on_failure": "suspend"})),
        11 => ("on_failure", json!(tape.pick(&["suspend", "suspend", "continue"]))),
        12 => ("deadline", json!("5s")),
        13 => ("when", json!("false")),
        14 => return step["compensate"]["input"] = json!({"v": number}),
        _ => return step["input"] = json!({"v": number}),
    };
    if step.as_object_mut().unwrap().remove(field).is_none() {
        step[field] = value;
    }
}

fn edited(document: &Json, tape: &mut Tape, number: usize) -> Json {
    let mut document = document.clone();
    document["version"] = format!("2.0.{number}").into();
    match tape.below(20) {
        0 => drop(document.as_object_mut().unwrap().remove("handlers")),
        1 => document["handlers"]["exit"] = json!([{"id": format!("new{number}"), "task": "work"}]),
        2 => document["tasks"]["work"]["version"] = document["version"].clone(),
        _ => edit_steps(document["steps"].as_array_mut().unwrap(), tape, number),
    }
    document
}

/// Checks that no finished unit runs again, and that a key changes exactly when a redrive records a new input for work
/// that had no effect. Returns the number of such changes.
fn check_history(driver: &Driver) -> usize {
    let (mut state, mut new_keys) = (Execution::default(), 0);
    for recorded in &driver.history {
        if let Event::StepScheduled(event) = &recorded.event
            && let Some(unit) = state.unit(&event.step)
        {
            assert!(!unit.is_resolved(), "{} repeats\n{}", event.step, describe(driver));
            let has_new_key = unit.idempotency_key.as_ref().is_some_and(|key| *key != event.idempotency_key);
            assert_eq!(has_new_key, unit.work.is_some() && event.input.is_some(), "{}", describe(driver));
            assert!(!has_new_key || unit.status == Status::Redriven && !unit.unknown, "{}", describe(driver));
            new_keys += usize::from(has_new_key);
        }
        state.evolve(recorded);
    }
    new_keys
}

#[test]
fn migrated_run_repeats_nothing_keeps_its_keys_continues_and_replays() {
    let [accepted, refused, new_keys] = [0; 3].map(Cell::new);
    for_random_documents(|mut document, tape| {
        let Some(mut driver) = compile(&document).map(Driver::start) else { return };
        for number in 0..MOVES {
            let next = edited(&document, tape, number);
            if let Some(definition) = tape.chance(50).then(|| compile(&next)).flatten() {
                let (before, is_over) = (driver.copy(), driver.run.state().is_over());
                let redrive = (is_over || tape.chance(15)).then(|| redrive(RedriveAction::Retry, &[]));
                let check = driver.migrate(Migrate { definition, drop_compensations: tape.chance(50), redrive });
                if check.is_ok_and(|check| check.obstacles.is_empty()) {
                    (document, driver.run) = (next, if tape.chance(50) { driver.copy() } else { driver.run });
                    accepted.set(accepted.get() + 1);
                } else {
                    assert_eq!(driver.run.definition().hash, before.definition().hash);
                    assert!(driver.run.state() == before.state());
                    refused.set(refused.get() + usize::from(!is_over));
                }
            }
            let (run, events) = (&driver.run, driver.history.len());
            assert_eq!(run.state().check(), [""; 0], "{}", describe(&driver));
            assert_eq!(next_event(run.definition(), run.state(), "x", driver.now_ms), None, "{}", describe(&driver));
            make_move(&mut driver, tape);
            if driver.run.state().is_over() && driver.history.len() == events {
                break;
            }
        }
        driver.replay().unwrap_or_else(|error| panic!("{error:?}\n{}", describe(&driver)));
        new_keys.set(new_keys.get() + check_history(&driver));
    });
    assert!(accepted.get() > 200 && refused.get() > 200 && new_keys.get() > 3, "{accepted:?} {refused:?} {new_keys:?}");
}

#[test]
fn migration_to_an_identical_copy_changes_nothing() {
    for_random_documents(|mut document, tape| {
        let Some(first) = compile(&document) else { return };
        document["version"] = "2.0.0".into();
        let versions = [compile(&document).unwrap(), Arc::clone(&first)];
        let (mut plain, mut migrated) = (Driver::start(Arc::clone(&first)), Driver::start(first));
        for definition in versions.into_iter().cycle().take(MOVES) {
            if !migrated.run.state().is_over() && migrated.run.state().closing(ROOT).is_none() {
                let check = migrated.migrate(Migrate { definition, drop_compensations: false, redrive: None });
                assert_eq!(check, Ok(Default::default()), "{}", describe(&migrated));
            }
            make_move(&mut plain, &mut tape.clone());
            make_move(&mut migrated, tape);
        }
        assert!(plain.history == migrated.history, "{}", describe(&migrated));
    });
}
