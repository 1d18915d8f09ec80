//! Collects the parts of a finished execution that its rerun keeps.

use orbit_raft::internal::block_in_place;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use workflow::command::Start;
use workflow::internal::plan_rerun;
use workflow::internal::working::{AffectedWork, Recorded, Run, StartRun};
use workflow::value::Payload;

use super::repeats::Repeats;
use super::{prepare_copy, target_definition, with_copy};
use crate::error::{Code, Error, Result};
use crate::failure::check_trial_start;
use crate::format;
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
    /// Versions before 0.9.0 do not send this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) context: Option<RerunContext>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RerunContext {
    pub(crate) last_seq: u64,
    pub(crate) traceparent: Option<String>,
    pub(crate) schedule_id: Option<String>,
    pub(crate) scheduled_at_ms: Option<u64>,
    pub(crate) parent_id: Option<String>,
    /// The id of a step whose kept work can be compensated.
    pub(crate) compensable_step: Option<String>,
    pub(crate) repeats: Repeats,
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
            let start = StartRun { at_ms: head.scheduled_at_ms, ..StartRun::new(Start::with_input(input.clone())) };
            check_trial_start(Run::new(definition, &self.new_id).begin(replica.now_ms(), start))?;
            if plan.skips_ahead {
                replica.local.context.formats.allows(format::SAFE_RECOVERY)?;
            }
            let context = RerunContext {
                last_seq: head.seq,
                traceparent: head.traceparent.clone(),
                schedule_id: head.schedule_id.clone(),
                scheduled_at_ms: head.scheduled_at_ms,
                parent_id: head.parent.as_ref().map(|parent| parent.execution_id.clone()),
                compensable_step: plan.compensable_step,
                repeats: Repeats::new(&run, AffectedWork::of_units(&run.facts(replica.now_ms()), &plan.repeated_units)),
            };
            let events = plan.events.into_iter().map(|event| WireEvent(Recorded { seq: 1, timestamp_ms: 0, event }));
            Ok(RerunSource {
                run: head.run,
                input,
                fairness_key: head.fairness_key.clone(),
                priority: head.priority,
                events: events.collect(),
                kept_steps: plan.kept_steps,
                repeated_steps: plan.repeated_steps,
                context: Some(context),
            })
        };
        prepare_copy(replica, &self.id).await?;
        let read = || block_in_place(|| with_copy(&replica.local.context, &self.id, plan));
        replica.router.budgets.reads.for_evaluation(read).await
    }
}
