//! Handles requests from other nodes.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use orbit_raft::internal::GroupHandle;
use orbit_raft::network::CallHandler;
use orbit_raft::state_store::PartOutcome;
use orbit_raft::{NodeId, Term};
use orbit_wire::node::{
    Answer, Done, HashReplica, Propose, ProposeAnswer, Question, ReadIndex, ReadIndexAnswer, StandingAnswer,
    WatchReplica, answer, question,
};
use prost::Message;

use super::{EngineCore, Inner, Running};
use crate::error::{Code, Error, Result};
use crate::failure::{not_leader, of_proposal, of_read, shutting_down};
use crate::peer;
use crate::routing::LocalReplica;
use crate::shard::Shard;

/// Serves requests until the engine is dropped.
pub(super) struct PeerServer(pub(super) Weak<Inner>);

impl CallHandler for PeerServer {
    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes> {
        let engine = self.0.upgrade().map(EngineCore);
        async move {
            let answered =
                async { engine.ok_or_else(shutting_down)?.handle_peer_call(from, decode_question(question)?).await };
            encode_answer(answered.await)
        }
        .boxed()
    }

    fn introduce(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        let engine = self.0.upgrade().map(EngineCore);
        async move {
            let answered = async {
                engine.ok_or_else(shutting_down)?.running()?.cluster.handle_non_member(decode_question(question)?).await
            };
            encode_answer(answered.await)
        }
        .boxed()
    }
}

fn decode_question(question: Bytes) -> Result<question::What> {
    let question = Question::decode(question).ok().and_then(|question| question.what);
    question.ok_or_else(|| Error::new(Code::InvalidRequest, "this node does not support the peer request"))
}

fn encode_answer(answer: Result<answer::What>) -> Bytes {
    let what = answer.unwrap_or_else(|error| answer::What::Fault(peer::encode_fault(&error)));
    Answer { what: Some(what) }.encode_to_vec().into()
}

impl EngineCore {
    async fn handle_peer_call(&self, from: NodeId, question: question::What) -> Result<answer::What> {
        let running = self.running()?;
        match question {
            question::What::ReadIndex(question) => {
                read_index(&running, from, question).await.map(answer::What::ReadIndex)
            }
            question::What::Propose(question) => Box::pin(propose(&running, question)).await.map(answer::What::Propose),
            question::What::Ask(ask) => {
                let replica = replica_of(&running, &ask.execution_id)?;
                Box::pin(replica.handle_forwarded(ask)).await.map(answer::What::Ask)
            }
            question::What::Await(question) => {
                replica_of(&running, &question.execution_id)?.handle_forwarded_wait(from, question).await
            }
            question::What::ReadShards(read) => {
                running.router.serve_read(from, read).await.map(answer::What::ReadShards)
            }
            question::What::CancelRead(read_id) => {
                running.router.read_cancellations.cancel(from, read_id);
                Ok(answer::What::Done(Done {}))
            }
            question::What::Elected(report) => {
                running.router.leaders.observe(from, &report);
                Ok(answer::What::Done(Done {}))
            }
            question::What::Workers(question) => {
                Box::pin(running.workers.handle_workers_call(&running.router, from, question)).await
            }
            question::What::WatchReplica(WatchReplica { group: number, mark }) => {
                running.replicas.watch(&group(&running, number)?, &mark).map(answer::What::Replica)
            }
            question::What::HashReplica(HashReplica { group: number, mark }) => {
                running.replicas.progress(&group(&running, number)?, &mark).map(answer::What::Replica)
            }
            question::What::Upload(upload) => Box::pin(running.backups.handle(upload)).await.map(answer::What::Upload),
            question::What::AwaitLimits(revision) => {
                running.router.definitions.limits_since(revision).await.map(|_| answer::What::Done(Done {}))
            }
            question::What::WebhookRefusals(id) => {
                Ok(answer::What::WebhookRefusals(running.router.webhooks.refusals(id)))
            }
            question::What::Streamed(list) => {
                if let Some(shard) = shard_of_group(&running, &group(&running, list.group)?) {
                    shard.context.streams.set_remote(from, list.execution_ids);
                }
                Ok(answer::What::Done(Done {}))
            }
            question::What::Erase(step) => running.eraser.handle(step).map(answer::What::Erasure),
            question::What::Groups(_) => Ok(answer::What::Groups(running.cluster.groups_led())),
            question::What::Transfer(question) => {
                let done = Box::pin(running.cluster.handle_transfer(&group(&running, question.group)?, question)).await;
                done.map(answer::What::Done)
            }
            question::What::Standing(asked) => {
                let workers = asked.live_sessions.map(|hash| running.workers.interest(from, hash));
                let you_are_removed = running.cluster.is_removed(from)?;
                Ok(answer::What::Standing(StandingAnswer { you_are_removed, workers, ..running.cluster.node_status() }))
            }
            question @ question::What::Membership(_) => Box::pin(running.cluster.handle_non_member(question)).await,
        }
    }
}

async fn read_index(running: &Running, from: NodeId, question: ReadIndex) -> Result<ReadIndexAnswer> {
    let group = group(running, question.group)?;
    let index = group.read_index_for(from, question.term.map(Term)).map_err(|error| of_read(&error)).await?;
    let mut answer = ReadIndexAnswer { index, now_ms: Some(group.now_ms()), ..ReadIndexAnswer::default() };
    if let Some(shard) = shard_of_group(running, &group) {
        let set_aside = &shard.context.set_aside;
        answer.stalls.extend(question.execution_id.as_ref().and_then(|id| shard.context.stalls.get(id)));
        answer.broken = question.execution_id.and_then(|id| set_aside.reason(&id)).map(|reason| reason.error().message);
        if question.list_set_aside {
            answer.stalls = shard.context.stalls.all();
            answer.set_aside_ids = set_aside.ids().iter().map(ToString::to_string).collect();
        }
    }
    Ok(answer)
}

async fn propose(running: &Running, question: Propose) -> Result<ProposeAnswer> {
    let group = group(running, question.group)?;
    let applied = match shard_of_group(running, &group) {
        Some(shard) => shard.propose_and_wake(question.parts).await,
        None => group.propose(question.parts).await,
    };
    let applied = applied.map_err(|error| of_proposal("", &error))?;
    Ok(ProposeAnswer { applied: applied.outcomes.iter().map(|one| *one == PartOutcome::Applied).collect() })
}

fn replica_of(running: &Running, id: &str) -> Result<LocalReplica> {
    running.router.local_replica(running.router.shard(id).id())
}

/// A group on this node. If it has moved away, the error makes the caller look for the leader again.
fn group(running: &Running, number: u32) -> Result<GroupHandle> {
    match u16::try_from(number).map_err(|_| not_leader())?.checked_sub(1) {
        Some(shard) => Ok(running.router.local_replica(shard)?.group().clone()),
        None => Ok(running.router.definitions.meta().clone()),
    }
}

fn shard_of_group(running: &Running, group: &GroupHandle) -> Option<Arc<Shard>> {
    running.router.local_shard(group.id().get().checked_sub(1)?)
}
