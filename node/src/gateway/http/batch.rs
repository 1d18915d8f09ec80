//! Handlers of batches, which apply one action to all executions that match a filter.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::StartBatch;
use orbit_actors::error::{Code, Error, Result};
use orbit_raft::Environment;
use serde::Deserialize;
use workflow::value::Payload;

use super::call::Call;
use super::filter::Filter;
use super::json::{Input, given};
use super::query::Nothing;
use super::response::json;
use crate::gateway::Service;
use crate::gateway::batch::Fields;
use crate::gateway::caller::CALLER;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchBody {
    filter: Filter,
    action: String,
    dry_run: Option<bool>,
    reason: Option<String>,
    force: Option<bool>,
    steps: Option<Vec<String>>,
    redrive_action: Option<String>,
    // Null is also the default output.
    output: Option<Input>,
    signal: Option<String>,
    #[serde(default, deserialize_with = "given")]
    payload: Option<Payload>,
}

impl BatchBody {
    fn request(self) -> Result<StartBatch> {
        if self.filter.limit.is_some() || self.filter.cursor.is_some() {
            let message = "a batch is not paginated; remove `limit` and `cursor` from `filter`";
            return Err(Error::new(Code::InvalidRequest, message));
        }
        // Only a signal has a payload. For other actions, null means that the field is unset.
        let payload = self.payload.filter(|payload| self.action == "signal" || payload.as_str() != "null");
        let fields = Fields {
            action: self.action,
            reason: self.reason,
            force: self.force,
            steps: self.steps,
            redrive_action: self.redrive_action,
            output: self.output.map(|Input(output)| output),
            signal: self.signal,
            payload,
        };
        let dry_run = self.dry_run.unwrap_or_default();
        Ok(StartBatch { filter: self.filter.request()?, action: fields.action()?, dry_run })
    }
}

pub(super) async fn start<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let started = service.start_batch(CALLER, call.json::<BatchBody>().await?.request()?).await?;
    let status = if started.batch_id.is_some() { StatusCode::ACCEPTED } else { StatusCode::OK };
    json(status, &started)
}

pub(super) async fn get<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    json(StatusCode::OK, &service.batch(CALLER, call.path("id")).await?)
}

pub(super) async fn stop<E: Environment>(service: &Service<E>, call: &Call) -> Result<Response> {
    let Nothing {} = call.query()?;
    let Nothing {} = call.json().await?;
    json(StatusCode::OK, &service.stop_batch(CALLER, call.path("id")).await?)
}
