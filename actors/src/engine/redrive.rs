//! Redrives one execution, and reports the work that this repeats.

use orbit_wire::api as pb;
use orbit_wire::engine::{RunRecord, Successor};
use workflow::internal::working::RedriveOptions;

use super::EngineCore;
use super::batches::MigrationTarget;
use super::rerun_chain::RerunChain;
use crate::api::Redrive;
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::execution::request::Migrate;
use crate::failure::superseded;
use crate::format;
use crate::queries::migration::RecoveryReport;

impl EngineCore {
    /// Redrives an execution. With a `target`, it migrates in the same commit, or does neither. The report names only
    /// the units of workflows that `may_read` accepts.
    pub async fn redrive_as(
        &self,
        redrive: &Redrive,
        target: Option<&MigrationTarget>,
        options: RedriveOptions,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<(RecoveryReport, Option<pb::MigrateExecutionResponse>)> {
        let (id, request) = (&redrive.execution_id, Request::redrive(redrive)?);
        let shard = self.shard(id)?;
        let target = target.map(|to| (&*to.version, to.drop_compensations));
        let migrate = self.extended_redrive(redrive, target, options).await?;
        let record = shard.run_record(id, None).await?;
        let mut report = self.redrive_report(redrive, &record, migrate.as_ref(), may_read).await?;
        let migrated = match migrate {
            Some(migrate) if migrate.keeps_version => refusal_of(&shard.migrate(id, migrate).await?).map(|()| None)?,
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

    /// The request for a redrive that has options or a target: a version, and whether it may drop compensations.
    pub(super) async fn extended_redrive(
        &self,
        redrive: &Redrive,
        target: Option<(&str, bool)>,
        options: RedriveOptions,
    ) -> Result<Option<Migrate>> {
        let (id, shard) = (&redrive.execution_id, self.shard(&redrive.execution_id)?);
        if options.end_attempt && redrive.steps.is_none() {
            return Err(Error::new(Code::InvalidRequest, "`end_attempt` needs `steps`"));
        }
        self.check_options(id, &options)?;
        let (version, drop_compensations) = match target {
            Some((version, drop_compensations)) => (version.to_owned(), drop_compensations),
            None if options.is_empty() => return Ok(None),
            None => (shard.run_record(id, None).await?.version, false),
        };
        let migrate = self.migration_to(id, &version, drop_compensations, Some(redrive.clone())).await?;
        Ok(Some(Migrate { options, keeps_version: target.is_none(), ..migrate }))
    }

    pub(super) fn check_options(&self, id: &str, options: &RedriveOptions) -> Result<()> {
        if options.change_compensations && options.input.is_none() {
            return Err(Error::new(Code::InvalidRequest, "`change_compensations` needs `input`"));
        }
        if options.is_empty() { Ok(()) } else { self.shard(id)?.require_format(format::CORRECTIONS) }
    }

    pub(super) async fn redrive_report(
        &self,
        redrive: &Redrive,
        record: &RunRecord,
        migrate: Option<&Migrate>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<RecoveryReport> {
        let id = &redrive.execution_id;
        let mut report = self.router()?.redrive_report(redrive, record, migrate, may_read).await;
        let child = report.repeats.iter().map(|work| &work.execution_id).find(|other| *other != id);
        if let Some(child) = child.filter(|_| migrate.is_some_and(|migrate| migrate.options.input.is_some())) {
            let message = format!(
                "child {child} would start again and repeat its work, or lose its item; keep its input and item, or \
                 rerun that child with its corrected input and resolve its step here, or the block with `retry` \
                 around that"
            );
            return Err(Error::new(Code::NotRedrivable, message));
        }
        if let Some(next) = &record.successor {
            let chain = self.rerun_chain(id, record, id).await?;
            self.report_redriven(&chain, &mut report).await?;
            let RerunChain { owner, mut others, .. } = chain;
            let later =
                (owner != *id).then_some(Successor { execution_id: owner, owns_compensation: true, ..next.clone() });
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

/// Turns the obstacles of a redrive that keeps its version into an error.
pub(super) fn refusal_of(response: &pb::MigrateExecutionResponse) -> Result<()> {
    response.obstacles.first().map_or(Ok(()), |first| Err(Error::new(Code::NotRedrivable, first.message.clone())))
}
