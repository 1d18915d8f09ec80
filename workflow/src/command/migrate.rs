//! Moves a run to another definition, and optionally redrives it in the same batch.

use std::sync::Arc;

use super::redrive::unsafe_retry;
use super::{Command, CommandContext, Redrive, Refusal};
use crate::decide::Corrections;
use crate::migration::{Checker, MigrationCheck};
use crate::working::{LoadedDefinition, Run, WorkQueue};

/// Changes a run's definition, unless the answer has obstacles. The history does not show the change, so the caller
/// must store it as a [`Migration`](crate::migration::Migration) with the batch.
#[derive(Debug)]
pub struct Migrate {
    /// The new definition.
    pub definition: Arc<LoadedDefinition>,
    /// Allows started work to lose its compensation.
    pub drop_compensations: bool,
    /// If this is refused, the run is not migrated either.
    pub redrive: Option<Redrive>,
}

impl Command for Migrate {
    type Answer = MigrationCheck;

    fn decide(self, context: &mut CommandContext<'_>) -> Result<MigrationCheck, Refusal> {
        let Self { definition, drop_compensations, redrive } = self;
        let mut check = MigrationCheck::default();
        if definition.hash != context.definition().hash {
            check = Checker::new(context.run, &definition).in_place(redrive.is_some(), drop_compensations);
        }
        if !check.obstacles.is_empty() {
            return Ok(check);
        }
        let revised = context.run.work_queue.revised_steps() | &check.revised_steps;
        let events = redrive.map(|redrive| redrive.events_after_migrations(context.state(), &revised));
        let events = events.transpose()?.unwrap_or_default();
        let facts = context.run.facts(context.now_ms).with_definition(&definition);
        if let Some(step) = unsafe_retry(&facts, &revised, &events) {
            check.refuse_step(&step, "may have taken effect, and its input would change; resolve or fail it");
            return Ok(check);
        }
        context.run.work_queue = WorkQueue::of_everything(&facts, Corrections::Applied).with_revised_steps(revised);
        context.run.definition = definition;
        events.into_iter().for_each(|event| context.emit(event));
        Ok(check)
    }
}

impl Run {
    /// Restores the revised steps of all migrations of a stored run.
    #[must_use]
    pub fn with_revised_steps(self, steps: impl IntoIterator<Item = String>) -> Self {
        Self { work_queue: self.work_queue.with_revised_steps(steps.into_iter().collect()), ..self }
    }
}
