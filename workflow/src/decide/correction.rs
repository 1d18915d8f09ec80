//! Finds the work that a corrected input affects, by evaluating it with both inputs (L10).

use std::collections::BTreeSet;

use super::{Role, Walk, step_name};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::definition::Kind;
use crate::event::TaskError;
use crate::function::function_of;
use crate::key::{self, COMPENSATE, Key};
use crate::state::Status;
use crate::state::run_state::CORRECTED_INPUT;
use crate::value::{Payload, Value};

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
        self.with_walk(&evaluate) != Facts { new_input: None, ..*self }.with_walk(&evaluate)
    }

    fn changes_compensation(&self, key: &str) -> bool {
        let undo = Key::from(format!("{COMPENSATE}{key}"));
        !key::is_undo(key)
            && self.compensation(key).is_some()
            && self.state.undos.get(key).is_none_or(|undo| undo.outcome.is_none())
            && self.changes(|walk| walk.evaluate_call(&undo))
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

    /// Refuses to keep a decision that the new input would not give, such as skipping the review of a large amount.
    pub(crate) fn check_decisions(&self, key: &str, is_open: bool) -> Result<(), String> {
        let Some(step) = self.step(key).filter(|_| key::step_of(key) == key && !key::is_undo(key)) else {
            return Ok(());
        };
        let items = step.for_each.as_ref().map(|it| &it.each).filter(|_| is_open);
        let is_computed = self.unit(key).is_some_and(|unit| unit.status == Status::Succeeded);
        let computed = if let (Kind::Compute(it), true) = (&step.kind, is_computed) { Some(it) } else { None };
        for (field, expression) in [("when", step.when.as_ref()), ("compute", computed), ("for.each", items)] {
            if expression.is_some_and(|it| self.changes(|walk| walk.computed(it, &walk.scope(key)))) {
                let advice = format!("once the run has ended, rerun from `{}` or earlier", step.id);
                return Err(format!(
                    "the `{field}` of `{key}` was decided with the old input, and would differ; {advice}"
                ));
            }
        }
        Ok(())
    }

    /// Refuses to change what an unfinished unit cannot take up.
    pub(crate) fn check_open_unit(&self, key: &str) -> Result<(), String> {
        if self.role(key) == Role::Steps && self.changes(|walk| walk.function_input(key)) {
            return Err(format!(
                "the function `{key}` keeps its input; once the run has ended, rerun it with this one"
            ));
        }
        let template = self.lookup(key).and_then(|step| step.extras.correlation_key.as_ref());
        match template.is_some_and(|template| self.changes(|walk| walk.evaluate_key(key, template))) {
            true => Err(format!("`{key}` has begun to wait, and its correlation key would change")),
            false => Ok(()),
        }
    }

    /// The input that the `function` step at `key` would get now.
    pub(crate) fn new_function_input(&self, key: &str) -> Result<Payload, TaskError> {
        self.with_walk(|walk| walk.function_input(key))
    }

    /// Warnings about the `kept` units that have read a value which changes, or whose compensation will.
    pub(crate) fn outdated_steps<'k>(&self, kept: impl Iterator<Item = &'k Key>) -> Vec<String> {
        let is_skipped = |key: &Key| self.unit(key).is_some_and(|unit| unit.status == Status::Skipped);
        let kept = Vec::from_iter(kept.filter(|key| function_of(key).is_none() && !is_skipped(key)));
        let outdated = step_names(&kept, |key| self.is_outdated(key));
        let advice = "rerun from a step to repeat it";
        let outdated = outdated.map(|steps| format!("these steps keep values from the old input: {steps}; {advice}"));
        let undone = step_names(&kept, |key| self.changes_compensation(key));
        let undone = undone.map(|steps| format!("the compensations of these steps get the new values: {steps}"));
        outdated.into_iter().chain(undone).collect()
    }

    fn is_outdated(&self, key: &Key) -> bool {
        let Some(step) = self.step(key) else { return false };
        let items = step.for_each.as_ref().map(|it| &it.each).filter(|_| self.role(key) == Role::For);
        self.changes(|walk| {
            let scope = walk.scope(key);
            let value = match &step.kind {
                Kind::Sleep(spec) => walk.duration(spec, &scope).map(Value::from).ok(),
                Kind::SleepUntil(time) => walk.value(time, &scope).ok(),
                _ => walk.function_input(key).map(|input| input.value()).ok(),
            };
            (items.map(|it| walk.computed(it, &scope)), value, walk.evaluate_call(key).ok())
        })
    }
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
