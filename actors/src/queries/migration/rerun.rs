//! Collects the parts of a finished execution that its rerun keeps.

use std::collections::BTreeSet;

use orbit_raft::internal::block_in_place;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use workflow::command::Start;
use workflow::event::Parent;
use workflow::internal::CollectTree;
use workflow::internal::ledger::Ledger;
use workflow::internal::working::{
    AffectedWork, Recorded, RedriveOptions, Run, StartRun, function_of, plan_corrected_rerun, plan_rerun,
};
use workflow::key::Key;
use workflow::key::{self, COMPENSATE};
use workflow::state::Status;
use workflow::state::Work;
use workflow::value::Payload;

use super::repeats::Repeats;
use super::{fold_of, history_for};
use super::{prepare_copy, target_definition, with_copy};
use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::failure::check_trial_start;
use crate::format;
use crate::routing::{LocalReplica, ShardRead};
use crate::storage::read::history::WireEvent;
use crate::storage::run_snapshot::RunSnapshot;

/// Maximum units whose open items a rerun takes over. The link to the rerun lists them.
const HANDED_OVER_MAX: usize = 1_000;

#[derive(Serialize, Deserialize)]
pub(crate) struct PlanRerun {
    pub(crate) id: String,
    pub(crate) new_id: String,
    pub(crate) definition_hash: String,
    pub(crate) from_step: String,
    #[serde(default, skip_serializing_if = "RedriveOptions::is_empty")]
    pub(crate) options: RedriveOptions,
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
    pub(crate) parent: Option<Parent>,
    /// The id of a step whose kept work can be compensated.
    pub(crate) compensable_step: Option<String>,
    pub(crate) repeats: Repeats,
    /// The kept units that have an open item.
    #[serde(default)]
    pub(crate) handed_over: Vec<String>,
    /// The number of signals that a function took in waits which run again.
    #[serde(default)]
    pub(crate) forgotten_signals: usize,
    /// A function that keeps its random values, although compensated steps of it run again.
    #[serde(default)]
    pub(crate) partly_undone_function: Option<String>,
}

impl ShardRead for PlanRerun {
    const NAME: &'static str = "execution.plan_rerun";
    type Output = RerunSource;

    async fn run(&self, replica: &LocalReplica) -> Result<RerunSource> {
        let definition = target_definition(replica, &self.definition_hash).await?;
        let shard = &replica.local.context;
        let plan = |run: Run, _: &RunRecord| {
            if !run.state().is_over() {
                let message = "the execution has not finished; wait for it, or migrate it";
                return Err(Error::new(Code::ExecutionRunning, message));
            }
            let head = &run.state().head;
            let input = self.options.input.as_ref().or(head.input.as_ref()).cloned().unwrap_or_default();
            let start = StartRun::new(Start::with_input(input.clone()));
            // A run that has begun can have a start time in the future only if the clock was wrong.
            let is_due = head.started_at_ms.is_some() && head.schedule_id.is_none();
            let at_ms = head.scheduled_at_ms.map(|at_ms| if is_due { at_ms.min(replica.now_ms()) } else { at_ms });
            let rules = format::rules_of(shard.formats.current());
            let start = StartRun { at_ms, rules, is_rerun: true, ..start };
            let mut trial = Run::new(std::sync::Arc::clone(&definition), &self.new_id);
            let begun = check_trial_start(trial.begin(replica.now_ms(), start));
            let (from, is_allowed) = (&self.from_step, self.options.change_compensations);
            let plan = match self.options.input.as_ref().and(trial.state().head.input.as_ref()) {
                Some(input) => plan_corrected_rerun(
                    &run,
                    &history_for(shard, &run, &self.options)?,
                    &definition,
                    from,
                    input,
                    is_allowed,
                ),
                None => plan_rerun(run.state(), run.definition(), &definition, from).map(|plan| (plan, Vec::new())),
            };
            let (plan, uncorrected) = plan.map_err(|message| Error::new(Code::InvalidRequest, message))?;
            let ledger = run.ledger(fold_of(shard, &run)?, None);
            plan.check_settled(&ledger).map_err(|message| Error::new(Code::InvalidRequest, message))?;
            begun?;
            if plan.skips_ahead {
                shard.formats.allows(format::SAFE_RECOVERY)?;
            }
            let affected = AffectedWork::of_units(&run.facts(replica.now_ms()), &plan.repeated_units);
            let of_functions = plan.repeated_units.iter().filter(|unit| function_of(unit).is_some());
            let context = RerunContext {
                forgotten_signals: of_functions
                    .filter_map(|unit| run.state().unit(unit))
                    .map(|it| it.taken.len())
                    .sum(),
                partly_undone_function: partly_undone_function(&run, &plan.kept_units),
                last_seq: head.seq,
                traceparent: head.traceparent.clone(),
                schedule_id: head.schedule_id.clone(),
                scheduled_at_ms: at_ms,
                parent: head.parent.clone(),
                compensable_step: plan.compensable_step,
                repeats: Repeats::keeping(shard, &run, AffectedWork { uncorrected, ..affected }, &definition)?,
                handed_over: units_with_items(shard, &ledger, &plan.kept_units),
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

fn partly_undone_function(run: &Run, kept: &[Key]) -> Option<String> {
    let functions: BTreeSet<&str> = kept.iter().filter_map(|unit| function_of(unit)).collect_tree();
    let compensated = run.state().units.iter().filter_map(|(unit, _)| unit.strip_prefix(COMPENSATE));
    compensated.filter_map(function_of).find(|function| functions.contains(function)).map(str::to_owned)
}

/// Those of the `kept` units that lie within an open item. The items of any further ones stay with the origin.
fn units_with_items(context: &Context, ledger: &Ledger, kept: &[Key]) -> Vec<String> {
    if context.formats.current() < format::LEDGER {
        return Vec::new();
    }
    let scopes: BTreeSet<&str> = ledger.open_items().map(|item| &*item.unit).collect_tree();
    let within = kept.iter().filter(|unit| key::chain(unit).any(|scope| scopes.contains(scope)));
    within.take(HANDED_OVER_MAX).map(ToString::to_string).collect()
}

/// Reads what has become of a child in its parent.
#[derive(Serialize, Deserialize)]
pub(crate) struct ReadParentUnit(pub(crate) Parent);

#[derive(Serialize, Deserialize)]
pub(crate) struct ParentUnit {
    /// The unit's last child.
    pub(crate) child_id: Option<String>,
    /// True if the unit took effect or may have.
    pub(crate) happened: bool,
    /// True if the compensation of the unit, or of a block around it, has begun.
    pub(crate) is_compensated: bool,
    /// The time at which such a compensation began, if both it and the unit have succeeded. Without the child's
    /// output, a compensation may find nothing to undo.
    #[serde(default)]
    pub(crate) undone_since_ms: Option<u64>,
    /// The execution that supersedes the parent.
    pub(crate) superseded_by: Option<String>,
    pub(crate) grandparent: Option<Parent>,
}

impl ShardRead for ReadParentUnit {
    const NAME: &'static str = "execution.parent_unit";
    /// `None` if the parent's run no longer exists.
    type Output = Option<ParentUnit>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let Parent { execution_id, created_at_ms, run, step, .. } = &self.0;
        let read = |reader: &Reader<'_>| {
            let parent = match RunSnapshot::open(reader, execution_id, Some(*run)) {
                Ok(parent) if parent.head().first_created_at_ms == *created_at_ms => parent,
                Err(error) if error.code != Code::NotFound => return Err(error),
                _ => return Ok(None),
            };
            let (unit, mut is_compensated) = (parent.unit(step)?.unwrap_or_default(), false);
            let mut undone_since_ms = None;
            for at in key::chain(step) {
                let undo = parent.unit(&format!("{COMPENSATE}{at}"))?;
                // Only the innermost compensation stands for the child.
                if let Some(undo) = undo.filter(|_| !std::mem::replace(&mut is_compensated, true)) {
                    let is_undone = undo.status == Status::Succeeded && unit.status == Status::Succeeded;
                    undone_since_ms = is_undone.then_some(undo.started_at_ms);
                }
            }
            Ok(Some(ParentUnit {
                happened: unit.happened(),
                child_id: if let Some(Work::Child(child)) = unit.work { Some(child.id) } else { None },
                is_compensated,
                undone_since_ms,
                superseded_by: parent.record().successor.as_ref().map(|next| next.execution_id.clone()),
                grandparent: parent.head().parent.clone(),
            }))
        };
        replica.read_current_rows(read).await
    }
}
