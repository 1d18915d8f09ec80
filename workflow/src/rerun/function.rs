//! The checks of a rerun that concern the steps of durable functions.

use std::collections::HashSet;

use super::{Extent, KeptUnit};
use crate::command::migration::keeps_contract;
use crate::definition::ancestors::with_ancestors;
use crate::definition::extras::LoadedDefinition;
use crate::event::{CloseReason, Seq};
use crate::function::spec::{Abandoned, AddedKind};
use crate::function::{function_of, is_added, name_of};
use crate::key::{self, ROOT};
use crate::state::UndoOutcome;
use crate::state::run_state::RunState;

/// The id of the document's step that is `key` or has added it.
pub(super) fn document_step(key: &str) -> &str {
    key::last_segment(function_of(key).unwrap_or(key)).id
}

/// The sequence number at which an added step or one of its iterations began.
pub(super) fn added_seq(origin: &RunState, key: &str) -> Seq {
    let row = origin.tables.added_step(key).filter(|_| key::last_segment(key).iteration.is_none());
    row.map(|row| row.seq).or_else(|| Some(origin.unit(key)?.since)).unwrap_or(0)
}

/// The added step that `from` names, by its key or by a name that only it has.
pub(super) fn find_added<'a>(
    origin: &'a RunState,
    new: &LoadedDefinition,
    from: &str,
) -> Result<Option<&'a str>, String> {
    if new.step_named(from).is_some() {
        return Ok(None);
    }
    let has_name = |key: &str| name_of(key) == from && key::last_segment(key).iteration.is_none();
    let keys = origin.units.under(ROOT).map(|(key, _)| &**key);
    let found: Vec<_> = keys.filter(|key| is_added(key) && (*key == from || has_name(key))).take(2).collect();
    let key = match found[..] {
        [] if function_of(from).is_none() => return Ok(None),
        [] => return Err(format!("no function has added `{from:.200}`; `orbit units` lists the keys")),
        [key] => key,
        [key, ..] => return Err(format!("several steps have the name `{from}`; give a key, such as `{key}`")),
    };
    let id = document_step(key);
    if let Some(scope) = key::chain(key).filter(|at| is_added(at) && has_lost(origin, at)).last().map(key::parent) {
        let from = if is_added(scope) { scope } else { id };
        return Err(format!("`{from}` ended without `{key}`, and would do so again; rerun from `{from}`"));
    }
    let mut around = new.step_named(id).into_iter().flat_map(|step| with_ancestors(new, step).skip(1));
    // The steps after the function would repeat in all elements and iterations.
    match around.find(|step| step.for_each.is_some() || step.repeat.is_some()) {
        Some(block) => Err(format!("`{key}` is inside the loop `{}`; rerun from `{id}`", block.id)),
        None => Ok(Some(key)),
    }
}

/// True if the scope around a step has returned, or its race was decided, before the step had a result.
fn has_lost(origin: &RunState, step: &str) -> bool {
    let scope = key::parent(step);
    let done = origin.unit(step).and_then(|unit| origin.tables.effective_seq(step, unit));
    let is_race = origin.tables.added_kind(scope) == Some(AddedKind::Race);
    let closing = origin.closing(scope).filter(|closing| done.is_none_or(|done| closing.seq < done));
    closing.is_some_and(|it| it.reason == CloseReason::Done || is_race && it.reason == CloseReason::Failed)
        || abandoned_earlier(origin, step).is_some()
}

/// Set if the origin is a rerun, and has only the record of this step. It lacks the closings and compensations.
pub(super) fn abandoned_earlier(origin: &RunState, key: &str) -> Option<Abandoned> {
    origin.tables.compiled_step(key)?.spec.kept_abandoned
}

/// True if a step may have taken effect, and no compensation has undone it.
pub(super) fn is_in_effect(origin: &RunState, key: &str) -> bool {
    if let Some(abandoned) = abandoned_earlier(origin, key) {
        return abandoned == Abandoned::InEffect;
    }
    origin.unit(key).is_some_and(|it| it.idempotency_key.is_some() && (it.happened() || it.is_in_flight()))
        && !key::chain(key).any(|at| origin.undos.get(at).is_some_and(|it| it.outcome == Some(UndoOutcome::Done)))
}

/// Refuses to repeat an added step that may still be in effect, unless it is `chosen`, follows the result of that, or
/// belongs to one of the `requested` steps of the document.
pub(super) fn check_repeats(
    origin: &RunState,
    repeated: &[&str],
    requested: &HashSet<&str>,
    chosen: Option<&str>,
) -> Result<(), String> {
    let element = |key| function_of(key).map(|path| key::element_of(key::unit_of(path)));
    let unasked = repeated.iter().filter(|key| is_added(key) && !requested.contains(document_step(key)));
    let unasked = unasked.filter(|key| {
        !chosen.is_some_and(|chosen| {
            let result = origin.unit(chosen).and_then(|unit| unit.done).unwrap_or(Seq::MAX);
            key::chain(key).any(|at| at == chosen)
                || element(**key) == element(chosen) && added_seq(origin, key) > result
        })
    });
    let in_effect = unasked.filter(|key| is_in_effect(origin, key));
    in_effect.min_by_key(|key| added_seq(origin, key)).map_or(Ok(()), |key| {
        let done = origin.unit(key).and_then(|unit| unit.done).unwrap_or(Seq::MAX);
        // Of two concurrent steps, neither stands for the other.
        let from = match chosen.is_some_and(|chosen| done < added_seq(origin, chosen)) {
            true => format!("`{key}` or earlier"),
            false => format!("`{}`, or from a step that finished before it began", document_step(key)),
        };
        Err(format!("`{key}` may have taken effect and cannot be kept; to repeat it, rerun from {from}"))
    })
}

/// Refuses a version that lacks the function or the compensation of a kept step.
pub(super) fn check_version(
    origin: &RunState,
    kept: &[KeptUnit<'_>],
    versions: [&LoadedDefinition; 2],
) -> Result<(), String> {
    for kept in kept.iter().filter(|kept| is_added(&kept.source) && kept.extent != Extent::Abandoned) {
        let (key, id) = (&kept.source, document_step(&kept.source));
        let [before, after] = versions.map(|it| Some(&it.extras.step_of(it, id)?.extras.function.as_ref()?.name));
        let undo = origin.tables.compiled_step(key).and_then(|compiled| compiled.spec.compensate.as_deref());
        let change = match undo.filter(|_| kept.extent == Extent::Partial || kept.unit.happened()) {
            _ if before != after => "lacks its function".to_owned(),
            Some(undo) if !keeps_contract(undo, versions.map(|it| (&**it, &it.extras))) => {
                format!("changes the contract of its compensation {}", undo.target)
            }
            _ => continue,
        };
        return Err(format!("`{key}` cannot be kept: version {} {change}; rerun from `{id}`", versions[1].version));
    }
    Ok(())
}

/// The names of the added steps among `keys`, such as `main.pay`, in the order of their adding.
pub(super) fn names<'k>(origin: &RunState, keys: impl Iterator<Item = &'k str>) -> Vec<String> {
    let (mut keys, mut seen) = (Vec::from_iter(keys.filter(|key| is_added(key))), HashSet::new());
    keys.sort_by_cached_key(|key| added_seq(origin, key));
    let names = keys.into_iter().map(|key| (document_step(key), name_of(key)));
    names.filter(|name| seen.insert(*name)).map(|(function, name)| format!("{function}.{name}")).collect()
}
