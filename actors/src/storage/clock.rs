//! Detects a jump of the cluster's time, and keeps retention from following it (decision 0504).
//!
//! A node without peers cannot tell a wrong clock from a long downtime, so both count as a jump.

use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::key::ordered;
use orbit_wire::engine::ClockRecord;

use super::backup::CLUSTER_ROWS;
use super::table;
use crate::error::Result;

const HOUR_MS: u64 = 3_600_000;
/// Age at which the record is updated.
pub(crate) const UPDATE_AFTER_MS: u64 = HOUR_MS;
/// A longer gap after the last update is a jump.
const GAP_MAX_MS: u64 = 24 * HOUR_MS;
/// Retention waits for as long as the jump was, up to this limit. It covers a weekend.
const WAIT_MAX_MS: u64 = 72 * HOUR_MS;
/// Shard time that is further ahead of the wall clock is reported, and retention does not follow it.
pub(crate) const AHEAD_MAX_MS: u64 = 600_000;

pub(crate) fn key() -> Vec<u8> {
    ordered(CLUSTER_ROWS, b"c")
}

pub(crate) fn stored(meta: &GroupHandle) -> Result<Option<ClockRecord>> {
    meta.read(|reader| table::get(reader, "clock", &key()))
}

/// The record after an update at `now_ms`.
pub(crate) fn advance(stored: Option<ClockRecord>, now_ms: u64) -> ClockRecord {
    match stored {
        Some(old) if now_ms.saturating_sub(old.seen_ms) > GAP_MAX_MS => {
            // A second gap during the wait must not confirm the first.
            let jump_from_ms = if is_waiting(old) { old.jump_from_ms } else { old.seen_ms };
            ClockRecord { seen_ms: now_ms, jump_from_ms, jump_to_ms: now_ms }
        }
        _ => ClockRecord { seen_ms: now_ms, ..stored.unwrap_or_default() },
    }
}

/// The start and length of the jump for which retention still waits. It need not be stored yet.
pub(crate) fn recent_jump(meta: &GroupHandle, now_ms: u64) -> Result<Option<(u64, u64)>> {
    let record = advance(stored(meta)?, now_ms);
    Ok(is_waiting(record).then_some((record.jump_from_ms, record.jump_to_ms.saturating_sub(record.jump_from_ms))))
}

fn is_waiting(ClockRecord { seen_ms, jump_from_ms, jump_to_ms }: ClockRecord) -> bool {
    seen_ms < jump_to_ms.saturating_add(jump_to_ms.saturating_sub(jump_from_ms).min(WAIT_MAX_MS))
}

/// The time by which the data of `group` expires. Nothing expires while the record is unreadable.
pub(crate) fn retention_time_ms(meta: &GroupHandle, group: &GroupHandle) -> u64 {
    let now_ms = group.now_ms();
    let trusted_ms =
        recent_jump(meta, now_ms).map_or(0, |jump| jump.map_or(now_ms, |(from_ms, _)| from_ms.min(now_ms)));
    trusted_ms.min(group.wall_ms().saturating_add(AHEAD_MAX_MS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gap_during_the_wait_extends_the_jump_and_a_later_gap_is_a_new_one() {
        let jump_after = |days: &[u64]| {
            let record = days.iter().fold(None, |stored, day| Some(advance(stored, day * 24 * HOUR_MS))).unwrap();
            is_waiting(record).then_some([record.jump_from_ms, record.jump_to_ms].map(|ms| ms / HOUR_MS / 24))
        };
        assert_eq!(jump_after(&[1, 2, 3]), None);
        assert_eq!(jump_after(&[1, 41, 43]), Some([1, 43]));
        assert_eq!(jump_after(&[1, 41, 42, 43, 44]), None);
        assert_eq!(jump_after(&[1, 41, 42, 43, 44, 50]), Some([44, 50]));
    }
}
