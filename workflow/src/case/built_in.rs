//! The checks that need no invariant, one per file.

mod abandoned_effect;
mod compensations;
mod conditions;
mod expression_error;
mod function_error;
mod partial_rollback;
mod repeated_effect;
mod restart;

use std::collections::HashSet;

use serde::Deserialize;

use super::ancestry::{Place, step_name};
use super::ledger::{Effect, Undo};
use super::world::World;
use crate::state::RunStatus;
pub(super) use function_error::unstable_replay;
use restart::Restarts;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Check {
    ExpressionError,
    PartialRollback,
    RepeatedEffect,
    AbandonedEffect,
    FunctionError,
}

impl Check {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::ExpressionError => "expression_error",
            Self::PartialRollback => "partial_rollback",
            Self::RepeatedEffect => "repeated_effect",
            Self::AbandonedEffect => "abandoned_effect",
            Self::FunctionError => "function_error",
        }
    }
}

pub(super) struct Violation<'w> {
    pub(super) check: Check,
    /// False for a note.
    pub(super) is_error: bool,
    pub(super) place: Place<'w>,
    /// The code of an expression error.
    pub(super) code: Option<&'w str>,
    pub(super) message: String,
    pub(super) help: String,
}

impl<'w> Violation<'w> {
    /// A violation by an effect that is not undone. It is a note if a compensation was tried.
    fn of(check: Check, world: &World<'_>, effect: &Effect<'w>, consequence: &str) -> Self {
        let verb = if effect.is_unknown() { "may have taken" } else { "took" };
        let (label, step) = (world.label(effect.place), step_name(effect.place.1));
        let is_error = effect.undo == Undo::NotDue;
        let state = if is_error { "is not undone" } else { "its compensation failed" };
        let message = format!("`{label}` {verb} effect and {state}, {consequence}");
        let has_own = world.step_at(effect.place).is_some_and(|step| step.compensate.is_some());
        let caller = world.callers(effect.place).nth(1).filter(|_| has_own);
        let help = if !is_error {
            "To wait for an operator instead, give the compensation `on_failure: suspend`.".to_owned()
        } else if effect.compensation.is_some() {
            help(effect, &format!("Retry only `{step}`, which keeps its key, and give it `on_failure: suspend`."))
        } else if has_own && world.runs[effect.place.0.0].run.state().head.status == RunStatus::Continued {
            help(effect, &format!("A run that has continued is never compensated. Move `{step}` into a parent."))
        } else {
            let owner = caller.map_or_else(|| step.clone(), |(_, key)| step_name(key));
            help(effect, &format!("Give `{owner}` a `compensate`."))
        };
        Self { check, is_error, place: effect.place, code: None, message, help }
    }

    /// A note about an effect that may be intended.
    fn note(check: Check, world: &World<'_>, effect: &Effect<'w>, consequence: &str, repair: &str) -> Self {
        Self { is_error: false, help: help(effect, repair), ..Self::of(check, world, effect, consequence) }
    }
}

/// The advice for an error: its repair, or else to declare the effect harmless.
fn help(effect: &Effect<'_>, repair: &str) -> String {
    let step = step_name(effect.place.1);
    let name = if effect.task == super::ledger::HTTP_TASK { &step } else { effect.task };
    format!("{repair} If its effect may stay or repeat, list {name} in `harmless`.")
}

/// Runs all checks. Each reports a step at most once per level.
pub(super) fn check<'w>(world: &'w World<'_>, effects: &[Effect<'w>]) -> Vec<Violation<'w>> {
    let kept = effects.iter().filter(|effect| !effect.is_harmless && effect.undo != Undo::Done);
    let (standing, undoing): (Vec<_>, Vec<_>) = kept.partition(|effect| effect.compensation.is_none());
    let may_repeat = standing.len() > 1 || undoing.iter().any(|effect| !effect.scopes.is_empty());
    let restarts = if may_repeat { Restarts::of(world) } else { Restarts::default() };
    let mut found = expression_error::check(world);
    found.extend(function_error::check(world));
    found.extend(partial_rollback::check(world, &standing));
    for group in compensations::by_workflow(&undoing).iter().chain([&standing]) {
        found.extend(repeated_effect::check(world, group, &restarts));
        let reported: HashSet<_> = found.iter().map(|violation| violation.place).collect();
        let abandoned = abandoned_effect::check(world, group, &restarts);
        found.extend(abandoned.into_iter().filter(|it| !reported.contains(&it.place)));
    }
    found.extend(compensations::undone_twice(world, &undoing));
    if found.is_empty() {
        found.extend(partial_rollback::kept_after_failure(world, &standing));
    }
    let mut seen = HashSet::new();
    found.retain(|Violation { check, is_error, place: (at, key), .. }| {
        seen.insert((*check, *is_error, &world.runs[at.0].run.definition().name, step_name(key)))
    });
    found
}

/// True if the effect stays through the document's own doing. It does not if a compensation may still undo it, or if an
/// operator has chosen to keep it.
fn is_left_behind(world: &World<'_>, effect: &Effect<'_>) -> bool {
    effect.scopes.iter().all(|&(at, path)| {
        let state = world.runs[at.0].run.state();
        let Some(undo) = world.step_at((at, path)).and_then(|step| step.compensate.as_ref()) else { return true };
        let is_settled = world.runs[world.top_run(at).0].run.state().is_over() && !state.head.force;
        is_settled && !(undo.suspend_on_failure && effect.undo == Undo::Incomplete)
    })
}
