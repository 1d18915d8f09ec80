//! Runs the compensations of a closing (L6.3). They run one at a time, except that the elements of one `for` are
//! compensated concurrently.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::attempts::{Action, Attempts};
use super::close::CloseProgress;
use super::events::succeeded;
use super::scope::StepScope;
use super::{CHUNK_BYTES_MAX, Corrections, Walk, WalkResult, next, stored_size};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::definition::Compensate;
use crate::event::TaskError;
use crate::event::working::{
    CompensationCompleted, CompensationFailed, CompensationStarted, StepScheduled, StepSuspended,
};
use crate::key::{self, COMPENSATE, Key};
use crate::state::{Closing, FanOut, Status, Unit};
use crate::value::{Payload, Value};

/// Tracks the unfinished compensations of one list. This cache keeps the cost per event independent of the list's
/// length.
#[derive(Debug)]
pub(crate) struct UndoProgress {
    left: BTreeMap<usize, Item>,
    place: HashMap<Key, usize>,
    /// List positions whose compensation has changed since it was last examined.
    changed: BTreeSet<usize>,
    /// The list positions that are currently active: the first unfinished ones, as long as they belong to the same
    /// `for` and fit its concurrency limit.
    window: BTreeSet<usize>,
    /// The positions in `window`, grouped by `for` element. Within each element, only the first compensation may run.
    elements: HashMap<Key, BTreeSet<usize>>,
    /// List positions whose compensation may run now and has not been examined yet.
    due: BTreeSet<usize>,
}

#[derive(Debug)]
struct Item {
    key: Key,
    /// The outermost `for` that contains this unit within the closing scope, and the element that contains it.
    /// Different elements are compensated concurrently.
    lane: Option<(Key, Key)>,
}

impl Item {
    fn each(&self) -> Option<&Key> {
        self.lane.as_ref().map(|(each, _)| each)
    }

    /// The key of the group within which compensations run sequentially: the item's `for` element, or the item itself
    /// if it is in none.
    fn element(&self) -> &Key {
        self.lane.as_ref().map_or(&self.key, |(_, element)| element)
    }
}

impl UndoProgress {
    fn of(facts: &Facts<'_>, top: &str, steps: &[Key]) -> Self {
        let left: BTreeMap<usize, Item> = steps
            .iter()
            .enumerate()
            .filter(|(_, key)| !facts.is_undone(key))
            .map(|(place, key)| (place, Item { key: key.clone(), lane: lane(key, top) }))
            .collect_tree();
        let place = left.iter().map(|(place, item)| (item.key.clone(), *place)).collect();
        let (changed, window, elements, due) = Default::default();
        Self { left, place, changed, window, elements, due }
    }

    /// Marks the compensation of `key` to be examined again, so that later compensations can start if it has finished.
    pub(super) fn touch(&mut self, key: &str) {
        if let Some(place) = self.place.get(key) {
            self.changed.insert(*place);
        }
    }

    fn is_first_of_its_element(&self, place: usize) -> bool {
        let element = self.left.get(&place).and_then(|item| self.elements.get(item.element()));
        element.is_some_and(|places| places.first() == Some(&place))
    }

    /// Removes the finished compensation at `place`, so that the next one of its element may run.
    fn remove(&mut self, place: usize) {
        self.due.remove(&place);
        self.window.remove(&place);
        let Some(item) = self.left.remove(&place) else { return };
        if let Some(places) = self.elements.get_mut(item.element()) {
            places.remove(&place);
            match places.first() {
                Some(next) => drop(self.due.insert(*next)),
                None => drop(self.elements.remove(item.element())),
            }
        }
    }

    /// Adds to the window the compensations that may start. A compensation may start when all earlier ones have
    /// finished or belong to other elements of the same `for`, within the concurrency limit of that `for`.
    fn advance_window(&mut self, facts: &Facts<'_>) {
        loop {
            let first = self.window.first().and_then(|place| self.left.get(place)).map(Item::each);
            let most = first.map_or(1, |each| each.map_or(1, |each| facts.concurrency_of(each) as usize));
            if self.window.len() >= most {
                return;
            }
            let after = self.window.last().map_or(0, |last| last + 1);
            let Some((place, item)) = self.left.range(after..).next() else { return };
            if first.is_some_and(|each| each != item.each()) {
                return;
            }
            let places = self.elements.entry(item.element().clone()).or_default();
            if places.is_empty() {
                self.due.insert(*place);
            }
            places.insert(*place);
            self.window.insert(*place);
        }
    }
}

impl Walk<'_> {
    /// Records the list of units to compensate, split over several events if it is long.
    pub(super) fn begin_undo(&self, top: &str, closing: &Closing, settling: &mut CloseProgress) -> WalkResult {
        let list = self.state.undo_lists.get(top);
        if list.is_some_and(|list| !list.more) {
            return Ok(());
        }
        let have = list.map_or(&[][..], |list| &list.steps);
        let all = settling.undo_list.get_or_insert_with(|| self.undo_list(top, closing));
        let known: HashSet<&Key> = have.iter().collect();
        let (mut steps, mut bytes, mut more) = (Vec::new(), 0, false);
        for key in all.iter().filter(|key| !known.contains(key)) {
            bytes += key.len() + 3;
            if !steps.is_empty() && bytes > CHUNK_BYTES_MAX {
                more = true;
                break;
            }
            steps.push(key.clone());
        }
        if steps.is_empty() {
            return Ok(());
        }
        more |= stored_size::fit_compensations(self.facts.execution_id, top, have, &mut steps);
        next(CompensationStarted { step: Key::from(top), reason: closing.reason, steps, more })
    }

    /// Advances the compensations of `top`. Returns true when none is left.
    pub(super) fn undo(&mut self, top: &str) -> WalkResult<bool> {
        let state = self.facts.state;
        let Some(list) = state.undo_lists.get(top).filter(|list| !list.done) else { return Ok(true) };
        let facts = self.facts;
        let mut undoing = self.memo.undoing.remove(top).unwrap_or_else(|| UndoProgress::of(&facts, top, &list.steps));
        let undone = self.undo_with(top, &mut undoing, list.more);
        self.memo.undoing.insert(Key::from(top), undoing);
        undone
    }

    fn undo_with(&mut self, top: &str, undoing: &mut UndoProgress, more: bool) -> WalkResult<bool> {
        while let Some(place) = undoing.changed.pop_first() {
            if undoing.left.get(&place).is_none_or(|item| self.is_undone(&item.key)) {
                undoing.remove(place);
            } else if undoing.is_first_of_its_element(place) {
                undoing.due.insert(place);
            }
        }
        undoing.advance_window(&self.facts);
        while let Some(place) = undoing.due.first().copied() {
            if let Some(item) = undoing.left.get(&place) {
                self.undo_unit(&item.key)?;
            }
            undoing.due.remove(&place);
        }
        if undoing.left.is_empty() && !more {
            return next(CompensationCompleted { step: Key::from(top) });
        }
        Ok(false)
    }

    fn undo_unit(&mut self, undone: &Key) -> WalkResult {
        let Some(compensate) = self.compensation(undone) else { return Ok(()) };
        let key = Key::from(format!("{COMPENSATE}{}", &**undone));
        let unit = self.unit(&key);
        match unit {
            Some(unit) if unit.status == Status::Resolving => {
                next(succeeded(&key, unit.attempt, Some(unit.output.clone().unwrap_or_else(Payload::null))))
            }
            Some(unit) if unit.status == Status::Failing || self.is_failed_without_outcome(undone, unit) => {
                let error = unit.error.clone().unwrap_or_else(|| TaskError::permanent("INTERNAL", "failed by hand"));
                next(CompensationFailed { step: undone.clone(), error })
            }
            Some(unit) if unit.idempotency_key.is_some() => {
                let action = Action::of_undo(compensate);
                match self.attempts(&key, unit, action, compensate.retry.as_ref())? {
                    Attempts::UnderWay => Ok(()),
                    Attempts::Failed(error) => undo_fails(&key, undone, error, compensate),
                }
            }
            Some(unit) if unit.status != Status::Redriven => Ok(()),
            _ => match self.schedule_undo(&key, undone, compensate) {
                Ok(event) => next(event),
                Err(fault) => undo_fails(&key, undone, fault, compensate),
            },
        }
    }

    /// True for a compensation that a release up to 0.8.0 ended with `StepFailed`, because its retry delay had an
    /// error. That event gives the compensation no outcome, so its closing would wait for ever.
    fn is_failed_without_outcome(&self, undone: &Key, unit: &Unit) -> bool {
        unit.status == Status::Failed && !self.is_undone(undone) && self.corrections == Corrections::Applied
    }
}

/// Records the failure of a compensation, or suspends the compensation for an operator (L9).
pub(super) fn undo_fails(key: &Key, undone: &Key, error: TaskError, compensate: &Compensate) -> WalkResult {
    if compensate.suspend_on_failure {
        return next(StepSuspended { step: key.clone(), error });
    }
    next(CompensationFailed { step: undone.clone(), error })
}

impl Facts<'_> {
    fn is_undone(&self, key: &str) -> bool {
        self.state.undos.get(key).is_some_and(|undo| undo.outcome.is_some())
    }

    fn concurrency_of(&self, each: &str) -> u32 {
        self.unit(each).and_then(|unit| unit.fan_out.as_ref()).map_or(FanOut::CONCURRENCY, FanOut::concurrency)
    }
}

impl<'a> Walk<'a> {
    pub(super) fn schedule_undo(
        &self,
        key: &Key,
        undone: &Key,
        compensate: &Compensate,
    ) -> Result<StepScheduled, TaskError> {
        self.first_schedule(key, Action::of_undo(compensate), &self.undo_scope(undone))
    }

    /// The scope of the expressions in the `compensate` of the unit `undone` (L9).
    pub(super) fn undo_scope<'k>(&self, undone: &'k str) -> StepScope<'k>
    where
        'a: 'k,
    {
        let unit = self.unit(undone);
        let succeeded = unit.filter(|unit| unit.status == Status::Succeeded);
        let output = succeeded.and_then(|unit| unit.output.as_ref()).map(Payload::value);
        let dispatched_with = unit.and_then(|unit| unit.idempotency_key.as_deref()).map(Value::from);
        self.scope(undone)
            .with("output", output)
            .with("unknown", succeeded.is_none())
            .with("idempotency_key", dispatched_with)
    }
}

/// The outermost `for` at or below `top` that contains `key`, and the element that contains it (L16).
fn lane(key: &str, top: &str) -> Option<(Key, Key)> {
    let element = |at: &&str| key::last_segment(at).element.is_some() && key::is_under(at, top);
    // Take the last match, which is the outermost because `chain` goes from the unit to the root. The iterations and
    // attempts of an element count as part of that element.
    let at = key::chain(key).filter(element).last()?;
    Some((Key::from(key::step_of(at)), Key::from(key::element_of(at))))
}
