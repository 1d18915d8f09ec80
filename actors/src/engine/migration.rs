//! Migrates one execution, and previews commands. The caller validates the requests.

use bytes::Bytes;
use orbit_wire::api as pb;
use workflow::internal::working::RedriveOptions;
use workflow::value::Payload;

use super::EngineCore;
use super::redrive::refusal_of;
use crate::api::Redrive;
use crate::error::{Code, Error, Result};
use crate::execution::request::Migrate;
use crate::queries::migration::PreviewAction;
use crate::storage::annotations;

impl EngineCore {
    /// Migrates an execution. A refusal is a response with obstacles.
    pub async fn migrate(&self, request: &pb::MigrateExecutionRequest) -> Result<pb::MigrateExecutionResponse> {
        let id = &request.execution_id;
        let migrate = self.migration_to(id, &request.version, request.drop_compensations, None).await?;
        let migrate = Migrate {
            at_next_run: request.at() == "next_run",
            update_queued_tasks: request.update_queued_tasks,
            ..migrate
        };
        let shard = self.shard(id)?;
        let report = self.router()?.migration_report(id, &migrate).await;
        let mut response =
            if request.dry_run { shard.check_migration(id, &migrate).await } else { shard.migrate(id, migrate).await }?;
        if response.obstacles.is_empty() {
            let findings = report.warnings.into_iter().map(|message| pb::MigrationFinding { step: None, message });
            response.warnings.splice(..0, findings);
        }
        Ok(response)
    }

    pub(super) async fn migration_to(
        &self,
        id: &str,
        version: &str,
        drop_compensations: bool,
        redrive: Option<Redrive>,
    ) -> Result<Migrate> {
        let record = self.shard(id)?.run_record(id, None).await?;
        let definitions = &self.router()?.definitions;
        // The current version is a valid target even if it is withdrawn, so that a pending migration can be cancelled.
        let definition = match definitions.by_hash(&record.definition_hash)?.filter(|_| record.version == version) {
            Some(current) => current,
            None => definitions.resolve_target(&record.workflow, version).await?,
        };
        Ok(Migrate { drop_compensations, redrive, ..Migrate::to(definition) })
    }

    /// Says what a command would do. The inner error is the refusal of the migration before a redrive.
    pub async fn preview(
        &self,
        request: &pb::PreviewCommandRequest,
    ) -> Result<Result<pb::PreviewCommandResponse, pb::MigrateExecutionResponse>> {
        self.preview_as(request, &|_| true).await
    }

    /// Like [`Self::preview`]. The response names only the units of workflows that `may_read` accepts.
    pub async fn preview_as(
        &self,
        request: &pb::PreviewCommandRequest,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<Result<pb::PreviewCommandResponse, pb::MigrateExecutionResponse>> {
        let (id, shard) = (&request.execution_id, self.shard(&request.execution_id)?);
        let action = match request.action.as_str() {
            "cancel" => PreviewAction::Cancel { force: request.force() },
            "signal" => {
                let payload = payload(request.payload.as_ref())?.unwrap_or_else(|| Payload::stored("{}"));
                PreviewAction::Signal { name: request.signal().to_owned(), payload }
            }
            "redrive" => return self.preview_redrive(request, may_read).await,
            _ => return Err(Error::new(Code::InvalidRequest, "action must be cancel, redrive or signal")),
        };
        let mut preview = shard.preview(id, action).await?;
        if request.action == "cancel" && !request.force() && preview.effects.iter().any(|it| it.kind == "wait") {
            preview.effects.extend(self.router()?.held_children(id, may_read).await);
        }
        Ok(Ok(preview))
    }

    async fn preview_redrive(
        &self,
        request: &pb::PreviewCommandRequest,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<Result<pb::PreviewCommandResponse, pb::MigrateExecutionResponse>> {
        let (id, shard, redrive) = (&request.execution_id, self.shard(&request.execution_id)?, redrive_of(request)?);
        let options = RedriveOptions {
            input: payload(request.input.as_ref())?,
            change_compensations: request.change_compensations(),
            end_attempt: request.end_attempt(),
        };
        let target = request.version.as_deref().map(|version| (version, request.drop_compensations()));
        let migrate = self.extended_redrive(&redrive, target, options).await?;
        let mut outcome = match &migrate {
            None => Ok(shard.preview(id, PreviewAction::Redrive(redrive.clone())).await?),
            Some(migrate) => shard.preview_migration(id, migrate).await?,
        };
        outcome.as_ref().err().filter(|_| target.is_none()).map_or(Ok(()), refusal_of)?;
        if let Ok(preview) = &mut outcome {
            let record = shard.run_record(id, None).await?;
            let report = self.redrive_report(&redrive, &record, migrate.as_ref(), may_read).await?;
            preview.superseded_by = record.successor.map(|next| next.execution_id);
            let effect =
                |text| pb::Effect { kind: "warning".into(), step: None, count: 1, message: format!("warning: {text}") };
            preview.effects.extend(report.warnings.iter().map(effect));
            (preview.warnings, preview.repeats) = (report.warnings, report.repeats);
            preview.also_redriven = report.also_redriven;
            (preview.if_succeeds, preview.if_fails) = (report.if_succeeds, report.if_fails);
        }
        Ok(outcome)
    }

    /// The annotations of a run, oldest first.
    pub async fn annotations(&self, id: &str, run: u32) -> Result<Vec<pb::Annotation>> {
        Ok(annotations::public(&self.shard(id)?.run_record(id, Some(run)).await?))
    }
}

fn redrive_of(request: &pb::PreviewCommandRequest) -> Result<Redrive> {
    Ok(Redrive {
        execution_id: request.execution_id.clone(),
        steps: (!request.steps.is_empty()).then(|| request.steps.clone()),
        action: request.redrive_action.clone(),
        output: payload(request.output.as_ref())?,
    })
}

pub(super) fn payload(json: Option<&Bytes>) -> Result<Option<Payload>> {
    let parse = |json: &Bytes| {
        let parsed = std::str::from_utf8(json).ok().and_then(|text| Payload::parse(text).ok());
        parsed.ok_or_else(|| Error::new(Code::InvalidRequest, "a payload is not valid JSON"))
    };
    json.filter(|json| !json.is_empty()).map(parse).transpose()
}
