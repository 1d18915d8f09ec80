//! Keeps the claims of an execution and its tasks in agreement with its state (decision 0317).
//!
//! - `tasks`: task limits; `admission`: workflow limits
//! - `batch`: the claims that a commit changes
//!
//! Each commit updates the claims of the units whose index entries it changes. It then withholds the ready rows and
//! the start timer of the claims that wait.

mod admission;
mod batch;
mod tasks;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;

use orbit_raft::Write;
use orbit_wire::engine::{Claim, Claimant, PermitResponse};
use workflow::command::Cancel;
use workflow::internal::working::Run;
use workflow::internal::{CollectTree, START_TIMER};
use workflow::key::Key;

use super::commit_batch::CommitBatch;
use super::{ExecutionActorState, Input, ShardMsg};
use crate::error::{Code, Error, Result};
use crate::storage::index::{self, Change, DEFAULT_PRIORITY};
use crate::storage::table::{self, Timer, TimerKind};
use crate::storage::{Ready, UnitRef, claims};

pub(super) use batch::ClaimBatch;

/// Maximum size of the keys of the ready rows that a resume may have to write in one log entry.
const RESUME_BYTES_MAX: usize = 3 << 20;

impl ExecutionActorState {
    pub(super) fn receive_permit(&mut self, response: PermitResponse, commit: &mut CommitBatch) -> Result<()> {
        let unit = UnitRef { execution_id: Arc::clone(&self.id), run: response.run, unit: Key::from(&*response.unit) };
        commit.claims.require_revision(response.revision);
        // Ignore a response for a permit that is no longer claimed. Its release has already been sent.
        let Some(mut claim) = commit.claims.get(&self.context, &unit) else { return Ok(()) };
        let Some(permit) = claim.permits.iter_mut().find(|permit| permit.ticket == response.ticket) else {
            return Ok(());
        };
        if self.context.set_aside.stop_reason(&self.id).is_some() {
            // Release the permits, because an execution that is set aside can start no work. It requests them again if
            // it recovers.
            if permit.granted_revision.is_none() {
                commit.claims.requests.release(&mut claim);
                commit.claims.set(&unit, claim);
            }
            return Ok(());
        }
        if let Some(reason) = response.cancel_reason {
            // Ignore a refusal: the execution is finishing.
            let _ = self.cancel(commit, Cancel { reason, force: false });
            return Ok(());
        }
        (permit.granted_revision, permit.reserves_token) = (Some(response.revision), response.reserves_token);
        commit.claims.set(&unit, claim);
        if self.update_claim(commit, &unit) {
            match unit.run {
                0 => self.admit_execution(commit),
                _ => self.dispatch_granted(commit, &unit.unit),
            }
        }
        Ok(())
    }

    /// Updates claims that no change of the run has touched. Fails if some must wait for another commit.
    pub(super) fn review_claims(&self, commit: &mut CommitBatch, units: &[UnitRef]) -> Result<()> {
        // Reread the limits: the review may be for a newer revision than the one that this commit has read so far.
        commit.claims.require_revision(u64::MAX);
        for unit in units {
            if commit.claims.is_full() {
                return Err(Error::new(Code::Overloaded, "the commit is full"));
            }
            self.update_claim(commit, unit);
        }
        Ok(())
    }

    /// Sends the permit requests that the state of a task or the execution requires. Returns false if that task or
    /// execution must wait for a permit.
    fn update_claim(&self, commit: &mut CommitBatch, unit: &UnitRef) -> bool {
        let Some(catalog) = commit.claims.catalog(&self.context) else { return true };
        let claim = commit.claims.get(&self.context, unit);
        let claim = match unit.run {
            0 => self.execution_claim(commit, &catalog, claim.unwrap_or_default()),
            _ => self.task_claim(commit, &catalog, unit, claim),
        };
        let may_run = claims::awaited(&claim).is_none() && !claim.is_unserved;
        commit.claims.set(unit, claim);
        may_run
    }

    /// Adds claim rows and requests to `writes`. Returns the index changes, adjusted for waiting claims.
    pub(super) fn close_claims(
        &mut self,
        commit: &mut CommitBatch,
        changes: Vec<Change>,
        writes: &mut Vec<Write>,
    ) -> Result<Vec<Change>> {
        if commit.claims.catalog(&self.context).is_none() {
            return commit.claims.flush(writes).map(|()| changes);
        }
        let is_ended = |change: &Change| matches!(change, Change::NotInFlight(..));
        let units = changes.iter().filter_map(|change| Some((Reverse(is_ended(change)), self.claimant_of(change)?)));
        let inline = commit.inline_claims.drain(..).filter_map(|unit| Some((Reverse(false), self.unit_ref(&unit)?)));
        for (Reverse(is_ended), unit) in units.chain(inline).collect_tree::<BTreeSet<_>>() {
            if commit.claims.is_full() && (!is_ended || commit.claims.is_full_for_ended_dispatches()) {
                // Leave the remaining claims to the claim reviewer, because the changes for a pause or cancel of a
                // large fan-out would not fit in one log entry.
                self.check_resumable(&changes)?;
                writes.push(claims::put_review(&self.id, self.context.random.eight_bytes()));
                commit.effects.needs_review = true;
                break;
            }
            self.update_claim(commit, &unit);
        }
        let changes = self.withhold_waiting(commit, changes);
        let requests = &mut commit.claims.requests;
        commit.effects.outbox_slots.extend(requests.messages.iter().map(|message| table::slot(&message.to)));
        requests.failed_keys.drain(..).for_each(|limit| self.context.telemetry.metrics.limits.key_failed(&limit));
        commit.claims.flush(writes).map(|()| changes)
    }

    /// Refuses a pause that withdraws more tasks than the resume could queue again. Newer formats divide both.
    fn check_resumable(&self, changes: &[Change]) -> Result<()> {
        let bytes = changes.iter().map(|change| match change {
            Change::NotReady(queue, order, unit) => table::ready(queue, order, unit).len(),
            _ => 0,
        });
        if self.is_paused() && bytes.sum::<usize>() > RESUME_BYTES_MAX {
            let message = "the execution has too many waiting tasks to be paused; set their limit's concurrency to 0";
            return Err(Error::new(Code::PayloadTooLarge, message));
        }
        Ok(())
    }

    /// Reviews the work of an applied commit, if a limit was created while the commit was in flight.
    pub(super) fn review_if_outdated(&self, commit: &CommitBatch) {
        if commit.claims.is_outdated(&self.context) {
            let tasks = commit.effects.changes.iter().filter_map(|change| self.claimant_of(change));
            let units = std::iter::once(claims::whole_execution(&self.id)).chain(tasks).collect();
            let _ = self.shard.cast(ShardMsg::notify(Arc::clone(&self.id), Input::ReviewClaims(units), None));
        }
    }

    /// The task or execution whose claim depends on an index entry.
    fn claimant_of(&self, change: &Change) -> Option<UnitRef> {
        match change {
            Change::Ready(Ready { unit, .. }) | Change::NotReady(_, _, unit) => Some(unit.clone()),
            Change::InFlight(unit, _) | Change::NotInFlight(unit, _) => self.unit_ref(unit),
            Change::Timer(timer) | Change::NoTimer(timer) => {
                (&*timer.unit.unit == START_TIMER).then(|| claims::whole_execution(&self.id))
            }
        }
    }

    fn unit_ref(&self, unit: &Key) -> Option<UnitRef> {
        Some(UnitRef { execution_id: Arc::clone(&self.id), run: self.loaded.as_ref()?.number, unit: unit.clone() })
    }

    fn withhold_waiting(&mut self, commit: &mut CommitBatch, mut changes: Vec<Change>) -> Vec<Change> {
        let mut toggled = commit.claims.toggled();
        if let Some(loaded) = &mut self.loaded {
            let change = toggled.values().map(|waits| if *waits { 1 } else { -1 }).sum();
            loaded.waiting_claims = loaded.waiting_claims.saturating_add_signed(change);
        }
        changes.retain(|change| {
            let Some(unit) = self.claimant_of(change) else { return true };
            let (waited, waits) = commit.claims.waiting(&self.context, &unit);
            toggled.remove(&unit);
            match change {
                Change::Ready(_) | Change::Timer(_) => !waits,
                Change::NotReady(..) | Change::NoTimer(_) => !waited,
                Change::InFlight(..) | Change::NotInFlight(..) => true,
            }
        });
        // Update the index entries of claims that began or stopped waiting while their task or execution did not
        // change.
        for (unit, waits) in toggled {
            if let Some(loaded) = self.loaded.as_ref().filter(|_| !waits) {
                super::function::wake_function(commit, loaded.run.state(), &unit.unit);
            }
            changes.extend(self.index_entry(unit).map(|(add, remove)| if waits { remove } else { add }));
        }
        changes
    }

    /// The changes that add and remove the index entry which a waiting claim withholds.
    fn index_entry(&self, unit: UnitRef) -> Option<(Change, Change)> {
        let loaded = self.loaded.as_ref()?;
        let state = loaded.run.state();
        if unit.run == 0 {
            let unit = self.unit_ref(&START_TIMER.into())?;
            let timer = Timer { due_ms: index::timer(state, &unit.unit)?, kind: TimerKind::Timer, unit };
            return Some((Change::Timer(timer.clone()), Change::NoTimer(timer)));
        }
        let (queue, order, attempt) = loaded.ready_entry(&unit.unit).filter(|_| unit.run == state.head.run)?;
        let remove = Change::NotReady(queue.clone(), order, unit.clone());
        Some((Change::Ready(Ready { queue, order, unit, attempt }), remove))
    }
}

/// Creates a claim that has no permits yet. An urgent claim is served before claims of any priority.
fn new_claim(run: &Run, claimant: Claimant, is_urgent: bool) -> Claim {
    let head = &run.state().head;
    let claimant = Claimant {
        execution_id: run.execution_id().to_owned(),
        workflow: run.definition().name.clone(),
        priority: if is_urgent { 0 } else { head.priority.unwrap_or(DEFAULT_PRIORITY).into() },
        ..claimant
    };
    Claim { claimant: Some(claimant), created_at_ms: head.first_created_at_ms, ..Claim::default() }
}
