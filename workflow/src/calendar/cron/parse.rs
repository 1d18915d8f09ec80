//! The syntax of cron expressions. Histories record these error messages through `nextCron`, so they must not change.

use super::{Cron, Days, EVERY_WEEK, LAST_WEEK, contains};
use crate::calendar::Month;
use crate::excerpt::excerpt;

/// Maximum length of an expression. It is more than twice the length of one that lists every value.
const BYTES_MAX: usize = 1_024;

const SEPARATORS: [char; 2] = [' ', '\t'];

struct Field {
    name: &'static str,
    min: usize,
    max: usize,
    /// The number of distinct values, which is also the largest step.
    period: usize,
    /// The names of the values from `min` on.
    names: &'static [&'static str],
}

const MONTHS: [&str; 12] = ["JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"];
const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

const MINUTE: Field = Field { name: "minute", min: 0, max: 59, period: 60, names: &[] };
const HOUR: Field = Field { name: "hour", min: 0, max: 23, period: 24, names: &[] };
const DAY: Field = Field { name: "day", min: 1, max: 31, period: 31, names: &[] };
const MONTH: Field = Field { name: "month", min: 1, max: 12, period: 12, names: &MONTHS };
const WEEKDAY: Field = Field { name: "weekday", min: 0, max: 7, period: 7, names: &WEEKDAYS };

impl Cron {
    /// Parses five fields, or a shorthand such as `@daily`.
    ///
    /// # Errors
    ///
    /// A message with the cause and the fix, if the syntax is invalid or no date matches.
    pub fn parse(text: &str) -> Result<Self, String> {
        parse(text).map_err(|cause| format!("invalid cron expression `{}`: {cause}", excerpt(text).escape_debug()))
    }
}

fn parse(text: &str) -> Result<Cron, String> {
    if text.len() > BYTES_MAX {
        return Err(format!("it is longer than {BYTES_MAX} bytes; use ranges and steps"));
    }
    if let Some(other) = text.chars().find(|c| !c.is_ascii_graphic() && !SEPARATORS.contains(c)) {
        return Err(format!("it contains U+{:04X}; use only printable ASCII, spaces and tabs", u32::from(other)));
    }
    let text = text.trim().to_ascii_uppercase();
    let [minute, hour, day, month, weekday] = split(expand(&text)?)?;
    let steps = [(MINUTE, minute), (HOUR, hour), (DAY, day), (MONTH, month), (WEEKDAY, weekday)];
    let mut cron = Cron {
        minutes: MINUTE.set(minute)?,
        hours: HOUR.set(hour)?,
        days: days(day, weekday)?,
        months: MONTH.set(month)?,
        is_fixed_time: !minute.contains(['*', '/']) && !hour.contains(['*', '/']),
        warnings: steps.iter().filter_map(|(field, text)| field.uneven_step(text)).collect(),
    };
    // Reject days that exist in none of the selected months, using the leap year 0 to allow 29 February. Weekday rules
    // need no check, because each matches in every month of some year.
    let mut months = (0..12).map(Month).filter(|month| contains(cron.months, month.number().into()));
    if !is_restricted(weekday) && !months.any(|month| cron.days.in_month(month, 1).next().is_some()) {
        return Err(format!("it never fires, because month {month} has no day {day}; write L for the last day"));
    }
    if is_restricted(day) && is_restricted(weekday) {
        cron.warnings.push(format!(
            "both the day `{day}` and the weekday `{weekday}` are restricted, so a date matches if either does; \
             for a rule like the first Monday, write * as the day and MON#1 as the weekday"
        ));
    }
    Ok(cron)
}

fn expand(text: &str) -> Result<&str, &'static str> {
    match text {
        "@HOURLY" => Ok("0 * * * *"),
        "@DAILY" | "@MIDNIGHT" => Ok("0 0 * * *"),
        "@WEEKLY" => Ok("0 0 * * 0"),
        "@MONTHLY" => Ok("0 0 1 * *"),
        "@YEARLY" | "@ANNUALLY" => Ok("0 0 1 1 *"),
        _ if text.starts_with("@EVERY") => Err("@every is not supported; use an interval"),
        _ if text.starts_with('@') => Err("unknown shorthand; write @hourly, @daily, @weekly, @monthly or @yearly"),
        _ if text.contains("TZ=") => Err("it cannot contain a time zone; give the time zone separately"),
        _ => Ok(text),
    }
}

fn split(text: &str) -> Result<[&str; 5], String> {
    let fields: Vec<_> = text.split_ascii_whitespace().collect();
    let count = fields.len();
    let fix = match count {
        6 | 7 => "remove the seconds at the start or the year at the end, or use an interval",
        _ => "for example, `0 2 * * *` is 02:00 every day",
    };
    fields.try_into().map_err(|_| format!("it needs five fields (minute hour day month weekday), not {count}; {fix}"))
}

fn is_restricted(day_field: &str) -> bool {
    !matches!(day_field, "*" | "?")
}

fn days(day: &str, weekday: &str) -> Result<Days, String> {
    let mut days = Days::default();
    if is_restricted(day) {
        for item in day.split(',') {
            match item {
                "L" => days.has_last = true,
                _ => days.numbers |= DAY.item(item)?,
            }
        }
    }
    if is_restricted(weekday) {
        for item in weekday.split(',') {
            let (weekdays, weeks) = weekday_item(item)?;
            for weekday in (0..=7).filter(|weekday| contains(weekdays, *weekday)) {
                days.weeks[weekday as usize % 7] |= weeks;
            }
        }
    } else if !is_restricted(day) {
        days.numbers = u64::MAX;
    }
    Ok(days)
}

/// The weekdays of a list item, and the weeks of a month in which they match.
fn weekday_item(item: &str) -> Result<(u64, u8), String> {
    if let Some((weekday, week)) = item.split_once('#') {
        let week = number(week).filter(|week| (1..=5).contains(week));
        let week = week.ok_or_else(|| format!("the weekday `{item}` needs a number from 1 to 5 after the #"))?;
        return Ok((1 << WEEKDAY.value(weekday)?, 1 << (week - 1)));
    }
    match item.strip_suffix('L') {
        Some("") => Err("L needs a weekday; write FRIL or 5L for the last Friday".to_owned()),
        Some(weekday) => Ok((1 << WEEKDAY.value(weekday)?, LAST_WEEK)),
        None => Ok((WEEKDAY.item(item)?, EVERY_WEEK)),
    }
}

impl Field {
    fn set(&self, text: &str) -> Result<u64, String> {
        if text == "*" {
            return self.item("*/1");
        }
        text.split(',').try_fold(0, |set, item| Ok(set | self.item(item)?))
    }

    /// The values of `n`, `a-b`, `a-b/s` or `*/s`.
    fn item(&self, item: &str) -> Result<u64, String> {
        let Self { name, min, max, period, .. } = *self;
        let (range, step) = item.split_once('/').map_or((item, None), |(range, step)| (range, Some(step)));
        let (first, last) = match (range.split_once('-'), step) {
            (Some((first, "SUN")), _) if name == WEEKDAY.name && first != "SUN" => (self.value(first)?, 7),
            (Some((first, last)), _) => (self.value(first)?, self.value(last)?),
            (None, Some(_)) if range == "*" => (min, max),
            (None, None) if range == "*" => return Err(format!("the {name} list contains *; write * alone")),
            (None, None) => return Ok(1 << self.value(range)?),
            (None, Some(step)) => {
                let first = self.value(range)?;
                return Err(format!("the {name} `{item}` has a step without a range; write {first}-{max}/{step}"));
            }
        };
        if first > last {
            return Err(format!("the {name} range `{range}` runs backward; write {first}-{max},{min}-{last}"));
        }
        let step = step.map_or(Some(1), number).filter(|step| (1..=period).contains(step)).ok_or_else(|| {
            format!("the {name} `{item}` needs a step from 1 to {period}; for a longer period, use an interval")
        })?;
        Ok((first..=last).step_by(step).fold(0, |set, value| set | (1 << value)))
    }

    fn value(&self, text: &str) -> Result<usize, String> {
        let Self { name, min, max, names, .. } = *self;
        let value = number(text).or_else(|| Some(min + names.iter().position(|name| *name == text)?));
        value.filter(|value| (min..=max).contains(value)).ok_or_else(|| match (text, names) {
            ("", _) => format!("the {name} field lacks a value; check its commas and ranges"),
            ("H", _) => "H is not supported; write a number, and use jitter to spread the load".to_owned(),
            (_, [first, .., last]) => format!("the {name} must be {min} to {max} or {first} to {last}, not `{text}`"),
            _ => format!("the {name} must be {min} to {max}, not `{text}`"),
        })
    }

    /// The warning for a step over the whole field whose last gap is shorter than the others.
    fn uneven_step(&self, text: &str) -> Option<String> {
        let Self { name, min, max, period, .. } = *self;
        let (range, step) = text.split_once('/')?;
        let step = number(step).filter(|_| range == "*" || range == format!("{min}-{max}"))?;
        // Months differ in length, so no step divides them all.
        (step > 1 && (name == DAY.name || !period.is_multiple_of(step))).then(|| {
            format!(
                "the step `{text}` is uneven: it restarts at {name} {min}, so not every gap is {step} {name}s; \
                 for equal gaps, use an interval"
            )
        })
    }
}

/// Parses digits only; `str::parse` also accepts a sign.
fn number(text: &str) -> Option<usize> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}
