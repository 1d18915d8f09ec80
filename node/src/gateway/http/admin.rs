//! The consistency check and the log level.

use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::error::Result;
use orbit_raft::Environment;
use serde::Deserialize;

use super::call::{Call, read_json};
use super::number::Number;
use super::query::Nothing;
use super::response::{error_response, json};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CheckBody {
    #[serde(default)]
    shard: Option<Number>,
}

pub(super) async fn check<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: CheckBody = call.json().await?;
    json(StatusCode::OK, &service.check(CALLER, body.shard.map(Number::small)).await?)
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LogLevelBody {
    level: Option<String>,
}

pub(super) async fn log_level<E: Environment>(State(service): State<Service<E>>, request: Request) -> Response {
    let service = service.for_request(request.extensions());
    let level = read_json(request).await.and_then(|LogLevelBody { level }| service?.log_level(level.as_deref()));
    let response = level.and_then(|level| json(StatusCode::OK, &serde_json::json!({ "level": level })));
    response.unwrap_or_else(|error| error_response(&error))
}
