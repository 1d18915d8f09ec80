//! Checks the units of a run against the steps of the new definition.

use std::collections::BTreeMap;
use std::mem::discriminant;

use super::{Checker, data, settings};
use crate::decide::correlation::keyed_wait;
use crate::decide::facts::Facts;
use crate::decide::{Action, step_name};
use crate::definition::{Definition, DurationSpec, Kind, Step};
use crate::function::function_of;
use crate::key::{self, COMPENSATE, Key};
use crate::state::{Status, Unit, Work};

/// The units of one step or compensation. Their keys lack the prefix of a compensation.
type Units<'a> = Vec<(&'a str, &'a Unit)>;

impl Checker<'_> {
    pub(super) fn check_units(&mut self, drop_compensations: bool) {
        let state = self.old.state;
        let mut by_step: BTreeMap<String, Units<'_>> = BTreeMap::new();
        for (key, unit) in state.units.iter().filter(|(key, _)| function_of(key).is_none()) {
            let path = key.strip_prefix(COMPENSATE).unwrap_or(key);
            let handler = key::segments(path).next().filter(|top| key::is_handler(top));
            // Skip the steps of a finished handler, because nothing reads or compensates them.
            if !handler.and_then(|handler| state.handlers.get(handler)).is_some_and(|handler| handler.done) {
                by_step.entry(step_name(key)).or_default().push((path, unit));
            }
        }
        for (name, units) in &by_step {
            let Some((old, new)) = units.first().and_then(|(key, _)| self.matching_steps(key)) else { continue };
            if key::is_undo(name) {
                let [old, new] = [old, new].map(|step| step.compensate.as_ref().map(Action::of_undo));
                self.check_calls(name, old.zip(new), units);
                continue;
            }
            self.check_calls(name, Action::of_step(old).zip(Action::of_step(new)), units);
            self.check_step(old, new, units);
            if old.compensate.is_some() && new.compensate.is_none() {
                self.check_dropped_compensation(name, units, drop_compensations);
            }
            let is_left_out = |(key, unit): &(&str, &Unit)| {
                unit.happened() && key::chain(key).any(|at| state.undo_lists.get(at).is_some_and(|list| !list.done))
            };
            if old.compensate.is_none() && new.compensate.is_some() && units.iter().any(is_left_out) {
                self.found.warn_step(name, "gains a compensation too late for the compensations that are running");
            }
        }
        for (key, undo) in state.undos.iter() {
            if undo.outcome.is_none() && self.new.compensation(key).is_none() {
                self.found.refuse_step(key::last_segment(key).id, "is being compensated, but loses its compensation");
            }
        }
    }

    pub(super) fn check_handlers(&mut self) {
        for (path, handler) in self.old.state.handlers.iter().filter(|(_, handler)| !handler.done) {
            if self.new.block_at(path).is_none() {
                self.found.refuse("a running handler is removed");
            }
            let signal = path.strip_prefix("on:event:").and_then(|rest| rest.split_once('@'));
            if let Some(((name, _), payload)) = signal.zip(handler.event.as_ref()) {
                self.check_consumed_signal(None, name, payload);
            }
        }
    }

    fn check_dropped_compensation(&mut self, id: &str, units: &Units<'_>, is_allowed: bool) {
        let needs_it = |(key, unit): &(&str, &Unit)| {
            self.old.compensation(key).is_some()
                && (unit.happened() || !unit.is_resolved() && has_begun(unit))
                && !self.old.state.undos.contains(*key)
        };
        let loss = "has started and loses its compensation";
        match (units.iter().any(needs_it), is_allowed) {
            (false, _) => {}
            (true, true) => self.found.warn_step(id, loss),
            (true, false) => self.found.refuse_step(id, &format!("{loss}; allow that with --drop-compensations")),
        }
    }

    /// Checks the scheduled tasks, children and signals of a step or compensation.
    fn check_calls(&mut self, name: &str, actions: Option<(Action<'_>, Action<'_>)>, units: &Units<'_>) {
        let Some((old, new)) = actions else { return };
        let is_changed = settings::call(self.old.definition, old) != settings::call(self.new.definition, new);
        for (key, unit) in units.iter().filter(|(_, unit)| unit.work.is_some()) {
            let is_requeued = || {
                let key = Key::from([if key::is_undo(name) { COMPENSATE } else { "" }, key].concat());
                self.recovery.is_some_and(|of| of.selects_queued(&key)) && self.new.is_outdated_in_queue(&key, unit)
            };
            let has_stopped = unit.is_resolved() || matches!(unit.status, Status::Suspended | Status::Redriven);
            let is_open = !(has_stopped || is_changed && is_requeued());
            if let (true, Some(Work::Task(queue))) = (is_open, &unit.work) {
                let task = if let Action::Task(task) = new { task.name.constant() } else { None };
                self.check_open_task(name, queue, task.filter(|_| is_changed).and_then(|task| task.as_str()));
            }
            if !is_changed {
                continue;
            }
            if unit.status != Status::Succeeded {
                self.found.revised_steps.insert(name.to_owned());
            } else if !self.is_past_iteration(key) {
                self.found.warn_step(name, kept_result(key));
            }
            if is_open {
                self.found.warn_step(name, "is open and keeps its recorded input, also for its retries");
            }
        }
    }

    fn check_step(&mut self, old: &Step, new: &Step, units: &Units<'_>) {
        let before: Vec<_> = dependencies(self.old.definition, old).collect();
        let added: Vec<_> = dependencies(self.new.definition, new).filter(|id| !before.contains(id)).collect();
        let is_changed = settings::recorded(old) != settings::recorded(new);
        let has_new_result = is_changed || settings::result(old) != settings::result(new);
        // A new computed deadline is unsafe: if its expression failed, the step would fail without stopping its open
        // work.
        let gains_computed_deadline = old.deadline.is_none()
            && new.deadline.as_ref().is_some_and(|deadline| matches!(deadline.after, DurationSpec::Evaluated(_)));
        let is_read = matches!(new.kind, Kind::Task(_) | Kind::Await(_)) && data::may_be_read(self.new.definition, new);
        let collects = |step: &Step| matches!(&step.kind, Kind::Await(wait) if wait.until.is_some());
        for (key, unit) in units {
            let is_live = self.is_live(key);
            if let (Some(Work::Task(queue)), Some(output)) = (&unit.work, &unit.output)
                && is_read
                && (is_live || new.compensate.is_some())
            {
                self.check_task_output(new, queue, output);
            }
            if has_new_result && unit.lets_go() && !self.is_past_iteration(key) {
                self.found.warn_step(&new.id, kept_result(key));
            }
            if !is_live || !has_begun(unit) {
                continue;
            }
            for taken in unit.taken.iter().filter(|_| is_read || !unit.is_resolved()) {
                self.check_consumed_signal(Some(&new.id), &taken.signal, &taken.payload);
            }
            if unit.status == Status::Open {
                self.check_keyed_wait(new, key);
            }
            if gains_computed_deadline && !unit.is_resolved() {
                self.found.refuse_step(&new.id, "is open, and can only gain a `deadline` that is a constant");
            }
            for id in &added {
                if !self.old.unit(&key::join(key::parent(key), id)).is_some_and(Unit::lets_go) {
                    self.found.refuse_step(&new.id, &format!("has started, but would wait for `{id}`"));
                }
            }
            if !unit.lets_go() && !unit.taken.is_empty() && collects(old) && !collects(new) {
                self.found.refuse_step(&new.id, "has collected signals, but loses its `until`");
            }
            if is_changed && !unit.lets_go() {
                self.found.warn_step(&new.id, "has started and keeps its condition, items and due times");
            }
        }
    }

    /// Refuses changes to an open keyed wait. A migration writes no event, so the shard that owns the key would not
    /// learn of them.
    fn check_keyed_wait(&mut self, new: &Step, key: &str) {
        if !self.old.definition.awaits(key) {
            return;
        }
        let is_keyed = |facts: &Facts<'_>| facts.lookup(key).is_some_and(|step| step.keyed_await().is_some());
        let change = match (keyed_wait(&self.old, key), keyed_wait(&self.new, key)) {
            _ if is_keyed(&self.old) != is_keyed(&self.new) => "gains or loses its `key`",
            (before, after) if before == after => return,
            (Some(before), Some(after)) if before.key == after.key => "would await other signals by key",
            (Some(_), Some(_)) => "would wait for another key",
            _ => "its `key` or `until` would have another result",
        };
        self.found.refuse_step(&new.id, &format!("is open, but {change}"));
    }

    /// True inside a finished iteration or attempt. Nobody expects a change to apply there.
    fn is_past_iteration(&self, key: &str) -> bool {
        key.contains(['#', '~']) && !self.is_live(key)
    }

    /// False if the block instance that contains `key` will never decide again.
    fn is_live(&self, key: &str) -> bool {
        key::chain(key::parent(key)).all(|path| {
            self.old.state.is_open_instance(path) && !self.old.unit(key::unit_of(path)).is_some_and(Unit::lets_go)
        })
    }

    /// Refuses a step that would never run, because it is added to a block that has finished. The key of a step inside
    /// a loop is not found here, so such a block can still grow until the whole loop has finished.
    pub(super) fn check_new_steps(&mut self) {
        let (old, new) = (self.old.definition, self.new.definition);
        for step in &new.steps {
            let path = block_path(new, step);
            let is_finished = |at| self.old.unit(at).is_some_and(|unit| unit.status == Status::Succeeded);
            if old.step_named(&step.id).is_none_or(|step| block_path(old, step) != path)
                && key::chain(&path).any(is_finished)
            {
                self.found.refuse_step(&step.id, "is added to a block that has finished");
            }
        }
    }
}

impl<'a> Checker<'a> {
    /// The step of `key` in both definitions, if they give its units the same keys and roles.
    fn matching_steps(&mut self, key: &str) -> Option<(&'a Step, &'a Step)> {
        let old = self.old.step(key)?;
        let mut siblings = self.new.block_at(key::parent(key)).into_iter().flat_map(|block| &block.steps);
        let has_stayed = siblings.any(|index| self.new.definition.step(*index).id == old.id);
        let change = match self.new.step(key) {
            None => "is removed or renamed",
            Some(_) if !has_stayed => "moves to another block",
            Some(new) if discriminant(&old.kind) != discriminant(&new.kind) => "changes its kind",
            Some(_) if self.old.function(key).is_some() != self.new.function(key).is_some() => "changes its kind",
            Some(new) if old.for_each.is_some() != new.for_each.is_some() => "gains or loses `for`",
            Some(new) if old.repeat.is_some() != new.repeat.is_some() => "gains or loses `repeat`",
            Some(new) if old.block().is_some() && old.retry.is_some() != new.retry.is_some() => {
                "gains or loses `retry`"
            }
            Some(new) => return Some((old, new)),
        };
        self.found.refuse_step(&old.id, &format!("has started, but {change}"));
        None
    }
}

/// False for a unit that failed before its first attempt. A redrive starts it from scratch.
fn has_begun(unit: &Unit) -> bool {
    unit.attempt > 0 || unit.opened || unit.handled || !matches!(unit.status, Status::Failed | Status::Suspended)
}

fn dependencies<'d>(definition: &'d Definition, step: &'d Step) -> impl Iterator<Item = &'d str> {
    step.depends_on.iter().map(|index| definition.step(*index).id.as_str())
}

/// The ids of the blocks around `step`, outermost first, as a key.
fn block_path(definition: &Definition, step: &Step) -> key::Key {
    let parent = step.parent.map(|index| definition.step(index));
    parent.map_or_else(key::Key::root, |parent| key::join(&block_path(definition, parent), &parent.id))
}

/// The warning about the step of a finished unit. Other elements of that step may still run.
fn kept_result(key: &str) -> &'static str {
    match key::segments(key).any(|segment| key::Segment::parse(segment).element.is_some()) {
        true => "keeps the results of its finished elements",
        false => "has finished and keeps its result",
    }
}
