//! Selects the units that block a run or that caused its failure.

use std::collections::{BTreeMap, BTreeSet};

use workflow::event::{CloseReason, Seq, TaskError};
use workflow::internal::CollectTree;
use workflow::key::{self, Key};
use workflow::state::{Closing, RunStatus, Status, Unit};

use super::Inspector;
use super::wait::{Reason, iteration_timer};
use crate::error::Result;

/// The selected units: waiting ones, then the causes of the failure, then failed compensations.
pub(super) struct Causes {
    pub(super) keys: Vec<Key>,
    /// The number of waiting units.
    pub(super) waiting: usize,
}

/// Collects the units that may be selected.
pub(super) struct Candidates<'a> {
    inspector: &'a Inspector<'a>,
    /// The error with which the run has failed, or will fail.
    error: Option<&'a TaskError>,
    /// The status of the units that caused the run to end unsuccessfully.
    end_status: Option<Status>,
    waiting: Vec<(Reason, Seq, Key)>,
    /// Open `repeat` units, each with the name of its delay timer.
    loops: Vec<(String, Seq, Key)>,
    ended: BTreeMap<Key, EndedUnit>,
    failed_compensations: Vec<(Seq, Key)>,
}

struct EndedUnit {
    attempt: u32,
    /// The sort key: units with the same error as the run come first, then units in the order in which they ended.
    order: (bool, Option<Seq>),
}

impl<'a> Candidates<'a> {
    pub(super) fn new(inspector: &'a Inspector<'a>, closing: Option<&'a Closing>) -> Self {
        let head = inspector.run.head();
        let end_status = match (head.status, closing.map(|closing| closing.reason)) {
            (RunStatus::Failed, _) | (RunStatus::Running, Some(CloseReason::Failed)) => Some(Status::Failed),
            (RunStatus::TimedOut, _) => Some(Status::Cancelled),
            _ => None,
        };
        let error = head.error.as_ref().or(closing.and_then(|closing| closing.error.as_ref()));
        let (waiting, loops, ended, failed_compensations) = Default::default();
        Self { inspector, error, end_status, waiting, loops, ended, failed_compensations }
    }

    pub(super) fn add(&mut self, key: Key, unit: &Unit) {
        if let Some(timer) = iteration_timer(&key, unit) {
            self.loops.push((timer, unit.since, key));
        } else if let Some(reason) = self.inspector.reason(&key, unit) {
            self.waiting.push((reason, unit.since, key));
        } else if key::is_undo(&key) {
            self.failed_compensations.extend((unit.status == Status::Failed).then_some((unit.since, key)));
        } else if Some(unit.status) == self.end_status {
            // A tolerated element still counts towards the failure of its fan-out.
            if !unit.handled || key::last_segment(&key).element.is_some() {
                let errors = unit.error.as_ref().zip(self.error);
                let is_other = errors.is_none_or(|(own, run)| own.code != run.code || own.message != run.message);
                self.ended.insert(key, EndedUnit { attempt: unit.attempt, order: (is_other, unit.done) });
            }
        }
    }

    pub(super) fn rank(mut self) -> Result<Causes> {
        let ended = self.innermost_ended();
        for (timer, since, key) in self.loops {
            self.waiting.extend(self.inspector.run.timer(&timer)?.map(|_| (Reason::Timer, since, key)));
        }
        self.waiting.sort_unstable();
        self.failed_compensations.sort_unstable();
        let waiting = self.waiting.len();
        let keys = self.waiting.into_iter().map(|(_, _, key)| key).chain(ended);
        Ok(Causes { keys: keys.chain(self.failed_compensations.into_iter().map(|(_, key)| key)).collect(), waiting })
    }

    /// The units whose outcome propagated to the root, excluding the enclosing units that only propagated it.
    fn innermost_ended(&self) -> Vec<Key> {
        let mut units: Vec<_> = self.ended.iter().filter(|(key, _)| self.reached_root(key)).collect();
        let containers: BTreeSet<_> = units.iter().flat_map(|(key, _)| key::chain(key).skip(1)).collect_tree();
        units.retain(|(key, _)| !containers.contains(&key[..]));
        units.sort_by_key(|(_, unit)| unit.order);
        units.into_iter().map(|(key, _)| key.clone()).collect()
    }

    /// True if all enclosing units ended the same way as this unit, and the unit belongs to their last attempts.
    fn reached_root(&self, key: &str) -> bool {
        key::chain(key).filter(|path| !path.is_empty() && !key::is_handler_path(path)).all(|path| {
            let attempt = key::last_segment(path).attempt;
            self.ended.get(key::unit_of(path)).is_some_and(|unit| attempt.is_none_or(|number| number == unit.attempt))
        })
    }
}
