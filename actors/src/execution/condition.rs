//! Tests the precondition of a batch's request in the commit that acts.
//!
//! A request with a condition is the first input of its commit. The stored rows are then the state that it acts on, so
//! the code that selected the execution can test it again. A busy execution delays the request by one commit at most.

use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::node::{BatchCondition, HistoryPosition, ServedQueue};
use serde_json::json;
use workflow::event::Queue;
use workflow::internal::CollectTree;

use super::commit_batch::CommitBatch;
use super::{Envelope, ExecutionActorState};
use crate::error::{Code, Error, Result};
use crate::storage::batch;
use crate::storage::read::problems::{Inspector, ProblemContext};
use crate::storage::run_snapshot::RunSnapshot;

/// The reason why a condition does not hold. It travels in the details of an error, because [`Code`] cannot grow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unmet {
    /// The execution does not match the filter.
    Filter,
    /// The execution has changed since the preview. The sender may preview it again.
    Position,
}

impl Unmet {
    pub(crate) fn of(error: &Error) -> Option<Self> {
        let reason = error.details.as_ref()?.get("reason")?.as_str()?;
        [Self::Filter, Self::Position].into_iter().find(|unmet| unmet.reason() == reason)
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Filter => "NOT_SELECTED",
            Self::Position => "MOVED",
        }
    }

    fn error(self) -> Error {
        let error = match self {
            Self::Filter => Error::new(Code::InvalidRequest, "the execution no longer matches the batch's filter"),
            Self::Position => Error::new(Code::Overloaded, "the execution has changed since its preview"),
        };
        error.with_details(json!({ "reason": self.reason() }))
    }
}

pub(crate) fn history_position(run: &RunSnapshot<'_>) -> HistoryPosition {
    let head = run.head();
    let definition_hash = run.record().definition_hash.clone();
    HistoryPosition { created_at_ms: head.first_created_at_ms, run: head.run, seq: head.seq, definition_hash }
}

impl ExecutionActorState {
    /// Adds an input to the commit, and returns it unless its condition fails. Every input passes through here.
    pub(super) fn admit_input(&self, mut envelope: Envelope, commit: &mut CommitBatch) -> Option<Envelope> {
        debug_assert!(envelope.condition.is_none() || commit.inputs == 0, "a condition would miss a decision");
        commit.inputs += 1;
        commit.permits.extend(envelope.permit.take());
        let Some(condition) = &envelope.condition else { return Some(envelope) };
        match self.context.group.read(|reader| self.test_condition(reader, condition)) {
            Ok(()) => Some(envelope),
            Err(error) => {
                commit.respond(envelope.reply, Err(error));
                None
            }
        }
    }

    fn test_condition(&self, reader: &Reader<'_>, condition: &BatchCondition) -> Result<()> {
        if let Some(filter) = &condition.filter {
            let query = batch::query(filter.clone())?;
            let query = if condition.is_open_by_default { query.open_by_default() } else { query };
            let context = self.problem_context(condition);
            Inspector::new(&context).inspect(reader, &query, &self.id)?.ok_or_else(|| Unmet::Filter.error())?;
        }
        match &condition.position {
            Some(position) if *position != history_position(&RunSnapshot::open(reader, &self.id, None)?) => {
                Err(Unmet::Position.error())
            }
            _ => Ok(()),
        }
    }

    /// The facts about this execution that no row holds.
    fn problem_context(&self, condition: &BatchCondition) -> ProblemContext {
        let queue = |ServedQueue { task, version, language }| Queue { task, version, language };
        let stall = self.context.stalls.get(&self.id);
        ProblemContext {
            now_ms: self.context.group.now_ms(),
            shards: self.context.shards,
            set_aside: self.context.set_aside.reason(&self.id).iter().map(|_| Arc::clone(&self.id)).collect_tree(),
            stalls: stall.into_iter().map(|stall| (self.id.to_string(), stall)).collect_tree(),
            served: Arc::new(condition.served.iter().cloned().map(queue).collect_tree()),
            replaced: Arc::new(condition.is_replaced.then(|| self.id.to_string()).into_iter().collect_tree()),
            definitions: Some(std::sync::Arc::new(self.context.definitions.clone())),
        }
    }
}
