//! Messages between executions: child starts, signals and results (L8, L10).

use std::sync::Arc;

use super::report::Difference;
use super::simulated_run::{MessageId, RunIndex};
use super::world::{Action, World};
use crate::command::Start;
use crate::command::child::{ReplaceChild, is_child_of, is_continuation, leaves_work, with_left_work};
use crate::command::delivery_result::end_of_child;
use crate::command::migrate::Migrate;
use crate::command::migration::check_next_run;
use crate::command::recovery::Recovery;
use crate::command::start::StartRun;
use crate::command::{Cancel, DeliveryResult, undeliverable, unstartable};
use crate::decide::deadline::not_sent;
use crate::definition::extras::LoadedDefinition;
use crate::event::{Parent, TaskError};
use crate::key::Key;
use crate::key::child_key_seed;
use crate::state::{RunStatus, Unit, Work};
use crate::value::{Payload, Value};

/// A message to another execution.
#[derive(Clone, Debug)]
pub(super) struct OutboxMessage {
    key: Key,
    attempt: u32,
    work: Work,
    input: Payload,
    /// The seed of a child's idempotency keys.
    key_seed: Option<u64>,
    deadline_ms: Option<u64>,
}

impl OutboxMessage {
    pub(super) fn of(key: &Key, unit: &Unit, deadline_ms: Option<u64>) -> Option<Self> {
        let work = unit.work.clone().filter(|work| !matches!(work, Work::Task(_)))?;
        let input = unit.input.clone().unwrap_or_default();
        let key_seed = unit.idempotency_key.as_ref().map(|key| child_key_seed(key, unit.attempt));
        Some(Self { key: key.clone(), attempt: unit.attempt, work, input, key_seed, deadline_ms })
    }
}

impl World<'_> {
    pub(super) fn deliver(&mut self, at: RunIndex, message: OutboxMessage) {
        let OutboxMessage { key, attempt, work, input, key_seed, deadline_ms } = message;
        if deadline_ms.is_some_and(|due_ms| due_ms < self.now_ms) {
            return self.answer(at, &key, attempt, Err(not_sent()));
        }
        match work {
            Work::Signal(target) => {
                let input = if input.is_null() { Payload::from(Value::map::<&str>([])) } else { input };
                let result = match self.signal(&target.execution, &target.name, input, None) {
                    Ok(_) => Ok(Payload::null()),
                    Err(refused) => Err(undeliverable(refused.code, &target.execution, &refused.message)),
                };
                self.answer(at, &key, attempt, result);
            }
            Work::Child(child) => {
                let head = &self.runs[at.0].run.state().head;
                let parent = Parent {
                    execution_id: self.runs[at.0].run.execution_id().to_owned(),
                    created_at_ms: head.first_created_at_ms,
                    run: head.run,
                    step: key.clone(),
                    attempt,
                };
                let known = self.newest(&child.id).map(|at| &self.runs[at.0].run.state().head.parent);
                if known.is_some_and(|other| other.as_ref() == Some(&parent)) {
                    return;
                }
                if is_continuation(&child.id, &parent) {
                    return self.continue_child(at, &child.id, &parent);
                }
                let Some(definition) = self.definition(&child.workflow, Some(&child.version)) else {
                    let wanted = format!("{} {} among the documents of the case", child.workflow, child.version);
                    return self.stop(Difference::new(format!("the child of {key}"), wanted, "none"));
                };
                let start = StartRun::new(Start { parent: Some(parent), ..Start::with_input(input) });
                if let Err(refused) = self.start_run(&child.id, &definition, start, key_seed) {
                    self.answer(at, &key, attempt, Err(unstartable(refused.code, &child.id, &refused.message)));
                }
            }
            Work::Task(_) => {}
        }
    }

    /// Continues the child of a redriven unit, or has the unit replace it.
    fn continue_child(&mut self, at: RunIndex, id: &str, parent: &Parent) {
        let (unit, attempt) = (&parent.step, parent.attempt);
        if let Some(child) =
            self.newest(id).map(|at| &self.runs[at.0].run).filter(|run| is_child_of(run.state(), parent))
        {
            if let Some((_, result @ Ok(_))) = end_of_child(child) {
                return self.answer(at, unit, attempt, result);
            }
            let (definition, recovery) = (Arc::clone(child.definition()), Some(Recovery::ByParent(attempt)));
            if self.send_to_execution(id, Migrate { definition, drop_compensations: false, recovery }).is_ok() {
                return;
            }
        }
        if self.send_to_run(at, ReplaceChild { unit, attempt }).is_ok() {
            self.runs[at.0].sent_messages.remove(&MessageId::Delivery(unit.clone(), attempt));
            self.effects(at);
        }
    }

    /// Finds the definition with this name and version. If `version` is `None`, returns the first definition with this
    /// name.
    pub(super) fn definition(&self, name: &str, version: Option<&str>) -> Option<Arc<LoadedDefinition>> {
        let is_match = |version: &str, wanted: Option<&str>| wanted.is_none_or(|wanted| wanted == version);
        let found = self
            .definitions
            .iter()
            .find(|definition| definition.name == name && is_match(&definition.version.to_string(), version));
        found.cloned()
    }

    pub(super) fn answer(&mut self, at: RunIndex, key: &Key, attempt: u32, result: Result<Payload, TaskError>) {
        // Ignore a rejection: it only means that the result is no longer awaited.
        let _ = self.send_to_run(at, DeliveryResult { unit: key, attempt, result });
        self.effects(at);
    }

    pub(super) fn stop_child(&mut self, at: RunIndex, key: &Key, child: &str, force: bool) {
        let ours = self.runs[at.0].run.execution_id().to_owned();
        let Some(newest) = self.newest(child) else { return };
        let parent = &self.runs[newest.0].run.state().head.parent;
        if parent.as_ref().is_some_and(|parent| parent.execution_id == ours && parent.step == *key) {
            let _ = self.send_to_execution(child, Cancel { reason: "parent".to_owned(), force });
        }
    }

    /// Handles the end of a run, once. If the run continued as new, starts the next run. Otherwise stops any children
    /// that a forced cancel left running, and notifies the parent.
    pub(super) fn after_end(&mut self, at: RunIndex) {
        let simulated = &mut self.runs[at.0];
        let ends = simulated.run.state().head.ends;
        if !simulated.sent_messages.insert(MessageId::End(ends)) {
            return;
        }
        if simulated.run.state().head.status == RunStatus::Continued {
            return self.next_runs(at);
        }
        let mut units: Vec<_> = simulated.run.state().units.iter().filter(|(_, unit)| unit.is_in_flight()).collect();
        units.sort_by_key(|(_, unit)| unit.since);
        let units: Vec<_> = units.into_iter().map(|(key, unit)| (key.clone(), unit.clone())).collect();
        for (key, unit) in units {
            match &unit.work {
                Some(Work::Child(child)) => {
                    let child = child.id.clone();
                    self.at(self.now_ms, Action::StopChild { at, key, child, force: true });
                }
                Some(Work::Signal(_)) => self.send_message(at, &key, &unit),
                _ => {}
            }
        }
        self.notify_parent(at);
    }

    fn notify_parent(&mut self, at: RunIndex) {
        let Some((parent, result)) = end_of_child(&self.runs[at.0].run) else { return };
        let Parent { execution_id, run: number, step, attempt, .. } = parent;
        let index = (number as usize).saturating_sub(1);
        if let Some(parent) = self.executions.get(&execution_id).and_then(|runs| runs.get(index)).copied() {
            let result = result.map_err(|error| match leaves_work(&self.runs[at.0].run) {
                true => with_left_work(&self.runs[parent.0].run, &step, error),
                false => error,
            });
            self.at(self.now_ms, Action::NotifyParent { at: parent, key: step, attempt, result });
        }
    }

    /// Starts the run that follows a continue-as-new. Repeats while each new run immediately continues as new too.
    fn next_runs(&mut self, at: RunIndex) {
        self.continued.push_back(at);
        if self.continued.len() > 1 {
            // Leave the run in `continued`: an outer call of this function is already draining it.
            return;
        }
        while let Some(at) = self.continued.front().copied() {
            if !self.stopped {
                self.next_run(at);
            }
            self.continued.pop_front();
        }
    }

    /// Creates the next run, carries over unconsumed signals and starts the run, all in one commit (L10).
    fn next_run(&mut self, at: RunIndex) {
        let run = &self.runs[at.0].run;
        let command = StartRun::next_run(run.state());
        let definition = self.next_versions.after(run.definition(), self.definitions);
        let id = run.execution_id().to_owned();
        if definition.hash != run.definition().hash
            && let Err(reason) = check_next_run(run, &definition)
        {
            let actual = format!("a refusal by version {}: {reason}", definition.version);
            return self.stop(Difference::new(format!("the next run of {id}"), "that it starts", actual));
        }
        let next = self.add_run(&definition, &id, run.key_seed(), run.retired_keys().clone());
        self.executions.entry(id.clone()).or_default().push(next);
        if let Err(refusal) = self.send_to_run(next, command) {
            return self.stop(Difference::new(format!("the next run of {id}"), "that it starts", refusal.to_string()));
        }
        self.effects(next);
    }
}
