//! Delays between retries.

use std::time::Duration;

/// Jittered delays that double from at most 100 ms to at most 5 s.
#[derive(Default)]
pub(crate) struct Backoff {
    ceiling: Duration,
}

impl Backoff {
    pub(crate) fn next_delay(&mut self) -> Duration {
        self.ceiling = (self.ceiling * 2).clamp(Duration::from_millis(100), Duration::from_secs(5));
        rand::random_range(self.ceiling / 2..self.ceiling)
    }
}
