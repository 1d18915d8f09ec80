//! Checks recorded payloads against the contracts of the new definition.

use super::Checker;
use crate::command::recovery::Recovery;
use crate::contract::{Contract, ValueFault};
use crate::definition::{Definition, Kind, Step};
use crate::event::Queue;
use crate::value::Payload;

/// Whether a recorded payload will get the defaults of its new contract.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Defaults {
    Filled,
    Missing,
}

impl Checker<'_> {
    pub(super) fn check_input(&mut self) {
        let Some(contract) = changed(self.old.definition.input.as_ref(), self.new.definition.input.as_ref()) else {
            return;
        };
        let corrected = self.recovery.and_then(Recovery::options).and_then(|options| options.input.as_ref());
        let input = corrected.or(self.old.input()).cloned().unwrap_or_default();
        if let Some(mismatch) = mismatch(
            contract,
            &input,
            contract.with_rules(self.old.rules).accept_input(input.clone()),
            Defaults::Missing,
        ) {
            self.found.refuse(format!("the input {mismatch}"));
        }
    }

    pub(super) fn check_signals(&mut self, defaults: Defaults) {
        for (_, signal) in self.old.state.signals.iter() {
            let (name, payload) = (&signal.signal, &signal.payload);
            let new = self.new.definition.signals.get(name);
            if new.is_none() {
                self.found.refuse(format!("a signal `{name}` is buffered, but no longer declared"));
            } else if self.new.extras.is_keyed_signal(self.new.definition, name) {
                self.found.refuse(format!("a signal `{name}` is buffered, but would be awaited by key"));
            } else if let Some(contract) = changed(self.old.definition.signals.get(name), new)
                && let Some(mismatch) =
                    mismatch(contract, payload, contract.with_rules(self.old.rules).accept(payload.clone()), defaults)
            {
                self.found.refuse(format!("a buffered signal `{name}` {mismatch}"));
            }
        }
    }

    /// `reader` is the id of the wait that has consumed the signal, or `None` for a handler.
    pub(super) fn check_consumed_signal(&mut self, reader: Option<&str>, name: &str, payload: &Payload) {
        if let Some(contract) = changed(self.old.definition.signals.get(name), self.new.definition.signals.get(name))
            && let Some(mismatch) = mismatch(
                contract,
                payload,
                contract.with_rules(self.old.rules).accept(payload.clone()),
                Defaults::Missing,
            )
        {
            match reader {
                Some(id) => self.found.refuse_step(id, &format!("has consumed a signal `{name}` that {mismatch}")),
                None => self.found.refuse(format!("a handler is running for a signal `{name}` that {mismatch}")),
            }
        }
    }

    /// Refuses to change a child's output contract, because its parent relies on that of the version it started.
    pub(super) fn check_output_contract(&mut self) {
        let (old, new) = (self.old.definition.output.as_ref(), self.new.definition.output.as_ref());
        if self.old.state.head.parent.is_some() && changed(new, old).is_some() {
            self.found.refuse("the execution is a child, and its parent relies on the output contract, which changes");
        }
    }

    /// Checks that the result of an open task will be validated and read as its worker expects.
    pub(super) fn check_open_task(&mut self, id: &str, queue: &Queue, new_name: Option<&str>) {
        let [old, new] = [self.old, self.new].map(|facts| {
            let contract = facts.definition.tasks.get(&queue.task)?;
            Some((&contract.version, contract.output.as_ref().map(Contract::schema)))
        });
        if old != new || new_name.is_some_and(|name| name != queue.task) {
            let contract = queue.version.as_ref().map_or_else(String::new, |version| format!(" {version}"));
            self.found.refuse_step(id, &format!("is open under contract {}{contract}, which changes", queue.task));
        }
    }

    pub(super) fn check_task_output(&mut self, step: &Step, queue: &Queue, output: &Payload) {
        let Kind::Task(task) = &step.kind else { return };
        let name = task.name.constant().and_then(|name| name.as_str()).unwrap_or(&queue.task);
        let old = self.old.definition.tasks.get(&queue.task).and_then(|task| task.output.as_ref());
        let new = self.new.definition.tasks.get(name).and_then(|task| task.output.as_ref());
        if let Some(contract) = changed(old, new)
            && let Some(mismatch) = mismatch(
                contract,
                output,
                contract.with_rules(self.old.rules).accept(output.clone()),
                Defaults::Missing,
            )
        {
            self.found.refuse_step(&step.id, &format!("has an output that {mismatch}"));
        }
    }
}

/// False if no expression can read the output of `step`. Every reference spells out the step's id.
pub(super) fn may_be_read(definition: &Definition, step: &Step) -> bool {
    let text = &*definition.normal_form;
    let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
    // Ignore a match that is a whole JSON string: it is the step's `id` or a dependency, not an expression.
    let mut mentions = text.match_indices(&step.id).map(|(at, id)| (&text[..at], &text[at + id.len()..]));
    step.compensate.is_some()
        || step.repeat.is_some()
        || step.for_each.as_ref().is_some_and(|for_each| for_each.done_when.is_some())
        || mentions.any(|(before, after)| {
            !(before.ends_with(is_name)
                || after.starts_with(is_name)
                || before.ends_with('"') && after.starts_with('"'))
        })
}

/// The new contract, if there is one and it differs from the old.
fn changed<'c>(old: Option<&Contract>, new: Option<&'c Contract>) -> Option<&'c Contract> {
    new.filter(|new| old.is_none_or(|old| old.schema() != new.schema()))
}

/// A path without the keys that the schema does not name. Those are users' data, which not every caller may see.
fn without_map_keys(path: &str, contract: &Contract, payload: &Payload) -> String {
    let schema = contract.schema().to_string();
    let value: serde_json::Value = serde_json::from_str(payload.as_str()).unwrap_or_default();
    let shown = path.match_indices('/').zip(path.split('/').skip(1)).map(|((at, _), segment)| {
        let name = serde_json::Value::from(segment.replace("~1", "/").replace("~0", "~"));
        let is_index = value.pointer(&path[..at]).is_some_and(serde_json::Value::is_array);
        format!("/{}", if is_index || schema.contains(&name.to_string()) { segment } else { "*" })
    });
    shown.collect()
}

fn mismatch(
    contract: &Contract,
    recorded: &Payload,
    accepted: Result<Payload, Vec<ValueFault>>,
    defaults: Defaults,
) -> Option<String> {
    match accepted {
        Err(faults) => Some(match faults.first().filter(|fault| !fault.path.is_empty()) {
            Some(fault) => {
                format!("does not match the new contract at {}", without_map_keys(&fault.path, contract, recorded))
            }
            None => "does not match the new contract".to_owned(),
        }),
        Ok(filled) if defaults == Defaults::Missing && filled.value() != recorded.value() => {
            Some("lacks a property that has a default in the new contract".to_owned())
        }
        Ok(_) => None,
    }
}
