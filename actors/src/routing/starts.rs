//! Lends an idle worker slot with a forwarded start, so that the leader commits the first dispatch with the start.

use std::sync::Arc;

use orbit_raft::NodeId;
use orbit_wire::node::{self, answer, question};
use tokio::time::Instant;
use workflow::definition::{Definition, Kind};
use workflow::event::Queue;

use super::{Router, wire};
use crate::detach::detached;
use crate::dispatch::Poll;
use crate::execution::request::{Request, Start};
use crate::peer::{RpcError, decode_fault};

impl Router {
    /// Sends `ask`, the encoded form of `start`, to the leader of its shard.
    pub(super) async fn forward_start(
        self: &Arc<Self>,
        leader: NodeId,
        start: &Start,
        mut ask: node::Ask,
    ) -> Result<answer::What, RpcError> {
        let queue = first_queue(&start.definition).filter(|_| start.time.is_none());
        let Some(slot) = queue.and_then(|queue| self.dispatcher.lend_spare_slot(&queue)) else {
            return self.peers.call(leader, question::What::Ask(ask)).await;
        };
        ask.lending_session = Some(slot.session_id().to_owned());
        let router = Arc::clone(self);
        // The task must reach its worker even if the caller disconnects.
        let call = detached(async move {
            let mut answer = router.peers.call(leader, question::What::Ask(ask)).await;
            if let Ok(answer::What::Ask(answer)) = &mut answer {
                let tasks = answer.tasks.drain(..).filter_map(|task| wire::decode_task(task).ok());
                router.dispatcher.deliver_all_fetched(tasks.collect(), vec![slot]);
                if let Some(fault) = answer.fault.take() {
                    return Ok(Err(RpcError::Fault(decode_fault(fault))));
                }
            }
            Ok(answer)
        });
        call.await.unwrap_or(Err(RpcError::Unknown))
    }

    /// Offers a lent slot on the leader, unless a worker here is idle. The later tasks tend to follow the first, and
    /// each would cost a call between nodes.
    pub(super) fn accept_lent_slot(&self, request: &Request, session: &str) -> Option<Poll> {
        let Request::Start(start) = request else { return None };
        first_queue(&start.definition).filter(|queue| !self.dispatcher.has_own_idle_slot(queue))?;
        self.dispatcher.open_remote_poll(session, 1, Instant::now()).ok()
    }
}

/// The queue of the first step, if that is a worker's task.
fn first_queue(definition: &Definition) -> Option<Queue> {
    let first = definition.step(*definition.root.steps.first()?);
    let Kind::Task(task) = &first.kind else { return None };
    let (name, contract) = definition.tasks.get_key_value(task.name.constant()?.as_str()?)?;
    Some(Queue { task: name.clone(), version: Some(contract.version.to_string()), language: task.language.clone() })
}
