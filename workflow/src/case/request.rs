//! The scripted requests in a test file (L15).

use serde::Deserialize;

use super::scalar::{Ms, Sent, present};
use super::trigger::Trigger;
use crate::value::Value;

/// The reply that the caller must receive.
#[derive(Clone, Debug, Default)]
pub(super) struct ExpectedReply {
    pub(super) refused: Option<String>,
    pub(super) answer: Option<Value>,
}

/// Declares the types of scripted requests. Each has its own fields, plus a time and an expected reply.
macro_rules! steps {
    ($($(#[$doc:meta])* $name:ident { $($(#[$attr:meta])* $field:ident: $type:ty,)* })*) => { $(
        $(#[$doc])*
        #[derive(Clone, Debug, Deserialize)]
        #[serde(deny_unknown_fields)]
        pub(super) struct $name {
            #[serde(default)]
            pub(super) at: Ms,
            #[serde(default)]
            pub(super) after_event: Option<Trigger>,
            #[serde(default)]
            pub(super) refused: Option<String>,
            #[serde(default, deserialize_with = "present")]
            pub(super) answer: Option<Value>,
            $($(#[$attr])* pub(super) $field: $type,)*
        }

        impl $name {
            pub(super) fn expected_reply(&self) -> ExpectedReply {
                ExpectedReply { refused: self.refused.clone(), answer: self.answer.clone() }
            }

            pub(super) fn timing(&self) -> (Ms, Option<Trigger>) {
                (self.at, self.after_event.clone())
            }
        }
    )* };
}

steps! {
    /// Sends a signal.
    SignalStep {
        name: String,
        #[serde(default)]
        payload: Option<Sent>,
        #[serde(default)]
        to: Option<String>,
        #[serde(default)]
        dedup_id: Option<String>,
        #[serde(default, deserialize_with = "present")]
        key: Option<Value>,
        #[serde(default)]
        workflow: Option<String>,
        #[serde(default)]
        ttl: Option<Ms>,
    }
    /// Cancels an execution.
    CancelStep {
        #[serde(default)]
        to: Option<String>,
        #[serde(default)]
        force: bool,
    }
    /// Pauses, resumes or restarts an execution.
    PlainStep {
        #[serde(default)]
        to: Option<String>,
    }
    /// Redrives an execution.
    RedriveStep {
        #[serde(default)]
        to: Option<String>,
        #[serde(default)]
        steps: Option<Vec<String>>,
        #[serde(default)]
        action: Option<crate::event::RedriveAction>,
        #[serde(default)]
        output: Option<Sent>,
        #[serde(default)]
        input: Option<Sent>,
        #[serde(default)]
        change_compensations: bool,
        #[serde(default)]
        end_attempt: bool,
        #[serde(default)]
        version: Option<String>,
        #[serde(default)]
        item: Option<String>,
        #[serde(default)]
        on_repeat: OnRepeat,
    }
    /// Reruns a finished execution from a step.
    RerunStep {
        from: String,
        #[serde(default)]
        to: Option<String>,
        #[serde(default)]
        id: Option<String>,
        #[serde(default)]
        input: Option<Sent>,
        #[serde(default)]
        change_compensations: bool,
        #[serde(default)]
        version: Option<String>,
        #[serde(default)]
        on_repeat: OnRepeat,
    }
    /// Migrates an execution.
    MigrateStep {
        version: String,
        #[serde(default)]
        to: Option<String>,
    }
    /// Starts an execution.
    StartStep {
        id: String,
        #[serde(default)]
        workflow: Option<String>,
        #[serde(default)]
        input: Option<Sent>,
    }
}

/// The choice for a redrive or rerun that needs consent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum OnRepeat {
    #[default]
    Run,
    Skip,
}

impl SignalStep {
    /// A field that does not apply to this way of sending, and the reason.
    pub(super) fn misplaced_field(&self) -> Option<(&'static str, &'static str)> {
        match self {
            Self { key: Some(_), to: Some(_), .. } => Some(("to", "cannot be combined with `key`; use `workflow`")),
            Self { key: None, workflow: Some(_), .. } => Some(("workflow", "needs a `key`")),
            Self { key: None, ttl: Some(_), .. } => Some(("ttl", "needs a `key`")),
            _ => None,
        }
    }
}

impl From<Ms> for CancelStep {
    fn from(at: Ms) -> Self {
        Self { at, after_event: None, refused: None, answer: None, to: None, force: false }
    }
}

impl From<Ms> for PlainStep {
    fn from(at: Ms) -> Self {
        Self { at, after_event: None, refused: None, answer: None, to: None }
    }
}

/// Runs a query, and checks its value.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct QueryStep {
    pub(super) at: Ms,
    pub(super) name: String,
    pub(super) value: Value,
    #[serde(default)]
    pub(super) to: Option<String>,
}
