//! Task results. The first result for a token counts, and a duplicate gets the same answer (L5).

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::{CommandContext, Token};
use crate::event::working::{StaleResultIgnored, StepAttemptFailed, StepAttemptUncertain};
use crate::event::{ResultKind, TaskError, UncertainReason};
use crate::failpoint::{self, Failpoint};
use crate::function::is_activation;
use crate::key::Key;
use crate::ledger::Note;
use crate::state::Unit;
use crate::state::envelope::HasPayloads;

/// The first result for a dispatch. It is kept after the run ends, until retention deletes the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstResult {
    digest: [u8; 32],
    answer: ResultAnswer,
}

impl HasPayloads for FirstResult {}

/// The response to a task result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultAnswer {
    /// True if the result was applied.
    pub accepted: bool,
    /// The reason for a refusal.
    pub reason: Option<String>,
}

impl ResultAnswer {
    pub(super) fn accepted() -> Self {
        Self { accepted: true, reason: None }
    }

    pub(super) fn refused(reason: &str) -> Self {
        Self { accepted: false, reason: Some(reason.to_owned()) }
    }
}

/// Hashes a result, to recognise duplicates.
pub(super) fn digest(kind: &str, parts: &[&str]) -> [u8; 32] {
    let mut hash = Sha256::new_with_prefix(kind);
    for part in parts {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

impl CommandContext<'_> {
    /// Handles a task result for `token`. A duplicate of the first result gets the stored answer. Any other result is
    /// passed to `take`.
    pub(super) fn first_result(
        &mut self,
        token: &Token,
        (kind, digest): (ResultKind, [u8; 32]),
        take: impl FnOnce(&mut Self, &Key, u32) -> ResultAnswer,
    ) -> ResultAnswer {
        if let Some(first) = self.run.results.get(&token.seq)
            && first.digest == digest
            && self.run.dispatch_of(token).is_some()
        {
            return first.answer.clone();
        }
        let Some(dispatch) = self.run.dispatch_of(token) else { return ResultAnswer::refused("unknown token") };
        let (unit, attempt) = (dispatch.unit.clone(), dispatch.attempt);
        let answer = if self.state().is_over() {
            self.note_late_result(token, kind, &unit);
            ResultAnswer::refused("the execution is over")
        } else {
            self.fire_earlier_timers();
            take(self, &unit, attempt)
        };
        if !self.run.results.contains(&token.seq) && !failpoint::is_active(Failpoint::DedupForgotten) {
            self.run.results.insert(token.seq, FirstResult { digest, answer: answer.clone() });
        }
        answer
    }

    /// A history that has ended takes no event, but a success still tells what the outside world has done.
    fn note_late_result(&mut self, token: &Token, kind: ResultKind, unit: &str) {
        let note = Note::LateSuccess { dispatch: token.seq, after: self.state().head.seq, at_ms: self.now_ms };
        if kind == ResultKind::Success
            && self.run.keeps_ledger
            && !is_activation(unit)
            && !self.run.notes.contains(&note.key())
        {
            self.run.notes.insert(note.key(), note);
        }
    }

    pub(super) fn unit(&self, key: &str) -> Option<&Unit> {
        self.state().unit(key)
    }

    /// Records a stale result. If the unit is closing and was waiting for this dispatch to report, it stops waiting.
    pub(super) fn stale(&mut self, key: &Key, token: &Token, outcome: ResultKind) -> ResultAnswer {
        self.emit(StaleResultIgnored { step: key.clone(), token: token.to_string(), outcome });
        let waited_for = self.unit(key).filter(|unit| unit.token == Some(token.seq)).map(|unit| unit.attempt);
        if let (Some(attempt), Some(_)) = (waited_for, self.state().closing(key)) {
            self.emit(StepAttemptUncertain { step: key.clone(), attempt, reason: UncertainReason::Stopped });
        }
        ResultAnswer::refused("too late")
    }

    pub(super) fn attempt_failed(&mut self, key: &Key, error: TaskError, unknown: bool) {
        let attempt = self.unit(key).map_or(1, |unit| unit.attempt);
        let unknown = unknown || TaskError::leaves_outcome_unknown(&error.code);
        self.emit(StepAttemptFailed { step: key.clone(), attempt, error, unknown });
    }
}
