//! Moves a run to another definition, and optionally redrives it in the same batch.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::correction::CorrectionCheck;
use super::recovery::{AffectedWork, Recovery, unmoved_children, unnamed_units};
use super::redrive::{awaiting_retry, corrected_later, retried, unsafe_retry};
use super::redrive_options::RedriveOptions;
use super::{Command, CommandContext, Refusal};
use crate::collect::CollectTree;
use crate::command::migration::{Checker, MigrationCheck};
use crate::command::run::Run;
use crate::decide::Corrections;
use crate::decide::creation::accept_input;
use crate::decide::facts::Facts;
use crate::decide::work_queue::WorkQueue;
use crate::definition::extras::LoadedDefinition;
use crate::event::working::Event;
use crate::key::Key;
use crate::value::Payload;

/// Changes a run's definition, unless the answer has obstacles. The history does not show the change, so the caller
/// must store it as a [`Migration`](crate::command::migration::Migration) with the batch.
#[derive(Debug)]
pub struct Migrate {
    /// The new definition.
    pub definition: Arc<LoadedDefinition>,
    /// Allows started work to lose its compensation.
    pub drop_compensations: bool,
    /// If this is refused, the run is not migrated either.
    pub recovery: Option<Recovery>,
}

/// The changes of a [`Migrate`]. They do not apply if `check` has obstacles.
#[derive(Default)]
struct Plan {
    check: MigrationCheck,
    /// The revised steps of all migrations.
    revised: BTreeSet<String>,
    events: Vec<Event>,
    /// The corrected input, with its defaults.
    input: Option<Payload>,
    /// The items that this input replaces.
    items: BTreeMap<Key, Payload>,
    /// Warnings about what keeps the old input.
    uncorrected: Vec<String>,
}

impl Migrate {
    fn plan(self, run: &Run, now_ms: u64) -> Result<Plan, Refusal> {
        let Self { definition, drop_compensations, mut recovery } = self;
        if let Some(Recovery::RedriveWith(_, RedriveOptions { input: Some(input), .. })) = &mut recovery {
            *input = accept_input(&definition, run.rules(), input.clone()).map_err(Refusal::InvalidInput)?;
        }
        let options = recovery.as_ref().and_then(Recovery::options).cloned().unwrap_or_default();
        let mut check = MigrationCheck::default();
        if definition.hash != run.definition.hash {
            check = Checker::new(run, &definition).in_place(recovery.as_ref(), drop_compensations);
        }
        if !check.obstacles.is_empty() {
            return Ok(Plan { check, ..Plan::default() });
        }
        let revised = run.work_queue.revised_steps() | &check.revised_steps;
        let facts = Facts { new_input: options.input.as_ref(), ..run.facts(now_ms).with_definition(&definition) };
        let changes = facts.list_changes();
        let facts = Facts { new_items: Some(&changes.items), ..facts };
        let evaluated = facts.revised_steps(&revised);
        let mut uncorrected = Vec::new();
        let mut events = recovery.map(|recovery| recovery.events(&facts, &evaluated)).transpose()?.unwrap_or_default();
        let changes_calls = definition.hash != run.definition.hash || options.input.is_some();
        if let Some(step) = unsafe_retry(&facts, &evaluated, retried(&events).chain(corrected_later(&facts, &events))) {
            check.refuse_step(&step, "may have taken effect, and its input would change; resolve or fail it");
        } else if changes_calls && let Some(step) = unsafe_retry(&facts, &evaluated, awaiting_retry(facts.state)) {
            check.refuse_step(&step, "may have taken effect, and would be retried with another input");
        } else if facts.new_input.is_some() {
            match CorrectionCheck::new(run, facts, &events).run(&options, &changes) {
                Ok(correction) => {
                    events.extend(correction.events);
                    uncorrected = correction.warnings;
                }
                Err(reason) => check.refuse(reason),
            }
        }
        Ok(Plan { check, revised, events, input: options.input, items: changes.items, uncorrected })
    }

    /// The earlier work that this command would affect. It runs no rules.
    ///
    /// # Errors
    /// The reason why the command would be refused.
    pub fn affected_work(self, run: &Run, now_ms: u64) -> Result<AffectedWork, String> {
        let definition = Arc::clone(&self.definition);
        let named = match &self.recovery {
            Some(Recovery::Redrive(redrive) | Recovery::RedriveWith(redrive, _)) => redrive.steps.clone(),
            _ => None,
        };
        let moves_for_parent =
            matches!(self.recovery, Some(Recovery::ByParent(_))) && definition.hash != run.definition.hash;
        let Plan { check, revised, events, input, items, mut uncorrected } =
            self.plan(run, now_ms).map_err(|refusal| match refusal {
                Refusal::NotRedrivable(reason) => reason.to_owned(),
                other => other.to_string(),
            })?;
        match check.obstacles.first() {
            Some(obstacle) => Err(format!("it cannot move to version {}: {}", definition.version, obstacle.message)),
            None => {
                let facts = run.facts(now_ms).with_definition(&definition);
                let facts = Facts { new_input: input.as_ref(), new_items: Some(&items), ..facts };
                let revised = facts.revised_steps(&revised);
                let unnamed = named.map(|named| unnamed_units(&named, &events)).unwrap_or_default();
                let mut affected = AffectedWork::of_events(&facts, run.keys.rules, &revised, &events);
                affected.add_waiting_children(run, &facts, &revised, &check.revised_steps);
                affected.add_corrected_children(&facts, &revised);
                if moves_for_parent {
                    uncorrected.extend(unmoved_children(&facts, &events));
                }
                Ok(AffectedWork { unnamed, uncorrected, ..affected })
            }
        }
    }
}

impl Command for Migrate {
    type Answer = MigrationCheck;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<MigrationCheck, Refusal> {
        let definition = Arc::clone(&self.definition);
        let Plan { check, revised, events, .. } = self.plan(context.run, context.now_ms)?;
        if check.obstacles.is_empty() {
            let facts = context.run.facts(context.now_ms).with_definition(&definition);
            context.run.work_queue = WorkQueue::of_everything(&facts, Corrections::Applied).with_revised_steps(revised);
            context.run.definition = definition;
            events.into_iter().for_each(|event| context.emit(event));
        }
        Ok(check)
    }
}

impl Run {
    /// Restores the revised steps of all migrations of a stored run.
    #[must_use]
    pub fn with_revised_steps(self, steps: impl IntoIterator<Item = String>) -> Self {
        Self { work_queue: self.work_queue.with_revised_steps(steps.into_iter().collect_tree()), ..self }
    }
}
