//! The time that counts is in the log.
//!
//! Every entry carries a time, and whatever is due is due by the time of an entry, so that all replicas agree. The
//! leader makes that time out of two clocks of its machine: the *wall clock*, which people set, and the *monotonic*
//! one, which only counts on, also while the machine sleeps:
//!
//! ```text
//!   time of the next entry = max(wall, last + elapsed / 2)
//!
//!     wall ahead of the log     the log follows the wall
//!     log ahead of the wall     the log goes on at half speed until the wall has caught up
//! ```
//!
//! so it never stands still and never goes back. A wall clock that jumps, against the monotonic one, by more than
//! 500 ms is not believed: until the jump is confirmed, the wall as it was goes on by the monotonic clock. A jump is
//! confirmed when the median of the peers' wall clocks says the same, as measured on the links to them; of two in the
//! middle both, or one for a minute. A node without peers believes what has stood for a minute.
//!
//! A new start of the process knows of no time that it believed. A node without peers believes what it finds. Among
//! peers it goes on from the time of the log until most clocks, its own among them, agree with it: one that is an hour
//! ahead would have every timer of that hour fire. As the log was not written while all nodes were down, its time is
//! behind by then, and what is begun by it would be over too early once the log follows the wall again. So nobody leads
//! before that, unless it takes long ([`ClockWait`]). Then the median of all clocks is the time. Where only two are
//! left and differ, nobody can say which is wrong; but time does not go back, so it is the earlier one, or the later
//! one if that would be before the log.
//!
//! [`LogClock`] is pure: it is told both clocks, and what the peers say, with every call. So is [`ClockSkew`], the rule
//! by which a node finds that its own clock is the one that is wrong.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use rustix::time::{ClockId, clock_gettime};

use crate::failpoint::{self, Failpoint};
use crate::peer_clocks::PeerClocks;
use crate::types::{GroupId, NodeId};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Ahead, STANDING, Witness};

/// The greatest jump of the wall clock that is believed at once.
pub const JUMP_MAX: Duration = Duration::from_millis(500);
/// Time for which a larger jump must persist.
pub const JUMP_CONFIRM_AFTER: Duration = Duration::from_secs(60);

/// Both clocks of a machine at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reading {
    /// Since 1970, as people set it.
    pub wall: Duration,
    /// Since some moment in the past, counting on while the machine sleeps.
    pub monotonic: Duration,
}

/// The offset of the peers' wall clocks from this node's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PeerClockVerdict {
    /// There are no peers.
    Alone,
    /// Too few peers have replied recently.
    Silent,
    /// One peer replied, and forms a majority with this node. If they differ, either may be wrong.
    Other {
        /// By how much its wall clock is ahead of this one, in microseconds.
        us: i128,
    },
    /// By how much the median of their wall clocks is ahead of this one; of an even number both in the middle.
    Median {
        /// The smaller one, in microseconds.
        low_us: i128,
        /// The greater one.
        high_us: i128,
    },
}

impl PeerClockVerdict {
    /// By how much the wall clock of this node is ahead of the median of all, its own among them, in microseconds;
    /// unknown unless enough peers were heard. Of two in the middle it is the one nearer to the own clock, so that one
    /// wrong clock of three is never taken for two.
    #[must_use]
    pub fn ahead_us(&self) -> Option<i64> {
        let (low_us, high_us) = self.middle_us()?;
        let behind = 0.clamp(low_us, high_us);
        Some(i64::try_from(-behind).unwrap_or(if behind < 0 { i64::MAX } else { i64::MIN }))
    }

    /// By how much the one or two clocks in the middle of the others are ahead of this one, in microseconds.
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

    /// By how much it is ahead of the median, in microseconds; `None` without peers, or while too few are heard.
    #[must_use]
    pub fn us(&self) -> Option<i64> {
        self.us
    }

    /// Whether it is off.
    #[must_use]
    pub fn is_off(&self) -> bool {
        self.off
    }
}

/// Where readings come from.
pub trait Clock: Send + Sync + 'static {
    /// Reads both clocks.
    fn read(&self) -> Reading;
}

/// The clocks of this machine: the wall clock and `CLOCK_BOOTTIME`.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[allow(clippy::disallowed_methods, reason = "this is the clock")]
    fn read(&self) -> Reading {
        let boot = clock_gettime(ClockId::Boottime);
        Reading {
            // Before 1970 there was no Orbit: such a clock is unset, and zero says so.
            wall: SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default(),
            monotonic: Duration::new(boot.tv_sec.unsigned_abs(), u32::try_from(boot.tv_nsec).unwrap_or_default()),
        }
    }
}

/// Makes the times of entries. See the module for the rule.
#[derive(Debug, Clone)]
pub struct LogClock {
    /// The last time given or seen, in microseconds since 1970.
    last_us: u64,
    last_read: Duration,
    /// A moment at which the wall clock was believed.
    believed: Reading,
    /// Since the start of the process no reading of the wall clock was believed.
    fresh: bool,
    doubted: Option<UnconfirmedJump>,
}

/// A wall clock jump that is not yet trusted.
#[derive(Debug, Clone, Copy)]
struct UnconfirmedJump {
    since: Duration,
    /// Wall minus monotonic clock, which stays the same while a jump stands.
    offset_us: i128,
}

impl LogClock {
    /// Starts at a new start of the process. `last_ms` is the time of the last entry, in milliseconds since 1970.
    pub fn new(now: Reading, last_ms: u64) -> Self {
        let believed = Reading { wall: Duration::from_millis(last_ms), monotonic: now.monotonic };
        let last_us = last_ms.saturating_mul(1000);
        LogClock { last_us, last_read: now.monotonic, believed, fresh: true, doubted: None }
    }

    /// The time of an entry proposed now, in milliseconds since 1970; no later entry gets a smaller one. The peers are
    /// asked only after a jump.
    pub fn now_ms(&mut self, now: Reading, peers: impl FnOnce() -> PeerClockVerdict) -> u64 {
        let wall = self.wall_us(now, peers);
        let elapsed = micros(now.monotonic.saturating_sub(self.last_read));
        self.last_us = wall.max(self.last_us.saturating_add(elapsed / 2));
        self.last_read = now.monotonic;
        self.last_us / 1000
    }

    /// An entry with this time was applied here.
    pub fn observe(&mut self, now: Reading, time_ms: u64) {
        let time_us = time_ms.saturating_mul(1000);
        if self.fresh && time_us > micros(self.expected(now)) {
            // Whoever leads knows better than this node, which has just begun.
            self.believed = Reading { wall: Duration::from_micros(time_us), ..now };
        }
        if time_us > self.last_us {
            self.last_us = time_us;
            self.last_read = now.monotonic;
        }
    }

    /// Whether a reading of the wall clock was believed since the start of the process.
    pub fn is_settled(&self) -> bool {
        !self.fresh
    }

    /// Whether the wall clock has jumped and the jump is not believed yet.
    pub fn doubts_wall(&self) -> bool {
        self.doubted.is_some()
    }

    /// The wall clock as it would read now had it kept its pace since it was last believed.
    fn expected(&self, now: Reading) -> Duration {
        self.believed.wall + now.monotonic.saturating_sub(self.believed.monotonic)
    }

    fn wall_us(&mut self, now: Reading, peers: impl FnOnce() -> PeerClockVerdict) -> u64 {
        let expected = self.expected(now);
        let usual = now.wall.abs_diff(expected) <= JUMP_MAX || failpoint::is_active(Failpoint::WallBelieved);
        let peers = if usual { None } else { Some(peers()) };
        if peers.is_none_or(|peers| self.confirmed(now, peers)) {
            self.believed = now;
            self.fresh = false;
            self.doubted = None;
            return micros(now.wall);
        }
        match peers {
            Some(peers) if self.fresh => guess_us(expected, now.wall, peers),
            _ => micros(expected),
        }
    }

    fn confirmed(&mut self, now: Reading, peers: PeerClockVerdict) -> bool {
        let near = |us: i128| us.unsigned_abs() <= JUMP_MAX.as_micros();
        // How long it stands is counted in any case: the last peer may leave.
        let stands = self.stands(now);
        if peers == PeerClockVerdict::Alone {
            return self.fresh || stands;
        }
        // One clock among the others: one that stays wrong must not speak against every correction. After a start there
        // is no time of its own that speaks against it, either.
        let is_the_median = peers.ahead_us().is_some_and(|us| near(us.into()));
        let all_agree = peers.middle_us().is_some_and(|(low_us, high_us)| near(low_us) && near(high_us));
        all_agree || is_the_median && (self.fresh || stands)
    }

    /// Whether the jump seen now has stood for long enough. One that moves on begins anew.
    fn stands(&mut self, now: Reading) -> bool {
        let offset_us = i128::from(micros(now.wall)) - i128::from(micros(now.monotonic));
        let same = self.doubted.filter(|d| d.offset_us.abs_diff(offset_us) <= JUMP_MAX.as_micros());
        let doubted = same.unwrap_or(UnconfirmedJump { since: now.monotonic, offset_us });
        self.doubted = Some(doubted);
        now.monotonic.saturating_sub(doubted.since) >= JUMP_CONFIRM_AFTER
    }
}

/// How far the log may be ahead of a clock that is right: it followed others, each of which was a little ahead.
const LOG_AHEAD_MAX: Duration = Duration::from_secs(5);

/// The best guess of the time while nobody confirms the clock of a node that has just started, in microseconds; never
/// before `log`.
fn guess_us(log: Duration, wall: Duration, peers: PeerClockVerdict) -> u64 {
    let log_us = micros(log);
    let Some(ahead_us) = peers.ahead_us() else { return log_us };
    let own_us = micros(wall);
    let others_us = own_us.saturating_add_signed(ahead_us.saturating_neg());
    let guess_us = match peers {
        PeerClockVerdict::Other { .. } => {
            // The later one of two may be wrong by an hour, whose timers would all fire. But time does not go back.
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
    me: NodeId,
    clocks: PeerClocks,
    /// How many voters the group has besides this node; [`UNKNOWN`] as long as nobody knows.
    peers: AtomicUsize,
    time: Mutex<Time>,
}

/// No node has so many peers.
const UNKNOWN: usize = usize::MAX;

#[derive(Debug)]
struct Time {
    log: LogClock,
    /// Against the wall clock of this node.
    ahead: ClockSkew,
}

impl GroupClock {
    pub(crate) fn new(group: GroupId, me: NodeId, clocks: PeerClocks, last_ms: u64) -> Self {
        let time = Time { log: LogClock::new(clocks.read(), last_ms), ahead: ClockSkew::default() };
        GroupClock { group, me, clocks, peers: AtomicUsize::new(UNKNOWN), time: Mutex::new(time) }
    }

    /// These decide in the group. Only their number counts: whoever has a majority of them goes on, and so must its
    /// time, however many other nodes are away. Whose clocks are heard does not matter.
    pub(crate) fn set_voters(&self, voters: &BTreeSet<NodeId>) {
        let others = voters.iter().filter(|voter| **voter != self.me).count();
        self.peers.store(if voters.is_empty() { UNKNOWN } else { others }, Ordering::Relaxed);
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.look().0
    }

    /// The time of the log now, and whether the wall clock was believed since the start of the process.
    fn look(&self) -> (u64, bool) {
        let peers = self.peers.load(Ordering::Relaxed);
        self.with(|time, now| {
            let now_ms = time.log.now_ms(now, || match peers {
                // A node that learns the group does not know yet who belongs to it: others do.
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

    /// Says it when the time of the group leaves the wall clock, by which people expect their timers, and comes back.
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
        // Read under the lock: readings reach the pure clock in their order.
        let mut time = self.time.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.clocks.read();
        use_it(&mut time, now)
    }
}

/// How long a node that has just started waits for the others to agree with its clock, when it is to lead.
pub(crate) const SETTLE_MAX: Duration = Duration::from_secs(5);

/// Delays a new leader until its clock is confirmed, for at most [`SETTLE_MAX`] and once per process. After that it
/// leads with an estimated time.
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
            self.over = self.clock.look().1;
            if !self.over && now.saturating_sub(chosen_at) >= SETTLE_MAX {
                let group = self.clock.group;
                tracing::warn!(%group, "no peer confirms this node's clock; leading with an estimated time");
                self.over = true;
            }
        }
        self.over
    }
}
