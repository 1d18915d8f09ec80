//! The place of a unit in the tree of all executions of a case.

use super::script::MAIN;
use super::simulated_run::RunIndex;
use super::world::World;
use crate::definition::Step;
use crate::key::{self, COMPENSATE};

/// A unit or a block instance of one run.
pub(super) type Place<'w> = (RunIndex, &'w str);

/// The key without the prefix of a compensation.
pub(super) fn bare(key: &str) -> &str {
    key.strip_prefix(COMPENSATE).unwrap_or(key)
}

/// The id of a unit's step. A compensation keeps its prefix.
pub(super) fn step_name(key: &str) -> String {
    format!("{}{}", if key::is_undo(key) { COMPENSATE } else { "" }, crate::function::step_name(bare(key)))
}

pub(super) fn is_in_event_handler(key: &str) -> bool {
    key.starts_with("on:event:")
}

impl World<'_> {
    /// The unit, the unit that started its execution, and so on.
    pub(super) fn callers<'w>(&'w self, place: Place<'w>) -> impl Iterator<Item = Place<'w>> {
        std::iter::successors(Some(place), |(at, _)| {
            let parent = self.runs[at.0].run.state().head.parent.as_ref()?;
            let is_parent = |at: &RunIndex| {
                let run = &self.runs[at.0].run;
                let head = &run.state().head;
                (run.execution_id(), head.first_created_at_ms, head.run)
                    == (&parent.execution_id, parent.created_at_ms, parent.run)
            };
            let listed = self.executions.get(&parent.execution_id).and_then(|runs| runs.get(parent.run as usize - 1));
            // A deleted parent is no longer listed.
            let found = listed.copied().into_iter().chain((0..at.0).map(RunIndex)).find(is_parent)?;
            Some((found, &*parent.step))
        })
    }

    /// The unit and all that encloses it, innermost first, across executions. An end handler ends the list, because
    /// it runs after the rollback of its workflow.
    pub(super) fn scopes<'w>(&'w self, place: Place<'w>) -> Vec<Place<'w>> {
        let mut scopes = Vec::new();
        for (at, key) in self.callers(place) {
            scopes.extend(key::chain(bare(key)).map(|path| (at, path)));
            if is_in_event_handler(bare(key)) {
                scopes.push((at, key::ROOT));
            } else if key::is_handler(bare(key)) {
                break;
            }
        }
        scopes
    }

    /// The run without a parent that `at` descends from.
    pub(super) fn top_run(&self, at: RunIndex) -> RunIndex {
        self.callers((at, key::ROOT)).last().map_or(at, |(top, _)| top)
    }

    pub(super) fn step_at(&self, (at, key): Place<'_>) -> Option<&Step> {
        self.runs[at.0].run.facts(self.now_ms).step(bare(key))
    }

    /// A unit's name in reports and in `took_effect`: `ship`, `x.deliver.0/book`, or `x@2/charge` in run 2.
    pub(super) fn label(&self, (at, key): Place<'_>) -> String {
        let run = &self.runs[at.0].run;
        match (run.execution_id(), run.state().head.run) {
            (MAIN, 1) => key.to_owned(),
            (id, 1) => format!("{id}/{key}"),
            (id, number) => format!("{id}@{number}/{key}"),
        }
    }
}
