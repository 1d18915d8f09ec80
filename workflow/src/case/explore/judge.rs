//! Runs one variation, and returns what is wrong with it and which deviations can follow.

use std::sync::Arc;

use super::base::Base;
use super::coverage::Coverage;
use super::deviation::{self, Deviation};
use super::findings::Candidate;
use super::observation::{Observer, observe};
use super::points::Points;
use crate::case::ancestry::{bare, step_name};
use crate::case::built_in::{self, Check, Violation};
use crate::case::trace::{Detail, Dispatch};
use crate::case::world::World;
use crate::case::{invariant, ledger};
use crate::function::is_added;
use crate::state::Status;

#[derive(Default)]
pub(super) struct Verdict {
    pub(super) candidates: Vec<Candidate>,
    pub(super) coverage: Coverage,
    /// Empty unless the run was traced with [`Detail::Actions`].
    pub(super) next: Vec<Deviation>,
}

pub(super) fn judge(base: &Base<'_>, path: &[Arc<Deviation>], detail: Detail) -> Verdict {
    let aborted = |reason| Verdict { coverage: Coverage::aborted(reason), ..Verdict::default() };
    let json = deviation::apply(&base.json, path);
    let case = match base.parse(&json) {
        Ok(case) => case,
        Err(error) => return aborted(error),
    };
    let world = base.simulate(&case, detail);
    if world.size > world.size_max {
        return aborted("no end was in sight; set `until`".to_owned());
    }
    if let Some(why) = world.differences.last().filter(|_| world.stopped) {
        return aborted(format!("{}: expected {}, got {}", why.what, why.expected, why.came));
    }
    if let Some(observer) = &base.observer {
        observe(base, &**observer, path, &json, &world);
        let next = if detail == Detail::Actions { Points::of(base, &case, &world, path).found } else { Vec::new() };
        return Verdict { next: selected(&**observer, path, next), ..Verdict::default() };
    }
    let mut verdict = Verdict { coverage: Coverage::of(&world), ..Verdict::default() };
    let effects = ledger::effects(&case, &world);
    let mut violations = built_in::check(&world, &effects);
    // A replay at every result is quadratic, and most runs have more than one deviation.
    if path.len() <= 1 {
        violations.extend(built_in::unstable_replay(&world));
    }
    violations.retain(|violation| !is_intended(base, violation));
    let blamed = violations.iter().filter_map(|violation| missing_mock(base, &world, violation));
    let rejected = rejected_defaults(&world).filter(|_| !base.expected.contains("OUTPUT_CONTRACT_VIOLATION"));
    verdict.coverage.unmocked.extend(blamed.chain(rejected).map(str::to_owned));
    // After an output that no real worker would give, the rest of the run proves nothing.
    if verdict.coverage.unmocked.is_empty() {
        verdict.candidates.extend(violations.into_iter().map(|violation| Candidate::built_in(&world, violation)));
        let broken = invariant::check(&case, &world, &effects).into_iter();
        verdict.candidates.extend(broken.map(|broken| Candidate::invariant(base, &world, broken, path)));
    }
    verdict.coverage.has_many_unknowns = case.invariants.values().any(|invariant| {
        effects.iter().filter(|it| it.is_unknown() && invariant.reads(it)).count() > invariant::COMBINED_MAX
    });
    if detail == Detail::Actions {
        let points = Points::of(base, &case, &world, path);
        (verdict.next, verdict.coverage.sampled) = (points.found, points.sampled);
    }
    verdict
}

fn selected(observer: &dyn Observer, path: &[Arc<Deviation>], next: Vec<Deviation>) -> Vec<Deviation> {
    let path = Vec::from_iter(path.iter().map(ToString::to_string));
    let chosen = observer.select(&path, &Vec::from_iter(next.iter().map(ToString::to_string)));
    next.into_iter().enumerate().filter(|(index, _)| chosen.contains(index)).map(|(_, it)| it).collect()
}

/// True for an expression error whose code the case expects.
fn is_intended(base: &Base<'_>, violation: &Violation<'_>) -> bool {
    violation.code.is_some_and(|code| base.expected.contains(code))
}

/// The dispatches that returned `{}` because the case has no output for them.
pub(super) fn default_outputs<'w>(world: &'w World<'_>) -> impl Iterator<Item = &'w Dispatch> {
    world.trace.dispatches.iter().filter(|Dispatch { chosen, .. }| {
        chosen.answers() && chosen.outcome.output.is_none() && chosen.outcome.error.is_none()
    })
}

/// The tasks whose contract rejected the default output.
pub(super) fn rejected_defaults<'w>(world: &'w World<'_>) -> impl Iterator<Item = &'w str> {
    default_outputs(world).filter_map(|dispatch| {
        let error = world.runs[dispatch.at.0].unit(&dispatch.key)?.error.as_ref()?;
        (error.code == "OUTPUT_CONTRACT_VIOLATION").then_some(dispatch.task.as_str())
    })
}

/// The task whose default output has probably caused an expression error.
fn missing_mock<'w>(base: &Base<'_>, world: &'w World<'_>, violation: &Violation<'_>) -> Option<&'w str> {
    if violation.check == Check::FunctionError && violation.code.is_some() {
        let mut read = default_outputs(world).filter(|it| it.at == violation.place.0 && is_added(&it.key));
        return read.find(|dispatch| !base.unmocked.contains(&dispatch.task)).map(|dispatch| dispatch.task.as_str());
    }
    let cause = default_outputs(world).filter(|_| violation.check == Check::ExpressionError).find(|dispatch| {
        let (simulated, step) = (&world.runs[dispatch.at.0], step_name(&dispatch.key));
        let reference = format!("steps.{step}.output");
        // `until` and `compensate` read the step's own output.
        let is_own = dispatch.at == violation.place.0
            && crate::key::is_under(&dispatch.key, bare(violation.place.1))
            && step == step_name(bare(violation.place.1));
        let is_new =
            !base.unmocked.contains(&dispatch.task) && simulated.run.definition().normal_form.contains(&reference);
        simulated.unit(&dispatch.key).is_some_and(|unit| unit.status == Status::Succeeded)
            && (is_own || is_new || violation.message.contains(&reference))
    });
    cause.map(|dispatch| dispatch.task.as_str())
}
