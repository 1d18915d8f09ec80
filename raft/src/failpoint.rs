//! Failpoints: deliberate bugs that the simulator must detect.
//!
//! The `planted` feature compiles them in, and `ORBIT_PLANT` selects one. In releases, [`is_active`] is the constant
//! `false`. The failpoints of `orbit-actors` are also listed here.

/// A deliberate bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failpoint {
    /// The log acknowledges a write before syncing it (I6).
    AckBeforeSync,
    /// An unreachable follower counts as having the entry (I3).
    CommitAlone,
    /// A leader serves reads without confirming its leadership (I20).
    ReadWithoutAsking,
    /// A snapshot is installed without the rows of one table (I7).
    TableNotInSnapshot,
    /// A new leader does not scan its outbox (I24).
    OutboxForgotten,
    /// A new leader does not restore tasks in flight (I15).
    HandOversForgotten,
    /// The effects of a late commit are skipped (I8).
    LateCommitForgotten,
    /// A node that lost its disk rejoins and votes under its old id (I9).
    OldNumber,
    /// A message from another execution is applied without an inbox record (I24).
    InboxMarkForgotten,
    /// The cluster is upgraded to a format that a node does not support (I28).
    RaisedUnasked,
    /// A leader trusts its wall clock even if its peers disagree (I18).
    WallBelieved,
}

/// All failpoints, by their `ORBIT_PLANT` name.
pub const NAMES: [(&str, Failpoint); 11] = [
    ("ack-before-sync", Failpoint::AckBeforeSync),
    ("commit-alone", Failpoint::CommitAlone),
    ("read-without-asking", Failpoint::ReadWithoutAsking),
    ("table-not-in-snapshot", Failpoint::TableNotInSnapshot),
    ("outbox-forgotten", Failpoint::OutboxForgotten),
    ("hand-overs-forgotten", Failpoint::HandOversForgotten),
    ("late-commit-forgotten", Failpoint::LateCommitForgotten),
    ("old-number", Failpoint::OldNumber),
    ("inbox-mark-forgotten", Failpoint::InboxMarkForgotten),
    ("raised-unasked", Failpoint::RaisedUnasked),
    ("wall-believed", Failpoint::WallBelieved),
];

/// The `ORBIT_PLANT` names of newer failpoints. They are not variants of `Failpoint`, because that released enum cannot
/// grow.
#[doc(hidden)]
pub mod named {
    /// The receiver of a message from a later backup epoch handles it without raising its own epoch.
    pub const RECEIVER_IGNORES_EPOCH: &str = "receiver-ignores-epoch";
    /// The sender of a message that was received in a later backup epoch deletes it without raising its own epoch.
    pub const SENDER_IGNORES_EPOCH: &str = "sender-ignores-epoch";
    /// A schedule that catches up after downtime drops the first missed occurrence.
    pub const SCHEDULE_FIRING_LOST: &str = "schedule-firing-lost";
    /// A task that leaves its queue without a dispatch does not release its permits.
    pub const PERMIT_LEAKED: &str = "permit-leaked";
    /// A limit key with several waiters grants one permit too many.
    pub const PERMIT_OVER_ADMITTED: &str = "permit-over-admitted";
    /// A keyed signal counts as delivered although its wait has declined it.
    pub const KEYED_SIGNAL_LOST: &str = "keyed-signal-lost";
    /// A keyed signal stays queued although a wait has consumed it.
    pub const KEYED_SIGNAL_REPEATED: &str = "keyed-signal-repeated";
    /// A redriven unit starts a new child, although its child could continue.
    pub const CHILD_RESTARTED: &str = "child-restarted";
    /// New runs use rules 1, under which the keys of an event handler depend on the position of its signal.
    pub const HANDLER_KEY_BY_POSITION: &str = "handler-key-by-position";
    /// A recreated replica gets the member id of a deleted one.
    pub const MEMBER_ID_REUSED: &str = "member-id-reused";
    /// A retiring replica is deleted while it is still a member of its group.
    pub const REPLICA_DELETED_EARLY: &str = "replica-deleted-early";
    /// A workflow limit treats the request that arrives last as that of the newest execution.
    pub const ORDER_BY_ARRIVAL: &str = "order-by-arrival";
    /// All names.
    pub const ALL: [&str; 12] = [
        RECEIVER_IGNORES_EPOCH,
        SENDER_IGNORES_EPOCH,
        SCHEDULE_FIRING_LOST,
        PERMIT_LEAKED,
        PERMIT_OVER_ADMITTED,
        KEYED_SIGNAL_LOST,
        KEYED_SIGNAL_REPEATED,
        CHILD_RESTARTED,
        HANDLER_KEY_BY_POSITION,
        MEMBER_ID_REUSED,
        REPLICA_DELETED_EARLY,
        ORDER_BY_ARRIVAL,
    ];

    /// Returns true if this build has failpoints and `ORBIT_PLANT` selects this one.
    #[must_use]
    pub fn is_active(name: &str) -> bool {
        static CHOSEN: std::sync::OnceLock<Option<String>> = std::sync::OnceLock::new();
        cfg!(feature = "planted") && CHOSEN.get_or_init(|| std::env::var("ORBIT_PLANT").ok()).as_deref() == Some(name)
    }
}

/// Always `false`: this build has no failpoints.
#[cfg(not(feature = "planted"))]
#[must_use]
pub const fn is_active(_: Failpoint) -> bool {
    false
}

/// Returns true if `ORBIT_PLANT` selects `failpoint`. A name that is not in [`NAMES`] selects nothing.
#[cfg(feature = "planted")]
#[must_use]
pub fn is_active(failpoint: Failpoint) -> bool {
    static CHOSEN: std::sync::OnceLock<Option<Failpoint>> = std::sync::OnceLock::new();
    let choose = || {
        let name = std::env::var("ORBIT_PLANT").ok()?;
        NAMES.into_iter().find(|(known, _)| *known == name).map(|(_, failpoint)| failpoint)
    };
    *CHOSEN.get_or_init(choose) == Some(failpoint)
}

/// A test mode, in which requests treat every shard as remote. It needs a build with failpoints, and the variable
/// `ORBIT_PLANT=remote-shards`.
#[doc(hidden)]
#[must_use]
pub fn ignores_local_replicas() -> bool {
    named::is_active("remote-shards")
}
