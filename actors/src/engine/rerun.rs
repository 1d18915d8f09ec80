//! Starts a new execution with the results of a finished one.

use std::sync::Arc;

use orbit_raft::Environment;
use orbit_wire::api as pb;
use orbit_wire::engine::{RerunOrigin, RunRecord};
use workflow::command::{self, Run};
use workflow::internal::{RerunPlan, plan_rerun};

use super::Engine;
use crate::api::StartExecution;
use crate::error::{Code, Error, Result};
use crate::execution::request::{Rerun, Start};
use crate::execution::{Request, Response};
use crate::failure::{of_refusal, unexpected_response};
use crate::format;
use crate::id::valid_new_id;

impl<E: Environment> Engine<E> {
    /// Reruns the newest run of an execution from a step. Idempotent if the request names the new execution.
    #[doc(hidden)]
    pub async fn rerun(&self, request: &pb::RerunExecutionRequest) -> Result<pb::RerunExecutionResponse> {
        let (router, shard) = (self.router()?, self.shard(&request.execution_id)?);
        let id = request.new_execution_id.clone().map_or_else(|| Ok(self.new_id(&router)), valid_new_id)?;
        let record = shard.run_record(&request.execution_id, None).await?;
        let version = Some(request.version.as_deref().unwrap_or(&record.version)).filter(|name| *name != "latest");
        let definition = self.definition_to_start(&record.workflow, version, Some(&id)).await?;
        let version = definition.version.to_string();
        let plan = |run: Run, _: &RunRecord| {
            if !run.state().is_over() {
                return Err(Error::new(
                    Code::ExecutionRunning,
                    "the execution has not finished; wait for it, or migrate it",
                ));
            }
            let plan = plan_rerun(run.state(), run.definition(), &definition, &request.from_step);
            let plan = plan.map_err(|message| Error::new(Code::InvalidRequest, message))?;
            let start = command::Start::with_input(run.state().head.input.clone().unwrap_or_default());
            let trial = Run::new(Arc::clone(&definition), &id).begin(shard.now_ms(), start);
            trial.map_err(|refusal| of_refusal(&refusal))?;
            Ok((plan, run.state().head.clone()))
        };
        let (RerunPlan { events, kept_steps, repeated_steps }, head) =
            shard.with_copy(&request.execution_id, plan).await?;
        let start = StartExecution {
            workflow: record.workflow.clone(),
            version: Some(version.clone()),
            input: head.input.unwrap_or_default(),
            execution_id: None,
            fairness_key: head.fairness_key,
            priority: head.priority,
            traceparent: None,
        };
        let origin = RerunOrigin {
            execution_id: request.execution_id.clone(),
            run: head.run,
            from_step: request.from_step.clone(),
        };
        let rerun = Rerun { start: Start { request: start, definition, time: None }, origin, kept: events };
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
