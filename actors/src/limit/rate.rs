//! The text form of a rate, such as `50/s` or `100/15m`.

use orbit_wire::engine::Rate;
use workflow::expression::text::parse_duration_ms;

const TEXT_BYTES_MAX: usize = 64;
const PERIOD_MAX_MS: u64 = 30 * 86_400_000;
const PER_MS_MAX: u64 = 10;
const EXPECTED: &str = "expected a whole number and a period, such as 50/s, 1/min or 100/15m";

/// Parses a rate in any letter case. The error says what to write instead.
pub(crate) fn parse_rate(text: &str) -> Result<Rate, &'static str> {
    let (count, period) = text.split_once('/').filter(|_| text.len() <= TEXT_BYTES_MAX).ok_or(EXPECTED)?;
    let (count, period_ms) = (count.trim(), period_ms(&period.trim().to_ascii_lowercase()).ok_or(EXPECTED)?);
    if count.is_empty() || !count.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(EXPECTED);
    }
    match count.parse::<u32>() {
        Ok(0) => Err("a rate must be above 0; to hold all work, set `concurrency` to 0"),
        _ if !(1..=PERIOD_MAX_MS).contains(&period_ms) => Err("the period must be from 1ms to 30d"),
        Ok(count) if u64::from(count) <= period_ms * PER_MS_MAX => Ok(Rate { count, period_ms }),
        Ok(_) => Err("the maximum is 10000/s"),
        Err(_) => Err("the number is too large; the maximum is 10000/s"),
    }
}

/// Reads a duration whose number may be omitted, and whose last unit may be a word.
fn period_ms(text: &str) -> Option<u64> {
    let number = text.trim_end_matches(|letter: char| letter.is_ascii_lowercase());
    let unit = match &text[number.len()..] {
        "sec" | "second" | "seconds" => "s",
        "min" | "minute" | "minutes" => "m",
        "hour" | "hours" => "h",
        "day" | "days" => "d",
        unit => unit,
    };
    // Refuse fractions, because rounding a period down to milliseconds would raise the rate.
    let number = Some(number.trim_end()).filter(|number| !number.contains('.'))?;
    parse_duration_ms(&format!("{}{unit}", if number.is_empty() { "1" } else { number }))
}

/// The normalized text, which uses the largest unit that divides the period.
pub(crate) fn rate_text(rate: &Rate) -> String {
    match in_largest_unit(rate.period_ms) {
        (1, "m") => format!("{}/min", rate.count),
        (1, unit) => format!("{}/{unit}", rate.count),
        (number, unit) => format!("{}/{number}{unit}", rate.count),
    }
}

/// The normalized text of a duration.
pub(crate) fn duration_text(ms: u64) -> String {
    let (number, unit) = in_largest_unit(ms);
    format!("{number}{unit}")
}

fn in_largest_unit(total_ms: u64) -> (u64, &'static str) {
    let units = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000)];
    let (unit, unit_ms) = units.into_iter().find(|(_, ms)| total_ms.is_multiple_of(*ms)).unwrap_or(("ms", 1));
    (total_ms / unit_ms, unit)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::sample::select;

    use super::*;

    #[test]
    fn spellings_of_a_rate_have_one_normal_form() {
        for (normal, spellings) in [
            ("50/s", "50/s,50/1s,50/S,050/1000ms, 50 / Second "),
            ("1/min", "1/min,1/m,1/MIN,1/60s,1/1minute"),
            ("100/15m", "100/15m,100/15Min,100/900s,100/15 minutes"),
            ("7/90m", "7/1h30m"),
            ("1/30d", "1/720h,1/30days"),
            ("10000/s", "10000/sec"),
        ] {
            for text in spellings.split(',') {
                assert_eq!(rate_text(&parse_rate(text).unwrap()), normal, "{text}");
            }
        }
    }

    #[test]
    fn refusals_say_what_to_write() {
        for (advice, texts) in [
            ("such as 50/s", ",50,/s,50/,50/1,-1/s,+1/s,0.5/s,1/1.9ms,1/month,1/s/s,５/s,1/é"),
            ("`concurrency` to 0", "0/s,00/min"),
            ("1ms to 30d", "1/0s,1/30d1ms,1/18446744073709551615ms"),
            ("10000/s", "10001/s,11/ms,600001/min,99999999999999999999999/s"),
        ] {
            for text in texts.split(',') {
                assert!(parse_rate(text).unwrap_err().contains(advice), "{text}");
            }
        }
    }

    proptest! {
        #[test]
        fn a_rate_is_accepted_exactly_within_its_bounds(
            count in prop_oneof![0..100_u32, 0..1_000_000_u32],
            number in 0..60_u64,
            (unit, unit_ms) in select(vec![("mS", 1_u64), ("s", 1_000), ("Min", 60_000), ("D", 86_400_000)]),
        ) {
            let (text, period_ms) = (format!("{count}/{number}{unit}"), number * unit_ms);
            let is_valid = count > 0 && period_ms <= 2_592_000_000 && u64::from(count) * 1_000 <= period_ms * 10_000;
            prop_assert_eq!(parse_rate(&text).ok(), is_valid.then_some(Rate { count, period_ms }));
            let rate = Rate { count, period_ms };
            prop_assert_eq!(parse_rate(&rate_text(&rate)).ok(), is_valid.then_some(rate));
        }
    }
}
