//! Response bodies that explain an execution and its units. `orbit.proto` documents their fields.

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::limits::LimitWait;
use super::migration::Annotation;
use super::responses::ErrorSummary;

#[derive(Debug, Deserialize)]
pub(crate) struct Explanation {
    pub(crate) message: String,
    pub(crate) units: Vec<UnitSummary>,
    pub(crate) units_omitted: u64,
    pub(crate) root_cause: Option<RootCause>,
    pub(crate) steps: Vec<StepSummary>,
    pub(crate) parent_execution_id: Option<String>,
    pub(crate) as_of_ms: u64,
}

/// The parts of an explanation that every form of `orbit show` prints.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RunNotes {
    pub(crate) annotations: Vec<Annotation>,
    pub(crate) next_version: Option<String>,
    pub(crate) superseded_by: Option<String>,
    pub(crate) uncertain_effects: Vec<String>,
    pub(crate) uncertain_effects_omitted: u64,
    limit: Option<LimitWait>,
    units: Vec<UnitSummary>,
    steps: Vec<StepSummary>,
}

impl RunNotes {
    /// The permits that the execution and its units wait for. May contain duplicates.
    pub(crate) fn limit_waits(&self) -> impl Iterator<Item = &LimitWait> {
        self.limit.iter().chain(self.waits().filter_map(|wait| wait.limit.as_ref()))
    }

    /// The waits of the units. May contain duplicates.
    pub(crate) fn waits(&self) -> impl Iterator<Item = &Wait> {
        self.units().filter_map(|unit| unit.wait.as_ref())
    }

    pub(crate) fn units(&self) -> impl Iterator<Item = &UnitSummary> {
        self.units.iter().chain(self.steps.iter().filter_map(|step| step.unit.as_ref()))
    }
}

#[derive(Debug, Deserialize)]
pub(crate) struct RootCause {
    pub(crate) execution_id: String,
    pub(crate) message: String,
}

#[derive(Debug, Deserialize)]
pub(crate) struct StepSummary {
    pub(crate) step: String,
    pub(crate) counts: Vec<StatusCount>,
    pub(crate) not_started: u64,
    pub(crate) repeated: bool,
    pub(crate) unit: Option<UnitSummary>,
    pub(crate) started_at_ms: u64,
    pub(crate) finished_at_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct StatusCount {
    pub(crate) status: String,
    pub(crate) count: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct UnitSummary {
    pub(crate) key: String,
    pub(crate) status: String,
    pub(crate) attempt: u32,
    pub(crate) started_at_ms: u64,
    pub(crate) finished_at_ms: Option<u64>,
    pub(crate) error: Option<ErrorSummary>,
    pub(crate) handled: bool,
    pub(crate) outcome_unknown: bool,
    pub(crate) task_name: Option<String>,
    pub(crate) child_execution_id: Option<String>,
    pub(crate) wait: Option<Wait>,
}

impl UnitSummary {
    pub(crate) fn limit_wait(&self) -> Option<&LimitWait> {
        self.wait.as_ref()?.limit.as_ref()
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Wait {
    pub(crate) reason: String,
    pub(crate) signals: Vec<String>,
    pub(crate) key: Option<String>,
    pub(crate) message: String,
    pub(crate) limit: Option<LimitWait>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct UnitMatches {
    pub(crate) units: Vec<UnitSummary>,
    pub(crate) total: u64,
}

#[derive(Debug, Deserialize)]
pub(crate) struct UnitDetails {
    pub(crate) summary: UnitSummary,
    #[serde(default, deserialize_with = "present")]
    pub(crate) input: Option<Box<RawValue>>,
    #[serde(default, deserialize_with = "present")]
    pub(crate) output: Option<Box<RawValue>>,
    pub(crate) error_details: Option<Box<RawValue>>,
    pub(crate) heartbeat_details: Option<Box<RawValue>>,
    pub(crate) idempotency_key: Option<String>,
    pub(crate) omitted: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Evaluation {
    pub(crate) value: Box<RawValue>,
}

/// Reads `null` as a payload, and not as an absent field.
pub(crate) fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}
