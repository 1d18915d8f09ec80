//! The deviations that an operator causes. Where a request would need consent, the operator does not give it.

use serde_json::{Value as Json, json};

use super::deviation::{Change, Requests};
use super::points::Points;
use crate::case::ancestry::step_name;
use crate::case::simulated_run::RunIndex;
use crate::event::RedriveAction;
use crate::event::working::Event;
use crate::key::{self, ROOT};
use crate::state::Status;

/// The length of a pause. Tasks of the default duration finish within it.
const PAUSE: &str = "1s";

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
                    Event::HandlerFinished(finished) if finished.error.is_some() => self.add_redelivery(point),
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
        self.add_request(top, "pause", json!({}), format!("an operator pauses while {unit} runs"), false);
        for version in self.other_versions(top.at) {
            let description = format!("an operator migrates to {version} while {unit} runs");
            self.add_request(top, "migrate", json!({"version": version}), description, false);
        }
    }

    fn add_redelivery(&mut self, point: Point<'r>) {
        let run = self.world.runs[point.at.0].run.state().head.run;
        let signal = key::signal_of_handler(point.unit);
        let ledger = self.world.ledger(point.at);
        if let Some(item) = ledger.items.iter().find(|item| signal.is_some() && item.signal == signal) {
            let description = format!("an operator delivers the signal of {} again", point.unit);
            self.add_request(point, "redrive", json!({"item": item.id(run)}), description, true);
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
        let steps = run.definition().root.steps.iter().map(|step| &run.definition().step(*step).id);
        for from in steps.filter(|id| run.state().unit(id).is_none_or(|unit| unit.status != Status::Skipped)) {
            self.add_request(point, "rerun", json!({"from": from}), format!("an operator reruns from {from}"), true);
            for input in self.other_inputs() {
                let description = format!("an operator reruns with the input {input} from {from}");
                self.add_request(point, "rerun", json!({"from": from, "input": input}), description, true);
            }
        }
    }

    /// Redrives with the input of another case.
    fn add_corrections(&mut self, point: Point<'r>) {
        for input in self.other_inputs().filter(|_| self.world.top_run(point.at) == point.at).collect::<Vec<_>>() {
            let description = format!("an operator corrects the input to {input}");
            self.add_request(point, "redrive", json!({"input": input}), description, true);
        }
    }

    fn other_inputs(&self) -> impl Iterator<Item = &'r String> + use<'r> {
        let base = self.base;
        base.inputs.iter().filter(move |input| base.operators && base.json["input"] != **input)
    }

    fn other_versions(&self, at: RunIndex) -> Vec<String> {
        let current = self.world.runs[at.0].run.definition();
        let others = self.base.definitions.iter().filter(|it| it.name == current.name && it.version > current.version);
        others.map(|it| it.version.to_string()).collect()
    }

    /// With `is_repair`, the earlier faults of tasks end here, so that the work can succeed.
    fn add_request(&mut self, point: Point<'r>, field: &'static str, mut request: Json, text: String, is_repair: bool) {
        let trigger = self.trigger(point.index);
        if self.path.iter().any(|it| matches!(&it.change, Change::Requests(it) if it.trigger == trigger)) {
            return;
        }
        let mut calls = vec![0; if is_repair { self.path.len() } else { 0 }];
        let earlier =
            self.world.trace.dispatches.iter().take_while(|dispatch| is_repair && dispatch.event < point.index);
        earlier.filter_map(|dispatch| self.deviation_of(dispatch)).for_each(|number| calls[number] += 1);
        if self.base.operators && ["redrive", "rerun"].contains(&field) {
            request["on_repeat"] = json!("skip");
        }
        let mut list = vec![(field, request)];
        list.extend((field == "pause").then(|| ("resume", json!({"at": PAUSE}))));
        let to = self.world.runs[point.at.0].run.execution_id().to_owned();
        let requests = Requests { to, trigger, list, calls, description: text };
        self.add((point.end, 0), &step_name(point.unit), Change::Requests(Box::new(requests)));
    }
}
