//! Operations on the node that serves the request: its health, metrics, API description, log level and shutdown.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::internal::TimeWarning;
use orbit_wire::api as pb;
use serde::Serialize;

use crate::access::audit::Change;
use crate::api::registry::Body::Optional;
use crate::api::registry::Content::{Json, Text};
use crate::api::{Registry, Service, openapi};
use crate::auth::Right;
use crate::error::Result;
use crate::health::{Health, is_remote};
use crate::http::{Call, Empty, response};
use crate::operation::{Payloads, Permission, Spec};
use crate::telemetry::counters::METRICS_MEDIA_TYPE;
use crate::{grpc, log};

const HEALTH: Spec = Spec {
    id: "health",
    summary: "Get the node's health",
    http: "GET /v1/health",
    grpc: &["/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"],
    permission: Permission::Public,
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const METRICS: Spec = Spec {
    id: "metrics",
    summary: "Get Prometheus metrics",
    http: "GET /v1/metrics",
    grpc: &["/orbit.api.v1.OrbitService/GetMetrics"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const DESCRIBE: Spec = Spec {
    id: "openApi",
    summary: "Get this OpenAPI document",
    http: "GET /v1/openapi.json",
    grpc: &[
        "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
    ],
    permission: Permission::Authenticated,
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const DRAIN: Spec = Spec {
    id: "drain",
    summary: "Transfer leadership, finish in-flight work and shut down",
    http: "POST /v1/cluster/drain",
    grpc: &["/orbit.api.v1.OrbitService/DrainNode"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("drain"),
    errors: &[],
};

const SET_LOG_LEVEL: Spec = Spec {
    id: "setLogLevel",
    summary: "Change or get the node's log level",
    http: "POST /v1/admin/log-level",
    grpc: &["/orbit.api.v1.OrbitService/SetLogLevel"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("log-level"),
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    let health = |service: Service, request| service.node().grpc_health.clone().serve(request);
    let reflection = |_, request| grpc::reflection(request);
    registry
        .add_http(&HEALTH, health_http)
        .returns(&[200, 503], Json("Health"))
        .grpc_service(health)
        .grpc_service(health);
    registry.add_http(&METRICS, metrics_http).returns(&[200], Text).grpc(metrics_grpc);
    registry
        .add_http(&DESCRIBE, describe_http)
        .returns(&[200], Json("Document"))
        .grpc_service(reflection)
        .grpc_service(reflection);
    registry.add_http(&DRAIN, drain_http).body(Optional("NoBody")).returns(&[202], Json("NoBody")).grpc(drain_grpc);
    registry.add(&SET_LOG_LEVEL, set_log_level);
}

async fn health_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Serialize)]
    struct Body {
        #[serde(flatten)]
        health: Health,
        /// A description of the Raft groups that lack a quorum, and of their missing nodes. Set only while this node
        /// still serves the other groups.
        #[serde(skip_serializing_if = "Option::is_none")]
        degraded: Option<String>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        unavailable_shards: Vec<u16>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        remote_shards: Vec<u16>,
        #[serde(skip_serializing_if = "Vec::is_empty")]
        broken_links: Vec<u64>,
        #[serde(skip_serializing_if = "Option::is_none")]
        time_warning: Option<TimeWarning>,
    }
    let Empty {} = call.query()?;
    let (mut health, mut remote_shards) = (service.health(), Vec::new());
    // Report the role `follower` for shards without a local replica. Released clients expect an entry for every shard,
    // and reject a role that they do not know.
    for shard in health.shards.iter_mut().filter(|shard| is_remote(shard)) {
        shard.role = "follower";
        remote_shards.push(shard.id);
    }
    let status = if health.is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let outage = service.engine().outage();
    let degraded = outage.as_ref().filter(|_| health.is_ok()).map(ToString::to_string);
    let unavailable_shards = outage.map(|outage| outage.shards).unwrap_or_default();
    let time_warning = service.engine().time_warning();
    let broken_links = service.engine().broken_links().into_iter().collect();
    response::json(status, &Body { health, degraded, unavailable_shards, remote_shards, broken_links, time_warning })
}

async fn metrics_http(service: Service, call: Call) -> Result<Response> {
    let Empty {} = call.query()?;
    Ok(response::raw(StatusCode::OK, METRICS_MEDIA_TYPE, service.scrape().await?))
}

async fn metrics_grpc(service: Service, _: pb::GetMetricsRequest) -> Result<pb::GetMetricsResponse> {
    Ok(pb::GetMetricsResponse { text: service.scrape().await? })
}

async fn describe_http(_: Service, call: Call) -> Result<Response> {
    let Empty {} = call.query()?;
    response::ok(&openapi::document(super::all().shapes())?)
}

pub(crate) fn drain(service: &Service) {
    service.access().record(&Change::of_node(&DRAIN, service.node().name.as_str()), None);
    service.node().drain.send_replace(true);
}

async fn drain_http(service: Service, call: Call) -> Result<Response> {
    let (Empty {}, Empty {}) = (call.query()?, call.json().await?);
    drain(&service);
    response::json(StatusCode::ACCEPTED, &serde_json::json!({}))
}

async fn drain_grpc(service: Service, _: pb::DrainNodeRequest) -> Result<pb::DrainNodeResponse> {
    drain(&service);
    Ok(pb::DrainNodeResponse {})
}

async fn set_log_level(service: Service, request: pb::SetLogLevelRequest) -> Result<pb::SetLogLevelResponse> {
    let result = log::level(request.level.as_deref()).map(|level| pb::SetLogLevelResponse { level });
    if request.level.is_none() {
        service.access().skip_audit();
        return result;
    }
    service.access().audit(&Change { log_level: request.level, ..Change::of(&SET_LOG_LEVEL) }, result)
}
