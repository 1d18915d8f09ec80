//! Plans a rerun: the events that give a new run the results of a finished one, its *origin*.
//!
//! - `select`: chooses the units to keep
//! - `compatibility`: checks them against another version
//! - `correction`: checks them against another input
//! - `function`: checks the steps of durable functions
//! - `events`: writes them as events
//!
//! The events name no queue, child, signal or timer, so they have no outside effect.

use std::collections::HashSet;

use crate::decide::has_always;
use crate::definition::ancestors::is_in_handler;
use crate::definition::extras::LoadedDefinition;
use crate::definition::{Definition, Step};
use crate::event::working::Event;
use crate::function::{function_of, is_added};
use crate::key::{self, COMPENSATE, Key, ROOT};
use crate::ledger::Ledger;
use crate::state::run_state::RunState;
use crate::state::{Execution, Status, UndoOutcome, Unit};
use crate::suggestion::nearest;
use crate::value::Payload;

mod compatibility;
pub(crate) mod correction;
mod events;
mod function;
mod select;

/// Maximum number of events of a plan. They are committed together.
const EVENTS_MAX: usize = 20_000;
/// Maximum size of a plan's events and their keys.
const BYTES_MAX: usize = 3 << 20;

/// The work that a rerun keeps and repeats. A step with several units can be in both lists.
#[derive(Clone, Debug, PartialEq)]
pub struct RerunPlan {
    /// The events to write between `WorkflowCreated` and `WorkflowStarted`.
    pub events: Vec<Event>,
    /// Ids of the steps whose results are kept.
    pub kept_steps: Vec<String>,
    /// Ids of the steps that had started and are not kept.
    pub repeated_steps: Vec<String>,
    /// The keys of those steps' units in the origin, with those of earlier attempts of their blocks.
    pub repeated_units: Vec<Key>,
    /// The keys of the origin's units whose results are kept.
    pub kept_units: Vec<Key>,
    /// The id of a step whose kept work the origin's version or the new one can compensate.
    pub compensable_step: Option<String>,
    /// True if a kept step depends on one that runs again. Versions before 0.9.0 would not wait for that one.
    pub skips_ahead: bool,
}

impl RerunPlan {
    /// Refuses to keep work whose skipped compensation an operator has settled. `ledger` is that of the origin.
    ///
    /// # Errors
    /// The reason, for the user.
    pub fn check_settled(&self, ledger: &Ledger) -> Result<(), String> {
        let kept: HashSet<&Key> = self.kept_units.iter().collect();
        let Some((_, scope)) = ledger.undone_by_hand().find(|(row, _)| kept.contains(&row.unit)) else { return Ok(()) };
        let from = if is_added(scope) { scope } else { key::last_segment(scope).id };
        Err(format!(
            "the compensation of `{scope}` was settled, so its work may have been undone by hand; rerun from `{from}` \
             or earlier"
        ))
    }
}

/// A unit of the origin that the new run receives.
struct KeptUnit<'a> {
    /// The key in the origin.
    source: Key,
    /// The unit's step in the origin's definition.
    step: &'a Step,
    unit: &'a Unit,
    output: Option<Payload>,
    extent: Extent,
    /// For a function, the key of its first activation.
    activation: Option<Key>,
    /// Replaces the input of that activation.
    function_input: Option<Payload>,
    /// Replaces the items of a `for`.
    items: Option<Vec<Payload>>,
}

/// The part of a unit that is kept.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// The unit with its outcome.
    Whole,
    /// Some of a container's content. The container is open in the new run.
    Partial,
    /// Only the fact that a kept container ended without this unit, as with the loser of a race.
    /// A step of a function also keeps its content and results, but no compensation.
    Abandoned,
}

/// Plans a run of `new` that repeats `from_step` and all that depends on it. `old` is the origin's last definition.
///
/// # Errors
/// The reason for a refusal, for the user.
pub fn plan_rerun(
    origin: &RunState,
    old: &LoadedDefinition,
    new: &LoadedDefinition,
    from_step: &str,
) -> Result<RerunPlan, String> {
    plan_edited(origin, old, new, from_step, |_| Ok(()))
}

fn plan_edited(
    origin: &RunState,
    old: &LoadedDefinition,
    new: &LoadedDefinition,
    from_step: &str,
    edit: impl FnOnce(&mut [KeptUnit<'_>]) -> Result<(), String>,
) -> Result<RerunPlan, String> {
    if !origin.is_over() {
        return Err("the execution has not finished; wait for it, or migrate it".to_owned());
    }
    let chosen = function::find_added(origin, new, from_step)?;
    let from = find_step(new, chosen.map_or(from_step, function::document_step))?;
    let kept = select::select(origin, old, new, from, chosen)?;
    function::check_version(origin, &kept, [old, new])?;
    let mut kept = compatibility::adapt(kept, old, new)?;
    edit(&mut kept)?;
    let repeated = repeated_units(origin, &kept);
    let versions = [old, new].into_iter().filter_map(|it| Some((it, it.step_named(&from.id)?)));
    let requested = versions.flat_map(|(definition, from)| select::requested(definition, from, chosen)).collect();
    check_unknown_outcomes(origin, &repeated, &requested)?;
    function::check_repeats(origin, &repeated, &requested, chosen)?;
    let events = events::write(origin, &kept, &new.extras);
    let bytes: usize = events.iter().map(|event| event.weight() + event.step().map_or(0, |key| key.len())).sum();
    if events.len() > EVENTS_MAX || bytes > BYTES_MAX {
        return Err(too_large());
    }
    let in_order = |keys: &[&str]| -> Vec<String> {
        let ids: HashSet<_> = keys.iter().map(|key| key::last_segment(key).id).collect();
        let steps = new.steps.iter().filter(|step| ids.contains(&*step.id)).map(|step| step.id.clone());
        steps.chain(function::names(origin, keys.iter().copied())).collect()
    };
    let (kept_steps, repeated_steps) = (in_order(&Vec::from_iter(sources(&kept, Extent::Whole))), in_order(&repeated));
    let repeated_units = repeated.into_iter().chain(repeated_earlier_units(origin, &kept)).map(Key::from).collect();
    let compensable = kept.iter().find(|kept| is_compensable(kept, new));
    let compensable_step = compensable.map(|kept| function::document_step(&kept.source).to_owned());
    let skips_ahead = skips_ahead(&kept, new);
    if skips_ahead && !has_always(new) {
        return Err(format!("kept work follows a step with `always`, which version {} lacks; restore it", new.version));
    }
    let kept_units = kept.iter().filter(|kept| kept.extent == Extent::Whole).map(|kept| kept.source.clone()).collect();
    Ok(RerunPlan { events, kept_steps, repeated_steps, repeated_units, kept_units, compensable_step, skips_ahead })
}

fn is_compensable(kept: &KeptUnit<'_>, new: &Definition) -> bool {
    (kept.extent == Extent::Partial || kept.extent == Extent::Whole && kept.unit.happened())
        && new.step_named(&kept.step.id).into_iter().chain([kept.step]).any(|step| step.compensate.is_some())
}

fn skips_ahead(kept: &[KeptUnit<'_>], new: &Definition) -> bool {
    let whole = sources(kept, Extent::Whole);
    kept.iter().filter(|kept| kept.extent != Extent::Abandoned).any(|kept| {
        let mut dependencies = new.step_named(&kept.step.id).into_iter().flat_map(|step| &step.depends_on);
        dependencies.any(|index| !whole.contains(&*key::join(key::parent(&kept.source), &new.step(*index).id)))
    })
}

fn too_large() -> String {
    format!("the results to keep exceed {} MiB or {EVENTS_MAX} events; rerun from an earlier step", BYTES_MAX >> 20)
}

fn find_step<'a>(definition: &'a Definition, id: &str) -> Result<&'a Step, String> {
    let Some(step) = definition.step_named(id) else {
        let advice = nearest(id, definition.steps.iter().map(|step| &*step.id))
            .map_or_else(|| "name a step by its id".to_owned(), |nearest| format!("did you mean `{nearest}`?"));
        return Err(format!("version {} has no step `{id:.100}`; {advice}", definition.version));
    };
    if is_in_handler(definition, step) {
        return Err(format!("`{id}` belongs to a handler; name a step outside the handlers"));
    }
    Ok(step)
}

fn sources<'k>(kept: &'k [KeptUnit<'_>], extent: Extent) -> HashSet<&'k str> {
    kept.iter().filter(|kept| kept.extent == extent).map(|kept| &*kept.source).collect()
}

/// Refuses to repeat work that may still be in effect, unless the user has asked for it with `from_step`.
fn check_unknown_outcomes(origin: &Execution, repeated: &[&str], requested: &HashSet<&str>) -> Result<(), String> {
    let outcome = |at: &str| origin.undos.get(at).and_then(|undo| undo.outcome);
    let is_undoing = |at: &str| outcome(at).is_some() || origin.unit(&format!("{COMPENSATE}{at}")).is_some();
    for key in repeated.iter().filter(|key| function_of(key).is_none()) {
        let id = key::last_segment(key).id;
        let Some(unit) = origin.unit(key).filter(|unit| unit.idempotency_key.is_some()) else { continue };
        if !requested.contains(id)
            && (unit.unknown || unit.is_in_flight() || unit.happened() && key::chain(key).any(is_undoing))
            && !key::chain(key).any(|at| outcome(at) == Some(UndoOutcome::Done))
        {
            return Err(format!(
                "`{key}` may have taken effect and was not compensated; to repeat it, rerun from `{id}` or earlier"
            ));
        }
    }
    Ok(())
}

/// The keys of the origin's units that had started and are not kept.
fn repeated_units<'a>(origin: &'a Execution, kept: &[KeptUnit<'_>]) -> Vec<&'a str> {
    let (whole, partial) = (sources(kept, Extent::Whole), sources(kept, Extent::Partial));
    let started = origin.units.under(ROOT).filter(|(_, unit)| unit.status != Status::Skipped).map(|(key, _)| &**key);
    started
        .filter(|key| !partial.contains(key) && !is_of_earlier_attempt(origin, key))
        .filter(|key| !key::chain(key).any(|at| whole.contains(at)))
        .collect()
}

/// The keys of the units in earlier attempts of blocks, unless the same unit of the last attempt is kept.
fn repeated_earlier_units<'a>(origin: &'a Execution, kept: &[KeptUnit<'_>]) -> Vec<&'a str> {
    let without_attempts = |key: &str| Vec::from_iter(key::segments(key).map(key::unit_of)).join(".");
    let whole: HashSet<String> = sources(kept, Extent::Whole).into_iter().map(without_attempts).collect();
    let earlier = origin.units.under(ROOT).map(|(key, _)| &**key).filter(|key| is_of_earlier_attempt(origin, key));
    earlier.filter(|key| !key::chain(&without_attempts(key)).any(|at| whole.contains(at))).collect()
}

fn is_of_earlier_attempt(origin: &Execution, key: &str) -> bool {
    key::chain(key).any(|path| {
        let attempt = key::last_segment(path).attempt;
        attempt.is_some() && attempt != origin.unit(key::unit_of(path)).map(|unit| unit.attempt)
    })
}

#[cfg(test)]
mod tests;
