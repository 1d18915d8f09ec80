//! The values of `Part::kind`.

/// Labels a part for readers of the log. The state machine ignores it.
///
/// The numbers are stored, so they never change and are never reused. The kinds of all crates are listed here, which
/// makes a duplicate number a compile error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
#[repr(u32)]
pub enum PartKind {
    /// The events and rows of one execution.
    Execution = 1,
    /// A deployment of workflow definitions.
    Definitions = 2,
    /// The creation of the cluster record, or of its first node row.
    Bootstrap = 3,
    /// The removal of delivered outbox messages.
    Delivered = 4,
    /// The deletion of expired data, or the backfill of the search index.
    Retention = 5,
    /// The progress of a batch operation.
    Batch = 6,
    /// A change of node rows.
    Members = 7,
    /// A log barrier or a cluster format upgrade. Released logs use this number for both. Only a barrier has an
    /// `execution_id`, and only an upgrade has writes.
    BarrierOrUpgrade = 8,
    /// The position up to which a shard's traces have been exported.
    TraceCheckpoint = 9,
    /// The registration of a polling worker.
    Registration = 10,
    /// Repairs after a quorum recovery.
    Recovery = 11,
    /// Backup bookkeeping: an epoch marker, a log pin, a progress record, or the end of a restored cluster's pause.
    Backup = 12,
    /// A change of a schedule, with the messages that it sends.
    Schedule = 13,
    /// A change of a limit or of its permits.
    Limit = 14,
    /// A change of the signals and waits of a correlation key.
    Topic = 15,
    /// A change of a webhook, or the record of a delivery.
    Webhook = 16,
    /// A change of the placement of replicas.
    Placement = 17,
    /// An addition to the activity counts of a workflow.
    Activity = 18,
}

impl From<PartKind> for u32 {
    fn from(kind: PartKind) -> Self {
        kind as Self
    }
}
