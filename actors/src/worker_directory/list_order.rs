//! Orders a relayed token list against the receiver's dispatches, however long the list was under way.
//!
//! Every response carries a reading of the responder's clock. A sender adds the time that has passed since that
//! response, which gives a lower bound of the receiver's time. The receiver judges the list as of that time, so a list
//! says nothing about a later dispatch. No clocks are compared.

use std::collections::BTreeMap;
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_wire::node::ClockReading;
use tokio::time::Instant;

#[derive(Debug)]
pub(super) struct PeerClocks {
    process: u64,
    started: Instant,
    /// The last reading of each peer, and the time of its arrival.
    readings: BTreeMap<NodeId, (ClockReading, Instant)>,
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

impl PeerClocks {
    pub(super) fn new(process: u64, started: Instant) -> Self {
        Self { process, started, readings: BTreeMap::new() }
    }

    pub(super) fn read(&self, now: Instant) -> ClockReading {
        ClockReading { process: self.process, elapsed_us: micros(now - self.started) }
    }

    pub(super) fn record(&mut self, peer: NodeId, reading: ClockReading, now: Instant) {
        self.readings.insert(peer, (reading, now));
    }

    /// A time of the peer that is not after this node's time `at`.
    pub(super) fn lower_bound(&self, peer: NodeId, at: Instant) -> Option<ClockReading> {
        let (reading, arrived) = *self.readings.get(&peer)?;
        let elapsed_us = reading.elapsed_us.saturating_add(micros(at - arrived)).saturating_sub(micros(arrived - at));
        Some(ClockReading { elapsed_us, ..reading })
    }

    /// The time of a list that arrives `now`. That is `now` if the sender has no reading of this process.
    pub(super) fn listed_at(&self, bound: Option<ClockReading>, now: Instant) -> Instant {
        let own = bound.filter(|bound| bound.process == self.process);
        own.map_or(now, |bound| self.started + Duration::from_micros(bound.elapsed_us).min(now - self.started))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delayed_list_keeps_the_time_of_its_arrival_at_the_sender() {
        let (start, leader) = (Instant::now(), NodeId(1));
        let at = |seconds| start + Duration::from_secs(seconds);
        let (receiver, mut sender) = (PeerClocks::new(1, start), PeerClocks::new(2, at(3)));
        assert_eq!(receiver.listed_at(sender.lower_bound(leader, at(5)), at(9)), at(9), "without a reading");
        // The response takes a second.
        sender.record(leader, receiver.read(at(10)), at(11));
        assert_eq!(receiver.listed_at(sender.lower_bound(leader, at(20)), at(99)), at(19));
        assert_eq!(receiver.listed_at(sender.lower_bound(leader, at(8)), at(99)), at(7));
        assert_eq!(PeerClocks::new(3, at(50)).listed_at(sender.lower_bound(leader, at(20)), at(99)), at(99));
    }
}
