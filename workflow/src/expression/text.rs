//! Parses durations and times, for expressions and documents.

use crate::rfc3339::Rfc3339;

/// The milliseconds of a duration like `250ms`, `30s`, `1.5s`, `1h30m`, `7d`: one or more numbers, each with its unit
/// (`ms`, `s`, `m`, `h`, `d`), added up exactly and rounded down. None for anything else, or beyond u64.
pub fn parse_duration_ms(text: &str) -> Option<u64> {
    sum_ms(text, &UNITS[..5])
}

/// As [`parse_duration_ms`], with an optional sign and the units `us` and `ns`. It rounds towards zero.
pub(super) fn parse_signed_duration_ms(text: &str) -> Option<i64> {
    let ms = i64::try_from(sum_ms(text.strip_prefix(['-', '+']).unwrap_or(text), &UNITS)?).ok()?;
    Some(if text.starts_with('-') { -ms } else { ms })
}

/// Each unit in milliseconds, as a factor and a divisor.
const UNITS: [(&str, u128, u128); 7] = [
    ("ms", 1, 1),
    ("s", 1_000, 1),
    ("m", 60_000, 1),
    ("h", 3_600_000, 1),
    ("d", 86_400_000, 1),
    ("us", 1, 1_000),
    ("ns", 1, 1_000_000),
];

fn sum_ms(text: &str, units: &[(&str, u128, u128)]) -> Option<u64> {
    // Sum in billionths of a millisecond. Further digits are cut off.
    let mut total: u128 = 0;
    let mut rest = text;
    while !rest.is_empty() || total == 0 && rest.len() == text.len() {
        let (whole, after) = digits(rest)?;
        let (fraction, after) = match after.strip_prefix('.') {
            Some(after) => digits(after)?,
            None => ("", after),
        };
        let (unit, factor, divisor) = units.iter().find(|(unit, ..)| after.starts_with(unit))?;
        let billionths: u128 = format!("{whole}{:0<9.9}", fraction).parse().ok()?;
        total = total.checked_add(billionths.checked_mul(*factor)? / divisor)?;
        rest = &after[unit.len()..];
    }
    u64::try_from(total / 1_000_000_000).ok()
}

fn digits(text: &str) -> Option<(&str, &str)> {
    let length = text.bytes().take_while(u8::is_ascii_digit).count();
    (length > 0).then(|| text.split_at(length))
}

/// The milliseconds since 1970 of an RFC 3339 time like `2026-01-31T12:00:00.5Z` or `…+02:00`, rounded to the nearest
/// (half to even). None for anything else: there is always a zone, and no second 60.
pub fn parse_timestamp_ms(text: &str) -> Option<i64> {
    let time = Rfc3339::parse(text).filter(|time| time.year > 0 && !time.is_leap_second && text.is_ascii())?;
    let (ms, rest) = (time.micros / 1_000, time.micros % 1_000);
    let rounds_up = rest > 500 || rest == 500 && ms % 2 == 1;
    Some(time.unix_seconds * 1_000 + ms + i64::from(rounds_up))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::rfc3339::parse_rfc3339_ms;

    #[test]
    fn durations() {
        for (text, ms) in [
            ("250ms", Some(250)),
            ("30s", Some(30_000)),
            ("1.5s", Some(1_500)),
            ("1.001s", Some(1_001)),
            ("1h30m", Some(5_400_000)),
            ("7d", Some(604_800_000)),
            ("0s", Some(0)),
            ("0s1s", Some(1_000)),
            ("0.5ms", Some(0)),
            ("0.5ms0.5ms", Some(1)),
            ("0.0000000001d", Some(0)),
            ("", None),
            ("5", None),
            ("s", None),
            ("1.s", None),
            (".5s", None),
            ("-1s", None),
            ("1 s", None),
            ("1w", None),
            ("1s ", None),
            ("99999999999999999999d", None),
            ("99999999999999999999999999999999999999999d", None),
        ] {
            assert_eq!(parse_duration_ms(text), ms, "{text}");
        }
    }

    #[test]
    fn timestamps() {
        for (text, ms) in [
            ("1970-01-01T00:00:01Z", Some(1_000)),
            ("1969-12-31T23:59:59.999Z", Some(-1)),
            ("2000-02-29T12:00:00+02:00", Some(951_818_400_000)),
            ("2026-11-30T06:00:00-05:30", Some(1_796_038_200_000)),
            ("2026-11-30t06:00:00.1234567z", Some(1_796_018_400_123)),
            ("1970-01-01T00:00:00.0005Z", Some(0)),
            ("1970-01-01T00:00:00.0015Z", Some(2)),
            ("0001-01-01T00:00:00Z", Some(-62_135_596_800_000)),
            ("9999-12-31T23:59:59Z", Some(253_402_300_799_000)),
            ("0000-01-01T00:00:00Z", None),
            ("2026-11-30T06:00:00\u{2212}05:30", None),
            ("2026-11-30T06:00:00", None),
            ("2026-11-30", None),
            ("2025-02-29T00:00:00Z", None),
            ("2026-13-01T00:00:00Z", None),
            ("2026-11-30T24:00:00Z", None),
            ("2026-11-30T06:00:60Z", None),
            ("2026-11-30T06:00:00.Z", None),
            ("2026-11-30T06:00:00Zz", None),
            ("2026-11-30T06:00:00+2:00", None),
            ("ä026-11-30T06:00:00Z", None),
            ("", None),
        ] {
            assert_eq!(parse_timestamp_ms(text), ms, "{text}");
        }
    }

    proptest! {
        #[test]
        fn times_printed_by_jiff_are_read_back(
            ms in -62_000_000_000_000_i64..253_000_000_000_000,
            offset_minutes in -1_439..=1_439,
        ) {
            let offset = jiff::tz::Offset::from_seconds(offset_minutes * 60).unwrap();
            let text = jiff::Timestamp::from_millisecond(ms).unwrap().display_with_offset(offset).to_string();
            prop_assert_eq!((parse_rfc3339_ms(&text), parse_timestamp_ms(&text)), (Some(ms), Some(ms)), "{}", text);
        }
    }
}
