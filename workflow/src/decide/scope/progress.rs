//! Running work as queries see it: the steps inside blocks, the current iteration, and the counters of a `for` (L7).
//!
//! Only a query for which `Definition::progress_read_by` finds something gets these views. All other expressions keep
//! the values of earlier releases.

use std::rc::Rc;

use super::reader::Part;
use super::unit::{ELEMENT_BYTES, UnitView, ViewContext};
use crate::decide::facts::Facts;
use crate::definition::Step;
use crate::definition::progress::{COUNTERS, CURRENT_ITERATION, INSTANCES, only_instances};
use crate::expression::{Budget, EvalError, Operand, View};
use crate::key::{self, Key, ROOT, iteration_key};
use crate::value::Value;

/// The members that an instance has as a value.
const INSTANCE: [&str; 5] = ["index", "item", "status", "output", "error"];

/// `steps.<id>` for a step at any depth.
pub(super) fn step<'a>(context: &Rc<ViewContext<'a>>, id: &str) -> Result<Operand<'a>, EvalError> {
    let definition = context.facts.definition;
    let Some(step) = definition.step_named(id) else { return Ok(Operand::null()) };
    if definition.enclosing_steps(step).any(|outer| outer.for_each.is_some()) {
        return Ok(Operand::view(InstancesView { context: Rc::clone(context), step }));
    }
    Ok(views(context, step)?.pop().unwrap_or_else(Operand::null))
}

fn views<'a>(context: &Rc<ViewContext<'a>>, step: &Step) -> Result<Vec<Operand<'a>>, EvalError> {
    let view = |key| Operand::view(ProgressView(UnitView { context: Rc::clone(context), key, index: None }));
    Ok(current_keys(&context.facts, step, Some(&context.reader.budget))?.into_iter().map(view).collect())
}

/// The keys of `step` in the current iteration and attempt of each block around it: one key, or inside a `for` one per
/// started element. Fails only if the budget runs out.
pub(super) fn current_keys(facts: &Facts<'_>, step: &Step, budget: Option<&Budget>) -> Result<Vec<Key>, EvalError> {
    let Some(block) = step.parent.map(|parent| facts.definition.step(parent)) else {
        return Ok(vec![key::join(ROOT, &step.id)]);
    };
    let inside = |unit: Key| {
        let number = block.repeat.as_ref().map(|_| current_iteration(facts, &unit).unwrap_or(1));
        let body = number.map(|number| iteration_key(&unit, number)).unwrap_or(unit);
        key::join(&facts.instance(&body), &step.id)
    };
    let mut keys = Vec::new();
    for outer in current_keys(facts, block, budget)? {
        if block.for_each.is_none() {
            keys.push(inside(outer));
        } else if let Some(fan_out) = facts.unit(&outer).and_then(|unit| unit.fan_out.as_ref()) {
            let bytes = fan_out.started as usize * (ELEMENT_BYTES + outer.len());
            budget.map_or(Ok(()), |budget| budget.memory(bytes))?;
            keys.extend((0..fan_out.started).map(|index| inside(key::element(&outer, index))));
        }
    }
    Ok(keys)
}

/// The number of the iteration that started last.
fn current_iteration(facts: &Facts<'_>, key: &str) -> Option<u32> {
    let finished = facts.unit(key)?.iteration;
    let next = finished.unwrap_or(0) + 1;
    facts.unit(&iteration_key(key, next)).map(|_| next).or(finished)
}

/// The innermost element of a `for` that contains the step at `key`.
pub(super) fn enclosing_element(key: &str) -> Option<&str> {
    key::chain(key).find(|at| key::last_segment(at).element.is_some()).map(key::element_of)
}

/// A step with the members that only queries have.
struct ProgressView<'a>(UnitView<'a>);

impl ProgressView<'_> {
    fn item(&self, element: &str) -> Result<Value, EvalError> {
        let ViewContext { facts, reader, .. } = &*self.0.context;
        let Some(item) = facts.item(element) else { return Ok(Value::Null) };
        reader.once(&Key::from(element), Part::Item, || reader.pay_for(item).map(|()| item.value()))
    }
}

impl<'a> View<'a> for ProgressView<'a> {
    fn member(&self, name: &str) -> Result<Operand<'a>, EvalError> {
        let (facts, key) = (&self.0.context.facts, &self.0.key);
        let fan_out = || facts.unit(key).and_then(|unit| unit.fan_out.as_ref());
        Ok(match (name, enclosing_element(key)) {
            (CURRENT_ITERATION, _) => Operand::value(current_iteration(facts, key)),
            ("succeeded", _) => Operand::value(fan_out().map(|fan_out| fan_out.succeeded)),
            ("failed", _) => Operand::value(fan_out().map(|fan_out| fan_out.failed)),
            ("total", _) => Operand::value(fan_out().map(|fan_out| fan_out.total)),
            ("index", Some(element)) => Operand::value(key::last_segment(element).element),
            ("item", Some(element)) => Operand::value(self.item(element)?),
            _ => self.0.member(name)?,
        })
    }

    fn has(&self, name: &str) -> bool {
        let is_of_instance = INSTANCE.contains(&name) && enclosing_element(&self.0.key).is_some();
        self.0.has(name) || name == CURRENT_ITERATION || COUNTERS.contains(&name) || is_of_instance
    }

    fn to_value(&self) -> Result<Value, EvalError> {
        if enclosing_element(&self.0.key).is_none() {
            return self.0.to_value();
        }
        let members = INSTANCE.iter().map(|name| Ok((*name, self.member(name)?.to_value()?)));
        members.collect::<Result<Vec<_>, _>>().map(Value::map)
    }
}

/// A step inside a `for`.
struct InstancesView<'a> {
    context: Rc<ViewContext<'a>>,
    step: &'a Step,
}

impl<'a> View<'a> for InstancesView<'a> {
    fn member(&self, name: &str) -> Result<Operand<'a>, EvalError> {
        if name != INSTANCES {
            return Err(EvalError::new(only_instances(&self.step.id)));
        }
        views(&self.context, self.step).map(Operand::list)
    }

    fn has(&self, name: &str) -> bool {
        name == INSTANCES
    }

    fn to_value(&self) -> Result<Value, EvalError> {
        Err(EvalError::new(only_instances(&self.step.id)))
    }
}
