//! Relayed token lists. In a large cluster, a node gets only the parts of the workers' lists that it needs.
//!
//! A part names the shards for which it is complete, and says nothing about others. A sender with an outdated view of
//! the leaders can therefore delay the detection of a lost task, but never cause a task to be declared lost by mistake.

use std::collections::{BTreeSet, HashSet};

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;
use workflow::internal::CollectTree;
use xxhash_rust::xxh3::xxh3_64;

use super::Dispatcher;
use super::in_flight::{Dispatch, Phase, Unlisted};
use super::request::parse_tokens;
use super::session::Session;
use crate::api::Register;
use crate::error::Result;
use crate::id::ShardId;

/// The token lists that a node needs. Sessions are identified by hashes, in sorted order. A hash collision costs one
/// needless message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TokenInterest {
    /// The shards that the node leads.
    pub shards: BTreeSet<ShardId>,
    /// The sessions that have a task of those shards.
    pub holders: Vec<u32>,
    /// The sessions that call the node, and for which it tracks tasks of other shards.
    pub callers: Vec<u32>,
}

/// The part of a token list that a peer needs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ListPart {
    Nothing,
    /// All listed tokens of these shards.
    Shards(BTreeSet<ShardId>, Vec<String>),
    Whole,
}

fn session_key(name: &str) -> u32 {
    xxh3_64(name.as_bytes()) as u32
}

impl TokenInterest {
    /// Selects from a session's tokens, which are given with their shards.
    pub(crate) fn part(&self, session: &str, tokens: &[(ShardId, &String)]) -> ListPart {
        let key = session_key(session);
        if self.callers.binary_search(&key).is_ok() {
            return ListPart::Whole;
        }
        let led = tokens.iter().filter(|(shard, _)| self.shards.contains(shard));
        let led: Vec<_> = led.map(|(_, token)| String::clone(token)).collect();
        if led.is_empty() && self.holders.binary_search(&key).is_err() {
            return ListPart::Nothing;
        }
        ListPart::Shards(self.shards.clone(), led)
    }
}

impl Dispatcher {
    /// The tokens of other nodes' shards that a session has confirmed, and that its list omits. Only the worker's own
    /// node sees the confirmation and the list in order.
    pub(crate) fn dropped_tokens(&self, session: &str, listed: &[String]) -> Vec<String> {
        let (listed, state) = (listed.iter().collect::<HashSet<_>>(), self.lock());
        let held = state.sessions.find(session).and_then(|no| state.sessions.get(no)).map(|session| &session.in_flight);
        let confirmed =
            held.into_iter().flatten().filter(|token| state.in_flight.get(*token).is_some_and(Dispatch::is_claim));
        let mut dropped: Vec<_> = confirmed.map(ToString::to_string).filter(|text| !listed.contains(text)).collect();
        dropped.sort_unstable();
        dropped
    }

    /// Handles a peer's [`Self::dropped_tokens`]: a task that was asked to stop has stopped.
    pub(crate) fn tasks_dropped(&self, session: &str, tokens: &[String]) {
        for token in tokens.iter().filter_map(|text| text.parse::<Token>().ok()) {
            self.with(|state| {
                let holder = state.sessions.find(session);
                if state
                    .in_flight
                    .get(&token)
                    .is_some_and(|it| it.stop && it.shard.is_some() && Some(it.holder) == holder)
                {
                    state.requeue(&token, UncertainReason::Stopped);
                }
            });
        }
    }

    /// Sets whether peers send this node partial lists. If they do, a new leader cannot conclude anything from a token
    /// that it has not seen, and waits for the worker's next list.
    pub(crate) fn set_partial_lists(&self, partial: bool) {
        self.lock().has_partial_lists = partial;
    }

    pub(crate) fn token_interest(&self, now: Instant) -> TokenInterest {
        let state = self.lock();
        let (mut holders, mut callers) = (BTreeSet::new(), BTreeSet::new());
        let tracked: HashSet<_> = state.in_flight.values().map(|one| (one.holder, one.shard.is_some())).collect();
        for (no, is_led) in tracked {
            let Some(session) = state.sessions.get(no) else { continue };
            if is_led {
                holders.insert(session_key(&session.name));
            } else if session.has_called_within(state.settings.session_timeout, now) {
                callers.insert(session_key(&session.name));
            }
        }
        let shards = state.shards.keys().copied().collect_tree();
        TokenInterest { shards, holders: Vec::from_iter(holders), callers: Vec::from_iter(callers) }
    }

    /// Handles a [`ListPart::Shards`] from a peer. Returns the tokens to cancel.
    pub(crate) fn remote_shard_tokens(
        &self,
        from: NodeId,
        session: &str,
        (shards, tokens): (&BTreeSet<ShardId>, &[String]),
        now: Instant,
    ) -> Result<Vec<String>> {
        let tokens = parse_tokens(tokens)?;
        self.with(|state| {
            state.reject_built_in(session)?;
            let no = state.touch_registered(session, now)?;
            if let Some(session) = state.sessions.get_mut(no) {
                session.home = Some(from);
            }
            let covers = |shard: Option<ShardId>| shard.is_some_and(|shard| shards.contains(&shard));
            Ok(state.reconcile_part(no, tokens, Unlisted::Relayed, covers, now))
        })
    }

    /// Imports a peer's session with the tokens of one shard, which this node is about to lead.
    pub(crate) fn import_shard_tokens(&self, from: NodeId, session: Register, now: Instant) -> Result<()> {
        let (name, tokens) = (session.worker_session_id.clone().unwrap_or_default(), parse_tokens(&session.tokens)?);
        let was_stale = self.with(|state| {
            // Renew the known tasks, so that they are not forgotten as foreign before the shard has restored them.
            for token in tokens.iter().filter_map(|listed| listed.token.as_ref()) {
                if let Some(dispatch) = state.in_flight.get_mut(token).filter(|dispatch| dispatch.shard.is_none()) {
                    dispatch.sent_at = now;
                }
            }
            state.sessions.find(&name).and_then(|no| state.sessions.get(no)).is_none_or(Session::has_unknown_tokens)
        });
        self.register_remote(from, session, false, now)?;
        // Only one shard's tokens were imported, so if the session's tokens were unknown before, they must stay marked
        // as unknown.
        let mut state = self.lock();
        if let Some(session) = state.sessions.find(&name).and_then(|no| state.sessions.get_mut(no)) {
            session.stale |= was_stale;
        }
        Ok(())
    }

    /// Forgets old tasks that belong neither to this node's shards nor to its workers. They would otherwise stay
    /// forever, because no partial token list covers them.
    pub(crate) fn forget_foreign_tasks(&self, now: Instant) {
        self.with(|state| {
            let timeout = state.settings.session_timeout;
            let foreign = state.in_flight.iter().filter(|(_, dispatch)| {
                dispatch.shard.is_none()
                    && matches!(dispatch.phase, Phase::Polled | Phase::Received)
                    && dispatch.sent_at + timeout <= now
                    && state.sessions.get(dispatch.holder).is_none_or(|holder| !holder.has_called_within(timeout, now))
            });
            for token in foreign.map(|(token, _)| token.clone()).collect::<Vec<_>>() {
                state.forget(&token);
            }
        });
    }
}
