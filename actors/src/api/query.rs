//! The query type for listing and counting executions.

mod comparison;
mod id_page;
mod problem;

use std::cmp::Ordering;
use std::collections::BTreeSet;

use orbit_wire::api::Problem;
use serde::{Deserialize, Serialize};
use workflow::internal::CollectTree;

use super::{ExecutionPage, ListExecutions, StatusWord, Summary};
pub use comparison::{ANY_ATTRIBUTE, Comparison};
pub(crate) use id_page::IdPage;
pub use problem::ProblemFilter;
pub(crate) use problem::ProblemKind;

/// A [`ListExecutions`] plus newer filters, which cannot be added to that struct because it is released API.
#[derive(Clone, Debug, Default)]
pub struct ExecutionQuery {
    /// The other filters, the page size and the cursor.
    pub filter: ListExecutions,
    /// Matches any of these statuses, in place of `filter.status`. Order and duplicates have no effect.
    pub statuses: Vec<StatusWord>,
    /// If set, only executions of these workflows match.
    pub workflows: Option<Vec<String>>,
    /// The filters that have no index.
    pub conditions: Conditions,
    /// If true, a list is in reverse order.
    pub oldest_first: bool,
    /// If true, the response includes the problems of each matching execution.
    pub explain: bool,
}

/// Filters that are checked on each candidate, because they have no index.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Conditions {
    pub problem: Option<ProblemFilter>,
    pub error_code: Option<String>,
    pub parent: Option<String>,
    pub id_prefix: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub without_attention: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub comparisons: Vec<Comparison>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_since_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finished_until_ms: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub workflows: Vec<String>,
}

impl Conditions {
    /// True if a condition is unknown to the nodes of cluster format 4.
    pub(crate) fn has_newer(&self) -> bool {
        let Self { problem, error_code, parent, id_prefix, without_attention, .. } = self.clone();
        *self != Self { problem, error_code, parent, id_prefix, without_attention, ..Self::default() }
    }

    /// True if a condition has a list of values.
    pub(crate) fn has_list(&self) -> bool {
        !self.workflows.is_empty() || self.comparisons.iter().any(|comparison| comparison.as_list().is_some())
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The fields by which a count is grouped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)] // as in docs/api.md
pub struct GroupBy {
    pub workflow: bool,
    pub version: bool,
    pub error_code: bool,
}

impl GroupBy {
    /// True if the count is not grouped.
    #[must_use]
    pub fn is_empty(self) -> bool {
        self == Self::default()
    }
}

/// An [`ExecutionPage`] with the problems of each execution, if the query asks for them.
#[derive(Clone, Debug)]
#[allow(missing_docs)] // as in `ExecutionPage`
pub struct ExplainedPage {
    pub executions: Vec<(Summary, Vec<Problem>)>,
    pub next_cursor: Option<String>,
    pub as_of_ms: u64,
}

impl ExplainedPage {
    /// The page without its problems.
    #[must_use]
    pub fn into_summaries(self) -> ExecutionPage {
        let executions = self.executions.into_iter().map(|(summary, _)| summary).collect();
        ExecutionPage { executions, next_cursor: self.next_cursor, as_of_ms: self.as_of_ms }
    }
}

impl From<ListExecutions> for ExecutionQuery {
    fn from(filter: ListExecutions) -> Self {
        Self { filter, ..Self::default() }
    }
}

impl ExecutionQuery {
    fn given_statuses(&self) -> &[StatusWord] {
        match (&self.statuses[..], self.filter.status.as_slice()) {
            // Only these can be at a step, so the search can skip all finished executions.
            ([], []) if self.conditions.step.is_some() => &["RUNNING", "PAUSED"],
            ([], given) | (given, _) => given,
        }
    }

    /// True if the query has a condition. Its page size and cursor must be unset.
    pub(crate) fn has_filter(&self) -> bool {
        self.filter != ListExecutions::default() || !self.conditions.is_empty()
    }

    /// Limits a query without a status filter to unfinished executions, including those between two runs.
    pub(crate) fn open_by_default(mut self) -> Self {
        if self.given_statuses().is_empty() {
            self.statuses = vec!["RUNNING", "PAUSED", "CONTINUED"];
        }
        self
    }

    /// The statuses to filter by. Empty if the query has no status filter.
    pub(crate) fn distinct_statuses(&self) -> BTreeSet<StatusWord> {
        self.given_statuses().iter().copied().collect_tree()
    }

    pub(crate) fn accepts_status(&self, status: StatusWord) -> bool {
        let given = self.given_statuses();
        given.is_empty() || given.contains(&status)
    }

    /// The workflows that the filter names.
    pub fn named_workflows(&self) -> impl Iterator<Item = &String> {
        self.filter.workflow.iter().chain(&self.conditions.workflows)
    }

    /// True if both the filter and the caller's scope allow a workflow.
    pub(crate) fn accepts_workflow(&self, name: &String) -> bool {
        self.workflows.as_ref().is_none_or(|scope| scope.contains(name))
            && self.filter.workflow.as_ref().is_none_or(|wanted| wanted == name)
            && (self.conditions.workflows.is_empty() || self.conditions.workflows.contains(name))
    }

    /// False if the id alone shows that an execution does not match.
    pub(crate) fn accepts_id(&self, id: &str) -> bool {
        // The id of a child begins with that of its parent (L8).
        self.conditions.id_prefix.iter().chain(&self.conditions.parent).all(|prefix| id.starts_with(prefix))
    }

    /// Compares two values that sort newest first.
    pub(crate) fn order<T: Ord>(&self, one: &T, other: &T) -> Ordering {
        if self.oldest_first { other.cmp(one) } else { one.cmp(other) }
    }

    /// An execution matches only if it has a problem of one of these kinds. Empty if the query requires no problem.
    pub(crate) fn problem_kinds(&self) -> &[ProblemKind] {
        match (&self.conditions.problem, &self.conditions.error_code) {
            (Some(problem), _) => problem.kinds(),
            (None, Some(_)) => &ProblemKind::ERRORS,
            (None, None) => &[],
        }
    }

    pub(crate) fn needs_problems(&self) -> bool {
        self.explain || !self.problem_kinds().is_empty()
    }

    /// True if only the state of an execution can show whether it matches.
    pub(crate) fn filters_by_state(&self) -> bool {
        self.conditions.parent.is_some()
            || self.conditions.has_newer()
            || self.conditions.without_attention
            || !self.problem_kinds().is_empty()
    }

    /// Adds the status and attention filters that every execution with one of these problems satisfies, so that the
    /// search can use an index. Returns `None` if nothing can match.
    pub(crate) fn narrowed_to(&self, kinds: &[ProblemKind]) -> Option<Self> {
        let mut query = self.clone();
        if kinds.is_empty() {
            return Some(query);
        }
        let statuses = kinds.iter().flat_map(|kind| kind.statuses()).copied();
        query.statuses = statuses.filter(|status| self.accepts_status(status)).collect();
        query.filter.attention |= kinds == [ProblemKind::Suspended];
        Some(query).filter(|query| !query.statuses.is_empty())
    }

    /// True if the query filters by a column of the status index: status, workflow or version.
    pub(crate) fn uses_status_index(&self) -> bool {
        !self.given_statuses().is_empty() || self.filter.workflow.is_some() || self.filter.version.is_some()
    }
}
