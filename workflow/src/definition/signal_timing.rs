//! Finds the signals whose time of arrival can decide which unit handles them, and thus its idempotency keys.

use super::extras::LoadedDefinition;
use super::{Kind, Step};

/// True for a function's signal, because only its code knows. In a document, several waits must be able to take the
/// signal, and one must be able to end without it.
pub(crate) fn can_affect_keys(definition: &LoadedDefinition, signal: &str) -> bool {
    let mut uses = definition.extras.functions.values().map(|function| &function.uses);
    if uses.any(|uses| uses.signals.contains(signal) || uses.keyed_signals.contains(signal)) {
        return true;
    }
    let is_wait = |step: &&Step| matches!(&step.kind, Kind::Await(wait) if wait.signals.iter().any(|it| it == signal));
    let parent = |step: &&Step| step.parent.map(|index| &definition.steps[index.0 as usize]);
    let waits = || definition.steps.iter().filter(is_wait);
    let with_blocks = || waits().flat_map(|wait| std::iter::successors(Some(wait), parent));
    let has_several_waits = waits().count() > 1
        || with_blocks().any(|step| step.repeat.is_some() || step.for_each.is_some() || step.retry.is_some())
        || definition.steps.iter().any(|step| matches!(step.kind, Kind::ContinueAsNew { .. }));
    has_several_waits && with_blocks().any(|step| can_end_early(step) || definition.root.done_when.is_some())
}

fn can_end_early(step: &Step) -> bool {
    let has_own_end = match &step.kind {
        Kind::Await(wait) => wait.timeout.is_some(),
        Kind::Steps(block) => block.done_when.is_some(),
        _ => false,
    };
    has_own_end || step.deadline.is_some()
}
