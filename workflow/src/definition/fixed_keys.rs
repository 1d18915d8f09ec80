//! Finds the signals whose idempotency keys cannot change if they are lost and repeated.

use super::correlation::is_keyed_signal;
use super::extras::LoadedDefinition;
use super::{Kind, Step, StepIndex};

/// True if at most one unit can ever take the signal.
pub(crate) fn has_fixed_keys(definition: &LoadedDefinition, signal: &str) -> bool {
    // Another execution can take a keyed signal. The keys of a handler follow the `dedup_id`, but clients generate one
    // if the sender gives none, so a repeat may have another.
    if is_keyed_signal(definition, signal)
        || definition.handlers.event.contains_key(signal)
        || definition.extras.functions.values().any(|function| function.uses.signals.contains(signal))
    {
        return false;
    }
    let is_wait = |step: &Step| matches!(&step.kind, Kind::Await(wait) if wait.signals.iter().any(|it| it == signal));
    let mut waits = (0..).zip(&definition.steps).filter(|(_, step)| is_wait(step)).map(|(index, _)| StepIndex(index));
    let continues = definition.steps.iter().any(|step| matches!(step.kind, Kind::ContinueAsNew { .. }));
    waits.next().is_none_or(|wait| waits.next().is_none() && !continues && runs_once(definition, wait))
}

/// True if the step is outside all handlers, loops and retries.
fn runs_once(definition: &LoadedDefinition, index: StepIndex) -> bool {
    let step = &definition.steps[index.0 as usize];
    let repeats = step.repeat.is_some() || step.for_each.is_some() || step.retry.is_some();
    !repeats && step.parent.map_or_else(|| definition.root.steps.contains(&index), |it| runs_once(definition, it))
}
