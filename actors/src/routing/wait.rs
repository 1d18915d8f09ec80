//! Waits for an execution to change or end. Only the shard leader learns of a change immediately, so the wait runs
//! there. The caller then reads the new state, unless the leader has had it in memory.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_raft::internal::GroupHandle;
use orbit_wire::node::{self, answer, question};
use tokio::time::Instant;

use super::reads::WireState;
use super::{LocalReplica, ShardClient};
use crate::api::ExecutionState;
use crate::context::FinalState;
use crate::error::{Code, Result};
use crate::failure::{not_leader, of_storage};
use crate::peer::RpcError;
use crate::settings::millis;
use crate::storage::read;
use crate::wire_format;

/// The run and the sequence number of an execution's last event.
pub(crate) type Position = Option<(u32, u64)>;

/// Maximum duration of one forwarded wait.
const REMOTE_WAIT_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
pub(crate) enum WaitCondition {
    /// The execution has ended.
    End,
    /// The execution's history is no longer at the given position.
    Change(Position),
}

/// The result of a wait during which a quorum has confirmed the leader.
pub(crate) enum WaitOutcome {
    /// The execution has ended during the wait.
    Ended(Arc<ExecutionState>),
    /// This replica has every write that was acknowledged before the wait.
    CaughtUp(LocalReplica),
}

impl ShardClient {
    /// Waits until the condition holds, the deadline passes or the leader changes. The caller must then check the
    /// condition itself.
    pub(crate) async fn wait_for(
        &self,
        id: &Arc<str>,
        wanted: WaitCondition,
        until: Instant,
    ) -> Result<Option<WaitOutcome>> {
        let local = self.local();
        if let Some(leader) = self.router.local_shard(self.id()).filter(|shard| shard.is_leader()) {
            let leader = LocalReplica { router: Arc::clone(&self.router), local: leader };
            let Some((_, state)) = wait_as_leader(&leader, id, &wanted, until).await? else { return Ok(None) };
            return Ok(state.map(WaitOutcome::Ended).or(local.map(WaitOutcome::CaughtUp)));
        }
        let Some(leader) = self.remote_leader() else { return self.wait_for_leader(until).await.map(|()| None) };
        let until = until.min(Instant::now() + REMOTE_WAIT_MAX);
        let left = until.saturating_duration_since(Instant::now());
        let question = node::Await {
            execution_id: id.to_string(),
            seen: match wanted {
                WaitCondition::End => None,
                WaitCondition::Change(position) => {
                    let (run, seq) = position.unwrap_or_default();
                    Some(node::Position { run, seq })
                }
            },
            timeout_ms: millis(left),
            accepts_state: true,
        };
        let asked = self.call_leader(leader, question::What::Await(question));
        match tokio::time::timeout_at(until, asked).await {
            Ok(Ok(answer::What::ReadIndex(answer))) => {
                if let Some(WireState(state)) = answer.final_state.as_deref().map(wire_format::decode).transpose()? {
                    return Ok(Some(WaitOutcome::Ended(Arc::new(state))));
                }
                let Some(replica) = local else { return Ok(None) };
                let until = until.min(Instant::now() + self.router.peers.leader_timeout());
                let applied = tokio::time::timeout_at(until, replica.group().wait_applied(answer.index)).await;
                Ok((applied == Ok(Some(()))).then_some(WaitOutcome::CaughtUp(replica)))
            }
            Ok(Ok(_)) | Err(_) => Ok(None),
            Ok(Err(RpcError::Fault(error))) if error.code != Code::NoLeader => Err(error),
            // The call failed, perhaps because the leader changed. Wait for a leader before the caller retries.
            Ok(Err(_)) => self.wait_for_leader(until).await.map(|()| None),
        }
    }
}

impl LocalReplica {
    /// Handles a wait that another node has forwarded. The answer is a read index, if the wait has yielded one.
    pub(crate) async fn handle_forwarded_wait(&self, from: NodeId, question: node::Await) -> Result<answer::What> {
        if !self.local.is_leader() {
            return Err(not_leader());
        }
        let wanted = match question.seen {
            None => WaitCondition::End,
            Some(node::Position { run: 0, .. }) => WaitCondition::Change(None),
            Some(node::Position { run, seq }) => WaitCondition::Change(Some((run, seq))),
        };
        let wait = Duration::from_millis(question.timeout_ms).min(REMOTE_WAIT_MAX);
        let id = Arc::from(question.execution_id);
        let Some((index, state)) = wait_as_leader(self, &id, &wanted, Instant::now() + wait).await? else {
            return Ok(answer::What::Done(node::Done {}));
        };
        let state = state.filter(|_| question.accepts_state).map(|state| WireState(Arc::unwrap_or_clone(state)));
        let final_state = state.as_ref().map(wire_format::encode).transpose()?;
        if final_state.is_none() {
            self.group().send_commit_notice(from, index);
        }
        Ok(answer::What::ReadIndex(node::ReadIndexAnswer { index, final_state, ..Default::default() }))
    }
}

/// Returns a read index if a commit during the wait has confirmed the leadership.
async fn wait_as_leader(
    replica: &LocalReplica,
    id: &Arc<str>,
    wanted: &WaitCondition,
    until: Instant,
) -> Result<Option<(u64, FinalState)>> {
    let context = &replica.local.context;
    let start = context.group.begin_read();
    let waiters = if matches!(wanted, WaitCondition::End) { &context.waiters } else { &context.changes };
    let mut waiter = waiters.wait(id);
    // Check the condition after subscribing, so that no change is missed.
    let has_happened = || match wanted {
        WaitCondition::End => read::is_over(&context.group, id),
        WaitCondition::Change(seen) => Ok(position(&context.group, id)? != *seen),
    };
    let has_happened = replica.read_local(has_happened).await;
    if replica.is_removed() {
        return Ok(None);
    }
    let mut state = None;
    if !has_happened? && replica.local.is_leader() {
        state = tokio::time::timeout_at(until, waiter.woken()).await.unwrap_or_default();
    }
    Ok(start.and_then(|start| context.group.read_index_since(start)).map(|index| (index, state)))
}

/// The history position on the local replica.
pub(crate) fn position(group: &GroupHandle, id: &str) -> Result<Position> {
    let position = group.read(|reader| reader.position(id.as_bytes())).map_err(of_storage)?;
    Ok(position.map(|position| (position.run, position.seq)))
}
