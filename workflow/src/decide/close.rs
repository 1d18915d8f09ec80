//! Closes a block, a step or the root. All three use the same procedure (L6).
//!
//! ```text
//! StepClosing ─▶ stop open units ─▶ finish nested compensations ─▶ cancel the rest ─▶ compensate ─▶ end
//! ```
//!
//! The stop stage waits for child workflows to end, and for the answers to signals. It also waits for in-flight tasks
//! if they have a compensation.
//!
//! After each event, a full walk would examine all descendants of the closing unit in creation order. [`CloseProgress`]
//! caches the findings, so that only changed units are examined again. It is rebuilt from the state when missing.

use std::collections::{BTreeMap, HashMap, VecDeque};

use super::events::timer;
use super::{Outcome, Role, Walk, WalkResult, next};
use crate::collect::CollectTree;
use crate::decide::facts::Facts;
use crate::event::working::{SignalReturned, StepAttemptUncertain, StepCancelled};
use crate::event::{Seq, UncertainReason};
use crate::failpoint::{self, Failpoint};
use crate::key::{self, GRACE, Key, ROOT};
use crate::state::{Execution, Work};

/// The default `cancel_grace`: the time that work in flight has to report a result.
const GRACE_MS: u64 = 30_000;

/// Tracks the units inside a closing block or step that still have to be stopped, cancelled or compensated.
#[derive(Debug, Default)]
pub(crate) struct CloseProgress {
    /// The signals that the stopped steps of a function return.
    returns: Option<VecDeque<SignalReturned>>,
    /// Open units to examine, by the sequence number of their first event.
    open: BTreeMap<Seq, Key>,
    /// Units that the closing waits for, and that produced no event when last examined.
    waiting: BTreeMap<Seq, Key>,
    place: HashMap<Key, Seq>,
    /// Nested compensations to examine, by the sequence number of their first event.
    undos: BTreeMap<Seq, Key>,
    /// Nested compensations in progress.
    undoing: BTreeMap<Seq, Key>,
    /// Units to cancel once the waiting is over, in creation order.
    rest: Option<VecDeque<Key>>,
    /// All units to compensate.
    pub undo_list: Option<Vec<Key>>,
}

/// The outcome of trying to stop a unit without producing an event: either nothing is left to do, or the closing must
/// wait for the unit.
enum Stop {
    Gone,
    Waiting,
}

impl CloseProgress {
    fn of(facts: &Facts<'_>, top: &str) -> Self {
        let mut settling = Self::default();
        for (key, unit) in facts.state.units.unresolved_under(top) {
            if !matches!(facts.role(key), Role::For | Role::Repeat | Role::Steps) {
                settling.place.insert(key.clone(), unit.since);
                settling.open.insert(unit.since, key.clone());
            }
        }
        for (key, list) in facts.state.undo_lists.under(top) {
            if &**key != top && !list.done {
                settling.undos.insert(list.since, key.clone());
            }
        }
        settling
    }

    /// Marks unit `key` to be examined again.
    pub(super) fn touch(&mut self, key: &str) {
        if let Some(seq) = self.place.get(key)
            && let Some(key) = self.waiting.remove(seq)
        {
            self.open.insert(*seq, key);
        }
    }

    /// Marks all waiting units to be examined again.
    pub(super) fn touch_all(&mut self) {
        self.open.append(&mut self.waiting);
    }

    /// Marks the compensations that belong to the nested block or step `closing` to be examined again.
    pub(super) fn touch_undo(&mut self, closing: &Key) {
        let place = self.undoing.iter().find(|(_, key)| *key == closing).map(|(seq, _)| *seq);
        if let Some(seq) = place {
            self.undoing.remove(&seq);
            self.undos.insert(seq, closing.clone());
        }
    }
}

impl Walk<'_> {
    /// Advances the closing of `top`. Returns its outcome once it is complete.
    pub(super) fn settle(&mut self, top: &str) -> WalkResult<Option<Outcome>> {
        let mut settling = self.memo.settling.remove(top).unwrap_or_else(|| CloseProgress::of(&self.facts, top));
        let settled = self.settle_with(top, &mut settling);
        self.memo.settling.insert(Key::from(top), settling);
        settled
    }

    fn settle_with(&mut self, top: &str, settling: &mut CloseProgress) -> WalkResult<Option<Outcome>> {
        let Some(closing) = self.facts.state.closings.get(top) else { return Ok(None) };
        let returns = settling.returns.get_or_insert_with(|| self.facts.signals_to_return(top, closing.reason));
        while let Some(returned) = returns.front() {
            if self.tables.taken_signals.contains(&returned.step) {
                return next(returned.clone());
            }
            returns.pop_front();
        }
        let waiting = self.stop(top, settling)?;
        if self.undos_below(settling)? || waiting {
            return Ok(None);
        }
        self.cancel_rest(top, settling)?;
        self.begin_undo(top, closing, settling)?;
        if !self.undo(top)? {
            return Ok(None);
        }
        Ok(Some(if closing.reason.is_bad() { Err(closing.error.clone()) } else { Ok(closing.output.clone()) }))
    }

    /// Cancels the open units that the closing does not wait for. Returns true while it still waits for any unit.
    fn stop(&self, top: &str, settling: &mut CloseProgress) -> WalkResult<bool> {
        while let Some((seq, key)) = settling.open.first_key_value() {
            let (seq, key) = (*seq, key.clone());
            match self.stop_unit(top, &key)? {
                Stop::Gone => {}
                Stop::Waiting => {
                    settling.waiting.insert(seq, key);
                }
            }
            settling.open.remove(&seq);
        }
        Ok(!settling.waiting.is_empty())
    }

    fn stop_unit(&self, top: &str, key: &Key) -> WalkResult<Stop> {
        let Some(unit) = self.unit(key).filter(|unit| !unit.is_resolved()) else { return Ok(Stop::Gone) };
        if unit.is_in_flight()
            && matches!(unit.work, Some(Work::Child(_)))
            && !failpoint::is_active(Failpoint::OrphanChild)
        {
            // Keep waiting until the runtime has cancelled the child workflow, so that the child is never orphaned.
            return Ok(Stop::Waiting);
        }
        if self.awaits_answer(key) {
            return Ok(Stop::Waiting);
        }
        if unit.is_in_flight() && self.compensation(key).is_some() {
            if !self.grace_is_over(key) {
                let name = format!("{GRACE}{top}");
                if !self.state.timer_runs(&name) {
                    return next(timer(name, self.now_ms.saturating_add(self.grace_ms(top))));
                }
                return Ok(Stop::Waiting);
            }
            let reason = UncertainReason::Stopped;
            return next(StepAttemptUncertain { step: key.clone(), attempt: unit.attempt, reason });
        }
        // Do not cancel the closing unit itself: it is resolved when its closing completes.
        if &**key == top { Ok(Stop::Gone) } else { next(StepCancelled { step: key.clone() }) }
    }

    /// Advances nested compensations, which must finish first. Returns true while one is running.
    fn undos_below(&mut self, settling: &mut CloseProgress) -> WalkResult<bool> {
        while let Some((seq, key)) = settling.undos.first_key_value() {
            let (seq, key) = (*seq, key.clone());
            if !self.undo(&key)? {
                settling.undoing.insert(seq, key);
            }
            settling.undos.remove(&seq);
        }
        Ok(!settling.undoing.is_empty())
    }

    fn cancel_rest(&self, top: &str, settling: &mut CloseProgress) -> WalkResult {
        let state: &Execution = self.facts.state;
        let rest = settling.rest.get_or_insert_with(|| {
            let open = state.units.unresolved_under(top).filter(|(key, _)| &***key != top);
            let by_first_event: BTreeMap<Seq, Key> = open.map(|(key, unit)| (unit.since, key.clone())).collect_tree();
            by_first_event.into_values().collect()
        });
        while let Some(key) = rest.front() {
            if self.unit(key).is_some_and(|unit| !unit.is_resolved()) {
                return next(StepCancelled { step: key.clone() });
            }
            rest.pop_front();
        }
        Ok(())
    }
}

impl Facts<'_> {
    /// True for a signal in flight. Every delivery is answered, and without the answer a redrive would send it again.
    pub(super) fn awaits_answer(&self, key: &str) -> bool {
        self.rules >= 3
            && self.unit(key).is_some_and(|it| it.is_in_flight() && matches!(it.work, Some(Work::Signal(_))))
    }

    /// True once the grace timer of any closing block around unit `key` has fired. The closing block then stops waiting
    /// for the unit (L16).
    fn grace_is_over(&self, key: &str) -> bool {
        key::chain(key).any(|at| self.state.closings.contains(at) && self.state.timer_fired(&format!("{GRACE}{at}")))
    }

    /// The `cancel_grace` of the closing block or of the nearest enclosing block; 30 s by default (L16).
    fn grace_ms(&self, top: &str) -> u64 {
        let mut at = top;
        loop {
            if let Some(ms) = self.block_at(at).and_then(|block| block.cancel_grace_ms) {
                return ms;
            }
            if at == ROOT {
                return GRACE_MS;
            }
            at = key::parent(at);
        }
    }
}
