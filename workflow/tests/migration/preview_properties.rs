//! Compares the preview of a cancel with the cancel itself, at every state of random runs.

use std::cell::Cell;

use workflow::command::{Cancel, DeliveryResult, TimerDue};
use workflow::event::{Event, RedriveAction, TaskError};
use workflow::internal::preview;
use workflow::key::{self, COMPENSATE, GRACE, ROOT};
use workflow::state::{Status, Work};

use super::driver::{Driver, payload, redrive};
use super::properties::{compile, describe, for_random_documents, make_move};

/// Makes one move that a preview assumes: a compensation succeeds, a child is cancelled, or a grace period ends.
/// Returns false if there is none.
fn close_further(driver: &mut Driver) -> bool {
    let state = driver.run.state();
    let awaited = state.units.unresolved().find(|(key, unit)| match unit.status {
        Status::RetryWait => false,
        _ if key::is_undo(key) => true,
        _ => unit.is_in_flight() && matches!(unit.work, Some(Work::Child(_))) && state.outermost_closing(key).is_some(),
    });
    let is_awaited = |name: &str| name.starts_with(GRACE) || key::is_undo(name);
    let timer = state.timers.iter().find(|(name, timer)| timer.fire_at_ms.is_some() && is_awaited(name));
    match (awaited.map(|(key, unit)| (key.clone(), unit.clone())), timer.map(|(name, at)| (name.clone(), at.clone()))) {
        _ if state.is_over() => return false,
        (Some((key, unit)), _) if unit.status == Status::Suspended => {
            driver.apply(redrive(RedriveAction::Resolve, &[&key])).unwrap();
        }
        (Some((key, unit)), _) if unit.is_task() => driver.complete(&key),
        (Some((key, unit)), _) => {
            let cancelled = TaskError::permanent("CHILD_CANCELLED", "");
            let result = if key::is_undo(&key) { Ok(payload()) } else { Err(cancelled) };
            driver.apply(DeliveryResult { unit: &key, attempt: unit.attempt, result }).unwrap();
        }
        (None, Some((name, timer))) => {
            driver.now_ms = driver.now_ms.max(timer.fire_at_ms.unwrap());
            driver.apply(TimerDue { timer: &name }).unwrap();
        }
        (None, None) => return false,
    }
    true
}

#[test]
fn preview_of_a_cancel_lists_every_compensation_and_the_end() {
    let (cancel, compensations) = (|| Cancel { reason: String::new(), force: false }, Cell::new(0));
    for_random_documents(|document, tape| {
        let Some(mut driver) = compile(&document).map(Driver::start) else { return };
        for _ in 0..30 {
            if driver.run.state().is_over() || driver.run.state().closing(ROOT).is_some() {
                break;
            }
            let effects = preview(driver.copy(), driver.now_ms, cancel()).unwrap().1.effects;
            let mut cancelled = driver.fork();
            cancelled.apply(cancel()).unwrap();
            while close_further(&mut cancelled) {}
            let context = || format!("{effects:?}\nafter {}\n{}", driver.history.len(), describe(&cancelled));
            for recorded in &cancelled.history[driver.history.len()..] {
                if let Event::StepScheduled(event) = &recorded.event
                    && let Some(undone) = event.step.strip_prefix(COMPENSATE)
                    && driver.run.state().unit(&event.step).is_none()
                {
                    let step = Some(key::last_segment(undone).id);
                    let is_listed = effects.iter().any(|it| it.kind == "compensate" && it.step.as_deref() == step);
                    assert!(is_listed, "{undone} is missing in {}", context());
                    compensations.set(compensations.get() + 1);
                }
            }
            let ends = effects.iter().any(|effect| effect.kind == "end");
            assert_eq!(ends, cancelled.run.state().is_over(), "{}", context());
            make_move(&mut driver, tape);
        }
    });
    assert!(compensations.get() > 500, "{compensations:?}");
}
