//! The execution actor: handles inputs in order, decides, and commits the decisions.
//!
//! ```text
//!   inputs ──▶ queue ──▶ commit batch: decide in order ──▶ one proposal ──▶ applied: effects and responses
//!                ▲                                              │
//!                └───── fills while the commit is in flight ◀───┘
//! ```
//!
//! The actor decides only from applied state, so it never decides while a commit is in flight. A failed commit discards
//! its decisions and the resulting state.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::failpoint::{self, Failpoint};
use orbit_raft::{Applied, Part, ProposeError, Term};
use prost::Message as _;
use ractor::{Actor, ActorProcessingErr, ActorRef};
use tokio::time::Instant;
use workflow::command::Cancel;

use crate::budget::share_woken_task;
use crate::context::{Context, Reason};
use crate::error::{Code, Error};
use crate::failure::{not_leader, outcome_unknown};
use commit_batch::CommitBatch;
use decide::Interrupt;
use failed_commit::Obligation;
use inbox::requested_cancel;
use loaded::LoadedRun;

mod attributes;
mod changes;
pub(crate) mod child;
mod claims;
mod close;
mod commit_batch;
pub(crate) mod condition;
mod correlation;
mod deadline;
mod decide;
mod deferred;
mod disk_space;
mod effects;
mod encode;
mod failed_commit;
mod flush;
mod function;
pub(crate) mod function_update;
mod inbox;
mod isolation;
mod ledger;
mod load;
mod loaded;
mod mailbox;
pub(crate) mod migrate;
mod next_run;
mod observe;
mod outage;
pub(crate) mod outbox;
mod pending_rows;
mod queue;
mod remove;
pub(crate) mod request;
mod scheduled;
mod signal;
mod stale_offer;
mod start;
mod stop_children;
mod successor;
mod tombstone;

pub(crate) use mailbox::{Envelope, Eviction, Input, Permit, ShardMsg};
pub(crate) use queue::InputQueue;
pub(crate) use request::{FreeSlots, Request, Response};

/// Heartbeat details are written with the next commit, or after this delay at the latest.
const FLUSH_DELAY: Duration = Duration::from_secs(5);
/// Queued requests are rejected after this many consecutive commits that only continued a decision and handled no
/// queued input.
const BUSY_COMMITS_MAX: u32 = 200;
/// A large commit is discarded after waiting this long for the node's byte budget.
const BUDGET_TIMEOUT: Duration = Duration::from_secs(10);
/// Delay before internal inputs are retried after a failed commit.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// A larger execution does not stay in memory while its tasks are queued.
const QUEUED_BYTES_MAX: usize = 32 << 10;

/// A message to an execution actor.
#[derive(Debug)]
pub(crate) enum Msg {
    /// The shard has added an input to the queue.
    Queued,
    /// The outcome of the in-flight commit.
    Committed(Result<Applied, ProposeError>),
    /// The in-flight commit has timed out, but may still be applied.
    CommitOverdue,
    /// Heartbeat details are due to be written.
    Flush,
    /// Leadership was lost: stop deciding, report the outcome of the in-flight commit, and exit.
    Resign,
}

#[derive(Debug)]
pub(crate) struct ExecutionActor;

#[derive(Debug)]
pub(crate) struct ExecutionArgs {
    pub(crate) context: Arc<Context>,
    pub(crate) shard: ActorRef<ShardMsg>,
    pub(crate) term: Term,
    pub(crate) id: Arc<str>,
    pub(crate) queue: Arc<InputQueue>,
    /// Decisions are recorded in the crash journal until this time.
    pub(crate) journal_until: Instant,
}

#[derive(Debug)]
pub(crate) struct ExecutionActorState {
    pub(super) context: Arc<Context>,
    pub(super) shard: ActorRef<ShardMsg>,
    pub(super) term: Term,
    pub(super) id: Arc<str>,
    pub(super) loaded: Option<LoadedRun>,
    /// Size of the heartbeat details received since they were last written.
    details_bytes: usize,
    queue: Arc<InputQueue>,
    journal_until: Instant,
    in_flight: Option<Box<CommitBatch>>,
    /// True if the in-flight commit has taken longer than its callers' timeout.
    overdue: bool,
    /// The cached record of the request that started the execution.
    pub(super) started: Option<orbit_wire::engine::StartRecord>,
    /// Inputs handled since the actor started.
    handled: u64,
    /// Number of consecutive commits that only continued a decision and handled no queued input.
    busy_commits: u32,
    flush: Flush,
    /// The time of the scheduled attempt to continue a split decision whose commit failed.
    continues_at: Option<Instant>,
    /// True while the actor waits for disk space.
    blocked: bool,
    /// True if another node now leads the shard, or the shard has abandoned this actor.
    resigned: bool,
}

/// State of unwritten heartbeat details.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Flush {
    No,
    Armed,
    Due,
}

impl Actor for ExecutionActor {
    type Msg = Msg;
    // The state and the handler's future are boxed, because the actor's task would hold several copies of them.
    type State = Box<ExecutionActorState>;
    type Arguments = ExecutionArgs;

    async fn pre_start(&self, _: ActorRef<Msg>, args: ExecutionArgs) -> Result<Self::State, ActorProcessingErr> {
        let ExecutionArgs { context, shard, term, id, queue, journal_until } = args;
        Ok(Box::new(ExecutionActorState {
            context,
            shard,
            term,
            id,
            loaded: None,
            details_bytes: 0,
            queue,
            journal_until,
            in_flight: None,
            overdue: false,
            started: None,
            handled: 0,
            busy_commits: 0,
            flush: Flush::No,
            continues_at: None,
            blocked: false,
            resigned: false,
        }))
    }

    async fn handle(&self, myself: ActorRef<Msg>, msg: Msg, state: &mut Self::State) -> Result<(), ActorProcessingErr> {
        if state.resigned || matches!(msg, Msg::Resign) {
            if state.resign(msg) {
                myself.stop(None);
            }
            return Ok(());
        }
        match msg {
            Msg::Resign => {}
            // Nothing to do: an earlier commit batch has already taken the input.
            Msg::Queued if state.queue.is_empty() => return Ok(()),
            Msg::Queued => {}
            Msg::Committed(outcome) => state.committed(outcome),
            Msg::CommitOverdue => state.report_overdue(),
            Msg::Flush if state.context.is_read_only() => drop(myself.send_after(FLUSH_DELAY, || Msg::Flush)),
            Msg::Flush => state.flush = Flush::Due,
        }
        if state.overdue {
            state.reject_waiting();
        }
        Box::pin(state.process_queue(&myself)).await;
        Ok(())
    }
}

impl ExecutionActorState {
    /// Processes commit batches until one is in flight or the queue is empty.
    async fn process_queue(&mut self, myself: &ActorRef<Msg>) {
        while self.in_flight.is_none() {
            // Load the run first, because it may be in the middle of a decision split over several commits, which no
            // command may overtake. Do not load it for a removal, which must be able to free space on a read-only
            // shard. A read error is reported when the input is handled.
            if self.loaded.is_none() && self.queue.starts_with(|input| !input.is_removal()) {
                Arc::clone(&self.context).budgets.reads.for_execution(|| drop(self.load())).await;
            }
            if self.is_blocked() {
                return;
            }
            let mut commit = CommitBatch { flush: self.flush == Flush::Due, ..CommitBatch::default() };
            if self.queue.is_empty() && !commit.flush && !self.must_proceed() {
                return self.report_idle(myself);
            }
            if !self.decide_batch(&mut commit).await {
                self.resigned = true;
                commit.send_responses(Some(&Reason::Abandoned.error()));
                return myself.stop(None);
            }
            if let Some(loaded) = &mut self.loaded {
                loaded.prefetch = None;
            }
            if commit.flush {
                self.flush = Flush::No;
            }
            match commit.error.take() {
                None if commit.parts.is_empty() => self.finish(commit, None),
                None => {
                    let parts = std::mem::take(&mut commit.parts);
                    self.propose(myself, parts, commit.commit_span());
                    self.in_flight = Some(Box::new(commit));
                }
                Some(error) => self.discard(commit, &error),
            }
        }
    }

    /// Fills a commit batch, either by continuing a decision that was split over several commits or by handling queued
    /// inputs.
    fn fill_batch(&mut self, commit: &mut CommitBatch) {
        // Load the run, in case an input arrived after `process_queue` skipped loading it. Ignore a read error here: it
        // is reported when the input is handled.
        let _ = self.load();
        commit.reduced_size = self.context.reduced_commits.size(&self.id);
        commit.is_set_aside = self.context.set_aside.stop_reason(&self.id).is_some();
        if self.must_proceed() {
            commit.obligation = Obligation::Required;
            commit.continues_decision = true;
            if self.write_postponed(commit) {
                return;
            }
            let interrupt = self.take_interrupt(commit);
            self.reject_starved();
            share_woken_task();
            return self.proceed(commit, interrupt);
        }
        self.busy_commits = 0;
        // Stop once a decision is split over several commits, because it must finish before the next input.
        while !commit.is_full()
            && !self.must_proceed()
            && let Some(envelope) = self.queue.pop_if(|envelope| commit.accepts(envelope))
        {
            share_woken_task();
            let Some(envelope) = self.admit_input(envelope, commit) else { continue };
            self.decide_span(envelope.span, commit)
                .in_scope(|| self.handle_input(envelope.input, envelope.reply, commit));
        }
    }

    /// Rejects queued requests that would otherwise starve because the execution never stops deciding.
    fn reject_starved(&mut self) {
        self.busy_commits += 1;
        if self.busy_commits < BUSY_COMMITS_MAX {
            return;
        }
        for envelope in self.queue.take_all(|input| !input.is_interrupt() && input.for_retry().is_none()) {
            let deletes = envelope.input.is_removal();
            self.handled += 1;
            envelope.reject(match deletes {
                true => Error::new(Code::ExecutionRunning, "the execution has not finished; cancel it first"),
                false => {
                    let message = "the execution is continuously starting new runs; pause or cancel it first";
                    Error::new(Code::Overloaded, message)
                }
            });
        }
    }

    /// Finds a queued pause, or a cancel in a request or a message, for a run that has just begun. These are the only
    /// inputs that reach a workflow that never waits.
    fn take_interrupt(&mut self, commit: &mut CommitBatch) -> Option<Interrupt> {
        self.loaded.as_ref().filter(|loaded| loaded.begun)?;
        let Some(envelope) = self.queue.take_first(Input::is_interrupt) else {
            return self.cancel_in_messages(commit).map(Interrupt::Cancel);
        };
        let envelope = self.admit_input(envelope, commit)?;
        commit.respond(envelope.reply, Ok(Response::Done));
        Some(match envelope.input {
            Input::Request(Request::Cancel { reason, force }) => Interrupt::Cancel(Cancel { reason, force }),
            _ => Interrupt::Pause,
        })
    }

    /// Finds a cancel in a queued message. The message stays queued, and has no effect when it is handled later.
    fn cancel_in_messages(&self, commit: &mut CommitBatch) -> Option<Cancel> {
        let run = &self.loaded.as_ref()?.run;
        self.queue.find_map(|input| match input {
            Input::Request(Request::Messages(batch)) => batch.messages.iter().find_map(|(_, message)| {
                requested_cancel(run, message).or_else(|| self.cancel_by_limit(commit, message))
            }),
            _ => None,
        })
    }

    fn propose(&self, myself: &ActorRef<Msg>, parts: Vec<Part>, span: Option<tracing::Span>) {
        let (context, term, myself) = (Arc::clone(&self.context), self.term, myself.clone());
        tokio::spawn(async move {
            let bytes = parts.iter().map(Part::encoded_len).sum();
            let outcome = match tokio::time::timeout(BUDGET_TIMEOUT, context.budgets.bytes.reserve_commit(bytes)).await
            {
                Ok(reservation) => {
                    // If the commit becomes overdue, release its share of the byte budget, so that a stalled shard
                    // cannot use up the budget.
                    let late = || drop((reservation, myself.cast(Msg::CommitOverdue)));
                    context.group.propose_in(term, parts, Box::new(late)).await
                }
                Err(_) => Err(ProposeError::Overloaded),
            };
            drop(span);
            // Ignore a failed send: the actor may have stopped.
            let _ = myself.cast(Msg::Committed(outcome));
        });
    }

    fn committed(&mut self, outcome: Result<Applied, ProposeError>) {
        self.overdue = false;
        let Some(commit) = self.in_flight.take() else { return };
        match crate::failure::of_commit(&self.id, outcome) {
            None => {
                self.log_commit();
                self.forget_failures(&commit);
                self.finish(*commit, None);
            }
            Some(error) => self.discard(*commit, &error),
        }
    }

    /// Answers the callers of an overdue commit with `OUTCOME_UNKNOWN`. The commit's effects still run once it is
    /// applied, because no other node performs them while this node leads.
    fn report_overdue(&mut self) {
        let Some(commit) = &mut self.in_flight else { return };
        commit.send_responses(Some(&outcome_unknown(&self.id)));
        commit.permits.clear();
        self.overdue = true;
        if failpoint::is_active(Failpoint::LateCommitForgotten) {
            (self.overdue, self.in_flight, self.loaded) = (false, None, None);
        }
    }

    /// Rejects queued requests while a commit is overdue. Internal inputs stay queued.
    fn reject_waiting(&mut self) {
        let away = self.queue.take_all(|input| input.for_retry().is_none());
        self.handled += away.len() as u64;
        away.into_iter().for_each(|envelope| envelope.reject(not_leader()));
    }

    /// Handles a message after leadership was lost, when the shard has already emptied the queue. The callers of an
    /// in-flight commit still get its outcome, and the next leader recovers its effects from storage. Returns true once
    /// the actor can stop.
    fn resign(&mut self, msg: Msg) -> bool {
        self.resigned = true;
        match msg {
            Msg::Committed(outcome) => {
                let failed = crate::failure::of_commit(&self.id, outcome);
                if let Some(mut commit) = self.in_flight.take() {
                    commit.send_responses(failed.as_ref());
                }
            }
            Msg::CommitOverdue => self.report_overdue(),
            Msg::Queued | Msg::Flush | Msg::Resign => {}
        }
        if self.overdue {
            self.in_flight = None;
        }
        self.in_flight.is_none()
    }

    fn finish(&mut self, mut commit: CommitBatch, failed: Option<&Error>) {
        let _span = failed.is_none().then(|| commit.dispatch_span());
        match failed {
            None => {
                self.review_if_outdated(&commit);
                self.do_effects(std::mem::take(&mut commit.effects));
            }
            Some(_) => self.retry_later(std::mem::take(&mut commit.retries)),
        }
        if let Some(ending) = commit.ending.filter(|_| failed.is_none()) {
            self.release_if_ended(ending);
        }
        commit.send_responses(failed);
        self.handled += commit.inputs as u64;
    }

    /// Retries inputs that no caller would resend, such as timers and requeues.
    fn retry_later(&self, again: Vec<Input>) {
        if again.is_empty() {
            return;
        }
        let (shard, id) = (self.shard.clone(), Arc::clone(&self.id));
        tokio::spawn(async move {
            tokio::time::sleep(RETRY_DELAY).await;
            for input in again {
                // Ignore a failed send: after a leader change, the next leader recovers the input from storage.
                let _ = shard.cast(ShardMsg::notify(Arc::clone(&id), input, None));
            }
        });
    }

    /// Tells the shard that the queue is empty, so that it may evict this actor.
    fn report_idle(&mut self, myself: &ActorRef<Msg>) {
        if self.has_unwritten_details() && self.flush == Flush::No {
            self.flush = Flush::Armed;
            self.schedule_flush(myself);
        }
        let (bytes, evictable) = self.loaded.as_mut().map_or((0, true), |loaded| {
            (loaded.bytes, loaded.is_evictable() || !loaded.reserve_cache(&self.context.budgets.decisions))
        });
        let cached_bytes = self.loaded.as_ref().map_or(0, |loaded| loaded.cached_bytes);
        let is_queued = self.loaded.as_ref().is_some_and(|loaded| loaded.index.has_ready());
        let eviction = match self.flush {
            Flush::Armed | Flush::Due => Eviction::Never,
            Flush::No if evictable && is_queued && bytes + cached_bytes <= QUEUED_BYTES_MAX => Eviction::IfCrowded,
            Flush::No if evictable => Eviction::Now,
            Flush::No => Eviction::Later,
        };
        self.queue.shrink();
        let rest = ShardMsg::Idle { actor: myself.get_id(), handled: self.handled, bytes, cached_bytes, eviction };
        // Ignore a failed send: if the shard actor has stopped, its execution actors stop too.
        let _ = self.shard.cast(rest);
    }
}
