//! Parses RFC 3339 times.
//!
//! The accepted syntax is part of the language and of the API. jiff's own parser accepts other forms of ISO 8601, and
//! rejects long fractions and the last day of 9999, so only the calendar comes from jiff.

use jiff::civil::{self, DateTime};

const UNIX_EPOCH: DateTime = civil::datetime(1970, 1, 1, 0, 0, 0, 0);

/// The milliseconds since 1970 of an RFC 3339 time in a search filter, rounded down.
///
/// It accepts more than the language's `timestamp()`: the year 0, U+2212 as the minus sign of an offset, and second 60,
/// which counts as the start of the next minute.
#[must_use]
pub fn parse_rfc3339_ms(text: &str) -> Option<i64> {
    Rfc3339::parse(text).map(|time| time.unix_seconds * 1_000 + time.micros / 1_000)
}

/// A parsed time.
pub(crate) struct Rfc3339 {
    /// The year as written.
    pub(crate) year: i16,
    pub(crate) is_leap_second: bool,
    pub(crate) unix_seconds: i64,
    /// The fraction of the second, truncated.
    pub(crate) micros: i64,
}

impl Rfc3339 {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let is = |at: usize, allowed: &[u8]| text.as_bytes().get(at).is_some_and(|byte| allowed.contains(byte));
        if !(is(4, b"-") && is(7, b"-") && is(10, b"Tt ") && is(13, b":") && is(16, b":")) {
            return None;
        }
        let field = |at: usize| two_digits(text.get(at..at + 2)?);
        let (year, second) = (i16::from(field(0)?) * 100 + i16::from(field(2)?), field(17)?);
        let minute = DateTime::new(year, field(5)?, field(8)?, field(11)?, field(14)?, 0, 0).ok()?;
        let rest = text.get(19..).filter(|_| second <= 60)?;
        let (fraction, offset) = match rest.strip_prefix('.') {
            Some(rest) => rest.split_at(rest.find(|c: char| !c.is_ascii_digit()).filter(|digits| *digits > 0)?),
            None => ("", rest),
        };
        Some(Self {
            year,
            is_leap_second: second == 60,
            unix_seconds: minute.duration_since(UNIX_EPOCH).as_secs() + i64::from(second) - offset_seconds(offset)?,
            micros: format!("{fraction:0<6.6}").parse().ok()?,
        })
    }
}

/// Parses `Z` or an offset such as `+02:00`.
fn offset_seconds(text: &str) -> Option<i64> {
    if matches!(text, "Z" | "z") {
        return Some(0);
    }
    let (hours, minutes) = text.strip_prefix(['+', '-', '\u{2212}'])?.split_once(':')?;
    let (hours, minutes) = (i64::from(two_digits(hours)?), i64::from(two_digits(minutes)?));
    let sign = if text.starts_with('+') { 1 } else { -1 };
    (hours < 24 && minutes < 60).then_some(sign * (hours * 3_600 + minutes * 60))
}

fn two_digits(text: &str) -> Option<i8> {
    text.parse().ok().filter(|_| text.len() == 2 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn timestamp_syntax_in_filters_is_backward_compatible() {
        for (text, ms) in [
            ("1970-01-01t00:00:00.0019z", Some(1)),
            ("1969-12-31 23:59:59.99999999999999999999Z", Some(-1)),
            ("1970-01-01T00:00:60.5Z", Some(60_500)),
            ("1970-01-01T00:00:00\u{2212}00:01", Some(60_000)),
            ("0000-01-01T00:00:00+23:59", Some(-62_167_305_540_000)),
            ("9999-12-31T23:59:60-23:59", Some(253_402_387_140_000)),
            ("1970-01-01T00:00:61Z", None),
            ("1970-01-01T00:00:00+24:00", None),
            ("1970-01-01T00:00:00+00:60", None),
            ("1970-01-01T00:00:00+0100", None),
            ("1970-01-01T00:00:00+01", None),
            ("1970-01-01T00:00:00+01:00:00", None),
            ("1970-01-01T00:00:00,5Z", None),
            ("1970-01-01T00:00:00Z[UTC]", None),
            ("1970-01-01T00:00Z", None),
            ("1970-01-01T00:00:+1Z", None),
            ("+001970-01-01T00:00:00Z", None),
        ] {
            assert_eq!(parse_rfc3339_ms(text), ms, "{text}");
        }
    }

    proptest! {
        #[test]
        fn unexpected_character_anywhere_is_rejected(at in 0_usize..29, foreign in "[a-s/ä€😀]") {
            let mut text = "2026-01-31T12:00:00.123+02:00".to_owned();
            text.replace_range(at..=at, &foreign);
            prop_assert_eq!(parse_rfc3339_ms(&text), None, "{}", text);
        }
    }
}
