//! This node's replica of a shard, and admission of requests to its actor.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use orbit_raft::internal::PartKind;
use orbit_raft::{Applied, Leadership, Part, ProposeError};
use orbit_wire::node::BatchCondition;
use orbit_wire::store::write::Op;
use ractor::ActorRef;
use tokio::sync::{oneshot, watch};

use super::read_only::{self, ReadOnlyPolicy, policy_for};
use crate::context::{Context, PermitRequests};
use crate::error::{Code, Error, Result};
use crate::execution::outbox::MessageBatch;
use crate::execution::{Envelope, Input, Permit, Request, Response, ShardMsg};
use crate::failure::{self, not_leader, outcome_unknown, shutting_down};
use crate::storage::{correlation, schedule, table};

/// A shard as the node sees it.
#[derive(Debug)]
pub(crate) struct Shard {
    pub(crate) context: Arc<Context>,
    /// The shard's actor. It is replaced when the actor restarts after a crash.
    pub(crate) actor: watch::Sender<Option<ActorRef<ShardMsg>>>,
    /// True while this node leads the shard.
    pub(crate) leads: watch::Sender<bool>,
    pub(crate) resident_max: usize,
    /// This replica's share of the node's cache.
    pub(crate) resident_bytes_max: Arc<AtomicUsize>,
    serving: AtomicBool,
}

impl Shard {
    pub(crate) fn new(context: Context, resident_max: usize, resident_bytes_max: Arc<AtomicUsize>) -> Self {
        Self {
            context: Arc::new(context),
            actor: watch::Sender::new(None),
            leads: watch::Sender::new(false),
            resident_max,
            resident_bytes_max,
            serving: AtomicBool::new(false),
        }
    }

    /// True if requests may use this replica: it leads, or it has caught up and is not about to be removed.
    pub(crate) fn is_serving(&self) -> bool {
        self.serving.load(Ordering::Relaxed) || self.is_leader()
    }

    pub(crate) fn set_serving(&self, serving: bool) {
        self.serving.store(serving, Ordering::Relaxed);
    }

    /// True once this node leads the shard and has recovered its pending work.
    pub(crate) fn is_leader(&self) -> bool {
        *self.leads.borrow()
    }

    /// Starts `work` whenever this node becomes leader, and drops it when leadership ends. Nothing starts while a
    /// restored cluster is paused.
    pub(crate) async fn while_leader<F: Future<Output = ()>>(&self, work: impl Fn() -> F) {
        self.context.pause.ended().await;
        let mut leads = self.leads.subscribe();
        while leads.wait_for(|leads| *leads).await.is_ok() {
            tokio::select! {
                () = work() => {}
                _ = leads.wait_for(|leads| !*leads) => {}
            }
        }
    }

    /// Admits a request, queues it for its execution and waits for the response. Returns `NO_LEADER` on a follower.
    pub(crate) async fn submit(&self, id: &str, request: Request) -> Result<Response> {
        self.submit_if(id, request, None).await
    }

    /// Like [`Self::submit`]. The execution refuses the request unless the condition holds.
    pub(crate) async fn submit_if(
        &self,
        id: &str,
        request: Request,
        condition: Option<Arc<BatchCondition>>,
    ) -> Result<Response> {
        if !self.is_leader() {
            return Err(not_leader());
        }
        let (budgets, bytes) = (&self.context.budgets, request.payload_bytes());
        if !matches!(request, Request::Messages(_)) {
            budgets.background.note_request();
        }
        let input = Input::Request(request);
        if self.context.is_read_only() {
            match policy_for(&input) {
                ReadOnlyPolicy::Reject => return Err(failure::read_only()),
                // Wait before taking a permit, so that waiting requests do not use up the permits that deletions need.
                policy @ (ReadOnlyPolicy::Hold | ReadOnlyPolicy::Defer) => self.until_writable(policy).await?,
                ReadOnlyPolicy::Accept | ReadOnlyPolicy::Discard => {}
            }
        }
        if input.may_be_shed() && !budgets.bytes.has_room_for(bytes) {
            return Err(Error::new(Code::Overloaded, "too many large payloads are queued on this node; retry later"));
        }
        let _reservation = budgets.bytes.reserve_request(bytes).await;
        let permits = Arc::clone(&self.context.permits);
        let permit = if input.may_be_shed() {
            let full = |_| Error::new(Code::Overloaded, "too many requests are queued on this shard; retry later");
            permits.try_acquire_owned().map_err(full)?
        } else {
            permits.acquire_owned().await.map_err(|_| outcome_unknown(id))?
        };
        if let Input::Request(Request::SignalByKey(signal)) = &input {
            let topic = correlation::topic_of(&signal.workflow, &signal.key);
            return Box::pin(self.change_topic(topic, |topic| topic.send(signal))).await.map(Response::SignalledByKey);
        }
        if let Input::Request(Request::DeleteSignals(topic)) = input {
            let deleted = Box::pin(self.change_topic(topic, |topic| topic.delete_undelivered())).await;
            return deleted.map(Response::SignalsDeleted);
        }
        let (reply, response) = oneshot::channel();
        self.send(id, Envelope { condition, ..Envelope::new(input, Some(reply), Some(Permit::new(permit, None))) })?;
        response.await.unwrap_or_else(|_| Err(outcome_unknown(id)))
    }

    /// Passes requests to the owner of the shard's limit keys, and waits until they are committed.
    pub(crate) async fn request_permits(&self, batch: MessageBatch) -> Result<()> {
        let ((reply, committed), mut leads) = (oneshot::channel(), self.leads.subscribe());
        self.context.limits.push(PermitRequests { source: batch.source, messages: batch.messages, reply });
        tokio::select! {
            biased;
            committed = committed => committed.unwrap_or_else(|_| Err(not_leader())),
            _ = leads.wait_for(|leads| !leads) => Err(not_leader()),
        }
    }

    /// Commits the messages for a topic that this shard owns.
    pub(crate) async fn receive_for_topic(&self, topic: bytes::Bytes, batch: &MessageBatch) -> Result<()> {
        self.until_writable(ReadOnlyPolicy::Hold).await?;
        self.change_topic(topic, |topic| topic.receive(batch.source, &batch.messages)).await
    }

    /// Queues an input without admission checks and waits for the response.
    pub(crate) async fn call(&self, id: &str, input: Input, permit: Option<Permit>) -> Result<Response> {
        let (reply, response) = oneshot::channel();
        self.send(id, Envelope::new(input, Some(reply), permit))?;
        response.await.unwrap_or_else(|_| Err(outcome_unknown(id)))
    }

    /// Queues an input without admission checks.
    pub(crate) fn send(&self, id: &str, envelope: Envelope) -> Result<()> {
        let actor = self.actor.borrow().clone().ok_or_else(shutting_down)?;
        actor.cast(ShardMsg::Deliver { id: Arc::from(id), envelope }).map_err(|_| shutting_down())
    }

    /// Proposes parts that may create work for the batch runner, the scheduler or the outbox sender. These are woken
    /// once the parts are applied, even if the caller has disconnected or timed out by then. After a leader change, the
    /// next leader finds the work by itself.
    pub(crate) async fn propose_and_wake(&self, parts: Vec<Part>) -> Result<Applied, ProposeError> {
        let Leadership::Leader { term } = *self.context.group.leadership().borrow() else {
            return Err(ProposeError::NotLeader { leader: None });
        };
        let (context, (report_overdue, overdue)) = (Arc::clone(&self.context), oneshot::channel());
        let keys = parts.iter().flat_map(|part| &part.writes).filter_map(|write| match &write.op {
            Some(Op::Put(put)) => Some(&put.key[..]),
            _ => None,
        });
        let due_ms = keys.clone().filter_map(|key| schedule::key_parts(key)?.1).min();
        let outbox_slots: Vec<_> = keys.filter_map(table::outbox_slot).collect();
        let has_batch = parts.iter().any(|part| part.kind == u32::from(PartKind::Batch));
        let commit = tokio::spawn(async move {
            let outcome = context.group.propose_in(term, parts, Box::new(|| _ = report_overdue.send(()))).await;
            if has_batch {
                context.batches.notify_one();
            }
            if let Some(due_ms) = due_ms {
                context.due_schedules.add(due_ms);
            }
            context.outbox.add(outbox_slots);
            outcome
        });
        tokio::select! {
            biased;
            Ok(()) = overdue => Err(ProposeError::OutcomeUnknown),
            outcome = commit => outcome.unwrap_or(Err(ProposeError::OutcomeUnknown)),
        }
    }

    async fn until_writable(&self, policy: ReadOnlyPolicy) -> Result<()> {
        let mut leads = self.leads.subscribe();
        tokio::select! {
            biased;
            writable = read_only::until_writable(&self.context, policy) => writable,
            _ = leads.wait_for(|leads| !leads) => Err(not_leader()),
        }
    }
}
