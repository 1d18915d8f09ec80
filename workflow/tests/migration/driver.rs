//! Drives one run, and keeps what a replay needs.

use std::sync::Arc;

use workflow::command::{Command, Complete, DispatchTask, Fail, Redrive, Refusal, Run, SendSignal, Start, Token};
use workflow::definition::Definition;
use workflow::document::{self, Format};
use workflow::event::{Recorded, RedriveAction, TaskError};
use workflow::internal::{Migrate, Migration, MigrationCheck, replay_migrated};
use workflow::state::Unit;
use workflow::value::Payload;

pub struct Driver {
    first: Arc<Definition>,
    pub run: Run,
    pub history: Vec<Recorded>,
    pub migrations: Vec<Migration>,
    pub now_ms: u64,
}

pub fn compile(text: &str) -> Arc<Definition> {
    Arc::new(document::compile(text, Format::Yaml).unwrap_or_else(|faults| panic!("{faults}")).remove(0).definition)
}

pub fn redrive(action: RedriveAction, steps: &[&str]) -> Redrive {
    Redrive { steps: (!steps.is_empty()).then(|| steps.iter().map(|&key| key.into()).collect()), action, output: None }
}

pub fn signal(name: &str) -> SendSignal {
    SendSignal { name: name.to_owned(), payload: payload(), dedup_id: None }
}

pub fn payload() -> Payload {
    Payload::parse(r#"{"n":1}"#).unwrap()
}

impl Driver {
    pub fn start(first: Arc<Definition>) -> Self {
        let run = Run::new(Arc::clone(&first), "x");
        let mut driver = Self { first, run, history: Vec::new(), migrations: Vec::new(), now_ms: 0 };
        driver.apply(Start::with_input(payload())).unwrap();
        driver
    }

    pub fn apply<C: Command>(&mut self, command: C) -> Result<C::Answer, Refusal> {
        let (answer, mut batch) = self.run.handle(self.now_ms, command)?;
        self.history.append(&mut batch.events);
        while batch.unfinished {
            batch = self.run.proceed(self.now_ms);
            self.history.append(&mut batch.events);
        }
        Ok(answer)
    }

    pub fn migrate(&mut self, command: Migrate) -> Result<MigrationCheck, Refusal> {
        let (seq, definition) = (self.run.state().head.seq, Arc::clone(&command.definition));
        let check = self.apply(command)?;
        if check.obstacles.is_empty() {
            let revised_steps = check.revised_steps.iter().cloned().collect();
            self.migrations.push(Migration { seq, definition, revised_steps });
        }
        Ok(check)
    }

    /// The run as a node would load it.
    pub fn copy(&self) -> Run {
        let (definition, state) = (Arc::clone(self.run.definition()), self.run.state().clone());
        let revised = self.migrations.iter().flat_map(|migration| migration.revised_steps.clone());
        Run::stored(definition, "x", state, self.run.results().clone(), false).with_revised_steps(revised)
    }

    /// A driver that continues independently of this one.
    pub fn fork(&self) -> Self {
        let (history, migrations) = (self.history.clone(), self.migrations.clone());
        Self { first: Arc::clone(&self.first), run: self.copy(), history, migrations, now_ms: self.now_ms }
    }

    pub fn unit(&self, key: &str) -> &Unit {
        self.run.state().unit(key).unwrap()
    }

    /// Dispatches a task, unless it is in flight.
    pub fn dispatch(&mut self, unit: &str) -> Token {
        match self.unit(unit).token {
            Some(seq) => self.run.state().hand_overs.get(&seq).unwrap().token.parse().unwrap(),
            None => self.apply(DispatchTask { unit, worker_id: "w", worker_session: "s", nonce: [1; 8] }).unwrap(),
        }
    }

    pub fn complete(&mut self, unit: &str) {
        let token = self.dispatch(unit);
        self.apply(Complete { token: &token, output: payload() }).unwrap();
    }

    pub fn fail(&mut self, unit: &str, retryable: bool, unknown: bool) {
        let (token, error) = (self.dispatch(unit), TaskError { retryable, ..TaskError::permanent("DECLINED", "no") });
        self.apply(Fail { token: &token, error, unknown }).unwrap();
    }

    pub fn replay(&self) -> Result<(), workflow::replay::Error> {
        replay_migrated(&self.first, &self.migrations, "x", &self.history).map(drop)
    }
}
