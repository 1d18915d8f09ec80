//! Finds the units of a finished run that may have taken effect, and that no compensation has undone.

use std::collections::BTreeSet;

use workflow::internal::working::{has_left_work, is_activation};
use workflow::key::{self, COMPENSATE};
use workflow::state::{Status, Unit, Work};

/// True if the unit's outcome is unknown, or it is a child that has left work in effect.
pub(crate) fn may_have_taken_effect(unit: &Unit) -> bool {
    // A forced cancel leaves units in flight. A child among them reports its own.
    let was_left = unit.is_in_flight() && !matches!(unit.work, Some(Work::Child(_)));
    unit.idempotency_key.is_some() && (unit.unknown || was_left || has_left_work(unit))
}

#[derive(Default)]
pub(crate) struct UncertainEffects {
    unknown: Vec<String>,
    undone: BTreeSet<String>,
}

impl UncertainEffects {
    /// Call this for every unit of the run, in any order.
    pub(crate) fn add(&mut self, key: &str, unit: &Unit) {
        match key.strip_prefix(COMPENSATE) {
            Some(undone) if unit.status == Status::Succeeded => _ = self.undone.insert(undone.to_owned()),
            None if may_have_taken_effect(unit) && !is_activation(key) => self.unknown.push(key.to_owned()),
            _ => {}
        }
    }

    /// The compensation of a block covers the units inside it.
    pub(crate) fn into_keys(mut self) -> Vec<String> {
        self.unknown.retain(|key| !key::chain(key).any(|at| self.undone.contains(at)));
        self.unknown
    }
}
