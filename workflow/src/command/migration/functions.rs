//! Checks the steps that functions have added. They keep their settings, but take their contracts from the definition.

use super::Checker;
use crate::contract::Contract;
use crate::decide::facts::Facts;
use crate::definition::Definition;
use crate::definition::extras::DefinitionExtras;
use crate::event::Child;
use crate::function::spec::{AddedKind, StepSpec};
use crate::function::{function_of, is_added, name_of};
use crate::key;
use crate::state::{Status, Unit, Work};

impl Checker<'_> {
    pub(super) fn check_added_steps(&mut self) {
        let Facts { state, tables, .. } = self.old;
        for (key, unit) in state.units.iter().filter(|(key, _)| is_added(key)) {
            let Some((function, compiled)) = function_of(key).zip(tables.compiled_step(key)) else { continue };
            let (id, name, spec) = (key::last_segment(function).id, name_of(key), &compiled.spec);
            // A redrive of the finished run opens its other units again.
            let is_open = !unit.is_resolved() || state.is_over() && unit.status != Status::Succeeded;
            if is_open && !self.keeps_contract(spec) {
                let predicate = format!("has the open step `{name}`, but the contract of {} changes", spec.target);
                self.found.refuse_step(id, &predicate);
            }
            if let (true, Some(Work::Child(child))) = (is_open, &unit.work)
                && let [old, Some(new)] = [self.old, self.new].map(|it| it.definition.workflows.get(&child.workflow))
                && old != Some(new)
                && new.to_string() != child.version
            {
                let Child { version, workflow, .. } = child;
                let predicate = format!("has the open step `{name}`, which keeps version {version} of {workflow}");
                self.found.warn_step(id, &predicate);
            }
            let is_undone = state.undos.get(key).is_some_and(|undo| undo.outcome.is_some());
            let undo = spec.compensate.as_deref().filter(|_| (is_open || Unit::happened(unit)) && !is_undone);
            if let Some(undo) = undo.filter(|undo| !self.keeps_contract(undo)) {
                let predicate = format!("may have to compensate `{name}`, but the contract of {} changes", undo.target);
                self.found.refuse_step(id, &predicate);
            }
        }
    }

    fn keeps_contract(&self, spec: &StepSpec) -> bool {
        keeps_contract(spec, [self.old, self.new].map(|facts| (facts.definition, facts.extras)))
    }
}

/// True if the target of an added step means the same in both versions.
pub(crate) fn keeps_contract(spec: &StepSpec, both: [(&Definition, &DefinitionExtras); 2]) -> bool {
    let name = &spec.target;
    match spec.kind {
        AddedKind::Task => is_same(both.map(|(definition, _)| {
            let task = definition.tasks.get(name)?;
            Some((&task.version, [&task.input, &task.output].map(|it| it.as_ref().map(Contract::schema))))
        })),
        AddedKind::Workflow => is_same(both.map(|(definition, _)| definition.workflows.contains_key(name))),
        AddedKind::Await => is_same(both.map(|(definition, extras)| {
            let is_awaitable = definition.signals.contains_key(name) && !definition.handlers.event.contains_key(name);
            (is_awaitable, extras.is_keyed_signal(definition, name))
        })),
        _ => true,
    }
}

fn is_same<T: PartialEq>([old, new]: [T; 2]) -> bool {
    old == new
}
