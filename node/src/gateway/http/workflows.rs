//! Handlers that register and read workflows.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::error::Result;
use orbit_raft::Environment;
use serde_json::json;

use super::call::Call;
use super::query::{Form, Nothing};
use super::response::{json, raw};
use crate::gateway::Service;
use crate::gateway::caller::CALLER;

pub(super) async fn deploy<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let is_list = call.query::<Form>()?.is_list()?;
    let (source, format) = call.source()?;
    let registered = service.deploy(CALLER, &source, format).await?;
    let new = registered.iter().any(|workflow| workflow.created);
    let status = if new { StatusCode::CREATED } else { StatusCode::OK };
    match registered.as_slice() {
        [one] if !is_list => json(status, one),
        several => json(status, &json!({"workflows": several})),
    }
}

pub(super) async fn list<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    json(StatusCode::OK, &json!({"workflows": service.workflows(CALLER).await?}))
}

pub(super) async fn get<E: Environment>(service: &Service<E>, call: &Call, version: Option<&str>) -> Result<Response> {
    let is_source = call.query::<Form>()?.is_source()?;
    let stored = service.workflow(CALLER, call.path("name"), version).await?;
    Ok(if is_source {
        raw(StatusCode::OK, "text/plain; charset=utf-8", stored.source)
    } else {
        raw(StatusCode::OK, "application/json", stored.normal_form)
    })
}
