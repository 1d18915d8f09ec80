//! Applies a redrive: closings are reverted, deadlines and the run's timeout restart, and attempt numbers continue with
//! a fresh retry budget (L10). The event lists every affected unit, so no definition is needed.

use super::evolve::EventPosition;
use super::{Execution, Progress, RunStatus, Status};
use crate::event::RedriveAction;
use crate::event::working::ItemCorrected;
use crate::event::working::WorkflowRedriven;
use crate::key::{DEADLINE, GRACE, Key, ROOT};

impl Execution {
    pub(super) fn redriven(&mut self, e: &WorkflowRedriven, at: EventPosition) {
        if matches!(self.head.status, RunStatus::Failed | RunStatus::TimedOut | RunStatus::Cancelled) {
            self.take_back_the_end(at);
            self.head.timeout_at_ms = e.timeout_at_ms.or(self.head.timeout_at_ms);
        }
        if let Some((parent, attempt)) = self.head.parent.as_mut().zip(e.parent_attempt) {
            parent.attempt = attempt;
        }
        if e.input.is_some() {
            self.head.input.clone_from(&e.input);
        }
        for key in &e.steps {
            match e.action {
                RedriveAction::Resolve => {
                    // Recreate the unit if it is missing: `reopen` removes units that failed before they began.
                    self.make_unit(key, at);
                    self.set_status(key, Status::Resolving);
                    self.with_unit(key, |unit| unit.output.clone_from(&e.output));
                }
                RedriveAction::Fail => self.set_status(key, Status::Failing),
                RedriveAction::Retry => self.reopen(key),
            }
        }
        self.recount();
    }

    /// The redrive before this event has reopened all units of an element that is dropped.
    pub(super) fn item_corrected(&mut self, e: &ItemCorrected) {
        let Some(item) = &e.item else {
            let units = Vec::from_iter(self.units.under(&e.step).map(|(key, _)| key.clone()));
            let items = Vec::from_iter(self.items.under(&e.step).map(|(key, _)| key.clone()));
            units.iter().for_each(|key| drop(self.units.remove(key)));
            items.iter().for_each(|key| drop(self.items.remove(key)));
            return self.count_element(&e.step, |fan_out, index| {
                fan_out.total = fan_out.total.min(index);
                fan_out.started = fan_out.started.min(index);
                fan_out.holes.remove(&index);
                fan_out.last.take_if(|last| *last >= index);
            });
        };
        self.items.insert(e.step.clone(), item.clone());
        self.count_element(&e.step, |fan_out, index| fan_out.total = fan_out.total.max(index + 1));
    }

    fn take_back_the_end(&mut self, at: EventPosition) {
        let head = &mut self.head;
        if let Some(timeout_at) = head.timeout_at_ms {
            let started_ms = head.started_at_ms.unwrap_or(head.created_at_ms);
            head.timeout_at_ms = Some(at.now_ms + timeout_at.saturating_sub(started_ms));
        }
        head.status = RunStatus::Running;
        head.cancel = None;
        head.timed_out = false;
        head.error = None;
        head.ends += 1;
        self.closings.remove(ROOT);
        self.stop_timer(GRACE);
        self.forget_fired(GRACE);
    }

    fn reopen(&mut self, key: &Key) {
        let Some(unit) = self.units.get(&**key) else { return };
        let instance = format!("{}~{}", &**key, unit.attempt);
        let attempt_failed = self.closings.contains(&*instance);
        let (status, never_begun, opened) = (unit.status, unit.attempt == 0 && !unit.opened, unit.opened);
        if status == Status::Failed {
            self.count_element(key, |fan_out, _| fan_out.failed -= 1);
        }
        if never_begun {
            // Remove a unit that was never scheduled, so that it starts from scratch.
            self.units.remove(&**key);
            self.count_element(key, |fan_out, element| {
                fan_out.holes.insert(element);
            });
            return;
        }
        let status = if opened && !attempt_failed { Status::Open } else { Status::Redriven };
        self.set_status(key, status);
        self.with_unit(key, |unit| {
            unit.base = unit.attempt;
            unit.done = None;
            unit.finished_at_ms = None;
            unit.error = None;
            unit.handled = false;
        });
        for name in [key.to_string(), format!("{DEADLINE}{}", &**key), format!("{GRACE}{}", &**key)] {
            self.closings.remove(&*name);
            self.stop_timer(&name);
            self.forget_fired(&name);
        }
        self.closings.remove(&*instance);
    }

    /// Recomputes the step counters of all blocks, and the number of suspended units.
    fn recount(&mut self) {
        let mut counted = self.counted();
        self.head.root = counted.remove(ROOT).unwrap_or_default();
        // Write only the rows whose counters changed, to avoid rewriting the many finished units of a long run.
        let mut count = |path: &str, before: &Progress| {
            let now = counted.remove(path).unwrap_or_default();
            (now != *before).then_some(now)
        };
        let units: Vec<_> =
            self.units.iter().filter_map(|(key, unit)| Some((key.clone(), count(key, &unit.progress)?))).collect();
        let handlers: Vec<_> = self
            .handlers
            .iter()
            .filter_map(|(name, handler)| Some((name.clone(), count(name, &handler.progress)?)))
            .collect();
        for (key, progress) in units {
            self.with_unit(&key, |unit| unit.progress = progress);
        }
        for (name, progress) in handlers {
            if let Some(handler) = self.handlers.get_mut(&*name) {
                handler.progress = progress;
            }
        }
        self.head.attention = self.units.iter().filter(|(_, unit)| unit.status == Status::Suspended).count() as u64;
    }
}
