//! Manual leadership transfers. The target node gets a *hold*: for a given time, the rebalancer does not move the
//! leadership back to the preferred leader.
//!
//! ```text
//!   any node ─▶ leader: is the target a caught-up voter? ─▶ target: records the hold, if it is healthy
//!                 └─▶ pauses proposals and transfers ─▶ checks the new leader
//! ```
//!
//! A hold exists only on the leader and ends with its leadership. The next leader rebalances as usual.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use orbit_raft::internal::GroupHandle;
use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::{self, answer, question};
use tokio::time::Instant;

use super::membership::MOVE_WAIT;
use super::plan::shard as shard_of_group;
use super::planner::{GroupView, group_name};
use super::{Cluster, members};
use crate::api::Transferred;
use crate::error::{Code, Error, Result};
use crate::failure::unexpected_response;
use crate::peer::{self, RpcError};
use crate::settings::millis;

const HOLD_MAX: Duration = Duration::from_secs(7 * 24 * 3600);
/// A hold is dropped if leadership does not arrive within this time.
const PENDING_HOLD_TTL: Duration = Duration::from_secs(10);
/// When this node loses a leadership, it keeps a hold that is younger than this. Such a hold belongs to a new transfer
/// to this node, not to the leadership that ended.
const NEW_HOLD_GRACE: Duration = Duration::from_secs(1);
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, Debug)]
struct Hold {
    noted: Instant,
    until: Instant,
}

/// This node's leadership holds, by group.
#[derive(Debug, Default)]
pub(super) struct Holds(Mutex<BTreeMap<u16, Hold>>);

impl Holds {
    fn with<R>(&self, use_it: impl FnOnce(&mut BTreeMap<u16, Hold>) -> R) -> R {
        use_it(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn note(&self, group: u16, hold: Duration, now: Instant) {
        self.with(|holds| holds.insert(group, Hold { noted: now, until: now + hold }));
    }

    /// The remaining time of a group's hold.
    pub(super) fn remaining(&self, group: u16, now: Instant) -> Option<Duration> {
        let until = self.with(|holds| holds.get(&group).map(|hold| hold.until))?;
        Some(until.saturating_duration_since(now)).filter(|remaining| !remaining.is_zero())
    }

    /// Expires the hold of a group that this node does not lead. `led` is true if this node has just lost the
    /// leadership.
    pub(super) fn not_leader(&self, group: u16, led: bool, now: Instant) {
        self.with(|holds| {
            let limit = if led { NEW_HOLD_GRACE } else { PENDING_HOLD_TTL };
            let over = |hold: &Hold| now.saturating_duration_since(hold.noted) > limit;
            if holds.get(&group).is_some_and(over) {
                holds.remove(&group);
            }
        });
    }
}

fn refused<T>(message: String) -> Result<T> {
    Err(Error::new(Code::InvalidRequest, message))
}

impl Cluster {
    /// Implements `EngineCore::transfer`.
    pub(crate) async fn transfer(&self, shard: Option<u32>, to: u64, hold: Duration) -> Result<Transferred> {
        if hold > HOLD_MAX {
            return refused(format!("leadership can be held for at most {} ms", millis(HOLD_MAX)));
        }
        let count = self.router.shard_count();
        if let Some(number) = shard.filter(|number| *number >= u32::from(count)) {
            let message = format!("there is no shard {number}; the shards are 0 to {}", count.saturating_sub(1));
            return Err(Error::new(Code::NotFound, message));
        }
        // The cast is lossless: the number is below the shard count.
        let client = shard.map(|number| self.router.shard_at(number as u16));
        let id = client.as_ref().map_or(0, |client| client.id() + 1);
        let leadership = || client.as_ref().map_or_else(|| self.meta().leadership(), |client| client.leadership());
        let is_led_here = |group: &GroupHandle| matches!(*group.leadership().borrow(), Leadership::Leader { .. });
        let question = node::Transfer { group: u32::from(id), to, hold_ms: millis(hold) };
        let until = Instant::now() + self.peers.leader_timeout();
        loop {
            let remote = peer::remote_leader(*leadership().borrow(), self.peers.me);
            if let Some(group) = self.local_group(id).filter(is_led_here) {
                match self.transfer_as_leader(&group, question).await {
                    Err(error) if error.code == Code::NoLeader => {}
                    from => return from.map(|from| transferred(&question, from)),
                }
            } else if let Some(leader) = remote {
                match self.peers.call(leader, question::What::Transfer(question)).await {
                    // A target that no longer leads also confirms the request, but has only recorded the hold.
                    Ok(answer::What::Done(_)) if leader.0 == to && self.denies_leading(leader, id).await => {}
                    Ok(answer::What::Done(_)) => return Ok(transferred(&question, leader)),
                    Ok(_) => return Err(unexpected_response()),
                    Err(RpcError::Fault(error)) if error.code != Code::NoLeader => return Err(error),
                    Err(RpcError::Unknown) => {
                        let message = "the leader did not respond; check `orbit cluster plan` and retry";
                        return Err(Error::new(Code::OutcomeUnknown, message));
                    }
                    Err(_) => {}
                }
            }
            peer::wait_for_leader(leadership(), until).await?;
        }
    }

    /// True if a node responds that it does not lead the group.
    async fn denies_leading(&self, peer: NodeId, group: u16) -> bool {
        let call = self.peers.call(peer, question::What::Groups(node::Groups {}));
        let Ok(Ok(answer::What::Groups(led))) = tokio::time::timeout(TRANSFER_TIMEOUT, call).await else {
            return false;
        };
        led.groups.iter().all(|one| one.group != u32::from(group))
    }
}

fn transferred(question: &node::Transfer, from: NodeId) -> Transferred {
    // The cast is lossless: group ids are `u16`.
    let shard = shard_of_group(question.group as u16);
    Transferred { shard, from: from.0, to: question.to, hold_ms: question.hold_ms }
}

impl Cluster {
    /// On the leader, transfers leadership. On the target, records the hold.
    pub(crate) async fn handle_transfer(&self, group: &GroupHandle, question: node::Transfer) -> Result<node::Done> {
        let to_this = NodeId(question.to) == self.peers.me;
        if !to_this || matches!(*group.leadership().borrow(), Leadership::Leader { .. }) {
            return self.transfer_as_leader(group, question).await.map(|_| node::Done {});
        }
        self.hold_leadership(group, question).map(|()| node::Done {})
    }

    /// Records a hold for a leadership that this node has or is about to get.
    fn hold_leadership(&self, group: &GroupHandle, question: node::Transfer) -> Result<()> {
        if !self.peers.health.own().is_healthy() {
            let me = self.peers.me;
            return refused(format!(
                "node {me} is unhealthy or leaving and cannot become leader; `orbit cluster` shows its disk and clock"
            ));
        }
        let hold = Duration::from_millis(question.hold_ms).min(HOLD_MAX);
        self.holds.note(group.id().get(), hold, Instant::now());
        Ok(())
    }

    /// Transfers the leadership of a group that this node leads to another voter. Returns the previous leader.
    async fn transfer_as_leader(&self, group: &GroupHandle, question: node::Transfer) -> Result<NodeId> {
        let (me, to) = (self.peers.me, NodeId(question.to));
        if !members::present(&members::nodes(self.meta())?).contains_key(&to) {
            let voters: Vec<_> = group.status().voters.into_iter().map(|node| node.0).collect();
            return refused(format!(
                "there is no node {to}; the voters of {} are nodes {voters:?}",
                group_name(group.id().get())
            ));
        }
        if !matches!(*group.leadership().borrow(), Leadership::Leader { .. }) {
            return Err(Error::new(Code::NoLeader, "this node no longer leads the shard; retry the request"));
        }
        let view = GroupView { leader: Some(me), ..GroupView::of(group) };
        may_lead(&view, to)?;
        if to == me {
            return self.hold_leadership(group, question).map(|()| me);
        }
        let [own, broken] = [me, to].map(|node| self.connectivity.borrow().broken_links(node));
        if let Some(peer) = broken.first().filter(|_| broken.len() > own.len()) {
            return refused(format!("node {to} would not keep the leadership: its link to node {peer} is broken"));
        }
        let asked = self.peers.call(to, question::What::Transfer(question));
        match tokio::time::timeout(MOVE_WAIT, asked).await {
            Ok(Ok(answer::What::Done(_))) => {}
            Ok(Err(RpcError::Fault(error))) => return Err(error),
            Ok(_) | Err(_) => return refused(format!("node {to} is unreachable; nothing was done")),
        }
        tracing::info!(group = %group.id(), %to, hold_ms = question.hold_ms, "manual leadership transfer");
        // The result is ignored: a successful transfer is observed as a leadership change.
        let _ = group.transfer_leadership(to).await;
        let known = group.wait_for(Box::new(|now| now.leader.is_some_and(|leader| leader != me)));
        match tokio::time::timeout(TRANSFER_TIMEOUT, known).await {
            Ok(Some(status)) if status.leader == Some(to) => Ok(me),
            _ => {
                let message = format!("node {to} did not take the leadership of {}", group_name(group.id().get()));
                Err(Error::new(Code::Overloaded, message))
            }
        }
    }
}

/// Checks that the target is a caught-up voter.
fn may_lead(view: &GroupView, to: NodeId) -> Result<()> {
    let named = group_name(view.group);
    if !view.majorities.iter().all(|voters| voters.contains(&to)) {
        let voters: Vec<_> = view.voters().into_iter().map(|node| node.0).collect();
        return refused(format!("node {to} is not a voter of {named}; the voters are nodes {voters:?}"));
    }
    if !view.has_caught_up(to) {
        let missing = view.missing(to);
        return refused(format!("node {to} is {missing} log entries behind on {named}; wait until it has caught up"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leadership_hold_ends_on_expiry_lost_leadership_or_failed_transfer() {
        let (holds, now) = (Holds::default(), Instant::now());
        let later = |seconds| now + Duration::from_secs(seconds);
        holds.note(3, Duration::from_secs(60), now);
        assert_eq!(holds.remaining(3, later(20)), Some(Duration::from_secs(40)));
        assert_eq!(holds.remaining(3, later(60)), None);
        assert_eq!(holds.remaining(4, now), None);
        holds.not_leader(3, false, later(5));
        assert!(holds.remaining(3, later(5)).is_some(), "it may still come");
        holds.not_leader(3, true, later(6));
        assert_eq!(holds.remaining(3, later(6)), None, "it was led, and is no more");
        holds.note(3, Duration::from_secs(60), now);
        holds.not_leader(3, false, later(11));
        assert_eq!(holds.remaining(3, later(11)), None, "it never came");
    }
}
