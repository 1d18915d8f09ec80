//! The reasons why an execution needs an operator.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A kind of problem. The order is that of urgency.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ProblemKind {
    InternalError,
    Stalled,
    TimeAhead,
    Suspended,
    NoWorker,
    Retrying,
    LongAttempt,
    LongPause,
    RefusedMigration,
    CompensationFailed,
    LateSuccess,
    RepeatedSignal,
    DroppedSignal,
    Failed,
    CancelledRerun,
    UncertainEffects,
}

impl ProblemKind {
    /// The kinds in the order of the API's groups. A new kind goes last, so that the others keep their positions.
    pub(crate) const ALL: [Self; 16] = [
        Self::InternalError,
        Self::Suspended,
        Self::NoWorker,
        Self::Retrying,
        Self::LongPause,
        Self::RefusedMigration,
        Self::CompensationFailed,
        Self::Failed,
        Self::Stalled,
        Self::UncertainEffects,
        Self::TimeAhead,
        Self::LongAttempt,
        Self::LateSuccess,
        Self::DroppedSignal,
        Self::CancelledRerun,
        Self::RepeatedSignal,
    ];
    /// The kinds that an unfinished execution can have. A long attempt may be healthy, so a batch must name it.
    const STUCK: [Self; 8] = [
        Self::InternalError,
        Self::Stalled,
        Self::TimeAhead,
        Self::Suspended,
        Self::NoWorker,
        Self::Retrying,
        Self::LongPause,
        Self::RefusedMigration,
    ];
    /// The kinds that give an execution its error code.
    pub(crate) const ERRORS: [Self; 3] = [Self::Suspended, Self::Retrying, Self::Failed];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::InternalError => "internal_error",
            Self::Stalled => "stalled",
            Self::TimeAhead => "time_ahead",
            Self::Suspended => "suspended",
            Self::NoWorker => "no_worker",
            Self::Retrying => "retrying",
            Self::LongAttempt => "long_attempt",
            Self::LongPause => "long_pause",
            Self::RefusedMigration => "refused_migration",
            Self::CompensationFailed => "compensation_failed",
            Self::Failed => "failed",
            Self::UncertainEffects => "uncertain_effects",
            Self::LateSuccess => "late_success",
            Self::DroppedSignal => "dropped_signal",
            Self::CancelledRerun => "cancelled_rerun",
            Self::RepeatedSignal => "repeated_signal",
        }
    }

    /// True for a problem that follows from an open item of a ledger.
    pub(crate) fn is_open_item(self) -> bool {
        self.is_since_ledger() || matches!(self, Self::CompensationFailed | Self::UncertainEffects)
    }

    /// True for a kind that nodes before format 6 do not know.
    pub(crate) fn is_since_ledger(self) -> bool {
        matches!(self, Self::LateSuccess | Self::DroppedSignal | Self::CancelledRerun | Self::RepeatedSignal)
    }

    /// The statuses of the executions that can have this problem. An open item can go with any status, but has these
    /// if its run has no mark.
    pub(crate) fn statuses(self) -> &'static [&'static str] {
        match self {
            Self::InternalError | Self::Stalled => &["RUNNING", "PAUSED", "CONTINUED"],
            Self::Suspended | Self::RefusedMigration | Self::TimeAhead | Self::LongAttempt => &["RUNNING", "PAUSED"],
            Self::NoWorker | Self::Retrying => &["RUNNING"],
            Self::LongPause => &["PAUSED"],
            Self::CompensationFailed
            | Self::UncertainEffects
            | Self::LateSuccess
            | Self::DroppedSignal
            | Self::RepeatedSignal => &["FAILED", "TIMED_OUT", "CANCELLED"],
            Self::CancelledRerun => &["CANCELLED"],
            Self::Failed => &["FAILED", "TIMED_OUT"],
        }
    }
}

/// The value of the `problem` filter: one kind, or `stuck`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProblemFilter(Option<ProblemKind>);

impl ProblemFilter {
    /// All values.
    pub fn all() -> impl Iterator<Item = Self> {
        std::iter::once(None).chain(ProblemKind::ALL.map(Some)).map(Self)
    }

    /// The value with this name, ignoring case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|filter| filter.name().eq_ignore_ascii_case(name))
    }

    /// The name in the API and in stored batches.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.0.map_or("stuck", ProblemKind::name)
    }

    pub(crate) fn kinds(&self) -> &[ProblemKind] {
        self.0.as_ref().map_or(&ProblemKind::STUCK, std::slice::from_ref)
    }
}

impl Serialize for ProblemFilter {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for ProblemFilter {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        Self::named(&name).ok_or_else(|| D::Error::custom(format!("unknown problem {name}")))
    }
}
