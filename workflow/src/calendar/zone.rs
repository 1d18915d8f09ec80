//! Time zones. Their rules come from the IANA database compiled into the binary, never from the host.

use std::sync::LazyLock;

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone, TimeZoneDatabase};

use super::{Calendar, DAY_MS, TIMES_MS};
use crate::excerpt::excerpt;

static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

/// An IANA time zone or a fixed offset.
#[derive(Clone, Debug)]
pub struct Zone {
    rules: TimeZone,
    /// The name of a fixed offset, such as `+02:00`.
    offset_name: Option<String>,
}

impl Zone {
    /// Parses an IANA name in any letter case, or an offset such as `+02:00`.
    ///
    /// # Errors
    ///
    /// A message that suggests a similar name if there is one.
    pub fn parse(name: &str) -> Result<Self, String> {
        Self::find(name).ok_or_else(|| {
            let name = excerpt(name);
            match suggestion(&name) {
                Some(known) => format!("unknown time zone `{name}`; did you mean `{known}`?"),
                None => format!("unknown time zone `{name}`; write an IANA name such as Europe/Berlin, or UTC"),
            }
        })
    }

    /// Like [`Self::parse`], without the costly search for a suggestion.
    pub(crate) fn find(name: &str) -> Option<Self> {
        if let Some((seconds, name)) = fixed_zone(name) {
            return Some(Self { rules: TimeZone::fixed(Offset::from_seconds(seconds).ok()?), offset_name: Some(name) });
        }
        Some(Self { rules: ZONES.get(name).ok().filter(|zone| !zone.is_unknown())?, offset_name: None })
    }

    /// The default zone.
    #[must_use]
    pub fn utc() -> Self {
        Self { rules: TimeZone::UTC, offset_name: None }
    }

    /// The name in its canonical letter case. An alias keeps its own name.
    #[must_use]
    pub fn name(&self) -> &str {
        self.offset_name.as_deref().or(self.rules.iana_name()).unwrap_or("UTC")
    }

    /// The instant plus the zone's offset at that instant.
    #[must_use]
    pub fn local_ms(&self, at_ms: u64) -> i64 {
        self.to_local(i64::try_from(at_ms).unwrap_or(i64::MAX))
    }

    /// Formats an instant like `Mon 2026-12-28 02:00:00 +01:00`. It is clamped to the end of the year 9999.
    #[must_use]
    pub fn display(&self, at_ms: u64) -> String {
        let at_ms = i64::try_from(at_ms).unwrap_or(i64::MAX).min(*TIMES_MS.end());
        let offset_seconds = self.rules.to_offset(timestamp(at_ms)).seconds();
        let local = Calendar::at(at_ms, offset_seconds);
        let (weekday, rest) = (local.time.strftime("%a"), local.time.strftime("%m-%d %T"));
        format!("{weekday} {}-{rest} {}", local.year(), format_offset(offset_seconds, ":"))
    }

    /// The offset in seconds at an instant, and its abbreviation, such as `CEST`.
    pub(crate) fn offset_and_abbreviation(&self, at_ms: i64) -> (i32, String) {
        let info = self.rules.to_offset_info(timestamp(at_ms));
        (info.offset().seconds(), self.offset_name.as_deref().unwrap_or(info.abbreviation()).to_owned())
    }

    pub(crate) fn to_local(&self, at_ms: i64) -> i64 {
        at_ms.saturating_add(self.offset_ms(at_ms))
    }

    /// The first instant whose local time is `local_ms` or later: the first pass of a repeated time, and the end of
    /// the gap for a skipped one.
    pub(crate) fn to_instant(&self, local_ms: i64) -> i64 {
        // Start the search a day earlier, because every offset is less than a day.
        let mut from_ms = local_ms - DAY_MS;
        loop {
            let at_ms = from_ms.max(local_ms - self.offset_ms(from_ms));
            match self.transition_after(from_ms) {
                Some(transition_ms) if transition_ms <= at_ms => from_ms = transition_ms,
                _ => return at_ms,
            }
        }
    }

    pub(super) fn offset_ms(&self, at_ms: i64) -> i64 {
        i64::from(self.rules.to_offset(timestamp(at_ms)).seconds()) * 1_000
    }

    /// The next instant at which the offset can change. It is strictly later, so a loop over transitions ends.
    pub(super) fn transition_after(&self, at_ms: i64) -> Option<i64> {
        let transition = self.rules.following(timestamp(at_ms)).next()?;
        Some(transition.timestamp().as_millisecond()).filter(|transition_ms| *transition_ms > at_ms)
    }
}

/// Clamps an instant to jiff's range, which ends on 30 December 9999. No zone changes its offset on the 31st.
fn timestamp(at_ms: i64) -> Timestamp {
    Timestamp::from_second(at_ms.div_euclid(1_000)).unwrap_or(Timestamp::MAX)
}

/// The zone whose name or city is closest to `name`. A short name must match exactly: `PST` is no typo of `EST`.
fn suggestion(name: &str) -> Option<String> {
    let name = name.to_ascii_lowercase();
    let candidates = ZONES.available().map(|known| {
        let full = known.as_str().to_ascii_lowercase();
        let city = full.rsplit('/').next().filter(|_| !name.contains('/'));
        (strsim::osa_distance(&name, city.unwrap_or(&full)), known.as_str().to_owned())
    });
    // The signs of the `Etc/GMT+2` zones are inverted, so suggesting one would mislead.
    let (distance, known) = candidates.filter(|(_, known)| !known.contains("GMT")).min()?;
    (distance <= (name.len() / 5).min(2)).then_some(known)
}

/// Formats a UTC offset as hours and minutes, rounded to the nearest minute.
pub(crate) fn format_offset(seconds: i32, separator: &str) -> String {
    let (sign, minutes) = (if seconds < 0 { '-' } else { '+' }, (seconds.abs() + 30) / 60);
    format!("{sign}{:02}{separator}{:02}", minutes / 60, minutes % 60)
}

/// Parses a fixed-offset zone such as `+02:00`, `-09:30` or `02:00`. Returns its offset in seconds and its name.
fn fixed_zone(zone: &str) -> Option<(i32, String)> {
    let (hours, minutes) = zone.strip_prefix(['+', '-']).unwrap_or(zone).split_once(':')?;
    let number = |digits: &str, end: i32| {
        let is_two_digits = digits.len() == 2 && digits.bytes().all(|byte| byte.is_ascii_digit());
        digits.parse::<i32>().ok().filter(|number| is_two_digits && *number < end)
    };
    let seconds = number(hours, 24)? * 3_600 + number(minutes, 60)? * 60;
    let seconds = if zone.starts_with('-') { -seconds } else { seconds };
    Some((seconds, format_offset(seconds, ":")))
}
