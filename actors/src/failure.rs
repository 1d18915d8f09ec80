//! Constructors of the errors that callers receive.

use orbit_raft::state_store::PartOutcome;
use orbit_raft::{Applied, ProposeError, ReadError};
use serde_json::json;
use workflow::command::Refusal;
use workflow::contract::ValueFault;
use workflow::internal::working::{Batch, CommandError};

use crate::error::{Code, Error};

/// The error of a failed commit. `None` on success.
pub(crate) fn of_commit(id: &str, outcome: Result<Applied, ProposeError>) -> Option<Error> {
    match outcome {
        Ok(applied) if applied.outcomes.iter().all(|part| *part == PartOutcome::Applied) => None,
        Ok(_) => Some(Error::new(Code::NoLeader, "the execution has advanced under another leader; retry the request")),
        Err(error) => Some(of_proposal(id, &error)),
    }
}

/// True if the same commit may succeed later. A storage error counts, because a read can fail once; the stall detector
/// reports one that lasts.
pub(crate) fn is_transient(error: &Error) -> bool {
    matches!(error.code, Code::NoLeader | Code::OutcomeUnknown | Code::Overloaded | Code::StorageError)
}

pub(crate) fn of_proposal(id: &str, error: &ProposeError) -> Error {
    let code = match error {
        ProposeError::NotLeader { .. } | ProposeError::Stopped => Code::NoLeader,
        ProposeError::OutcomeUnknown => Code::OutcomeUnknown,
        ProposeError::Overloaded => Code::Overloaded,
        ProposeError::TooLarge { .. } => Code::PayloadTooLarge,
        ProposeError::NotYet { .. } => Code::ClusterFormat,
        ProposeError::Malformed(_) => Code::Internal,
    };
    match code {
        Code::OutcomeUnknown => outcome_unknown(id),
        Code::NoLeader => no_leader(),
        _ => Error::new(code, error.to_string()),
    }
}

/// The error for a request that may or may not have taken effect.
pub(crate) fn outcome_unknown(id: &str) -> Error {
    let message = "the outcome of the request is unknown; check the execution, or retry with its id";
    Error::new(Code::OutcomeUnknown, message).with_details(json!({ "execution_id": id }))
}

/// The error for a shard without a known leader. The request had no effect.
pub(crate) fn no_leader() -> Error {
    Error::new(Code::NoLeader, "the shard currently has no leader; retry the request")
}

/// Like [`no_leader`], but names the Raft group, because a request may involve many.
pub(crate) fn no_leader_of(group: u16) -> Error {
    let name = group.checked_sub(1).map_or_else(|| "the metadata group".to_owned(), |shard| format!("shard {shard}"));
    Error::new(Code::NoLeader, format!("{name} currently has no leader; retry the request"))
}

/// The error for a request that needs the leader and reached another node. The request had no effect.
pub(crate) fn not_leader() -> Error {
    Error::new(Code::NoLeader, "this node does not lead the shard; retry the request")
}

/// The error for a leader whose disk is full when no other node takes over. The request had no effect.
pub(crate) fn disk_full() -> Error {
    let message = "the disk of the shard leader is full; free up space on that node, or raise its \
                   limits.disk_full_percent, then retry";
    Error::new(Code::Overloaded, message).with_details(json!({ "reason": "DISK_FULL" }))
}

/// The error for a group in which the disks of a quorum are nearly full. The request had no effect.
pub(crate) fn read_only() -> Error {
    let message = "the disks of most replicas are nearly full, so only deletions and forced cancels are accepted; \
                   free up space, then retry";
    Error::new(Code::Overloaded, message).with_details(json!({ "reason": "DISK_FULL" }))
}

/// The error for an engine that is shutting down. The request had no effect.
pub(crate) fn shutting_down() -> Error {
    Error::new(Code::NoLeader, "this node is shutting down; try another node")
}

pub(crate) fn of_read(error: &ReadError) -> Error {
    match error {
        ReadError::Overloaded => Error::new(Code::Overloaded, "too many reads are queued; retry later"),
        _ => no_leader(),
    }
}

/// The error for stored rows that cannot be read.
pub(crate) fn of_storage(error: impl std::fmt::Display) -> Error {
    Error::new(Code::StorageError, format!("stored data cannot be read: {error}"))
}

/// Converts the error of a run's command into the caller's error.
pub(crate) fn of_command(error: CommandError) -> Error {
    match error {
        CommandError::Released(refusal) => of_refusal(&refusal),
    }
}

/// The error with which a start would fail, given a trial of its first batch.
pub(crate) fn check_trial_start(trial: Result<Batch, Refusal>) -> Result<(), Error> {
    let first = trial.map_err(|refusal| of_refusal(&refusal))?;
    workflow::internal::check_creation(&first).map_err(|error| Error::new(Code::PayloadTooLarge, error.message))
}

/// Converts a workflow's refusal of a command into the caller's error.
pub(crate) fn of_refusal(refusal: &Refusal) -> Error {
    let code = match refusal {
        _ if refusal.code() == Code::PayloadTooLarge.as_str() => Code::PayloadTooLarge,
        Refusal::Finished => Code::ExecutionFinished,
        Refusal::InvalidInput(_) => Code::InvalidInput,
        Refusal::UnknownSignal { .. } => Code::UnknownSignal,
        Refusal::InvalidSignal(_) => Code::InvalidSignal,
        Refusal::SignalBufferFull => Code::Overloaded,
        Refusal::NotRedrivable(_) => Code::NotRedrivable,
        Refusal::ReservedCode(_) | Refusal::NotReady | Refusal::NotDue | Refusal::NotInFlight => Code::InvalidRequest,
    };
    let error = Error::new(code, refusal.to_string());
    match refusal {
        Refusal::InvalidInput(faults) | Refusal::InvalidSignal(faults) => error.with_details(listed(faults)),
        _ => error,
    }
}

/// The error details that list a value's validation faults.
pub(crate) fn listed(faults: &[ValueFault]) -> serde_json::Value {
    let fault = |fault: &ValueFault| json!({ "path": fault.path, "message": fault.message });
    json!({ "faults": faults.iter().map(fault).collect::<Vec<_>>() })
}

/// The error for a peer's response that does not match the request.
pub(crate) fn unexpected_response() -> Error {
    Error::new(Code::Internal, "unexpected response from another node")
}

/// The error message for a refused migration, with its first obstacles.
#[must_use]
pub fn describe_refused_migration(refused: &orbit_wire::api::MigrateExecutionResponse) -> String {
    const OBSTACLES_MAX: usize = 3;
    let mut reasons: Vec<_> = refused.obstacles.iter().take(OBSTACLES_MAX).map(|one| one.message.clone()).collect();
    if refused.obstacles.len() > OBSTACLES_MAX {
        reasons.push(format!("and {} more, which a dry run lists", refused.obstacles.len() - OBSTACLES_MAX));
    }
    format!("cannot migrate from {} to {}: {}", refused.from_version, refused.version, reasons.join("; "))
}

/// The refusal to redrive an execution that has a successor, unless a warning is enough.
pub(crate) fn superseded(id: &str, successor: &orbit_wire::engine::Successor, skips: bool) -> Option<Error> {
    let next = &successor.execution_id;
    let message = match successor.owns_compensation {
        true => format!("{id} is superseded by {next}, which may have undone its work; redrive or rerun that one"),
        false if skips => format!("skipped: {id} is superseded by {next}; to run it anyway, redrive it by its id"),
        false => return None,
    };
    Some(Error::new(Code::NotRedrivable, message))
}
