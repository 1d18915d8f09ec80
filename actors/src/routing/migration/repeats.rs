//! Finds the finished work that a redrive or rerun would repeat, in an execution and its children.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::block_in_place;
use orbit_wire::api as pb;
use orbit_wire::engine::RunRecord;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};
use workflow::internal::working::{AffectedChild, AffectedWork, Migrate, Recovery, Run, is_child_of};
use workflow::state::RunStatus;

use super::{prepare_copy, target_definition, with_copy};
use crate::api::Redrive;
use crate::context::Context;
use crate::error::{Code, Error, Result};
use crate::execution::child::continuation;
use crate::execution::request::redrive_command;
use crate::format;
use crate::routing::{LocalReplica, Router, ShardRead};
use crate::storage::read::not_found;

/// Maximum children that are read for one report.
const CHILDREN_MAX: usize = 1_000;
const CONCURRENT_READS: usize = 8;
/// Maximum time for one report, so that a shard without a leader does not hold up a redrive.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum units per execution, and executions per report.
const LISTED_MAX: usize = 100;
/// Maximum units in a warning.
const NAMED_MAX: usize = 5;

/// What an operator must know about a redrive or rerun.
#[derive(Clone, Debug, Default)]
#[allow(missing_docs)] // as in docs/api.md
pub struct RecoveryReport {
    pub warnings: Vec<String>,
    pub repeats: Vec<pb::RepeatedWork>,
}

/// The findings in one execution.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Repeats {
    workflow: String,
    /// The reason why a child starts again.
    restart: Option<String>,
    superseded_by: Option<String>,
    /// True if a child had earlier runs, whose work is not listed.
    has_earlier_runs: bool,
    /// True if a child continues although an end handler has run in it.
    ran_end_handler: bool,
    units: Vec<String>,
    units_omitted: u64,
    children: Vec<AffectedChild>,
}

impl Repeats {
    pub(super) fn new(run: &Run, AffectedWork { repeated, mut children }: AffectedWork) -> Self {
        // One more than is read shows that the report is incomplete.
        children.truncate(CHILDREN_MAX + 1);
        Self {
            workflow: run.definition().name.clone(),
            units: repeated.iter().take(LISTED_MAX).map(ToString::to_string).collect(),
            units_omitted: repeated.len().saturating_sub(LISTED_MAX) as u64,
            children,
            ..Self::default()
        }
    }

    fn of_child(context: &Context, run: &Run, record: &RunRecord, child: &AffectedChild) -> Result<Self> {
        if !is_child_of(run.state(), &child.parent) {
            return Err(not_found(&child.id, None));
        }
        let (head, now_ms) = (&run.state().head, context.group.now_ms());
        let continued = match &child.version {
            None => Err("its step makes a new request".to_owned()),
            _ if context.formats.current() < format::SAFE_RECOVERY => Err("the cluster format is below 5".to_owned()),
            _ if record.successor.is_some() || head.status == RunStatus::Completed => Ok(AffectedWork::default()),
            Some(version) => continuation(context, run, version, child.parent.attempt + 1)?.affected_work(run, now_ms),
        };
        let restart = continued.as_ref().err().cloned();
        Ok(Self {
            superseded_by: record.successor.as_ref().map(|next| next.execution_id.clone()),
            has_earlier_runs: restart.is_some() && head.run > 1,
            ran_end_handler: restart.is_none()
                && head.status != RunStatus::Completed
                && run.state().handlers.iter().any(|(name, _)| !name.contains('@')),
            restart,
            ..Self::new(run, continued.unwrap_or_else(|_| AffectedWork::of_restart(&run.facts(now_ms))))
        })
    }
}

#[derive(Serialize, Deserialize)]
pub(super) enum FindRepeats {
    Redrive { request: Redrive, definition_hash: Option<String> },
    Child(AffectedChild),
}

impl ShardRead for FindRepeats {
    const NAME: &'static str = "execution.find_repeats";
    type Output = Repeats;

    async fn run(&self, replica: &LocalReplica) -> Result<Repeats> {
        let context = &replica.local.context;
        let (id, target) = match self {
            Self::Redrive { request, definition_hash: Some(hash) } => {
                (&request.execution_id, Some(target_definition(replica, hash).await?))
            }
            Self::Redrive { request, .. } => (&request.execution_id, None),
            Self::Child(child) => (&child.id, None),
        };
        let find = |run: Run, record: &RunRecord| match self {
            Self::Child(child) => Repeats::of_child(context, &run, record, child),
            Self::Redrive { request, .. } => {
                let definition = target.unwrap_or_else(|| Arc::clone(run.definition()));
                let recovery = Some(Recovery::Redrive(redrive_command(request)?));
                let affected =
                    Migrate { definition, drop_compensations: true, recovery }.affected_work(&run, replica.now_ms());
                Ok(Repeats::new(&run, affected.map_err(|reason| Error::new(Code::NotRedrivable, reason))?))
            }
        };
        prepare_copy(replica, id).await?;
        replica.router.budgets.reads.for_evaluation(|| block_in_place(|| with_copy(context, id, find))).await
    }
}

impl RecoveryReport {
    fn add(&mut self, id: &str, found: Repeats, may_read: bool) {
        let Repeats { restart, superseded_by, has_earlier_runs, mut units, units_omitted, .. } = found;
        if let Some(next) = superseded_by {
            let result = if restart.is_some() { "a new child repeats that work" } else { "resolve its step instead" };
            self.warnings.push(format!("child {id} is superseded by {next}; {result}"));
        } else if found.ran_end_handler {
            self.warnings.push(format!("child {id} keeps its results, even if its end handlers have undone that work"));
        }
        let count = units.len() as u64 + units_omitted;
        if count == 0 && !has_earlier_runs {
            return;
        }
        units.retain(|_| may_read);
        let mut work: Vec<_> = units.iter().take(NAMED_MAX).map(|key| format!("`{key}`")).collect();
        let unnamed = count - work.len() as u64;
        work.extend((unnamed > 0).then(|| format!("{unnamed} {}", if may_read { "more" } else { "of its units" })));
        work.extend(has_earlier_runs.then(|| "its earlier runs".to_owned()));
        let reason = restart.filter(|_| may_read).map(|reason| format!("; this child starts again, because {reason}"));
        let (work, reason) = (work.join(", "), reason.unwrap_or_default());
        self.warnings
            .push(format!("work of {id} that was not undone runs again with new idempotency keys: {work}{reason}"));
        self.repeats.push(pb::RepeatedWork {
            execution_id: id.to_owned(),
            units_omitted: count - units.len() as u64,
            units,
        });
    }

    fn add_unknown(&mut self, id: &str, reason: &str) {
        self.warnings.push(format!("finished work of {id} may run again with new idempotency keys: {reason}"));
        self.repeats.push(pb::RepeatedWork { execution_id: id.to_owned(), ..Default::default() });
    }
}

impl Router {
    /// The report on a redrive. What cannot be read becomes a warning. It names only the units of workflows that
    /// `may_read` accepts.
    pub(crate) async fn redrive_report(
        self: &Arc<Self>,
        request: &Redrive,
        record: &RunRecord,
        definition_hash: Option<String>,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> RecoveryReport {
        let (id, mut report) = (&request.execution_id, RecoveryReport::default());
        if self
            .definitions
            .by_hash(&record.definition_hash)
            .ok()
            .flatten()
            .is_some_and(|it| !AffectedWork::is_possible(&it))
        {
            return report;
        }
        match self.shard(id).read(FindRepeats::Redrive { request: request.clone(), definition_hash }).await {
            Ok(found) => return self.report_repeats(id, found, may_read).await,
            Err(error) => report.add_unknown(id, &format!("it could not be checked ({})", error.code)),
        }
        report
    }

    /// Follows the children of `root`, breadth first.
    pub(crate) async fn report_repeats(
        self: &Arc<Self>,
        id: &str,
        mut root: Repeats,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> RecoveryReport {
        let (mut report, deadline) = (RecoveryReport::default(), Instant::now() + TIMEOUT);
        let (mut pending, mut reads_left) = (VecDeque::from(std::mem::take(&mut root.children)), CHILDREN_MAX);
        let is_readable = may_read(&root.workflow);
        report.add(id, root, is_readable);
        while !pending.is_empty() && reads_left > 0 && report.warnings.len() < LISTED_MAX && Instant::now() < deadline {
            let children: Vec<_> = pending.drain(..pending.len().min(CONCURRENT_READS).min(reads_left)).collect();
            reads_left -= children.len();
            let read = |child: AffectedChild| async move {
                let (id, shard) = (child.id.clone(), self.shard(&child.id));
                (id, timeout_at(deadline, shard.read(FindRepeats::Child(child))).await)
            };
            for (id, found) in futures::future::join_all(children.into_iter().map(read)).await {
                match found {
                    Ok(Ok(mut found)) => {
                        pending.extend(std::mem::take(&mut found.children));
                        let is_readable = may_read(&found.workflow);
                        report.add(&id, found, is_readable);
                    }
                    Ok(Err(error)) if error.code == Code::NotFound => {
                        report.add_unknown(&id, "this child was deleted, or never started")
                    }
                    _ => report.add_unknown(&id, "this child could not be checked"),
                }
            }
            pending.truncate(CHILDREN_MAX + 1);
        }
        if !pending.is_empty() {
            report.add_unknown(id, "not all of its children were checked");
        }
        report
    }
}
