//! Handles the messages that a schedule sends to its executions.

use orbit_wire::engine::message::Body;
use orbit_wire::engine::{CheckScheduled, Message, OccurrenceOutcome, ScheduleReport, StartScheduled};
use workflow::command::Cancel;
use workflow::internal::working::Run;
use workflow::key::child_key_seed;

use super::commit_batch::CommitBatch;
use super::inbox::payload;
use super::request::Start;
use super::start::Origin;
use super::{ExecutionActorState, outbox};
use crate::api::StartExecution;
use crate::error::{Code, Result};
use crate::format;
use crate::storage::read::has_ended;

/// Maximum length of the error that a schedule stores for a failed start.
const ERROR_CHARS_MAX: usize = 400;

impl ExecutionActorState {
    /// Starts the execution of an occurrence, or reports to the schedule why it cannot.
    pub(super) fn start_scheduled(
        &mut self,
        schedule: &str,
        start: StartScheduled,
        commit: &mut CommitBatch,
    ) -> Result<()> {
        if let Some(loaded) = self.load()? {
            let is_running = belongs_to(&loaded.run, schedule, &start.workflow) && !has_ended(loaded.run.state());
            let outcome = OccurrenceOutcome::AlreadyExists.into();
            self.report(schedule, ScheduleReport { outcome, is_running, ..ScheduleReport::default() }, commit);
            return Ok(());
        }
        let late_ms = self.context.group.now_ms().saturating_sub(start.due_ms);
        match self.begin_scheduled(schedule, start, commit) {
            Ok(()) => self.context.telemetry.metrics.schedules.started(late_ms),
            // Fail the delivery on a transient error, so that the sender resends the message.
            Err(error) if matches!(error.code, Code::StorageError | Code::NoLeader) => return Err(error),
            Err(error) => {
                tracing::warn!(schedule, execution = %self.id, code = %error.code, "a scheduled start failed");
                self.context.telemetry.metrics.schedules.start_failed();
                let outcome = OccurrenceOutcome::StartFailed.into();
                let error = error.to_string().chars().take(ERROR_CHARS_MAX).collect();
                self.report(schedule, ScheduleReport { outcome, error, is_running: false }, commit);
            }
        }
        Ok(())
    }

    fn begin_scheduled(&mut self, schedule: &str, start: StartScheduled, commit: &mut CommitBatch) -> Result<()> {
        // An earlier delivery of this message hung or crashed while it was being decided.
        if let Some(reason) = self.context.set_aside.stop_reason(&self.id) {
            return Err(reason.start_error());
        }
        let StartScheduled { workflow, version, input, at_ms, fairness_key, priority, key_seed, .. } = start;
        let definition = self.context.definitions.local_target(&workflow, version.as_deref().unwrap_or("latest"))?;
        let (input, priority) = (payload(&input)?, priority.and_then(|priority| u8::try_from(priority).ok()));
        // The id names the schedule and the time. The sender's seed also depends on when the schedule or the backfill
        // was requested, which changes if the request is repeated after a restore.
        let is_stable = self.context.formats.current() >= format::STABLE_KEYS;
        let key_seed = if is_stable { child_key_seed(&workflow, 0) } else { key_seed };
        let request = StartExecution { workflow, version, input, fairness_key, priority, ..StartExecution::default() };
        let schedule = Some((schedule.to_owned(), at_ms));
        let origin = Origin { schedule, key_seed: Some(key_seed), has_stable_keys: true, ..Origin::default() };
        self.begin(&Start { request, definition, time: None, key_seed: None }, origin, commit).map(drop)
    }

    /// Reports to the schedule if this execution is not running. Otherwise cancels it, if the message asks for that.
    pub(super) fn check_scheduled(
        &mut self,
        schedule: &str,
        check: &CheckScheduled,
        commit: &mut CommitBatch,
    ) -> Result<()> {
        let Some(loaded) = self.load()?.filter(|loaded| belongs_to(&loaded.run, schedule, &check.workflow)) else {
            let lost = ScheduleReport { outcome: OccurrenceOutcome::Lost.into(), ..ScheduleReport::default() };
            self.report(schedule, lost, commit);
            return Ok(());
        };
        if let Some(report) = outbox::result(&loaded.run) {
            self.add_to_outbox(report, commit);
        } else if let Some(cancel) = cancel(&loaded.run, schedule, check) {
            // Ignore a refusal: the execution is finishing, and will report its end.
            let _ = self.cancel(commit, cancel);
        }
        Ok(())
    }

    fn report(&self, schedule: &str, report: ScheduleReport, commit: &mut CommitBatch) {
        let body = Some(Body::ScheduleReport(report));
        self.add_to_outbox(Message { to: schedule.to_owned(), from: self.id.to_string(), body }, commit);
    }
}

/// The cancel command that a message from the run's own schedule asks for.
pub(super) fn cancel(run: &Run, schedule: &str, check: &CheckScheduled) -> Option<Cancel> {
    let reason = format!("replaced by a newer occurrence of schedule {schedule}");
    (check.cancel && belongs_to(run, schedule, &check.workflow)).then_some(Cancel { reason, force: false })
}

/// True if this schedule started the run. The workflow is compared too, because a caller with other permissions may
/// reuse the id of a deleted schedule.
fn belongs_to(run: &Run, schedule: &str, workflow: &str) -> bool {
    run.state().head.schedule_id.as_deref() == Some(schedule) && run.definition().name == workflow
}
