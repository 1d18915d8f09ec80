//! Starts the executions of a schedule, tracks the running ones, and applies the overlap policy.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{
    CheckScheduled, Message, NextOccurrence, Occurrence, OccurrenceCause as Cause, OccurrenceOutcome as Outcome,
    Overlap, RunningExecution, ScheduleRecord, ScheduleReport, ScheduleSettings, StartScheduled,
};

use super::timing::Timing;
use super::{Schedule, hash};
use crate::error::Result;

/// Number of running executions that are tracked. Only `allow` and triggers can exceed it.
const RUNNING_MAX: usize = 20;
/// The backlog of an `allow` schedule starts at most this many executions, and about this much input, per pause.
const BURST_MAX: usize = 100;
const BURST_BYTES_MAX: usize = 512 << 10;
const BURST_PAUSE_MS: u64 = 1_000;

impl Schedule {
    pub(super) fn execution_id(&self, at_ms: u64, cause: Cause) -> String {
        let time = jiff::Timestamp::from_millisecond(at_ms.cast_signed()).unwrap_or(jiff::Timestamp::MAX);
        let fraction_digits = if cause == Cause::Trigger { 3 } else { 0 };
        format!("{}:{time:.fraction_digits$}", self.id)
    }

    pub(super) fn may_start(&self) -> bool {
        self.settings.overlap() == Overlap::Allow || self.state.running.is_empty()
    }

    pub(super) fn apply_overlap_policy(&mut self, occurrence: NextOccurrence, cause: Cause, now_ms: u64) {
        let NextOccurrence { at_ms, due_ms, .. } = occurrence;
        let policy = match self.settings.overlap() {
            Overlap::Allow => Overlap::Allow,
            // While there is a backlog, buffer the regular occurrence, so that it is not skipped.
            _ if !self.state.backlog.is_empty() => Overlap::BufferOne,
            _ if self.state.running.is_empty() => Overlap::Allow,
            policy => policy,
        };
        let skipped = match policy {
            Overlap::Allow => return self.start(at_ms, cause, due_ms, now_ms),
            Overlap::BufferOne if self.keep_live(at_ms, now_ms) => None,
            Overlap::BufferOne if self.state.buffered_at_ms.is_some() => Some(at_ms),
            Overlap::BufferOne | Overlap::CancelRunning => self.state.buffered_at_ms.replace(at_ms),
            Overlap::Skip | Overlap::Unspecified => Some(at_ms),
        };
        if let Some(at_ms) = skipped {
            self.skip((at_ms, at_ms), Outcome::SkippedOverlap, now_ms);
        }
        let policy = if self.cancels_despite_backlog(at_ms) { Overlap::CancelRunning } else { policy };
        self.messages.extend(check_messages(&self.id, &self.state, policy));
    }

    /// Starts the backlog and then the buffered occurrence, as far as the overlap policy permits.
    pub(super) fn start_waiting(&mut self, now_ms: u64) -> Result<()> {
        if now_ms < self.state.backlog_due_ms {
            return Ok(());
        }
        for _ in 0..(BURST_BYTES_MAX / self.input.len().max(1)).clamp(1, BURST_MAX) {
            if !self.may_start() {
                return Ok(());
            }
            let Some((at_ms, cause)) = self.take_waiting()? else { return Ok(()) };
            self.start(at_ms, cause, now_ms, now_ms);
        }
        self.state.backlog_due_ms = now_ms + BURST_PAUSE_MS;
        Ok(())
    }

    /// Takes the next waiting occurrence. A period stays in the backlog while its last execution runs.
    fn take_waiting(&mut self) -> Result<Option<(u64, Cause)>> {
        if let Some(at_ms) = self.take_kept()? {
            return Ok(Some((at_ms, Cause::CatchUp)));
        }
        while let Some(period) = self.state.backlog.first_mut() {
            let next = Timing::parse(period.timing.as_ref())?.since(period.from_ms).next();
            if let Some(at_ms) = next.filter(|at_ms| *at_ms < period.to_ms) {
                period.from_ms = at_ms + 1;
                return Ok(Some((at_ms, period.cause())));
            }
            self.state.backlog.remove(0);
        }
        Ok(self.state.buffered_at_ms.take().map(|at_ms| (at_ms, Cause::Schedule)))
    }

    /// Skips the backlog and the buffered occurrence, because the schedule is paused.
    pub(crate) fn discard_waiting(&mut self, now_ms: u64) -> Result<()> {
        for period in std::mem::take(&mut self.state.backlog) {
            let timing = Timing::parse(period.timing.as_ref())?;
            if let Some(at_ms) = timing.since(period.from_ms).next().filter(|at_ms| *at_ms < period.to_ms) {
                self.remember(Occurrence {
                    at_ms,
                    through_ms: Some(timing.last_between(at_ms, period.to_ms - 1)).filter(|last_ms| *last_ms > at_ms),
                    handled_at_ms: now_ms,
                    cause: period.cause,
                    outcome: Outcome::SkippedPaused.into(),
                    detail: String::new(),
                });
            }
        }
        if let Some(at_ms) = self.state.buffered_at_ms.take() {
            self.skip((at_ms, at_ms), Outcome::SkippedPaused, now_ms);
        }
        Ok(())
    }

    pub(super) fn start(&mut self, at_ms: u64, cause: Cause, due_ms: u64, now_ms: u64) {
        let execution_id = self.execution_id(at_ms, cause);
        // The seed depends only on stored data, so a firing that is repeated after a restore has the same idempotency
        // keys. A backfill gets its own keys, because it repeats a deleted execution on purpose.
        let backfill = self.state.backlog.first().filter(|_| cause == Cause::Backfill);
        let key_seed = hash(&execution_id, backfill.map_or(self.state.created_at_ms, |period| period.added_at_ms));
        let ScheduleSettings { workflow, version, fairness_key, priority, .. } = self.settings.clone();
        if self.state.running.iter().all(|running| running.execution_id != execution_id) {
            let running = &mut self.state.running;
            running.push(RunningExecution { execution_id: execution_id.clone(), workflow: workflow.clone() });
            running.drain(..running.len().saturating_sub(RUNNING_MAX));
        }
        let input = self.input.clone();
        let start = StartScheduled { workflow, version, input, at_ms, due_ms, fairness_key, priority, key_seed };
        self.messages.push(Message {
            to: execution_id,
            from: self.id.clone(),
            body: Some(Body::StartScheduled(start)),
        });
        let (cause, outcome) = (cause.into(), Outcome::Started.into());
        self.remember(Occurrence { at_ms, handled_at_ms: now_ms, cause, outcome, ..Occurrence::default() });
    }

    /// Applies the report of an execution. Reports have no inbox watermark, so this must be idempotent.
    pub(crate) fn report(&mut self, execution_id: &str, report: &ScheduleReport) {
        if !report.is_running {
            self.state.running.retain(|running| running.execution_id != execution_id);
        }
        // A backfill can add further entries for an execution. The newest comes first.
        let entries = self.state.recent.iter().enumerate();
        let mut entries = entries.filter(|(_, entry)| self.execution_id(entry.at_ms, entry.cause()) == execution_id);
        let found = match report.outcome() {
            Outcome::StartFailed | Outcome::AlreadyExists | Outcome::Lost => {
                entries.next().filter(|(_, entry)| entry.outcome() == Outcome::Started)
            }
            // Also match failed and timed-out entries, because a redriven execution ends a second time.
            _ => {
                let may_end = [Outcome::Started, Outcome::Failed, Outcome::TimedOut];
                entries.find(|(_, entry)| may_end.contains(&entry.outcome()))
            }
        };
        if let Some((index, _)) = found {
            let entry = &mut self.state.recent[index];
            (entry.outcome, entry.detail) = (report.outcome, report.error.clone());
        }
    }
}

/// The messages that ask a schedule's running executions to report if they have ended, and that cancel them if `policy`
/// says so. Without them, a lost report would block the schedule forever.
pub(crate) fn check_messages(id: &str, record: &ScheduleRecord, policy: Overlap) -> Vec<Message> {
    let message = |RunningExecution { execution_id, workflow }| {
        let check = CheckScheduled { workflow, cancel: policy == Overlap::CancelRunning };
        Message { to: execution_id, from: id.to_owned(), body: Some(Body::CheckScheduled(check)) }
    };
    record.running.iter().cloned().map(message).collect()
}
