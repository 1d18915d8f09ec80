//! The outcome of a part, which the state machine returns to its proposer through openraft.

/// The outcome of applying a part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartOutcome {
    /// The part was applied.
    Applied,
    /// The part was skipped because a precondition failed. The proposer should read the state again.
    Unmet {
        /// Index of the failed precondition. If the part was skipped because a later run of its execution has started,
        /// this is the number of preconditions.
        precondition: usize,
    },
    /// The part was skipped because it is invalid. Proposals are validated first, so this happens only if two versions
    /// disagree.
    Malformed(Malformed),
}

/// Reason why a part is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Malformed {
    /// The part has events or a history precondition, but no execution id or run.
    #[error("a part with events or a position names its execution and a run from 1 on")]
    NoExecution,
    /// The part's execution id contains a zero byte.
    #[error("an execution id holds no zero byte")]
    ZeroInId,
    /// The part writes to a reserved table, or one of its row keys is too short.
    #[error("a row key has at least three bytes and a table that is open to writing")]
    ClosedTable,
    /// A range is empty or spans more than one table.
    #[error("a range of keys is not empty and lies within one table")]
    BadRange,
    /// A precondition or write has no content.
    #[error("a precondition or write is empty")]
    Empty,
}
