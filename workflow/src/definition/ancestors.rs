//! The blocks around a step.

use super::{Definition, Step};

/// `step` and the block steps around it, innermost first.
pub(crate) fn with_ancestors<'a>(definition: &'a Definition, step: &'a Step) -> impl Iterator<Item = &'a Step> {
    std::iter::successors(Some(step), move |step| step.parent.map(|parent| definition.step(parent)))
}

pub(crate) fn is_in_handler(definition: &Definition, step: &Step) -> bool {
    let top = with_ancestors(definition, step).last().unwrap_or(step);
    definition.root.steps.get(top.position as usize) != definition.by_id.get(&top.id)
}
