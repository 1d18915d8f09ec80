//! Derives messages to other executions from the events of a run.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    Answer, AnswerError, Message, OccurrenceOutcome, ParentOf, ScheduleReport, SendSignal, StartChild, StopChild,
    answer,
};
use workflow::command::undeliverable;
use workflow::event::{Parent, TaskError};
use workflow::internal::working::{Event, Recorded, Run, RunState, end_of_child, leaves_work};
use workflow::key::{self, Key};
use workflow::state::{RunStatus, Status, Unit, Work};
use workflow::value::{Payload, Value};

use crate::error::Code;
use crate::format;
use crate::id::is_id;

/// Builds the messages that newly decided events must send.
pub(crate) fn outgoing(run: &Run, events: &[Recorded]) -> Vec<Message> {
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
    // A redriven run can end again in the commit that reopens it.
    let has_just_ended = run.state().is_over() && events.iter().any(|recorded| recorded.event.is_terminal());
    if has_just_ended && run.state().head.status != RunStatus::Continued {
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

/// An answer without a result, for the attempt that has started a child.
pub(crate) fn answer_to(parent: &Parent) -> Answer {
    let Parent { run, attempt, created_at_ms, .. } = *parent;
    Answer { run, step: parent.step.to_string(), attempt, created_at_ms: Some(created_at_ms), ..Answer::default() }
}

/// An answer without a result, if the message starts a child or sends a signal.
pub(crate) fn answer_to_request(message: &Message) -> Option<Answer> {
    let (run, step, attempt, created_at_ms) = match message.body.as_ref()? {
        Body::Start(start) => start.parent.as_ref().map(|it| (it.run, &it.step, it.attempt, Some(it.created_at_ms)))?,
        Body::Signal(signal) => (signal.run, &signal.step, signal.attempt, signal.created_at_ms),
        _ => return None,
    };
    Some(Answer { run, step: step.clone(), attempt, created_at_ms, ..Answer::default() })
}

pub(crate) fn with_result(answer: Answer, result: Result<Payload, TaskError>) -> Answer {
    let result = match result {
        Ok(output) => answer::Result::Output(output.as_str().to_owned().into()),
        Err(error) => answer::Result::Error(AnswerError {
            code: error.code,
            message: error.message,
            retryable: error.retryable,
            details: error.details.map(|details| details.as_str().to_owned().into()),
        }),
    };
    Answer { result: Some(result), ..answer }
}

/// Clears the fields that the cluster format does not have yet.
pub(crate) fn fit_format(message: &mut Message, current: u32) {
    match message.body.as_mut().filter(|_| current < format::DEADLINES) {
        Some(Body::Start(start)) => (start.deadline, start.has_stable_keys) = (None, false),
        Some(Body::Signal(signal)) => signal.deadline = None,
        _ => {}
    }
    match message.body.as_mut().filter(|_| current < format::MESSAGE_CONTEXT) {
        Some(Body::Start(start)) => {
            start.key_seed.take_if(|_| current < format::BACKUPS);
            (start.priority, start.fairness_key, start.traceparent) = (None, None, None);
        }
        Some(Body::Signal(signal)) => (signal.created_at_ms, signal.idempotency_key) = (None, None),
        Some(Body::Answer(answer)) => (answer.created_at_ms, answer.leaves_work) = (None, false),
        _ => {}
    }
}

pub(crate) const NO_SUCH_EXECUTION: &str = "there is no such execution";

/// The receiver and body of the message that starts a child or sends a signal, if that attempt is still in flight.
fn delivery(id: &str, state: &RunState, step: &str, attempt: u32) -> Option<(String, Body)> {
    let unit = state.unit(step).filter(|unit| unit.attempt == attempt && unit.is_in_flight())?;
    let (head, step) = (&state.head, step.to_owned());
    match unit.work.as_ref()? {
        Work::Task(_) => None,
        Work::Signal(target) => {
            let (to, created_at_ms) = (target.execution.clone(), Some(head.first_created_at_ms));
            if !is_id(&to) {
                // The target id is invalid, so the sending execution addresses the failure to itself.
                let result = Err(undeliverable(Code::NotFound.as_str(), &to, NO_SUCH_EXECUTION));
                let answer = Answer { run: head.run, step, attempt, created_at_ms, ..Answer::default() };
                return Some((id.to_owned(), Body::Answer(with_result(answer, result))));
            }
            let (name, run) = (target.name.clone(), head.run);
            let payload = input(unit).filter(|payload| !payload.is_null());
            let payload = payload.unwrap_or_else(|| Payload::from(Value::map::<&str>([])));
            let payload = payload.as_str().to_owned().into();
            let idempotency_key = unit.idempotency_key.clone();
            Some((
                to,
                Body::Signal(SendSignal {
                    name,
                    payload,
                    run,
                    step,
                    attempt,
                    created_at_ms,
                    idempotency_key,
                    deadline: None,
                }),
            ))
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
                priority: head.priority.map(u32::from),
                fairness_key: head.fairness_key.clone(),
                traceparent: head.traceparent.clone(),
                ..StartChild::default()
            };
            Some((child.id.clone(), Body::Start(start)))
        }
    }
}

fn input(unit: &Unit) -> Option<Payload> {
    unit.input.clone()
}

/// The in-flight children among these units, in start order.
pub(crate) fn children<'r>(
    units: impl Iterator<Item = (&'r Key, &'r Unit)>,
) -> impl Iterator<Item = (&'r Key, &'r str)> {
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
    let answer = Answer { leaves_work: result.is_err() && leaves_work(run), ..answer_to(&parent) };
    Some((parent.execution_id, Body::Answer(with_result(answer, result))))
}
