//! What the clocks of the peers say, measured on the links.
//!
//! ```text
//!   sent ─────────▶ wall clock of the peer ─────────▶ heard           the peer's clock belongs to the middle between
//!     own monotonic clock ───────────────────────────────▶             sent and heard; a slow answer says too little
//! ```
//!
//! A peer's wall clock is kept as its distance from the own *monotonic* clock. So what was measured before the own wall
//! clock jumped judges the jump as well as what is measured after it.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::clock::{Clock, PeerClockVerdict, Reading, micros};
use crate::types::NodeId;

/// How often a peer is asked.
pub(crate) const ASK_EVERY: Duration = Duration::from_secs(5);
/// … and one of which nothing is known yet on this connection.
pub(crate) const ASK_FIRST_EVERY: Duration = Duration::from_millis(250);
/// How long an answer counts.
const COUNTS_FOR: Duration = Duration::from_secs(30);
/// An answer that took longer says too little: it may be wrong by half of this, which must be well below
/// [`JUMP_MAX`](crate::clock::JUMP_MAX). Nodes that are further apart could never confirm each other's clocks.
const ROUND_TRIP_MAX: Duration = Duration::from_millis(500);

/// The clocks of the peers of one node. A clone is another handle to the same.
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

    /// What the peers say of the wall clock of this node as it reads now. `peers` is how many there are.
    #[must_use]
    pub fn judge(&self, peers: usize) -> PeerClockVerdict {
        self.verdict(self.read(), peers)
    }

    /// The own clocks now.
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

    /// The peer is gone: another node answers at its address, and its clock must not count twice.
    pub(crate) fn forget(&self, peer: NodeId) {
        self.measured.lock().unwrap_or_else(PoisonError::into_inner).remove(&peer);
    }

    /// Compares the wall clock in `now` with the peers'. `peers` is their number. The verdict is `Silent` unless this
    /// node and the recently measured peers form a majority.
    pub(crate) fn verdict(&self, now: Reading, peers: usize) -> PeerClockVerdict {
        let own_us = i128::from(micros(now.wall)) - i128::from(micros(now.monotonic));
        let measured = self.measured.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = measured.values().filter(|m| now.monotonic.saturating_sub(m.at) <= COUNTS_FOR);
        let mut off_us: Vec<i128> = fresh.map(|m| m.ahead_us - own_us).collect();
        if 2 * (off_us.len() + 1) <= peers + 1 {
            return PeerClockVerdict::Silent;
        }
        off_us.sort_unstable();
        match off_us[..] {
            [] => PeerClockVerdict::Alone,
            [us] => PeerClockVerdict::Other { us },
            // Of an even number there are two in the middle, and both must agree.
            _ => PeerClockVerdict::Median { low_us: off_us[(off_us.len() - 1) / 2], high_us: off_us[off_us.len() / 2] },
        }
    }
}
