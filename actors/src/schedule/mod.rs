//! The rules of schedules, as a pure state machine (decision 0314).
//!
//! ```text
//!   time passes ──▶ due ──catch-up rule──▶ overlap policy ──▶ start message ──▶ running ──report──▶ ended
//!                           └──▶ backlog ◀── backfill     └──▶ buffered or skipped
//! ```
//!
//! Each method changes the record and collects messages. The caller commits both in one conditional write, so an
//! occurrence is fired exactly when the schedule moves past it.
//!
//! - `timing`: nominal times; `settings`: validation of requests
//! - `due`: the next occurrence, jitter and the catch-up rule
//! - `executions`: overlap policies, the backlog and reports
//! - `live`: occurrences that become due during a backfill
//! - `view`: the API form; `rewind`: the repair after a clock jump

use std::ops::Range;

use bytes::Bytes;
use orbit_wire::engine::{
    Message, NextOccurrence, Occurrence, OccurrenceCause, OccurrenceOutcome, ScheduleBacklog, ScheduleRecord,
    ScheduleSettings,
};

use crate::error::{Code, Error, Result};
use settings::Desired;
use timing::Timing;

mod due;
mod executions;
mod live;
mod rewind;
pub(crate) mod settings;
#[cfg(test)]
mod tests;
pub(crate) mod timing;
pub(crate) mod view;

pub(crate) use executions::check_messages;
pub use live::LiveOccurrences;

/// Maximum occurrences in one backfill.
const BACKFILL_OCCURRENCES_MAX: usize = 10_000;
/// A backfill is refused if the backlog has this many periods. Catch-ups can add as many again.
const BACKLOG_MAX: usize = 10;
/// Number of occurrences that a schedule remembers.
const RECENT_MAX: usize = 20;

#[derive(Clone, Debug)]
pub(crate) struct Schedule {
    pub(crate) id: String,
    pub(crate) settings: ScheduleSettings,
    pub(crate) input: Bytes,
    /// The rest of the stored record. Its `settings` field is empty.
    pub(crate) state: ScheduleRecord,
    timing: Timing,
    /// Messages to commit together with the record.
    pub(crate) messages: Vec<Message>,
    /// Starts and skips to count after the commit.
    pub(crate) handled: Vec<(OccurrenceCause, OccurrenceOutcome)>,
}

impl Schedule {
    pub(crate) fn create(id: &str, desired: Desired, now_ms: u64) -> Result<Self> {
        let record = ScheduleRecord {
            settings: Some(desired.settings),
            revision: 1,
            created_at_ms: now_ms,
            updated_at_ms: now_ms,
            timing_since_ms: now_ms,
            ..ScheduleRecord::default()
        };
        let mut schedule = Self::from_record(id, record, desired.input)?;
        schedule.state.next = Some(schedule.next_after(now_ms).ok_or_else(never_fires)?);
        Ok(schedule)
    }

    pub(crate) fn from_record(id: &str, mut state: ScheduleRecord, input: Bytes) -> Result<Self> {
        let settings = state.settings.take().unwrap_or_default();
        let timing = Timing::parse(settings.timing.as_ref())?;
        Ok(Self { id: id.to_owned(), settings, input, state, timing, messages: Vec::new(), handled: Vec::new() })
    }

    pub(crate) fn record(&self) -> ScheduleRecord {
        ScheduleRecord { settings: Some(self.settings.clone()), ..self.state.clone() }
    }

    /// The time at which [`Self::advance`] has work to do.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        let next = self.state.next.filter(|_| !self.settings.paused).map(|next| next.due_ms);
        let is_waiting = !self.state.backlog.is_empty() || self.state.buffered_at_ms.is_some();
        next.into_iter().chain((is_waiting && self.may_start()).then_some(self.state.backlog_due_ms)).min()
    }

    /// Starts, buffers or skips everything that is due.
    pub(crate) fn advance(&mut self, now_ms: u64) -> Result<()> {
        self.start_waiting(now_ms)?;
        while let Some(next) = self.state.next.filter(|next| !self.settings.paused && next.due_ms <= now_ms) {
            self.handle_due(next, now_ms);
        }
        self.start_waiting(now_ms)
    }

    /// Applies new settings. They change only the times after `now_ms`.
    pub(crate) fn edit(&mut self, desired: Desired, now_ms: u64) -> Result<()> {
        let is_retimed =
            (&self.settings.timing, self.settings.jitter_ms) != (&desired.settings.timing, desired.settings.jitter_ms);
        if self.settings.paused || (is_retimed && desired.settings.paused) {
            self.skip_paused_time(now_ms);
        } else if is_retimed {
            // Handle overdue occurrences first, because only the old timing can compute them. A restored cluster can
            // have such occurrences.
            self.settings.catch_up_window_ms = desired.settings.catch_up_window_ms;
            self.advance(now_ms)?;
        }
        self.timing = Timing::parse(desired.settings.timing.as_ref())?;
        let old = std::mem::replace(&mut self.settings, desired.settings);
        self.input = desired.input;
        if is_retimed {
            // Never start before a time that has already fired: a new leader's clock may be behind.
            self.state.timing_since_ms = now_ms.max(self.state.handled_until_ms);
            // Keep an occurrence that is past its nominal time and only waits for its jitter. That jitter must not
            // delay the first new occurrence.
            let pending = self.state.next.filter(|next| next.at_ms <= now_ms);
            let first = self.next_after(now_ms).ok_or_else(never_fires)?;
            self.state.next =
                pending.map(|next| NextOccurrence { due_ms: next.due_ms.min(first.at_ms - 1), ..next }).or(Some(first));
        }
        if self.settings.paused && !old.paused {
            self.discard_waiting(now_ms)?;
        }
        self.state.revision += 1;
        (self.state.updated_at_ms, self.state.backlog_due_ms) = (now_ms, now_ms);
        Ok(())
    }

    /// Starts an execution regardless of the pause and the overlap policy, and returns its id.
    pub(crate) fn trigger(&mut self, now_ms: u64) -> String {
        let at_ms = now_ms.max(self.state.last_trigger_ms + 1);
        self.state.last_trigger_ms = at_ms;
        self.start(at_ms, OccurrenceCause::Trigger, now_ms, now_ms);
        self.execution_id(at_ms, OccurrenceCause::Trigger)
    }

    /// Adds a period to the backlog, and returns the number of its occurrences.
    pub(crate) fn backfill(&mut self, period: Range<u64>, now_ms: u64) -> Result<u64> {
        if period.is_empty() {
            return Err(invalid("`from` must be before `to`"));
        }
        if self.timing.since(period.start.max(now_ms + 1)).next().is_some_and(|at_ms| at_ms < period.end) {
            return Err(invalid("the period has occurrences in the future; choose an earlier `to`"));
        }
        let occurrences = self.timing.since(period.start).take_while(|at_ms| *at_ms < period.end);
        let count = occurrences.take(BACKFILL_OCCURRENCES_MAX + 1).count();
        if count > BACKFILL_OCCURRENCES_MAX {
            let message = format!("the period has more than {BACKFILL_OCCURRENCES_MAX} occurrences; split it");
            return Err(invalid(message));
        }
        if self.state.backlog.len() >= BACKLOG_MAX {
            let message = format!("schedule {} has {BACKLOG_MAX} unfinished backfills; wait for one to end", self.id);
            return Err(Error::new(Code::Overloaded, message));
        }
        if count > 0 {
            self.add_to_backlog(period, OccurrenceCause::Backfill, now_ms);
        }
        Ok(count as u64)
    }

    fn add_to_backlog(&mut self, period: Range<u64>, cause: OccurrenceCause, now_ms: u64) {
        self.state.backlog_due_ms = self.state.backlog_due_ms.max(now_ms);
        self.state.backlog.push(ScheduleBacklog {
            timing: self.settings.timing.clone(),
            from_ms: period.start,
            to_ms: period.end,
            cause: cause.into(),
            added_at_ms: now_ms,
            keeps_live: false,
        });
    }

    /// Records that the regular occurrences from `first_ms` to `last_ms` were skipped.
    fn skip(&mut self, (first_ms, last_ms): (u64, u64), outcome: OccurrenceOutcome, now_ms: u64) {
        let running = self.state.running.last().filter(|_| outcome == OccurrenceOutcome::SkippedOverlap);
        self.remember(Occurrence {
            at_ms: first_ms,
            through_ms: (last_ms > first_ms).then_some(last_ms),
            handled_at_ms: now_ms,
            cause: OccurrenceCause::Schedule.into(),
            outcome: outcome.into(),
            detail: running.map(|running| running.execution_id.clone()).unwrap_or_default(),
        });
    }

    /// Adds a recent occurrence. Consecutive skips for one running execution share an entry, so that they do not push
    /// that execution out of the list.
    fn remember(&mut self, occurrence: Occurrence) {
        self.handled.push((occurrence.cause(), occurrence.outcome()));
        match self.state.recent.first_mut() {
            Some(newest)
                if occurrence.outcome() == OccurrenceOutcome::SkippedOverlap
                    && (newest.outcome, &newest.detail) == (occurrence.outcome, &occurrence.detail)
                    && newest.through_ms.unwrap_or(newest.at_ms) < occurrence.at_ms =>
            {
                newest.through_ms = occurrence.through_ms.or(Some(occurrence.at_ms));
                newest.handled_at_ms = occurrence.handled_at_ms;
            }
            _ => self.state.recent.insert(0, occurrence),
        }
        self.state.recent.truncate(RECENT_MAX);
    }
}

fn invalid(message: impl Into<String>) -> Error {
    Error::new(Code::InvalidRequest, message)
}

fn never_fires() -> Error {
    invalid("the schedule would never fire, because daylight saving time skips all of its local times")
}

/// A stable pseudo-random number. Jitter and idempotency keys depend on it, so it must never change.
fn hash(id: &str, time_ms: u64) -> u64 {
    use sha2::{Digest, Sha256};
    let digest = Sha256::new().chain_update(time_ms.to_be_bytes()).chain_update(id).finalize();
    digest.first_chunk().map_or(0, |first| u64::from_be_bytes(*first))
}
