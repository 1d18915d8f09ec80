//! The claims of tasks. A claim lasts from the moment that a task is ready until its worker has stopped.

use orbit_raft::failpoint::named as failpoints;
use orbit_wire::engine::{Claim, Claimant};
use workflow::command::Token;
use workflow::internal::working::{Run, is_inline};
use workflow::key::{self, Key};
use workflow::state;

use super::new_claim;
use crate::execution::ExecutionActorState;
use crate::execution::commit_batch::CommitBatch;
use crate::format;
use crate::limit::{Catalog, Target};
use crate::permits::Work;
use crate::storage::index::{self, Change};
use crate::storage::{UnitRef, claims};

/// Maximum time for which a task keeps its permits after a timeout or cancel, while its worker still reports it.
const STOP_GRACE_MS: u64 = 30_000;

impl ExecutionActorState {
    /// Updates the claim of a task of the newest run. Returns false if the task must wait.
    pub(in crate::execution) fn update_task_claim(&self, commit: &mut CommitBatch, unit: &Key) -> bool {
        self.unit_ref(unit).is_none_or(|unit| self.update_claim(commit, &unit))
    }

    /// True if a task has returned its permits for lack of a worker. It keeps its place in its task queue.
    pub(in crate::execution) fn is_unserved(&self, commit: &mut CommitBatch, unit: &Key) -> bool {
        self.unit_ref(unit)
            .and_then(|unit| commit.claims.get(&self.context, &unit))
            .is_some_and(|claim| claim.is_unserved)
    }

    /// Undoes the dispatches and claims that a later input of the same commit has ended. They need this separate step
    /// because they cause no index change.
    pub(in crate::execution) fn drop_superseded(&self, commit: &mut CommitBatch) {
        let Some(state) = self.loaded.as_ref().map(|loaded| loaded.run.state()) else { return };
        for dispatch in std::mem::take(&mut commit.dispatches) {
            if index::unit_entries(state, &dispatch.unit).in_flight == Some(dispatch.token.seq) {
                commit.dispatches.push(dispatch);
            } else {
                self.worker_stopped(commit, &dispatch.token);
                commit.effects.unused_slots.push(dispatch.slot);
            }
        }
        for unit in commit.claims.changed_tasks() {
            self.update_claim(commit, &unit);
        }
    }

    /// The claim that a unit's state requires, given its current claim.
    pub(super) fn task_claim(
        &self,
        commit: &mut CommitBatch,
        catalog: &Catalog,
        at: &UnitRef,
        mut claim: Option<Claim>,
    ) -> Claim {
        let run = self.loaded.as_ref().filter(|loaded| loaded.number == at.run).map(|loaded| &loaded.run);
        let entries = run.map(|run| index::unit_entries(run.state(), &at.unit)).unwrap_or_default();
        let is_active = run.is_some_and(|run| index::needs_permits(run.state(), &at.unit, &entries));
        let unit = run.filter(|_| is_active).and_then(|run| run.state().unit(&at.unit));
        let run_of = |claim: &Claim| run.filter(|run| run.state().head.first_created_at_ms == claim.created_at_ms);
        let is_current = |claim: &Claim| {
            run_of(claim).and(unit).is_some_and(|unit| unit.attempt == claim.attempt)
                && claim.dispatch_seq.is_none_or(|seq| entries.in_flight == Some(seq))
        };
        if let Some(ended) = claim.take_if(|claim| !is_current(claim)) {
            self.end_claim(commit, run_of(&ended), ended);
        }
        let Some((run, unit)) = run.zip(unit) else { return Claim::default() };
        let Some(state::Work::Task(queue)) = &unit.work else { return Claim::default() };
        let mut claim = claim.unwrap_or_else(|| {
            let (since_ms, seq) = (unit.queued_at_ms, unit.since);
            let claimant = Claimant { run: at.run, unit: at.unit.to_string(), since_ms, seq, ..Claimant::default() };
            Claim { attempt: unit.attempt, ..new_claim(run, claimant, key::is_undo(&at.unit)) }
        });
        claim.dispatch_seq = entries.in_flight;
        let (target, input) = (Target::Task(&queue.task), unit.input.as_ref());
        let work =
            Work { catalog, target, run, input, random: self.context.random, format: self.context.formats.current() };
        let is_granted = claim.permits.iter().any(|permit| permit.granted_revision.is_some());
        claim.is_unserved = claim.dispatch_seq.is_none()
            && (claim.is_unserved || is_granted && work.format >= format::FAIR_DISPATCH)
            && !is_inline(unit)
            && !self.context.dispatcher.has_worker(queue);
        match claim.dispatch_seq {
            // The task asks again when a worker offers it a slot, under whatever limits this node knows by then.
            None if claim.is_unserved => {
                commit.claims.requests.release(&mut claim);
                claim.revision = 0;
            }
            None => commit.claims.requests.acquire(&mut claim, &work),
            // Release the permits of a lost dispatch, although it stays in flight while its run is paused.
            Some(seq) if claim.is_worker_lost || self.context.lost_tasks.contains(&self.id, at.run, seq) => {
                claim.is_worker_lost = true;
                commit.claims.requests.release(&mut claim);
            }
            Some(_) => commit.claims.requests.adopt(&mut claim, &work),
        }
        claim
    }

    /// Releases the permits of an attempt that has ended, unless a worker may still be running it.
    fn end_claim(&self, commit: &mut CommitBatch, run: Option<&Run>, mut claim: Claim) {
        match claim.dispatch_seq.and_then(|seq| self.still_running(commit, run?, seq)) {
            Some(token) if !claim.permits.is_empty() => self.await_stop(commit, &token, claim),
            None if claim.dispatch_seq.is_none() && failpoints::is_active(failpoints::PERMIT_LEAKED) => {}
            _ => commit.claims.requests.release(&mut claim),
        }
    }

    /// Tracks ended dispatches until their workers stop, even if the tasks hold no permits. The execution must keep its
    /// own permit until then.
    pub(super) fn await_ended_dispatches(&self, commit: &mut CommitBatch, changes: &[Change]) {
        for change in changes {
            if let (Change::NotInFlight(_, seq), Some(loaded)) = (change, &self.loaded)
                && let Some(token) = self.still_running(commit, &loaded.run, *seq)
                && !commit.claims.is_stopping(&token)
                && !commit.claims.is_full_for_ended_dispatches()
            {
                self.await_stop(commit, &token, Claim::default());
            }
        }
    }

    /// True if a dispatch is in flight only because its run was paused when its worker was lost.
    pub(in crate::execution) fn has_lost_worker(&self, commit: &mut CommitBatch, token: &Token) -> bool {
        let unit = self.loaded.as_ref().and_then(|loaded| self.unit_ref(&loaded.run.dispatch_of(token)?.unit));
        self.context.lost_tasks.contains(&self.id, token.run, token.seq)
            || unit.and_then(|unit| commit.claims.get(&self.context, &unit)).is_some_and(|claim| claim.is_worker_lost)
    }

    /// The token of an ended dispatch, unless its worker is known to have stopped.
    fn still_running(&self, commit: &CommitBatch, run: &Run, seq: u64) -> Option<Token> {
        let token: Token = run.state().hand_overs.get(&seq)?.token.parse().ok()?;
        let is_lost = self.context.lost_tasks.contains(&self.id, token.run, seq);
        (!is_lost && !commit.claims.stopped.contains(&token) && !self.is_deferred(commit, &token)).then_some(token)
    }

    pub(super) fn await_stop(&self, commit: &mut CommitBatch, token: &Token, claim: Claim) {
        let release_at_ms = self.context.group.now_ms() + STOP_GRACE_MS;
        commit.claims.keep_stopping(token, Claim { release_at_ms, ..claim });
        commit.effects.needs_review = true;
    }

    /// Notes that the worker of a dispatch has sent a result, has dropped the task, or is lost.
    pub(in crate::execution) fn worker_stopped(&self, commit: &mut CommitBatch, token: &Token) {
        if commit.claims.catalog(&self.context).is_none() {
            return;
        }
        commit.claims.stopped.push(token.clone());
        if let Some(mut claim) = commit.claims.take_stopping(&self.context, token) {
            commit.claims.requests.release(&mut claim);
            commit.effects.settled.push((token.clone(), false));
            self.update_claim(commit, &claims::whole_execution(&self.id));
        }
    }
}
