//! Consistency checks that recompute a state's counters from its units.

use std::collections::BTreeMap;

use super::{Execution, Progress, Status};
use crate::key::{self, Key};
use crate::state::delay::{START_TIMER, delayed_until, waits_to_start};

impl Execution {
    /// Progress of every open block instance, counted from its units.
    pub(super) fn counted(&self) -> BTreeMap<Key, Progress> {
        let mut failed_at: BTreeMap<Key, u64> = BTreeMap::new();
        let mut counted: BTreeMap<Key, Progress> = BTreeMap::new();
        for (key, unit) in self.units.iter() {
            let path = key::parent(key);
            if key::is_undo(key) || key::step_of(key).len() != key.len() || !self.is_open_instance(path) {
                continue;
            }
            let owner = Key::from(key::unit_of(path));
            let progress = counted.entry(owner.clone()).or_default();
            progress.started += 1;
            progress.resolved += u32::from(unit.is_resolved());
            let earlier = unit.done < failed_at.get(&owner).copied().or(Some(u64::MAX));
            if unit.status == Status::Failed && !unit.handled && earlier {
                failed_at.insert(owner, unit.done.unwrap_or_default());
                progress.failed = Some(key.clone());
            }
        }
        counted
    }

    /// True if `path` names the current attempt of its block. For example, `x~1` is no longer current once `x~2` has
    /// opened.
    pub(crate) fn is_open_instance(&self, path: &str) -> bool {
        if path.is_empty() || key::is_handler_path(path) {
            return true;
        }
        let attempt = key::last_segment(path).attempt;
        self.unit(key::unit_of(path)).is_some_and(|unit| attempt.is_none_or(|attempt| attempt == unit.attempt))
    }

    /// The inconsistencies in this state. Any entry indicates an engine bug.
    #[must_use]
    pub fn check(&self) -> Vec<String> {
        let mut faults = Vec::new();
        let counted = self.counted();
        for (path, progress) in &counted {
            if self.progress(path) != Some(progress) {
                faults.push(format!("{path}: progress {:?}, counted {progress:?}", self.progress(path)));
            }
        }
        for (key, unit) in self.units.iter() {
            if unit.is_resolved() != unit.done.is_some() && !key::is_undo(key) {
                faults.push(format!("{key}: {:?} and done {:?}", unit.status, unit.done));
            }
            if unit.token.is_some() != (unit.status == Status::Dispatched) {
                faults.push(format!("{key}: {:?} with token {:?}", unit.status, unit.token));
            }
            if let Some(fan_out) = &unit.fan_out {
                let elements = (0..fan_out.started).map(|i| self.unit(&format!("{}[{i}]", &**key)));
                let (succeeded, failed) = elements.fold((0, 0), |(s, f), unit| match unit.map(|unit| unit.status) {
                    Some(Status::Succeeded) => (s + 1, f),
                    Some(Status::Failed) => (s, f + 1),
                    _ => (s, f),
                });
                if (succeeded, failed) != (fan_out.succeeded, fan_out.failed) {
                    faults.push(format!("{key}: {succeeded} succeeded, {failed} failed, says {fan_out:?}"));
                }
            }
        }
        let attention = self.units.iter().filter(|(_, unit)| unit.status == Status::Suspended).count() as u64;
        if attention != self.head.attention {
            faults.push(format!("{attention} suspended, says {}", self.head.attention));
        }
        faults.extend(self.check_timers());
        faults
    }

    /// Finds running timers that nothing waits for, and units that wait for a stopped timer.
    fn check_timers(&self) -> Vec<String> {
        let mut faults = Vec::new();
        if self.is_over() {
            return faults;
        }
        // Exempt a run at its creation time: a state folded from only part of the start command has no timer yet.
        let has_waited = waits_to_start(self) && self.head.updated_at_ms > self.head.created_at_ms;
        if (has_waited || delayed_until(self).is_some()) && !self.timer_runs(START_TIMER) {
            faults.push("the start is delayed and its timer does not run".to_owned());
        }
        for (name, timer) in self.timers.iter() {
            if timer.fire_at_ms.is_some() && !self.has_use_for(name) {
                faults.push(format!("timer {name:?} runs, and nothing waits for it"));
            }
        }
        for (key, unit) in self.units.iter() {
            // Exempt paused runs and units inside a closing step, where a waiting unit may have no running timer.
            let waits = matches!(unit.status, Status::Waiting | Status::RetryWait)
                && !self.head.paused
                && self.outermost_closing(key).is_none();
            if waits && !self.timer_runs(key) && !self.timer_fired(key) {
                faults.push(format!("{key}: {:?} and its timer does not run", unit.status));
            }
        }
        faults
    }

    fn has_use_for(&self, timer: &str) -> bool {
        if timer == START_TIMER {
            return waits_to_start(self);
        }
        if let Some(closing) = timer.strip_prefix(key::GRACE) {
            return self.closings.contains(closing);
        }
        let key = timer.strip_prefix(key::DEADLINE).unwrap_or(timer);
        if let Some(unit) = self.unit(key) {
            return !unit.is_resolved();
        }
        // A redrive removes a unit that never began, but keeps its deadline. A paused run recreates the unit only on
        // resume, and not at all if it is closing by then.
        if timer.starts_with(key::DEADLINE) && (self.head.paused || self.outermost_closing(key).is_some()) {
            return true;
        }
        // Accept the delay timer of a `repeat`, which is named after the next iteration and so has no unit yet. If an
        // enclosing step ends early, that timer is not cancelled, and fires without effect.
        self.unit(key::element_of(key)).is_some()
    }
}
