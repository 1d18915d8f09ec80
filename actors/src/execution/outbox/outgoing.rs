//! Derives messages to other executions from the events of a run.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    Answer, AnswerError, Message, OccurrenceOutcome, ParentOf, ScheduleReport, SendSignal, StartChild, StopChild,
    answer,
};
use workflow::command::undeliverable;
use workflow::event::{Parent, TaskError};
use workflow::internal::working::{Event, Recorded, Run, RunState, end_of_child};
use workflow::key::{self, Key};
use workflow::state::{RunStatus, Status, Unit, Work};
use workflow::value::{Payload, Value};

use crate::error::Code;
use crate::id::is_id;

/// Builds the messages that newly decided events must send. `was_over` is true if the run had already ended before
/// these events.
pub(crate) fn outgoing(run: &Run, events: &[Recorded], was_over: bool) -> Vec<Message> {
    let mut bodies = Vec::new();
    for recorded in events {
        match &recorded.event {
            Event::StepScheduled(event) => {
                bodies.extend(delivery(run.execution_id(), run.state(), &event.step, event.attempt));
            }
            Event::StepClosing(event) if !run.state().is_over() => {
                let below =
                    children(run.state().units.unresolved_under(&event.step)).filter(|(key, ..)| !key::is_undo(key));
                bodies.extend(below.map(|(key, child)| stop(key, child, false)));
            }
            _ => {}
        }
    }
    if run.state().is_over() && !was_over && run.state().head.status != RunStatus::Continued {
        // Stop all children that are still running, including those of compensations and handlers. Only a forced cancel
        // ends a run while it has such children.
        bodies.extend(children(run.state().units.unresolved()).map(|(key, child)| stop(key, child, true)));
        bodies.extend(end(run));
    }
    bodies.into_iter().map(|body| message(run.execution_id(), body)).collect()
}

fn message(from: &str, (to, body): (String, Body)) -> Message {
    Message { to, from: from.to_owned(), body: Some(body) }
}

/// Rebuilds the message with which a step started a child or sent a signal, if that attempt is still in flight.
pub(crate) fn request(id: &str, state: &RunState, step: &str, attempt: u32) -> Option<Message> {
    delivery(id, state, step, attempt).map(|body| message(id, body))
}

/// The message that cancels the child of a unit, if the run has decided to cancel it.
pub(crate) fn stop_request(id: &str, state: &RunState, step: &str) -> Option<Message> {
    let unit = state.unit(step).filter(|unit| unit.status != Status::Succeeded)?;
    let Some(Work::Child(child)) = &unit.work else { return None };
    let is_closing = !key::is_undo(step) && state.outermost_closing(step).is_some();
    let force = state.head.force && state.is_over();
    (is_closing || force).then(|| message(id, stop(&Key::from(step), &child.id, force)))
}

/// The messages that cancel all running children that the run has decided to cancel.
pub(crate) fn stop_requests(run: &Run) -> impl Iterator<Item = Message> {
    children(run.state().units.unresolved()).filter_map(|(key, _)| stop_request(run.execution_id(), run.state(), key))
}

/// The message that carries the result of a finished execution to its parent or schedule.
pub(crate) fn result(run: &Run) -> Option<Message> {
    end(run).map(|body| message(run.execution_id(), body))
}

/// Builds the reply to a message.
pub(crate) fn answer(
    from: &str,
    to: &str,
    (run, step, attempt): (u32, String, u32),
    result: Result<Payload, TaskError>,
) -> Message {
    let body = Some(Body::Answer(answer_body(run, step, attempt, result)));
    Message { to: to.to_owned(), from: from.to_owned(), body }
}

fn answer_body(run: u32, step: String, attempt: u32, result: Result<Payload, TaskError>) -> Answer {
    let result = match result {
        Ok(output) => answer::Result::Output(output.as_str().to_owned().into()),
        Err(error) => answer::Result::Error(AnswerError {
            code: error.code,
            message: error.message,
            retryable: error.retryable,
            details: error.details.map(|details| details.as_str().to_owned().into()),
        }),
    };
    Answer { run, step, attempt, result: Some(result) }
}

pub(crate) const NO_SUCH_EXECUTION: &str = "there is no such execution";

/// The receiver and body of the message that starts a child or sends a signal, if that attempt is still in flight.
fn delivery(id: &str, state: &RunState, step: &str, attempt: u32) -> Option<(String, Body)> {
    let unit = state.unit(step).filter(|unit| unit.attempt == attempt && unit.is_in_flight())?;
    let (head, step) = (&state.head, step.to_owned());
    match unit.work.as_ref()? {
        Work::Task(_) => None,
        Work::Signal(target) => {
            let to = target.execution.clone();
            if !is_id(&to) {
                // The target id is invalid, so the sending execution addresses the failure to itself.
                let result = Err(undeliverable(Code::NotFound.as_str(), &to, NO_SUCH_EXECUTION));
                let body = Body::Answer(answer_body(head.run, step, attempt, result));
                return Some((id.to_owned(), body));
            }
            let (name, run) = (target.name.clone(), head.run);
            let payload = input(unit).filter(|payload| !payload.is_null());
            let payload = payload.unwrap_or_else(|| Payload::from(Value::map::<&str>([])));
            let payload = payload.as_str().to_owned().into();
            Some((to, Body::Signal(SendSignal { name, payload, run, step, attempt })))
        }
        Work::Child(child) => {
            let parent = ParentOf {
                execution_id: id.to_owned(),
                created_at_ms: head.first_created_at_ms,
                run: head.run,
                step,
                attempt,
            };
            let start = StartChild {
                workflow: child.workflow.clone(),
                version: child.version.clone(),
                input: input(unit).unwrap_or_default().as_str().to_owned().into(),
                parent: Some(parent),
                key_seed: unit.idempotency_key.as_ref().map(|own| key::child_key_seed(own, attempt)),
                ancestor_permits: Vec::new(),
            };
            Some((child.id.clone(), Body::Start(start)))
        }
    }
}

fn input(unit: &Unit) -> Option<Payload> {
    unit.input.clone()
}

/// The in-flight children among these units, in start order.
fn children<'r>(units: impl Iterator<Item = (&'r Key, &'r Unit)>) -> impl Iterator<Item = (&'r Key, &'r str)> {
    let child = |(key, unit): (&'r Key, &'r Unit)| match &unit.work {
        Some(Work::Child(child)) if unit.is_in_flight() => Some((unit.since, key, child.id.as_str())),
        _ => None,
    };
    let mut children: Vec<_> = units.filter_map(child).collect();
    children.sort_by_key(|(since, ..)| *since);
    children.into_iter().map(|(_, key, child)| (key, child))
}

fn stop(key: &Key, child: &str, force: bool) -> (String, Body) {
    (child.to_owned(), Body::Stop(StopChild { step: key.to_string(), force }))
}

/// The result message for the parent or the schedule of a finished run.
fn end(run: &Run) -> Option<(String, Body)> {
    if let Some(schedule) = &run.state().head.schedule_id {
        let outcome = match run.state().head.status {
            RunStatus::Running | RunStatus::Continued => return None,
            RunStatus::Completed => OccurrenceOutcome::Completed,
            RunStatus::Failed => OccurrenceOutcome::Failed,
            RunStatus::Cancelled => OccurrenceOutcome::Cancelled,
            RunStatus::TimedOut => OccurrenceOutcome::TimedOut,
        };
        let report = ScheduleReport { outcome: outcome.into(), ..ScheduleReport::default() };
        return Some((schedule.clone(), Body::ScheduleReport(report)));
    }
    let (parent, result) = end_of_child(run)?;
    let Parent { execution_id, run: number, step, attempt, .. } = parent;
    Some((execution_id, Body::Answer(answer_body(number, step.to_string(), attempt, result))))
}
