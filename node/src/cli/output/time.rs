//! Times as people read and write them.

use chrono::{DateTime, Datelike};
use workflow::expression::text::parse_duration_ms;

use crate::util::unix_time;

/// A moment of the command line: how long ago, or what a node reads.
#[allow(clippy::unnecessary_wraps, reason = "the form of a parser of arguments; the node says what is no time")]
pub(crate) fn moment(text: &str) -> Result<String, String> {
    let now_ms = u64::try_from(unix_time().as_millis()).unwrap_or(u64::MAX);
    Ok(ago(text, now_ms).map_or_else(|| text.to_owned(), |ms| ms.to_string()))
}

fn ago(text: &str, now_ms: u64) -> Option<u64> {
    parse_duration_ms(text).map(|ms| now_ms.saturating_sub(ms))
}

/// Formats a Unix time in milliseconds as `2026-01-31 12:00:00Z`.
pub(crate) fn seconds(ms: u64) -> String {
    format_utc(ms, "%m-%d %TZ")
}

/// Formats a Unix time in milliseconds as `2026-01-31 12:00:00.123Z`.
pub(crate) fn milliseconds(ms: u64) -> String {
    format_utc(ms, "%m-%d %T%.3fZ")
}

fn format_utc(ms: u64, after_year: &str) -> String {
    // A timer may be due after the last year that chrono supports. The calendar repeats every 400 years.
    const CYCLE_MS: u64 = 146_097 * 86_400_000;
    let time = DateTime::UNIX_EPOCH + std::time::Duration::from_millis(ms % CYCLE_MS);
    let year = u64::from(time.year().unsigned_abs()) + ms / CYCLE_MS * 400;
    format!("{year}-{}", time.format(after_year))
}

#[cfg(test)]
mod tests {
    use super::{ago, milliseconds, moment, seconds};

    #[test]
    fn what_is_no_duration_is_left_to_the_node() {
        assert_eq!(ago("1h30m", 5_400_001), Some(1));
        assert_eq!(ago("1d", 5), Some(0));
        for text in ["1769860800123", "0", "2026-01-31T12:00:00Z", "yesterday", ""] {
            assert_eq!(moment(text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn moments_read_as_on_a_calendar() {
        assert_eq!(seconds(0), "1970-01-01 00:00:00Z");
        assert_eq!(seconds(951_782_400_000), "2000-02-29 00:00:00Z");
        assert_eq!(seconds(1_735_689_599_999), "2024-12-31 23:59:59Z");
        assert_eq!(seconds(4_107_542_400_000), "2100-03-01 00:00:00Z");
        assert_eq!(milliseconds(1_769_860_800_123), "2026-01-31 12:00:00.123Z");
    }

    #[test]
    fn distant_times_are_formatted() {
        assert_eq!(seconds(253_402_300_800_000), "10000-01-01 00:00:00Z");
        assert_eq!(milliseconds(u64::MAX), "584556019-04-03 14:25:51.615Z");
    }
}
