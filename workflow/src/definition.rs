//! A validated, compiled workflow definition.
//!
//! It is built from the normal form alone ([`Definition::from_normal_form`] in [`crate::document`]), so a node that
//! loads the stored form gets exactly the same definition as the node that compiled the source. All steps are in one
//! list. Blocks, including the workflow itself, hold indexes into it in evaluation order (L1, L4). A definition is
//! always valid: its names are resolved, its expressions compiled and its schemas checked.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use crate::contract::Contract;
use crate::expression::{Expression, Template};
use crate::value::Value;

pub(crate) mod ancestors;
pub(crate) mod correlation;
mod default_failure;
pub(crate) mod dispatch_order;
mod extensions;
pub(crate) mod extras;
pub(crate) mod fixed_keys;
pub(crate) mod function;
pub(crate) mod progress;

/// A registered workflow document, immutable.
#[derive(Debug)]
pub struct Definition {
    /// The workflow's name, which matches `[a-z0-9][a-z0-9._-]{0,99}`.
    pub name: String,
    /// Semantic version without build metadata.
    pub version: semver::Version,
    /// The author's description. It is not part of the hash.
    pub description: Option<String>,
    /// The hash of the normal form's canonical JSON, as `sha256:<hex>`.
    pub hash: String,
    /// The normal form itself, canonical JSON.
    pub normal_form: Arc<str>,
    /// Timeout of the whole run, in ms from its creation.
    pub timeout_ms: Option<u64>,
    /// Retention of a finished execution, ms. `None` selects the server's default.
    pub retention_ms: Option<u64>,
    /// Input contract. It rejects undeclared top-level properties as L1 specifies.
    pub input: Option<Contract>,
    /// Contract of the workflow's result.
    pub output: Option<Contract>,
    /// Searchable attributes, evaluated once at the start.
    pub attributes: BTreeMap<String, Attribute>,
    /// The contract of every worker task that the document uses, by name.
    pub tasks: BTreeMap<String, TaskContract>,
    /// Declared children: name to pinned version.
    pub workflows: BTreeMap<String, semver::Version>,
    /// Declared signals and the contract of their payload.
    pub signals: BTreeMap<String, Contract>,
    /// Queries by name.
    pub queries: BTreeMap<String, Expression>,
    /// Every step of the document, handlers included.
    pub steps: Vec<Step>,
    /// The workflow itself: the root block.
    pub root: Block,
    /// End handlers and event handlers (L9).
    pub handlers: Handlers,
    /// Step id to its index; ids are unique in the whole document.
    pub by_id: HashMap<String, StepIndex>,
    /// True if a re-evaluated condition (`done_when`, `until`, `where`) reads a value that can change without an event
    /// inside its own step. Such values are `execution.history_events`, a step outside the block that has the
    /// `done_when`, and the root's steps when read from a handler.
    pub watches_elsewhere: bool,
    /// True if the `where` condition of an `await` reads a value that can change without an event inside its own step.
    pub waits_watch_elsewhere: bool,
    /// The steps with a condition that reads a value from outside the step. The root block is not listed.
    pub watchers: Vec<Watch>,
}

/// A step with a condition that depends on state outside the step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Watch {
    /// The step.
    pub step: StepIndex,
    /// The condition reads the event count, so any event may change it.
    pub counts: bool,
    /// The outside steps that the condition references.
    pub steps: BTreeSet<String>,
}

/// Index of a step in [`Definition::steps`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct StepIndex(pub u32);

/// A searchable attribute.
#[derive(Clone, Debug)]
pub struct Attribute {
    /// The indexed type.
    pub kind: AttributeKind,
    /// An expression over `input` and `execution`.
    pub value: Expression,
}

/// The types an attribute may have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttributeKind {
    /// Text.
    String,
    /// A 64-bit integer.
    Integer,
    /// Any number.
    Number,
    /// true or false.
    Boolean,
    /// Milliseconds since 1970.
    Time,
}

/// The contract of a worker task.
#[derive(Clone, Debug)]
pub struct TaskContract {
    /// Contract version, which a worker must match exactly.
    pub version: semver::Version,
    /// Input schema, checked before the unit is scheduled.
    pub input: Option<Contract>,
    /// Output schema, checked when the worker reports its result.
    pub output: Option<Contract>,
}

/// A block: the root, a step with `steps`, a handler.
#[derive(Clone, Debug, Default)]
pub struct Block {
    /// Steps in evaluation order. The order is topological, and ties are broken by document order.
    pub steps: Vec<StepIndex>,
    /// The block's output on success. The default is null.
    pub result: Option<Template>,
    /// Condition that closes the block early and successfully.
    pub done_when: Option<Expression>,
    /// Time to wait for in-flight work when the block closes. `None` inherits it from the enclosing block.
    pub cancel_grace_ms: Option<u64>,
}

/// Handlers of the workflow (L9).
#[derive(Clone, Debug, Default)]
pub struct Handlers {
    /// Runs after the compensations of a failed run.
    pub failure: Option<Block>,
    /// Runs after the compensations of a cancelled run.
    pub cancel: Option<Block>,
    /// Runs after the compensations of a run that timed out.
    pub timeout: Option<Block>,
    /// Runs last, however the run ends.
    pub exit: Option<Block>,
    /// Handlers by signal name. Each signal starts an instance, concurrently with the steps.
    pub event: BTreeMap<String, Block>,
}

/// A step of the document.
#[derive(Clone, Debug)]
pub struct Step {
    /// The step's id, which matches `[a-z_][a-z0-9_]{0,63}` and is unique in the document.
    pub id: String,
    /// The enclosing block step. `None` for a step directly in the root or a handler.
    pub parent: Option<StepIndex>,
    /// Position in its block's evaluation order, from 0.
    pub position: u32,
    /// Steps of the same block that must be resolved first, ascending by position.
    pub depends_on: Vec<StepIndex>,
    /// Steps of the same block that wait for this one, ascending by position.
    pub dependents: Vec<StepIndex>,
    /// Condition. The step is skipped if it is false.
    pub when: Option<Expression>,
    /// The step's kind and its settings.
    pub kind: Kind,
    /// Runs one unit per element of a list.
    pub for_each: Option<ForEach>,
    /// Repeats the step until a condition holds.
    pub repeat: Option<Repeat>,
    /// Retry policy, if the document has one.
    pub retry: Option<Retry>,
    /// Limit on the step's total duration.
    pub deadline: Option<Deadline>,
    /// Failure rules. The first match applies, and the default is to fail.
    pub on_failure: Vec<FailureRule>,
    /// The step's compensation.
    pub compensate: Option<Compensate>,
}

/// The step kinds of L1.
#[derive(Clone, Debug)]
pub enum Kind {
    /// A task that a worker runs.
    Task(Task),
    /// A child execution.
    Workflow {
        /// The child's workflow name. It may be an expression.
        name: Template,
        /// The pinned version, unless it is declared in `workflows`.
        version: Option<semver::Version>,
        /// The child's input.
        input: Template,
    },
    /// Waits for signals.
    Await(Await),
    /// Waits for a duration.
    Sleep(DurationSpec),
    /// Waits until a time, given in RFC 3339 or as ms since 1970.
    SleepUntil(Template),
    /// Evaluates an expression.
    Compute(Expression),
    /// Sends a signal to another execution.
    Signal(SignalSpec),
    /// A block of steps.
    Steps(Block),
    /// Fails with a given error.
    Fail {
        /// Matches `[A-Z][A-Z0-9_]{0,63}`, and is not one of Orbit's own codes.
        code: String,
        /// Human-readable message.
        message: Option<Template>,
        /// The error's details, which may be any JSON.
        details: Option<Template>,
    },
    /// Continues the execution in a new run.
    ContinueAsNew {
        /// The next run's input.
        input: Template,
    },
}

/// A call of a worker task, by a step or a compensation.
#[derive(Clone, Debug)]
pub struct Task {
    /// The task name. It may be an expression that selects a declared task.
    pub name: Template,
    /// The task input.
    pub input: Template,
    /// Restricts the task to workers that announce this runtime.
    pub language: Option<String>,
    /// Timeout of one attempt, from its dispatch.
    pub timeout: Option<DurationSpec>,
    /// Timeout from scheduling to dispatch.
    pub queue_timeout: Option<DurationSpec>,
    /// Maximum time between task heartbeats.
    pub heartbeat_timeout: Option<DurationSpec>,
}

/// A wait for signals (L7).
#[derive(Clone, Debug)]
pub struct Await {
    /// Signal names. If there are several, the output names the signal that arrived.
    pub signals: Vec<String>,
    /// True if the document gives the signal names as a list. The output of `[a]` includes the signal's name, unlike
    /// that of `a`.
    pub several: bool,
    /// The `where` condition. Signals that do not match stay in the buffer. It is `false` for a wait with a `key`.
    pub accept: Option<Expression>,
    /// The step consumes signals until this condition holds. Its output is then the list of consumed signals.
    pub until: Option<Expression>,
    /// Maximum time to wait.
    pub timeout: Option<DurationSpec>,
    /// Action on timeout.
    pub on_timeout: OnExpiry,
}

/// A signal to another execution, as written.
#[derive(Clone, Debug)]
pub struct SignalSpec {
    /// The receiver's id.
    pub execution: Template,
    /// The signal's name.
    pub name: Template,
    /// The payload. The default is `{}`.
    pub payload: Template,
}

/// A duration that is either constant or evaluated once, when its timer starts.
#[derive(Clone, Debug)]
pub enum DurationSpec {
    /// Milliseconds.
    Fixed(u64),
    /// A string with `${…}` that evaluates to a number of ms or a duration string.
    Evaluated(Template),
}

/// `for` (L6).
#[derive(Clone, Debug)]
pub struct ForEach {
    /// An expression that evaluates to a list.
    pub each: Expression,
    /// The loop variable.
    pub variable: String,
    /// Maximum elements in flight, from 1 to 10,000. The default is 1,000.
    pub concurrency: Option<Template>,
    /// Tolerated element failures: a number, a percentage or `all`. The default is none.
    pub max_failures: Option<Template>,
    /// Condition that closes the fan-out early and successfully.
    pub done_when: Option<Expression>,
}

/// `repeat` (L6): do-until.
#[derive(Clone, Debug)]
pub struct Repeat {
    /// Exit condition, evaluated after each iteration.
    pub until: Expression,
    /// Delay before each iteration except the first.
    pub delay: Option<DurationSpec>,
    /// Growth factor of the delay. The default is 1.
    pub multiplier: Option<f64>,
    /// Caps the delay.
    pub max_delay: Option<DurationSpec>,
    /// Maximum iterations. The default is 1,000.
    pub max: Option<u32>,
}

/// `retry` (L3) as the document gives it. Omitted fields use the language's defaults.
#[derive(Clone, Debug, Default)]
pub struct Retry {
    /// Maximum attempts, including the first.
    pub max_attempts: Option<u32>,
    /// Delay before the second attempt.
    pub initial_delay: Option<DurationSpec>,
    /// Growth factor of the delay per attempt.
    pub multiplier: Option<f64>,
    /// Caps the delay.
    pub max_delay: Option<DurationSpec>,
    /// Fraction of the delay that varies, from 0 to 1.
    pub jitter: Option<f64>,
    /// Error codes that are never retried.
    pub non_retryable: Vec<String>,
}

/// `deadline` (L6).
#[derive(Clone, Debug)]
pub struct Deadline {
    /// Time limit, from when the step is ready.
    pub after: DurationSpec,
    /// Action when the deadline passes.
    pub on_deadline: OnExpiry,
}

/// The action on a timeout or deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnExpiry {
    /// The step fails.
    Fail,
    /// The step succeeds with its partial output.
    Continue,
}

/// One rule of `on_failure` (L5).
#[derive(Clone, Debug)]
pub struct FailureRule {
    /// Condition over `error` and the step's scope. A rule without one always matches.
    pub when: Option<Expression>,
    /// The action.
    pub then: OnFailure,
}

/// The action on a failure that is not retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnFailure {
    /// The enclosing block closes.
    Fail,
    /// The failure is handled, and dependent steps run.
    Continue,
    /// The unit waits for an operator.
    Suspend,
}

/// `compensate` (L9).
#[derive(Clone, Debug)]
pub struct Compensate {
    /// The compensating action.
    pub action: UndoAction,
    /// Retry policy, as for a step.
    pub retry: Option<Retry>,
    /// If true, the compensation also runs when the enclosing block succeeds.
    pub always: bool,
    /// A failed compensation is suspended for an operator, instead of being recorded as failed.
    pub suspend_on_failure: bool,
}

/// A compensating action.
#[derive(Clone, Debug)]
pub enum UndoAction {
    /// Runs a task.
    Task(Task),
    /// Runs a child workflow.
    Workflow {
        /// The child's workflow name.
        name: Template,
        /// The pinned version, unless it is declared in `workflows`.
        version: Option<semver::Version>,
        /// The child's input.
        input: Template,
    },
    /// Sends a signal.
    Signal(SignalSpec),
}

impl Definition {
    /// The step at `index`.
    #[must_use]
    pub fn step(&self, index: StepIndex) -> &Step {
        &self.steps[index.0 as usize]
    }

    /// The step with this id, in any block.
    #[must_use]
    pub fn step_named(&self, id: &str) -> Option<&Step> {
        self.by_id.get(id).map(|index| self.step(*index))
    }

    /// True if the unit at `key` itself waits for signals. False for a `for` or `repeat` around such units.
    #[must_use]
    pub fn awaits(&self, key: &str) -> bool {
        let segment = crate::key::last_segment(key);
        self.step_named(segment.id).is_some_and(|step| {
            matches!(step.kind, Kind::Await(_))
                && step.for_each.is_some() == segment.element.is_some()
                && step.repeat.is_some() == segment.iteration.is_some()
        })
    }
}

impl Step {
    /// The inner block of a `steps` step.
    #[must_use]
    pub fn block(&self) -> Option<&Block> {
        match &self.kind {
            Kind::Steps(block) => Some(block),
            _ => None,
        }
    }

    /// True for tasks, children and signals, which have external effects that can be compensated.
    #[must_use]
    pub fn acts_outside(&self) -> bool {
        matches!(self.kind, Kind::Task(_) | Kind::Workflow { .. } | Kind::Signal(_))
    }
}

impl Block {
    /// The output of a block without `result`, which is null.
    #[must_use]
    pub fn no_result() -> Value {
        Value::Null
    }
}
