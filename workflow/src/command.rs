//! Commands: the external inputs of a run, and their responses.
//!
//! A [`Run`] handles one command at a time. The command writes its own events, then the rules run to their fixpoint
//! (L10). The events of one command form one atomic batch. A batch ends after the event that brings it to 1 000 events
//! or 1 MiB ([`Batch::unfinished`]), and the rest follows in the next batch, before any other command (L12).
//!
//! A refused command writes nothing. If the batch of an accepted command is not committed, the run must be dropped and
//! reloaded from storage, because its state already includes the batch.

use std::collections::BTreeSet;

use crate::contract::is_too_large;
use crate::definition::Definition;
use crate::event::working::Recorded;

mod cancel;
pub(crate) mod child;
mod complete;
mod context;
mod correction;
pub(crate) mod deliver_by_key;
pub(crate) mod delivery_result;
mod dispatch;
mod fail;
#[cfg(test)]
pub(crate) mod fixture;
mod heartbeat;
pub(crate) mod idempotency;
pub(crate) mod migrate;
pub(crate) mod migration;
pub(crate) mod next_run;
pub(crate) mod pause;
pub(crate) mod recovery;
pub(crate) mod redeliver;
mod redrive;
pub(crate) mod redrive_options;
mod references;
pub(crate) mod release;
mod result;
pub(crate) mod run;
pub(crate) mod settle;
pub(crate) mod signal;
pub(crate) mod start;
mod started_children;
mod timer;
mod token;
pub(crate) mod tombstone;
mod uncertain;
pub(crate) mod update_function;

pub use crate::released::run::{Batch, Run, end_of_child};
pub use cancel::Cancel;
pub use complete::Complete;
pub use delivery_result::{DeliveryResult, undeliverable, unstartable};
pub use dispatch::DispatchTask;
pub use fail::Fail;
pub use heartbeat::{Heartbeat, HeartbeatAnswer};
pub use pause::{Pause, Resume};
pub use redrive::Redrive;
pub use result::{FirstResult, ResultAnswer};
pub use signal::{Accepted, SendSignal};
pub use start::{CarriedSignal, Start};
pub use timer::{Expire, Expiry, TimeoutDue, TimerDue};
pub use token::{Token, TokenError};
pub use uncertain::Uncertain;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Answered, OfferTaken, Turn};

/// The number of events at which a batch ends. The command's remaining events go into the next batch.
pub const BATCH_EVENTS_MAX: usize = 1_000;

/// The size at which a batch ends, as [`Event::weight`](crate::event::Event::weight) counts it. The command's remaining
/// events go into the next batch.
pub const BATCH_BYTES_MAX: usize = 1 << 20;

/// The reason for refusing a command. Nothing was written.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Refusal {
    /// The run is over.
    #[error("the execution has finished or is finishing; read its result, or start a new one")]
    Finished,
    /// The input breaks the contract.
    #[error("the input does not match the workflow's contract: {}", listed(.0))]
    InvalidInput(Vec<crate::contract::ValueFault>),
    /// The unit cannot be dispatched now.
    #[error("the unit is not ready for dispatch")]
    NotReady,
    /// The timer is not running or not due.
    #[error("the timer is not due")]
    NotDue,
    /// The dispatch or delivery is not in flight.
    #[error("the dispatch or delivery is not in flight")]
    NotInFlight,
    /// The document declares no such signal.
    #[error("the workflow declares no signal {name:?}; it has: {declared}")]
    UnknownSignal {
        /// The name that was sent.
        name: String,
        /// The declared names, formatted for the message.
        declared: String,
    },
    /// The payload of a signal breaks its contract, or the signal must be sent by key.
    #[error("{}", signal::invalid_signal(.0))]
    InvalidSignal(Vec<crate::contract::ValueFault>),
    /// Too many signals are unconsumed.
    #[error("the signal buffer is full; try again later")]
    SignalBufferFull,
    /// The run has nothing to redrive, or can no longer be redriven.
    #[error("nothing to redrive: {0}")]
    NotRedrivable(&'static str),
    /// The error code is reserved for Orbit.
    #[error("{0} is a reserved error code; use another code")]
    ReservedCode(String),
}

fn listed(faults: &[crate::contract::ValueFault]) -> String {
    faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}

/// Formats names for a message: the first twenty, or `none`.
#[must_use]
pub fn declared<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    const SHOWN: usize = 20;
    let count = names.len();
    let shown = names.take(SHOWN).map(String::as_str).collect::<Vec<_>>().join(", ");
    match count {
        0 => "none".to_owned(),
        1..=SHOWN => shown,
        _ => format!("{shown} and {} more", count - SHOWN),
    }
}

impl Refusal {
    /// The refusal of a signal that the execution's workflow does not declare.
    #[must_use]
    pub fn unknown_signal(definition: &Definition, name: &str) -> Self {
        Self::UnknownSignal { name: name.to_owned(), declared: declared(definition.signals.keys()) }
    }

    /// The public error code.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::InvalidInput(faults) | Self::InvalidSignal(faults) if is_too_large(faults) => "PAYLOAD_TOO_LARGE",
            Self::Finished => "EXECUTION_FINISHED",
            Self::InvalidInput(_) => "INVALID_INPUT",
            Self::UnknownSignal { .. } => "UNKNOWN_SIGNAL",
            Self::InvalidSignal(_) => "INVALID_SIGNAL",
            Self::SignalBufferFull => "OVERLOADED",
            Self::NotRedrivable(_) => "NOT_REDRIVABLE",
            Self::ReservedCode(_) | Self::NotReady | Self::NotDue | Self::NotInFlight => "INVALID_REQUEST",
        }
    }
}

/// An external input to a run.
pub trait Command {
    /// The response to the caller.
    type Answer;

    /// Writes the command's own events.
    ///
    /// # Errors
    /// [`Refusal`]: nothing was written.
    fn decide(self, context: &mut CommandContext<'_>) -> Result<Self::Answer, Refusal>;
}

/// The run, the time and the events written so far, while one command is applied.
#[derive(Debug)]
pub struct CommandContext<'r> {
    run: &'r mut run::Run,
    now_ms: u64,
    events: Vec<Recorded>,
    bytes: usize,
    /// Hashes of the large payloads that `bytes` includes.
    large_payloads: BTreeSet<[u8; 32]>,
}
