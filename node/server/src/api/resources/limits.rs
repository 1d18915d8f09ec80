//! Concurrency and rate limits.

use orbit_actors::internal::LimitEditor;
use orbit_wire::api as pb;

use crate::access::audit::Change;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};

const SET: Spec = Spec {
    id: "setLimit",
    summary: "Create a concurrency or rate limit, or replace its settings",
    http: "PUT /v1/limits/{name}",
    grpc: &["/orbit.api.v1.OrbitService/SetLimit"],
    permission: Permission::Needs(Right::Limit),
    payloads: Payloads::None,
    audit: Some("limit-set"),
    errors: &[Code::LimitConflict, Code::ClusterFormat],
};

const LIST: Spec = Spec {
    id: "listLimits",
    summary: "List limits with their use, ordered by name",
    http: "GET /v1/limits",
    grpc: &["/orbit.api.v1.OrbitService/ListLimits"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[],
};

const GET: Spec = Spec {
    id: "getLimit",
    summary: "Get a limit with its busiest keys, their holders and their waiters",
    http: "GET /v1/limits/{name}",
    grpc: &["/orbit.api.v1.OrbitService/GetLimit"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::LimitNotFound],
};

const DELETE: Spec = Spec {
    id: "deleteLimit",
    summary: "Delete a limit, and let its waiters continue",
    http: "DELETE /v1/limits/{name}",
    grpc: &["/orbit.api.v1.OrbitService/DeleteLimit"],
    permission: Permission::Needs(Right::Limit),
    payloads: Payloads::None,
    audit: Some("limit-delete"),
    errors: &[Code::LimitNotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&SET, set);
    registry.add(&LIST, list);
    registry.add(&GET, get);
    registry.add(&DELETE, delete);
}

async fn set(service: Service, request: pb::SetLimitRequest) -> Result<pb::SetLimitResponse> {
    if let Err(refusal) = service.check_new_name(&request.name) {
        // An existing limit of the caller may be changed, whatever its name.
        get(service.clone(), pb::GetLimitRequest { name: request.name.clone(), key: None })
            .await
            .map_err(|_| refusal)?;
    }
    let result =
        service.engine().set_limit_in(&request, &|workflow| service.sees_limits_of(workflow), editor(&service)).await;
    let pb::LimitSettings { task, workflow, concurrency, rate, within, locked, .. } =
        request.settings.unwrap_or_default();
    let locked = locked.filter(|locked| *locked).or(matches!(result, Ok((_, true))).then_some(false));
    let (limit, dry_run) = (Some(request.name), request.dry_run);
    let change = Change { limit, task, workflow, concurrency, rate, within, locked, dry_run, ..Change::of(&SET) };
    service.access().audit(&change, result.map(|(response, _)| response).map_err(limit_error))
}

async fn list(service: Service, _: pb::ListLimitsRequest) -> Result<pb::ListLimitsResponse> {
    Ok(service.engine().limits_in(&|workflow| service.sees_limits_of(workflow)).await?)
}

async fn get(service: Service, request: pb::GetLimitRequest) -> Result<pb::GetLimitResponse> {
    let found = service.engine().limit_in(&request, &|workflow| service.sees_limits_of(workflow)).await;
    let mut response = found.map_err(limit_error)?;
    if !service.access().allows(Right::List) {
        // Return only the requested key. Keys are derived from the ids and inputs of executions, so listing them needs
        // the `list` right.
        response.keys.retain(|key| key.key == request.key());
    }
    response.keys.iter_mut().for_each(|key| service.redact_permits(key));
    Ok(response)
}

async fn delete(service: Service, request: pb::DeleteLimitRequest) -> Result<pb::DeleteLimitResponse> {
    let deleted = service
        .engine()
        .delete_limit_in(&request.name, &|workflow| service.sees_limits_of(workflow), editor(&service))
        .await;
    let change = Change { limit: Some(request.name.clone()), ..Change::of(&DELETE) };
    service.access().audit(&change, deleted.map_err(limit_error))?;
    Ok(pb::DeleteLimitResponse { name: request.name })
}

fn editor(service: &Service) -> LimitEditor {
    if service.access().allows(Right::Administer) { LimitEditor::Admin } else { LimitEditor::Client }
}

/// Converts an engine error to an API error with a limit-specific code. The engine cannot return such codes itself,
/// because its released `Code` enum cannot gain variants.
fn limit_error(error: orbit_actors::error::Error) -> Error {
    let error = Error::from(error);
    match error.code {
        Code::NotFound => Error { code: Code::LimitNotFound, ..error },
        Code::DefinitionConflict => Error { code: Code::LimitConflict, ..error },
        _ => error,
    }
}
