//! Redrives one execution, and reports the work that this repeats.

use orbit_wire::api as pb;
use orbit_wire::engine::{RunRecord, Successor};

use super::EngineCore;
use super::batches::MigrationTarget;
use super::rerun_chain::RerunChain;
use crate::api::Redrive;
use crate::error::Result;
use crate::execution::Request;
use crate::execution::request::Migrate;
use crate::failure::superseded;
use crate::routing::migration::RecoveryReport;

impl EngineCore {
    /// Redrives an execution. With a `target`, it migrates in the same commit, or does neither. The report names only
    /// the units of workflows that `may_read` accepts.
    pub async fn redrive_as(
        &self,
        redrive: &Redrive,
        target: Option<&MigrationTarget>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<(RecoveryReport, Option<pb::MigrateExecutionResponse>)> {
        let (id, request) = (&redrive.execution_id, Request::redrive(redrive)?);
        let shard = self.shard(id)?;
        let migrate = match target {
            Some(to) => Some(self.migration_to(id, &to.version, to.drop_compensations, Some(redrive.clone())).await?),
            None => None,
        };
        let record = shard.run_record(id, None).await?;
        let mut report = self.redrive_report(redrive, &record, migrate.as_ref(), may_read).await?;
        let migrated = match migrate {
            Some(migrate) => Some(shard.migrate(id, migrate).await?),
            None => shard.request(id, request).await.map(|_| None)?,
        };
        if migrated.as_ref().is_none_or(|migrated| migrated.obstacles.is_empty())
            && let Err(error) = self.supersede_last_rerun(id, &record).await
        {
            report.warnings.push(format!("the last rerun of {id} could not be marked as superseded ({})", error.code));
        }
        Ok((report, migrated))
    }

    pub(super) async fn redrive_report(
        &self,
        redrive: &Redrive,
        record: &RunRecord,
        migrate: Option<&Migrate>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<RecoveryReport> {
        let (id, target) = (&redrive.execution_id, migrate.map(|migrate| migrate.definition.hash.clone()));
        let mut report = self.router()?.redrive_report(redrive, record, target, may_read).await;
        if let Some(next) = &record.successor {
            let chain = self.rerun_chain(id, record, id).await?;
            self.report_redriven(&chain, &mut report).await?;
            let RerunChain { owner, mut others, .. } = chain;
            let later = (owner != *id).then_some(Successor { execution_id: owner, owns_compensation: true, ..*next });
            if let Some(refusal) = superseded(id, later.as_ref().unwrap_or(next), false) {
                // An execution that is still running has handed no work to the owner.
                if self.show(id, None).await?.summary.finished_at_ms.is_some() {
                    return Err(refusal);
                }
                others.retain(|other| other != id);
                others.extend(later.map(|owner| owner.execution_id));
            }
            self.router()?.report_others(&mut report, &others, None, may_read).await;
            let next = &next.execution_id;
            report.warnings.insert(0, format!("{id} is superseded by {next}, whose work runs again"));
        }
        Ok(report)
    }

    /// Keeps a later batch from redriving the rerun of a redriven execution as well.
    async fn supersede_last_rerun(&self, id: &str, record: &RunRecord) -> Result<()> {
        let chain = self.rerun_chain(id, record, id).await?;
        // The link names the earliest redriven execution, from which all others can be reached.
        let is_later = |next: &Successor| next.is_redriven && chain.others.contains(&next.execution_id);
        if chain.last == id || chain.owner != id || !chain.next.as_ref().is_none_or(is_later) {
            return Ok(());
        }
        let link = Successor { execution_id: id.to_owned(), is_redriven: true, ..Successor::default() };
        self.set_successor(&chain.last, chain.next.as_ref(), Some(link), None).await
    }
}
