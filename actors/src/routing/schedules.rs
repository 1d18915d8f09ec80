//! Reads and conditional writes of schedules, and the delivery of the messages that concern them.

use bytes::Bytes;
use orbit_raft::Part;
use orbit_wire::engine::ScheduleReport;
use orbit_wire::engine::message::Body;
use serde::{Deserialize, Serialize};

use super::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::error::{Code, Error, Result};
use crate::execution::outbox::MessageBatch;
use crate::failure::read_only;
use crate::storage::schedule::{self, StoredSchedule};

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadSchedule>();
}

impl ShardClient {
    /// Reads a schedule, and the leader's time. Using this node's clock could fire or skip occurrences too early.
    pub(crate) async fn schedule(&self, id: &str) -> Result<(Option<StoredSchedule>, u64)> {
        let (rows, now_ms) = self.read(ReadSchedule { id: id.to_owned() }).await?;
        Ok((rows.map(|rows| StoredSchedule::decode(id, rows)).transpose()?, now_ms))
    }

    /// Writes each changed schedule unless somebody else changed it first. Returns false if any write had such a
    /// conflict.
    pub(crate) async fn write_schedules(&self, schedules: &[StoredSchedule]) -> Result<bool> {
        let changed = schedules.iter().filter_map(|stored| Some((&stored.schedule, stored.update_part()?)));
        let (changed, parts): (Vec<_>, Vec<_>) = changed.unzip();
        if parts.is_empty() {
            return Ok(true);
        }
        if self.is_read_only() {
            return Err(read_only());
        }
        let applied = self.propose_schedule_parts(parts).await?;
        for (schedule, _) in changed.iter().zip(&applied).filter(|(_, is_applied)| **is_applied) {
            self.router.telemetry.metrics.schedules.count(&schedule.handled);
        }
        Ok(!applied.contains(&false))
    }

    /// Deletes a schedule. Returns false if somebody else changed it first.
    pub(crate) async fn delete_schedule(&self, stored: &StoredSchedule) -> Result<bool> {
        Ok(self.propose_schedule_parts(vec![stored.delete_part()]).await? == [true])
    }

    async fn propose_schedule_parts(&self, parts: Vec<Part>) -> Result<Vec<bool>> {
        self.propose("", parts).await.map_err(|error| match error.code {
            Code::OutcomeUnknown => Error::new(error.code, "the outcome of the request is unknown; check the schedule"),
            _ => error,
        })
    }
}

impl LocalReplica {
    /// Applies the reports in a batch to the schedule `id`, and removes them from the batch. Any other messages are for
    /// an execution that has the same id.
    pub(super) async fn receive_reports(&self, id: &str, batch: &mut MessageBatch) -> Result<()> {
        let mut reports = Vec::new();
        batch.messages.retain(|(_, message)| {
            let Some(Body::ScheduleReport(report)) = &message.body else { return true };
            reports.push((message.from.clone(), report.clone()));
            false
        });
        if reports.is_empty() {
            return Ok(());
        }
        match self.apply_reports(id, &reports).await {
            // Drop the reports of an unreadable schedule, so that they do not block other messages. The schedule asks
            // for them again at its next occurrence.
            Err(error) if error.code == Code::StorageError => Ok(()),
            result => result,
        }
    }

    async fn apply_reports(&self, id: &str, reports: &[(String, ScheduleReport)]) -> Result<()> {
        let shard = self.client();
        // Retry on a conflict, which means that another write has succeeded. Reports for a deleted schedule are
        // dropped.
        while let (Some(mut stored), now_ms) = shard.schedule(id).await? {
            reports.iter().for_each(|(execution_id, report)| stored.schedule.report(execution_id, report));
            if self.local.context.admit_start().is_ok() {
                stored.schedule.advance(now_ms)?;
            }
            if shard.write_schedules(&[stored]).await? {
                break;
            }
        }
        Ok(())
    }

    /// Removes a schedule's check messages for an execution that is set aside. Such an execution accepts no messages,
    /// so the checks would block their outbox slot. The schedule checks again at its next occurrence.
    pub(super) fn drop_blocked_checks(&self, id: &str, batch: &mut MessageBatch) {
        let is_set_aside = || self.local.context.set_aside.reason(id).is_some();
        batch.messages.retain(|(_, message)| !matches!(message.body, Some(Body::CheckScheduled(_)) if is_set_aside()));
    }

    /// Gives each scheduled start in a batch a version that this node has, by default the latest.
    pub(super) async fn resolve_scheduled_starts(&self, batch: &mut MessageBatch) -> Result<()> {
        for (_, message) in &mut batch.messages {
            let Some(Body::StartScheduled(start)) = &mut message.body else { continue };
            match self.router.definitions.resolve_for_start(&start.workflow, start.version.as_deref()).await {
                Ok(definition) => start.version = Some(definition.version.to_string()),
                // The receiver reports this as a failed start.
                Err(error) if error.code == Code::WorkflowNotFound => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

#[derive(Serialize, Deserialize)]
struct ReadSchedule {
    id: String,
}

impl ShardRead for ReadSchedule {
    const NAME: &'static str = "schedules.get";
    type Output = (Option<(Bytes, Bytes)>, u64);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let leader = replica.router.peers.read_index(replica.group(), None).await?;
        let rows = replica.read_local(|| replica.group().read(|reader| schedule::rows(reader, &self.id))).await?;
        Ok((rows, leader.now_ms.unwrap_or_else(|| replica.now_ms())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<ReadSchedule>("schedules.get", r#"{"id":"a"}"#, r#"[["0x01","0x02"],3]"#);
    }
}
