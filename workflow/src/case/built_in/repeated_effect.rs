//! Work ran again under a new idempotency key, so its receiver cannot recognise the repetition.

use std::cell::OnceCell;
use std::collections::HashMap;

use super::conditions::{follows_failure, is_outcome_ignored};
use super::restart::{failed_tasks, without_failures};
use super::{Check, Restarts, Violation, help, is_left_behind};
use crate::case::ancestry::{is_in_event_handler, step_name};
use crate::case::ledger::Effect;
use crate::case::simulated_run::RunIndex;
use crate::case::world::World;
use crate::function::is_added;
use crate::key::{self, Segment};

const UNDER_NEW_KEY: &str = "under a new idempotency key";

pub(super) fn check<'w>(world: &'w World<'_>, standing: &[&Effect<'w>], restarts: &Restarts<'w>) -> Vec<Violation<'w>> {
    let (mut by_position, mut unknown_by_request) = (HashMap::new(), HashMap::<_, &Effect<'w>>::new());
    let (mut by_origin, mut by_request, mut by_step) = (HashMap::new(), HashMap::new(), HashMap::new());
    let (mut found, flawless) = (Vec::new(), OnceCell::new());
    for &effect in standing {
        let (top, position) = (world.top_run(effect.place.0), position(world, effect));
        // Elements, signals and steps with a key are separate requests, even if their inputs are equal.
        let separate =
            position.iter().filter(|(_, id, element, _)| element.is_some() || key::is_handler(id) || id.contains("@k"));
        let origin: Vec<_> = separate.map(|(_, id, element, _)| (*id, *element)).collect();
        let execution = world.runs[top.0].run.execution_id();
        let (request, step) = ((execution, origin, effect.request()), (execution, step_name(effect.place.1)));
        // A loop, a later run or another step sends the same request, after the workflow has given up on the first.
        let resent = unknown_by_request.get(&request).copied().filter(|first| {
            ended_before(first, effect) && !(is_same_step(first, effect) && is_outcome_ignored(world, first))
        });
        let retried = by_position.insert((top, position), effect);
        let stays = |first: &&Effect<'w>| is_left_behind(world, first);
        let starts_over = |first: &&Effect<'w>| restarts.lie_between(world, first, effect) && stays(first);
        let equal = by_request.get(&(execution, effect.request())).copied().filter(stays);
        let replaced = || {
            equal.filter(|first| {
                is_resent_by_fallback(world, first, effect) || is_resent_by_code(world, &flawless, first, effect)
            })
        };
        let repeats = |how: &str| format!("and `{}` repeats it {how}", world.label(effect.place));
        if let Some(first) = retried.or(resent).filter(stays) {
            let mut violation = Violation::of(Check::RepeatedEffect, world, first, &repeats(UNDER_NEW_KEY));
            if violation.is_error && retried.is_none() {
                violation.help += " If both are intended, tell them apart in the input, for example by their period.";
            }
            found.push(violation);
        } else if let Some(first) = by_origin.get(&request).copied().filter(starts_over).or_else(replaced) {
            found.push(restarted(world, first, effect));
        } else if let Some(first) = by_step.get(&step).copied().filter(starts_over) {
            let consequence = repeats("with another input because another step failed");
            let repair = "Repeat only the step that failed.";
            found.push(Violation::note(Check::RepeatedEffect, world, first, &consequence, repair));
        } else if let Some(first) = equal.filter(|first| handle_different_signals(world, first, effect)) {
            let repair = "Send the signal with a `dedup_id`, so that a resend has no effect.";
            found.push(Violation::note(Check::RepeatedEffect, world, first, &repeats("for another signal"), repair));
        }
        if effect.is_unknown() {
            unknown_by_request.insert(request, effect);
        } else {
            by_origin.insert(request, effect);
            by_request.insert((execution, effect.request()), effect);
            by_step.insert(step, effect);
        }
    }
    found
}

fn is_same_step(first: &Effect<'_>, second: &Effect<'_>) -> bool {
    step_name(first.place.1) == step_name(second.place.1)
}

/// True if `second` belongs to a step that ran because of a failure, and `first` to an earlier step of the same block.
fn is_resent_by_fallback(world: &World<'_>, first: &Effect<'_>, second: &Effect<'_>) -> bool {
    let branch = second.scopes.iter().take_while(|scope| !first.scopes.contains(scope)).last();
    ended_before(first, second)
        && branch.is_some_and(|&(at, path)| key::step_of(path) == path && follows_failure(world, (at, path)))
}

/// True if the code of a function causes `first` in any case, but `second` only because a task has failed. `flawless`
/// caches the case without its failures.
fn is_resent_by_code<'c>(
    world: &World<'c>,
    flawless: &OnceCell<Option<World<'c>>>,
    first: &Effect<'_>,
    second: &Effect<'_>,
) -> bool {
    if !world.callers(second.place).any(|(_, key)| is_added(key)) || !ended_before(first, second) {
        return false;
    }
    let simulate = || {
        let tasks = Some(Vec::from_iter(failed_tasks(world))).filter(|tasks| !tasks.is_empty())?;
        let (other, _) = without_failures(world, RunIndex(0), &tasks)?;
        other.runs.iter().all(|it| it.run.state().is_over()).then_some(other)
    };
    flawless.get_or_init(simulate).as_ref().is_some_and(|other| {
        let occurs = |&Effect { place: (at, key), .. }: &Effect<'_>| {
            let run = &world.runs[at.0].run;
            let same =
                other.executions.get(run.execution_id()).and_then(|it| it.get(run.state().head.run as usize - 1));
            same.is_some_and(|same| other.runs[same.0].unit(key).is_some())
        };
        occurs(first) && !occurs(second)
    })
}

fn handle_different_signals<'w>(world: &'w World<'_>, first: &Effect<'w>, second: &Effect<'w>) -> bool {
    let handler = |effect: &Effect<'w>| {
        let (at, key) = world.callers(effect.place).find(|(_, key)| is_in_event_handler(key))?;
        Some((at, key::segments(key).next()))
    };
    is_same_step(first, second) && handler(first).zip(handler(second)).is_some_and(|(one, other)| one != other)
}

/// A `compensate` alone is no repair here, because an iteration or run that handles its failure is not rolled back.
fn restarted<'w>(world: &World<'_>, first: &Effect<'w>, second: &Effect<'w>) -> Violation<'w> {
    let (label, step) = (world.label(second.place), step_name(first.place.1));
    let consequence = format!("and `{label}` repeats it {UNDER_NEW_KEY} because another step failed");
    let mut violation = Violation::of(Check::RepeatedEffect, world, first, &consequence);
    if violation.is_error {
        violation.help = help(first, &format!("Repeat only the step that failed, so that `{step}` runs once."));
    }
    violation
}

fn ended_before(first: &Effect<'_>, second: &Effect<'_>) -> bool {
    if first.place.0 == second.place.0 {
        return first.unit.done.is_some_and(|seq| seq < second.unit.since);
    }
    let start_ms = second.unit.started_at_ms;
    first.unit.started_at_ms < start_ms && first.unit.finished_at_ms.is_some_and(|ms| ms <= start_ms)
}

/// The run, step, element and iteration at each level. It is equal for all attempts of a block or child.
fn position<'w>(world: &'w World<'_>, effect: &Effect<'w>) -> Vec<(u32, &'w str, Option<u32>, Option<u32>)> {
    let levels = world.callers(effect.place).flat_map(|(at, key)| {
        let run = world.runs[at.0].run.state().head.run;
        key::segments(key).map(Segment::parse).map(move |segment| (run, segment.id, segment.element, segment.iteration))
    });
    levels.collect()
}
