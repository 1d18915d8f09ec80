//! Response bodies that explain an execution and its units. `orbit.proto` documents their fields.

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::limits::LimitWait;
use super::migration::Annotation;
use super::responses::ErrorSummary;

#[derive(Debug, Deserialize)]
pub struct Explanation {
    pub message: String,
    pub units: Vec<UnitSummary>,
    pub units_omitted: u64,
    pub root_cause: Option<RootCause>,
    pub steps: Vec<StepSummary>,
    pub parent_execution_id: Option<String>,
    pub as_of_ms: u64,
}

/// The parts of an explanation that every form of `orbit show` prints.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct RunNotes {
    pub annotations: Vec<Annotation>,
    pub next_version: Option<String>,
    pub superseded_by: Option<String>,
    pub retained_until_ms: Option<u64>,
    pub uncertain_effects: Vec<String>,
    pub uncertain_effects_omitted: u64,
    limit: Option<LimitWait>,
    units: Vec<UnitSummary>,
    steps: Vec<StepSummary>,
}

impl RunNotes {
    /// The permits that the execution and its units wait for. May contain duplicates.
    pub fn limit_waits(&self) -> impl Iterator<Item = &LimitWait> {
        self.limit.iter().chain(self.waits().filter_map(|wait| wait.limit.as_ref()))
    }

    /// The waits of the units. May contain duplicates.
    pub fn waits(&self) -> impl Iterator<Item = &Wait> {
        self.units().filter_map(|unit| unit.wait.as_ref())
    }

    pub fn units(&self) -> impl Iterator<Item = &UnitSummary> {
        self.units.iter().chain(self.steps.iter().filter_map(|step| step.unit.as_ref()))
    }
}

#[derive(Debug, Deserialize)]
pub struct RootCause {
    pub execution_id: String,
    pub message: String,
}

#[derive(Debug, Deserialize)]
pub struct StepSummary {
    pub step: String,
    pub counts: Vec<StatusCount>,
    pub not_started: u64,
    pub repeated: bool,
    pub unit: Option<UnitSummary>,
    pub started_at_ms: u64,
    pub finished_at_ms: Option<u64>,
}

#[derive(Debug, Deserialize)]
pub struct StatusCount {
    pub status: String,
    pub count: u64,
}

#[derive(Debug, Deserialize)]
pub struct UnitSummary {
    pub key: String,
    pub status: String,
    pub attempt: u32,
    pub started_at_ms: u64,
    pub finished_at_ms: Option<u64>,
    pub error: Option<ErrorSummary>,
    pub handled: bool,
    pub outcome_unknown: bool,
    pub task_name: Option<String>,
    pub child_execution_id: Option<String>,
    pub wait: Option<Wait>,
    pub label: Option<String>,
}

impl UnitSummary {
    pub fn limit_wait(&self) -> Option<&LimitWait> {
        self.wait.as_ref()?.limit.as_ref()
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Wait {
    pub reason: String,
    pub signals: Vec<String>,
    pub key: Option<String>,
    pub message: String,
    pub limit: Option<LimitWait>,
}

#[derive(Debug, Deserialize)]
pub struct UnitMatches {
    pub units: Vec<UnitSummary>,
    pub total: u64,
}

#[derive(Debug, Deserialize)]
pub struct UnitDetails {
    pub summary: UnitSummary,
    #[serde(default, deserialize_with = "present")]
    pub input: Option<Box<RawValue>>,
    #[serde(default, deserialize_with = "present")]
    pub output: Option<Box<RawValue>>,
    pub error_details: Option<Box<RawValue>>,
    pub heartbeat_details: Option<Box<RawValue>>,
    pub idempotency_key: Option<String>,
    pub omitted: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub struct Evaluation {
    pub value: Box<RawValue>,
}

/// Reads `null` as a payload, and not as an absent field.
pub fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Box<RawValue>>, D::Error> {
    Deserialize::deserialize(deserializer).map(Some)
}
