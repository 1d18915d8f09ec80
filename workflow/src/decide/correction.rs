//! Finds the work that a corrected input affects, by evaluating it with both inputs (L10).
//!
//! - `replay`: the decisions that would differ; `lists`: the items that would differ

mod lists;
mod replay;

use std::collections::BTreeSet;

pub(crate) use lists::ListChanges;
pub(crate) use replay::Fate;

use super::{Role, Walk, step_name};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::event::TaskError;
use crate::function::function_of;
use crate::key::{self, COMPENSATE, Key};
use crate::state::Status;
use crate::state::run_state::CORRECTED_INPUT;
use crate::value::Payload;

/// Maximum steps in a warning.
const NAMED_MAX: usize = 10;

impl<'a> Facts<'a> {
    /// The value of the variable `input`.
    pub(crate) fn input(&self) -> Option<&'a Payload> {
        self.new_input.or(self.state.head.input.as_ref())
    }

    /// True if a redrive evaluates each step of the document again.
    pub(crate) fn is_corrected(&self) -> bool {
        self.new_input.is_some() || self.tables.corrections.contains(CORRECTED_INPUT)
    }

    /// The steps that a redrive evaluates again, given those that migrations have changed.
    pub(crate) fn revised_steps(&self, migrated: &BTreeSet<String>) -> BTreeSet<String> {
        let steps = self.is_corrected().then_some(&self.definition.steps).into_iter().flatten();
        steps
            .flat_map(|step| [step.id.clone(), format!("{COMPENSATE}{}", step.id)])
            .chain(migrated.clone())
            .collect_tree()
    }

    fn changes<T: PartialEq>(&self, evaluate: impl Fn(&Walk<'_>) -> T) -> bool {
        self.with_walk(&evaluate) != Facts { new_input: None, new_items: None, ..*self }.with_walk(&evaluate)
    }

    /// True if the new input gives the unit another call.
    pub(crate) fn changes_call(&self, key: &Key) -> bool {
        self.changes(|walk| walk.evaluate_call(key))
    }

    fn changes_compensation(&self, key: &str) -> bool {
        let undo = Key::from(format!("{COMPENSATE}{key}"));
        !key::is_undo(key)
            && self.compensation(key).is_some()
            && self.state.undos.get(key).is_none_or(|undo| undo.outcome.is_none())
            && self.changes_call(&undo)
    }

    /// Refuses to undo work with other values than it was done with, as with a refund of another amount.
    pub(crate) fn check_compensation_input(&self, key: &str) -> Result<(), String> {
        match self.changes_compensation(key) {
            true => Err(format!(
                "`{key}` began with the old input, and its compensation would get other values; keep those, or \
                 allow it with `change_compensations` (--change-compensations)"
            )),
            false => Ok(()),
        }
    }

    /// Refuses to change the input of a function that has begun.
    pub(crate) fn check_open_function(&self, key: &str) -> Result<(), String> {
        if self.role(key) == Role::Steps && self.changes(|walk| walk.function_input(key)) {
            return Err(format!(
                "the function `{key}` keeps its input; once the run has ended, rerun it with this one"
            ));
        }
        Ok(())
    }

    /// The key of a finished `for`, if its new list differs only in the inputs of its calls.
    pub(crate) fn check_finished_list(&self, step: &Key, list: &[Payload]) -> Result<Key, String> {
        let total = self.unit(step).and_then(|unit| unit.fan_out.as_ref()).map_or(0, |fan_out| fan_out.total as usize);
        if total == list.len() {
            return Ok(step.clone());
        }
        Err(format!("`{step}` has finished with {total} items, and its list would have {}; keep that list", list.len()))
    }

    /// The input that the `function` step at `key` would get now.
    pub(crate) fn new_function_input(&self, key: &str) -> Result<Payload, TaskError> {
        self.with_walk(|walk| walk.function_input(key))
    }

    /// Warnings about the `outdated` units, and about the `kept` ones whose compensation gets other values.
    pub(crate) fn correction_warnings<'k>(
        &self,
        outdated: &BTreeSet<Key>,
        kept: impl Iterator<Item = &'k Key>,
    ) -> Vec<String> {
        let is_skipped = |key: &Key| self.unit(key).is_some_and(|unit| unit.status == Status::Skipped);
        let kept = Vec::from_iter(kept.filter(|key| function_of(key).is_none() && !is_skipped(key)));
        let outdated = Vec::from_iter(outdated.iter().map(|key| Key::from(function_of(key).unwrap_or(key))));
        let outdated = Vec::from_iter(&outdated);
        let awaits_redrive =
            |key: &Key| self.unit(key).is_some_and(|unit| unit.status == Status::Suspended && unit.work.is_some());
        let suspended = step_names(&outdated, awaits_redrive)
            .map(|steps| format!("these suspended steps get the new values at their next redrive: {steps}"));
        let outdated = step_names(&outdated, |key| !awaits_redrive(key));
        let advice = "rerun from a step to repeat it";
        let outdated = outdated.map(|steps| format!("these steps keep values from the old input: {steps}; {advice}"));
        let undone = step_names(&kept, |key| self.changes_compensation(key));
        let undone = undone.map(|steps| format!("the compensations of these steps get the new values: {steps}"));
        outdated.into_iter().chain(suspended).chain(undone).collect()
    }
}

/// The refusal to change or drop the item of an element.
pub(crate) fn fixed_item(element: &str) -> String {
    format!("`{element}` has run with its old item, and keys go by index; keep that item in its place")
}

/// The first steps that have a matching unit, as a list for a message.
fn step_names(units: &[&Key], matches: impl Fn(&Key) -> bool) -> Option<String> {
    let mut steps = BTreeSet::new();
    for key in units {
        let name = format!("`{}`", step_name(key));
        if steps.len() < NAMED_MAX && !steps.contains(&name) && matches(key) {
            steps.insert(name);
        }
    }
    (!steps.is_empty()).then(|| Vec::from_iter(steps).join(", "))
}
