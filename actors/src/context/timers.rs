//! Timers: rows ordered by due time, read in chunks.
//!
//! Pending timers cost only disk. A cursor advances over the rows, so each timer fires once. A new timer may sort
//! before the cursor, where the scan would miss it. Such a timer is due or nearly due, so it is kept in memory.
//!
//! While the cursor lags, [short timers](ShortTimers) overtake it: they fire ahead of the backlog. The other due timers
//! of the same execution fire with them, so that each execution's timers stay in order.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, PoisonError};

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::GroupHandle;
use tokio::sync::{Notify, Semaphore};

use super::extended_timeouts::ExtendedTimeouts;
use super::short_timers::ShortTimers;
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::index::Change;
use crate::storage::table::{self, Timer};

/// Maximum rows per read, and maximum fired timers that are not handled yet.
const IN_FLIGHT_MAX: usize = 512;
/// Pause before a failed scan is repeated.
const RETRY_MS: u64 = 1_000;
/// Short timers overtake the cursor once it lags by more than this.
const LAG_MS: u64 = 100;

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
    /// The timers of all rows below this key have fired. `None` until the first one fires.
    cursor: Option<Vec<u8>>,
    /// Timers armed behind the cursor. The set stays small, because it holds only timers from the latest commits.
    behind: BTreeSet<Timer>,
    /// The due time of the first row after the cursor, if there is such a row and its time is known.
    next_ms: Option<u64>,
    /// Identifies the scan whose result is still wanted.
    scan_id: u64,
    /// Timers armed during the current scan, which the scan may miss. `None` between scans.
    deferred: Option<Vec<Timer>>,
    short: ShortTimers,
    extended: ExtendedTimeouts,
    /// Timers that have fired ahead of the cursor, and whose rows still exist.
    ahead: BTreeSet<Timer>,
}

impl TimerState {
    /// Records a new timer. Returns true if the timer loop must recompute its deadline.
    fn arm(&mut self, timer: Timer) -> bool {
        if let Some(deferred) = &mut self.deferred {
            deferred.push(timer);
            return false;
        }
        if self.is_behind_cursor(&timer) {
            self.behind.insert(timer);
            return true;
        }
        let is_next = self.next_ms.is_none_or(|next_ms| timer.due_ms < next_ms);
        if is_next {
            self.next_ms = Some(timer.due_ms);
        }
        is_next
    }

    fn is_behind_cursor(&self, timer: &Timer) -> bool {
        self.cursor.as_ref().is_some_and(|cursor| timer.key() < *cursor)
    }

    fn has_fired(&self, timer: &Timer) -> bool {
        self.ahead.contains(timer) || (self.is_behind_cursor(timer) && !self.behind.contains(timer))
    }

    /// Marks a timer as fired out of the table's order. Returns false if it has fired already.
    fn claim(&mut self, timer: &Timer) -> bool {
        !self.has_fired(timer) && (self.behind.remove(timer) || self.ahead.insert(timer.clone()))
    }

    /// Takes the next short timer that is due, if the cursor lags.
    fn pop_short(&mut self, now_ms: u64) -> Option<Timer> {
        self.next_ms.filter(|next_ms| now_ms.saturating_sub(*next_ms) > LAG_MS)?;
        loop {
            let timer = self.short.pop_due(now_ms)?;
            if !self.has_fired(&timer) {
                return Some(timer);
            }
        }
    }

    /// Fills `due` up to `limit` with due timers from behind the cursor.
    fn take_behind(&mut self, now_ms: u64, limit: usize, due: &mut Vec<Timer>) {
        while due.len() < limit && self.behind.first().is_some_and(|timer| timer.due_ms <= now_ms) {
            due.extend(self.behind.pop_first());
        }
        let room = limit.saturating_sub(due.len());
        due.extend(std::iter::from_fn(|| self.extended.pop_due(now_ms)).take(room));
    }

    /// Begins a scan if a timer row is due. Returns the scan's id and the key range to read.
    fn begin_scan(&mut self, now_ms: u64) -> Option<(u64, KeyRange)> {
        self.next_ms.filter(|next_ms| *next_ms <= now_ms)?;
        self.scan_id += 1;
        self.deferred.get_or_insert_default();
        let all = table::all_timers();
        Some((self.scan_id, KeyRange { from: self.cursor.clone().unwrap_or(all.from), to: all.to }))
    }

    /// Moves the cursor past the first `limit` timers of `stored` that are due, and returns those that have not fired.
    fn finish_scan(&mut self, mut stored: Vec<Timer>, now_ms: u64, limit: usize) -> Vec<Timer> {
        let due = stored.partition_point(|timer| timer.due_ms <= now_ms).min(limit);
        self.next_ms = stored.get(due).map(|timer| timer.due_ms);
        stored.truncate(due);
        if let Some(last) = stored.last() {
            self.cursor = Some([last.key(), vec![0]].concat());
        }
        for timer in self.deferred.take().into_iter().flatten().filter(|timer| !stored.contains(timer)) {
            self.arm(timer);
        }
        stored.retain(|timer| !self.ahead.contains(timer));
        while self.ahead.first().is_some_and(|timer| self.is_behind_cursor(timer)) {
            self.ahead.pop_first();
        }
        stored
    }
}

impl Timers {
    fn with<R>(&self, act: impl FnOnce(&mut TimerState) -> R) -> R {
        act(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Records the timer rows that a commit of `workflow` has written and deleted.
    pub(super) fn update(&self, workflow: &str, changes: &[Change], now_ms: impl Fn() -> u64) {
        for change in changes {
            match change {
                Change::Timer(timer) => {
                    self.with(|armed| armed.short.insert(workflow, timer, now_ms()));
                    self.arm(timer.clone());
                }
                Change::NoTimer(timer) => self.with(|armed| {
                    armed.short.remove(workflow, timer);
                    armed.extended.remove(timer);
                    armed.ahead.remove(timer);
                }),
                _ => {}
            }
        }
    }

    fn arm(&self, timer: Timer) {
        let is_next = self.with(|armed| {
            // Let the timer fire again. An earlier firing had no effect if the run was paused at the time.
            armed.ahead.remove(&timer);
            armed.arm(timer)
        });
        if is_next {
            self.changed.notify_one();
        }
    }

    /// Resets the cursor, so that all stored due timers fire again.
    pub(crate) fn restart(&self) {
        self.with(|armed| {
            *armed = TimerState { next_ms: Some(0), scan_id: armed.scan_id + 1, ..TimerState::default() }
        });
        self.changed.notify_one();
    }

    /// True if the timer was sent to its execution, and so is not part of a backlog.
    pub(crate) fn has_fired(&self, timer: &Timer) -> bool {
        self.with(|armed| armed.has_fired(timer))
    }

    /// Makes a timer that has just fired fire again at `until_ms`.
    pub(crate) fn extend(&self, timer: &Timer, until_ms: u64) {
        self.with(|armed| armed.extended.insert(timer, until_ms));
        self.wake();
    }

    /// The due time of a timer, with its extension.
    pub(crate) fn due_ms(&self, timer: &Timer) -> u64 {
        self.with(|armed| armed.extended.until_ms(timer)).unwrap_or(timer.due_ms)
    }

    /// Wakes the timer loop to recompute its next deadline.
    pub(crate) fn wake(&self) {
        self.changed.notify_one();
    }

    /// Takes up to `limit` timers that overtake a backlog. `of_run` reads all timers of the given timer's run, without
    /// the lock. Returns `None` if the timers were restarted meanwhile.
    pub(crate) fn take_overtaking(
        &self,
        now_ms: u64,
        limit: usize,
        of_run: impl Fn(&Timer) -> BTreeSet<Timer>,
    ) -> Option<Vec<Timer>> {
        let (scan_id, mut due) = (self.with(|armed| armed.scan_id), Vec::new());
        for _ in 0..limit {
            let Some(short) = self.with(|armed| armed.pop_short(now_ms)) else { break };
            let (timers, room) = (of_run(&short), limit - due.len());
            self.with(|armed| {
                let is_current = armed.scan_id == scan_id;
                let claimed = timers.iter().filter(|timer| timer.due_ms <= now_ms && armed.claim(timer)).take(room);
                is_current.then(|| due.extend(claimed.cloned()))
            })?;
            if due.len() == limit {
                break;
            }
        }
        Some(due)
    }

    /// Takes up to `limit` due timers. Returns `None` if the timers were restarted meanwhile.
    pub(crate) fn take_due(&self, group: &GroupHandle, now_ms: u64, limit: usize) -> Option<Vec<Timer>> {
        self.take_due_from(now_ms, limit, |range, limit, stored| {
            let visit = |key: &[u8], _: &[u8]| {
                stored.extend(Timer::from_key(key));
                if stored.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
            };
            group.read(|reader| reader.scan(range, visit)).map_err(of_storage)
        })
    }

    /// Implements [`Self::take_due`]. `scan` reads the timer rows and may wait for the disk, so it runs without the
    /// lock. If `scan` fails, the rows that it read before the failure are still used.
    fn take_due_from(
        &self,
        now_ms: u64,
        limit: usize,
        scan: impl FnOnce(&KeyRange, usize, &mut Vec<Timer>) -> Result<()>,
    ) -> Option<Vec<Timer>> {
        let (begun, mut stored) = (self.with(|armed| armed.begin_scan(now_ms)), Vec::new());
        // Read one extra row to learn the next due time.
        let failure = begun.as_ref().and_then(|(_, range)| scan(range, limit + 1, &mut stored).err());
        if let Some(error) = &failure {
            tracing::error!(%error, "timers cannot be read; retrying");
        }
        self.with(|armed| {
            if begun.as_ref().is_some_and(|(id, _)| *id != armed.scan_id) {
                return None;
            }
            // The timers behind the cursor are the oldest, so they must not wait for the end of a backlog.
            let mut due = Vec::new();
            armed.take_behind(now_ms, limit, &mut due);
            if begun.is_some() {
                due.extend(armed.finish_scan(stored, now_ms, limit - due.len()));
            }
            if failure.is_some() {
                // Retry the failed scan after `RETRY_MS`, because the unread timers may be due.
                armed.next_ms = armed.next_ms.into_iter().chain([now_ms + RETRY_MS]).min();
            }
            armed.take_behind(now_ms, limit, &mut due);
            due.sort();
            Some(due)
        })
    }

    pub(crate) fn next_ms(&self) -> Option<u64> {
        self.with(|armed| {
            let behind = armed.behind.first().map(|timer| timer.due_ms);
            behind.into_iter().chain(armed.next_ms).chain(armed.extended.next_ms()).min()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::UnitRef;
    use crate::storage::table::TimerKind;

    fn timer(due_ms: u64) -> Timer {
        Timer { due_ms, kind: TimerKind::Timer, unit: UnitRef { execution_id: "a".into(), run: 1, unit: "nap".into() } }
    }

    /// Takes the timers that are due at `now_ms`. `stored` holds the due times of the rows on disk, and `meanwhile`
    /// runs during the scan.
    fn take(timers: &Timers, now_ms: u64, stored: &[u64], meanwhile: impl FnOnce()) -> Option<Vec<u64>> {
        let due = timers.take_due_from(now_ms, 10, |range, limit, read| {
            assert!(timers.state.try_lock().is_ok(), "the scan holds the lock");
            meanwhile();
            read.extend(stored.iter().copied().map(timer).filter(|timer| timer.key() >= range.from).take(limit));
            Ok(())
        });
        Some(due?.iter().map(|timer| timer.due_ms).collect())
    }

    #[test]
    fn timers_armed_during_a_scan_fire_once() {
        let timers = Timers::default();
        timers.restart();
        let arm = || [10, 20, 40].map(timer).into_iter().for_each(|timer| timers.arm(timer));
        // The scan sees the timer at 20, and misses one timer on each side of the new cursor.
        assert_eq!(take(&timers, 30, &[20, 50], arm), Some(vec![10, 20]));
        assert_eq!(timers.next_ms(), Some(40));
        assert_eq!(take(&timers, 50, &[10, 20, 40, 50], || {}), Some(vec![40, 50]));
        assert_eq!(timers.next_ms(), None);
    }

    #[test]
    fn a_scan_that_overlaps_a_restart_returns_no_timers() {
        let timers = Timers::default();
        timers.restart();
        assert_eq!(take(&timers, 30, &[20], || timers.restart()), None);
        assert_eq!(take(&timers, 30, &[20], || {}), Some(vec![20]));
    }

    /// Builds timers with rows due at times 1 to 19. Those up to 10 have fired, and 15 is cached as a short timer.
    fn backlog() -> (Timers, Vec<u64>) {
        let (timers, stored) = (Timers::default(), (1..20).collect::<Vec<_>>());
        timers.restart();
        timers.update("short", &[Change::Timer(timer(15))], || 0);
        take(&timers, 20, &stored, || {});
        (timers, stored)
    }

    fn overtake(timers: &Timers, now_ms: u64, limit: usize, of_run: &[u64]) -> Vec<u64> {
        let due = timers.take_overtaking(now_ms, limit, |_| of_run.iter().copied().map(timer).collect());
        due.unwrap().iter().map(|timer| timer.due_ms).collect()
    }

    #[test]
    fn a_short_timer_overtakes_a_backlog_with_the_due_timers_of_its_run() {
        let (timers, stored) = backlog();
        assert!(overtake(&timers, 20, 5, &[15]).is_empty(), "the cursor does not lag yet");
        assert_eq!(overtake(&timers, 500, 5, &[3, 12, 15, 18, 600]), [12, 15, 18]);
        assert_eq!(take(&timers, 500, &stored, || {}), Some(vec![11, 13, 14, 16, 17, 19]));
    }

    #[test]
    fn a_short_timer_waits_if_its_run_has_too_many_earlier_timers() {
        let (timers, stored) = backlog();
        assert_eq!(overtake(&timers, 500, 2, &[12, 13, 14, 15]), [12, 13]);
        assert_eq!(take(&timers, 500, &stored, || {}), Some(vec![11, 14, 15, 16, 17, 18, 19]));
    }

    #[test]
    fn a_timer_that_is_paused_and_resumed_while_it_overtakes_fires_again() {
        let (timers, stored) = backlog();
        assert_eq!(overtake(&timers, 500, 5, &[15]), [15]);
        timers.update("short", &[Change::NoTimer(timer(15)), Change::Timer(timer(15))], || 500);
        assert!(take(&timers, 500, &stored, || {}).unwrap().contains(&15));
    }

    #[test]
    fn overtaking_that_overlaps_a_restart_takes_no_timers() {
        let (timers, _) = backlog();
        let read = |short: &Timer| {
            timers.restart();
            BTreeSet::from([short.clone()])
        };
        assert_eq!(timers.take_overtaking(500, 5, read), None);
        assert_eq!(take(&timers, 500, &[15], || {}), Some(vec![15]));
    }

    #[test]
    fn a_timer_behind_the_cursor_fires_before_the_backlog() {
        let (timers, _) = backlog();
        timers.arm(timer(0));
        assert_eq!(take(&timers, 500, &(0..99).collect::<Vec<_>>(), || {}).unwrap()[..2], [0, 11]);
    }

    #[test]
    fn a_failed_scan_is_repeated_after_a_pause() {
        let timers = Timers::default();
        timers.restart();
        let due = timers.take_due_from(30, 10, |_, _, read| {
            read.push(timer(10));
            timers.arm(timer(60_000));
            Err(of_storage("an I/O error"))
        });
        assert_eq!(due, Some(vec![timer(10)]));
        assert_eq!(timers.next_ms(), Some(30 + RETRY_MS));
        assert_eq!(take(&timers, 30 + RETRY_MS, &[10, 20, 60_000], || {}), Some(vec![20]));
        assert_eq!(timers.next_ms(), Some(60_000));
    }
}
