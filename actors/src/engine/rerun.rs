//! Starts a new execution with the results of a finished one.

use orbit_wire::api as pb;
use orbit_wire::engine::RerunOrigin;

use super::EngineCore;
use crate::api::StartExecution;
use crate::error::Result;
use crate::execution::request::{Rerun, Start};
use crate::execution::{Request, Response};
use crate::failure::unexpected_response;
use crate::format;
use crate::id::valid_new_id;
use crate::routing::migration::{PlanRerun, RerunSource};

impl EngineCore {
    /// Reruns the newest run of an execution from a step. Idempotent if the request names the new execution.
    pub async fn rerun(&self, request: &pb::RerunExecutionRequest) -> Result<pb::RerunExecutionResponse> {
        let (router, shard) = (self.router()?, self.shard(&request.execution_id)?);
        let id = request.new_execution_id.clone().map_or_else(|| Ok(self.new_id(&router)), valid_new_id)?;
        let record = shard.run_record(&request.execution_id, None).await?;
        let version = Some(request.version.as_deref().unwrap_or(&record.version)).filter(|name| *name != "latest");
        let definition = self.definition_to_start(&record.workflow, version, Some(&id)).await?;
        let version = definition.version.to_string();
        let plan = PlanRerun {
            id: request.execution_id.clone(),
            new_id: id.clone(),
            definition_hash: definition.hash.clone(),
            from_step: request.from_step.clone(),
        };
        let RerunSource { run, input, fairness_key, priority, events, kept_steps, repeated_steps } =
            shard.read(plan).await?;
        let start = StartExecution {
            workflow: record.workflow.clone(),
            version: Some(version.clone()),
            input,
            execution_id: None,
            fairness_key,
            priority,
            traceparent: None,
        };
        let origin =
            RerunOrigin { execution_id: request.execution_id.clone(), run, from_step: request.from_step.clone() };
        let kept = events.into_iter().map(|kept| kept.0.event).collect();
        let rerun = Rerun { start: Start { request: start, definition, time: None }, origin, kept };
        let mut created = false;
        if !request.dry_run {
            shard.require_format(format::MIGRATIONS)?;
            match router.shard(&id).request(&id, Request::Rerun(Box::new(rerun))).await? {
                Response::Started(started) => created = started.created,
                _ => return Err(unexpected_response()),
            }
        }
        Ok(pb::RerunExecutionResponse { execution_id: id, version, created, kept_steps, repeated_steps })
    }
}
