//! Read-only operations for debugging an execution. The caller validates the requests and fills in their limits.

use std::time::Duration;

use orbit_wire::api as pb;
use tokio::time::{Instant, timeout_at};

use super::EngineCore;
use crate::error::Result;
use crate::limit::Target;
use crate::queries::workflow_query::Evaluate;
use crate::storage::read::history::{EventFilter, HistoryPage};

/// Maximum generations of children that are followed to a root cause.
const DEPTH_MAX: usize = 32;
/// Maximum time to follow children, so that a shard without a leader does not hide the parent's explanation.
const ROOT_CAUSE_TIMEOUT: Duration = Duration::from_secs(3);

impl EngineCore {
    /// Explains a run. It follows a child only if `may_read` accepts the child's workflow.
    pub async fn explain(
        &self,
        id: &str,
        run: Option<u32>,
        may_read: impl Fn(&str) -> bool,
    ) -> Result<pb::Explanation> {
        let mut explanation = self.explain_run(id, run).await?;
        explanation.trace_id = self.find_trace_id(id, run.unwrap_or(explanation.latest_run)).await?;
        let steps = explanation.steps.iter_mut().filter_map(|step| step.unit.as_mut());
        let units = explanation.units.iter_mut().chain(steps);
        let waits = explanation.limit.iter_mut().chain(units.filter_map(limit_wait)).collect();
        self.router()?.add_holders(waits).await;
        if let Some((wait, run)) = explanation.limit.as_mut().zip(explanation.summary.as_ref()) {
            // Hide the usage unless the limit still applies to this workflow. Its name may just have been reused for a
            // limit on other work, which the caller must not see.
            let catalog = self.router()?.definitions.limits()?;
            wait.usage.take_if(|_| catalog.matching(Target::Workflow(&run.workflow)).all(|own| own.name != wait.name));
        }
        let deadline = Instant::now() + ROOT_CAUSE_TIMEOUT;
        let (mut parent, mut unit) = (id.to_owned(), explanation.units.first().cloned());
        for _ in 0..DEPTH_MAX {
            let Some(execution_id) = unit.and_then(|unit| unit.child_execution_id) else { break };
            // Stop if the child does not exist yet, has been deleted, or its id belongs to an unrelated execution.
            let Ok(Ok(child)) = timeout_at(deadline, self.explain_run(&execution_id, None)).await else { break };
            let is_cause = child.summary.is_some_and(|run| may_read(&run.workflow) && run.status != "COMPLETED");
            if !is_cause || child.parent_execution_id != Some(parent) {
                break;
            }
            (parent, unit) = (execution_id.clone(), child.units.into_iter().next());
            let key = unit.as_ref().map(|unit| unit.key.clone());
            explanation.root_cause = Some(pb::RootCause { execution_id, unit: key, message: child.message });
        }
        Ok(explanation)
    }

    async fn explain_run(&self, id: &str, run: Option<u32>) -> Result<pb::Explanation> {
        self.shard(id)?.explain(id, run).await
    }

    /// Like [`Self::trace_id`], but also on a node without a replica of the shard.
    pub async fn find_trace_id(&self, id: &str, run: u32) -> Result<Option<String>> {
        Ok(self.shard(id)?.find_sampled_trace(id, run).await?.map(|trace| trace.to_string()))
    }

    /// A page of units without their payloads.
    pub async fn search_units(&self, request: &pb::SearchUnitsRequest) -> Result<pb::SearchUnitsResponse> {
        let mut page = self.shard(&request.execution_id)?.search_units(request).await?;
        let waits = page.units.iter_mut().filter_map(limit_wait).collect();
        self.router()?.add_holders(waits).await;
        Ok(page)
    }

    /// One unit with its payloads.
    pub async fn unit(&self, request: &pb::GetUnitRequest) -> Result<pb::Unit> {
        let mut unit = self.shard(&request.execution_id)?.unit(request).await?;
        let waits = unit.summary.iter_mut().filter_map(limit_wait).collect();
        self.router()?.add_holders(waits).await;
        Ok(unit)
    }

    /// A page of events. With `omit_payloads`, mandatory payload fields are null or empty.
    pub async fn filtered_history_page(&self, request: &pb::GetHistoryRequest) -> Result<HistoryPage> {
        let filter = EventFilter { unit: request.unit.clone(), omit_payloads: request.omit_payloads };
        let (id, from, limit) = (&request.execution_id, request.from.unwrap_or(1), request.limit() as usize);
        self.shard(id)?.history(id, request.run, from, limit, Some(filter)).await
    }

    /// Evaluates a bare expression as if it were a query, and returns its value as JSON.
    pub async fn evaluate(&self, id: &str, expression: &str) -> Result<String> {
        self.shard(id)?.read(Evaluate { id: id.into(), expression: expression.into() }).await
    }
}

fn limit_wait(unit: &mut pb::UnitSummary) -> Option<&mut pb::LimitWait> {
    unit.wait.as_mut()?.limit.as_mut()
}
