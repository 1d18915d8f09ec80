//! This node's role in a group, and the task that follows it.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{AsyncRuntime as _, ServerState};
use tokio::sync::watch;

use crate::clock::{ClockWait, GroupClock};
use crate::consensus::Types;
use crate::environment::{Environment, Raft};
use crate::member::MemberId;
use crate::runtime::spawn_boxed;
use crate::types::{NodeId, Term};

/// This node's role in a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leadership {
    /// This node leads and has applied an entry of its term, so its state has every write that earlier leaders
    /// acknowledged.
    Leader {
        /// The leader's term. Changes computed from the current state must be proposed in this term.
        term: Term,
    },
    /// This node is not the leader, or is not ready to act as leader yet.
    Follower {
        /// The leader, if known. It can be this node, if it was elected but is not ready yet.
        leader: Option<NodeId>,
    },
    /// The group has stopped on this node.
    Stopped,
}

fn leadership<RT: crate::consensus::Runtime>(metrics: &openraft::RaftMetrics<Types<RT>>) -> Leadership {
    if metrics.running_state.is_err() {
        return Leadership::Stopped;
    }
    let applied = metrics.last_applied.as_ref().map(|id| id.leader_id.term);
    if metrics.state == ServerState::Leader && applied == Some(metrics.current_term) {
        Leadership::Leader { term: Term(metrics.current_term) }
    } else {
        Leadership::Follower { leader: metrics.current_leader.map(MemberId::node) }
    }
}

/// Interval at which an elected node rechecks its unconfirmed clock.
const CLOCK_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Publishes this node's role until the group stops. An elected node becomes leader only after its [`ClockWait`].
pub(crate) fn watch_leadership<E: Environment>(raft: &Raft<E>, clock: Arc<GroupClock>) -> watch::Receiver<Leadership> {
    let (mut metrics, mut settling) = (raft.metrics(), ClockWait::new(clock));
    let mut server = raft.server_metrics();
    let (sender, receiver) = watch::channel(Leadership::Follower { leader: None });
    spawn_boxed::<E::Runtime>(async move {
        loop {
            let newest = server.borrow_and_update().clone();
            let (chosen, is_current) = {
                let all = metrics.borrow_and_update();
                // openraft publishes the server metrics first, so the full metrics may lag behind them.
                let role = (all.vote, all.state, all.current_leader);
                (leadership(&all), role == (newest.vote, newest.state, newest.current_leader))
            };
            let leads = matches!(chosen, Leadership::Leader { .. });
            let waits = leads && !settling.is_over();
            let now = if waits { Leadership::Follower { leader: None } } else { chosen };
            sender.send_if_modified(|known| std::mem::replace(known, now) != now);
            // The full metrics change with every message, so watch them only while the role is changing.
            let changed = if waits {
                E::Runtime::timeout(CLOCK_POLL_INTERVAL, metrics.changed()).await.unwrap_or(Ok(()))
            } else if is_current && leads == (newest.state == ServerState::Leader) {
                server.changed().await
            } else {
                metrics.changed().await
            };
            if changed.is_err() {
                break;
            }
        }
        sender.send_replace(Leadership::Stopped);
    });
    receiver
}
