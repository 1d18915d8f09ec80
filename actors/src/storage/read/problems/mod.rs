//! Finds the executions that need an operator. Problems derive from stored state at read time; indexes give candidates.
//!
//! - `rows`: reads heads and unresolved units within a budget
//! - `inspect`: the problems of one execution; `items`: those that follow from its ledgers
//! - `survey`: visits the matches of a query, taking each kind of problem from its narrowest source
//! - `counts`: adds up the results of a survey
//! - `replaced`: failures that need no operator any more; `recovery`: the state that decides which action helps

pub(crate) mod counts;
mod inspect;
mod items;
pub(crate) mod recovery;
pub(crate) mod replaced;
mod rows;
pub(super) mod survey;

use crate::storage::ledger::RunDefinitions;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use orbit_wire::node::Stall;
use workflow::event::Queue;

pub(crate) use inspect::{Inspector, needs_mark};

/// The facts that problems depend on, and that no shard stores.
#[derive(Debug, Default)]
pub(crate) struct ProblemContext {
    pub(crate) now_ms: u64,
    /// Number of shards in the cluster, which share the budget of a request.
    pub(crate) shards: u16,
    pub(crate) set_aside: BTreeSet<Arc<str>>,
    pub(crate) stalls: BTreeMap<String, Stall>,
    /// The queues that have a worker.
    pub(crate) served: Arc<BTreeSet<Queue>>,
    /// The failed children that a later attempt has replaced.
    pub(crate) replaced: Arc<BTreeSet<String>>,
    /// They tell which compensations a forced cancel has skipped.
    pub(crate) definitions: Option<Arc<dyn RunDefinitions>>,
}

impl ProblemContext {
    fn has_worker(&self, queue: &Queue) -> bool {
        // A task without a version is built in. The nodes run those tasks, so they never lack a worker.
        queue.version.is_none() || self.served.contains(queue)
    }
}
