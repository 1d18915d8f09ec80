//! Handles requests from other nodes.

use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use orbit_raft::network::CallHandler;
use orbit_raft::state_store::PartOutcome;
use orbit_raft::{Environment, Group, NodeId, Term};
use orbit_wire::node::{
    Answer, Done, HashReplica, Propose, ProposeAnswer, Question, ReadIndex, ReadIndexAnswer, StandingAnswer,
    WatchReplica, answer, question,
};
use prost::Message;

use super::{Engine, Inner, Running};
use crate::error::{Code, Error, Result};
use crate::failure::{of_proposal, of_read, of_storage, shutting_down};
use crate::peer;
use crate::shard::Shard;

/// Serves requests until the engine is dropped.
pub(super) struct PeerServer<E: Environment>(pub(super) Weak<Inner<E>>);

impl<E: Environment> CallHandler for PeerServer<E> {
    fn call(&self, from: NodeId, question: Bytes) -> BoxFuture<'static, Bytes> {
        let engine = self.0.upgrade().map(Engine);
        async move {
            let answered =
                async { engine.ok_or_else(shutting_down)?.handle_peer_call(from, decode_question(question)?).await };
            encode_answer(answered.await)
        }
        .boxed()
    }

    fn introduce(&self, question: Bytes) -> BoxFuture<'static, Bytes> {
        let engine = self.0.upgrade().map(Engine);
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

impl<E: Environment> Engine<E> {
    async fn handle_peer_call(&self, from: NodeId, question: question::What) -> Result<answer::What> {
        let running = self.running()?;
        match question {
            question::What::ReadIndex(question) => {
                read_index(&running, from, question).await.map(answer::What::ReadIndex)
            }
            question::What::Propose(question) => Box::pin(propose(&running, question)).await.map(answer::What::Propose),
            question::What::Ask(ask) => {
                Box::pin(running.router.shard(&ask.execution_id).handle_forwarded(ask)).await.map(answer::What::Ask)
            }
            question::What::Await(question) => {
                let shard = running.router.shard(&question.execution_id);
                shard.handle_forwarded_wait(from, question).await
            }
            question::What::Workers(question) => Box::pin(running.router.handle_workers_call(from, question)).await,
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
            question::What::Groups(_) => Ok(answer::What::Groups(running.cluster.groups_led())),
            question::What::Transfer(question) => {
                let done = Box::pin(running.cluster.handle_transfer(&group(&running, question.group)?, question)).await;
                done.map(answer::What::Done)
            }
            question::What::Standing(_) => {
                let you_are_removed = running.cluster.is_removed(from)?;
                Ok(answer::What::Standing(StandingAnswer { you_are_removed, ..running.cluster.node_status() }))
            }
            question @ question::What::Membership(_) => Box::pin(running.cluster.handle_non_member(question)).await,
        }
    }
}

async fn read_index<E: Environment>(
    running: &Running<E>,
    from: NodeId,
    question: ReadIndex,
) -> Result<ReadIndexAnswer> {
    let group = group(running, question.group)?;
    let index = group.read_index_for(from, question.term.map(Term)).map_err(|error| of_read(&error)).await?;
    let mut answer = ReadIndexAnswer { index, now_ms: Some(group.now_ms()), ..ReadIndexAnswer::default() };
    if let Some(shard) = shard_of_group(running, &group) {
        let set_aside = &shard.context.set_aside;
        answer.broken = question.execution_id.and_then(|id| set_aside.reason(&id)).map(|reason| reason.error().message);
        if question.list_set_aside {
            answer.set_aside_ids = set_aside.ids().iter().map(ToString::to_string).collect();
        }
    }
    Ok(answer)
}

async fn propose<E: Environment>(running: &Running<E>, question: Propose) -> Result<ProposeAnswer> {
    let group = group(running, question.group)?;
    let applied = match shard_of_group(running, &group) {
        Some(shard) => shard.propose_and_wake(question.parts).await,
        None => group.propose(question.parts).await,
    };
    let applied = applied.map_err(|error| of_proposal("", &error))?;
    Ok(ProposeAnswer { applied: applied.outcomes.iter().map(|one| *one == PartOutcome::Applied).collect() })
}

fn group<E: Environment>(running: &Running<E>, number: u32) -> Result<Group<E>> {
    let group = running.cluster.groups().find(|group| u32::from(group.id().get()) == number);
    group.cloned().ok_or_else(|| of_storage("there is no such group"))
}

fn shard_of_group<'r, E: Environment>(running: &'r Running<E>, group: &Group<E>) -> Option<&'r Arc<Shard<E>>> {
    running.router.local_shards().iter().find(|shard| shard.context.group.id() == group.id())
}
