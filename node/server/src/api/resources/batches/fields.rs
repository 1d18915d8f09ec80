//! The fields of a batch request that describe its action.

use orbit_actors::api::BatchAction;
use orbit_actors::internal::{BatchRequest, OnRepeat, RecoveryAction};
use workflow::value::Payload;

use crate::api::resources::{migrations, retention};
use crate::api::validate;
use crate::error::{Error, Result};

/// The fields of a batch request that describe its action. `None` is an absent field.
#[derive(Debug, Default)]
#[allow(missing_docs)] // as in docs/api.md
pub struct Fields {
    pub action: String,
    pub reason: Option<String>,
    pub force: Option<bool>,
    pub steps: Option<Vec<String>>,
    pub redrive_action: Option<String>,
    pub output: Option<Payload>,
    pub signal: Option<String>,
    pub payload: Option<Payload>,
}

/// The fields of a batch request that describe a migration or rerun. They are separate, because [`Fields`] is a
/// released type and cannot gain fields.
pub(super) struct TargetFields {
    pub(super) from_step: Option<String>,
    pub(super) version: Option<String>,
    pub(super) at: Option<String>,
    pub(super) drop_compensations: Option<bool>,
    pub(super) update_queued_tasks: Option<bool>,
    pub(super) on_repeat: Option<String>,
    pub(super) for_ms: Option<u64>,
}

const ACTIONS: [&str; 10] =
    ["cancel", "pause", "resume", "redrive", "signal", "delete", "migrate", "retry_now", "rerun", "retain"];

impl Fields {
    fn unknown_action<T>(&self) -> Result<T> {
        validate::refused(format!("`action` is {:?}; expected one of {}", self.action, ACTIONS.join(", ")))
    }

    fn validate(&self) -> Result<()> {
        if !ACTIONS.contains(&self.action.as_str()) {
            return self.unknown_action();
        }
        let fields = [
            ("reason", "cancel", self.reason.is_some()),
            ("force", "cancel", self.force.is_some()),
            ("steps", "redrive", self.steps.is_some()),
            ("redrive_action", "redrive", self.redrive_action.is_some()),
            ("output", "redrive", self.output.is_some()),
            ("signal", "signal", self.signal.is_some()),
            ("payload", "signal", self.payload.is_some()),
        ];
        validate::own_fields(&self.action, &fields)
    }

    /// Converts the fields to a request that has only its action.
    pub(super) fn into_request(self, target: TargetFields) -> Result<BatchRequest> {
        self.validate()?;
        let TargetFields { from_step, version, at, drop_compensations, update_queued_tasks, on_repeat, for_ms } =
            target;
        let owner = if self.action == "redrive" { "redrive" } else { "migrate" };
        let fields = [
            ("from_step", "rerun", from_step.is_some()),
            ("version", if self.action == "rerun" { "rerun" } else { owner }, version.is_some()),
            ("for_ms", "retain", for_ms.is_some()),
            ("at", "migrate", at.is_some()),
            ("update_queued_tasks", "migrate", update_queued_tasks.is_some()),
            ("drop_compensations", owner, drop_compensations.is_some()),
            ("on_repeat", if self.action == "rerun" { "rerun" } else { "redrive" }, on_repeat.is_some()),
        ];
        validate::own_fields(&self.action, &fields)?;
        let (version, drop_compensations) = (version.as_deref(), drop_compensations.unwrap_or_default());
        let mut request = BatchRequest { on_repeat: parse_on_repeat(on_repeat.as_deref())?, ..BatchRequest::default() };
        match self.action.as_str() {
            "migrate" => {
                let updates = update_queued_tasks.unwrap_or_default();
                let target =
                    version.map(|version| migrations::target(version, at.as_deref(), drop_compensations, updates));
                request.migration = target.transpose()?;
            }
            "retry_now" => request.recovery = Some(RecoveryAction::RetryNow),
            "retain" => request.recovery = Some(RecoveryAction::Retain { for_ms: retention::required(for_ms)? }),
            "rerun" => {
                let from_step = from_step.ok_or_else(|| Error::invalid("`from_step` is missing; name the step"))?;
                validate::name("from_step", &from_step)?;
                version.iter().try_for_each(|version| validate::name("version", version))?;
                request.recovery = Some(RecoveryAction::Rerun { from_step, version: version.map(str::to_owned) });
            }
            _ => {
                request.action = Some(self.into_action()?);
                request.migration = migrations::redrive_target(version, drop_compensations)?;
            }
        }
        Ok(request)
    }

    /// Converts the fields to a batch action. Fails if the action is unknown, a required field is missing, or a field
    /// belongs to another action.
    pub(crate) fn into_action(self) -> Result<BatchAction> {
        self.validate()?;
        Ok(match self.action.as_str() {
            "cancel" => {
                BatchAction::Cancel { reason: self.reason.unwrap_or_default(), force: self.force.unwrap_or_default() }
            }
            "pause" => BatchAction::Pause,
            "resume" => BatchAction::Resume,
            "redrive" => BatchAction::Redrive { steps: self.steps, action: self.redrive_action, output: self.output },
            "signal" => match self.signal {
                Some(name) => {
                    BatchAction::Signal { name, payload: self.payload.unwrap_or_else(|| Payload::stored("{}")) }
                }
                None => return validate::refused("`signal` is missing; name the signal"),
            },
            "delete" => BatchAction::Delete,
            _ => return self.unknown_action(),
        })
    }
}

fn parse_on_repeat(text: Option<&str>) -> Result<OnRepeat> {
    match text {
        None | Some("run") => Ok(OnRepeat::Run),
        Some("skip") => Ok(OnRepeat::Skip),
        Some(other) => validate::refused(format!("`on_repeat` is {other:?}; expected run or skip")),
    }
}
