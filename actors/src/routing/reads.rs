//! Reads of one execution. They are linearizable: the replica first catches up to the leader's read index.
//!
//! - `state`: the state, units, payloads and runs
//! - `lookups`: owners, tokens and traces, most of which need no catch-up

use orbit_wire::node::Stall;

use super::{LocalReplica, ReadRegistry};
use crate::error::Result;
use crate::peer::LeaderQuery;

mod lookups;
mod state;

pub(super) use state::WireState;

pub(crate) fn register(reads: &mut ReadRegistry) {
    super::awaited_child::register(reads);
    lookups::register(reads);
    state::register(reads);
}

impl LocalReplica {
    /// Brings the replica up to date. Returns the reason for which the leader has set the execution aside, if it has.
    pub(crate) async fn catch_up_on(&self, id: &str) -> Result<Option<String>> {
        Ok(self.catch_up_with_stall(id).await?.0)
    }

    /// Like [`Self::catch_up_on`], and also returns the execution's stall.
    pub(crate) async fn catch_up_with_stall(&self, id: &str) -> Result<(Option<String>, Option<Stall>)> {
        let mut leader = self.router.peers.read_index(self.group(), Some(LeaderQuery::SetAsideReason(id))).await?;
        let stall = leader.stalls.pop().or_else(|| self.local.context.stalls.get(id));
        Ok((leader.set_aside_reason.or_else(|| self.set_aside_reason(id)), stall))
    }

    /// The stalls that the shard's leader has found.
    pub(crate) async fn stalls(&self) -> Result<Vec<Stall>> {
        let leader = self.router.peers.read_index(self.group(), Some(LeaderQuery::SetAsideIds)).await?;
        Ok([leader.stalls, self.local.context.stalls.all()].concat())
    }

    fn set_aside_reason(&self, id: &str) -> Option<String> {
        self.local.context.set_aside.reason(id).map(|reason| reason.error().message)
    }

    /// Reads data that never changes once written. The replica is brought up to date only if the data is not found at
    /// first.
    ///
    /// This takes no permit from the read budget. A worker stream stops polling this future while its worker is not
    /// reading, and would hold the permit all that time.
    pub(crate) async fn read_immutable<T>(&self, lookup: impl Fn() -> Result<Option<T>>) -> Result<Option<T>> {
        if let Some(found) = lookup()? {
            return Ok(Some(found));
        }
        self.up_to_date().await.and_then(|_| lookup())
    }
}
