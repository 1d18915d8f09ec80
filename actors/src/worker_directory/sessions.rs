//! Sends worker sessions to peers.
//!
//! Every peer gets a session when it registers, and again if the peer lacks it. Liveness is sent every
//! [`LIVENESS_INTERVAL`], unless a health poll has covered it. A token list goes to the peers that need it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_wire::node::{self, workers};
use orbit_wire::worker;
use tokio::time::Instant;
use workflow::command::Token;

use super::interest::hash_of_sessions;
use super::{Responses, WorkerDirectory, lock};
use crate::api::{Register, WorkerSummary};
use crate::dispatch::{ListPart, ResultCounts};
use crate::error::Result;
use crate::id::ShardId;
use crate::routing::{partial, wire};

/// Interval between reports of live sessions.
const LIVENESS_INTERVAL: Duration = Duration::from_secs(2);
/// Time that a new leader waits for the tokens of a peer's sessions.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(300);
/// Time that a worker's call waits for peers.
const ANNOUNCE_TIMEOUT: Duration = Duration::from_millis(500);
const SESSIONS_PER_CALL: usize = 100;

impl WorkerDirectory {
    /// Calls peers on behalf of a request. Peers that missed their last probe get their message too, but the request
    /// does not wait for them.
    async fn announce(&self, calls: Vec<(NodeId, workers::What)>) -> Responses {
        self.call_each(calls, |node| self.announce_timeout(node)).await
    }

    fn announce_timeout(&self, node: NodeId) -> Duration {
        if self.peers.health.is_silent(node) { Duration::ZERO } else { ANNOUNCE_TIMEOUT }
    }

    /// Like [`Self::announce`], for a token list that reached this node at `listed_at`.
    async fn relay(&self, calls: Vec<(NodeId, workers::What)>, listed_at: Instant, dropped: &[String]) -> Responses {
        let message = |(node, what)| {
            let listed_at = lock(&self.clocks).lower_bound(node, listed_at);
            (node, node::Workers { what: Some(what), listed_at, dropped: dropped.to_vec() })
        };
        self.send_each(calls.into_iter().map(message).collect(), |node| self.announce_timeout(node)).await
    }

    /// Sends the registration of a locally connected worker to all peers. Returns the tokens that they want cancelled.
    pub(crate) async fn registered(&self, request: Register, at: Instant) -> Vec<String> {
        let sessions = node::Sessions { sessions: vec![wire::encode_register(request)], as_the_worker_says: true };
        let answers = self.relay(self.for_all(&workers::What::Sessions(sessions)), at, &[]).await;
        answers.into_iter().filter_map(|(_, answer)| answer).flat_map(|answer| answer.cancel).collect()
    }

    /// Sends a worker's token list to the peers that need it. Returns the tokens that they want cancelled.
    pub(crate) async fn heartbeat(
        &self,
        session: &str,
        tokens: &[String],
        dropped: &[String],
        at: Instant,
    ) -> Vec<String> {
        let answers = self.relay(self.list_calls(session, tokens), at, dropped).await;
        let mut cancel = BTreeSet::new();
        for (node, answer) in answers {
            let Some(answer) = answer else { continue };
            if !answer.unknown.is_empty() {
                self.send_sessions(node, &answer.unknown).await;
            }
            cancel.extend(answer.cancel);
        }
        cancel.into_iter().collect()
    }

    fn list_calls(&self, session: &str, tokens: &[String]) -> Vec<(NodeId, workers::What)> {
        let all = Some(worker::Tokens { tokens: tokens.to_vec() });
        let whole =
            workers::What::Heartbeat(worker::HeartbeatRequest { worker_session_id: session.into(), tokens: all });
        if !self.is_large() {
            return self.for_all(&whole);
        }
        let tokens: Vec<_> = tokens.iter().filter_map(|token| Some((self.shard_of(token)?, token))).collect();
        let call = |node| {
            let interest = lock(&self.interests).tokens_of(node);
            match interest.map_or(ListPart::Whole, |interest| interest.part(session, &tokens)) {
                ListPart::Nothing => None,
                ListPart::Whole => Some((node, whole.clone())),
                ListPart::Shards(shards, tokens) => {
                    let shards = shards.into_iter().map(u32::from).collect();
                    let part = node::ShardTokens { worker_session_id: session.to_owned(), shards, tokens };
                    Some((node, workers::What::ShardTokens(part)))
                }
            }
        };
        self.peer_ids().into_iter().filter_map(call).collect()
    }

    fn shard_of(&self, token: &str) -> Option<ShardId> {
        Some(self.router()?.shard(&token.parse::<Token>().ok()?.execution_id).id())
    }

    /// Broadcasts the end of a session.
    pub(crate) async fn unregistered(&self, session: &str) {
        let left = worker::UnregisterRequest { worker_session_id: session.to_owned() };
        self.announce(self.for_all(&workers::What::Unregister(left))).await;
    }

    /// Sends a peer the sessions that it does not know.
    pub(super) async fn send_sessions(&self, node: NodeId, names: &[String]) {
        let known: Vec<_> = names.iter().filter_map(|name| self.dispatcher.registration(name)).collect();
        for some in known.chunks(SESSIONS_PER_CALL) {
            let sessions = some.iter().cloned().map(wire::encode_register).collect();
            let sessions = node::Sessions { sessions, as_the_worker_says: false };
            // Ignore a failure: the sessions are resent later.
            let _ = self.call(node, workers::What::Sessions(sessions)).await;
        }
    }

    fn holdings_calls(&self, shard: Option<ShardId>) -> Vec<(NodeId, workers::What)> {
        self.for_all(&workers::What::Holdings(node::Holdings { shard: shard.map(u32::from) }))
    }

    /// Fetches a shard's tokens from all peers, which its new leader needs to detect lost dispatches.
    pub(super) async fn refresh_sessions(&self, shard: ShardId) {
        let is_large = self.is_large();
        self.dispatcher.set_partial_lists(is_large);
        if is_large {
            return self.fetch_sessions(Some(shard)).await;
        }
        // In a small cluster, a node takes over many shards at once, so the shards share one fetch. A shard may use
        // only a fetch that began after it asked.
        let asked_at = Instant::now();
        let mut gathered = self.gathered.lock().await;
        if gathered.is_none_or(|began| began < asked_at) {
            *gathered = Some(Instant::now());
            self.fetch_sessions(None).await;
        }
    }

    async fn fetch_sessions(&self, shard: Option<ShardId>) {
        for (node, answer) in self.call_each(self.holdings_calls(shard), |_| REFRESH_TIMEOUT).await {
            let import = |one| self.dispatcher.import_shard_tokens(node, wire::decode_register(one), Instant::now());
            match answer {
                Some(answer) if shard.is_some() => answer.sessions.into_iter().try_for_each(import).unwrap_or_default(),
                Some(answer) => drop(self.import_sessions(node, answer.sessions, false, Instant::now())),
                None => self.dispatcher.mark_unreachable(node),
            }
        }
    }

    /// The response to a request for this node's sessions, or for those with tokens of one shard.
    pub(super) fn holdings(&self, shard: Option<u32>) -> node::WorkersAnswer {
        let mut sessions = self.local_sessions();
        if shard.is_some() {
            sessions.retain_mut(|session| {
                session.tokens.retain(|token| self.shard_of(token).map(u32::from) == shard);
                !session.tokens.is_empty()
            });
        }
        node::WorkersAnswer {
            sessions: sessions.into_iter().map(wire::encode_register).collect(),
            ..Default::default()
        }
    }

    /// The sessions of all nodes that take tasks, with their idle slots, and the nodes that did not respond.
    pub(super) async fn all_sessions(&self) -> (Vec<Register>, Vec<u64>) {
        // A partial report has already waited for the shards of a silent node.
        let is_partial = partial::is_allowed();
        let timeout = |node| match is_partial && self.peers.health.is_silent(node) {
            true => Duration::ZERO,
            false => self.peers.leader_timeout(),
        };
        let responses = self.call_each(self.holdings_calls(None), timeout).await;
        let ((mut sessions, unreachable), drained) =
            (self.with_local_sessions(responses), self.dispatcher.drained_workers());
        sessions.retain(|session| !drained.contains(&session.worker_id));
        (sessions, unreachable)
    }

    /// The recent results of each worker on the shards of all nodes that respond, and its declared slots.
    pub(crate) async fn recent_results(&self) -> BTreeMap<String, node::WorkerResults> {
        let responses = self.announce(self.for_all(&workers::What::CountResults(node::CountResults {}))).await;
        let of_peers = responses.into_iter().filter_map(|(_, answer)| answer).flat_map(|answer| answer.results);
        let mut all = BTreeMap::<_, node::WorkerResults>::new();
        for one in self.local_results().into_iter().chain(of_peers) {
            let sum = all.entry(one.worker_id).or_default();
            sum.results += one.results;
            sum.failures += one.failures;
            sum.slots = sum.slots.max(one.slots);
        }
        all
    }

    /// A worker may have two entries.
    pub(super) fn local_results(&self) -> Vec<node::WorkerResults> {
        let results = self.dispatcher.recent_results(Instant::now()).into_iter().map(|(worker_id, counts)| {
            let ResultCounts { results, failures } = counts;
            node::WorkerResults { worker_id, results, failures, slots: None }
        });
        let slots = self.dispatcher.declared_slots().into_iter();
        let slots =
            slots.map(|(worker_id, slots)| node::WorkerResults { worker_id, slots: Some(slots), ..Default::default() });
        results.chain(slots).collect()
    }

    fn with_local_sessions(&self, responses: Responses) -> (Vec<Register>, Vec<u64>) {
        let (mut sessions, mut unreachable) = (self.local_sessions(), Vec::new());
        for (node, answer) in responses {
            match answer {
                Some(answer) => sessions.extend(answer.sessions.into_iter().map(wire::decode_register)),
                None => unreachable.push(node.0),
            }
        }
        (sessions, unreachable)
    }

    /// All known workers, by id.
    pub(crate) async fn summaries(&self, now_ms: u64) -> Vec<WorkerSummary> {
        let mut workers = self.dispatcher.workers(Instant::now(), now_ms);
        if self.is_large() {
            // Count the tasks on the workers' nodes, because this node sees only some of them.
            let mut tokens = BTreeMap::<_, BTreeSet<String>>::new();
            for session in self.with_local_sessions(self.announce(self.holdings_calls(None)).await).0 {
                tokens.entry(session.worker_id).or_default().extend(session.tokens);
            }
            for worker in &mut workers {
                worker.in_flight = tokens.get(&worker.worker_id).map_or(worker.in_flight, |held| held.len() as u64);
            }
        }
        workers
    }

    fn local_sessions(&self) -> Vec<Register> {
        let now = Instant::now();
        self.dispatcher.local_sessions(now.checked_sub(self.dispatcher.session_timeout()).unwrap_or(now))
    }

    pub(super) fn import_sessions(
        &self,
        from: NodeId,
        sessions: Vec<worker::RegisterRequest>,
        said: bool,
        now: Instant,
    ) -> Result<Vec<String>> {
        let mut cancel = Vec::new();
        for session in sessions {
            cancel.extend(self.dispatcher.register_remote(from, wire::decode_register(session), said, now)?);
        }
        Ok(cancel)
    }

    /// The sorted ids of the local sessions that are alive.
    pub(super) fn live_sessions(&self) -> Vec<String> {
        self.dispatcher.local_session_ids(self.dispatcher.heartbeat_interval() + LIVENESS_INTERVAL, Instant::now())
    }

    /// Periodically tells the peers which local sessions are alive, until the node stops.
    pub(super) async fn send_liveness(self: Arc<Self>) {
        loop {
            tokio::time::sleep(LIVENESS_INTERVAL).await;
            let mut peers = self.peer_ids();
            lock(&self.interests).retain(&peers);
            if self.is_large() {
                self.dispatcher.forget_foreign_tasks(Instant::now());
            }
            let worker_session_ids = self.live_sessions();
            if worker_session_ids.is_empty() {
                continue;
            }
            let hash = hash_of_sessions(&worker_session_ids);
            peers.retain(|node| !lock(&self.interests).has_renewed(*node, hash));
            let alive = workers::What::Alive(node::Alive { worker_session_ids });
            let calls = peers.into_iter().map(|node| (node, alive.clone())).collect();
            for (node, answer) in self.call_each(calls, |_| LIVENESS_INTERVAL).await {
                if let Some(answer) = answer.filter(|answer| !answer.unknown.is_empty()) {
                    self.send_sessions(node, &answer.unknown).await;
                }
            }
        }
    }
}
