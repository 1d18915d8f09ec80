//! Timers: rows ordered by due time, read in chunks.
//!
//! Only the next due time is in memory, so pending timers cost only disk. A cursor advances over the rows, so each
//! fires once. Timers armed behind the cursor are due or nearly due, and are kept in memory.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use orbit_raft::{Environment, Group};
use tokio::sync::{Notify, Semaphore};

use crate::storage::table::{self, Timer};

/// Maximum rows per read, and maximum fired timers that are not handled yet.
const IN_FLIGHT_MAX: usize = 512;

/// The timers of a shard.
#[derive(Debug)]
pub(crate) struct Timers {
    state: Mutex<TimerState>,
    pub(crate) changed: Notify,
    pub(crate) permits: Arc<Semaphore>,
}

impl Default for Timers {
    fn default() -> Self {
        Self { state: Mutex::default(), changed: Notify::new(), permits: Arc::new(Semaphore::new(IN_FLIGHT_MAX)) }
    }
}

#[derive(Debug, Default)]
struct TimerState {
    /// All rows below this key have fired. `None` before the first.
    cursor: Option<Vec<u8>>,
    /// Armed behind the cursor. Bounded by what commits arm within a moment.
    behind: BTreeSet<Timer>,
    /// The due time of the first row in front of the cursor, if there is one and it is known.
    next_ms: Option<u64>,
}

impl Timers {
    fn with<R>(&self, act: impl FnOnce(&mut TimerState) -> R) -> R {
        act(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// A timer has been written.
    pub(crate) fn arm(&self, timer: Timer) {
        let wake = self.with(|armed| {
            let known = armed.behind.first().map(|timer| timer.due_ms).min(armed.next_ms).or(armed.next_ms);
            let due_ms = timer.due_ms;
            if armed.cursor.as_ref().is_some_and(|cursor| timer.key() < *cursor) {
                armed.behind.insert(timer);
                return true;
            }
            if armed.next_ms.is_none_or(|next| due_ms < next) {
                armed.next_ms = Some(due_ms);
            }
            known.is_none_or(|known| due_ms < known)
        });
        if wake {
            self.changed.notify_one();
        }
    }

    /// Resets the cursor, so that all stored due timers fire again.
    pub(crate) fn restart(&self) {
        self.with(|armed| *armed = TimerState { next_ms: Some(0), ..TimerState::default() });
        self.changed.notify_one();
    }

    /// Wakes the timer loop to recompute its next deadline.
    pub(crate) fn wake(&self) {
        self.changed.notify_one();
    }

    /// Takes up to `limit` due timers.
    pub(crate) fn take_due<E: Environment>(&self, group: &Group<E>, now_ms: u64, limit: usize) -> Vec<Timer> {
        let cursor = self.with(|armed| armed.next_ms.filter(|next| *next <= now_ms).map(|_| armed.cursor.clone()));
        let mut due = Vec::new();
        if let Some(cursor) = cursor {
            due = self.read_due(group, cursor, now_ms, limit);
        }
        self.with(|armed| {
            while due.len() < limit && armed.behind.first().is_some_and(|timer| timer.due_ms <= now_ms) {
                due.extend(armed.behind.pop_first());
            }
        });
        due
    }

    fn read_due<E: Environment>(
        &self,
        group: &Group<E>,
        cursor: Option<Vec<u8>>,
        now_ms: u64,
        limit: usize,
    ) -> Vec<Timer> {
        let mut range = table::all_timers();
        if let Some(cursor) = cursor {
            range.from = cursor;
        }
        // One extra row gives the next due time. A timer armed concurrently is either behind the new cursor or lowers
        // `next_ms`.
        let rows = self.with(|armed| {
            let rows = group.read(|reader| reader.range(&range, limit + 1)).unwrap_or_else(|error| {
                tracing::error!(%error, "timers cannot be read");
                Vec::new()
            });
            let upto = table::due(None, now_ms);
            let (taken, rest): (Vec<_>, Vec<_>) =
                rows.into_iter().take(limit + 1).partition(|(key, _)| key[..] < upto.to[..]);
            let (taken, rest) = if taken.len() > limit {
                let mut taken = taken;
                let first = taken.split_off(limit);
                (taken, first)
            } else {
                (taken, rest)
            };
            if let Some((last, _)) = taken.last() {
                armed.cursor = Some([last, &[0][..]].concat());
            }
            armed.next_ms = rest.first().and_then(|(key, _)| Timer::from_key(key)).map(|timer| timer.due_ms);
            taken
        });
        rows.iter().filter_map(|(key, _)| Timer::from_key(key)).collect()
    }

    pub(crate) fn next_ms(&self) -> Option<u64> {
        self.with(|armed| {
            let behind = armed.behind.first().map(|timer| timer.due_ms);
            behind.into_iter().chain(armed.next_ms).min()
        })
    }
}
