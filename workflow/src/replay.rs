//! Replay: checks a recorded history against the rules.
//!
//! The rules depend only on the state (L4, L10). At each position of a history they therefore produce exactly the
//! recorded event, or no event if the recorded one came from a command (a start, a dispatch, a result, a signal or a
//! timer). Any other outcome means that the history or the rules have changed.
//!
//! Events from commands are trusted. Replay cannot detect that a worker's result was altered.

use crate::event::{Event, Seq};

pub(crate) mod replayer;

pub use crate::released::replay::replay;

/// The summary of a successful replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Replayed {
    /// The number of events checked.
    pub events: u64,
    /// The number of events that the rules decided. Commands wrote the others.
    pub decided: u64,
}

/// The first position at which the rules and the history differ.
#[derive(Clone, Debug, PartialEq)]
pub struct Difference {
    /// The sequence number, from 1.
    pub seq: Seq,
    /// The event that the rules decide; `None` if they wait for a command.
    pub expected: Option<Event>,
    /// The recorded event; `None` if the history ends earlier.
    pub recorded: Option<Event>,
}

/// The reason that a replay failed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum Error {
    /// The history is empty, or lacks its first event.
    #[error("the history does not begin with WorkflowCreated; export it from its first event")]
    NoBeginning,
    /// The sequence numbers are not consecutive.
    #[error("expected event {expected}, found event {found}; export all events in order")]
    Gap {
        /// The expected sequence number.
        expected: Seq,
        /// The recorded sequence number.
        found: Seq,
    },
    /// The run started under another version of the rules.
    #[error("the history uses rules version {0}, which this release lacks; replay it with the release that wrote it")]
    Rules(u32),
    /// The history belongs to another definition.
    #[error("the history belongs to definition {recorded}, not {given}; replay it with its original definition")]
    Definition {
        /// The hash recorded in the history.
        recorded: String,
        /// The hash of the definition given.
        given: String,
    },
    /// The rules decide a different event.
    #[error("event {} differs from the replayed event", .0.seq)]
    Difference(Box<Difference>),
}
