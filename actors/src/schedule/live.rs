//! Live occurrences: those that become due while a backfill runs.
//!
//! Kept occurrences are catch-up periods in the backlog. They take turns with the backfill, so neither stops the other.

use std::ops::Range;

use orbit_wire::api::BackfillScheduleResponse;
use orbit_wire::engine::{
    OccurrenceCause as Cause, OccurrenceOutcome as Outcome, Overlap, ScheduleBacklog, ScheduleTiming,
};
use workflow::internal::working::Tombstone;

use super::timing::Timing;
use super::view::skip_reason;
use super::{BACKLOG_MAX, Schedule};
use crate::error::Result;

const SKIP_WARNING: &str = "of the occurrences that become due during this backfill, only the first will run; backfill \
                            the others afterwards, or use `keep_live` (--keep-live) to keep them all";

/// The treatment of the occurrences that become due during a backfill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LiveOccurrences {
    /// The first runs after the backfill, and the others are skipped.
    BufferOne,
    /// All of them run.
    Keep,
}

impl Schedule {
    /// Adds a backfill, and warns if it can make the schedule skip occurrences.
    pub(crate) fn backfill_with(
        &mut self,
        period: Range<u64>,
        live: LiveOccurrences,
        now_ms: u64,
    ) -> Result<BackfillScheduleResponse> {
        let is_past_tombstones = period.start.saturating_add(Tombstone::RETENTION_MS) < now_ms;
        let mut response =
            BackfillScheduleResponse { occurrences: self.backfill(period, now_ms)?, warnings: Vec::new() };
        if let Some(added) = self.state.backlog.last_mut().filter(|_| response.occurrences > 0) {
            added.keeps_live = live == LiveOccurrences::Keep;
            if !added.keeps_live && !self.settings.paused && self.settings.overlap() != Overlap::Allow {
                response.warnings.push(SKIP_WARNING.to_owned());
            }
        }
        response.warnings.extend((is_past_tombstones && response.occurrences > 0).then(|| {
            format!(
                "an occurrence that was deleted over {} days ago runs again with its old idempotency keys, even those \
                 of refunded steps",
                Tombstone::RETENTION_DAYS
            )
        }));
        Ok(response)
    }

    /// Adds a live occurrence to the backlog, if a backfill has asked for that. Returns false otherwise.
    pub(super) fn keep_live(&mut self, at_ms: u64, now_ms: u64) -> bool {
        // Go on after the backfill until the schedule has caught up. Executions that end only when they are cancelled
        // would never catch up.
        let catches_up = self.settings.overlap() != Overlap::CancelRunning;
        let keeps = |period: &ScheduleBacklog| {
            (period.keeps_live && period.cause() == Cause::Backfill) || (catches_up && has_kept(period))
        };
        if !self.state.backlog.iter().any(keeps) {
            return false;
        }
        self.state.buffered_at_ms = self.state.buffered_at_ms.filter(|earlier_ms| !self.add_kept(*earlier_ms, now_ms));
        self.add_kept(at_ms, now_ms)
    }

    /// Returns false if the backlog is full.
    fn add_kept(&mut self, at_ms: u64, now_ms: u64) -> bool {
        let is_next = |from_ms| self.timing.since(from_ms).next() == Some(at_ms);
        let backlog = &mut self.state.backlog;
        if let Some(last) = backlog.iter_mut().rfind(|period| has_kept(period))
            && last.timing == self.settings.timing
            && is_next(last.to_ms)
        {
            last.to_ms = at_ms + 1;
            return true;
        }
        // An occurrence of an earlier timing is at least a whole second.
        let every_second = ScheduleTiming { interval_ms: 1_000, ..ScheduleTiming::default() };
        let has_room = backlog.len() < 3 * BACKLOG_MAX;
        backlog.extend(has_room.then(|| ScheduleBacklog {
            timing: if is_next(at_ms) { self.settings.timing.clone() } else { Some(every_second) },
            from_ms: at_ms,
            to_ms: at_ms + 1,
            cause: Cause::CatchUp.into(),
            added_at_ms: now_ms,
            keeps_live: true,
        }));
        has_room
    }

    /// Takes the oldest kept occurrence, if the last start was that of a backfill.
    pub(super) fn take_kept(&mut self) -> Result<Option<u64>> {
        let last = self.state.recent.iter().find(|entry| skip_reason(entry.outcome()).is_none());
        let is_turn = last.is_some_and(|entry| entry.cause() == Cause::Backfill);
        let Some(index) = self.state.backlog.iter().position(has_kept).filter(|_| is_turn) else { return Ok(None) };
        let period = &mut self.state.backlog[index];
        let next = Timing::parse(period.timing.as_ref())?.since(period.from_ms).next().filter(|ms| *ms < period.to_ms);
        period.from_ms = next.map_or(period.to_ms, |at_ms| at_ms + 1);
        if !has_kept(period) {
            self.state.backlog.remove(index);
        }
        Ok(next)
    }

    /// True if the occurrence at `at_ms` cancels the running executions although there is a backlog. An execution of
    /// the backlog first gets a whole interval, like a regular one. Sparing it for longer could stop the schedule.
    pub(super) fn cancels_despite_backlog(&self, at_ms: u64) -> bool {
        let is_spared = self.state.recent.iter().any(|entry| {
            entry.outcome() == Outcome::Started
                && matches!(entry.cause(), Cause::Backfill | Cause::CatchUp)
                && self.timing.next_after(entry.handled_at_ms).is_none_or(|next_ms| next_ms >= at_ms)
        });
        self.settings.overlap() == Overlap::CancelRunning && !is_spared
    }
}

/// True if the period holds live occurrences that have not started.
fn has_kept(period: &ScheduleBacklog) -> bool {
    period.keeps_live && period.cause() == Cause::CatchUp && period.from_ms < period.to_ms
}
