//! The claim of a whole execution on workflow limits. A new execution waits for its permits before it starts. A
//! redriven execution stays paused until it has them. A next run waits like a new execution if its key has changed.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Claim, Claimant, HeldRedrive, LimitKey, Message};
use workflow::command::{Cancel, Pause, Resume, TimerDue, Token};
use workflow::internal::working::{AdmitRedriven, Recorded, RunCommand};
use workflow::internal::{START_TIMER, is_carrying_signals, waits_to_start};

use super::new_claim;
use crate::error::Result;
use crate::execution::ExecutionActorState;
use crate::execution::commit_batch::CommitBatch;
use crate::execution::decide::not_found;
use crate::failure::of_command;
use crate::format;
use crate::limit::{Catalog, Target};
use crate::permits::Work;
use crate::storage::claims::{awaited, whole_execution};
use crate::storage::index::{self, Change};
use crate::storage::read::has_ended;

/// Maximum number of its ancestors' permits that a child records, nearest ancestor first. Each start message carries
/// them.
const ANCESTOR_PERMITS_MAX: usize = 16;

impl ExecutionActorState {
    /// Applies a command and returns its events. If it starts or reopens a limited execution, no step runs yet.
    pub(in crate::execution) fn apply_command<C: RunCommand>(
        &mut self,
        commit: &mut CommitBatch,
        now_ms: u64,
        command: C,
    ) -> Result<(C::Answer, Vec<Recorded>)> {
        self.prepare_run(commit);
        let loaded = self.loaded.as_mut().ok_or_else(|| not_found(&self.id))?;
        let run = &mut loaded.run;
        let (is_new, had_ended) = (loaded.number == 1 && run.state().head.seq == 0, has_ended(run.state()));
        let catalog = (is_new || had_ended).then(|| commit.claims.catalog(&self.context)).flatten();
        // An execution that has ended keeps its permits while its workers stop. A redrive then needs no new ones.
        let former = catalog.as_ref().and_then(|_| commit.claims.get(&self.context, &whole_execution(&self.id)));
        let catalog = catalog.filter(|_| is_new || !former.as_ref().is_some_and(is_holder));
        let target = Target::Workflow(&run.definition().name);
        let is_limited = catalog.as_ref().is_some_and(|catalog| catalog.matching(target).next().is_some());
        run.set_needs_admission(is_limited);
        let (answer, batch) = run.handle(now_ms, command).map_err(of_command)?;
        loaded.unfinished = batch.unfinished;
        if catalog.is_some() && !has_ended(run.state()) {
            let execution = whole_execution(&self.id);
            match former {
                // These permits belong to a deleted execution with the same id.
                Some(former) if is_holder(&former) => self.release_after_grace(commit, former),
                Some(mut former) => commit.claims.requests.release(&mut former),
                None => {}
            }
            let ancestor_permits = std::mem::take(&mut commit.claims.ancestor_permits);
            let since_ms = (self.context.formats.current() >= format::SAFE_RECOVERY).then_some(now_ms);
            let redrive = (had_ended && is_limited).then(|| HeldRedrive { since_ms, ..HeldRedrive::default() });
            commit.claims.set(&execution, Claim { ancestor_permits, redrive, ..Claim::default() });
            self.update_claim(commit, &execution);
        }
        Ok((answer, batch.events))
    }

    /// Keeps permits under a placeholder token that no worker reports, until the grace period ends.
    fn release_after_grace(&self, commit: &mut CommitBatch, claim: Claim) {
        let nonce = self.context.random.eight_bytes();
        self.await_stop(commit, &Token { execution_id: self.id.to_string(), run: 0, seq: 0, nonce }, claim);
    }

    /// Makes the run that is about to begin wait for admission, if a limit evaluates its key for each run.
    pub(in crate::execution) fn require_admission_of_next_run(&mut self, commit: &mut CommitBatch) {
        let Some((loaded, catalog)) = self.loaded.as_mut().zip(commit.claims.catalog(&self.context)) else { return };
        let target = Target::Workflow(&loaded.run.definition().name);
        let is_per_run = catalog.matching(target).any(|limit| limit.record.key_per_run);
        loaded.run.set_needs_admission(is_per_run);
    }

    /// Gives up the permit whose key has changed with the run. Later permits go too, because waiting with them could
    /// deadlock.
    fn release_changed_keys(&self, commit: &mut CommitBatch, claim: &mut Claim, work: &Work<'_>) {
        let Some(first) = work.first_changed_key(claim) else { return };
        let mut former = Claim { permits: claim.permits.split_off(first), ..claim.clone() };
        claim.has_queued = true;
        if commit.claims.has_stopping_task(&self.context, &self.id) {
            self.release_after_grace(commit, former);
        } else {
            commit.claims.requests.release(&mut former);
        }
    }

    /// The claim that the execution's state requires, given its current claim.
    pub(super) fn execution_claim(&self, commit: &mut CommitBatch, catalog: &Catalog, mut claim: Claim) -> Claim {
        let Some(run) = self.loaded.as_ref().map(|loaded| &loaded.run).filter(|run| !has_ended(run.state())) else {
            // Keep the permits while workers may still be stopping. Pending events may end further dispatches, which is
            // known only once the commit is built.
            if is_holder(&claim) && (!commit.events.is_empty() || commit.claims.has_stopping(&self.context, &self.id)) {
                return claim;
            }
            commit.claims.requests.release(&mut claim);
            return Claim::default();
        };
        let (state, head) = (run.state(), &run.state().head);
        let start_ms = waits_to_start(state).then(|| index::timer(state, &START_TIMER.into())).flatten();
        if claim.claimant.is_none() {
            let started_ms = if claim.redrive.is_some() { head.updated_at_ms } else { head.first_created_at_ms };
            let claimant = Claimant { since_ms: start_ms.unwrap_or(started_ms), ..Claimant::default() };
            let new = new_claim(run, claimant, !claim.ancestor_permits.is_empty());
            claim = Claim { ancestor_permits: claim.ancestor_permits, redrive: claim.redrive, ..new };
        }
        let (target, input) = (Target::Workflow(&run.definition().name), head.input.as_ref());
        let work =
            Work { catalog, target, run, input, random: self.context.random, format: self.context.formats.current() };
        let now_ms = self.context.group.now_ms().max(head.updated_at_ms);
        let is_waiting = waits_to_start(state) && !is_carrying_signals(state);
        if is_waiting && head.run > 1 && !claim.has_queued {
            self.release_changed_keys(commit, &mut claim, &work);
        }
        // A next run with the same keys keeps its permits.
        let (queues, requests) = (is_waiting && (head.run == 1 || claim.has_queued), &mut commit.claims.requests);
        let is_paused = is_paused_redrive(&claim);
        if (claim.redrive.is_some() && !is_paused) || (queues && start_ms.is_some_and(|start_ms| start_ms <= now_ms)) {
            requests.acquire(&mut claim, &work);
        } else if queues || is_paused {
            // Release the permits: the execution is paused, or its start time has not come.
            requests.release(&mut claim);
        } else {
            requests.adopt(&mut claim, &work);
        }
        claim
    }

    /// Updates the execution's claim. Returns the workflow permits that it and its ancestors hold.
    pub(in crate::execution) fn update_execution_claim(
        &self,
        commit: &mut CommitBatch,
        changes: &[Change],
    ) -> Vec<LimitKey> {
        let execution = whole_execution(&self.id);
        if commit.claims.get(&self.context, &execution).as_ref().is_some_and(is_holder) {
            self.await_ended_dispatches(commit, changes);
        }
        self.update_claim(commit, &execution);
        let claim = commit.claims.get(&self.context, &execution).unwrap_or_default();
        let mut keys: Vec<_> = claim.permits.into_iter().filter_map(|permit| permit.key).collect();
        let inherited: Vec<_> = claim.ancestor_permits.into_iter().filter(|key| !keys.contains(key)).collect();
        keys.extend(inherited);
        keys.truncate(ANCESTOR_PERMITS_MAX);
        keys
    }

    /// The cancel command, if this is a message in which a limit replaces the execution.
    pub(in crate::execution) fn cancel_by_limit(&self, commit: &mut CommitBatch, message: &Message) -> Option<Cancel> {
        let Some(Body::PermitResponse(response)) = &message.body else { return None };
        let reason = response.cancel_reason.clone()?;
        let claim = commit.claims.get(&self.context, &whole_execution(&self.id))?;
        claim.permits.iter().any(|permit| permit.ticket == response.ticket).then_some(Cancel { reason, force: false })
    }

    /// Starts a waiting execution, or resumes a redriven one, if it has all its permits.
    pub(in crate::execution) fn admit_execution(&mut self, commit: &mut CommitBatch) {
        // Read the time first, so that the start timer cannot become due after the claim was updated.
        let (now_ms, execution) = (self.context.group.now_ms(), whole_execution(&self.id));
        if !self.update_claim(commit, &execution) {
            return;
        }
        let mut claim = commit.claims.get(&self.context, &execution).unwrap_or_default();
        if is_paused_redrive(&claim) {
            return;
        }
        let redrive = claim.redrive.take();
        commit.claims.requests.spend_tokens(&mut claim);
        commit.claims.set(&execution, claim);
        // Ignore a refusal: the execution has already started, or is paused.
        let _ = match redrive {
            None => self.command_at(commit, now_ms, TimerDue { timer: START_TIMER }),
            Some(HeldRedrive { cancel_reason: Some(reason), .. }) => {
                self.command(commit, Cancel { reason, force: false })
            }
            Some(HeldRedrive { since_ms: Some(since_ms), .. }) => self.command(commit, AdmitRedriven { since_ms }),
            Some(_) => self.command(commit, Resume),
        };
    }

    pub(in crate::execution) fn cancel(&mut self, commit: &mut CommitBatch, cancel: Cancel) -> Result<()> {
        // A cancel resumes the run, and ends its forward work.
        self.loaded.iter_mut().filter(|it| !it.run.state().is_over()).for_each(|it| _ = it.set_deadline(None));
        if cancel.force {
            return self.command(commit, cancel);
        }
        let reason = cancel.reason.clone();
        self.command_or_defer(commit, cancel, |held| _ = held.cancel_reason.get_or_insert(reason))
    }

    pub(in crate::execution) fn pause(&mut self, commit: &mut CommitBatch) -> Result<()> {
        let paused = self.command_or_defer(commit, Pause, |held| held.stays_paused = true);
        self.set_held(false);
        paused
    }

    pub(in crate::execution) fn resume(&mut self, commit: &mut CommitBatch) -> Result<()> {
        // The resume takes effect once the parent's deadline no longer applies.
        let must_wait = self.must_wait_for_parent() && !self.is_waiting_redrive(commit);
        self.set_held(must_wait && self.is_paused());
        if must_wait { Ok(()) } else { self.command_or_defer(commit, Resume, |held| held.stays_paused = false) }
    }

    fn is_waiting_redrive(&self, commit: &mut CommitBatch) -> bool {
        commit.claims.get(&self.context, &whole_execution(&self.id)).is_some_and(|claim| claim.redrive.is_some())
    }

    /// Applies a command, or defers it if a redriven execution still waits for its permits. Applying it then would run
    /// steps or compensations without a permit.
    fn command_or_defer(
        &mut self,
        commit: &mut CommitBatch,
        command: impl RunCommand<Answer = ()>,
        defer: impl FnOnce(&mut HeldRedrive),
    ) -> Result<()> {
        let execution = whole_execution(&self.id);
        let mut claim = commit.claims.get(&self.context, &execution).unwrap_or_default();
        let Some(held) = &mut claim.redrive else { return self.command(commit, command) };
        defer(held);
        commit.claims.set(&execution, claim);
        self.admit_execution(commit);
        Ok(())
    }
}

fn is_holder(claim: &Claim) -> bool {
    !claim.permits.is_empty() && awaited(claim).is_none() && claim.redrive.is_none()
}

/// True if an operator has paused a redrive that waits. It leaves the queue, unless a cancel needs its permits.
fn is_paused_redrive(claim: &Claim) -> bool {
    claim.redrive.as_ref().is_some_and(|held| held.stays_paused && held.cancel_reason.is_none())
}
