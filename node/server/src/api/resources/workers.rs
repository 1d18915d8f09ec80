//! Worker sessions. Requests of workers may have unknown fields, because a worker can be newer than the node.

use axum::http::HeaderValue;
use axum::response::Response;
use orbit_actors::api::{Alive, Register, Registered, TaskVersion};
use orbit_actors::engine::Connection;
use orbit_actors::internal::decode_register;
use orbit_wire::{api, worker as pb};
use serde::Deserialize;
use serde_json::json;

use crate::access::audit::Change;
use crate::api::registry::Body::Required;
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::http::{Call, Empty, Number, response};
use crate::operation::{Payloads, Permission, Spec};
use crate::protocol::WARNING_HEADER;

const DISK_FULL: &str = "DISK_FULL: some or all shards dispatch no tasks and accept no results, because the disks of \
                         most replicas are nearly full; free up space";

const LIST: Spec = Spec {
    id: "workers",
    summary: "List workers recently seen by this node",
    http: "GET /v1/workers",
    grpc: &["/orbit.api.v1.OrbitService/ListWorkers"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const DRAIN: Spec = Spec {
    id: "drainWorker",
    summary: "Stop or resume the dispatch of new tasks to a worker",
    http: "POST /v1/workers/drain",
    grpc: &["/orbit.api.v1.OrbitService/DrainWorker"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("worker-drain"),
    errors: &[Code::ClusterFormat],
};

const REGISTER: Spec = Spec {
    id: "register",
    summary: "Register a worker, or resume its session",
    http: "POST /v1/workers/register",
    grpc: &["/orbit.worker.v1.WorkerService/Register"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::ReservedTask],
};

const HEARTBEAT: Spec = Spec {
    id: "heartbeat",
    summary: "Send a worker heartbeat with the tokens it holds",
    http: "POST /v1/workers/heartbeat",
    grpc: &["/orbit.worker.v1.WorkerService/Heartbeat"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::UnknownSession],
};

const UNREGISTER: Spec = Spec {
    id: "unregister",
    summary: "End a session",
    http: "POST /v1/workers/unregister",
    grpc: &["/orbit.worker.v1.WorkerService/Unregister"],
    permission: Permission::Needs(Right::Work),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add_http(&LIST, list_http).returns(&[200], Json("Workers")).grpc(list_grpc);
    registry.add(&DRAIN, drain);
    registry
        .add_http(&REGISTER, open_http)
        .body(Required("RegisterRequest"))
        .returns(&[200], Json("RegisterResponse"))
        .grpc(open_grpc);
    registry
        .add_http(&HEARTBEAT, heartbeat_http)
        .body(Required("HeartbeatRequest"))
        .returns(&[200], Json("HeartbeatResponse"))
        .grpc(heartbeat_grpc);
    registry
        .add_http(&UNREGISTER, close_http)
        .body(Required("UnregisterRequest"))
        .returns(&[200], Json("UnregisterResponse"))
        .grpc(close_grpc);
}

/// A warning for workers to log, if the node may currently be unable to dispatch ready tasks.
pub(crate) fn warning(service: &Service) -> Option<&'static str> {
    service.engine().has_read_only_shards().then_some(DISK_FULL)
}

pub(super) fn with_warning(service: &Service, mut response: Response) -> Response {
    if let Some(warning) = warning(service) {
        response.headers_mut().insert(WARNING_HEADER, HeaderValue::from_static(warning));
    }
    response
}

async fn list_http(service: Service, call: Call) -> Result<Response> {
    let Empty {} = call.query()?;
    let contract =
        |it: api::WorkerContract| json!({"task_name": it.task_name, "contract_version": it.contract_version});
    let entry = |worker: api::WorkerSummary| {
        let mut entry = json!({
            "worker_id": worker.worker_id, "runtime": worker.runtime,
            "contracts": Vec::from_iter(worker.contracts.into_iter().map(contract)),
            "online": worker.online, "sessions": worker.sessions, "in_flight": worker.in_flight,
            "last_seen_ms": worker.last_seen_ms, "recent_results": worker.recent_results,
            "recent_failures": worker.recent_failures, "drained": worker.drained,
        });
        worker.sdk.into_iter().for_each(|sdk| entry["sdk"] = sdk.into());
        worker.slots.into_iter().for_each(|slots| entry["slots"] = slots.into());
        entry
    };
    response::ok(&json!({"workers": Vec::from_iter(service.engine().worker_reports().await?.into_iter().map(entry))}))
}

async fn list_grpc(service: Service, _: api::ListWorkersRequest) -> Result<api::ListWorkersResponse> {
    Ok(api::ListWorkersResponse { workers: service.engine().worker_reports().await? })
}

async fn drain(service: Service, request: api::DrainWorkerRequest) -> Result<api::DrainWorkerResponse> {
    let drain = async {
        validate::name("worker_id", &request.worker_id)?;
        service.engine().drain_worker(&request).await.map_err(Error::from)
    };
    let change = Change { worker: Some(request.worker_id.clone()), undo: request.undo, ..Change::of(&DRAIN) };
    service.access().audit(&change, drain.await)
}

/// Opens or resumes the session of a polling worker.
pub(crate) async fn open(service: &Service, request: Register) -> Result<Registered> {
    validate::register(&request)?;
    Ok(service.engine().register(service.scoped_registration(request)?).await?)
}

/// Opens or resumes the session of a streaming worker.
pub(crate) async fn connect(service: &Service, request: Register) -> Result<Connection> {
    validate::register(&request)?;
    Ok(service.engine().connect(service.scoped_registration(request)?).await?)
}

async fn open_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Contract {
        task_name: String,
        contract_version: String,
    }
    #[derive(Deserialize)]
    struct Body {
        worker_id: String,
        runtime: String,
        sdk: Option<String>,
        contracts: Option<Vec<Contract>>,
        slots: Option<Number>,
        tokens: Option<Vec<String>>,
        worker_session_id: Option<String>,
    }
    let Empty {} = call.query()?;
    let body: Body = call.json().await?;
    let contract = |Contract { task_name, contract_version }| TaskVersion { task_name, contract_version };
    let request = Register {
        worker_id: body.worker_id,
        runtime: body.runtime,
        sdk: body.sdk,
        contracts: body.contracts.into_iter().flatten().map(contract).collect(),
        slots: body.slots.map(Number::small),
        tokens: body.tokens.unwrap_or_default(),
        worker_session_id: body.worker_session_id,
    };
    let mut body = json!(open(&service, request).await?);
    body["max_message_bytes"] = service.limits().request_bytes_max.into();
    body["max_payload_bytes"] = service.limits().payload_bytes_max.into();
    response::ok(&body)
}

async fn open_grpc(service: Service, request: pb::RegisterRequest) -> Result<pb::RegisterResponse> {
    Ok(welcome(&service, open(&service, decode_register(request)).await?))
}

pub(crate) fn welcome(service: &Service, session: Registered) -> pb::RegisterResponse {
    pb::RegisterResponse {
        accepted: session.accepted,
        worker_session_id: session.worker_session_id,
        heartbeat_interval_ms: session.heartbeat_interval_ms,
        session_timeout_ms: session.session_timeout_ms,
        warnings: session.warnings,
        max_message_bytes: service.limits().request_bytes_max as u64,
        max_payload_bytes: service.limits().payload_bytes_max as u64,
    }
}

pub(crate) async fn heartbeat(service: &Service, session: &str, tokens: Option<&[String]>) -> Result<Alive> {
    validate::opaque("worker_session_id", session)?;
    validate::tokens(tokens.unwrap_or_default())?;
    service.check_session(session)?;
    Ok(service.engine().heartbeat(session, tokens).await?)
}

async fn heartbeat_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        worker_session_id: String,
        tokens: Option<Vec<String>>,
    }
    let (Empty {}, Body { worker_session_id, tokens }) = (call.query()?, call.json_now()?);
    let alive = heartbeat(&service, &worker_session_id, tokens.as_deref()).await?;
    Ok(with_warning(&service, response::ok(&alive)?))
}

async fn heartbeat_grpc(service: Service, request: pb::HeartbeatRequest) -> Result<pb::HeartbeatResponse> {
    let tokens = request.tokens.as_ref().map(|list| list.tokens.as_slice());
    let Alive { accepted, cancel } = heartbeat(&service, &request.worker_session_id, tokens).await?;
    Ok(pb::HeartbeatResponse { accepted, cancel, warning: warning(&service).map(str::to_owned) })
}

pub(crate) async fn close(service: &Service, session: &str) -> Result<()> {
    validate::opaque("worker_session_id", session)?;
    match service.check_session(session) {
        Ok(()) => Ok(service.engine().unregister(session).await?),
        // Treat an unknown session as already closed.
        Err(Error { code: Code::UnknownSession, .. }) => Ok(()),
        Err(error) => Err(error),
    }
}

async fn close_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    struct Body {
        worker_session_id: String,
    }
    let (Empty {}, Body { worker_session_id }) = (call.query()?, call.json().await?);
    close(&service, &worker_session_id).await?;
    response::ok(&json!({"accepted": true}))
}

async fn close_grpc(service: Service, request: pb::UnregisterRequest) -> Result<pb::UnregisterResponse> {
    close(&service, &request.worker_session_id).await.map(|()| pb::UnregisterResponse { accepted: true })
}
