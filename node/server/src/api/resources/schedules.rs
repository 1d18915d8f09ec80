//! Schedules.

use bytes::Bytes;
use orbit_actors::internal::LiveOccurrences;
use orbit_wire::api as pb;

use super::executions::PAGE_SIZE;
use crate::access::audit::Change;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::grpc;
use crate::operation::{Payloads, Permission, Spec};

const CREATE: Spec = Spec {
    id: "createSchedule",
    summary: "Create a schedule",
    http: "POST /v1/schedules",
    grpc: &["/orbit.api.v1.OrbitService/CreateSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: Some("schedule-create"),
    errors: &[Code::InvalidInput, Code::WorkflowNotFound, Code::ScheduleConflict, Code::ClusterFormat],
};

const LIST: Spec = Spec {
    id: "listSchedules",
    summary: "List schedules, ordered by id",
    http: "GET /v1/schedules",
    grpc: &["/orbit.api.v1.OrbitService/ListSchedules"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[],
};

const GET: Spec = Spec {
    id: "getSchedule",
    summary: "Get a schedule, with its next times and recent occurrences",
    http: "GET /v1/schedules/{id}",
    grpc: &["/orbit.api.v1.OrbitService/GetSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::ScheduleNotFound],
};

const UPDATE: Spec = Spec {
    id: "updateSchedule",
    summary: "Change some settings of a schedule",
    http: "PATCH /v1/schedules/{id}",
    grpc: &["/orbit.api.v1.OrbitService/UpdateSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Needed,
    audit: Some("schedule-update"),
    errors: &[Code::InvalidInput, Code::WorkflowNotFound, Code::ScheduleNotFound, Code::ScheduleConflict],
};

const DELETE: Spec = Spec {
    id: "deleteSchedule",
    summary: "Delete a schedule",
    http: "DELETE /v1/schedules/{id}",
    grpc: &["/orbit.api.v1.OrbitService/DeleteSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::None,
    audit: Some("schedule-delete"),
    errors: &[Code::ScheduleNotFound],
};

const PAUSE: Spec = Spec {
    id: "pauseSchedule",
    summary: "Pause a schedule",
    http: "POST /v1/schedules/{id}/pause",
    grpc: &["/orbit.api.v1.OrbitService/PauseSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: Some("schedule-pause"),
    errors: &[Code::ScheduleNotFound],
};

const RESUME: Spec = Spec {
    id: "resumeSchedule",
    summary: "Resume a schedule",
    http: "POST /v1/schedules/{id}/resume",
    grpc: &["/orbit.api.v1.OrbitService/ResumeSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: Some("schedule-resume"),
    errors: &[Code::ScheduleNotFound],
};

const TRIGGER: Spec = Spec {
    id: "triggerSchedule",
    summary: "Start an execution of a schedule now",
    http: "POST /v1/schedules/{id}/trigger",
    grpc: &["/orbit.api.v1.OrbitService/TriggerSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: Some("schedule-trigger"),
    errors: &[Code::InvalidInput, Code::ScheduleNotFound],
};

const BACKFILL: Spec = Spec {
    id: "backfillSchedule",
    summary: "Run the occurrences of a past period",
    http: "POST /v1/schedules/{id}/backfill",
    grpc: &["/orbit.api.v1.OrbitService/BackfillSchedule"],
    permission: Permission::Needs(Right::Schedule),
    payloads: Payloads::Redacted,
    audit: Some("schedule-backfill"),
    errors: &[Code::InvalidInput, Code::ScheduleNotFound],
};

const PREVIEW: Spec = Spec {
    id: "previewSchedule",
    summary: "Get the next times of a cron expression or an interval",
    http: "POST /v1/schedules:preview",
    grpc: &["/orbit.api.v1.OrbitService/PreviewSchedule"],
    permission: Permission::Authenticated,
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add_creating(&CREATE, create, Some(|schedule: &pb::Schedule| schedule.change() == "created"));
    registry.add(&LIST, list);
    registry.add(&GET, get);
    registry.add(&UPDATE, |service, request| update(service, request, &UPDATE));
    registry.add(&DELETE, delete);
    registry.add(&PAUSE, |service, pb::PauseScheduleRequest { schedule_id }| {
        update(service, pb::UpdateScheduleRequest { schedule_id, paused: Some(true), ..Default::default() }, &PAUSE)
    });
    registry.add(&RESUME, |service, pb::ResumeScheduleRequest { schedule_id }| {
        update(service, pb::UpdateScheduleRequest { schedule_id, paused: Some(false), ..Default::default() }, &RESUME)
    });
    registry.add(&TRIGGER, trigger);
    registry.add(&BACKFILL, backfill);
    registry.add(&PREVIEW, preview);
}

async fn create(service: Service, request: pb::CreateScheduleRequest) -> Result<pb::Schedule> {
    let change = Change { workflow: Some(request.workflow.clone()), ..change(&CREATE, &request.schedule_id) };
    let created = async {
        check_names(Some(&request.workflow), request.version(), request.fairness_key())?;
        check_input(&service, request.input.clone()).await?;
        if request.replace && !service.access().sees_payloads() {
            return Err(service.access().forbidden("replace a schedule, which needs payloads"));
        }
        if let Err(refusal) = service.check_new_name(&request.schedule_id) {
            // An existing schedule of the caller may be replaced, whatever its id.
            service.engine().schedule(&request.schedule_id, &|name| service.sees(name)).await.map_err(|_| refusal)?;
        }
        service.engine().create_schedule(request, &|name| service.sees(name)).await.map_err(schedule_error)
    };
    let created = created.await;
    service.access().audit(&change, created)
}

async fn list(service: Service, request: pb::ListSchedulesRequest) -> Result<pb::ListSchedulesResponse> {
    let limit = PAGE_SIZE.count("limit", request.limit.map(u64::from))? as usize;
    request.cursor.iter().try_for_each(|cursor| validate::opaque("cursor", cursor))?;
    request.workflow.iter().try_for_each(|name| validate::name("workflow", name))?;
    let workflows = match request.workflow {
        Some(name) => Some(Vec::from_iter(service.sees(&name).then_some(name))),
        None => service.visible_workflows().await?,
    };
    Ok(service.engine().list_schedules(workflows.as_deref(), request.cursor.as_deref(), limit).await?)
}

async fn get(service: Service, request: pb::GetScheduleRequest) -> Result<pb::Schedule> {
    service.engine().schedule(&request.schedule_id, &|name| service.sees(name)).await.map_err(schedule_error)
}

async fn update(service: Service, request: pb::UpdateScheduleRequest, spec: &'static Spec) -> Result<pb::Schedule> {
    let change = Change { workflow: request.workflow.clone(), ..change(spec, &request.schedule_id) };
    let updated = async {
        check_names(request.workflow.as_deref(), request.version(), request.fairness_key())?;
        check_input(&service, request.input.clone()).await?;
        service.engine().update_schedule(request, &|name| service.sees(name)).await.map_err(schedule_error)
    };
    let updated = updated.await;
    service.access().audit(&change, updated)
}

async fn delete(service: Service, request: pb::DeleteScheduleRequest) -> Result<pb::DeleteScheduleResponse> {
    let deleted = service.engine().delete_schedule(&request.schedule_id, &|name| service.sees(name)).await;
    service.access().audit(&change(&DELETE, &request.schedule_id), deleted.map_err(schedule_error))?;
    Ok(pb::DeleteScheduleResponse {})
}

async fn trigger(service: Service, request: pb::TriggerScheduleRequest) -> Result<pb::TriggerScheduleResponse> {
    let started = service.engine().trigger_schedule(&request.schedule_id, &|name| service.sees(name)).await;
    let change = Change { execution_id: started.as_ref().ok().cloned(), ..change(&TRIGGER, &request.schedule_id) };
    Ok(pb::TriggerScheduleResponse { execution_id: service.access().audit(&change, started.map_err(schedule_error))? })
}

async fn backfill(service: Service, request: pb::BackfillScheduleRequest) -> Result<pb::BackfillScheduleResponse> {
    let period = validate::time_text("from", &request.from)?..validate::time_text("to", &request.to)?;
    let live = if request.keep_live() { LiveOccurrences::Keep } else { LiveOccurrences::BufferOne };
    let id = &request.schedule_id;
    let queued = service.engine().backfill_schedule_with(id, period, live, &|name| service.sees(name)).await;
    service.access().audit(&change(&BACKFILL, id), queued.map_err(schedule_error))
}

async fn preview(service: Service, request: pb::PreviewScheduleRequest) -> Result<pb::PreviewScheduleResponse> {
    let mut preview = service.engine().preview_schedule(&request)?;
    preview.warnings.extend(request.after_ms.and_then(|ms| workflow::internal::time_mistake("after_ms", ms)));
    Ok(preview)
}

/// An empty version or fairness key is valid, and stands for the default.
fn check_names(workflow: Option<&str>, version: &str, fairness_key: &str) -> Result<()> {
    let optional =
        [("version", version), ("fairness_key", fairness_key)].into_iter().filter(|(_, text)| !text.is_empty());
    optional.chain(workflow.map(|name| ("workflow", name))).try_for_each(|(field, text)| validate::name(field, text))
}

async fn check_input(service: &Service, input: Bytes) -> Result<()> {
    service.check_payload("input", &grpc::within_budget(input, |input| grpc::payload("input", &input, "{}")).await?)
}

fn change(spec: &'static Spec, id: &str) -> Change {
    Change { schedule_id: Some(id.to_owned()), ..Change::of(spec) }
}

/// Converts an engine error to an API error with a schedule-specific code. The engine cannot return such codes itself,
/// because its released `Code` enum cannot gain variants.
fn schedule_error(error: orbit_actors::error::Error) -> Error {
    let error = Error::from(error);
    match error.code {
        Code::NotFound => Error { code: Code::ScheduleNotFound, ..error },
        Code::DefinitionConflict => Error { code: Code::ScheduleConflict, ..error },
        _ => error,
    }
}
