//! Dependencies through the results that a rerun keeps.
//!
//! A rerun takes a lock again if its `always` compensation has released it, but keeps the work that was done under the
//! lock. A kept step can therefore be ahead of its own dependencies, and the steps after it must wait for those too.

use std::collections::HashSet;

use crate::decide::facts::Facts;
use crate::definition::Definition;
use crate::key;

pub(crate) fn has_always(definition: &Definition) -> bool {
    definition.steps.iter().any(|step| step.compensate.as_ref().is_some_and(|undo| undo.always))
}

impl Facts<'_> {
    /// True if the unit or a kept container around it depends on an unresolved step, directly or through kept steps.
    pub(super) fn waits_behind_kept_steps(&self, key: &str) -> bool {
        // Kept units have the time of the run's creation. For others with that time, the search finds nothing.
        let created_at_ms = self.state.head.created_at_ms;
        let waits = |at: &str| {
            let is_new_or_kept = self.unit(at).is_none_or(|unit| unit.opened && unit.started_at_ms == created_at_ms);
            let (mut pending, mut seen) = (Vec::from_iter(self.step(at).filter(|_| is_new_or_kept)), HashSet::new());
            while let Some(step) = pending.pop() {
                let dependencies = step.depends_on.iter().map(|index| self.definition.step(*index));
                for dependency in dependencies.filter(|dependency| seen.insert(dependency.position)) {
                    match self.unit(&key::join(key::parent(at), &dependency.id)).filter(|unit| unit.lets_go()) {
                        None => return true,
                        Some(unit) if unit.finished_at_ms == Some(created_at_ms) => pending.push(dependency),
                        Some(_) => {}
                    }
                }
            }
            false
        };
        has_always(self.definition) && key::chain(key).filter(|at| key::step_of(at) == *at).any(waits)
    }

    /// True if a dependant of a step that has just been resolved already has a unit.
    pub(super) fn is_kept_dependent(&self, key: &str) -> bool {
        self.unit(key).is_some() && has_always(self.definition)
    }
}
