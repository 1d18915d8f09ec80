//! Field types of events.

use serde::{Deserialize, Serialize};

use crate::key::Key;
use crate::sparse::sparse;
use crate::value::Payload;

/// The parent of a child execution: one attempt of one unit of one run (L8).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    /// The parent's id.
    pub execution_id: String,
    /// Creation time of the parent's first run.
    pub created_at_ms: u64,
    /// The parent's run number.
    pub run: u32,
    /// The unit.
    pub step: Key,
    /// The unit's attempt.
    pub attempt: u32,
}

/// The queue of a task, which determines the workers that can take it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Deserialize)]
pub struct Queue {
    /// The task's name.
    pub task: String,
    /// The version of the task's contract. Built-in tasks have none.
    #[serde(default)]
    pub version: Option<String>,
    /// Restricts the task to workers of this runtime.
    #[serde(default)]
    pub language: Option<String>,
}

sparse! { Queue { task } version, language }

/// A child that a unit starts.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Child {
    /// The child's id.
    pub id: String,
    /// The name of the child's definition.
    pub workflow: String,
    /// The version of the child's definition.
    pub version: String,
    /// The hash of the child's definition, if known.
    #[serde(default)]
    pub hash: Option<String>,
}

sparse! { Child { id, workflow, version } hash }

/// The destination of a signal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignalTarget {
    /// The receiving execution.
    pub execution: String,
    /// The signal name.
    pub name: String,
}

/// The failure that an end handler receives (L9).
#[derive(Clone, Debug, PartialEq, Deserialize)]
pub struct Failure {
    /// The reason why the run ends.
    pub reason: CloseReason,
    /// The error's code.
    #[serde(default)]
    pub code: Option<String>,
    /// The error's message.
    #[serde(default)]
    pub message: Option<String>,
    /// The error's details.
    #[serde(default)]
    pub details: Option<Payload>,
}

sparse! { Failure { reason } code, message, details }

macro_rules! words {
    ($($(#[$doc:meta])* $name:ident { $($(#[$word_doc:meta])* $variant:ident = $text:literal,)* })*) => { $(
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum $name { $($(#[$word_doc])* #[serde(rename = $text)] $variant,)* }

        impl $name {
            /// All variants.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// The variant's name in events.
            #[must_use]
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }
        }
    )* };
}

words! {
    /// The reason why a step was skipped.
    SkipReason {
        /// The step's `when` condition was false.
        When = "when",
    }
    /// The reason why a step or run closes (L6).
    CloseReason {
        /// The step or run succeeded, possibly early.
        Done = "done",
        /// The step's deadline passed, and the step succeeds with a partial output.
        Deadline = "deadline",
        /// The execution continues in a new run.
        Continued = "continued",
        /// A unit inside the step or run failed.
        Failed = "failed",
        /// The step's deadline passed, and the step fails.
        DeadlineFailed = "deadline_failed",
        /// Cancellation was requested.
        Cancelled = "cancelled",
        /// The run's timeout expired.
        Timeout = "timeout",
    }
    /// The reason why the outcome of a dispatch is unknown (L5).
    UncertainReason {
        /// The worker's session timed out.
        WorkerLost = "worker_lost",
        /// The worker never confirmed receipt.
        NotReceived = "not_received",
        /// The node that ran a built-in task went down.
        NodeLost = "node_lost",
        /// The worker unregistered. This does not count towards the task's limit of lost dispatches.
        Unregistered = "unregistered",
        /// The task was in flight when an enclosing step closed.
        Stopped = "stopped",
    }
    /// The kind of a worker's result.
    ResultKind {
        /// The task completed.
        Success = "success",
        /// The task failed.
        Failure = "failure",
    }
    /// The action of a redrive (L10).
    RedriveAction {
        /// Retries the units.
        Retry = "retry",
        /// Marks the units as succeeded, with a given output.
        Resolve = "resolve",
        /// Fails the units permanently.
        Fail = "fail",
    }
    /// The overall outcome of a run's compensations.
    Compensation {
        /// There was nothing to compensate.
        None = "none",
        /// All compensations succeeded.
        Completed = "completed",
        /// At least one compensation did not succeed.
        Failed = "failed",
    }
}

impl CloseReason {
    /// True for an unsuccessful end. Such an end compensates every inner unit that took effect.
    #[must_use]
    pub fn is_bad(self) -> bool {
        matches!(self, Self::Failed | Self::DeadlineFailed | Self::Cancelled | Self::Timeout)
    }
}
