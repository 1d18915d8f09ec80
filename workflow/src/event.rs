//! The events of an execution (L12).
//!
//! A run's history is a list of [`Recorded`] events, numbered from 1 without gaps, with the terminal event last. State
//! is their left fold ([`crate::state`]). In JSON, an event's fields are on the same level as `seq`, `timestamp_ms` and
//! `type`. Payloads are embedded byte for byte.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::value::{Payload, Value};

pub(crate) mod json;
mod line;
mod list;
mod parts;
mod weight;

pub use crate::released::event::Recorded;
pub use crate::task_error::{CODES, TaskError, is_own_code};
pub use json::ReadError;
pub use parts::{
    Child, CloseReason, Compensation, Failure, Parent, Queue, RedriveAction, ResultKind, SignalTarget, SkipReason,
    UncertainReason,
};

/// Sequence number of an event in its run's history, from 1.
pub type Seq = u64;

list::events! {
    /// A run was created.
    WorkflowCreated {
        /// The definition's name.
        workflow: String,
        /// The definition's version.
        version: String,
        /// The definition's hash.
        definition_hash: String,
        /// Version of the language rules, fixed for the life of the run.
        rules: u32,
        /// The input, with defaults filled in.
        input: Payload,
        /// Number of the run, from 1.
        run: u32,
        /// Searchable attributes.
        attributes: BTreeMap<String, Value>,
        /// Creation time of run 1, present from run 2 on. Idempotency keys and the parent links of child executions use
        /// this time.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        first_created_at_ms: Option<u64>,
        /// The parent, if this is a child execution.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        parent: Option<Parent>,
        /// The id of the schedule that started the execution.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        schedule_id: Option<String>,
        /// Time of the schedule's occurrence.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        scheduled_at: Option<u64>,
        /// Due time of the run's timeout.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        timeout_at_ms: Option<u64>,
        /// W3C trace context of the caller.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        traceparent: Option<String>,
        /// Priority from 1 (highest) to 5.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        priority: Option<u8>,
        /// Key for round-robin fairness within a priority.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        fairness_key: Option<String>,
    }
    /// The run started, so decisions can be made.
    WorkflowStarted {}
    /// A block or an `await` opened.
    StepOpened {
        /// The unit.
        step: Key,
        /// Attempt of the block, from 1.
        attempt: u32,
    }
    /// A `for` recorded its items.
    StepFanOut {
        /// The step.
        step: Key,
        /// The items. If `more` is set, the list continues in the next event.
        items: Vec<Payload>,
        /// Evaluated limit on elements in flight.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        concurrency: Option<u32>,
        /// Evaluated number of tolerated element failures.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        max_failures: Option<u32>,
        /// True if further events of this type follow.
        #![serde(default, skip_serializing_if = "is_false")]
        more: bool,
    }
    /// An attempt of a task, child or signal was scheduled.
    StepScheduled {
        /// The unit.
        step: Key,
        /// Attempt, from 1.
        attempt: u32,
        /// The input. Omitted if the unit was scheduled before.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        input: Option<Payload>,
        /// The idempotency key, which is the same on every dispatch of the unit.
        idempotency_key: String,
        /// True if this attempt may have been dispatched before.
        redelivery: bool,
        /// The queue of a task.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        queue: Option<Queue>,
        /// The child workflow that the attempt starts.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        child: Option<Child>,
        /// The signal that the attempt sends.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        signal: Option<SignalTarget>,
        /// Timeout of each dispatch.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        timeout_ms: Option<u64>,
        /// Timeout from this event to the dispatch.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        queue_timeout_ms: Option<u64>,
        /// Maximum time between task heartbeats.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        heartbeat_timeout_ms: Option<u64>,
    } + {
        /// True for the activation from which on the run's functions get their results in the order of the history.
        orders_results: bool,
    }
    /// A step was skipped.
    StepSkipped {
        /// The step.
        step: Key,
        /// The reason.
        reason: SkipReason,
    }
    /// An attempt was dispatched to a worker.
    StepDispatched {
        /// The unit.
        step: Key,
        /// The attempt.
        attempt: u32,
        /// The task token, which identifies this dispatch. API responses omit its random part.
        token: String,
        /// The worker.
        worker_id: String,
        /// The worker's session.
        worker_session: String,
        /// Time at which the attempt times out.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        deadline_ms: Option<u64>,
    }
    /// A unit, block, `for` or `repeat` succeeded.
    StepSucceeded {
        /// The unit.
        step: Key,
        /// The successful attempt.
        attempt: u32,
        /// The output. A `for` has none, because its output is assembled from its elements.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        output: Option<Payload>,
    } + {
        /// The wait or event handler whose signals get the output as their reply.
        reply_to: Key,
        /// The attributes that the step has set, as an object. Null clears one.
        attributes: Payload,
    }
    /// An attempt failed.
    StepAttemptFailed {
        /// The unit.
        step: Key,
        /// The attempt.
        attempt: u32,
        /// The error.
        error: TaskError,
        /// True if the attempt may have taken effect despite the error.
        unknown: bool,
    }
    /// The outcome of a dispatch is unknown.
    StepAttemptUncertain {
        /// The unit.
        step: Key,
        /// The attempt.
        attempt: u32,
        /// The reason.
        reason: UncertainReason,
    }
    /// A retry of a failed attempt was scheduled.
    RetryScheduled {
        /// The unit.
        step: Key,
        /// The number of the next attempt.
        next_attempt: u32,
        /// Delay until the retry.
        delay_ms: u64,
        /// Time of the retry.
        fire_at_ms: u64,
    }
    /// A unit failed permanently.
    StepFailed {
        /// The unit.
        step: Key,
        /// The error.
        error: TaskError,
        /// True if the failure is handled, so that the execution continues.
        handled: bool,
    }
    /// A failed unit waits for an operator.
    StepSuspended {
        /// The unit.
        step: Key,
        /// The error.
        error: TaskError,
    }
    /// An open unit was cancelled because an enclosing block or step is closing.
    StepCancelled {
        /// The unit.
        step: Key,
    }
    /// A step, block or the workflow (empty `step`) began to close, either early or with compensations to run.
    StepClosing {
        /// The closing step.
        step: Key,
        /// The reason.
        reason: CloseReason,
        /// The step's output, which is fixed from now on.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        output: Option<Payload>,
        /// The error with which the step will fail.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<TaskError>,
    }
    /// A timer started: a sleep, an `await` timeout, a delay between iterations, a `deadline:` or a `grace:`.
    TimerStarted {
        /// The timer.
        step: Key,
        /// Due time.
        fire_at_ms: u64,
    }
    /// A timer fired.
    TimerFired {
        /// The timer.
        step: Key,
    }
    /// A signal was received.
    SignalReceived {
        /// The signal's name.
        signal: String,
        /// The signal's payload.
        payload: Payload,
        /// The sender's deduplication id.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        dedup_id: Option<String>,
    } + {
        /// The time from which it counts, if an earlier run received it or a lost cluster may have.
        arrived_at_ms: u64,
    }
    /// An `await` consumed a signal.
    SignalConsumed {
        /// The `await` unit.
        step: Key,
        /// Sequence number of the signal's `SignalReceived`.
        signal_seq: Seq,
    }
    /// A result came too late and changes nothing.
    StaleResultIgnored {
        /// The unit.
        step: Key,
        /// Token of the result's dispatch.
        token: String,
        /// Success or failure.
        outcome: ResultKind,
    }
    /// Cancellation was requested.
    CancelRequested {
        /// The reason.
        reason: String,
        /// Ends the run immediately, without compensation.
        force: bool,
    }
    /// The run's timeout expired.
    WorkflowTimeoutReached {}
    /// Compensation began.
    CompensationStarted {
        /// The closing step.
        step: Key,
        /// The reason for closing.
        reason: CloseReason,
        /// The units to compensate, in order. If `more` is set, the list continues in the next event.
        steps: Vec<Key>,
        /// True if further events of this type follow.
        #![serde(default, skip_serializing_if = "is_false")]
        more: bool,
    }
    /// A compensation failed.
    CompensationFailed {
        /// The unit that was being compensated.
        step: Key,
        /// The error.
        error: TaskError,
    }
    /// All compensations of a closing step have finished.
    CompensationCompleted {
        /// The closing step.
        step: Key,
    }
    /// A handler started.
    HandlerStarted {
        /// The handler.
        step: Key,
        /// For an event handler, the payload of the signal that started it.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        event: Option<Payload>,
        /// The run's failure, if it ends unsuccessfully.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        failure: Option<Failure>,
    }
    /// A handler finished.
    HandlerFinished {
        /// The handler.
        step: Key,
        /// The handler's result.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        result: Option<Payload>,
        /// The handler's error.
        #![serde(default, skip_serializing_if = "Option::is_none")]
        error: Option<TaskError>,
    }
    /// The run was paused. Nothing is decided or dispatched until it is resumed.
    WorkflowPaused {}
    /// The run was resumed.
    WorkflowResumed {} + {
        /// The time for which a redriven run waited for a limit. The run's timeout is postponed by it.
        waited_ms: u64,
    }
    /// An operator redrove failed or suspended units.
    WorkflowRedriven {
        /// The units, including their containers.
        steps: Vec<Key>,
        /// The action.
        action: RedriveAction,
        /// The output for `resolve`.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        output: Option<Payload>,
    } + {
        /// The attempt of the parent's unit that continues this child.
        parent_attempt: u32,
        /// The new due time of the run's timeout, if it does not follow from the first one.
        timeout_at_ms: u64,
        /// The corrected input of the run.
        input: Payload,
    }
    /// The run completed successfully.
    WorkflowCompleted {
        /// The workflow's result.
        output: Payload,
        /// Number of unconsumed signals.
        unconsumed_signals: u64,
    }
    /// The run failed.
    WorkflowFailed {
        /// The error.
        error: TaskError,
        /// Overall outcome of the run's compensations.
        compensation: Compensation,
        /// Number of unconsumed signals.
        unconsumed_signals: u64,
    }
    /// The run was cancelled.
    WorkflowCancelled {
        /// Overall outcome of the run's compensations.
        compensation: Compensation,
        /// Number of unconsumed signals.
        unconsumed_signals: u64,
    }
    /// The run timed out.
    WorkflowTimedOut {
        /// Overall outcome of the run's compensations.
        compensation: Compensation,
        /// Number of unconsumed signals.
        unconsumed_signals: u64,
    }
    /// The execution continues in a new run.
    WorkflowContinuedAsNew {
        /// Number of the new run.
        run: u32,
        /// Input of the new run.
        input: Payload,
        /// Number of signals carried over to the new run.
        unconsumed_signals: u64,
    }

    // Events that the released `Event` lacks.
    @newer
    /// The code of a durable function added a step.
    StepAdded {
        /// The step.
        step: Key,
        /// The step's kind and settings. It is always stored inline.
        spec: Payload,
        /// The input. An inline step has one only for its compensation.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        input: Option<Payload>,
    }
    /// A corrected input changed the list of a `for` at an index that had no effect.
    ItemCorrected {
        /// The element.
        step: Key,
        /// The new item. Without one, the list now ends before this element.
        #![serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "json::present")]
        item: Option<Payload>,
    }
    /// A signal that had no effect on a durable function went back to the buffer.
    SignalReturned {
        /// The wait that had consumed it.
        step: Key,
        /// Sequence number of the signal's `SignalReceived`.
        signal_seq: Seq,
    }
    /// A result that was held behind older signals went to the code of its function.
    ResultReleased {
        /// The step.
        step: Key,
    }
}

#[allow(clippy::trivially_copy_pass_by_ref)] // the form serde asks for
fn is_false(flag: &bool) -> bool {
    !flag
}

impl working::Event {
    /// True if this event ends a run.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        matches!(
            self,
            Self::WorkflowCompleted(_)
                | Self::WorkflowFailed(_)
                | Self::WorkflowCancelled(_)
                | Self::WorkflowTimedOut(_)
                | Self::WorkflowContinuedAsNew(_)
        )
    }
}

impl working::StepSucceeded {
    /// A success that neither replies nor sets attributes.
    pub(crate) fn new(step: Key, attempt: u32, output: Option<Payload>) -> Self {
        Self { step, attempt, output, reply_to: None, attributes: None }
    }
}
