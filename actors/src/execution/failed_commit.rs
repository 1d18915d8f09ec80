//! Handles a commit that has failed (decision 0484).
//!
//! ```text
//!   transient error ─────────────────────────────▶ retry
//!   permanent error ─┬─ the batch can be divided ─▶ retry with smaller batches
//!                    ├─ a caller's request ───────▶ return the error
//!                    └─ work that must happen ────▶ set the execution aside
//! ```

use std::sync::Arc;

use orbit_raft::{Part, ProposeError};
use orbit_wire::node::Stall;
use prost::Message as _;
use tokio::time::Instant;

use super::commit_batch::{CommitBatch, Ending};
use super::{ExecutionActorState, Input, RETRY_DELAY, Request};
use crate::context::{Attempt, Reason};
use crate::error::{Code, Error, Result};
use crate::failure::{is_transient, not_leader, of_proposal};
use crate::format::SPLIT_ROWS;

/// The factor by which each refused commit reduces the size of the next ones.
const REDUCTION: usize = 8;
/// The events of a start or a cancel, up to and including the first that the rules decide.
const FIRST_EFFECT_EVENTS: usize = 3;
/// The lowest limit that a test can set for a forced cancel or a removal.
const SCALED_ENDING_BYTES: usize = 100_000;

/// The extent to which an input must be committed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Obligation {
    /// The input is refused unless its first effect fits. Recording it alone could stop a healthy execution.
    #[default]
    None,
    /// The input is refused only if its own events do not fit. The execution may be waiting for it.
    Expected,
    /// The input would be repeated for ever.
    Required,
}

impl Obligation {
    pub(super) fn of(input: &Input) -> Self {
        let Input::Request(request) = input else {
            return if input.is_removal() { Self::None } else { Self::Required };
        };
        match request {
            Request::Start(_) | Request::Rerun(_) | Request::SetSuccessor(_) => Self::None,
            Request::Cancel { .. } | Request::Pause | Request::CloseItems(_) | Request::Retain(_) => Self::None,
            Request::Remove | Request::TaskHeartbeat { .. } | Request::SignalByKey(_) | Request::DeleteSignals(_) => {
                Self::None
            }
            Request::Signal(_) | Request::Resume | Request::Redrive { .. } | Request::Migrate(_) => Self::Expected,
            Request::Complete { .. } | Request::Fail { .. } | Request::Callback(_) => Self::Required,
            Request::CreateCompletionToken(_) | Request::Defer(_) | Request::UpdateFunction(_) => Self::Required,
            Request::Messages(_) | Request::Requeue { .. } => Self::Required,
        }
    }
}

impl CommitBatch {
    /// The size with which to try again. `None` if the batch cannot be divided.
    fn smaller_size(&self) -> Option<usize> {
        let size = self.size.max(self.inputs).min(self.reduced_size.unwrap_or(usize::MAX));
        let least = if self.inputs == 1 && self.obligation == Obligation::None { FIRST_EFFECT_EVENTS } else { 1 };
        (size > least && self.ending.is_none()).then(|| size.div_ceil(REDUCTION).max(least))
    }
}

impl ExecutionActorState {
    /// Refuses a commit that exceeds the limit which a test has set in place of that of a log entry.
    pub(super) fn check_scaled_limit(&self, commit: &CommitBatch) -> Result<()> {
        // Tests set limits that no commit meets, and must still be able to end the execution.
        let least = if commit.ending.is_some() { SCALED_ENDING_BYTES } else { 0 };
        let Some(max_bytes) = self.context.progress.commit_bytes_max.map(|bytes| bytes.max(least)) else {
            return Ok(());
        };
        match commit.parts.iter().map(Part::encoded_len).sum() {
            size_bytes if size_bytes <= max_bytes => Ok(()),
            size_bytes => Err(of_proposal(&self.id, &ProposeError::TooLarge { size_bytes, max_bytes })),
        }
    }

    /// Discards uncommitted decisions and the resulting state.
    pub(super) fn discard(&mut self, mut commit: CommitBatch, error: &Error) {
        if commit.obligation == Obligation::Required {
            self.context.stalls.failed(&self.id, Attempt::Commit, error);
        }
        let error = if is_transient(error) { error.clone() } else { self.handle_permanent_error(&commit, error) };
        if commit.continues_decision {
            self.postpone_decision(&mut commit, &error);
        }
        self.started = None;
        self.loaded = None;
        self.finish(commit, Some(&error));
    }

    /// Ensures that the same commit is not tried again. Returns the error for its callers.
    fn handle_permanent_error(&self, commit: &CommitBatch, error: &Error) -> Error {
        if let Some(size) = commit.smaller_size() {
            tracing::debug!(execution = %self.id, size, %error, "dividing a commit");
            self.context.reduced_commits.set(&self.id, size);
            // This code makes the gateway repeat the request.
            return Error::new(Code::NoLeader, "the commit is being divided; retry the request");
        }
        if commit.obligation < Obligation::Required || commit.is_set_aside {
            let stops_work = self.is_paused() || commit.ending == Some(Ending::ForcedCancel);
            let needs_format = stops_work && self.context.formats.current() < SPLIT_ROWS;
            return match error.code {
                Code::PayloadTooLarge if needs_format => {
                    Error::new(error.code, format!("{}; run `orbit cluster raise`, then retry", error.message))
                }
                _ => error.clone(),
            };
        }
        let (code, message, format) = (error.code, error.message.clone(), self.context.formats.current());
        let reason = Reason::CommitRefused { code, message, format };
        let (cause, since_ms) = (reason.refused_commit().unwrap_or_default(), self.context.group.now_ms());
        self.context.stalls.add(Stall { execution_id: self.id.to_string(), cause, since_ms });
        if self.context.set_aside.insert(Arc::clone(&self.id), reason.clone()) {
            match self.context.group.read(|reader| reader.position(self.id.as_bytes())) {
                Ok(None) => tracing::warn!(execution = %self.id, %error, "an execution cannot be created"),
                _ => tracing::error!(execution = %self.id, "{}", reason.cause()),
            }
        }
        reason.error()
    }

    /// Forgets the failures that an applied commit has overcome.
    pub(super) fn forget_failures(&self, commit: &CommitBatch) {
        let (stalls, set_aside) = (&self.context.stalls, &self.context.set_aside);
        match commit.effects.finished {
            true => stalls.forget(&self.id),
            false => stalls.succeeded(&self.id, Attempt::Commit),
        }
        // A parent or a schedule has now been told that its start failed, and there is no execution to keep aside.
        if self.loaded.is_none() && matches!(set_aside.reason(&self.id), Some(Reason::CommitRefused { .. })) {
            set_aside.remove(&self.id);
            stalls.forget(&self.id);
        }
    }

    /// Schedules another attempt to continue a multi-commit decision after one of its commits failed. The inputs that
    /// wait behind the decision are taken out of the queue, so that a lasting failure is not retried in a tight loop.
    fn postpone_decision(&mut self, commit: &mut CommitBatch, error: &Error) {
        // Give the waiting callers a retryable error, because their inputs were never decided.
        let error = match error.code {
            Code::NoLeader | Code::OutcomeUnknown => not_leader(),
            _ => Error::new(
                Code::Overloaded,
                format!("the execution cannot commit an earlier decision: {}", error.message),
            ),
        };
        let now = Instant::now();
        if self.continues_at.is_none_or(|at| at <= now) {
            self.continues_at = Some(now + RETRY_DELAY);
            commit.retries.push(Input::Proceed);
        }
        // A forced cancel stays, because it overtakes the decision and may be the only way to end it.
        for envelope in self.queue.take_all(|input| !input.is_forced_cancel()) {
            self.handled += 1;
            commit.retries.extend(envelope.input.for_retry().filter(|input| !matches!(input, Input::Proceed)));
            envelope.reject(error.clone());
        }
    }
}
