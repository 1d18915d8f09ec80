//! What is worth a line of the log, once and not for every packet.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The same is said again after this.
const REPEAT_AFTER: Duration = Duration::from_secs(60);
/// How many different things are remembered. A peer that sends ever new nonsense is passed over beyond them.
const MESSAGES_MAX: usize = 64;

/// What was said lately, and when.
#[derive(Debug, Default)]
pub(super) struct LogThrottle(Mutex<BTreeMap<String, Duration>>);

impl LogThrottle {
    /// Whether it should be said. `now`: a clock that never goes back.
    pub(super) fn allow(&self, what: &str, now: Duration) -> bool {
        let mut told = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        told.retain(|_, at| now.saturating_sub(*at) < REPEAT_AFTER);
        if told.contains_key(what) || told.len() >= MESSAGES_MAX {
            return false;
        }
        told.insert(what.to_owned(), now);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_is_said_once_a_minute_and_nonsense_is_bounded() {
        let (told, second) = (LogThrottle::default(), Duration::from_secs(1));
        assert!(told.allow("a", second));
        assert!(!told.allow("a", second * 2));
        assert!(told.allow("b", second * 2));
        assert!(told.allow("a", second * 62));
        let news = (0..1_000).filter(|n| told.allow(&format!("{n}"), second * 63)).count();
        assert!(news < MESSAGES_MAX, "{news}");
        assert!(told.allow("later", second * 200));
    }
}
