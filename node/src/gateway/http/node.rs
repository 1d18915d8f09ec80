//! Handlers that describe this node: health, metrics and the OpenAPI document.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use serde::Serialize;

use super::call::Call;
use super::openapi;
use super::query::Nothing;
use super::response::{json, raw};
use crate::gateway::Service;
use crate::gateway::counters::METRICS_MEDIA_TYPE;
use crate::gateway::service::Health;

#[derive(Serialize)]
struct HealthResponse {
    #[serde(flatten)]
    health: Health,
    /// The groups without a quorum and the nodes that they lack, while this node serves the others.
    #[serde(skip_serializing_if = "Option::is_none")]
    degraded: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unavailable_shards: Vec<u16>,
}

pub(super) fn health<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let health = service.health();
    let status = if health.is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let outage = service.engine().outage();
    let degraded = outage.as_ref().filter(|_| health.is_ok()).map(ToString::to_string);
    let unavailable_shards = outage.map(|outage| outage.shards).unwrap_or_default();
    json(status, &HealthResponse { health, degraded, unavailable_shards })
}

pub(super) async fn metrics<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    Ok(raw(StatusCode::OK, METRICS_MEDIA_TYPE, service.scrape().await?))
}

pub(super) fn openapi(call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let document = openapi::document();
    let document = document.map_err(|error| Error::new(Code::Internal, format!("the document: {error}")))?;
    json(StatusCode::OK, &document)
}
