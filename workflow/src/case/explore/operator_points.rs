//! The deviations that an operator causes. Where a request would need consent, the operator does not give it.

use serde_json::{Value as Json, json};

use super::deviation::{Change, Requests};
use super::points::Points;
use crate::case::ancestry::step_name;
use crate::case::duration;
use crate::case::simulated_run::RunIndex;
use crate::event::RedriveAction;
use crate::event::working::Event;
use crate::key::{self, DEADLINE, ROOT};
use crate::state::Status;

/// The length of a short pause, ms. Tasks of the default duration finish within it.
const PAUSE_MS: u64 = 1_000;

/// An event after which an operator acts.
#[derive(Clone, Copy)]
struct Point<'r> {
    /// Its index in the timeline.
    index: usize,
    /// The number of events up to the end of its command.
    end: usize,
    at: RunIndex,
    unit: &'r str,
}

impl<'r> Points<'r> {
    /// Without `operators`, only suspended steps are redriven.
    pub(super) fn add_operators(&mut self) {
        for action in 0..self.world.trace.actions.len() {
            let events = self.events_of(action);
            for index in events.clone().filter(|_| self.is_ahead((events.end, 0))).collect::<Vec<_>>() {
                let (at, event) = self.event(index);
                let point = Point { index, end: events.end, at, unit: event.step().map_or(ROOT, |step| step) };
                let is_suspension = matches!(event, Event::StepSuspended(_));
                if !(is_suspension || self.base.operators) || !self.is_varied((at, point.unit)) {
                    continue;
                }
                match event {
                    Event::StepSuspended(_) => self.add_redrives_of_unit(point),
                    Event::StepDispatched(_) => self.add_interruptions(point),
                    Event::HandlerFinished(_) | Event::StepFailed(_) | Event::RetryScheduled(_) => {
                        self.add_redeliveries(point);
                    }
                    Event::WorkflowContinuedAsNew(_) => {}
                    end if end.is_terminal() => self.add_recoveries(point, end),
                    _ => {}
                }
            }
        }
    }

    fn add_redrives_of_unit(&mut self, point: Point<'r>) {
        for action in [RedriveAction::Retry, RedriveAction::Fail] {
            let request = json!({"steps": [point.unit], "action": action});
            let description = format!("an operator redrives {} with {}", point.unit, action.as_str());
            self.add_request(point, "redrive", request, description, action == RedriveAction::Retry);
        }
        self.add_corrections(point);
        self.add_paused_corrections(point);
    }

    /// Corrects the input in a paused run, while the redrives of the other suspended units wait for the resume.
    fn add_paused_corrections(&mut self, point: Point<'r>) {
        let others = self.suspended_before(point);
        for input in self.other_inputs(point.at).filter(|_| !others.is_empty()) {
            let list = vec![
                ("pause", json!({})),
                ("redrive", json!({"at": duration(1), "steps": others})),
                ("redrive", json!({"at": duration(2), "steps": [point.unit], "input": input})),
                ("resume", json!({"at": duration(PAUSE_MS)})),
            ];
            let description =
                format!("an operator pauses and redrives {}, then corrects the input to {input}", others.join(", "));
            self.add_requests(point, list, description, true);
        }
    }

    /// The units of the point's run that were suspended earlier, and still are.
    fn suspended_before(&self, point: Point<'r>) -> Vec<&'r str> {
        let mut suspended = Vec::new();
        for (_, event) in (0..point.index).map(|index| self.event(index)).filter(|(at, _)| *at == point.at) {
            let Some(unit) = event.step().map(|step| &**step) else { continue };
            suspended.retain(|other| *other != unit);
            suspended.extend(matches!(event, Event::StepSuspended(_)).then_some(unit));
        }
        suspended
    }

    fn add_interruptions(&mut self, point: Point<'r>) {
        let unit = point.unit;
        for action in [RedriveAction::Retry, RedriveAction::Fail] {
            let request = json!({"steps": [unit], "action": action, "end_attempt": true});
            let description = format!("an operator ends the attempt of {unit} with {}", action.as_str());
            self.add_request(point, "redrive", request, description, false);
        }
        let top = Point { at: self.world.top_run(point.at), ..point };
        self.add_request(
            top,
            "cancel",
            json!({"force": true}),
            format!("a forced cancel arrives while {unit} runs"),
            false,
        );
        self.add_pause(top, PAUSE_MS, format!("an operator pauses while {unit} runs"));
        if let Some(ms) = self.time_to_last_deadline(top).filter(|ms| *ms > PAUSE_MS) {
            let description = format!("a pause outlasts the deadlines, from when {unit} runs");
            self.add_pause(top, ms.saturating_add(PAUSE_MS), description);
        }
        for version in self.other_versions(top.at) {
            let description = format!("an operator migrates to {version} while {unit} runs");
            self.add_request(top, "migrate", json!({"version": version}), description, false);
        }
    }

    /// The time until the run's timeout and all deadlines that it starts have passed, ms.
    fn time_to_last_deadline(&self, point: Point<'r>) -> Option<u64> {
        let simulated = &self.world.runs[point.at.0];
        let deadlines = simulated.history.iter().filter_map(|recorded| match &recorded.event {
            Event::TimerStarted(timer) if timer.step.starts_with(DEADLINE) => Some(timer.fire_at_ms),
            _ => None,
        });
        let last_ms = deadlines.chain(simulated.run.state().head.timeout_at_ms).max()?;
        last_ms.checked_sub(self.world.timeline[point.index].at_ms)
    }

    /// Redelivers the signals that were dropped when the unit of this event ended.
    fn add_redeliveries(&mut self, point: Point<'r>) {
        let simulated = &self.world.runs[point.at.0];
        if !simulated.is_marked || simulated.run.definition().signals.is_empty() {
            return;
        }
        let ledger = self.world.ledger(point.at);
        for item in ledger.items.iter().filter(|item| item.signal.is_some() && key::unit_of(&item.scope) == point.unit)
        {
            let description = format!("an operator delivers the signal of {} again", item.unit);
            let request = json!({"item": item.id(simulated.run.state().head.run)});
            self.add_request(point, "redrive", request, description, true);
        }
    }

    fn add_recoveries(&mut self, point: Point<'r>, end: &Event) {
        let run = &self.world.runs[point.at.0].run;
        if run.state().head.parent.is_some() {
            return;
        }
        if matches!(end, Event::WorkflowFailed(_) | Event::WorkflowTimedOut(_)) {
            self.add_request(point, "redrive", json!({}), "an operator redrives the execution".to_owned(), true);
            self.add_corrections(point);
            for version in self.other_versions(point.at) {
                let description = format!("an operator redrives the execution with version {version}");
                self.add_request(point, "redrive", json!({"version": version}), description, true);
            }
        }
        let is_occurrence = run.state().head.schedule_id.is_some();
        if (run.definition().extras.has_stable_keys || is_occurrence) && run.key_seed().is_some() {
            let description = "the execution is deleted, and its start is repeated".to_owned();
            self.add_request(point, "restart", json!({"at": duration(PAUSE_MS)}), description, true);
        }
        let steps = run.definition().root.steps.iter().map(|step| &run.definition().step(*step).id);
        for from in steps.filter(|id| run.state().unit(id).is_none_or(|unit| unit.status != Status::Skipped)) {
            self.add_request(point, "rerun", json!({"from": from}), format!("an operator reruns from {from}"), true);
            for input in self.other_inputs(point.at) {
                let description = format!("an operator reruns with the input {input} from {from}");
                self.add_request(point, "rerun", json!({"from": from, "input": input}), description, true);
            }
        }
    }

    /// Redrives with the input of another case.
    fn add_corrections(&mut self, point: Point<'r>) {
        for input in self.other_inputs(point.at) {
            let description = format!("an operator corrects the input to {input}");
            self.add_request(point, "redrive", json!({"input": input}), description, true);
        }
    }

    /// The inputs of the other cases, if the run is of the workflow that the case starts first, and is no child.
    fn other_inputs(&self, at: RunIndex) -> impl Iterator<Item = &'r String> + use<'r> {
        let (base, runs) = (self.base, &self.world.runs);
        let applies = base.operators
            && self.world.top_run(at) == at
            && runs[at.0].run.definition().name == runs[0].run.definition().name;
        base.inputs.iter().filter(move |input| applies && base.json["input"] != **input)
    }

    fn other_versions(&self, at: RunIndex) -> Vec<String> {
        let current = self.world.runs[at.0].run.definition();
        let others = self.base.definitions.iter().filter(|it| it.name == current.name && it.version > current.version);
        others.map(|it| it.version.to_string()).collect()
    }

    fn add_request(&mut self, point: Point<'r>, field: &'static str, request: Json, text: String, is_repair: bool) {
        self.add_requests(point, vec![(field, request)], text, is_repair);
    }

    fn add_pause(&mut self, point: Point<'r>, ms: u64, text: String) {
        self.add_requests(point, vec![("pause", json!({})), ("resume", json!({"at": duration(ms)}))], text, false);
    }

    /// With `is_repair`, the earlier faults of tasks end here, so that the work can succeed.
    fn add_requests(&mut self, point: Point<'r>, mut list: Vec<(&'static str, Json)>, text: String, is_repair: bool) {
        let trigger = self.trigger(point.index);
        if self.path.iter().any(|it| matches!(&it.change, Change::Requests(it) if it.trigger == trigger)) {
            return;
        }
        let mut calls = vec![0; if is_repair { self.path.len() } else { 0 }];
        let earlier =
            self.world.trace.dispatches.iter().take_while(|dispatch| is_repair && dispatch.event < point.index);
        earlier.filter_map(|dispatch| self.deviation_of(dispatch)).for_each(|number| calls[number] += 1);
        for (field, request) in &mut list {
            if self.base.operators && ["redrive", "rerun"].contains(field) {
                request["on_repeat"] = json!("skip");
            }
        }
        let to = self.world.runs[point.at.0].run.execution_id().to_owned();
        let requests = Requests { to, trigger, list, calls, description: text };
        self.add((point.end, 0), &step_name(point.unit), Change::Requests(Box::new(requests)));
    }
}
