//! The deviations of tasks and compensations: failures, and results that arrive at another time.

use std::collections::HashSet;
use std::sync::Arc;

use super::deviation::{Call, Change, Fault};
use super::points::Points;
use crate::case::ancestry::step_name;
use crate::case::ledger::HTTP_TASK;
use crate::case::trace::{Arrival, Dispatch, Rival};
use crate::case::worker::AFTER;
use crate::definition::Kind;
use crate::key;
use crate::state::Unit;

/// A unit with more attempts gets a final unknown outcome at once, which keeps the run short.
const ATTEMPTS_MAX: u32 = 25;
/// A delay in which a branch of tasks with the default duration finishes.
const BRANCH_MS: u64 = 1_000;

impl Points<'_> {
    pub(super) fn add_tasks(&mut self) {
        let (world, mut seen) = (self.world, HashSet::new());
        for dispatch in &world.trace.dispatches {
            let (position, place) = ((dispatch.event, usize::MAX), (dispatch.at, &*dispatch.key));
            if !self.is_ahead(position) || self.deviation_of(dispatch).is_some() || !self.is_varied(place) {
                continue;
            }
            let Some(unit) = world.runs[dispatch.at.0].unit(&dispatch.key) else { continue };
            let is_first = seen.insert(place);
            let mut faults = if is_first { self.failures(dispatch, unit) } else { Vec::new() };
            if dispatch.chosen.answers() && (is_first || dispatch.chosen.outcome.error.is_none()) {
                faults.extend(self.timings(dispatch, unit));
            }
            let (call, step) = (Arc::new(self.call(dispatch)), step_name(&dispatch.key));
            for fault in faults {
                self.add(position, &step, Change::Task(Arc::clone(&call), fault));
            }
        }
    }

    /// The indexes in the path of the deviations that add an outcome to the mock of `task`.
    fn added_outcomes(&self, task: &str) -> impl Iterator<Item = usize> {
        (0..self.path.len())
            .filter(move |at| matches!(&self.path[*at].change, Change::Task(call, _) if call.task == task))
    }

    /// The index in the path of the deviation that answered a dispatch.
    pub(super) fn deviation_of(&self, dispatch: &Dispatch) -> Option<usize> {
        self.added_outcomes(&dispatch.task).nth(dispatch.chosen.rule?)
    }

    fn call(&self, dispatch: &Dispatch) -> Call {
        let run = &self.world.runs[dispatch.at.0].run;
        let has_step = |wanted: fn(&Kind) -> bool| {
            // A function can add any kind of step.
            !run.definition().extras.functions.is_empty()
                || run.definition().steps.iter().any(|step| wanted(&step.kind))
        };
        let mut conditions = vec![format!("unit == '{}'", dispatch.key)];
        let has_starts = self.base.json["starts"].as_array().is_some_and(|starts| starts.len() > 1);
        let has_rerun = self.world.runs.iter().any(|it| it.handover.is_some());
        if has_starts
            || has_rerun
            || self.base.definitions.len() > 1
            || has_step(|kind| matches!(kind, Kind::Workflow { .. }))
        {
            let quoted = serde_json::Value::from(run.execution_id()).to_string().replace('\'', "\\'");
            conditions.push(format!("execution == '{}'", &quoted[1..quoted.len() - 1]));
        }
        if run.state().head.run > 1 || has_step(|kind| matches!(kind, Kind::ContinueAsNew { .. })) {
            conditions.push(format!("run == {}", run.state().head.run));
        }
        if dispatch.attempt > 1 {
            conditions.push(format!("attempt >= {}", dispatch.attempt));
        }
        Call {
            task: dispatch.task.clone(),
            label: self.world.label((dispatch.at, &dispatch.key)),
            compensates: self.world.callers((dispatch.at, &dispatch.key)).any(|(_, key)| key::is_undo(key)),
            when: conditions.join(" && "),
            rule: dispatch.chosen.rule.and_then(|rule| rule.checked_sub(self.added_outcomes(&dispatch.task).count())),
        }
    }

    fn failures(&self, dispatch: &Dispatch, unit: &Unit) -> Vec<Fault> {
        let Some(step) = self.world.step_at((dispatch.at, &dispatch.key)) else { return Vec::new() };
        let undo = step.compensate.as_ref().filter(|_| key::is_undo(&dispatch.key));
        let retry = undo.map_or(&step.retry, |undo| &undo.retry);
        let retryable = retry.as_ref().and_then(|retry| retry.max_attempts).is_none_or(|max| max <= ATTEMPTS_MAX);
        let mut faults = vec![Fault::Fails, Fault::Unknown { retryable }, Fault::LosesWorker, Fault::NeverAnswers];
        faults.extend(unit.queue_timeout_ms.map(Fault::FindsNoWorker));
        if undo.is_none() && dispatch.task != HTTP_TASK {
            faults.extend(self.base.codes.of_step(&step.id).into_iter().map(|code| Fault::FailsWith(code.to_owned())));
        }
        faults
    }

    /// The durations that change the order of the result and something else.
    fn timings(&self, dispatch: &Dispatch, unit: &Unit) -> Vec<Fault> {
        let mut faults = Vec::from_iter(unit.timeout_ms.map(Fault::Exceeds));
        let action = self.arrivals.get(&Arrival::Result(dispatch.at, dispatch.seq));
        let action = action.map(|index| &self.world.trace.actions[*index]);
        let was_overtaken = action.is_none_or(|action| action.first_event > dispatch.event + 1);
        if was_overtaken && dispatch.chosen.outcome.after.is_some_and(|after| after > AFTER) {
            faults.push(Fault::Takes(1));
        }
        let rivals = action.map_or(&[][..], |action| &action.rivals);
        let last_result = rivals.iter().rfind(|(_, rival)| *rival == Rival::Result);
        let branch = last_result.map(|(ms, rival)| (ms.saturating_add(BRANCH_MS - 1), *rival));
        let timers = rivals.iter().filter(|(_, rival)| *rival == Rival::Timer).take(2);
        for (at_ms, _) in rivals.iter().take(2).chain(timers).chain(rivals.last()).copied().chain(branch) {
            let gap_ms = at_ms.saturating_sub(self.world.timeline[dispatch.event].at_ms);
            let fault = match unit.timeout_ms.filter(|ms| gap_ms.saturating_add(1) >= *ms) {
                None => Fault::Takes(gap_ms.saturating_add(1)),
                // The task would time out first. After a wait in the queue, it is running when its rival arrives.
                Some(_) => Fault::Queues(gap_ms.saturating_add(dispatch.chosen.pickup_ms()).saturating_sub(1)),
            };
            if !faults.contains(&fault) {
                faults.push(fault);
            }
        }
        faults
    }
}
