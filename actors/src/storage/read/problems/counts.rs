//! Counts executions by problem, by step, or by the fields of `group_by`.
//!
//! Each node reads the counts of its shards. Only the merged result is capped, because a group that is small on every
//! node can still be the largest.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};

use super::inspect::Inspection;
use super::survey::Survey;
use crate::api::query::{ExecutionQuery, GroupBy, ProblemKind};
use crate::error::Result;
use crate::storage::read::{ShardSet, limit_backlogs, other_stalls};
use crate::storage::search_index::ListPosition;
use crate::wire_format::Proto;

/// The kind of the group of expected failures, which are no problem.
const EXPECTED_FAILURE: &str = "expected_failure";
/// Maximum causes per kind of problem.
const CAUSES_MAX: usize = 10;
/// Maximum groups in a count.
const GROUPS_MAX: usize = 1_000;

/// Visits the matches of a query. Returns true if some may be missing.
fn survey(shards: &ShardSet, query: &ExecutionQuery, mut visit: impl FnMut(Inspection)) -> Result<bool> {
    let mut at_least = false;
    for group in shards.groups.values() {
        at_least |= !group.read(|reader| Survey::new(reader, &shards.context, &mut visit).matches(query))?;
    }
    Ok(at_least)
}

/// The matches of a query.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Matches {
    positions: Vec<ListPosition>,
    at_least: bool,
}

impl Matches {
    pub(crate) fn read(shards: &ShardSet, query: &ExecutionQuery) -> Result<Self> {
        let mut positions = Vec::new();
        let at_least = survey(shards, query, |found| positions.push(found.position))?;
        // Sort within the scan budget, so that the merge only has to join sorted runs.
        positions.sort();
        Ok(Self { positions, at_least })
    }

    /// The ids, newest first, and true if some may be missing.
    pub(crate) fn merge(parts: Vec<Self>) -> (Vec<String>, bool) {
        let at_least = parts.iter().any(|part| part.at_least);
        let mut positions: Vec<_> = parts.into_iter().flat_map(|part| part.positions).collect();
        positions.sort();
        (positions.into_iter().map(|position| position.id).collect(), at_least)
    }
}

/// A workflow, version and error code, as far as a count is grouped by them.
type GroupKey = (Option<String>, Option<String>, Option<String>);

/// The number of matches per group.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GroupCounts {
    counts: BTreeMap<GroupKey, u64>,
    at_least: bool,
}

impl GroupCounts {
    pub(crate) fn read(shards: &ShardSet, query: &ExecutionQuery, by: GroupBy) -> Result<Self> {
        let kinds = if query.problem_kinds().is_empty() { &ProblemKind::ERRORS } else { query.problem_kinds() };
        let mut counts = BTreeMap::<_, u64>::new();
        let at_least = survey(shards, query, |Inspection { record, mut problems, .. }| {
            let first_code = || kinds.iter().find_map(|kind| problems.remove(kind)?.error_code);
            let code = query.conditions.error_code.clone().or_else(first_code).filter(|_| by.error_code);
            let key = (by.workflow.then_some(record.workflow), by.version.then_some(record.version), code);
            *counts.entry(key).or_default() += 1;
        })?;
        Ok(Self { counts, at_least })
    }

    pub(crate) fn merge(parts: Vec<Self>, by: GroupBy) -> pb::CountExecutionsResponse {
        let (mut counts, at_least) = (BTreeMap::<_, u64>::new(), parts.iter().any(|part| part.at_least));
        for (key, count) in parts.into_iter().flat_map(|part| part.counts) {
            *counts.entry(key).or_default() += count;
        }
        let count = counts.values().sum();
        let group =
            |((workflow, version, error_code), count)| pb::ExecutionCount { workflow, version, error_code, count };
        let mut groups: Vec<_> = counts.into_iter().filter(|_| !by.is_empty()).map(group).collect();
        groups.sort_by_key(|group| Reverse(group.count));
        groups.truncate(GROUPS_MAX);
        pb::CountExecutionsResponse { count, at_least, groups, ..Default::default() }
    }
}

/// The number of matches at each step.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct StepCounts {
    steps: BTreeMap<String, Proto<pb::StepCount>>,
    executions: u64,
    at_least: bool,
}

impl StepCounts {
    fn add(&mut self, step: String, executions: u64, stuck: u64) {
        let Proto(count) = self.steps.entry(step).or_default();
        count.executions += executions;
        count.stuck += stuck;
    }

    pub(crate) fn read(shards: &ShardSet, query: &ExecutionQuery) -> Result<Self> {
        let mut counts = Self::default();
        counts.at_least = survey(shards, query, |found| {
            counts.executions += 1;
            found.steps.into_iter().for_each(|(step, is_stuck)| counts.add(step, 1, is_stuck.into()));
        })?;
        Ok(counts)
    }

    pub(crate) fn merge(parts: Vec<Self>) -> pb::CountStepsResponse {
        let mut sum = Self::default();
        for part in parts {
            sum.executions += part.executions;
            sum.at_least |= part.at_least;
            part.steps.into_iter().for_each(|(step, Proto(count))| sum.add(step, count.executions, count.stuck));
        }
        let steps = sum.steps.into_iter().map(|(step, Proto(count))| pb::StepCount { step, ..count }).collect();
        pb::CountStepsResponse { steps, executions: sum.executions, at_least: sum.at_least, ..Default::default() }
    }
}

/// A workflow, and an error code or task.
type CauseKey = (String, Option<String>);
type Causes = BTreeMap<CauseKey, Proto<pb::ProblemCause>>;

/// The problems of the matches of a query. Kinds are identified by name, because a newer node may report kinds that
/// this node does not know.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ProblemCounts {
    causes: BTreeMap<String, Causes>,
    /// The kinds whose counts are lower bounds.
    incomplete: BTreeSet<String>,
    now_ms: u64,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    other_stalls: Vec<Proto<pb::StalledWork>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    limit_backlogs: Vec<Proto<pb::LimitBacklog>>,
}

impl ProblemCounts {
    pub(crate) fn read(shards: &ShardSet, query: &ExecutionQuery, failed_since_ms: Option<u64>) -> Result<Self> {
        let (mut causes, mut incomplete) = (BTreeMap::<String, Causes>::new(), BTreeSet::new());
        let mut visit = |Inspection { position, record, mut problems, is_replaced, is_expected, .. }| {
            if is_replaced || position.created_at_ms() < failed_since_ms.unwrap_or(0) {
                problems.remove(&ProblemKind::Failed);
            }
            for (kind, problem) in problems {
                let key = (record.workflow.clone(), problem.error_code.clone().or_else(|| problem.task_name.clone()));
                let (execution_id, problem) = (position.id.clone(), Some(problem));
                let cause = pb::ProblemCause { count: 1, execution_id, problem, ..Default::default() };
                let group = if kind == ProblemKind::Failed && is_expected { EXPECTED_FAILURE } else { kind.name() };
                add_cause(causes.entry(group.to_owned()).or_default(), key, cause);
            }
        };
        let mut recent = query.clone();
        recent.filter.since_ms = failed_since_ms;
        for group in shards.groups.values() {
            group.read(|reader| -> Result<()> {
                let mut survey = Survey::new(reader, &shards.context, &mut visit);
                for kind in ProblemKind::ALL {
                    if !survey.problem(if kind == ProblemKind::Failed { &recent } else { query }, kind)? {
                        incomplete.insert(kind.name().to_owned());
                    }
                }
                Ok(())
            })?;
        }
        let other_stalls = other_stalls::read(shards, query).into_iter().map(Proto).collect();
        let limit_backlogs = limit_backlogs::read(shards, query)?.into_iter().map(Proto).collect();
        Ok(Self { causes, incomplete, now_ms: shards.context.now_ms, other_stalls, limit_backlogs })
    }

    pub(crate) fn merge(mut parts: Vec<Self>, unreachable_nodes: Vec<u64>) -> pb::ListProblemsResponse {
        let mut group = |name: &str, source: ProblemKind| {
            let mut causes = Causes::new();
            for (key, Proto(cause)) in parts.iter_mut().filter_map(|part| part.causes.remove(name)).flatten() {
                add_cause(&mut causes, key, cause);
            }
            problem_group(name, causes, parts.iter().any(|part| part.incomplete.contains(source.name())))
        };
        let groups = ProblemKind::ALL.map(|kind| group(kind.name(), kind));
        let expected_failures = Some(group(EXPECTED_FAILURE, ProblemKind::Failed)).filter(|group| group.count > 0);
        let as_of_ms = parts.iter().map(|part| part.now_ms).min().unwrap_or(0);
        let waiters = parts.iter_mut().flat_map(|part| std::mem::take(&mut part.limit_backlogs));
        let limit_backlogs = limit_backlogs::merge(waiters.map(|one| one.0).collect());
        let other_stalls = other_stalls::oldest(parts.into_iter().flat_map(|part| part.other_stalls).map(|one| one.0));
        pb::ListProblemsResponse {
            groups: groups.into(),
            expected_failures,
            unreachable_nodes,
            as_of_ms,
            other_stalls,
            limit_backlogs,
            ..Default::default()
        }
    }
}

/// Adds to the count of a cause, and keeps its oldest example. The id breaks ties, so that the result does not depend
/// on the placement.
fn add_cause(causes: &mut Causes, key: CauseKey, cause: pb::ProblemCause) {
    let Proto(sum) = causes.entry(key).or_default();
    sum.count += cause.count;
    if sum.problem.is_none() || (since_ms(&cause), &cause.execution_id) < (since_ms(sum), &sum.execution_id) {
        (sum.execution_id, sum.problem) = (cause.execution_id, cause.problem);
    }
}

fn since_ms(cause: &pb::ProblemCause) -> Option<u64> {
    cause.problem.as_ref().map(|problem| problem.since_ms)
}

fn problem_group(kind: &str, causes: Causes, at_least: bool) -> pb::ProblemGroup {
    let named = |((workflow, _), Proto(cause))| pb::ProblemCause { workflow, ..cause };
    let mut causes: Vec<_> = causes.into_iter().map(named).collect();
    causes.sort_by_key(|cause| Reverse(cause.count));
    let oldest = causes.iter().min_by_key(|cause| since_ms(cause));
    pb::ProblemGroup {
        kind: kind.to_owned(),
        count: causes.iter().map(|cause| cause.count).sum(),
        at_least,
        oldest_execution_id: oldest.map(|cause| cause.execution_id.clone()),
        oldest_since_ms: oldest.and_then(since_ms),
        causes: causes.into_iter().take(CAUSES_MAX).collect(),
    }
}
