//! The id of one start of a node, which its data directory counts and its handshakes carry.

use uuid::Uuid;

/// Identifies one start of a node. Peers use it to detect a stale copy of the data, or a second process on a copy.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Start {
    /// The start count, including this start. 0 if starts are not counted.
    pub number: u64,
    /// The id of this process.
    pub process: Uuid,
    /// Ids of the processes that recently ran on this data, newest first. A stale copy of the data can reach the
    /// original's start count by being restarted often. This list still exposes the copy, because it lacks the ids of
    /// the original's latest processes.
    pub before: Vec<Uuid>,
}
