//! Counts of each workflow's starts, failures and durations over time.
//!
//! ```text
//!   ACTIVITY  workflow 00 │ period u8 │ slot u8     ActivityRow
//! ```
//!
//! The slots of a period form a ring: a new interval overwrites the oldest. So no row has to expire.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_wire::engine::ActivityRow;

use super::table;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;

const ACTIVITY: Table = table::table(26);
const MINUTE_MS: u64 = 60_000;
/// The leading bits of a duration that are kept.
const DURATION_BITS: u32 = 4;
/// Maximum error codes of a row. Workers choose codes freely, so further ones share a name.
const CODES_MAX: usize = 20;
const OTHER_CODES: &str = "OTHER";

/// The time span of a chart.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    name: &'static str,
    tag: u8,
    pub(crate) interval_ms: u64,
    intervals: u64,
}

impl Period {
    /// The period with the shortest intervals. Those of all others are multiples.
    pub(crate) const HOUR: Self = Self { name: "hour", tag: b'h', interval_ms: MINUTE_MS, intervals: 60 };
    pub(crate) const ALL: [Self; 4] = [
        Self::HOUR,
        Self { name: "day", tag: b'd', interval_ms: 15 * MINUTE_MS, intervals: 96 },
        Self { name: "week", tag: b'w', interval_ms: 120 * MINUTE_MS, intervals: 84 },
        Self { name: "month", tag: b'm', interval_ms: 480 * MINUTE_MS, intervals: 90 },
    ];

    pub(crate) fn named(name: &str) -> Result<Self> {
        let unknown = || Error::new(Code::InvalidRequest, "`period` must be hour, day, week or month");
        Self::ALL.into_iter().find(|period| period.name == name).ok_or_else(unknown)
    }

    /// The start of the interval that contains a time.
    pub(crate) fn start_ms(self, time_ms: u64) -> u64 {
        time_ms - time_ms % self.interval_ms
    }

    /// The starts of the intervals up to now, oldest first.
    pub(crate) fn starts_ms(self, now_ms: u64) -> impl Iterator<Item = u64> {
        (0..self.intervals).rev().filter_map(move |age| self.start_ms(now_ms).checked_sub(age * self.interval_ms))
    }

    pub(crate) fn prefix(self, workflow: &str) -> Vec<u8> {
        ordered(ACTIVITY, &[workflow.as_bytes(), &[0, self.tag]].concat())
    }

    pub(crate) fn key(self, workflow: &str, time_ms: u64) -> Vec<u8> {
        // The cast is lossless: a period has fewer than 256 intervals.
        [self.prefix(workflow), vec![(time_ms / self.interval_ms % self.intervals) as u8]].concat()
    }
}

pub(crate) fn all() -> KeyRange {
    KeyRange::prefix(&ordered(ACTIVITY, &[]))
}

pub(crate) fn decode(row: &[u8]) -> Result<ActivityRow> {
    table::decode("activity", row).map_err(of_storage)
}

/// True if a row is in the slot of its interval.
pub(crate) fn belongs_at(key: &[u8], row: &ActivityRow) -> bool {
    let workflow = key.get(all().from.len()..).and_then(table::text);
    workflow.is_some_and(|(name, _)| Period::ALL.iter().any(|period| period.key(name, row.start_ms) == key))
}

pub(crate) fn add(sum: &mut ActivityRow, more: &ActivityRow) {
    sum.started += more.started;
    sum.failed += more.failed;
    sum.cancelled += more.cancelled;
    sum.expected_failures += more.expected_failures;
    for (code, count) in &more.failures_by_code {
        let has_room = sum.failures_by_code.len() < CODES_MAX || sum.failures_by_code.contains_key(code);
        *sum.failures_by_code.entry(if has_room { code.as_str() } else { OTHER_CODES }.to_owned()).or_default() +=
            count;
    }
    sum.failed_attempts += more.failed_attempts;
    for (duration_ms, count) in &more.durations {
        *sum.durations.entry(*duration_ms).or_default() += count;
    }
}

/// The new content of a slot. `None` if a later interval has taken it, unless that came from a clock that was ahead.
pub(crate) fn updated(mut stored: ActivityRow, more: ActivityRow, now_ms: u64) -> Option<ActivityRow> {
    if stored.start_ms == more.start_ms {
        add(&mut stored, &more);
        return Some(stored);
    }
    (!(more.start_ms..=now_ms).contains(&stored.start_ms)).then_some(more)
}

/// The middle of the histogram bucket of a duration.
pub(crate) fn rounded_ms(duration_ms: u64) -> u64 {
    let width = 1 << (u64::BITS - duration_ms.leading_zeros()).saturating_sub(DURATION_BITS);
    duration_ms - duration_ms % width + width / 2
}

pub(crate) fn percentile_ms(row: &ActivityRow, percent: u64) -> Option<u64> {
    let (rank, mut seen) = ((row.durations.values().sum::<u64>() * percent).div_ceil(100), 0);
    row.durations.iter().find_map(|(duration_ms, count)| {
        seen += count;
        (seen >= rank).then_some(*duration_ms)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slot_holds_only_its_newest_interval() {
        let hour_ms = 60 * MINUTE_MS;
        assert_eq!(Period::HOUR.key("w", 61 * MINUTE_MS), ordered(ACTIVITY, b"w\0h\x01"));
        let row = |hour: u64, started| ActivityRow { start_ms: hour * hour_ms, started, ..ActivityRow::default() };
        let after = |stored_hour| updated(row(stored_hour, 5), row(2, 1), 3 * hour_ms);
        assert_eq!([1, 2, 3, 4].map(after), [Some(row(2, 1)), Some(row(2, 6)), None, Some(row(2, 1))]);
    }

    proptest::proptest! {
        #[test]
        fn percentiles_are_within_seven_percent(mut all in proptest::collection::vec(0..1_u64 << 30, 100)) {
            let mut row = ActivityRow::default();
            for ms in &all {
                *row.durations.entry(rounded_ms(*ms)).or_default() += 1;
            }
            all.sort_unstable();
            for (percent, exact) in [(50, all[49]), (95, all[94])] {
                assert!(percentile_ms(&row, percent).unwrap().abs_diff(exact) * 100 <= exact * 7);
            }
        }
    }
}
