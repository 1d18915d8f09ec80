//! Creates, reads, changes and deletes schedules. `background::scheduler` fires them.
//!
//! Every change reads the schedule and writes it conditionally, and starts again if it has changed meanwhile.
//!
//! [`Code`] cannot grow, so a missing schedule is `NOT_FOUND` and a conflict is `DEFINITION_CONFLICT`. The gateway
//! gives them their own codes.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use orbit_wire::api as pb;
use orbit_wire::engine::ScheduleSettings;
use workflow::command;
use workflow::definition::{Kind, Step};
use workflow::internal::working::{LoadedDefinition, Run, StartRun};

use super::EngineCore;
use super::update::update_with_retry;
use crate::error::{Code, Error, Result};
use crate::failure::check_trial_start;
use crate::format;
use crate::routing::ShardClient;
use crate::schedule::settings::{self, Desired};
use crate::schedule::{LiveOccurrences, Schedule, view};
use crate::storage::schedule::StoredSchedule;

/// A page ends at this size, which keeps its JSON form within the response size limit.
const PAGE_BYTES_MAX: usize = 1 << 20;
/// Maximum time that a trigger waits for its execution to exist.
const TRIGGER_WAIT: Duration = Duration::from_secs(5);
const TRIGGER_POLL: Duration = Duration::from_millis(10);

/// Returns true for the workflows whose schedules the caller may access.
pub type ScheduleScope<'a> = dyn Fn(&str) -> bool + Sync + 'a;

impl EngineCore {
    pub async fn create_schedule(
        &self,
        request: pb::CreateScheduleRequest,
        scope: &ScheduleScope<'_>,
    ) -> Result<pb::Schedule> {
        let (id, desired) = (&request.schedule_id, Desired::parse(&request)?);
        let shard = self.schedule_shard(id)?;
        check_scope(id, &desired.settings, scope)?;
        shard.require_format(format::SCHEDULES)?;
        let attempt = || async {
            let (stored, change) = match shard.schedule(id).await? {
                (None, now_ms) => {
                    self.check_start(id, &desired.settings, &desired.input, now_ms).await?;
                    (StoredSchedule::new(Schedule::create(id, desired.clone(), now_ms)?), "created")
                }
                (Some(mut stored), now_ms) => {
                    check_scope(id, &stored.schedule.settings, scope)?;
                    let mut desired = desired.clone();
                    desired.settings.paused = request.paused.unwrap_or(stored.schedule.settings.paused);
                    if desired.is_met_by(&stored.schedule) {
                        (stored, "unchanged")
                    } else if request.replace {
                        self.edit(&mut stored.schedule, desired, now_ms).await?;
                        (stored, "updated")
                    } else {
                        let message = format!("schedule {id} exists with other settings");
                        return Err(Error::new(Code::DefinitionConflict, message));
                    }
                }
            };
            let is_applied = shard.write_schedules(std::slice::from_ref(&stored)).await?;
            Ok(is_applied.then(|| pb::Schedule { change: Some(change.to_owned()), ..stored.schedule.view() }))
        };
        update_with_retry(&format!("schedule {id} is"), attempt).await
    }

    pub async fn update_schedule(
        &self,
        request: pb::UpdateScheduleRequest,
        scope: &ScheduleScope<'_>,
    ) -> Result<pb::Schedule> {
        let id = &request.schedule_id;
        let attempt = || async {
            let (shard, mut stored, now_ms) = self.read_schedule(id, scope).await?;
            let revision = stored.schedule.state.revision;
            if let Some(stale) = request.revision.filter(|expected| *expected != revision) {
                let message = format!("schedule {id} has revision {revision}, not {stale}; read it again, then retry");
                return Err(Error::new(Code::DefinitionConflict, message));
            }
            let desired = Desired::patched(&stored.schedule, request.clone())?;
            check_scope(id, &desired.settings, scope)?;
            if !desired.is_met_by(&stored.schedule) {
                self.edit(&mut stored.schedule, desired, now_ms).await?;
            } else if request.paused == Some(true) {
                // Pausing a paused schedule stops its backfills.
                stored.schedule.discard_waiting(now_ms)?;
            }
            let is_applied = shard.write_schedules(std::slice::from_ref(&stored)).await?;
            Ok(is_applied.then(|| stored.schedule.view()))
        };
        update_with_retry(&format!("schedule {id} is"), attempt).await
    }

    pub async fn schedule(&self, id: &str, scope: &ScheduleScope<'_>) -> Result<pb::Schedule> {
        Ok(self.read_schedule(id, scope).await?.1.schedule.view())
    }

    pub fn preview_schedule(&self, request: &pb::PreviewScheduleRequest) -> Result<pb::PreviewScheduleResponse> {
        view::preview_schedule(request, self.router()?.now_ms())
    }

    /// A page of schedules in the order of their ids. With `workflows`, only those that start one of them.
    pub async fn list_schedules(
        &self,
        workflows: Option<&[String]>,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<pb::ListSchedulesResponse> {
        let (records, has_more) = self.router()?.schedules(workflows, cursor.unwrap_or_default(), limit).await?;
        let (total, mut page, mut bytes) = (records.len(), pb::ListSchedulesResponse::default(), 0);
        for (id, record) in records {
            let view = Schedule::from_record(&id, record, Bytes::new())?.view();
            bytes += prost::Message::encoded_len(&view);
            page.schedules.push(view);
            page.next_cursor = (has_more || page.schedules.len() < total).then_some(id);
            if bytes >= PAGE_BYTES_MAX {
                break;
            }
        }
        Ok(page)
    }

    pub async fn delete_schedule(&self, id: &str, scope: &ScheduleScope<'_>) -> Result<()> {
        let attempt = || async {
            let (shard, stored, _) = self.read_schedule(id, scope).await?;
            let is_applied = shard.delete_schedule(&stored).await?;
            Ok(is_applied.then_some(()))
        };
        update_with_retry(&format!("schedule {id} is"), attempt).await
    }

    /// Starts an execution now, and returns its id.
    pub async fn trigger_schedule(&self, id: &str, scope: &ScheduleScope<'_>) -> Result<String> {
        let execution_id = self.fire(id, scope, |schedule, now_ms| Ok(schedule.trigger(now_ms))).await?;
        // The start is a message. Wait for its delivery, so that the caller can use the id at once.
        let is_missing = |error: Error| error.code == Code::NotFound;
        let is_delivering = self.router().is_ok_and(|router| !router.pause.is_paused());
        let delivered = async {
            while is_delivering && self.workflow_of(&execution_id).await.is_err_and(is_missing) {
                tokio::time::sleep(TRIGGER_POLL).await;
            }
        };
        let _ = tokio::time::timeout(TRIGGER_WAIT, delivered).await;
        Ok(execution_id)
    }

    /// Queues the occurrences of a period, and returns their number.
    pub async fn backfill_schedule(&self, id: &str, period: Range<u64>, scope: &ScheduleScope<'_>) -> Result<u64> {
        Ok(self.backfill_schedule_with(id, period, LiveOccurrences::BufferOne, scope).await?.occurrences)
    }

    /// Queues the occurrences of a period, with a choice for those that become due meanwhile.
    pub async fn backfill_schedule_with(
        &self,
        id: &str,
        period: Range<u64>,
        live: LiveOccurrences,
        scope: &ScheduleScope<'_>,
    ) -> Result<pb::BackfillScheduleResponse> {
        if live == LiveOccurrences::Keep {
            self.schedule_shard(id)?.require_format(format::KEPT_OCCURRENCES)?;
        }
        let settings = self.read_schedule(id, scope).await?.1.schedule.settings;
        let definition = self.definition_to_start(&settings.workflow, settings.version.as_deref(), None).await?;
        let mut response =
            self.fire(id, scope, |schedule, now_ms| schedule.backfill_with(period.clone(), live, now_ms)).await?;
        if response.occurrences > 0 && may_undo_or_repeat_shared_work(&definition) {
            response.warnings.push(SHARED_WORK_WARNING.to_owned());
        }
        Ok(response)
    }

    /// Commits a change that starts executions on request, provided that their input is still valid.
    async fn fire<T>(
        &self,
        id: &str,
        scope: &ScheduleScope<'_>,
        change: impl Fn(&mut Schedule, u64) -> Result<T>,
    ) -> Result<T> {
        let checked = tokio::sync::OnceCell::new();
        let attempt = || async {
            let (shard, mut stored, now_ms) = self.read_schedule(id, scope).await?;
            checked
                .get_or_try_init(|| self.check_start(id, &stored.schedule.settings, &stored.schedule.input, now_ms))
                .await?;
            let result = change(&mut stored.schedule, now_ms)?;
            let is_applied = shard.write_schedules(&[stored]).await?;
            Ok(is_applied.then_some(result))
        };
        update_with_retry(&format!("schedule {id} is"), attempt).await
    }

    async fn edit(&self, schedule: &mut Schedule, desired: Desired, now_ms: u64) -> Result<()> {
        if !desired.has_start_of(schedule) {
            self.check_start(&schedule.id, &desired.settings, &desired.input, now_ms).await?;
        }
        // Occurrences that are already due use the old settings. In a restored cluster they wait instead, so that the
        // operator can still pause the schedule or change its catch-up window.
        if !self.router()?.pause.is_paused() {
            schedule.advance(now_ms)?;
        }
        schedule.edit(desired, now_ms)
    }

    /// Checks that the workflow exists and accepts the input, by beginning a run that is then discarded.
    async fn check_start(&self, id: &str, settings: &ScheduleSettings, input: &Bytes, now_ms: u64) -> Result<()> {
        let definition = self.definition_to_start(&settings.workflow, settings.version.as_deref(), None).await?;
        let (id, bytes, input) = (id.to_owned(), input.len(), input.clone());
        let priority = settings.priority.and_then(|priority| u8::try_from(priority).ok());
        let fairness_key = settings.fairness_key.clone();
        let rules = format::rules_of(self.router()?.formats.current());
        let begin = move || {
            let (mut run, start) = (Run::new(definition, &*id), command::Start::with_input(settings::payload(&input)?));
            let start = command::Start { schedule: Some((id, now_ms)), priority, fairness_key, ..start };
            check_trial_start(run.begin(now_ms, StartRun { rules, ..StartRun::new(start) }))
        };
        self.compile_within_budget(bytes, begin).await?
    }

    fn schedule_shard(&self, id: &str) -> Result<ShardClient> {
        settings::check_id(id)?;
        self.shard(id)
    }

    /// An existing schedule, with its shard and that shard's time.
    async fn read_schedule(&self, id: &str, scope: &ScheduleScope<'_>) -> Result<(ShardClient, StoredSchedule, u64)> {
        let shard = self.schedule_shard(id)?;
        let (stored, now_ms) = shard.schedule(id).await?;
        let missing = || Error::new(Code::NotFound, format!("there is no schedule {id}; check the id"));
        let stored = stored.ok_or_else(missing)?;
        check_scope(id, &stored.schedule.settings, scope)?;
        Ok((shard, stored, now_ms))
    }
}

const SHARED_WORK_WARNING: &str = "an occurrence that has run and was deleted runs again; a failure in it compensates \
    the earlier work too, and a retried block repeats it; set `stable_keys` in the workflow to refuse such occurrences";

fn may_undo_or_repeat_shared_work(definition: &LoadedDefinition) -> bool {
    let has_rollback = |step: &Step| {
        let has_attempts = step.retry.is_some() && !matches!(step.kind, Kind::Task(_));
        has_attempts || step.compensate.as_ref().is_some_and(|undo| !undo.always)
    };
    !definition.extras.has_stable_keys && definition.steps.iter().any(has_rollback)
}

fn check_scope(id: &str, settings: &ScheduleSettings, scope: &ScheduleScope<'_>) -> Result<()> {
    if scope(&settings.workflow) {
        return Ok(());
    }
    Err(Error::new(Code::Forbidden, format!("the caller may not access the workflow of schedule {id}")))
}
