//! Sends demand directly to peers: as soon as tasks wait for slots, and again according to the demand schedule.
//!
//! Two nodes that both use the matcher send each other no demand.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_wire::node::{self, workers};
use tokio::time::Instant;
use workflow::event::Queue;

use super::{SMALL_CLUSTER_MAX, WorkerDirectory, lock};
use crate::dispatch::Demand;
use crate::storage::Order;

/// Interval between checks of the local demand, while there is any.
const DEMAND_INTERVAL: Duration = Duration::from_millis(50);
/// Minimum pause between demand broadcasts in a small cluster. It grows with the recipients, to bound the call rate.
const DEMAND_PAUSE: Duration = Duration::from_millis(2);

impl WorkerDirectory {
    /// Tells the peers which local tasks are waiting for slots, until the node stops.
    pub(super) async fn send_demand(self: Arc<Self>) {
        // The peers whose last report was not empty.
        let mut informed: Vec<NodeId> = Vec::new();
        loop {
            if informed.is_empty() {
                self.demand.notified().await;
            } else {
                let _ = tokio::time::timeout(DEMAND_INTERVAL, self.demand.notified()).await;
            }
            let mut recipients = if self.dispatcher.uses_matcher() {
                let unmatched = lock(&self.interests).without_matcher();
                // While the matcher is in use, every change of the dispatcher wakes this loop, so limit the loop's
                // rate.
                if !unmatched.is_empty() {
                    tokio::time::sleep(DEMAND_PAUSE).await;
                } else if informed.is_empty() {
                    continue;
                }
                unmatched
            } else {
                self.peer_ids()
            };
            let demand = self.dispatcher.demand();
            if demand.is_empty() {
                recipients.clear();
            }
            let is_due = lock(&self.schedule).is_due(&demand, Instant::now());
            if recipients == informed && (demand.is_empty() || !is_due) {
                continue;
            }
            let queues: Vec<_> = demand.into_iter().map(encode_demand).collect();
            let call = |node: &NodeId, queues| (*node, workers::What::Demand(node::Demand { queues }));
            let mut calls: Vec<_> = recipients.iter().map(|node| call(node, queues.clone())).collect();
            calls.extend(informed.iter().filter(|node| !recipients.contains(node)).map(|node| call(node, Vec::new())));
            informed = recipients;
            let pause = DEMAND_PAUSE * (1 + calls.len() / SMALL_CLUSTER_MAX) as u32;
            self.call_each(calls, |_| DEMAND_INTERVAL).await;
            tokio::time::sleep(pause).await;
        }
    }
}

pub(super) fn encode_demand(demand: Demand) -> node::QueueDemand {
    node::QueueDemand {
        task: demand.queue.task,
        version: demand.queue.version,
        language: demand.queue.language,
        count: demand.count,
        priority: u32::from(demand.oldest.priority),
        turn: demand.oldest.lane,
        ready_at_ms: demand.oldest.ready_at_ms,
    }
}

pub(super) fn decode_demand(demand: node::QueueDemand) -> Demand {
    Demand {
        queue: Queue { task: demand.task, version: demand.version, language: demand.language },
        count: demand.count,
        oldest: Order {
            priority: u8::try_from(demand.priority).unwrap_or(u8::MAX),
            lane: demand.turn,
            ready_at_ms: demand.ready_at_ms,
            seq: 0,
        },
    }
}
