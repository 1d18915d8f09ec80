//! Commands on one execution: cancel, pause, resume, redrive and delete.

use axum::response::Response;
use orbit_actors::api::{ExecutionState, Redrive};
use orbit_actors::internal::{MigrationTarget, RecoveryReport};
use orbit_wire::api as pb;
use serde::Deserialize;
use workflow::internal::working::RedriveOptions;
use workflow::value::Payload;

use super::migrations;
use crate::access::audit::Change;
use crate::api::registry::Body::Optional;
use crate::api::registry::Content::{self, Json};
use crate::api::state::FullState;
use crate::api::{Registry, Service, state, validate};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::grpc;
use crate::http::json::Input;
use crate::http::{Call, Empty, response};
use crate::operation::{Payloads, Permission, Spec};

/// The audit action of a cancel with `force`.
pub(super) const FORCE_CANCEL: &str = "force-cancel";

const CANCEL: Spec = Spec {
    id: "cancel",
    summary: "Cancel an execution and run its compensations",
    http: "POST /v1/executions/{id}/cancel",
    grpc: &["/orbit.api.v1.OrbitService/CancelExecution"],
    permission: Permission::Needs(Right::Cancel),
    payloads: Payloads::Redacted,
    audit: Some("cancel"),
    errors: &[Code::NotFound, Code::ExecutionFinished],
};

const PAUSE: Spec = Spec {
    id: "pause",
    summary: "Pause an execution",
    http: "POST /v1/executions/{id}/pause",
    grpc: &["/orbit.api.v1.OrbitService/PauseExecution"],
    permission: Permission::Needs(Right::Pause),
    payloads: Payloads::Redacted,
    audit: Some("pause"),
    errors: &[Code::NotFound, Code::ExecutionFinished],
};

const RESUME: Spec = Spec {
    id: "resume",
    summary: "Resume a paused execution",
    http: "POST /v1/executions/{id}/resume",
    grpc: &["/orbit.api.v1.OrbitService/ResumeExecution"],
    permission: Permission::Needs(Right::Pause),
    payloads: Payloads::Redacted,
    audit: Some("resume"),
    errors: &[Code::NotFound],
};

const REDRIVE: Spec = Spec {
    id: "redrive",
    summary: "Redrive a failed execution or suspended units",
    http: "POST /v1/executions/{id}/redrive",
    grpc: &["/orbit.api.v1.OrbitService/RedriveExecution"],
    permission: Permission::Needs(Right::Redrive),
    payloads: Payloads::Redacted,
    audit: Some("redrive"),
    errors: &[
        Code::InvalidInput,
        Code::NotFound,
        Code::NotRedrivable,
        Code::WorkflowNotFound,
        Code::NotMigratable,
        Code::ClusterFormat,
    ],
};

const DELETE: Spec = Spec {
    id: "delete",
    summary: "Delete a finished execution with all its runs",
    http: "DELETE /v1/executions/{id}",
    grpc: &["/orbit.api.v1.OrbitService/DeleteExecution"],
    permission: Permission::Needs(Right::Delete),
    payloads: Payloads::Redacted,
    audit: Some("delete"),
    errors: &[Code::NotFound, Code::ExecutionRunning, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    let (id, state) = (&["id"], Json("State"));
    registry
        .add_http(&CANCEL, cancel_http)
        .parameters(id)
        .body(Optional("CancelBody"))
        .returns(&[200], state)
        .grpc(cancel_grpc);
    registry
        .add_http(&PAUSE, pause_http)
        .parameters(id)
        .body(Optional("NoBody"))
        .returns(&[200], state)
        .grpc(pause_grpc);
    registry
        .add_http(&RESUME, resume_http)
        .parameters(id)
        .body(Optional("NoBody"))
        .returns(&[200], state)
        .grpc(resume_grpc);
    registry
        .add_http(&REDRIVE, redrive_http)
        .parameters(id)
        .body(Optional("RedriveBody"))
        .returns(&[200], state)
        .grpc(redrive_grpc);
    registry
        .add_http(&DELETE, delete_http)
        .parameters(&["id", "with_children"])
        .returns(&[204], Content::None("Deleted"))
        .grpc(delete_grpc);
}

/// Runs a command if the caller may access the execution, and audits it.
pub(super) async fn audited<T>(
    service: &Service,
    change: Change,
    command: impl Future<Output = Result<T>>,
) -> Result<T> {
    let result = match service.check_execution(change.execution_id.as_deref().unwrap_or_default()).await {
        Ok(()) => command.await,
        Err(error) => Err(error),
    };
    service.access().audit(&change, result)
}

pub(crate) async fn cancel(service: &Service, id: &str, reason: &str, force: bool) -> Result<ExecutionState> {
    let change = Change::of_execution(&CANCEL, id);
    let change = if force { Change { action: FORCE_CANCEL, ..change } } else { change };
    let cancel = async {
        validate::text("reason", reason)?;
        Ok(service.redacted(service.engine().cancel(id, reason, force).await?))
    };
    audited(service, change, cancel).await
}

async fn cancel_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        reason: Option<String>,
        force: Option<bool>,
    }
    let (Empty {}, Body { reason, force }) = (call.query()?, call.json().await?);
    let (reason, force) = (reason.unwrap_or_default(), force.unwrap_or_default());
    state::response(&service, cancel(&service, call.path("id"), &reason, force).await?).await
}

async fn cancel_grpc(service: Service, request: pb::CancelExecutionRequest) -> Result<pb::ExecutionState> {
    state::message(&service, cancel(&service, &request.execution_id, &request.reason, request.force).await?).await
}

pub(crate) async fn pause(service: &Service, id: &str) -> Result<ExecutionState> {
    let pause = async { Ok(service.redacted(service.engine().pause(id).await?)) };
    audited(service, Change::of_execution(&PAUSE, id), pause).await
}

async fn pause_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Empty {}) = (call.query()?, call.json().await?);
    state::response(&service, pause(&service, call.path("id")).await?).await
}

async fn pause_grpc(service: Service, request: pb::PauseExecutionRequest) -> Result<pb::ExecutionState> {
    state::message(&service, pause(&service, &request.execution_id).await?).await
}

pub(crate) async fn resume(service: &Service, id: &str) -> Result<ExecutionState> {
    let resume = async { Ok(service.redacted(service.engine().resume(id).await?)) };
    audited(service, Change::of_execution(&RESUME, id), resume).await
}

async fn resume_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Empty {}) = (call.query()?, call.json().await?);
    state::response(&service, resume(&service, call.path("id")).await?).await
}

async fn resume_grpc(service: Service, request: pb::ResumeExecutionRequest) -> Result<pb::ExecutionState> {
    state::message(&service, resume(&service, &request.execution_id).await?).await
}

pub(crate) async fn redrive(service: &Service, request: Redrive) -> Result<ExecutionState> {
    Ok(redrive_on(service, request, None, RedriveOptions::default()).await?.0)
}

/// Redrives an execution, and migrates it in the same commit if there is a `target`.
async fn redrive_on(
    service: &Service,
    request: Redrive,
    target: Option<MigrationTarget>,
    options: RedriveOptions,
) -> Result<(ExecutionState, RecoveryReport)> {
    let (id, version) = (&request.execution_id, target.as_ref().map(|target| target.version.clone()));
    let (with_input, end_attempt) = (options.input.is_some(), options.end_attempt);
    let mut change = Change { version, with_input, end_attempt, ..Change::of_execution(&REDRIVE, id) };
    let redrive = async {
        target.iter().try_for_each(|_| service.access().require(Right::Migrate))?;
        options.input.iter().try_for_each(|input| check_correction(service, input))?;
        service.check_execution(id).await?;
        check_redrive(service, request.steps.as_deref(), request.output.as_ref())?;
        let may_read = |workflow: &str| service.access().allows(Right::Read) && service.sees(workflow);
        let (report, migrated) = service.engine().redrive_as(&request, target.as_ref(), options, &may_read).await?;
        if let Some(response) = migrated {
            change.version = Some(response.version.clone());
            migrations::unless_refused(response)?;
        }
        Ok(report)
    };
    let result: Result<_> = redrive.await;
    let report = service.access().audit(&change, result)?;
    Ok((service.redacted(service.engine().show(id, None).await?), report))
}

/// Delivers the dropped signal of an open item again if the request names one, and otherwise redrives.
async fn redrive_or_redeliver(
    service: &Service,
    request: Redrive,
    target: Option<MigrationTarget>,
    options: RedriveOptions,
    item: Option<String>,
) -> Result<FullState> {
    let Some(item) = item else {
        let (state, report) = redrive_on(service, request, target, options).await?;
        return FullState::new(service, state, report).await;
    };
    let Redrive { execution_id: id, steps, action, output } = &request;
    let RedriveOptions { input, change_compensations, end_attempt } = options;
    let redeliver = async {
        let is_retry = matches!(action.as_deref(), None | Some("retry")) && output.is_none();
        if !is_retry || steps.is_some() || target.is_some() || input.is_some() || change_compensations || end_attempt {
            return validate::refused("`item_id` cannot be combined with other fields");
        }
        validate::text("item_id", &item)?;
        Ok(service.engine().redeliver(id, &item).await?)
    };
    audited(service, Change { items: Some(item.clone()), ..Change::of_execution(&REDRIVE, id) }, redeliver).await?;
    FullState::new(service, service.redacted(service.engine().show(id, None).await?), RecoveryReport::default()).await
}

pub(super) fn check_correction(service: &Service, input: &Payload) -> Result<()> {
    service.access().require(Right::Correct)?;
    service.check_payload("input", input)
}

pub(super) fn check_redrive(service: &Service, steps: Option<&[String]>, output: Option<&Payload>) -> Result<()> {
    steps.map_or(Ok(()), validate::steps)?;
    if output.is_some_and(|output| !output.is_null()) && !service.access().sees_payloads() {
        return Err(service.access().forbidden("resolve a step with a value, which can send payloads elsewhere"));
    }
    output.map_or(Ok(()), |output| service.check_payload("output", output))
}

async fn redrive_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        steps: Option<Vec<String>>,
        action: Option<String>,
        // An explicit null is read as an absent field. This is harmless, because the default output is also null.
        output: Option<Input>,
        version: Option<String>,
        drop_compensations: Option<bool>,
        input: Option<Input>,
        change_compensations: Option<bool>,
        end_attempt: Option<bool>,
        item_id: Option<String>,
    }
    let (Empty {}, body): (_, Body) = (call.query()?, call.json().await?);
    let Body { steps, action, output, version, drop_compensations, input, change_compensations, end_attempt, .. } =
        body;
    let options = RedriveOptions {
        input: input.map(|Input(input)| input),
        change_compensations: change_compensations.unwrap_or_default(),
        end_attempt: end_attempt.unwrap_or_default(),
    };
    let target = migrations::redrive_target(version.as_deref(), drop_compensations.unwrap_or_default())?;
    let output = output.map(|Input(output)| output);
    let request = Redrive { execution_id: call.path("id").to_owned(), steps, action, output };
    response::ok(&redrive_or_redeliver(&service, request, target, options, body.item_id).await?)
}

async fn redrive_grpc(service: Service, request: pb::RedriveExecutionRequest) -> Result<pb::ExecutionState> {
    let target = migrations::redrive_target(request.version.as_deref(), request.drop_compensations)?;
    let item_id = request.item_id.clone();
    let convert = |request: pb::RedriveExecutionRequest| {
        let pb::RedriveExecutionRequest { change_compensations, end_attempt, .. } = request;
        let input = request.input.as_ref().map(|input| grpc::payload("input", input, "null")).transpose()?;
        let options = RedriveOptions { input: input.filter(|it| !it.is_null()), change_compensations, end_attempt };
        let redrive = Redrive {
            output: request.output.as_ref().map(|output| grpc::payload("output", output, "null")).transpose()?,
            execution_id: request.execution_id,
            steps: grpc::list(request.steps, request.has_steps),
            action: request.action,
        };
        Ok((redrive, options))
    };
    let (request, options) = grpc::within_budget(request, convert).await?;
    state::full_message(redrive_or_redeliver(&service, request, target, options, item_id).await?)
}

pub(crate) async fn delete(service: &Service, id: &str) -> Result<()> {
    audited(service, Change::of_execution(&DELETE, id), async { Ok(service.engine().delete(id).await?) }).await
}

async fn delete_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Query {
        #[serde(default)]
        with_children: bool,
    }
    let Query { with_children } = call.query()?;
    let request = pb::DeleteExecutionRequest { execution_id: call.path("id").to_owned(), with_children };
    delete_grpc(service, request).await.map(|_| response::empty())
}

async fn delete_grpc(service: Service, request: pb::DeleteExecutionRequest) -> Result<pb::DeleteExecutionResponse> {
    let id = &request.execution_id;
    if request.with_children {
        let family = async { Ok(service.engine().delete_with_children(id, &service.workflow_patterns()).await?) };
        audited(&service, Change { with_children: true, ..Change::of_execution(&DELETE, id) }, family).await?;
    } else {
        delete(&service, id).await?;
    }
    Ok(pb::DeleteExecutionResponse {})
}
