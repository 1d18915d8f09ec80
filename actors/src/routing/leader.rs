//! Handles a request on the node that leads its shard.

use std::sync::Arc;
use std::time::Duration;

use opentelemetry::TraceId;
use orbit_raft::failpoint::named as failpoints;
use orbit_wire::node;
use tokio::time::Instant;
use workflow::internal::working::LoadedDefinition;

use super::results::with_tasks;
use super::{LocalReplica, Router, wire};
use crate::budget::parse_within_budget;
use crate::context::Attempt;
use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::execution::outbox::MessageBatch;
use crate::execution::request::FreeSlots;
use crate::execution::{Envelope, Input, Request, Response};
use crate::failure::{is_transient, not_leader, outcome_unknown};
use crate::peer::encode_fault;
use crate::storage::correlation;

/// Time that the answer to a start waits for the dispatch that has taken its slot. A later dispatch is requeued.
const LENT_SLOT_WAIT_MAX: Duration = Duration::from_secs(1);

impl LocalReplica {
    /// Handles a request that another node has forwarded. It is never forwarded again.
    pub(crate) async fn handle_forwarded(&self, forwarded: node::Ask) -> Result<node::AskAnswer> {
        let node::Ask { execution_id: id, what, lending_session, condition } = forwarded;
        let what = what.ok_or_else(|| Error::new(Code::InvalidRequest, "the request is empty"))?;
        let definitions = &self.router.definitions;
        // Heartbeats bypass the parsing budget, because they must stay timely and in order.
        let bytes = if matches!(what, node::ask::What::TaskHeartbeat(_)) { 0 } else { what.encoded_len() };
        let decode = || wire::decode_request(what.clone(), &id, definitions);
        let request = match parse_within_budget(bytes, decode).await {
            // Catch up and decode again: the workflow may have just been deployed through another node.
            Err(error) if error.code == Code::WorkflowNotFound => {
                definitions.catch_up().await?;
                parse_within_budget(bytes, decode).await?
            }
            request => request?,
        };
        if let Request::Messages(batch) = &request {
            self.router.await_child_definitions(batch).await?;
        }
        let lending_session = lending_session.filter(|_| self.local.is_leader());
        let poll = lending_session.and_then(|session| self.router.accept_lent_slot(&request, &session));
        let answer = self.handle_as_leader(&id, request, condition.map(Arc::new)).await.map(wire::encode_response);
        let Some(mut poll) = poll else { return answer };
        let refusal = |error| node::AskAnswer { fault: Some(encode_fault(&error)), ..Default::default() };
        let tasks = tokio::time::timeout(LENT_SLOT_WAIT_MAX, poll.next(Instant::now())).await.unwrap_or_default();
        let tasks = tasks.iter().map(wire::encode_task).collect();
        Ok(node::AskAnswer { tasks, ..answer.unwrap_or_else(refusal) })
    }

    /// Handles a request, or returns `NO_LEADER` on a follower.
    ///
    /// A response that needed no commit comes from memory, which is stale on a deposed leader. Such a response is
    /// therefore sent only after a quorum has confirmed the leadership.
    pub(super) async fn handle_as_leader(
        &self,
        id: &str,
        request: Request,
        condition: Option<Arc<node::BatchCondition>>,
    ) -> Result<Response> {
        let may_be_no_op = matches!(
            request,
            Request::TaskHeartbeat { .. } | Request::Cancel { .. } | Request::Pause | Request::Resume
        );
        let has_condition = condition.is_some();
        let response = match condition {
            Some(_) => Box::pin(self.local.submit_if(id, request, condition)).await,
            None => self.submit(id, request).await,
        };
        if (may_be_no_op || may_be_from_memory(&response)) && self.group().read_index().await.is_err() {
            // A retry may fail its condition because of this attempt, so the sender must know that it may have acted.
            let may_have_acted = response.as_ref().map_or_else(|error| error.code == Code::OutcomeUnknown, |_| true);
            return Err(if has_condition && may_have_acted { outcome_unknown(id) } else { not_leader() });
        }
        response
    }

    /// Receives messages from another shard, and responds with this shard's backup epoch. First raises that epoch to
    /// the sender's, so that a backup never has a message's receipt without its sending.
    async fn receive(&self, id: &str, mut batch: Box<MessageBatch>) -> Result<Response> {
        if !self.local.is_leader() {
            return Err(not_leader());
        }
        if !failpoints::is_active(failpoints::RECEIVER_IGNORES_EPOCH) {
            self.epochs().raise(batch.epoch).await?;
        }
        self.receive_reports(id, &mut batch).await?;
        self.drop_blocked_checks(id, &mut batch);
        if batch.is_for_permit_owner() {
            self.local.request_permits(*batch).await?;
        } else if let Some(topic) = correlation::topic_at(id) {
            self.local.receive_for_topic(topic, &batch).await?;
        } else if !batch.messages.is_empty() {
            if let Some(revision) = batch.limits_revision() {
                self.router.definitions.limits_since(revision).await?;
            }
            self.resolve_scheduled_starts(&mut batch).await?;
            batch.parent_trace = self.parent_trace(&batch).await;
            self.local.submit(id, Request::Messages(batch)).await?;
        }
        // In epoch 0, before the first backup, respond with `Done`, which older nodes expect.
        Ok(Some(self.epochs().local_epoch()?)
            .filter(|epoch| *epoch > 0)
            .map_or(Response::Done, |epoch| Response::Delivered { epoch }))
    }

    /// Handles a request. If its sender repeats it until it succeeds, tells the stall detector the outcome.
    async fn submit(&self, id: &str, request: Request) -> Result<Response> {
        let attempt = match &request {
            Request::Complete { .. } | Request::Fail { .. } | Request::Callback(_) => Some(Attempt::TaskResult),
            Request::UpdateFunction(update) if !update.request.entries.is_empty() => Some(Attempt::TaskResult),
            Request::Messages(batch) => Some(Attempt::Messages(batch.source)),
            _ => None,
        };
        let (response, stalls) = (self.submit_to_shard(id, request).await, &self.local.context.stalls);
        match (attempt, &response) {
            (Some(attempt), Ok(_)) => stalls.succeeded(id, attempt),
            // Other errors are the sender's own, such as an unknown token.
            (Some(attempt), Err(error)) if is_transient(error) || error.code == Code::Internal => {
                stalls.failed(id, attempt, error);
            }
            _ => {}
        }
        response
    }

    async fn submit_to_shard(&self, id: &str, request: Request) -> Result<Response> {
        let mut poll = None;
        if let Request::Messages(batch) = request {
            return Box::pin(self.receive(id, batch)).await;
        }
        let mut withheld = None;
        let offer =
            |free: &FreeSlots| self.router.dispatcher.open_remote_poll(&free.session, free.slots, Instant::now()).ok();
        match &request {
            Request::UpdateFunction(update) if update.request.wait_ms > 0 => {
                return Box::pin(self.wait_for_progress(Arc::clone(update))).await;
            }
            Request::Requeue { .. } => {
                return self
                    .local
                    .send(id, Envelope::new(Input::Request(request), None, None))
                    .map(|()| Response::Done);
            }
            // Offer the worker's free slots before handling its result, so that the next dispatch shares the commit. An
            // unknown session gets no tasks.
            Request::Complete { token, free: Some(free), .. } | Request::Fail { token, free: Some(free), .. } => {
                match self.router.dispatcher.outranks_backlog(token) {
                    true => withheld = Some(free.clone()),
                    false => poll = offer(free),
                }
            }
            _ => {}
        }
        Ok(match self.local.submit(id, request).await? {
            Response::Result(answer) => {
                let mut poll = poll.or_else(|| offer(&withheld?));
                Response::Result(with_tasks(answer, poll.as_mut()).await)
            }
            response => response,
        })
    }

    /// Looks up the parent's trace id, if the batch starts a child. If the lookup fails, the only effect is that the
    /// child gets a separate trace.
    async fn parent_trace(&self, batch: &MessageBatch) -> Option<TraceId> {
        self.local.context.telemetry.tracing.as_ref()?;
        let parent = batch.child_starts().find_map(|start| start.parent.as_ref())?;
        self.router.shard(&parent.execution_id).trace_of_parent(parent).await
    }
}

impl Router {
    /// Waits until this node has the definitions of the children that the messages start, if they are deployed.
    pub(super) async fn await_child_definitions(&self, batch: &MessageBatch) -> Result<()> {
        for start in batch.child_starts() {
            if self.definitions.local(&start.workflow, &start.version)?.is_none() {
                return self.definitions.catch_up().await;
            }
        }
        Ok(())
    }
}

/// True if the response may have been produced without a commit.
fn may_be_from_memory(answer: &Result<Response>) -> bool {
    match answer {
        // These errors say nothing about the execution's state, so they cannot be stale.
        Err(Error { code: Code::NoLeader | Code::OutcomeUnknown | Code::Overloaded | Code::Internal, .. }) => false,
        Err(_) => true,
        Ok(Response::Started(started)) => !started.created,
        Ok(Response::Result(answer)) => !answer.accepted,
        Ok(Response::Migrated(response)) => matches!(response.outcome.as_str(), "unchanged" | "refused"),
        Ok(Response::Function(progress)) => progress.response.ended && progress.response.applied == 0,
        Ok(Response::Removed(removed)) => !removed,
        // Even the response to a duplicate signal cannot be stale: the signal is in every future leader's history.
        Ok(Response::Signalled(_) | Response::Heartbeat(_) | Response::Delivered { .. } | Response::Done) => false,
        Ok(Response::SignalledByKey(_) | Response::SignalsDeleted(_) | Response::CompletionToken(_)) => false,
    }
}

impl wire::DefinitionLookup for Definitions {
    fn find(&self, hash: &str) -> Result<Arc<LoadedDefinition>> {
        let missing =
            || Error::new(Code::WorkflowNotFound, "the definition has not reached this node yet; retry the request");
        self.by_hash(hash)?.ok_or_else(missing)
    }
}
