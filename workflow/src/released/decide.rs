//! The released entry points of the decider.

use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use crate::decide::{DecisionCost, Limits};
use crate::definition::Definition;
use crate::definition::extras::DefinitionExtras;
use crate::event::{Event, Recorded};
use crate::expression::{EvalError, Expression, Operand, Scope};
use crate::key::ROOT;
use crate::state::Execution;
use crate::value::Value;
use crate::working::{self, NewerTables};

/// Definition and state of one run at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    /// The pinned definition.
    pub definition: &'a Definition,
    /// The run's state.
    pub state: &'a Execution,
    /// The execution's id.
    pub execution_id: &'a str,
    /// The shard's time, ms.
    pub now_ms: u64,
    /// The size limits of the run.
    pub limits: Limits,
}

impl<'a> Facts<'a> {
    fn with(self, extras: &'a DefinitionExtras, tables: &'a NewerTables) -> working::Facts<'a> {
        let Self { definition, state, execution_id, now_ms, limits } = self;
        working::Facts {
            definition,
            extras,
            state,
            tables,
            execution_id,
            now_ms,
            limits,
            rules: crate::decide::RULES,
            new_input: None,
            new_items: None,
        }
    }

    pub(super) fn as_working<T>(&self, read: impl FnOnce(working::Facts<'_>) -> T) -> T {
        read(self.with(&DefinitionExtras::rebuild(self.definition), &NewerTables::default()))
    }
}

/// The next event for `state`, found by a full walk over all open nodes. It is slow, but needs no existing queue.
#[must_use]
pub fn next_event(definition: &Definition, state: &Execution, execution_id: &str, now_ms: u64) -> Option<Event> {
    let facts = Facts { definition, state, execution_id, now_ms, limits: Limits::default() };
    facts.as_working(|facts| facts.next_event())?.into_released()
}

/// The nodes of the step tree that the decider still has to visit. The queue is not stored, and is empty whenever no
/// rule applies.
#[derive(Debug, Default)]
pub struct WorkQueue {
    queue: working::WorkQueue,
    /// The normal form of the last call, and its extras. They are immutable, so a panic cannot damage them.
    cached: AssertUnwindSafe<Option<(Arc<str>, DefinitionExtras)>>,
}

impl WorkQueue {
    /// Returns the next event, or `None` if no rule applies. The caller must apply the event to the state and pass it
    /// to [`note`](Self::note).
    pub fn next(&mut self, facts: Facts<'_>) -> Option<Event> {
        self.call(&facts, working::WorkQueue::next)?.into_released()
    }

    /// True if there is nothing left to visit.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    /// The cost so far.
    #[must_use]
    pub fn work(&self) -> DecisionCost {
        self.queue.work()
    }

    /// Queues every node that `recorded` can affect. `facts` already includes the event.
    pub fn note(&mut self, facts: &Facts<'_>, recorded: &Recorded) {
        self.call(facts, |queue, facts| queue.note(&facts, &recorded.into()));
    }

    /// Queues all open nodes. This is needed when a run starts or resumes, and when the queue has to be rebuilt.
    pub fn add_everything(&mut self, facts: &Facts<'_>) {
        self.call(facts, |queue, facts| queue.add_everything(&facts));
    }

    fn call<T>(&mut self, facts: &Facts<'_>, call: impl FnOnce(&mut working::WorkQueue, working::Facts<'_>) -> T) -> T {
        let form = &facts.definition.normal_form;
        self.cached.take_if(|(cached, _)| !Arc::ptr_eq(cached, form));
        let rebuild = || (Arc::clone(form), DefinitionExtras::rebuild(facts.definition));
        call(&mut self.queue, facts.with(&self.cached.get_or_insert_with(rebuild).1, &NewerTables::default()))
    }
}

/// The scope of a block's own expressions: `result`, `done_when` and, at the root, queries.
pub struct BlockScope<'a> {
    facts: Facts<'a>,
    extras: DefinitionExtras,
    tables: NewerTables,
}

impl fmt::Debug for BlockScope<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "BlockScope({ROOT:?})")
    }
}

impl<'a> BlockScope<'a> {
    /// The scope of a run's queries.
    #[must_use]
    pub fn root(facts: Facts<'a>) -> Self {
        Self { facts, extras: DefinitionExtras::rebuild(facts.definition), tables: NewerTables::default() }
    }

    /// Evaluates a query.
    ///
    /// # Errors
    /// As [`Expression::evaluate`], or the value holds a rounded integer.
    pub fn query(&self, expression: &Expression) -> Result<Value, EvalError> {
        self.facts.with(&self.extras, &self.tables).query(expression)
    }
}

impl Scope for BlockScope<'_> {
    fn variable(&self, name: &str) -> Option<Operand<'_>> {
        self.facts.with(&self.extras, &self.tables).root_scope().lookup(name)
    }
}
