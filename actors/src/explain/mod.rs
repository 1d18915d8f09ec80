//! Explains a run from one snapshot: what it waits for, or why it failed.
//!
//! - `units`: summaries, searches and payloads of units; `steps`: counts per step
//! - `wait`: the reason why a unit is unresolved; `limit`: waits for permits; `causes`: the units that matter most
//! - `headline`: the sentence about the whole run; `text`: parts of sentences

use std::cell::{Cell, OnceCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_wire::api as pb;
use workflow::event::{Parent, Queue, Seq};
use workflow::internal::ledger::ItemKind;
use workflow::internal::working::LoadedDefinition;
use workflow::key::{Key, ROOT};
use workflow::state::RunStatus;

use crate::api::{Register, Summary};
use crate::error::{Code, Result};
use crate::failure::of_storage;
use crate::storage::annotations;
use crate::storage::ledger;
use crate::storage::run_snapshot::RunSnapshot;

mod causes;
mod headline;
mod limit;
mod steps;
pub(crate) mod text;
mod units;
mod wait;

/// Maximum units in an explanation.
const UNITS_MAX: usize = 20;
/// Maximum keys of units with an uncertain effect.
const UNCERTAIN_MAX: usize = 1_000;

/// The facts outside a run that affect its progress.
#[derive(Debug)]
pub(crate) struct ClusterFacts {
    pub(crate) now_ms: u64,
    /// True if the cluster was restored and has not been resumed.
    pub(crate) is_paused: bool,
    pub(crate) set_aside_reason: Option<String>,
    pub(crate) stall: Option<orbit_wire::node::Stall>,
    /// `None` if the workers are unknown.
    pub(crate) workers: Option<ServedQueues>,
}

/// The queues that have a worker.
#[derive(Debug)]
pub(crate) struct ServedQueues {
    queues: BTreeSet<Queue>,
    /// True if some nodes did not report their workers.
    is_partial: bool,
}

impl ServedQueues {
    pub(crate) fn new(sessions: &[Register], unreachable_nodes: &[u64]) -> Self {
        let mut queues = BTreeSet::new();
        for session in sessions {
            for contract in &session.contracts {
                queues.extend([None, Some(session.runtime.clone())].map(|language| Queue {
                    task: contract.task_name.clone(),
                    version: Some(contract.contract_version.clone()),
                    language,
                }));
            }
        }
        Self { queues, is_partial: !unreachable_nodes.is_empty() }
    }
}

/// Answers questions about one run.
pub(crate) struct Inspector<'a> {
    run: RunSnapshot<'a>,
    summary: Summary,
    definition: Arc<LoadedDefinition>,
    cluster: &'a ClusterFacts,
    /// Unconsumed signals by name, read on first use.
    signals: OnceCell<BTreeMap<String, Vec<Seq>>>,
    depends_on_workers: Cell<bool>,
}

impl<'a> Inspector<'a> {
    pub(crate) fn new(
        run: RunSnapshot<'a>,
        summary: Summary,
        definition: Arc<LoadedDefinition>,
        cluster: &'a ClusterFacts,
    ) -> Self {
        Self { run, summary, definition, cluster, signals: OnceCell::new(), depends_on_workers: Cell::new(false) }
    }

    /// True if an answer so far depended on [`ClusterFacts::workers`].
    pub(crate) fn depends_on_workers(&self) -> bool {
        self.depends_on_workers.get()
    }

    /// The explanation of the run, without its root cause and trace.
    pub(crate) fn explain(&self) -> Result<pb::Explanation> {
        let (head, closing) = (self.run.head(), self.run.closing(ROOT)?);
        let (mut steps, mut causes) = (steps::StepTotals::default(), causes::Candidates::new(self, closing.as_ref()));
        let visit = |key: Key, unit| {
            steps.add(self, &key, &unit);
            causes.add(key, &unit);
        };
        self.run.visit_units("", |_| true, visit)?;
        let (causes, uncertain) = (causes.rank()?, self.uncertain_effects()?);
        let units: Vec<_> =
            causes.keys.iter().take(UNITS_MAX).map(|key| self.summary_at(key)).collect::<Result<_>>()?;
        let is_unsuccessful = matches!(head.status, RunStatus::Failed | RunStatus::Cancelled | RunStatus::TimedOut);
        let internal = |message: &str| pb::Error { code: Code::Internal.as_str().into(), message: message.into() };
        let claim = self.run.waiting_claim(ROOT)?.filter(|_| !self.is_over());
        Ok(pb::Explanation {
            summary: Some(self.run_summary()?),
            message: self.headline(closing.as_ref(), units.first(), causes.waiting, claim.as_ref()),
            limit: claim.as_ref().and_then(limit::awaited),
            units_omitted: (causes.keys.len() - units.len()) as u64,
            units,
            root_cause: None,
            steps: steps.finish(self)?,
            last_seq: head.seq,
            latest_run: self.run.latest_run,
            parent_execution_id: head.parent.as_ref().map(|parent| parent.execution_id.clone()),
            parent_unit: head.parent.as_ref().map(|parent| parent.step.to_string()),
            schedule_id: self.summary.schedule_id.clone(),
            compensation: is_unsuccessful.then(|| self.run.compensation().as_str().to_owned()),
            internal_error: self.set_aside_reason().map(internal),
            annotations: annotations::public(self.run.record()),
            next_version: self.run.record().next_version.clone().filter(|_| !self.is_over()),
            retained_until_ms: self
                .run
                .record()
                .retained_until_ms
                .filter(|until_ms| *until_ms > self.cluster.now_ms && self.summary.run == self.run.latest_run),
            superseded_by: self.run.record().successor.as_ref().map(|next| next.execution_id.clone()),
            uncertain_effects_omitted: uncertain.len().saturating_sub(UNCERTAIN_MAX) as u64,
            uncertain_effects: uncertain.into_iter().take(UNCERTAIN_MAX).collect(),
            trace_id: None,
            as_of_ms: self.cluster.now_ms,
        })
    }

    /// The units whose doubt is an open item.
    fn uncertain_effects(&self) -> Result<Vec<String>> {
        let (run, reader) = (&self.run, self.run.reader());
        if !ledger::candidate_runs(reader, run.id(), run.head(), run.record())?.contains_key(&run.head().run) {
            return Ok(Vec::new());
        }
        let ledger = ledger::read(reader, None, run, &mut |_| {})?;
        let doubts = ledger.open_items().filter(|item| item.kind == ItemKind::Doubt);
        let mut units = Vec::from_iter(doubts.map(|item| item.unit.to_string()));
        units.sort_unstable();
        Ok(units)
    }

    fn is_over(&self) -> bool {
        self.run.head().status != RunStatus::Running
    }

    fn set_aside_reason(&self) -> Option<&str> {
        // Treat a run that continued as new as unfinished until its successor is stored.
        let lacks_successor = self.run.head().status == RunStatus::Continued && self.summary.run == self.run.latest_run;
        self.cluster.set_aside_reason.as_deref().filter(|_| !self.is_over() || lacks_successor)
    }

    fn run_summary(&self) -> Result<pb::ExecutionSummary> {
        let summary = self.summary.clone();
        Ok(pb::ExecutionSummary {
            execution_id: summary.execution_id,
            run: summary.run,
            workflow: summary.workflow,
            version: summary.version,
            definition_hash: summary.definition_hash,
            status: summary.status.to_owned(),
            attention: summary.attention.max(self.set_aside_reason().is_some().into()),
            created_at_ms: summary.created_at_ms,
            updated_at_ms: summary.updated_at_ms,
            finished_at_ms: summary.finished_at_ms,
            attributes: serde_json::to_vec(&summary.attributes).map_err(of_storage)?.into(),
            error: summary.error.map(|error| pb::Error { message: text::shorten(&error.message), code: error.code }),
            problems: Vec::new(),
            schedule_id: summary.schedule_id,
            parent: summary.parent.as_ref().map(parent_message),
        })
    }
}

/// The API's form of a child's parent.
#[must_use]
pub fn parent_message(parent: &Parent) -> pb::ExecutionParent {
    let Parent { execution_id, created_at_ms, run, step, attempt } = parent.clone();
    pb::ExecutionParent { execution_id, created_at_ms, run, step: step.to_string(), attempt }
}
