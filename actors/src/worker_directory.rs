//! Shares worker sessions and demand (reports of waiting tasks) between nodes, so that idle slots can serve the tasks
//! of other nodes.
//!
//! This state is not stored, so nodes resend it. In a small cluster, every node gets all of it, which takes the fewest
//! hops. In a large one, a node gets only what it needs.
//!
//! - `sessions`: registrations, liveness and token lists; `interest`: each peer's needs, which health polls carry
//! - `list_order`: the time of a relayed token list
//! - `demand`: demand that goes directly to peers; `matching`: demand and free slots that go to the matcher
//! - `demand_schedule`: when demand is resent; `registrations`: lets sessions outlive a restart

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use orbit_raft::NodeId;
use orbit_raft::internal::GroupHandle;
use orbit_wire::node::{self, answer, question, workers};
use orbit_wire::worker::HeartbeatRequest;
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;

use crate::context::RemoteSessions;
use crate::dispatch::matcher::Matcher;
use crate::dispatch::{Dispatcher, Peers, Slot};
use crate::error::{Code, Error, Result};
use crate::execution::Request;
use crate::id::ShardId;
use crate::peer::{PeerClient, RpcError};
use crate::routing::{Router, wire};
use crate::task::spawn_boxed;
use crate::{api, format};
use demand_schedule::DemandSchedule;

mod demand;
mod demand_schedule;
mod interest;
mod list_order;
mod matching;
mod registrations;
mod sessions;

/// Maximum nodes of a small cluster. Up to this size, a broadcast takes no more calls than the matcher does.
const SMALL_CLUSTER_MAX: usize = 5;

/// The response of each peer that was called, if it responded in time.
type Responses = Vec<(NodeId, Option<node::WorkersAnswer>)>;

/// This node's view of the cluster's workers.
pub(crate) struct WorkerDirectory {
    peers: PeerClient,
    dispatcher: Dispatcher,
    meta: GroupHandle,
    router: OnceLock<Weak<Router>>,
    /// Signalled when local tasks lack slots.
    demand: Notify,
    schedule: Mutex<DemandSchedule>,
    /// Signalled when the matcher may need a report from this node.
    report_due: Notify,
    /// Empty unless this node is the matcher.
    matcher: Mutex<Matcher>,
    /// Signalled when the matcher on this node has got a report.
    report_received: Notify,
    interests: Mutex<interest::Interests>,
    clocks: Mutex<list_order::PeerClocks>,
    /// Start time of the last refresh of all sessions.
    gathered: tokio::sync::Mutex<Option<Instant>>,
}

/// Ignores poisoning, because all state of the directory is soft.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn message(what: workers::What) -> node::Workers {
    node::Workers { what: Some(what), ..Default::default() }
}

impl fmt::Debug for WorkerDirectory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WorkerDirectory")
    }
}

impl WorkerDirectory {
    pub(crate) fn new(peers: PeerClient, dispatcher: Dispatcher, meta: GroupHandle) -> Arc<Self> {
        Arc::new(Self {
            clocks: Mutex::new(list_order::PeerClocks::new(meta.wall_ms(), Instant::now())),
            peers,
            dispatcher,
            meta,
            router: OnceLock::new(),
            demand: Notify::new(),
            schedule: Mutex::default(),
            report_due: Notify::new(),
            matcher: Mutex::default(),
            report_received: Notify::new(),
            interests: Mutex::default(),
            gathered: tokio::sync::Mutex::default(),
        })
    }

    /// Starts the directory's loops, which run until they are aborted.
    pub(crate) fn spawn(self: &Arc<Self>) -> Vec<JoinHandle<()>> {
        vec![
            spawn_boxed(Arc::clone(self).send_liveness()),
            spawn_boxed(Arc::clone(self).send_demand()),
            spawn_boxed(Arc::clone(self).send_reports()),
            spawn_boxed(Arc::clone(self).send_matches()),
        ]
    }

    /// Connects the directory to the router and the dispatcher.
    pub(crate) fn attach(self: &Arc<Self>, router: Weak<Router>) {
        // Setting the router cannot fail, because it is created only once.
        let _ = self.router.set(router);
        // Give the dispatcher a weak reference, to avoid a reference cycle.
        self.dispatcher.set_peers(Arc::new(DirectoryPeers(Arc::downgrade(self))));
    }

    fn router(&self) -> Option<Arc<Router>> {
        self.router.get()?.upgrade()
    }

    /// True if the cluster uses the matcher and partial token lists. Nodes need not agree on this.
    fn is_large(&self) -> bool {
        let has_format = self.router().is_some_and(|router| router.formats.current() >= format::PLACEMENT);
        has_format && self.meta.members().len() > SMALL_CLUSTER_MAX
    }

    fn peer_ids(&self) -> Vec<NodeId> {
        self.meta.members().into_keys().filter(|node| *node != self.peers.me).collect()
    }

    async fn call(&self, node: NodeId, what: workers::What) -> Result<node::WorkersAnswer, RpcError> {
        self.send(node, message(what)).await
    }

    async fn send(&self, node: NodeId, message: node::Workers) -> Result<node::WorkersAnswer, RpcError> {
        let answer::What::Workers(answer) = self.peers.call(node, question::What::Workers(message)).await? else {
            return Err(RpcError::Unknown);
        };
        if let Some(reading) = answer.clock {
            lock(&self.clocks).record(node, reading, Instant::now());
        }
        Ok(answer)
    }

    /// The same message for every peer.
    fn for_all(&self, what: &workers::What) -> Vec<(NodeId, workers::What)> {
        self.peer_ids().into_iter().map(|node| (node, what.clone())).collect()
    }

    /// Makes calls concurrently. A response later than its node's `wait` is ignored.
    async fn call_each(&self, calls: Vec<(NodeId, workers::What)>, wait: impl Fn(NodeId) -> Duration) -> Responses {
        self.send_each(calls.into_iter().map(|(node, what)| (node, message(what))).collect(), wait).await
    }

    async fn send_each(&self, messages: Vec<(NodeId, node::Workers)>, wait: impl Fn(NodeId) -> Duration) -> Responses {
        let asked = messages.into_iter().map(|(node, message)| {
            let answer = tokio::time::timeout(wait(node), self.send(node, message));
            async move { (node, answer.await.ok().and_then(Result::ok)) }
        });
        join_all(asked).await
    }

    async fn fetch(&self, node: NodeId, session: Arc<str>, slots: Vec<Slot>) {
        let fetch = || {
            let slots = u32::try_from(slots.len()).unwrap_or(u32::MAX);
            workers::What::Fetch(node::Fetch { worker_session_id: session.to_string(), slots })
        };
        let mut answer = self.call(node, fetch()).await;
        if let Ok(first) = &answer
            && !first.unknown.is_empty()
        {
            self.send_sessions(node, &first.unknown).await;
            answer = self.call(node, fetch()).await;
        }
        let tasks = answer.map(|answer| answer.tasks).unwrap_or_default();
        if tasks.len() < slots.len() {
            self.dispatcher.clear_peer_demand(node, &session);
        }
        let tasks = tasks.into_iter().filter_map(|task| wire::decode_task(task).ok()).collect();
        self.dispatcher.deliver_all_fetched(tasks, slots);
    }
}

impl RemoteSessions for WorkerDirectory {
    fn refresh(&self, shard: ShardId) -> BoxFuture<'_, ()> {
        Box::pin(self.refresh_sessions(shard))
    }

    fn all(&self) -> BoxFuture<'_, (Vec<api::Register>, Vec<u64>)> {
        Box::pin(self.all_sessions())
    }
}

/// Adapts the directory to the dispatcher's [`Peers`] trait.
struct DirectoryPeers(Weak<WorkerDirectory>);

impl fmt::Debug for DirectoryPeers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DirectoryPeers")
    }
}

impl Peers for DirectoryPeers {
    fn fetch(&self, node: NodeId, session: Arc<str>, slots: Vec<Slot>) {
        let Some(workers) = self.0.upgrade() else { return };
        spawn_boxed(async move { workers.fetch(node, session, slots).await });
    }

    fn requeue(&self, token: Token, reason: UncertainReason, claimant: Option<Arc<str>>) {
        let Some(router) = self.0.upgrade().and_then(|workers| workers.router()) else { return };
        spawn_boxed(async move {
            let id = token.execution_id.clone();
            let shard = router.shard(&id);
            if claimant.is_some()
                && shard.worker_of(token.clone()).await.ok().flatten().as_deref() != claimant.as_deref()
            {
                return;
            }
            // Ignore a failure: the next leader fetches the sessions' tokens and detects the loss itself.
            let _ = shard.request(&id, Request::Requeue { token, reason }).await;
        });
    }

    fn stop(&self, home: NodeId, session: Arc<str>, token: Token) {
        let Some(workers) = self.0.upgrade() else { return };
        spawn_boxed(async move {
            let stop = node::StopTask { worker_session_id: session.to_string(), token: token.to_string() };
            // Ignore a failure: heartbeat responses repeat the cancellation.
            let _ = workers.call(home, workers::What::StopTask(stop)).await;
        });
    }

    fn demand(&self) {
        if let Some(workers) = self.0.upgrade() {
            workers.demand.notify_one();
            workers.report_due.notify_one();
        }
    }
}

// ---- calls from peers

fn unknown(session: String) -> node::WorkersAnswer {
    node::WorkersAnswer { unknown: vec![session], ..Default::default() }
}

impl Router {
    /// Returns those of the `dead` tokens whose dispatch has certainly ended: malformed tokens, and tokens of a shard
    /// whose leadership this node can confirm. The check is needed because a deposed leader wrongly considers its
    /// successor's tokens dead.
    pub(crate) async fn confirm_dead_tokens(self: &Arc<Self>, dead: Vec<String>) -> Vec<String> {
        let (mut sure, mut judged) = (Vec::new(), BTreeMap::new());
        for text in dead {
            let Ok(token) = text.parse::<Token>() else {
                sure.push(text);
                continue;
            };
            let Some(shard) = self.local_shard(self.shard(&token.execution_id).id()) else { continue };
            let leads = match judged.get(&shard.context.shard) {
                Some(leads) => *leads,
                None => {
                    let leads = shard.is_leader() && shard.context.group.read_index().await.is_ok();
                    judged.insert(shard.context.shard, leads);
                    leads
                }
            };
            if leads {
                sure.push(text);
            }
        }
        sure
    }

    /// The response to a relayed token list, given the tokens that the dispatcher wants cancelled.
    async fn answer_list(self: &Arc<Self>, session: String, cancel: Result<Vec<String>>) -> node::WorkersAnswer {
        match cancel {
            Ok(cancel) => node::WorkersAnswer { cancel: self.confirm_dead_tokens(cancel).await, ..Default::default() },
            Err(_) => unknown(session),
        }
    }
}

impl WorkerDirectory {
    pub(crate) async fn handle_workers_call(
        &self,
        router: &Arc<Router>,
        from: NodeId,
        question: node::Workers,
    ) -> Result<answer::What> {
        if let Some(workers::What::Sessions(_) | workers::What::Fetch(_) | workers::What::Holdings(_)) = question.what {
            lock(&self.schedule).note_activity(Instant::now());
        }
        let listed_at = lock(&self.clocks).listed_at(question.listed_at, Instant::now());
        if let Some(
            workers::What::Heartbeat(HeartbeatRequest { worker_session_id, .. })
            | workers::What::ShardTokens(node::ShardTokens { worker_session_id, .. }),
        ) = &question.what
        {
            self.dispatcher.tasks_dropped(worker_session_id, &question.dropped);
        }
        let answer = self.answer_workers_call(router, from, question.what, listed_at).await?;
        let clock = Some(lock(&self.clocks).read(Instant::now()));
        Ok(answer::What::Workers(node::WorkersAnswer { clock, ..answer }))
    }

    /// `now` is the time of the token list, if the call has one.
    async fn answer_workers_call(
        &self,
        router: &Arc<Router>,
        from: NodeId,
        what: Option<workers::What>,
        now: Instant,
    ) -> Result<node::WorkersAnswer> {
        let (dispatcher, nothing) = (&self.dispatcher, node::WorkersAnswer::default());
        Ok(match what {
            Some(workers::What::Sessions(told)) => {
                let cancel = self.import_sessions(from, told.sessions, told.as_the_worker_says, now)?;
                let cancel = router.confirm_dead_tokens(cancel).await;
                node::WorkersAnswer { cancel, ..nothing }
            }
            Some(workers::What::Alive(alive)) => {
                node::WorkersAnswer { unknown: self.receive_alive(from, alive.worker_session_ids), ..nothing }
            }
            Some(workers::What::Heartbeat(said)) => {
                let tokens = said.tokens.map(|tokens| tokens.tokens);
                let alive = dispatcher.remote_heartbeat(from, &said.worker_session_id, tokens.as_deref(), now);
                router.answer_list(said.worker_session_id, alive.map(|alive| alive.cancel)).await
            }
            Some(workers::What::ShardTokens(node::ShardTokens { worker_session_id, shards, tokens })) => {
                let shards = interest::decode_shards(&shards);
                let cancel = dispatcher.remote_shard_tokens(from, &worker_session_id, (&shards, &tokens), now);
                router.answer_list(worker_session_id, cancel).await
            }
            Some(workers::What::Unregister(left)) => {
                dispatcher.unregister(&left.worker_session_id);
                nothing
            }
            Some(workers::What::Fetch(node::Fetch { worker_session_id, slots })) => {
                match dispatcher.open_remote_poll(&worker_session_id, slots, now) {
                    Ok(mut poll) => {
                        let tasks = poll.next(now).await;
                        node::WorkersAnswer { tasks: tasks.iter().map(wire::encode_task).collect(), ..nothing }
                    }
                    Err(Error { code: Code::UnknownSession, .. }) => unknown(worker_session_id),
                    Err(error) => return Err(error),
                }
            }
            Some(workers::What::Demand(demand)) => {
                dispatcher.set_peer_demand(from, demand.queues.into_iter().map(demand::decode_demand).collect());
                nothing
            }
            Some(workers::What::Report(report)) => self.receive_report(from, report)?,
            Some(workers::What::Matches(matches)) => {
                dispatcher.matched(self.peers.me, &matching::decode_matches(matches));
                nothing
            }
            Some(workers::What::Holdings(holdings)) => self.holdings(holdings.shard),
            Some(workers::What::StopTask(stop)) => {
                if let Ok(token) = stop.token.parse() {
                    dispatcher.stop_local(&stop.worker_session_id, &token);
                }
                nothing
            }
            Some(workers::What::CountResults(_)) => node::WorkersAnswer { results: self.local_results(), ..nothing },
            None => nothing,
        })
    }
}
