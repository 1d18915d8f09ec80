//! Checks kept units against the version of the new run. A unit that does not fit is a reason to refuse the rerun,
//! because the user has not asked to repeat its work.

use std::collections::HashSet;
use std::mem::discriminant;

use super::{Extent, KeptUnit, sources};
use crate::contract::Contract;
use crate::decide::facts::NEWEST_RULES;
use crate::definition::ancestors::is_in_handler;
use crate::definition::{Definition, Kind, Step, StepIndex};
use crate::function::is_added;
use crate::key;
use crate::state::{Status, Unit, Work};

/// Drops removed steps that had no effect, checks the others, and fills in new defaults of their outputs.
pub(super) fn adapt<'a>(
    mut units: Vec<KeptUnit<'a>>,
    old: &Definition,
    new: &Definition,
) -> Result<Vec<KeptUnit<'a>>, String> {
    if old.hash == new.hash {
        return Ok(units);
    }
    let versions = Versions { old, new };
    units.iter().filter(|kept| !is_added(&kept.source)).try_for_each(|kept| versions.check_removal(kept))?;
    units.retain(|kept| {
        let step = new.step_named(&kept.step.id);
        is_added(&kept.source)
            || step.is_some_and(|step| kept.extent != Extent::Abandoned || !versions.has_moved(kept.step, step))
    });
    let whole = sources(&units, Extent::Whole);
    for kept in units.iter().filter(|kept| kept.extent != Extent::Abandoned) {
        versions.check_structure(kept, &whole)?;
    }
    for kept in units.iter_mut().filter(|kept| kept.extent == Extent::Whole) {
        versions.accept_output(kept)?;
    }
    Ok(units)
}

struct Versions<'a> {
    old: &'a Definition,
    new: &'a Definition,
}

impl Versions<'_> {
    /// Refuses a version that lacks the step or the compensation of work that took effect. A renamed step would
    /// otherwise repeat that work.
    fn check_removal(&self, kept: &KeptUnit<'_>) -> Result<(), String> {
        let (id, version) = (&kept.step.id, &self.new.version);
        let step = self.new.step_named(id);
        let lost = match step {
            _ if kept.extent != Extent::Whole || !kept.unit.happened() => return Ok(()),
            None if kept.step.acts_outside() => "that step",
            _ if kept.step.compensate.is_some() && step.is_none_or(|step| step.compensate.is_none()) => {
                "its compensation"
            }
            _ => return Ok(()),
        };
        Err(format!(
            "`{id}` took effect, but version {version} lacks {lost}; restore it, or rerun from an earlier step"
        ))
    }

    fn check_structure(&self, kept: &KeptUnit<'_>, whole: &HashSet<&str>) -> Result<(), String> {
        let id = &kept.step.id;
        let Some(step) = self.new.step_named(id) else { return Ok(()) };
        if self.has_moved(kept.step, step) {
            return Err(self.refusal(id, "it is in another block", id));
        }
        if kept.unit.status != Status::Skipped && !has_same_shape(kept.step, step) {
            return Err(self.refusal(id, "its kind, `for`, `repeat`, block `retry` or form of output differs", id));
        }
        let is_kept = |sibling: &str| whole.contains(&*key::join(key::parent(&kept.source), sibling));
        if let Some(other) = self.added(&kept.step.depends_on, &step.depends_on).into_iter().find(|id| !is_kept(id)) {
            return Err(self.refusal(id, &format!("it depends on `{other}`, which has to run"), other));
        }
        if let (Some(before), Some(after), Extent::Whole) = (kept.step.block(), step.block(), kept.extent)
            && kept.unit.opened
            && let Some(inner) = self.added(&before.steps, &after.steps).first()
        {
            return Err(self.refusal(id, &format!("it has the new step `{inner}`"), inner));
        }
        Ok(())
    }

    fn accept_output(&self, kept: &mut KeptUnit<'_>) -> Result<(), String> {
        let (id, unit) = (&kept.step.id, kept.unit);
        let refusal = || self.refusal(id, "its output breaks the contract", id);
        for taken in &unit.taken {
            if let Some(contract) = changed(self.old.signals.get(&taken.signal), self.new.signals.get(&taken.signal)) {
                contract.with_rules(NEWEST_RULES).check(&taken.payload).map_err(|_| refusal())?;
            }
        }
        // Skip a `for`, whose output is a list. A `repeat` is checked, because it has the output of its last iteration.
        if let Some(output) = unit.output.as_ref().filter(|_| unit.fan_out.is_none())
            && let Some(contract) = changed(output_contract(self.old, id, unit), output_contract(self.new, id, unit))
            && !(output.is_null() && kept.step.deadline.is_some())
        {
            kept.output = Some(contract.with_rules(NEWEST_RULES).accept(output.clone()).map_err(|_| refusal())?);
        }
        Ok(())
    }

    fn has_moved(&self, before: &Step, after: &Step) -> bool {
        before.parent.map(|index| &self.old.step(index).id) != after.parent.map(|index| &self.new.step(index).id)
            || is_in_handler(self.new, after)
    }

    /// Ids of the steps that only the new version's list has.
    fn added(&self, before: &[StepIndex], after: &[StepIndex]) -> Vec<&str> {
        let before: HashSet<&str> = before.iter().map(|index| &*self.old.step(*index).id).collect();
        after.iter().map(|index| &*self.new.step(*index).id).filter(|id| !before.contains(id)).collect()
    }

    fn refusal(&self, id: &str, reason: &str, from: &str) -> String {
        format!("`{id}` cannot be kept: in version {} {reason}; rerun from `{from}` or earlier", self.new.version)
    }
}

fn has_same_shape(before: &Step, after: &Step) -> bool {
    let shape = |step: &Step| {
        let signals =
            if let Kind::Await(wait) = &step.kind { Some((wait.several, wait.until.is_some())) } else { None };
        let has_attempts = step.block().is_some() && step.retry.is_some();
        (discriminant(&step.kind), step.for_each.is_some(), step.repeat.is_some(), has_attempts, signals)
    };
    shape(before) == shape(after)
}

/// The new contract, if it differs. An unchanged contract is not checked, because an output that an operator supplied
/// may never have satisfied it.
fn changed<'a>(before: Option<&Contract>, after: Option<&'a Contract>) -> Option<&'a Contract> {
    after.filter(|after| before.map(Contract::schema) != Some(after.schema()))
}

fn output_contract<'a>(definition: &'a Definition, id: &str, unit: &Unit) -> Option<&'a Contract> {
    let Kind::Task(task) = &definition.step_named(id)?.kind else { return None };
    let name = match (task.name.constant(), &unit.work) {
        (Some(name), _) => name.as_str()?,
        (None, Some(Work::Task(queue))) => queue.task.as_str(),
        (None, _) => return None,
    };
    definition.tasks.get(name)?.output.as_ref()
}
