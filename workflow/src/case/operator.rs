//! An operator's requests in a case: redrives, reruns and migrations. They call the same engine as a cluster does.

use std::collections::VecDeque;
use std::sync::Arc;

use super::rejection::Rejection;
use super::request::{MigrateStep, OnRepeat, RedriveStep, RerunStep};
use super::script::target;
use super::simulated_run::RunIndex;
use super::world::World;
use crate::command::child::is_child_of;
use crate::command::migrate::Migrate;
use crate::command::recovery::{AffectedWork, Recovery};
use crate::command::redeliver::Redeliver;
use crate::command::redrive_options::RedriveOptions;
use crate::command::settle::CloseItems;
use crate::command::start::StartRun;
use crate::command::{Redrive, Refusal, Start};
use crate::decide::creation::accept_input;
use crate::decide::facts::NEWEST_RULES;
use crate::definition::extras::LoadedDefinition;
use crate::event::RedriveAction;
use crate::forecast::Forecast;
use crate::key::Key;
use crate::ledger::{EffectRow, Handover, Ledger, LedgerFold, Resolution};
use crate::rerun::correction::plan_corrected_rerun;
use crate::rerun::{RerunPlan, plan_rerun};
use crate::state::RunStatus;
use crate::value::{Payload, Value};

/// A redrive or rerun that was carried out.
pub(super) struct Recovered {
    /// The length of the timeline before it.
    pub(super) position: usize,
    pub(super) had_ended: bool,
    pub(super) input: Option<Payload>,
    pub(super) forecasts: Vec<(RunIndex, Forecast)>,
}

impl World<'_> {
    pub(super) fn ledger(&self, at: RunIndex) -> Ledger {
        let simulated = &self.runs[at.0];
        simulated.run.ledger(LedgerFold::of(&simulated.history), simulated.handover.as_ref())
    }

    /// The newest run of the last rerun of `at`, or `at` itself.
    pub(super) fn last_rerun(&self, at: RunIndex) -> RunIndex {
        let next = self.runs[at.0].handover.as_ref().and_then(|handover| self.newest(&handover.to));
        next.map_or(at, |next| self.last_rerun(next))
    }

    /// A case follows one line of work, so only the last rerun of an execution takes further requests.
    fn recoverable(&self, to: Option<&String>) -> Result<RunIndex, Rejection> {
        let at = self.newest(target(to)).ok_or("NOT_FOUND")?;
        match &self.runs[at.0].handover {
            Some(handover) => Err(Rejection::because("NOT_REDRIVABLE", format!("it is superseded by {}", handover.to))),
            None => Ok(at),
        }
    }

    fn version_of(&self, at: RunIndex, version: Option<&String>) -> Result<Arc<LoadedDefinition>, Rejection> {
        let current = self.runs[at.0].run.definition();
        let Some(version) = version else { return Ok(Arc::clone(current)) };
        let missing =
            || Rejection::because("WORKFLOW_NOT_FOUND", format!("version {version} is not among the documents"));
        self.definition(&current.name, Some(version)).ok_or_else(missing)
    }

    pub(super) fn redrive(&mut self, step: &RedriveStep) -> Result<Value, Rejection> {
        let at = self.recoverable(step.to.as_ref())?;
        if let Some(item) = &step.item {
            return self.redeliver(at, item);
        }
        let definition = self.version_of(at, step.version.as_ref())?;
        let input = step.input.as_ref().map(|sent| sent.0.clone());
        let command = || {
            let redrive = Redrive {
                steps: step.steps.as_ref().map(|steps| steps.iter().map(|key| Key::from(key.as_str())).collect()),
                action: step.action.unwrap_or(RedriveAction::Retry),
                output: step.output.clone().map(|sent| sent.0),
            };
            let RedriveStep { change_compensations, end_attempt, .. } = *step;
            let options = RedriveOptions { input: input.clone(), change_compensations, end_attempt };
            let recovery = Some(Recovery::RedriveWith(redrive, options));
            Migrate { definition: Arc::clone(&definition), drop_compensations: false, recovery }
        };
        let simulated = &mut self.runs[at.0];
        simulated.run.lend_history(input.as_ref().map(|_| simulated.history.clone()).unwrap_or_default());
        // The command itself reports its refusal.
        let affected = command().affected_work(&simulated.run, self.now_ms).unwrap_or_default();
        let Some(recovered) = self.consent(at, &affected, &definition, step.on_repeat) else { return Ok(skipped()) };
        let code = if step.version.is_some() { "NOT_MIGRATABLE" } else { "NOT_REDRIVABLE" };
        self.migrate_run(at, command(), code)?;
        self.recoveries.push(Recovered { input, ..recovered });
        Ok(Value::Null)
    }

    pub(super) fn migrate(&mut self, step: &MigrateStep) -> Result<Value, Rejection> {
        let at = self.newest(target(step.to.as_ref())).ok_or("NOT_FOUND")?;
        let definition = self.version_of(at, Some(&step.version))?;
        self.migrate_run(at, Migrate { definition, drop_compensations: false, recovery: None }, "NOT_MIGRATABLE")?;
        Ok(Value::Null)
    }

    fn migrate_run(&mut self, at: RunIndex, command: Migrate, code: &'static str) -> Result<(), Rejection> {
        let check = self.send_to_run(at, command);
        self.effects(at);
        check?.obstacles.first().map_or(Ok(()), |obstacle| Err(Rejection::because(code, obstacle.message.clone())))
    }

    fn redeliver(&mut self, newest: RunIndex, id: &str) -> Result<Value, Rejection> {
        let execution_id = self.runs[newest.0].run.execution_id().to_owned();
        let found = self.executions[&execution_id].iter().zip(1..).find_map(|(at, number)| {
            let ledger = self.ledger(*at);
            let item = ledger.open_items().find(|item| item.id(number) == id)?.clone();
            Some((*at, item, ledger))
        });
        let unknown = || Rejection::because("NOT_REDRIVABLE", format!("there is no open item {id}"));
        let (at, item, ledger) = found.ok_or_else(unknown)?;
        let simulated = &self.runs[at.0];
        let received = &simulated.history[item.signal.map_or(0, |seq| seq as usize - 1)];
        let command = Redeliver::new(&simulated.run, &ledger, &item, received, self.runs[newest.0].run.definition())?;
        if Redeliver::work(&ledger, &item).any(|row| self.has_undone_child_work(row)) {
            return Err(Refusal::NotRedrivable(Redeliver::COMPENSATED).into());
        }
        self.send_to_execution(&execution_id, command.0)?;
        let items = vec![(item.name(), item.revision)];
        self.runs[at.0].run.close_items(CloseItems { items, resolution: Resolution::Redelivered });
        Ok(Value::Null)
    }

    fn has_undone_child_work(&self, row: &EffectRow) -> bool {
        let mut runs = row.children().iter().filter_map(|id| self.executions.get(id)).flatten();
        runs.any(|at| self.ledger(*at).effects.iter().any(|row| row.may_be_undone() || self.has_undone_child_work(row)))
    }

    pub(super) fn rerun(&mut self, step: &RerunStep) -> Result<Value, Rejection> {
        let at = self.recoverable(step.to.as_ref())?;
        let id = step.id.clone().unwrap_or_else(|| format!("{}-rerun", target(step.to.as_ref())));
        if self.executions.contains_key(&id) {
            return Err("EXECUTION_EXISTS".into());
        }
        let definition = self.version_of(at, step.version.as_ref())?;
        let corrected = step.input.as_ref().map(|sent| accept_input(&definition, NEWEST_RULES, sent.0.clone()));
        let corrected = corrected.transpose().map_err(Refusal::InvalidInput)?;
        let plan = self.plan(at, &definition, step, corrected.as_ref());
        let plan = plan.and_then(|plan| plan.check_settled(&self.ledger(at)).map(|()| plan));
        let plan = plan.map_err(|reason| Rejection::because("INVALID_REQUEST", reason))?;
        let origin = &self.runs[at.0].run;
        let affected = AffectedWork::of_units(&origin.facts(self.now_ms), &plan.repeated_units);
        let input = corrected.clone().or_else(|| origin.state().head.input.clone()).unwrap_or_default();
        let Some(recovered) = self.consent(at, &affected, &definition, step.on_repeat) else { return Ok(skipped()) };
        let start = StartRun { kept: plan.events, is_rerun: true, ..StartRun::new(Start::with_input(input)) };
        self.start_run(&id, &definition, start, None)?;
        let units = plan.kept_units.into_iter().collect();
        self.runs[at.0].handover = Some(Handover { to: id, units, is_release: false });
        self.recoveries.push(Recovered { input: corrected, ..recovered });
        Ok(Value::Null)
    }

    fn plan(
        &self,
        at: RunIndex,
        new: &LoadedDefinition,
        step: &RerunStep,
        input: Option<&Payload>,
    ) -> Result<RerunPlan, String> {
        let (run, history) = (&self.runs[at.0].run, &self.runs[at.0].history);
        match input {
            _ if run.state().head.parent.is_some() => Err("a case reruns no child; rerun its parent".to_owned()),
            Some(input) => {
                plan_corrected_rerun(run, history, new, &step.from, input, step.change_compensations).map(|it| it.0)
            }
            None => plan_rerun(run.state(), run.definition(), new, &step.from),
        }
    }

    /// `None` if the request is skipped, because it needs a consent that it lacks.
    fn consent(
        &mut self,
        at: RunIndex,
        affected: &AffectedWork,
        definition: &LoadedDefinition,
        on_repeat: OnRepeat,
    ) -> Option<Recovered> {
        let mut forecasts = Vec::new();
        self.forecast(at, affected, definition, &mut forecasts);
        if on_repeat == OnRepeat::Skip && forecasts.iter().any(|(_, forecast)| forecast.needs_consent()) {
            let id = self.runs[at.0].run.execution_id();
            self.notes.push(format!("a request for {id} was skipped, because it would harm earlier work"));
            return None;
        }
        let had_ended = self.runs[at.0].run.state().is_over();
        Some(Recovered { position: self.timeline.len(), had_ended, input: None, forecasts })
    }

    /// Adds the forecast of a run, and of the children whose units run again.
    fn forecast(
        &self,
        at: RunIndex,
        affected: &AffectedWork,
        definition: &LoadedDefinition,
        forecasts: &mut Vec<(RunIndex, Forecast)>,
    ) {
        let simulated = &self.runs[at.0];
        let fold = LedgerFold::of(&simulated.history);
        let mut children = VecDeque::from(affected.started_children(&simulated.run.facts(self.now_ms), &fold));
        forecasts.push((at, Forecast::new(&simulated.run, fold, affected, definition)));
        while let Some(child) = children.pop_front() {
            let runs = self.executions.get(&child.id).map_or(&[][..], Vec::as_slice);
            let Some(&newest) = runs.last().filter(|at| is_child_of(self.runs[at.0].run.state(), &child.parent)) else {
                continue;
            };
            let run = &self.runs[newest.0].run;
            let recovery = Some(Recovery::ByParent(child.parent.attempt + 1));
            let command = Migrate { definition: Arc::clone(run.definition()), drop_compensations: false, recovery };
            match child.version.as_ref().map(|_| command.affected_work(run, self.now_ms)) {
                Some(_) if run.state().head.status == RunStatus::Completed => {}
                Some(Ok(continued)) => self.forecast(newest, &continued, run.definition(), forecasts),
                _ => {
                    children.extend(child.earlier_children());
                    for at in runs {
                        let run = &self.runs[at.0].run;
                        let all = AffectedWork::of_restart(&run.facts(self.now_ms));
                        self.forecast(*at, &all, run.definition(), forecasts);
                    }
                }
            }
        }
    }
}

fn skipped() -> Value {
    Value::map([("skipped", Value::from(true))])
}
