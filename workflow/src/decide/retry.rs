//! Retries (L3).

use super::undo::undo_fails;
use super::{Corrections, Walk, WalkResult, next};
use crate::definition::Retry;
use crate::event::TaskError;
use crate::event::working::RetryScheduled;
use crate::key::{self, Key};
use crate::retry_after::retry_after_ms;

/// Default number of attempts: for a task, and for any step whose `retry` has no `max_attempts`.
const ATTEMPTS: u32 = 3;
const INITIAL_DELAY_MS: f64 = 1_000.0;
const MAX_DELAY_MS: f64 = 60_000.0;
const MULTIPLIER: f64 = 2.0;
const JITTER: f64 = 0.1;

impl Walk<'_> {
    /// Schedules the next attempt of unit `key`, if its error is retryable and it has attempts left.
    pub(super) fn retry(&mut self, key: &Key, error: &TaskError, retry: Option<&Retry>, is_task: bool) -> WalkResult {
        let Some(unit) = self.unit(key) else { return Ok(()) };
        let attempts = match retry {
            Some(retry) => retry.max_attempts.unwrap_or(ATTEMPTS),
            None if is_task => ATTEMPTS,
            None => 1,
        };
        let used = unit.attempt.saturating_sub(unit.base);
        let excluded = retry.is_some_and(|retry| retry.non_retryable.contains(&error.code));
        if !error.retryable || excluded || used >= attempts {
            return Ok(());
        }
        let delay_ms = match self.retry_delay(key, retry, used, unit.attempt) {
            Ok(delay_ms) => delay_ms.max(retry_after_ms(error)),
            Err(fault) => return self.delay_fails(key, fault),
        };
        next(RetryScheduled {
            step: key.clone(),
            next_attempt: unit.attempt + 1,
            delay_ms,
            fire_at_ms: self.now_ms.saturating_add(delay_ms),
        })
    }

    /// Fails the step or the compensation whose delay cannot be computed.
    fn delay_fails(&mut self, key: &Key, fault: TaskError) -> WalkResult {
        let undone = key.strip_prefix(key::COMPENSATE).filter(|_| self.corrections == Corrections::Applied);
        match undone.and_then(|undone| Some((Key::from(undone), self.compensation(undone)?))) {
            Some((undone, compensate)) => undo_fails(key, &undone, fault, compensate),
            None => self.unit_fails(key, &fault),
        }
    }

    /// Computes the retry delay in whole ms. It starts at `initial_delay`, is multiplied by `multiplier` after each
    /// attempt, and is capped at `max_delay`. Jitter is applied last.
    fn retry_delay(&self, key: &Key, retry: Option<&Retry>, used: u32, attempt: u32) -> Result<u64, TaskError> {
        let scope = match key.strip_prefix(key::COMPENSATE) {
            Some(undone) if self.corrections == Corrections::Applied => self.undo_scope(undone),
            undone => self.scope(undone.unwrap_or(key)),
        };
        let ms = |spec: Option<&crate::definition::DurationSpec>, default: f64| match spec {
            Some(spec) => self.duration(spec, &scope).map(|ms| ms as f64),
            None => Ok(default),
        };
        let mut delay = ms(retry.and_then(|retry| retry.initial_delay.as_ref()), INITIAL_DELAY_MS)?;
        let cap = ms(retry.and_then(|retry| retry.max_delay.as_ref()), MAX_DELAY_MS)?;
        let multiplier = retry.and_then(|retry| retry.multiplier).unwrap_or(MULTIPLIER);
        for _ in 1..used {
            delay = (delay * multiplier).min(cap);
        }
        let jitter = retry.and_then(|retry| retry.jitter).unwrap_or(JITTER);
        let u = key::jitter(self.execution_id, self.state.head.run, key, attempt);
        Ok((delay.min(cap) * (1.0 + jitter * u)) as u64)
    }
}
