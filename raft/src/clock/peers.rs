//! Measures the peers' clocks over the peer links.
//!
//! ```text
//!   request sent ─────────▶ peer reads its wall clock ─────────▶ reply received
//!        └───────── round trip, on this node's monotonic clock ────────┘
//! ```
//!
//! The peer reads its clock at an unknown moment between the request and the reply. This node assumes that it was the
//! midpoint. The error is then at most half the round trip, so a measurement with a slow round trip is discarded.
//!
//! A peer's wall clock is stored as an offset from this node's *monotonic* clock. Measurements therefore stay valid
//! when this node's wall clock jumps.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::clock::{Clock, PeerClockVerdict, Reading, micros};
use crate::types::NodeId;

/// Interval between clock requests to a peer.
pub(crate) const ASK_EVERY: Duration = Duration::from_secs(5);
/// Interval between clock requests until a connection has its first usable measurement.
pub(crate) const ASK_FIRST_EVERY: Duration = Duration::from_millis(250);
/// Lifetime of a measurement.
const MEASUREMENT_TTL: Duration = Duration::from_secs(30);
/// Longest round trip that gives a usable measurement. The measurement error is up to half the round trip, and must
/// stay well below [`JUMP_MAX`](crate::clock::JUMP_MAX). Nodes with a longer round trip can never confirm each other's
/// clocks.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);

/// The latest measurement of each peer's clock. Clones share the measurements.
#[derive(Clone)]
pub struct PeerClocks {
    clock: Arc<dyn Clock>,
    measured: Arc<Mutex<BTreeMap<NodeId, Measurement>>>,
}

#[derive(Debug, Clone, Copy)]
struct Measurement {
    at: Duration,
    /// Wall clock of the peer minus monotonic clock of this node.
    ahead_us: i128,
}

impl fmt::Debug for PeerClocks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerClocks").field("measured", &self.measured).finish_non_exhaustive()
    }
}

impl PeerClocks {
    pub(crate) fn new(clock: impl Clock) -> Self {
        PeerClocks { clock: Arc::new(clock), measured: Arc::default() }
    }

    /// Compares this node's current wall clock with the peers'. `peers` is the number of peers.
    #[must_use]
    pub fn judge(&self, peers: usize) -> PeerClockVerdict {
        self.verdict(self.read(), peers)
    }

    /// Reads this node's clocks.
    pub(crate) fn read(&self) -> Reading {
        self.clock.read()
    }

    /// Records the reply to a request made at `sent`. Returns false if the round trip was too slow to use.
    pub(crate) fn record(&self, peer: NodeId, sent: Reading, wall_us: u64) -> bool {
        let now = self.clock.read();
        let round_trip = now.monotonic.saturating_sub(sent.monotonic);
        if round_trip > ROUND_TRIP_MAX {
            return false;
        }
        let middle = sent.monotonic + round_trip / 2;
        let ahead_us = i128::from(wall_us) - i128::from(micros(middle));
        let mut measured = self.measured.lock().unwrap_or_else(PoisonError::into_inner);
        measured.insert(peer, Measurement { at: now.monotonic, ahead_us });
        true
    }

    /// Discards a peer's measurement. Another node may have taken over the peer's address, and one clock must not count
    /// under two ids.
    pub(crate) fn forget(&self, peer: NodeId) {
        self.measured.lock().unwrap_or_else(PoisonError::into_inner).remove(&peer);
    }

    /// Compares the wall clock in `now` with the peers'. `peers` is the number of peers. The verdict is `Silent` unless
    /// this node and the recently measured peers form a majority.
    pub(crate) fn verdict(&self, now: Reading, peers: usize) -> PeerClockVerdict {
        let own_us = i128::from(micros(now.wall)) - i128::from(micros(now.monotonic));
        let measured = self.measured.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = measured.values().filter(|m| now.monotonic.saturating_sub(m.at) <= MEASUREMENT_TTL);
        let mut off_us: Vec<i128> = fresh.map(|m| m.ahead_us - own_us).collect();
        if 2 * (off_us.len() + 1) <= peers + 1 {
            return PeerClockVerdict::Silent;
        }
        off_us.sort_unstable();
        match off_us[..] {
            [] => PeerClockVerdict::Alone,
            [us] => PeerClockVerdict::Other { us },
            // An even number of peers has two middle values.
            _ => PeerClockVerdict::Median { low_us: off_us[(off_us.len() - 1) / 2], high_us: off_us[off_us.len() / 2] },
        }
    }
}
