//! Iterations and runs that start over because a task failed.
//!
//! A history does not tell a retry from regular repetition, such as monthly billing. So the case runs once more without
//! the failure. If the loop or execution then succeeds at that point, the failure has caused the repetition.

use std::collections::HashSet;

use crate::case::Checks;
use crate::case::ancestry::Place;
use crate::case::ledger::Effect;
use crate::case::simulated_run::RunIndex;
use crate::case::world::World;
use crate::definition::{Definition, Kind};
use crate::event::working::Event;
use crate::expression::Expression;
use crate::key::{self, ROOT};
use crate::state::{RunStatus, Status, Unit};

/// The number of rounds that are examined. Each needs a simulation.
const EXAMINED_MAX: usize = 4;

/// The rounds that were repeated because of a failure. A round is an iteration, or the root of a run.
#[derive(Default)]
pub(super) struct Restarts<'w>(Vec<Place<'w>>);

impl<'w> Restarts<'w> {
    pub(super) fn of(world: &'w World<'_>) -> Self {
        let mut rounds: Vec<(Place<'w>, Vec<Place<'w>>)> = Vec::new();
        for task in failed_tasks(world) {
            let scopes = world.scopes(task);
            for (level, &round) in scopes.iter().enumerate() {
                if !has_successor(world, round) || !end_depends_on(world, round, &scopes[..level]) {
                    continue;
                }
                match rounds.iter().position(|(known, _)| *known == round) {
                    Some(index) => rounds[index].1.push(task),
                    None if rounds.len() < EXAMINED_MAX => rounds.push((round, vec![task])),
                    None => {}
                }
            }
        }
        rounds.retain(|(round, tasks)| is_last_without_failures(world, *round, tasks));
        Self(rounds.into_iter().map(|(round, _)| round).collect())
    }

    /// True if `first` belongs to a round that started over, and `second` to a later round.
    pub(super) fn lie_between(&self, world: &World<'_>, first: &Effect<'w>, second: &Effect<'w>) -> bool {
        let execution = |at: RunIndex| world.runs[at.0].run.execution_id();
        self.0.iter().filter(|round| first.scopes.contains(round)).any(|&(at, path)| {
            second.scopes.iter().any(|&(other, scope)| match iteration(path) {
                Some((owner, number)) => {
                    other == at && iteration(scope).is_some_and(|it| it.0 == owner && it.1 > number)
                }
                None => other.0 > at.0 && execution(other) == execution(at),
            })
        })
    }
}

/// The tasks that failed or were stopped, for example by a deadline.
pub(super) fn failed_tasks<'w>(world: &'w World<'_>) -> impl Iterator<Item = Place<'w>> {
    world.runs.iter().enumerate().flat_map(|(index, simulated)| {
        let keys = simulated.history.iter().filter_map(|recorded| match &recorded.event {
            Event::StepFailed(_) | Event::StepCancelled(_) | Event::StepClosing(_) => recorded.event.step(),
            _ => None,
        });
        keys.filter(|key| simulated.unit(key).is_some_and(Unit::is_task)).map(move |key| (RunIndex(index), &**key))
    })
}

/// The loop and the number of the iteration that `path` names.
fn iteration(path: &str) -> Option<(&str, u32)> {
    let (owner, number) = path.rsplit_once('#')?;
    Some((owner, number.parse().ok()?))
}

fn has_successor(world: &World<'_>, (at, path): Place<'_>) -> bool {
    let state = world.runs[at.0].run.state();
    match iteration(path) {
        Some((owner, number)) => state.unit(&format!("{owner}#{}", number + 1)).is_some(),
        None => path == ROOT && state.head.status == RunStatus::Continued,
    }
}

/// True if the decision to repeat the round reads one of the `inner` steps. Otherwise a failure only shifts its time.
fn end_depends_on(world: &World<'_>, (at, path): Place<'_>, inner: &[Place<'_>]) -> bool {
    let run = &world.runs[at.0].run;
    let (facts, definition) = (run.facts(world.now_ms), run.definition());
    let block = facts.block_at(path);
    let mut conditions = Vec::from_iter(block.and_then(|block| block.done_when.as_ref()));
    if let Some(repeat) = world.step_at((at, path)).and_then(|step| step.repeat.as_ref()) {
        conditions.push(&repeat.until);
        if repeat.until.references().variables.contains_key("output") {
            let Some(result) = block.and_then(|block| block.result.as_ref()) else { return true };
            conditions.extend(result.expressions().map(|(_, expression)| expression));
        }
    } else {
        let ends = definition.steps.iter().filter(|step| matches!(step.kind, Kind::ContinueAsNew { .. }));
        conditions.extend(ends.filter_map(|step| step.when.as_ref()));
    }
    let read = steps_read(definition, conditions);
    inner.iter().any(|(run, scope)| *run == at && read.contains(key::last_segment(scope).id))
}

/// The steps that the expressions read, directly or through the `when` and `compute` of other steps.
fn steps_read<'d>(definition: &'d Definition, mut expressions: Vec<&'d Expression>) -> HashSet<&'d str> {
    let mut read = HashSet::new();
    while let Some(expression) = expressions.pop() {
        let steps = expression.references().steps.keys().filter_map(|id| definition.step_named(id));
        for step in steps.filter(|step| read.insert(step.id.as_str())) {
            expressions.extend(&step.when);
            if let Kind::Compute(inner) = &step.kind {
                expressions.push(inner);
            }
        }
    }
    read
}

/// Runs the case again with `tasks` succeeding, and finds the run `at` in the result.
pub(super) fn without_failures<'c>(
    world: &World<'c>,
    at: RunIndex,
    tasks: &[Place<'_>],
) -> Option<(World<'c>, RunIndex)> {
    let identity = |at: RunIndex| (world.runs[at.0].run.execution_id(), world.runs[at.0].run.state().head.run);
    let mut other = World::new(world.case, world.definitions, Checks::Expectations);
    other.size_max = world.size_max;
    for &(at, key) in tasks {
        let (execution, run) = identity(at);
        other.mocks.force_success(execution, run, key);
    }
    other.run();
    let same = other.runs.iter().position(|it| (it.run.execution_id(), it.run.state().head.run) == identity(at));
    same.map(|index| (other, RunIndex(index)))
}

/// True if the loop or execution succeeds with this round when `tasks` succeed.
fn is_last_without_failures(world: &World<'_>, (at, path): Place<'_>, tasks: &[Place<'_>]) -> bool {
    let found = without_failures(world, at, tasks).filter(|(other, same)| !has_successor(other, (*same, path)));
    let Some((other, same)) = found else { return false };
    let state = other.runs[same.0].run.state();
    match iteration(path) {
        Some((owner, _)) => state.unit(owner).is_some_and(|unit| unit.status == Status::Succeeded),
        None => state.head.status == RunStatus::Completed,
    }
}
