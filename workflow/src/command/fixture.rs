//! A run that unit tests drive command by command.

use crate::command::run::{Run, RunCommand};
use crate::command::start::StartRun;
use crate::command::{Complete, DispatchTask, Fail, SendSignal, Start, TimerDue, Token};
use crate::document::fixture::definition;
use crate::event::TaskError;
use crate::event::working::Recorded;
use crate::state::Status;
use crate::value::Payload;

pub(crate) fn start() -> Start {
    Start::with_input(Payload::stored(r#"{"price":5}"#))
}

/// [`start`] under rules 1.
pub(crate) fn start_run() -> StartRun {
    StartRun { rules: 1, ..StartRun::new(start()) }
}

pub(crate) struct TestRun {
    pub body: String,
    pub run: Run,
    pub history: Vec<Recorded>,
    pub now_ms: u64,
}

impl TestRun {
    pub(crate) fn start(body: &str) -> Self {
        Self::start_with(body, "x", start_run())
    }

    pub(crate) fn start_with(body: &str, id: &str, command: impl RunCommand) -> Self {
        let run = Run::new(definition(body), id);
        let mut run = Self { body: body.to_owned(), run, history: Vec::new(), now_ms: 1_000 };
        run.handle(command);
        run
    }

    /// Handles a command. Each further batch takes 1 ms.
    pub(crate) fn handle<C: RunCommand>(&mut self, command: C) -> C::Answer {
        let (answer, mut batch) = self.run.handle(self.now_ms, command).unwrap();
        while batch.unfinished {
            self.history.append(&mut batch.events);
            self.now_ms += 1;
            batch = self.run.proceed(self.now_ms);
        }
        self.history.append(&mut batch.events);
        answer
    }

    /// Dispatches a task, and lets 2 s pass.
    pub(crate) fn dispatch(&mut self, unit: &str) -> Token {
        let token = self.handle(DispatchTask { unit, worker_id: "w", worker_session: "s", nonce: [7; 8] });
        self.now_ms += 2_000;
        token
    }

    pub(crate) fn succeed(&mut self, unit: &str, output: &str) -> &mut Self {
        let token = self.dispatch(unit);
        assert!(self.handle(Complete { token: &token, output: Payload::parse(output).unwrap() }).accepted);
        self
    }

    /// Fails an attempt. Only the code `BUSY` is retryable.
    pub(crate) fn fail(&mut self, unit: &str, code: &str) -> &mut Self {
        let token = self.dispatch(unit);
        let error = TaskError { retryable: code == "BUSY", ..TaskError::permanent(code, "") };
        self.handle(Fail { token: &token, error, unknown: false });
        self
    }

    pub(crate) fn fire(&mut self, timer: &str) -> &mut Self {
        self.now_ms = self.now_ms.max(self.run.state().timers.get(timer).unwrap().fire_at_ms.unwrap());
        self.handle(TimerDue { timer });
        self
    }

    pub(crate) fn signal(&mut self, name: &str, payload: &str) -> &mut Self {
        self.handle(SendSignal { name: name.to_owned(), payload: Payload::parse(payload).unwrap(), dedup_id: None });
        self
    }

    pub(crate) fn scheduled(&self) -> Vec<&str> {
        let units = self.run.state().units.iter();
        units.filter(|(_, unit)| unit.status == Status::Scheduled).map(|(key, _)| &**key).collect()
    }

    pub(crate) fn input_of(&self, unit: &str) -> &str {
        self.run.state().unit(unit).unwrap().input.as_ref().unwrap().as_str()
    }
}
