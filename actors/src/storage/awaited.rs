//! Consistency checks for units that wait for another execution, which is either a child or the receiver of a signal.
//!
//! ```text
//!   parent's shard        request in its outbox ──▶ received ──▶ … ──▶ answer in the target's outbox
//!                    ◀──────────────────────────────────────────────── received: the wait ends
//! ```
//!
//! Each arrow is one commit, and each stage is stored before the previous one is deleted. The stages are therefore
//! checked *in message order*, with consecutive linearizable snapshot reads:
//!
//! 1. The parent waits and its request is not in its outbox, so the request was delivered.
//! 2. The target is then a running child, or has the answer in its outbox. If neither, the answer was delivered.
//! 3. The parent then no longer waits. If it still does, for the same attempt, it will never get an answer.
//!
//! Concurrent progress causes no false alarm: a message only moves forward, and the last read is at its destination.
//!
//! The reverse check finds an orphan, a running child that no parent waits for:
//!
//! 1. The child runs.
//! 2. Its parent then waits for it, or has a stop message for it in its outbox. If neither, the stop was delivered.
//! 3. The child must then have ended: a parent stops waiting for a running child only when it sends a forced stop. If
//!    it still runs, it is an orphan.

use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;
use serde::{Deserialize, Serialize};
use workflow::internal::RowDetail;
use workflow::internal::working::{ReadRows, RowKind, RunState};
use workflow::state::{RunStatus, Status, Work};

use super::rows::RowSubset;
use super::table;
use crate::error::Result;
use crate::failure::of_storage;

/// A unit that waits for another execution.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WaitingUnit {
    /// The waiting execution.
    pub(crate) id: Arc<str>,
    pub(crate) run: u32,
    pub(crate) unit: String,
    pub(crate) attempt: u32,
    /// The execution that it waits for.
    pub(crate) target: String,
}

/// Step 1 of the check in the module documentation: finds the units of a run that wait for another execution and whose
/// request has left the outbox.
pub(crate) fn of(reader: &Reader<'_>, id: &Arc<str>, run: u32, state: &RunState) -> Result<Vec<WaitingUnit>> {
    let mut awaited = Vec::new();
    if state.is_over() {
        return Ok(awaited);
    }
    for (key, unit) in state.units.unresolved().filter(|(_, unit)| unit.status == Status::Scheduled) {
        let other = match &unit.work {
            Some(Work::Child(child)) => child.id.clone(),
            Some(Work::Signal(target)) => target.execution.clone(),
            Some(Work::Task(_)) | None => continue,
        };
        let one = WaitingUnit { id: Arc::clone(id), run, unit: key.to_string(), attempt: unit.attempt, target: other };
        if !one.request_in_outbox(reader)? && !one.answer_in_outbox(reader)? {
            awaited.push(one);
        }
    }
    Ok(awaited)
}

impl WaitingUnit {
    /// The parent unit that must be waiting for `child`, if `child` is a running child execution.
    pub(crate) fn of_child(id: &str, child: &RunState) -> Option<Self> {
        let parent = child.head.parent.as_ref().filter(|_| !child.is_over())?;
        let (run, unit, attempt) = (parent.run, parent.step.to_string(), parent.attempt);
        Some(Self { id: Arc::from(&*parent.execution_id), run, unit, attempt, target: id.to_owned() })
    }

    /// Step 2 of the orphan check, run on the parent's shard. True if the parent is neither waiting for the child nor
    /// about to stop it.
    pub(crate) fn has_left_child(&self, reader: &Reader<'_>) -> Result<bool> {
        let stops = |message: &Message| {
            (&*message.from, &message.to) == (&*self.id, &self.target) && matches!(message.body, Some(Body::Stop(_)))
        };
        // The stop message may follow in a later commit of a split decision.
        let is_split = reader.get(&table::unfinished(&self.id, self.run)).map_err(of_storage)?.is_some();
        Ok(!is_split && !self.still_waits(reader)? && !any_message(reader, &self.target, stops)?)
    }

    /// Step 3 of the orphan check, run on the child's shard. True if the child that this unit started is still running.
    pub(crate) fn child_still_runs(&self, reader: &Reader<'_>) -> Result<bool> {
        let Some(position) = reader.position(self.target.as_bytes()).map_err(of_storage)? else { return Ok(false) };
        let child = state(reader, &self.target, position.run, None)?;
        Ok(child.and_then(|child| Self::of_child(&self.target, &child)).as_ref() == Some(self))
    }

    fn request_in_outbox(&self, reader: &Reader<'_>) -> Result<bool> {
        any_message(reader, &self.target, |message| {
            let same = |run, step: &str, attempt| (run, step, attempt) == (self.run, &*self.unit, self.attempt);
            message.from == *self.id
                && match &message.body {
                    Some(Body::Start(start)) => {
                        start.parent.as_ref().is_some_and(|parent| same(parent.run, &parent.step, parent.attempt))
                    }
                    Some(Body::Signal(signal)) => same(signal.run, &signal.step, signal.attempt),
                    _ => false,
                }
        })
    }

    fn answer_in_outbox(&self, reader: &Reader<'_>) -> Result<bool> {
        any_message(reader, &self.id, |message| match &message.body {
            Some(Body::Answer(answer)) => {
                (&*message.to, answer.run, &*answer.step, answer.attempt)
                    == (&*self.id, self.run, &*self.unit, self.attempt)
            }
            _ => false,
        })
    }

    /// Step 2 of the check for a lost answer, run on the target's shard. True if the target will answer or its answer
    /// is in the outbox.
    pub(crate) fn target_will_answer(&self, reader: &Reader<'_>) -> Result<bool> {
        let Some(position) = reader.position(self.target.as_bytes()).map_err(of_storage)? else {
            return self.answer_in_outbox(reader);
        };
        let state = state(reader, &self.target, position.run, None)?;
        // Treat a `Continued` run as still running, because its next run may begin in a separate commit.
        let goes_on = |state: &RunState| !state.is_over() || state.head.status == RunStatus::Continued;
        let ours = state.filter(goes_on).and_then(|state| state.base.head.parent);
        let ours = ours.is_some_and(|parent| {
            (&*parent.execution_id, parent.run, &*parent.step, parent.attempt)
                == (&*self.id, self.run, &*self.unit, self.attempt)
        });
        Ok(ours || self.answer_in_outbox(reader)?)
    }

    /// Step 3 of the check for a lost answer, run on the waiting execution's shard. True if the unit still waits.
    pub(crate) fn still_waits(&self, reader: &Reader<'_>) -> Result<bool> {
        let Some(position) = reader.position(self.id.as_bytes()).map_err(of_storage)? else { return Ok(false) };
        if position.run != self.run {
            return Ok(false);
        }
        let Some(state) = state(reader, &self.id, self.run, Some(&self.unit))? else { return Ok(false) };
        let waits = |state: &RunState| {
            let unit = state.unit(&self.unit);
            unit.is_some_and(|unit| unit.status == Status::Scheduled && unit.attempt == self.attempt)
        };
        Ok(!state.is_over() && waits(&state))
    }
}

/// Loads only a run's head row and, if `unit` is given, that unit's row.
fn state(reader: &Reader<'_>, id: &str, run: u32, unit: Option<&str>) -> Result<Option<RunState>> {
    let rows = RowSubset::new(RowDetail::Outline);
    rows.load_head(reader, id, run).map_err(of_storage)?;
    if let Some(unit) = unit {
        rows.load_one(reader, id, run, RowKind::Unit, unit.as_bytes()).map_err(of_storage)?;
    }
    let rows: Arc<dyn ReadRows> = Arc::new(rows);
    // Treat an unreadable run as missing; another check reports its rows.
    Ok(RunState::asleep(&rows).unwrap_or_default())
}

/// True if the outbox has a matching message for an execution.
fn any_message(reader: &Reader<'_>, to: &str, wanted: impl Fn(&Message) -> bool) -> Result<bool> {
    let mut found = false;
    let scanned = reader.scan(&table::outbox_of(table::slot(to)), |_, value| {
        // Skip unreadable messages; another check reports them.
        found = table::decode::<Message>("messages", value).is_ok_and(|message| wanted(&message));
        if found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    scanned.map_err(of_storage)?;
    Ok(found)
}
