//! The size limits of a run. A test can scale them down, so that a small random workload reaches each.

use std::cell::Cell;

/// A size limit that the rules enforce.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SizeLimit {
    /// Bytes of a computed payload.
    Payload,
    /// Bytes of a worker's output.
    TaskOutput,
    /// Bytes of the signals that an `await` collects.
    AwaitOutput,
    /// Stored bytes of a run's input and attributes.
    Creation,
    /// Stored bytes of the list in one `StepFanOut` or `CompensationStarted`.
    EventList,
    /// Unconsumed signals.
    Signals,
    /// Events of a history.
    HistoryEvents,
    /// Bytes of a history.
    HistoryBytes,
}

/// The scaled limits, in the order of the variants.
const SCALED: [(SizeLimit, u64); 8] = [
    (SizeLimit::Payload, 2_000),
    (SizeLimit::TaskOutput, 1_000),
    (SizeLimit::AwaitOutput, 3_000),
    (SizeLimit::Creation, 3_000),
    (SizeLimit::EventList, 1_000),
    (SizeLimit::Signals, 8),
    (SizeLimit::HistoryEvents, 200),
    (SizeLimit::HistoryBytes, 60_000),
];

thread_local! {
    /// One bit for each limit that was exceeded. `None` unless the limits are scaled.
    static EXCEEDED: Cell<Option<u32>> = const { Cell::new(None) };
}

impl SizeLimit {
    /// True if `size` is above `max`, or above the scaled limit in a test.
    pub(crate) fn is_exceeded(self, size: u64, max: u64) -> bool {
        let exceeded = EXCEEDED.get().filter(|_| size > SCALED[self as usize].1);
        exceeded.inspect(|bits| EXCEEDED.set(Some(bits | 1 << self as u32))).is_some() || size > max
    }

    /// For tests: scales the limits down on this thread.
    pub fn scale_down() {
        EXCEEDED.set(Some(0));
    }

    /// Restores the real limits on this thread. Returns the scaled limits that no run has exceeded.
    #[must_use]
    pub fn restore() -> Vec<Self> {
        let exceeded = EXCEEDED.take();
        let is_missed = |limit: &Self| exceeded.is_some_and(|bits| bits & 1 << *limit as u32 == 0);
        SCALED.into_iter().map(|(limit, _)| limit).filter(is_missed).collect()
    }
}
