//! Exponential backoff between retries.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// The first delay. It doubles with each retry.
const FIRST: Duration = Duration::from_millis(50);
/// The longest delay.
const LONGEST: Duration = Duration::from_secs(2);

/// Retry delays, with an optional deadline.
#[derive(Debug)]
pub struct Backoff {
    until: Option<Instant>,
    next: Duration,
}

impl Backoff {
    /// Retries until the deadline.
    pub fn new(until: Instant) -> Self {
        Self { until: Some(until), next: FIRST }
    }

    /// Retries indefinitely.
    pub fn without_deadline() -> Self {
        Self { until: None, next: FIRST }
    }

    /// Sleeps before the next attempt. Returns false if there is no time for another attempt before the deadline.
    pub async fn wait(&mut self, at_least: Option<Duration>) -> bool {
        let Some(pause) = self.pause(Instant::now(), at_least) else { return false };
        sleep(pause).await;
        true
    }

    /// Delay before the next attempt.
    fn pause(&mut self, now: Instant, at_least: Option<Duration>) -> Option<Duration> {
        let least = at_least.unwrap_or_default().min(LONGEST);
        let left = self.until.map_or(LONGEST, |until| until.saturating_duration_since(now));
        if left.is_zero() || least > left {
            return None;
        }
        // Shorten the last delay, so that the final attempt happens at the deadline.
        let pause = self.next.min(left).max(least);
        self.next = (self.next * 2).min(LONGEST);
        Some(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the time of each retry, for a backoff whose deadline is `whole` after the first attempt.
    fn tries(whole: Duration, at_least: Option<Duration>) -> Vec<Duration> {
        let began = Instant::now();
        let (mut backoff, mut now) = (Backoff::new(began + whole), began);
        std::iter::from_fn(|| {
            now += backoff.pause(now, at_least)?;
            Some(now - began)
        })
        .collect()
    }

    #[test]
    fn last_attempt_is_at_the_deadline() {
        // The last delay is shortened from 400 to 50 ms.
        assert_eq!(tries(Duration::from_millis(400), None), [50, 150, 350, 400].map(Duration::from_millis));
        for seconds in [0, 1, 5, 30] {
            let whole = Duration::from_secs(seconds);
            assert_eq!(tries(whole, None).last().copied().unwrap_or_default(), whole);
        }
    }

    #[test]
    fn backoff_honours_retry_after() {
        let second = Duration::from_secs(1);
        assert_eq!(tries(Duration::from_millis(2_500), Some(second)), [second, 2 * second]);
        assert_eq!(tries(second / 2, Some(second)), Vec::<Duration>::new());
    }
}
