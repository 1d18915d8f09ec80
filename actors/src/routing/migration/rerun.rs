//! Collects the parts of a finished execution that its rerun keeps.

use orbit_raft::internal::block_in_place;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use workflow::command::Start;
use workflow::internal::plan_rerun;
use workflow::internal::working::{Recorded, Run, StartRun};
use workflow::value::Payload;

use super::{prepare_copy, target_definition, with_copy};
use crate::error::{Code, Error, Result};
use crate::failure::check_trial_start;
use crate::routing::{LocalReplica, ShardRead};
use crate::storage::read::history::WireEvent;

#[derive(Serialize, Deserialize)]
pub(crate) struct PlanRerun {
    pub(crate) id: String,
    pub(crate) new_id: String,
    pub(crate) definition_hash: String,
    pub(crate) from_step: String,
}

/// The parts of a run that its rerun starts with.
#[derive(Serialize, Deserialize)]
pub(crate) struct RerunSource {
    pub(crate) run: u32,
    pub(crate) input: Payload,
    pub(crate) fairness_key: Option<String>,
    pub(crate) priority: Option<u8>,
    /// The kept events. The new execution assigns their sequence numbers and times.
    pub(crate) events: Vec<WireEvent>,
    pub(crate) kept_steps: Vec<String>,
    pub(crate) repeated_steps: Vec<String>,
}

impl ShardRead for PlanRerun {
    const NAME: &'static str = "execution.plan_rerun";
    type Output = RerunSource;

    async fn run(&self, replica: &LocalReplica) -> Result<RerunSource> {
        let definition = target_definition(replica, &self.definition_hash).await?;
        let plan = |run: Run, _: &RunRecord| {
            if !run.state().is_over() {
                let message = "the execution has not finished; wait for it, or migrate it";
                return Err(Error::new(Code::ExecutionRunning, message));
            }
            let plan = plan_rerun(run.state(), run.definition(), &definition, &self.from_step);
            let plan = plan.map_err(|message| Error::new(Code::InvalidRequest, message))?;
            let head = &run.state().head;
            let input = head.input.clone().unwrap_or_default();
            let trial = Run::new(definition, &self.new_id)
                .begin(replica.now_ms(), StartRun::new(Start::with_input(input.clone())));
            check_trial_start(trial)?;
            let events = plan.events.into_iter().map(|event| WireEvent(Recorded { seq: 1, timestamp_ms: 0, event }));
            Ok(RerunSource {
                run: head.run,
                input,
                fairness_key: head.fairness_key.clone(),
                priority: head.priority,
                events: events.collect(),
                kept_steps: plan.kept_steps,
                repeated_steps: plan.repeated_steps,
            })
        };
        prepare_copy(replica, &self.id).await?;
        let read = || block_in_place(|| with_copy(&replica.local.context, &self.id, plan));
        replica.router.budgets.reads.for_evaluation(read).await
    }
}
