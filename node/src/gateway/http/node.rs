//! Handlers that describe this node: health, metrics and the OpenAPI document.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;

use super::call::Call;
use super::openapi;
use super::query::Nothing;
use super::response::{json, raw};
use crate::gateway::Service;
use crate::gateway::counters::METRICS_MEDIA_TYPE;

pub(super) fn health<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let health = service.health();
    json(if health.is_ok() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, &health)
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
