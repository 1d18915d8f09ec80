//! The chain of an execution and its reruns (decision 0320). Each names its successor, and a new rerun is appended.
//! From the first rerun that keeps work with a compensation on, the last rerun is the owner of that work.

use orbit_wire::engine::run_annotation::Fact;
use orbit_wire::engine::{RerunOrigin, RunRecord, Successor};
use orbit_wire::node::SetSuccessor;

use super::EngineCore;
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::routing::BatchTerms;

/// Maximum reruns that are followed.
const LENGTH_MAX: usize = 1_000;

pub(super) struct RerunChain {
    /// The execution that may compensate the kept work. Only it knows whether that work is still in effect.
    pub(super) owner: String,
    pub(super) last: String,
    /// All executions but the owner.
    pub(super) others: Vec<String>,
    /// The successor of `last`. It is missing, was redriven, or is the rerun at which the walk was told to stop.
    pub(super) next: Option<Successor>,
    /// True if a rerun before `last` is missing.
    pub(super) has_gap: bool,
}

impl RerunChain {
    /// A cancelled rerun that has released its origin no longer owns the work that it kept.
    pub(super) fn require_unreleased(&self) -> Result<()> {
        let Some(next) = self.next.as_ref().filter(|next| next.is_released) else { return Ok(()) };
        let (rerun, origin) = (&self.last, &next.execution_id);
        let message = format!("{rerun} was cancelled, and returns its work to {origin}; rerun that one");
        Err(Error::new(if self.others.is_empty() { Code::InvalidRequest } else { Code::Overloaded }, message))
    }
}

impl EngineCore {
    /// Follows the successors of `id`, but not to `stop_at`.
    pub(super) async fn rerun_chain(&self, id: &str, record: &RunRecord, stop_at: &str) -> Result<RerunChain> {
        let mut chain = RerunChain {
            owner: id.to_owned(),
            last: id.to_owned(),
            others: Vec::new(),
            next: record.successor.clone(),
            has_gap: false,
        };
        for _ in 0..LENGTH_MAX {
            let Some(next) = chain.next.clone().filter(|next| !next.is_redriven && next.execution_id != stop_at) else {
                return Ok(chain);
            };
            // The id may belong to another execution by now.
            let origin = self.rerun_origin(&next.execution_id).await?;
            if origin.is_none_or(|origin| origin.predecessor() != chain.last) {
                return Ok(chain);
            }
            if next.owns_compensation || chain.owner != id {
                chain.others.push(std::mem::replace(&mut chain.owner, next.execution_id.clone()));
            } else {
                chain.others.push(next.execution_id.clone());
            }
            chain.has_gap |= next.follows_gap;
            chain.next = self.shard(&next.execution_id)?.run_record(&next.execution_id, None).await?.successor;
            chain.last = next.execution_id;
        }
        let message = format!("{id} has been rerun {LENGTH_MAX} times; use its rerun {} instead", chain.last);
        Err(Error::new(Code::InvalidRequest, message))
    }

    /// Up to `count_max` executions that precede `id` in its chain, oldest first. The first may have been deleted.
    pub(super) async fn predecessors(&self, id: &str, count_max: usize) -> Result<Vec<String>> {
        let mut ids = vec![id.to_owned()];
        // Reused ids can form a cycle.
        while ids.len() <= count_max
            && let Some(earlier) = self.rerun_origin(&ids[0]).await?.and_then(|origin| origin.predecessor)
            && !ids.contains(&earlier)
        {
            ids.insert(0, earlier);
        }
        ids.pop();
        Ok(ids)
    }

    /// `None` unless the execution exists and is a rerun.
    pub(super) async fn rerun_origin(&self, id: &str) -> Result<Option<RerunOrigin>> {
        let record = match self.shard(id)?.run_record(id, Some(1)).await {
            Err(error) if error.code == Code::NotFound => return Ok(None),
            record => record?,
        };
        let first = record.annotations.into_iter().next().and_then(|first| first.fact);
        Ok(if let Some(Fact::Rerun(origin)) = first { Some(origin) } else { None })
    }

    /// Reserves the end of a chain for a rerun. The last execution tests a batch's condition in the same commit.
    pub(super) async fn claim_end(
        &self,
        chain: &RerunChain,
        successor: Option<Successor>,
        expected_seq: Option<u64>,
        terms: &BatchTerms,
    ) -> Result<()> {
        let expected_id = chain.next.as_ref().map(|next| next.execution_id.clone());
        let request =
            Request::SetSuccessor(Box::new(SetSuccessor { expected_id, expected_seq, successor, releases: false }));
        self.shard(&chain.last)?.with_condition(terms.condition.clone()).request(&chain.last, request).await.map(drop)
    }

    /// Replaces the successor `expected` of an execution.
    pub(super) async fn set_successor(
        &self,
        id: &str,
        expected: Option<&Successor>,
        successor: Option<Successor>,
        expected_seq: Option<u64>,
    ) -> Result<()> {
        let expected_id = expected.map(|next| next.execution_id.clone());
        let request = Box::new(SetSuccessor { expected_id, expected_seq, successor, releases: false });
        self.shard(id)?.request(id, Request::SetSuccessor(request)).await.map(drop)
    }
}
