//! The scripted client requests of a case, with their times and expected replies.

use super::file::Case;
use super::rejection::Rejection;
use super::report::Difference;
use super::request::{
    CancelStep, ExpectedReply, MigrateStep, PlainStep, QueryStep, RedriveStep, RerunStep, SignalStep, StartStep,
};
use super::scalar::{Ms, Sent};
use super::trigger::Trigger;
use super::world::World;
use crate::command::Start;
use crate::command::start::StartRun;
use crate::command::tombstone::stable_key_seed;
use crate::command::{Cancel, Pause, Resume};
use crate::definition::correlation::is_keyed_signal;
use crate::value::{Payload, Value};

/// Id of the default execution.
pub(super) const MAIN: &str = "x";

/// A scripted request.
#[derive(Clone, Debug)]
pub(super) struct Step {
    /// Time since the start of the case, or since the event of `trigger`.
    pub(super) at_ms: u64,
    pub(super) trigger: Option<Trigger>,
    expected_reply: ExpectedReply,
    what: CallerAction,
}

#[derive(Clone, Debug)]
enum CallerAction {
    Start(StartStep),
    Signal(SignalStep),
    Cancel(CancelStep),
    Pause(PlainStep),
    Resume(PlainStep),
    Redrive(RedriveStep),
    Rerun(RerunStep),
    Migrate(MigrateStep),
    Restart(PlainStep),
    Query(QueryStep),
}

impl Step {
    /// Collects the scripted requests of a case. Requests with the same time are sent in the order of the returned
    /// list.
    pub(super) fn of(case: &Case) -> Vec<Self> {
        let mut steps = Vec::new();
        let mut add = |(at, trigger): (Ms, Option<Trigger>), expected_reply: ExpectedReply, what: CallerAction| {
            steps.push(Self { at_ms: at.0, trigger, expected_reply, what });
        };
        for step in case.all_starts() {
            add(step.timing(), step.expected_reply(), CallerAction::Start(step));
        }
        for step in &case.signals {
            let mut step = step.clone();
            step.workflow = step.workflow.or_else(|| case.workflow.clone());
            add(step.timing(), step.expected_reply(), CallerAction::Signal(step));
        }
        for step in &case.cancel.0 {
            add(step.timing(), step.expected_reply(), CallerAction::Cancel(step.clone()));
        }
        for step in &case.pause.0 {
            add(step.timing(), step.expected_reply(), CallerAction::Pause(step.clone()));
        }
        for step in &case.resume.0 {
            add(step.timing(), step.expected_reply(), CallerAction::Resume(step.clone()));
        }
        for step in &case.redrive {
            add(step.timing(), step.expected_reply(), CallerAction::Redrive(step.clone()));
        }
        for step in &case.rerun {
            add(step.timing(), step.expected_reply(), CallerAction::Rerun(step.clone()));
        }
        for step in &case.migrate {
            add(step.timing(), step.expected_reply(), CallerAction::Migrate(step.clone()));
        }
        for step in &case.restart.0 {
            add(step.timing(), step.expected_reply(), CallerAction::Restart(step.clone()));
        }
        for step in &case.queries {
            add((step.at, None), ExpectedReply::default(), CallerAction::Query(step.clone()));
        }
        steps
    }

    /// Describes the request for use in failure messages.
    pub(super) fn name(&self) -> String {
        let what = match &self.what {
            CallerAction::Start(step) => format!("start {}", step.id),
            CallerAction::Signal(step) => format!("signal {}", step.name),
            CallerAction::Cancel(_) => "cancel".to_owned(),
            CallerAction::Pause(_) => "pause".to_owned(),
            CallerAction::Resume(_) => "resume".to_owned(),
            CallerAction::Redrive(_) => "redrive".to_owned(),
            CallerAction::Rerun(_) => "rerun".to_owned(),
            CallerAction::Migrate(_) => "migrate".to_owned(),
            CallerAction::Restart(_) => "restart".to_owned(),
            CallerAction::Query(step) => format!("query {}", step.name),
        };
        match &self.trigger {
            Some(trigger) => format!("{what} after {}", trigger.line),
            None => format!("{what} at {}", super::duration(self.at_ms)),
        }
    }

    /// True if an unexpected rejection fails the case. A signal or cancel is allowed to arrive after the execution's
    /// end.
    fn must_succeed(&self, refused: Option<&str>) -> bool {
        !matches!(self.what, CallerAction::Signal(_) | CallerAction::Cancel(_)) || refused != Some("EXECUTION_FINISHED")
    }
}

pub(super) fn target(to: Option<&String>) -> &str {
    to.map_or(MAIN, String::as_str)
}

/// Returns the request's payload. An omitted payload defaults to `{}`, as in the API.
fn payload(sent: Option<&Sent>) -> Payload {
    sent.map_or_else(|| Payload::from(Value::map::<&str>([])), |sent| sent.0.clone())
}

impl World<'_> {
    /// Sends request `index` of the script.
    pub(super) fn send_request(&mut self, index: usize) {
        let step = self.script[index].clone();
        let answer = match &step.what {
            CallerAction::Start(start) => self.start_by_name(start),
            CallerAction::Signal(signal) => self.send(signal),
            CallerAction::Cancel(cancel) => {
                let command = Cancel { reason: "test".to_owned(), force: cancel.force };
                self.send_to_execution(target(cancel.to.as_ref()), command).map(|()| Value::Null)
            }
            CallerAction::Pause(pause) => {
                self.send_to_execution(target(pause.to.as_ref()), Pause).map(|()| Value::Null)
            }
            CallerAction::Resume(resume) => {
                self.send_to_execution(target(resume.to.as_ref()), Resume).map(|()| Value::Null)
            }
            CallerAction::Redrive(redrive) => self.redrive(redrive),
            CallerAction::Rerun(rerun) => self.rerun(rerun),
            CallerAction::Migrate(migrate) => self.migrate(migrate),
            CallerAction::Restart(restart) => self.restart(target(restart.to.as_ref())),
            CallerAction::Query(query) => return self.query(&step, query),
        };
        self.compare_answer(&step, answer);
    }

    fn compare_answer(&mut self, step: &Step, answer: Result<Value, Rejection>) {
        let refused = answer.as_ref().err().map(|refused| refused.code);
        let actual = match &answer {
            Ok(answer) if answer.is_null() => "accepted".to_owned(),
            Ok(answer) => format!("accepted with {answer}"),
            Err(refused) => refused.to_string(),
        };
        let expected = step.expected_reply.refused.as_deref();
        let is_untimely =
            matches!(refused, Some("NOT_FOUND" | "EXECUTION_FINISHED" | "NOT_REDRIVABLE" | "NOT_MIGRATABLE"))
                || refused.is_some() && matches!(step.what, CallerAction::Restart(_));
        if self.accepts_any_course && is_untimely && expected.is_none() && step.expected_reply.answer.is_none() {
            self.notes.push(format!("{} was {actual}", step.name()));
        } else if refused != expected && (expected.is_some() || step.must_succeed(refused)) {
            self.start_refused |= matches!(step.what, CallerAction::Start(_)) && refused.is_some();
            let expected = expected.map_or("accepted".to_owned(), |code| format!("refused {code}"));
            self.differences.push(Difference::new(step.name(), expected, actual));
        } else if let Some(expected) = &step.expected_reply.answer
            && answer.as_ref() != Ok(expected)
        {
            self.differences.push(Difference::new(step.name(), format!("accepted with {expected}"), actual));
        }
    }

    fn start_by_name(&mut self, step: &StartStep) -> Result<Value, Rejection> {
        let definition = match &step.workflow {
            Some(name) => self.definition(name, None),
            None => self.definitions.first().cloned(),
        };
        let definition = definition.ok_or_else(|| {
            let known: Vec<_> = self.definitions.iter().map(|definition| definition.name.as_str()).collect();
            Rejection::because("WORKFLOW_NOT_FOUND", format!("the documents here are {}", known.join(", ")))
        })?;
        // Treat null as an omitted input, because YAML reads `input:` without a value as null.
        let input = payload(step.input.as_ref().filter(|sent| !sent.0.is_null()));
        let schedule = (self.starts_occurrences && step.workflow.is_none()).then(|| ("schedule".to_owned(), 0));
        let key_seed = if schedule.is_some() { Some(0) } else { stable_key_seed(&definition, &input) };
        let start = StartRun::new(Start { schedule, ..Start::with_input(input) });
        self.start_run(&step.id, &definition, start, key_seed).map(|()| Value::Null)
    }

    /// Deletes a finished execution, and repeats its start.
    fn restart(&mut self, id: &str) -> Result<Value, Rejection> {
        let start = self.case.all_starts().into_iter().find(|start| start.id == id).ok_or("NOT_FOUND")?;
        self.delete(id)?;
        self.start_by_name(&start)
    }

    fn send(&mut self, step: &SignalStep) -> Result<Value, Rejection> {
        if let Some(key) = &step.key {
            let duplicate = self.signal_by_key(step, key, payload(step.payload.as_ref()))?;
            return Ok(Value::map([("duplicate", Value::from(duplicate))]));
        }
        let to = target(step.to.as_ref());
        if self.newest(to).is_some_and(|at| is_keyed_signal(self.runs[at.0].run.definition(), &step.name)) {
            return Err(Rejection::because("INVALID_SIGNAL", "the signal is awaited by key; give it a `key`"));
        }
        let accepted = self.signal(to, &step.name, payload(step.payload.as_ref()), step.dedup_id.as_deref())?;
        Ok(Value::map([("run", Value::from(accepted.run)), ("seq", Value::from(accepted.seq))]))
    }

    fn query(&mut self, step: &Step, query: &QueryStep) {
        let actual = match self.newest(target(query.to.as_ref())) {
            None => Err("there is no such execution".to_owned()),
            Some(at) => {
                let run = &self.runs[at.0].run;
                match run.definition().queries.get(&query.name) {
                    None if !run.definition().extras.functions.is_empty() => {
                        Ok(run.state().published(&query.name).map(|value| value.value()).into())
                    }
                    None => Err("the workflow declares no such query".to_owned()),
                    Some(expression) => {
                        let scope = run.facts(self.now_ms);
                        scope.query(expression).map_err(|error| format!("EXPRESSION_ERROR: {}", error.message))
                    }
                }
            }
        };
        if actual.as_ref() != Ok(&query.value) {
            let actual = actual.map_or_else(|fault| fault, |value| value.to_string());
            self.differences.push(Difference::new(step.name(), query.value.to_string(), actual));
        }
    }
}
