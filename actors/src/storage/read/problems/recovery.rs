//! The state of an execution that decides which batch action gets it going.

use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::state::{RunStatus, Status};

use super::rows::{RowBudget, RunHead};
use crate::error::{Code, Error, Result};
use crate::storage::read::not_found;

/// Maximum units of one execution that a batch retries now.
const UNITS_MAX: usize = 10_000;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecoveryState {
    pub(crate) parent: Option<String>,
    pub(crate) phase: Phase,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Phase {
    /// It has failed or timed out.
    Failed,
    Paused,
    /// The units with these keys wait for their next attempt.
    BackingOff(Vec<String>),
    Suspended,
    Other,
}

impl RecoveryState {
    pub(crate) fn read(reader: &Reader<'_>, id: &str) -> Result<Self> {
        let mut budget = RowBudget::divided_by(1);
        let run = RunHead::newest(reader, id, &mut budget)?.ok_or_else(|| not_found(id, None))?;
        let (head, mut keys) = (&run.state.head, Vec::new());
        if !run.state.is_over() {
            run.visit_units(reader, "", &mut budget, |key, unit| {
                if unit.status == Status::RetryWait && keys.len() < UNITS_MAX && !run.is_closing(reader, key, unit) {
                    keys.push(key.to_owned());
                }
            })?;
        }
        let phase = match head.status {
            RunStatus::Failed | RunStatus::TimedOut => Phase::Failed,
            RunStatus::Running if head.paused => Phase::Paused,
            RunStatus::Running if !keys.is_empty() => Phase::BackingOff(keys),
            RunStatus::Running if head.attention > 0 => Phase::Suspended,
            _ => Phase::Other,
        };
        Ok(Self { parent: head.parent.as_ref().map(|parent| parent.execution_id.clone()), phase })
    }

    /// The units that can be retried now. Fails if there is none.
    pub(crate) fn backing_off(self) -> Result<Vec<String>> {
        match self.phase {
            Phase::BackingOff(keys) => Ok(keys),
            Phase::Paused => Err(Error::new(Code::NotRedrivable, "the execution is paused; resume it first")),
            _ => Err(Error::new(Code::NotRedrivable, "no step waits for its next attempt")),
        }
    }
}
