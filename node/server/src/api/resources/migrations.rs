//! Migrates one execution, or checks which of many can be migrated. Migrating many is a [batch](super::batches).

use orbit_actors::internal::{MigrationTarget, describe_refused_migration};
use orbit_wire::api as pb;
use serde_json::json;

use super::batches::validate_ids;
use crate::access::audit::Change;
use crate::api::{Registry, Service, filter, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::grpc;
use crate::http::transcode;
use crate::operation::{Payloads, Permission, Spec};

const MIGRATE: Spec = Spec {
    id: "migrateExecution",
    summary: "Move an execution to another version of its workflow",
    http: "POST /v1/executions/{id}/migrate",
    grpc: &["/orbit.api.v1.OrbitService/MigrateExecution"],
    permission: Permission::Needs(Right::Migrate),
    payloads: Payloads::Needed,
    audit: Some("migrate"),
    errors: &[Code::NotFound, Code::WorkflowNotFound, Code::NotMigratable, Code::ClusterFormat],
};

/// Like a batch, a check also needs the `list` right, because the response counts and names executions.
const CHECK: Spec = Spec {
    id: "checkMigration",
    summary: "Report which of many executions could be migrated",
    http: "POST /v1/migrations/check",
    grpc: &["/orbit.api.v1.OrbitService/CheckMigration"],
    permission: Permission::Needs(Right::Migrate),
    payloads: Payloads::Needed,
    audit: Some("migration-check"),
    errors: &[Code::InvalidExecutionId, Code::WorkflowNotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&MIGRATE, migrate);
    registry.add(&CHECK, check);
}

/// Validates the fields that describe a migration.
pub(super) fn target(
    version: &str,
    at: Option<&str>,
    drop_compensations: bool,
    update_queued_tasks: bool,
) -> Result<MigrationTarget> {
    validate::name("version", version)?;
    let at_next_run = match at {
        None | Some("now") => false,
        Some("next_run") if update_queued_tasks => {
            return validate::refused("`update_queued_tasks` applies only to a migration in place");
        }
        Some("next_run") => true,
        Some(_) => return validate::refused("`at` must be `now` or `next_run`"),
    };
    Ok(MigrationTarget { version: version.to_owned(), at_next_run, drop_compensations, update_queued_tasks })
}

/// Validates the optional migration before a redrive.
pub(super) fn redrive_target(version: Option<&str>, drop_compensations: bool) -> Result<Option<MigrationTarget>> {
    if version.is_none() && drop_compensations {
        return validate::refused("`drop_compensations` applies only to a migration; add `version`, or remove it");
    }
    version.map(|version| target(version, None, drop_compensations, false)).transpose()
}

pub(super) fn unless_refused(response: pb::MigrateExecutionResponse) -> Result<pb::MigrateExecutionResponse> {
    if response.outcome == "refused" { Err(not_migratable(&response)) } else { Ok(response) }
}

pub(super) fn not_migratable(refused: &pb::MigrateExecutionResponse) -> Error {
    let obstacles = transcode::serialize_list(&refused.obstacles, serde_json::value::Serializer).ok();
    let details = obstacles.map(|obstacles| Box::new(json!({"obstacles": obstacles})));
    Error { code: Code::NotMigratable, message: describe_refused_migration(refused), details }
}

async fn migrate(service: Service, request: pb::MigrateExecutionRequest) -> Result<pb::MigrateExecutionResponse> {
    let (id, version) = (&request.execution_id, Some(request.version.clone()));
    let mut change = Change { version, dry_run: request.dry_run, ..Change::of_execution(&MIGRATE, id) };
    let migrate = async {
        service.check_execution(id).await?;
        target(&request.version, request.at.as_deref(), request.drop_compensations, request.update_queued_tasks)?;
        let response = service.engine().migrate(&request);
        let response =
            if request.dry_run { service.access().while_connected(response).await? } else { response.await? };
        change.version = Some(response.version.clone());
        if request.dry_run { Ok(response) } else { unless_refused(response) }
    };
    let result = migrate.await;
    service.access().audit(&change, result)
}

async fn check(service: Service, request: pb::CheckMigrationRequest) -> Result<pb::CheckMigrationResponse> {
    let workflow = request.filter.as_ref().and_then(|filter| filter.workflow.clone());
    let change = Change { workflow, version: Some(request.version.clone()), ..Change::of(&CHECK) };
    service.access().audit(&change, check_page(&service, request).await)
}

async fn check_page(service: &Service, request: pb::CheckMigrationRequest) -> Result<pb::CheckMigrationResponse> {
    service.access().require(Right::List)?;
    let target =
        target(&request.version, request.at.as_deref(), request.drop_compensations, request.update_queued_tasks)?;
    let mut query = filter::from_message(request.filter.unwrap_or_default(), &[])?;
    query.filter.cursor = request.cursor;
    validate::filter(&query.filter)?;
    query.filter.workflow.iter().try_for_each(|name| service.check_workflow(name))?;
    let ids = grpc::list(request.execution_ids, request.has_execution_ids);
    let ids = ids.as_deref();
    if let Some(ids) = ids {
        validate_ids(ids)?;
        service.check_batch_ids(ids).await?;
    }
    let query = service.scoped_query(query).await?;
    service.access().while_connected(service.engine().check_migration(query, ids, &target)).await
}
