//! The worker-related fields of the health polls between nodes.
//!
//! The poll carries a hash of the sender's live sessions, so an unchanged list need not be resent. The response is the
//! peer's *interest*: the messages that the peer needs. A peer that has reported no interest recently, such as an older
//! node, gets every session and token list.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::NodeId;
use orbit_wire::node;
use tokio::time::Instant;
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64;

use super::{WorkerDirectory, lock};
use crate::dispatch::TokenInterest;
use crate::id::ShardId;

/// Time for which a peer's interest is valid.
const INTEREST_LIFETIME: Duration = Duration::from_secs(4);
/// After a health poll has renewed the live sessions, their list is not sent for this long. This is the longest
/// interval between two polls.
const RENEWAL_LIFETIME: Duration = Duration::from_millis(1_500);
/// Time for which this node's token interest is cached, because computing it scans all tasks in flight.
const CACHE_LIFETIME: Duration = Duration::from_millis(250);
/// Maximum sessions in an interest, because health polls must stay small. A node with more gets all token lists.
const SESSIONS_MAX: usize = 8_192;

#[derive(Default)]
pub(super) struct Interests {
    peers: BTreeMap<NodeId, Interest>,
    /// The hash and the contents of each peer's last list of live sessions.
    live: BTreeMap<NodeId, (u64, Arc<[String]>)>,
    own: Option<(Instant, Option<node::TokenInterest>)>,
}

struct Interest {
    received_at: Instant,
    /// The hash of this node's live sessions, if the peer renewed them when it reported this interest.
    renewed: Option<u64>,
    uses_matcher: bool,
    tokens: Option<Arc<TokenInterest>>,
}

impl Interest {
    fn is_valid(&self) -> bool {
        self.received_at.elapsed() < INTEREST_LIFETIME
    }
}

impl Interests {
    /// The token lists that a peer needs. `None` means all.
    pub(super) fn tokens_of(&self, node: NodeId) -> Option<Arc<TokenInterest>> {
        self.peers.get(&node).filter(|interest| interest.is_valid())?.tokens.clone()
    }

    /// True if the peer has just renewed the sessions with this hash.
    pub(super) fn has_renewed(&self, node: NodeId, hash: u64) -> bool {
        let interest = self.peers.get(&node).filter(|interest| interest.renewed == Some(hash));
        interest.is_some_and(|interest| interest.received_at.elapsed() < RENEWAL_LIFETIME)
    }

    /// The responding peers that do not use the matcher.
    pub(super) fn without_matcher(&self) -> Vec<NodeId> {
        let peers = self.peers.iter().filter(|(_, interest)| !interest.uses_matcher && interest.is_valid());
        peers.map(|(node, _)| *node).collect()
    }

    /// Forgets the nodes that have left.
    pub(super) fn retain(&mut self, peers: &[NodeId]) {
        self.peers.retain(|node, _| peers.contains(node));
        self.live.retain(|node, _| peers.contains(node));
    }
}

pub(super) fn hash_of_sessions(ids: &[String]) -> u64 {
    xxh3_64(ids.join("\0").as_bytes())
}

pub(super) fn decode_shards(shards: &[u32]) -> BTreeSet<ShardId> {
    shards.iter().filter_map(|shard| ShardId::try_from(*shard).ok()).collect_tree()
}

impl WorkerDirectory {
    /// The hash to send with a round of health polls.
    pub(crate) fn live_sessions_hash(&self) -> u64 {
        hash_of_sessions(&self.live_sessions())
    }

    /// Records a peer's response to a health poll that carried `hash`.
    pub(crate) fn record_interest(&self, node: NodeId, hash: u64, interest: Option<node::WorkerInterest>) {
        let node::WorkerInterest { sessions_renewed, uses_matcher, tokens } = interest.unwrap_or_default();
        let tokens = tokens.map(|node::TokenInterest { shards, holders, callers }| {
            Arc::new(TokenInterest { shards: decode_shards(&shards), holders, callers })
        });
        let renewed = sessions_renewed.then_some(hash);
        let interest = Interest { received_at: Instant::now(), renewed, uses_matcher, tokens };
        lock(&self.interests).peers.insert(node, interest);
        if !uses_matcher && self.dispatcher.uses_matcher() {
            self.demand.notify_one();
        }
    }

    /// Renews a peer's live sessions, and keeps their list for its health polls. Returns the sessions to send in full.
    pub(super) fn receive_alive(&self, from: NodeId, ids: Vec<String>) -> Vec<String> {
        let unknown = self.dispatcher.touch_remote(from, &ids, Instant::now());
        let list = (hash_of_sessions(&ids), Arc::from(ids));
        lock(&self.interests).live.insert(from, list);
        unknown
    }

    /// Responds to a peer's health poll, and renews its sessions if `hash` matches their last list.
    pub(crate) fn interest(&self, from: NodeId, hash: u64) -> node::WorkerInterest {
        let live = lock(&self.interests).live.get(&from).filter(|(known, _)| *known == hash).cloned();
        let unknown = live.map(|(_, ids)| self.dispatcher.touch_remote(from, &ids, Instant::now()));
        node::WorkerInterest {
            sessions_renewed: unknown.is_some_and(|unknown| unknown.is_empty()),
            uses_matcher: self.dispatcher.uses_matcher(),
            tokens: self.token_interest(),
        }
    }

    fn token_interest(&self) -> Option<node::TokenInterest> {
        if let Some((_, cached)) = lock(&self.interests).own.as_ref().filter(|(at, _)| at.elapsed() < CACHE_LIFETIME) {
            return cached.clone();
        }
        let now = Instant::now();
        let own = self.is_large().then(|| self.dispatcher.token_interest(now));
        let own = own.filter(|own| own.holders.len() + own.callers.len() <= SESSIONS_MAX);
        let own = own.map(|TokenInterest { shards, holders, callers }| node::TokenInterest {
            shards: shards.into_iter().map(u32::from).collect(),
            holders,
            callers,
        });
        lock(&self.interests).own = Some((now, own.clone()));
        own
    }
}
