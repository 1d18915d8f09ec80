//! Coverage of an exploration: reached steps, endless waits and omissions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::report::{ExploredCase, Finding, FindingLevel, counted};
use crate::case::ancestry::step_name;
use crate::case::invariant::COMBINED_MAX;
use crate::case::world::World;
use crate::definition::extras::LoadedDefinition;
use crate::definition::{Kind, StepIndex};
use crate::key;
use crate::state::Status;
use crate::state::function::awaits;

/// Maximum names in a sentence.
const NAMES_MAX: usize = 10;

#[derive(Default)]
pub(super) struct Coverage {
    /// The steps that ran, each with the index of its document.
    reached: BTreeSet<(usize, StepIndex)>,
    /// The steps that still waited when nothing more could happen.
    hanging: BTreeSet<String>,
    /// The number of aborted runs, and the reason for the first.
    aborted: Option<(usize, String)>,
    pub(super) sampled: BTreeSet<String>,
    /// The tasks whose default output made a run useless.
    pub(super) unmocked: BTreeSet<String>,
    has_run_code: bool,
    pub(super) has_many_unknowns: bool,
}

impl Coverage {
    pub(super) fn aborted(reason: String) -> Self {
        Self { aborted: Some((1, reason)), ..Self::default() }
    }

    pub(super) fn of(world: &World<'_>) -> Self {
        let mut coverage = Self { has_run_code: !world.case.workers.is_empty(), ..Self::default() };
        let needs_operator = world.runs.iter().any(|it| it.is_paused() || it.run.state().head.attention > 0);
        for run in world.runs.iter().map(|simulated| &simulated.run) {
            let (definition, state) = (run.definition(), run.state());
            let Some(document) = world.definitions.iter().position(|it| it.hash == definition.hash) else { continue };
            let is_stuck = !(world.cut_short || needs_operator || state.is_over());
            for (key, unit) in state.units.iter().filter(|(_, unit)| unit.status != Status::Skipped) {
                coverage.reached.extend(definition.by_id.get(key::last_segment(key).id).map(|step| (document, *step)));
                if is_stuck
                    && (unit.status == Status::Dispatched && world.code_queue(key, unit).is_none()
                        || unit.status == Status::Open && awaits(definition, key, unit))
                {
                    coverage.hanging.insert(step_name(key));
                }
            }
        }
        coverage
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.reached.extend(other.reached);
        self.hanging.extend(other.hanging);
        self.sampled.extend(other.sampled);
        self.unmocked.extend(other.unmocked);
        self.has_run_code |= other.has_run_code;
        self.has_many_unknowns |= other.has_many_unknowns;
        if let Some((count, reason)) = other.aborted {
            self.aborted.get_or_insert((0, reason)).0 += count;
        }
    }

    /// The one note about all tasks and waits without a time limit.
    pub(super) fn endless_waits(&self) -> Option<Finding> {
        let message = format!("without a `timeout` or `deadline`, {} can wait for ever", listed(&self.hanging));
        (!self.hanging.is_empty()).then(|| Finding::new(FindingLevel::Note, "endless_wait", message))
    }

    /// One phrase for each thing that the search did not try.
    pub(super) fn gaps(
        &self,
        definitions: &[Arc<LoadedDefinition>],
        cases: &[ExploredCase],
        depth: usize,
    ) -> Vec<String> {
        if cases.iter().all(|case| case.runs == 0) {
            return Vec::new();
        }
        let mut gaps = vec![format!("other inputs and outputs, and more than {}", counted(depth, "deviation"))];
        for case in cases {
            gaps.extend(case.stopped_at_depth.map(|depth| {
                format!("some runs of {:?} with {} or more; raise --max-runs", case.name, counted(depth, "deviation"))
            }));
        }
        let mut unreached: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (document, definition) in definitions.iter().enumerate() {
            // A worker also generates the documents of unrelated functions.
            if self.has_run_code
                && document > 0
                && definitions.iter().all(|it| !it.workflows.contains_key(&definition.name))
                && definition.steps.len() == 1
            {
                continue;
            }
            for (id, step) in &definition.by_id {
                let has_unit = !matches!(definition.step(*step).kind, Kind::ContinueAsNew { .. });
                if has_unit && !self.reached.contains(&(document, *step)) {
                    unreached.entry(&definition.name).or_default().insert(id.clone());
                }
            }
        }
        gaps.extend(unreached.iter().map(|(name, steps)| format!("{} of {name}, which never ran", listed(steps))));
        gaps.extend(self.sampled.iter().map(|sequence| format!("{sequence} other than the first two and the last")));
        gaps.extend(
            self.unmocked.iter().map(|task| format!("runs that need an output of {task}; mock it in each case")),
        );
        gaps.extend(
            self.aborted.iter().map(|(count, why)| format!("{}, stopped because {why}", counted(*count, "run"))),
        );
        if self.has_run_code {
            gaps.push("error codes that a function tests for, unless a case mocks them".to_owned());
            gaps.extend((depth > 1).then(|| "replays of a function after more than 1 deviation".to_owned()));
        }
        if self.has_many_unknowns {
            gaps.push(format!("some combinations of more than {COMBINED_MAX} unknown outcomes in one run"));
        }
        gaps
    }
}

fn listed(names: &BTreeSet<String>) -> String {
    let mut shown: Vec<_> = names.iter().take(NAMES_MAX).map(|name| format!("`{name}`")).collect();
    if names.len() > NAMES_MAX {
        shown.push(format!("{} more", names.len() - NAMES_MAX));
    }
    let last = shown.pop().unwrap_or_default();
    if shown.is_empty() { last } else { format!("{} and {last}", shown.join(", ")) }
}
