//! Handlers of cluster administration.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::engine::FormatUpgrade;
use orbit_actors::error::Result;
use orbit_raft::Environment;
use serde::Deserialize;

use super::call::Call;
use super::number::Number;
use super::query::{Nothing, PlanOptions};
use super::response::json;
use crate::gateway::Service;
use crate::gateway::caller::CALLER;
use crate::gateway::cluster::intent;
use crate::server::InitResponse;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct LeaveBody {
    node_id: Number,
    lost: Option<bool>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct TransferBody {
    shard: Option<Number>,
    to: Number,
    hold_ms: Option<Number>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RaiseBody {
    dry_run: Option<bool>,
}

pub(super) async fn get<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    json(StatusCode::OK, &service.cluster(CALLER).await?)
}

pub(super) async fn init<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let Nothing {} = call.json().await?;
    json(StatusCode::OK, &InitResponse::from(&service.identity(CALLER)?))
}

pub(super) async fn plan<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let PlanOptions { without, lost } = call.query()?;
    json(StatusCode::OK, &service.plan(CALLER, without.map(|node| node.0), lost).await?)
}

pub(super) async fn leave<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: LeaveBody = call.json().await?;
    service.leave(CALLER, body.node_id.0, body.lost.unwrap_or_default()).await?;
    json(StatusCode::OK, &service.cluster(CALLER).await?)
}

pub(super) async fn transfer<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let TransferBody { shard, to, hold_ms } = call.json().await?;
    let (shard, hold_ms) = (shard.map(Number::small), hold_ms.map(|time| time.0));
    json(StatusCode::OK, &service.transfer(CALLER, shard, to.0, hold_ms).await?)
}

pub(super) async fn upgrade_format<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let body: RaiseBody = call.json().await?;
    let mode = intent(body.dry_run.unwrap_or_default());
    let FormatUpgrade { from, to, raised } = service.upgrade_format(CALLER, mode).await?;
    json(StatusCode::OK, &serde_json::json!({ "from": from, "to": to, "raised": raised }))
}

pub(super) async fn drain<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let Nothing {} = call.json().await?;
    service.drain(CALLER)?;
    json(StatusCode::ACCEPTED, &serde_json::json!({}))
}
