//! The properties about time, read from the histories alone.

use std::collections::{BTreeSet, HashMap};

use workflow::internal::working::Event;
use workflow::internal::{Observation, ObservedRun};
use workflow::key::{self, DEADLINE};
use workflow::state::Status;

use super::bank::Bank;
use super::properties::{Verdict, require};

/// True if a deadline around the unit had passed at this time, although it fired only later.
pub(super) fn is_past_deadline(run: &ObservedRun<'_>, unit: &str, at_ms: u64) -> bool {
    let mut due = HashMap::new();
    let mut has_ended = true;
    run.history.iter().any(|recorded| {
        let fired = match &recorded.event {
            Event::WorkflowStarted(_) | Event::WorkflowRedriven(_) if std::mem::take(&mut has_ended) => {
                due.extend(run.run.definition().timeout_ms.map(|ms| (key::ROOT, recorded.timestamp_ms + ms)));
                None
            }
            Event::TimerStarted(timer) => {
                due.extend(timer.step.strip_prefix(DEADLINE).map(|step| (step, timer.fire_at_ms)));
                None
            }
            Event::TimerFired(timer) => timer.step.strip_prefix(DEADLINE),
            Event::WorkflowTimeoutReached(_) => Some(key::ROOT),
            event => {
                has_ended |= event.is_terminal();
                None
            }
        };
        fired.is_some_and(|scope| key::is_under(unit, scope) && due[scope] < at_ms && at_ms < recorded.timestamp_ms)
    })
}

/// Two runs that get the same inputs in the same order leave the same payments.
pub(super) fn is_neutral(one: &Observation<'_>, other: &Observation<'_>) -> Verdict {
    let has_pause = one.runs.iter().flat_map(|run| run.history).any(|it| matches!(it.event, Event::WorkflowPaused(_)));
    if inputs(one) != inputs(other) {
        return require(has_pause, || "a split decision changes the course of the run".to_owned());
    }
    // After a pause, a failure also rolls back work that would have ended just before it.
    let has_failure = |run: &ObservedRun<'_>| run.run.state().closings.iter().any(|(_, it)| it.reason.is_bad());
    if has_pause && one.runs.iter().any(has_failure) {
        return Ok(());
    }
    let (kept, twin) = (kept_payments(one), kept_payments(other));
    require(kept == twin, || format!("{kept:?} stay, but its twin leaves {twin:?}"))
}

/// For each run, the events that do not follow from earlier ones, without those of compensations and pauses.
fn inputs(seen: &Observation<'_>) -> Vec<Vec<String>> {
    let of_run = |run: &ObservedRun<'_>| {
        let is_input = |event: &&Event| match event {
            _ if event.step().is_some_and(|step| key::is_undo(step)) => false,
            Event::StepSucceeded(it) => run.run.state().unit(&it.step).is_some_and(|it| it.idempotency_key.is_some()),
            Event::StepAttemptFailed(_)
            | Event::StepAttemptUncertain(_)
            | Event::StaleResultIgnored(_)
            | Event::SignalReceived(_)
            | Event::TimerFired(_)
            | Event::CancelRequested(_)
            | Event::WorkflowTimeoutReached(_)
            | Event::WorkflowRedriven(_) => true,
            _ => false,
        };
        run.history.iter().map(|it| &it.event).filter(is_input).map(ToString::to_string).collect()
    };
    seen.runs.iter().map(of_run).collect()
}

/// The payments in force whose success the run has recorded.
fn kept_payments(seen: &Observation<'_>) -> BTreeSet<String> {
    let bank = Bank::after(seen);
    let kept = bank.in_force().filter(|payment| {
        let unit = seen.runs[payment.call.run].run.state().unit(payment.call.unit);
        unit.is_some_and(|unit| unit.status == Status::Succeeded)
    });
    kept.map(|payment| payment.reference.to_owned()).collect()
}
