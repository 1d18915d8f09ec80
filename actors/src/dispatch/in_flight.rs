//! Tracks which session holds each dispatch.
//!
//! A dispatch is reported twice: by its shard, from stored rows, and by the session that holds it. After a restart or a
//! leader change, either report may come first. The entry's `shard` field is set once the shard has reported; until
//! then the dispatch is only a claim by the session.
//!
//! ```text
//!   Expected (restored) ─────────────────────────── listed ────────────┐
//!   Sent (stream) ───────────────────────────────── receipt or listed ─┼──▶ Received
//!   Buffered (poll) ── poll returns ──▶ Polled ──── listed ────────────┘
//! ```

use std::collections::HashSet;
use std::sync::Arc;

use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::UncertainReason;

use super::queue::QueueId;
use super::session::{ChannelId, Session, SessionNo, SessionState, Transport};
use super::state::{Message, State, Timer, TimerKey};
use super::{InFlightTask, ListedToken};
use crate::api::Delivery;
use crate::id::ShardId;
use crate::storage::lanes::Host;

#[derive(Debug)]
pub(super) struct Dispatch {
    /// The shard that reported the dispatch. It is set only if this node leads that shard.
    pub(super) shard: Option<ShardId>,
    pub(super) holder: SessionNo,
    pub(super) phase: Phase,
    /// The time when the task was sent, or when this node learned of the dispatch if that was later.
    pub(super) sent_at: Instant,
    /// True if this node sent the task, so its worker is known and not merely claimed.
    pub(super) sent_here: bool,
    /// True if the worker should stop the task.
    pub(super) stop: bool,
    /// The timer that requeues the task unless the worker confirms it.
    pub(super) timer: Option<TimerKey>,
    /// The task's queue, if this node made the dispatch and has no result yet.
    pub(super) queue: Option<QueueId>,
    /// The host of a built-in task.
    pub(super) host: Option<Host>,
    /// `None` unless this node made or fetched the dispatch.
    pub(super) priority: Option<u8>,
    /// The session in whose `own_dispatches` it counts.
    pub(super) counted_for: Option<SessionNo>,
}

impl Dispatch {
    pub(super) fn new(holder: SessionNo, phase: Phase, sent_at: Instant) -> Self {
        Self {
            shard: None,
            holder,
            phase,
            sent_at,
            sent_here: false,
            stop: false,
            timer: None,
            queue: None,
            host: None,
            priority: None,
            counted_for: None,
        }
    }

    /// True if only the session has reported this dispatch, because another node leads the shard.
    pub(super) fn is_claim(&self) -> bool {
        self.shard.is_none() && self.phase == Phase::Received
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// The dispatch was restored from the shard's rows, and its session has not reported it yet.
    Expected,
    /// The task is in a poll response that is not sent yet.
    Buffered(ChannelId),
    /// The task was sent on a stream, and its receipt has not arrived yet.
    Sent(ChannelId),
    /// The task was sent in a poll response.
    Polled,
    /// The worker has confirmed that it received the task.
    Received,
}

/// The policy for a dispatched task that its worker session does not list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unlisted {
    /// The task is lost: the worker is registering, so its list is complete.
    Lost,
    /// The task may still be in transit, if it was sent recently and is not confirmed.
    InTransit,
    /// Like `InTransit`, for a list that a peer has relayed. It may be older than the task's confirmation.
    Relayed,
    /// The list is incomplete, so a missing token means nothing.
    Unknown,
}

impl State {
    /// Starts tracking a dispatch. If `wait` is set, the task is requeued unless the worker confirms it within that
    /// time.
    pub(super) fn track(&mut self, token: Arc<Token>, mut dispatch: Dispatch, wait: Option<std::time::Duration>) {
        let Some(session) = self.sessions.get_mut(dispatch.holder) else { return };
        session.in_flight.insert(token.clone());
        dispatch.timer = wait.map(|wait| self.schedule(dispatch.sent_at + wait, Timer::Token(token.clone())));
        self.in_flight.insert(token, dispatch);
    }

    /// Removes a dispatch in any phase.
    pub(super) fn forget(&mut self, token: &Token) -> Option<Dispatch> {
        let dispatch = self.in_flight.remove(token)?;
        if let Some(due) = dispatch.timer {
            self.timers.remove(&due);
        }
        if let Some(session) = self.sessions.get_mut(dispatch.holder) {
            session.in_flight.remove(token);
        }
        if let Some(session) = dispatch.counted_for.and_then(|no| self.sessions.get_mut(no)) {
            session.own_dispatches -= 1;
        }
        self.prune_session(dispatch.holder);
        if let Phase::Buffered(id) = dispatch.phase
            && let Some(channel) = self.channels.get_mut(&id)
        {
            if let Transport::Poll { arrived, .. } = &mut channel.transport {
                let text = token.to_string();
                arrived.retain(|task| task.token != text);
            }
            self.offer_slots(id, 1);
        }
        self.end_call(dispatch.host);
        Some(dispatch)
    }

    /// Removes a session that is known only from a shard's rows, once the session has no dispatches left.
    fn prune_session(&mut self, no: SessionNo) {
        if self.sessions.get(no).is_some_and(|session| !session.is_online() && session.in_flight.is_empty()) {
            self.sessions.remove(no);
        }
    }

    /// Requeues a task whose worker is gone or does not hold it.
    pub(super) fn requeue(&mut self, token: &Token, reason: UncertainReason) {
        let unverified = self.in_flight.get(token).filter(|dispatch| dispatch.shard.is_none() && !dispatch.sent_here);
        let claimant = unverified.and_then(|claim| self.sessions.get(claim.holder)).map(|one| one.worker_id.clone());
        match self.forget(token).and_then(|dispatch| dispatch.shard) {
            None => self.requeue_remote(token.clone(), reason, claimant),
            shard => self.report_lost(shard, token.clone(), reason),
        }
    }

    pub(super) fn report_lost(&mut self, shard: Option<ShardId>, token: Token, reason: UncertainReason) {
        match shard.and_then(|shard| self.shards.get(&shard)) {
            Some(lead) => self.outbox.push_back(Message::Requeue(lead.handle.clone(), token, reason)),
            None => self.requeue_remote(token, reason, None),
        }
    }

    pub(super) fn confirm(&mut self, token: &Token) {
        let Some(dispatch) = self.in_flight.get_mut(token) else { return };
        // Ignore the confirmation of a buffered task: it is not sent yet, so it cannot have been received.
        if !matches!(dispatch.phase, Phase::Buffered(_)) {
            dispatch.phase = Phase::Received;
            if let Some(due) = dispatch.timer.take() {
                self.timers.remove(&due);
            }
        }
    }

    /// Handles a receipt. A receipt counts only on the stream that sent the task.
    pub(super) fn received(&mut self, channel: ChannelId, token: &Token) {
        if self.in_flight.get(token).is_some_and(|dispatch| dispatch.phase == Phase::Sent(channel)) {
            self.confirm(token);
        }
    }

    /// Tells the worker to stop.
    pub(super) fn stop(&mut self, token: &Token) {
        let Some(dispatch) = self.in_flight.get_mut(token) else { return };
        dispatch.stop = true;
        let holder = dispatch.holder;
        self.send_cancel(holder, token);
        self.stop_remote(holder, token);
    }

    pub(super) fn send_cancel(&self, holder: SessionNo, token: &Token) {
        let stream = self.sessions.get(holder).and_then(|session| session.stream);
        if let Some(channel) = stream.and_then(|id| self.channels.get(&id)) {
            channel.notify(Delivery::Cancel(token.to_string()));
        }
    }

    /// Compares the tasks that a worker reports with those dispatched to it. Returns the tokens to cancel.
    pub(super) fn reconcile(
        &mut self,
        no: SessionNo,
        tokens: Vec<ListedToken>,
        rest: Unlisted,
        now: Instant,
    ) -> Vec<String> {
        self.reconcile_part(no, tokens, rest, |_| true, now)
    }

    /// Like [`Self::reconcile`], for a list that `covers` only some shards. `None` stands for the shards of peers.
    pub(super) fn reconcile_part(
        &mut self,
        no: SessionNo,
        tokens: Vec<ListedToken>,
        rest: Unlisted,
        covers: impl Fn(Option<ShardId>) -> bool,
        now: Instant,
    ) -> Vec<String> {
        if let Some(session) = self.sessions.get_mut(no) {
            session.rejected.retain(|shard, _| !covers(Some(*shard)));
        }
        let mut listed: HashSet<Arc<Token>> = HashSet::with_capacity(tokens.len());
        let mut cancel = Vec::new();
        for ListedToken { text, token } in tokens {
            let Some(token) = token.map(Arc::new) else {
                cancel.push(text);
                continue;
            };
            if self.claim(no, &token, now) {
                cancel.push(text);
            }
            listed.insert(token);
        }
        let Some(session) = self.sessions.get(no) else { return cancel };
        let unlisted: Vec<_> = session.in_flight.iter().filter(|token| !listed.contains(*token)).cloned().collect();
        for token in unlisted {
            if self.in_flight.get(&token).is_some_and(|dispatch| covers(dispatch.shard)) {
                self.handle_unlisted(&token, rest, now);
            }
        }
        cancel
    }

    /// Records that a session says it holds this token. Returns true if the worker should stop the task.
    pub(super) fn claim(&mut self, no: SessionNo, token: &Arc<Token>, now: Instant) -> bool {
        let Some(dispatch) = self.in_flight.get(token) else {
            if self.reject_if_dead(no, token) {
                return true;
            }
            self.track(token.clone(), Dispatch::new(no, Phase::Received, now), None);
            return false;
        };
        let (holder, stop) = (dispatch.holder, dispatch.stop);
        if holder != no {
            let worker = |no| self.sessions.get(no).map(|session| session.worker_id.clone());
            if worker(holder) != worker(no) {
                return true;
            }
            self.reassign(token, no);
        }
        self.confirm(token);
        stop
    }

    fn reassign(&mut self, token: &Arc<Token>, to: SessionNo) {
        let Some(dispatch) = self.in_flight.get_mut(token) else { return };
        let from = std::mem::replace(&mut dispatch.holder, to);
        if let Some(session) = self.sessions.get_mut(from) {
            session.in_flight.remove(token);
        }
        if let Some(session) = self.sessions.get_mut(to) {
            session.in_flight.insert(token.clone());
        }
        self.prune_session(from);
    }

    /// True if a token that the dispatcher does not track belongs to an ended dispatch. That is certain once this node
    /// leads the token's shard and has restored the shard's dispatches.
    pub(super) fn is_dead(&self, token: &Token) -> bool {
        self.restored_shard_of(token).is_some()
    }

    fn restored_shard_of(&self, token: &Token) -> Option<ShardId> {
        let mut owners = self.shards.iter().filter(|(_, lead)| lead.restored && lead.handle.owns(&token.execution_id));
        owners.next().map(|(shard, _)| *shard)
    }

    /// Returns true if a claimed token is dead, which means that its dispatch has ended. The token is also added to the
    /// session's `rejected` list, because it may in fact be live if this node has been deposed without knowing it.
    fn reject_if_dead(&mut self, no: SessionNo, token: &Arc<Token>) -> bool {
        let owner = self.restored_shard_of(token);
        if let (Some(shard), Some(session)) = (owner, self.sessions.get_mut(no)) {
            session.rejected.entry(shard).or_default().push(Arc::clone(token));
        }
        owner.is_some()
    }

    /// `now` is the time of the list.
    fn handle_unlisted(&mut self, token: &Token, rest: Unlisted, now: Instant) {
        // A list says nothing about a later dispatch.
        let Some(dispatch) = self.in_flight.get_mut(token).filter(|dispatch| dispatch.sent_at <= now) else { return };
        let is_gone = rest == Unlisted::Lost || now - dispatch.sent_at > self.settings.receipt_timeout;
        let is_in_order = rest == Unlisted::InTransit;
        match dispatch.phase {
            // The task is not sent yet, so the worker cannot list it.
            Phase::Buffered(_) => {}
            // Just forget the dispatch: only the session had claimed it, and no local shard reported it.
            Phase::Received if dispatch.shard.is_none() => drop(self.forget(token)),
            // The worker has stopped the task as requested.
            Phase::Received if dispatch.stop && (is_gone || is_in_order) => {
                self.requeue(token, UncertainReason::Stopped);
            }
            _ if is_gone => self.requeue(token, UncertainReason::NotReceived),
            // Cancel the timer, because the session is online now. The session's next token list decides whether the
            // task is lost.
            Phase::Expected => {
                dispatch.phase = Phase::Polled;
                if let Some(due) = dispatch.timer.take() {
                    self.timers.remove(&due);
                }
            }
            _ => {}
        }
    }

    // ---- leader changes

    /// Restores all dispatches recorded in a shard's rows.
    pub(super) fn restore_in_flight(&mut self, shard: ShardId, rows: Vec<InFlightTask>, now: Instant) {
        let Some(lead) = self.shards.get_mut(&shard) else { return };
        lead.restored = true;
        let handle = lead.handle.clone();
        for row in rows {
            self.restore_one(shard, row, now);
        }
        // Cancel the other tasks of this shard that sessions claim to hold. No row matches them, so their dispatches
        // have ended.
        let claims = self
            .in_flight
            .iter()
            .filter(|(token, dispatch)| dispatch.shard.is_none() && handle.owns(&token.execution_id));
        let dead: Vec<_> = claims.map(|(token, dispatch)| (token.clone(), dispatch.holder)).collect();
        for (token, holder) in dead {
            self.forget(&token);
            self.send_cancel(holder, &token);
        }
    }

    fn restore_one(&mut self, shard: ShardId, row: InFlightTask, now: Instant) {
        let token = Arc::new(row.token);
        let was_claimed = self.in_flight.contains_key(&token);
        if let Some(dispatch) = self.in_flight.get_mut(&token) {
            let holder = self.sessions.get(dispatch.holder);
            if holder.is_some_and(|holder| *holder.worker_id == *row.worker_id) {
                dispatch.shard = Some(shard);
                if row.stop {
                    self.stop(&token);
                }
                return;
            }
            // The row names another worker than the one that claimed the token, so cancel the claim.
            let wrong = dispatch.holder;
            self.forget(&token);
            self.send_cancel(wrong, &token);
        }
        // With partial token lists, assume that the session may hold the task even if this node has not seen the token.
        // The only node that saw the token may have restarted since. Assume the same after another worker's claim,
        // because it has kept this node from recording the session's own.
        let partial = self.has_partial_lists || was_claimed;
        let may_hold = |known: &Session| known.has_unknown_tokens() || partial && !known.is_built_in();
        let holder = match self.sessions.find(&row.session) {
            None => {
                let (name, worker_id) = (Arc::from(row.session), Arc::from(row.worker_id));
                self.sessions.add(Session::new(name, worker_id, SessionState::Expected, now))
            }
            Some(no)
                if self.sessions.get(no).is_some_and(|known| may_hold(known) && *known.worker_id == *row.worker_id) =>
            {
                no
            }
            // Report the task as lost: its session has already listed its tokens, and this one was not among them.
            Some(_) => return self.report_lost(Some(shard), (*token).clone(), UncertainReason::NotReceived),
        };
        let expected = Dispatch { shard: Some(shard), stop: row.stop, ..Dispatch::new(holder, Phase::Expected, now) };
        self.track(token, expected, Some(self.settings.session_timeout));
    }

    /// Handles the loss of a shard's leadership. The shard's dispatches remain only as claims of their sessions, and
    /// those that no session has reported (`Expected`) are dropped.
    pub(super) fn detach_dispatches(&mut self, shard: ShardId) {
        let mut expected = Vec::new();
        for (token, dispatch) in &mut self.in_flight {
            if dispatch.shard == Some(shard) {
                dispatch.shard = None;
                if dispatch.phase == Phase::Expected {
                    expected.push(token.clone());
                }
            }
        }
        for token in expected {
            self.forget(&token);
        }
        // Mark sessions with rejected tokens of this shard as stale: those tokens are not tracked, but may be live.
        for session in self.sessions.all_mut() {
            session.stale |= session.rejected.remove(&shard).is_some();
        }
    }
}
