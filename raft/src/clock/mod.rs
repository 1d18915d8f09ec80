//! Log time: the clock that all replicas agree on.
//!
//! Every entry carries a timestamp, and timers are due by those timestamps. The leader derives them from two local
//! clocks: the *wall clock*, which can be set, and the *monotonic clock*, which only advances, even during suspend:
//!
//! ```text
//!   time of the next entry = max(wall, last + elapsed / 2)
//!
//!     wall ahead of the log     the log follows the wall
//!     log ahead of the wall     the log goes on at half speed until the wall has caught up
//! ```
//!
//! Log time therefore never stops and never decreases.
//!
//! **Jumps.** A wall clock that jumps by more than 500 ms relative to the monotonic clock is not trusted. Until the
//! jump is confirmed, the last trusted reading is extrapolated with the monotonic clock. A jump is confirmed when the
//! median of the peers' wall clocks, measured over the peer links, agrees with it. If there are two middle clocks,
//! either both must agree, or one must agree and the jump must have persisted for a minute. A node without peers trusts
//! a jump that has persisted for a minute.
//!
//! **Restarts.** A new process has no trusted reading. Without peers, it trusts its wall clock. With peers, it
//! continues from the log's time until a majority of clocks, including its own, agree. A clock that is an hour ahead
//! would otherwise fire an hour's worth of timers. However, log time lags by the time for which all nodes were down, so
//! a timer started then would fire early once the log catches up. A new leader therefore waits, for a limited time,
//! until its clock is confirmed ([`ClockWait`]). If the wait times out, the leader uses the median of all clocks. If
//! there are only two and they differ, either may be wrong. The leader then uses the earlier clock, unless that clock
//! is before the log's time.
//!
//! [`LogClock`] is pure: each call passes in both clocks and the peers' verdict. [`ClockSkew`], which detects that the
//! node's own clock is wrong, is also pure.

#[cfg(test)]
mod log_time_test;
pub(crate) mod peers;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use rustix::time::{ClockId, clock_gettime};

use self::peers::PeerClocks;
use crate::failpoint::{self, Failpoint};
use crate::member::MemberId;
use crate::types::GroupId;

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Ahead, STANDING, Witness};

/// Largest wall clock jump that is trusted immediately.
pub const JUMP_MAX: Duration = Duration::from_millis(500);
/// Time after which a wall clock jump larger than [`JUMP_MAX`] counts as persistent rather than temporary.
pub const JUMP_CONFIRM_AFTER: Duration = Duration::from_secs(60);

/// A simultaneous reading of the wall clock and the monotonic clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    /// Time since the Unix epoch. It can jump.
    pub wall: Duration,
    /// Time since an arbitrary origin. It also advances during suspend.
    pub monotonic: Duration,
}

/// The offset of the peers' wall clocks from this node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerClockVerdict {
    /// There are no peers.
    Alone,
    /// Too few peers have replied recently.
    Silent,
    /// Only one peer replied, and it forms a majority with this node. If the two clocks differ, either may be wrong.
    Other {
        /// Offset of the peer's wall clock from this node's, in microseconds; positive if the peer is ahead.
        us: i128,
    },
    /// Offset of the peers' median wall clock from this node's. An even number of peers has two middle values.
    Median {
        /// The lower middle value, in microseconds.
        low_us: i128,
        /// The upper middle value, in microseconds.
        high_us: i128,
    },
}

impl PeerClockVerdict {
    /// Offset of this node's wall clock from the median of all clocks, including its own, in microseconds. `None`
    /// unless enough peers have replied.
    ///
    /// If the peers have two middle clocks, the offset is measured from the nearer one, and is zero between them. One
    /// wrong clock out of three therefore never makes a second one look wrong.
    #[must_use]
    pub fn ahead_us(&self) -> Option<i64> {
        let (low_us, high_us) = self.middle_us()?;
        let behind = 0.clamp(low_us, high_us);
        Some(i64::try_from(-behind).unwrap_or(if behind < 0 { i64::MAX } else { i64::MIN }))
    }

    /// The lower and upper median of the peers' clock offsets, in microseconds. They are equal for an odd peer count.
    fn middle_us(&self) -> Option<(i128, i128)> {
        match *self {
            PeerClockVerdict::Alone | PeerClockVerdict::Silent => None,
            PeerClockVerdict::Other { us } => Some((us, us)),
            PeerClockVerdict::Median { low_us, high_us } => Some((low_us, high_us)),
        }
    }
}

/// The skew below which a clock is healthy again. The gap to [`JUMP_MAX`] prevents flapping.
const SKEW_RECOVERED: Duration = Duration::from_millis(400);

/// The skew of this node's wall clock. The clock is off when it is more than [`JUMP_MAX`] from the peers' median.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ClockSkew {
    us: Option<i64>,
    off: bool,
}

impl ClockSkew {
    /// Records a measurement. An unknown skew counts as healthy.
    pub fn measured(&mut self, us: Option<i64>) {
        let bound = if self.off { SKEW_RECOVERED } else { JUMP_MAX };
        self.off = us.is_some_and(|us| u128::from(us.unsigned_abs()) > bound.as_micros());
        self.us = us;
    }

    /// Offset from the median, in microseconds; positive if ahead. `None` without peers, or if too few have replied.
    #[must_use]
    pub fn us(&self) -> Option<i64> {
        self.us
    }

    /// Returns true if the skew is too large.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.off
    }
}

/// A source of clock readings.
pub trait Clock: Send + Sync + 'static {
    /// Reads both clocks.
    fn read(&self) -> Reading;
}

/// The monotonic clock that also advances during suspend. On macOS, `CLOCK_MONOTONIC` does.
#[cfg(target_os = "linux")]
const SINCE_BOOT: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const SINCE_BOOT: ClockId = ClockId::Monotonic;

/// The clocks of this machine: the wall clock and the time since boot.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[allow(clippy::disallowed_methods, reason = "this is the clock")]
    fn read(&self) -> Reading {
        let boot = clock_gettime(SINCE_BOOT);
        Reading {
            // Treat a wall clock before 1970 as unset, and read it as zero.
            wall: SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default(),
            monotonic: Duration::new(boot.tv_sec.unsigned_abs(), u32::try_from(boot.tv_nsec).unwrap_or_default()),
        }
    }
}

/// Generates the timestamps of log entries. The module documentation describes the rule.
#[derive(Debug, Clone)]
pub struct LogClock {
    /// The last time generated or observed, in microseconds since 1970.
    last_us: u64,
    last_read: Duration,
    /// The last trusted reading.
    trusted: Reading,
    /// True until this process first trusts its wall clock.
    fresh: bool,
    jump: Option<UnconfirmedJump>,
}

/// A wall clock jump that is not yet trusted.
#[derive(Debug, Clone, Copy)]
struct UnconfirmedJump {
    since: Duration,
    /// Wall clock minus monotonic clock. Constant while the jump persists.
    offset_us: i128,
}

impl LogClock {
    /// Creates the clock at process start. `last_ms` is the time of the last entry, in milliseconds since 1970.
    pub fn new(now: Reading, last_ms: u64) -> Self {
        let trusted = Reading { wall: Duration::from_millis(last_ms), monotonic: now.monotonic };
        let last_us = last_ms.saturating_mul(1000);
        LogClock { last_us, last_read: now.monotonic, trusted, fresh: true, jump: None }
    }

    /// The timestamp for an entry proposed now, in milliseconds since 1970. It never decreases. `peers` is called only
    /// while a wall clock jump is unconfirmed.
    pub fn now_ms(&mut self, now: Reading, peers: impl FnOnce() -> PeerClockVerdict) -> u64 {
        let wall = self.wall_us(now, peers);
        let elapsed = micros(now.monotonic.saturating_sub(self.last_read));
        self.last_us = wall.max(self.last_us.saturating_add(elapsed / 2));
        self.last_read = now.monotonic;
        self.last_us / 1000
    }

    /// Records the timestamp of an applied entry.
    pub fn observe(&mut self, now: Reading, time_ms: u64) {
        let time_us = time_ms.saturating_mul(1000);
        if self.fresh && time_us > micros(self.expected(now)) {
            // This process has no trusted reading yet, so it adopts the leader's time.
            self.trusted = Reading { wall: Duration::from_micros(time_us), ..now };
        }
        if time_us > self.last_us {
            self.last_us = time_us;
            self.last_read = now.monotonic;
        }
    }

    /// Returns true once this process has trusted its wall clock.
    pub fn is_settled(&self) -> bool {
        !self.fresh
    }

    /// Returns true while a wall clock jump is unconfirmed.
    pub fn doubts_wall(&self) -> bool {
        self.jump.is_some()
    }

    /// The last trusted wall clock reading, extrapolated with the monotonic clock.
    fn expected(&self, now: Reading) -> Duration {
        self.trusted.wall + now.monotonic.saturating_sub(self.trusted.monotonic)
    }

    fn wall_us(&mut self, now: Reading, peers: impl FnOnce() -> PeerClockVerdict) -> u64 {
        let expected = self.expected(now);
        let is_steady = now.wall.abs_diff(expected) <= JUMP_MAX || failpoint::is_active(Failpoint::WallBelieved);
        let peers = if is_steady { None } else { Some(peers()) };
        if peers.is_none_or(|peers| self.confirmed(now, peers)) {
            self.trusted = now;
            self.fresh = false;
            self.jump = None;
            return micros(now.wall);
        }
        match peers {
            Some(peers) if self.fresh => guess_us(expected, now.wall, peers),
            _ => micros(expected),
        }
    }

    fn confirmed(&mut self, now: Reading, peers: PeerClockVerdict) -> bool {
        let near = |us: i128| us.unsigned_abs() <= JUMP_MAX.as_micros();
        // Track the duration of the jump even while there are peers. The duration is needed if the last peer leaves.
        let has_persisted = self.has_persisted(now);
        if peers == PeerClockVerdict::Alone {
            return self.fresh || has_persisted;
        }
        // Accept the jump at once if both median peer clocks agree with it. If the jump has persisted, one agreeing
        // clock is enough, so that a peer with a wrong clock cannot block every correction. One agreeing clock is also
        // enough after a restart, when there is no trusted reading to contradict the wall clock.
        let is_the_median = peers.ahead_us().is_some_and(|us| near(us.into()));
        let all_agree = peers.middle_us().is_some_and(|(low_us, high_us)| near(low_us) && near(high_us));
        all_agree || is_the_median && (self.fresh || has_persisted)
    }

    /// Returns true if the current jump has persisted long enough. A further jump restarts the wait.
    fn has_persisted(&mut self, now: Reading) -> bool {
        let offset_us = i128::from(micros(now.wall)) - i128::from(micros(now.monotonic));
        let same = self.jump.filter(|d| d.offset_us.abs_diff(offset_us) <= JUMP_MAX.as_micros());
        let jump = same.unwrap_or(UnconfirmedJump { since: now.monotonic, offset_us });
        self.jump = Some(jump);
        now.monotonic.saturating_sub(jump.since) >= JUMP_CONFIRM_AFTER
    }
}

/// Maximum time by which the log can be ahead of a correct clock, due to earlier leaders whose clocks were slightly
/// fast.
const LOG_AHEAD_MAX: Duration = Duration::from_secs(5);

/// Estimates the time, in microseconds, for a restarted node whose clock is unconfirmed. Never earlier than `log`.
fn guess_us(log: Duration, wall: Duration, peers: PeerClockVerdict) -> u64 {
    let log_us = micros(log);
    let Some(ahead_us) = peers.ahead_us() else { return log_us };
    let own_us = micros(wall);
    let others_us = own_us.saturating_add_signed(ahead_us.saturating_neg());
    let guess_us = match peers {
        PeerClockVerdict::Other { .. } => {
            // Prefer the earlier clock, because a clock that is wrongly ahead fires timers early. The exception is a
            // clock that is well behind log time, which must be the wrong one.
            let earlier_us = own_us.min(others_us);
            let possible = earlier_us.saturating_add(micros(LOG_AHEAD_MAX)) >= log_us;
            if possible { earlier_us } else { own_us.max(others_us) }
        }
        _ => others_us,
    };
    guess_us.max(log_us)
}

pub(crate) fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

/// The clock of one group: a [`LogClock`] fed from the machine's clocks.
#[derive(Debug)]
pub(crate) struct GroupClock {
    group: GroupId,
    me: MemberId,
    clocks: PeerClocks,
    /// Number of voters other than this node, or [`UNKNOWN`].
    peers: AtomicUsize,
    time: Mutex<Time>,
}

/// The value of `peers` while the membership is unknown.
const UNKNOWN: usize = usize::MAX;

#[derive(Debug)]
struct Time {
    log: LogClock,
    /// Skew of log time from this node's wall clock.
    ahead: ClockSkew,
}

impl GroupClock {
    pub(crate) fn new(group: GroupId, me: MemberId, clocks: PeerClocks, last_ms: u64) -> Self {
        let time = Time { log: LogClock::new(clocks.read(), last_ms), ahead: ClockSkew::default() };
        GroupClock { group, me, clocks, peers: AtomicUsize::new(UNKNOWN), time: Mutex::new(time) }
    }

    /// Sets the group's voters, whose number determines how many clocks must agree on the time. A quorum of voters can
    /// make progress while all other nodes are down, so a quorum-sized set of clocks must be enough to confirm the
    /// time. Those clocks may belong to any nodes, not only to voters.
    pub(crate) fn set_voters(&self, voters: &BTreeSet<MemberId>) {
        let others = voters.iter().filter(|voter| **voter != self.me).count();
        self.peers.store(if voters.is_empty() { UNKNOWN } else { others }, Ordering::Relaxed);
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.now_and_settled().0
    }

    pub(crate) fn wall_ms(&self) -> u64 {
        micros(self.clocks.read().wall) / 1000
    }

    /// Returns the current log time, and a flag that is true once this process has trusted its wall clock.
    fn now_and_settled(&self) -> (u64, bool) {
        let peers = self.peers.load(Ordering::Relaxed);
        self.with(|time, now| {
            let now_ms = time.log.now_ms(now, || match peers {
                // A joining node does not know the membership yet. It does have peers, so it must not count as alone.
                UNKNOWN => PeerClockVerdict::Silent,
                peers => self.clocks.verdict(now, peers),
            });
            let settled = time.log.is_settled();
            if settled {
                self.compare(&mut time.ahead, now_ms, now);
            }
            (now_ms, settled)
        })
    }

    /// Logs a message when log time diverges from the wall clock, and another when the two agree again. Users expect
    /// timers to follow the wall clock.
    fn compare(&self, ahead: &mut ClockSkew, now_ms: u64, now: Reading) {
        let before = ahead.is_off();
        let ahead_ms = now_ms.cast_signed() - (micros(now.wall) / 1000).cast_signed();
        ahead.measured(Some(ahead_ms.saturating_mul(1000)));
        let group = self.group;
        match (before, ahead.is_off()) {
            (false, true) if ahead_ms > 0 => {
                tracing::warn!(%group, ahead_ms, "log time is ahead of the clock and advances at half speed");
            }
            (false, true) => {
                tracing::warn!(%group, ahead_ms, "the clock has jumped; log time does not follow it yet");
            }
            (true, false) => tracing::info!(%group, "log time matches the clock again"),
            _ => {}
        }
    }

    pub(crate) fn observe(&self, time_ms: u64) {
        self.with(|time, now| time.log.observe(now, time_ms));
    }

    fn with<R>(&self, use_it: impl FnOnce(&mut Time, Reading) -> R) -> R {
        // Read the clocks under the lock, so that `LogClock` receives the readings in order.
        let mut time = self.time.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.clocks.read();
        use_it(&mut time, now)
    }
}

/// Maximum time that a restarted node, once elected, waits for its peers to confirm its clock.
pub(crate) const SETTLE_MAX: Duration = Duration::from_secs(5);

/// Delays a new leader until its clock is confirmed, for at most [`SETTLE_MAX`] and once per process. After the
/// timeout, the node leads with an estimated time.
#[derive(Debug)]
pub(crate) struct ClockWait {
    clock: Arc<GroupClock>,
    chosen_at: Option<Duration>,
    over: bool,
}

impl ClockWait {
    pub(crate) fn new(clock: Arc<GroupClock>) -> Self {
        ClockWait { clock, chosen_at: None, over: false }
    }

    /// Returns true if the elected leader may start.
    pub(crate) fn is_over(&mut self) -> bool {
        if !self.over {
            let now = self.clock.clocks.read().monotonic;
            let chosen_at = *self.chosen_at.get_or_insert(now);
            self.over = self.clock.now_and_settled().1;
            if !self.over && now.saturating_sub(chosen_at) >= SETTLE_MAX {
                let group = self.clock.group;
                tracing::warn!(%group, "no peer confirms this node's clock; leading with an estimated time");
                self.over = true;
            }
        }
        self.over
    }
}
