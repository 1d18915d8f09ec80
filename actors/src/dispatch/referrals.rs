//! A dispatcher's use of the [`matcher`](super::matcher): it reports its tasks and slots, and follows referrals.
//!
//! Without a backlog, a free slot is idle at once, and local tasks take it as usual. With a backlog, the slot is
//! *held*: it stays reserved until the matcher has responded to the next report. Otherwise it would go to a local task
//! although older or more urgent tasks wait on other nodes.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::matcher::{Matches, QueueKey, REPORT_INTERVAL, Report, queue_key};
use super::session::{Session, SessionNo};
use super::source::choose;
use super::state::{Grant, State};
use super::{Demand, Dispatcher};

/// The state of a dispatcher that uses the matcher.
#[derive(Debug, Default)]
pub(super) struct Matching {
    /// The queues that are known to have no backlog on any node.
    clear: BTreeSet<QueueKey>,
    /// The queues in the report that awaits a response. A queue is removed if the matcher announces a backlog for it
    /// before that response arrives.
    pending_queues: BTreeSet<QueueKey>,
    /// Held slots that wait for the next report.
    pub(super) held: Vec<(SessionNo, Grant)>,
    /// Held slots of the pending report.
    pub(super) pending: Vec<(SessionNo, Grant)>,
    /// The last state of this node that the matcher is known to have, and the time of the last report.
    view: Option<(Report, Instant)>,
}

impl Matching {
    fn is_due(&self, report: &Report, now: Instant) -> bool {
        let Some((view, reported_at)) = &self.view else { return true };
        // Treat slot counts within a factor of two as equal. They change with every task, and the matcher needs only an
        // estimate.
        let is_close = |(a, b): (&u32, &u32)| a.div_ceil(2) <= *b && b.div_ceil(2) <= *a;
        let is_same = view.demand == report.demand
            && view.unreachable == report.unreachable
            && view.pools.keys().eq(report.pools.keys())
            && view.pools.values().zip(report.pools.values()).all(is_close);
        let is_old = *reported_at + REPORT_INTERVAL <= now && *report != Report::default();
        !is_same || is_old || !self.held.is_empty()
    }

    fn record(&mut self, matches: &Matches) {
        for queue in &matches.backlogged {
            self.clear.remove(queue);
            self.pending_queues.remove(queue);
        }
        let referred: u64 = matches.referrals.iter().map(|(_, demand)| u64::from(demand.count)).sum();
        match &mut self.view {
            _ if referred == 0 => {}
            Some((view, _)) if view.pools.values().copied().map(u64::from).sum::<u64>() == referred => {
                view.pools.values_mut().for_each(|slots| *slots = 0);
            }
            view => *view = None,
        }
    }
}

impl Dispatcher {
    /// Begins to hold slots for the matcher. Call [`Self::next_report`] whenever [`super::Peers::demand`] is called.
    pub(crate) fn start_matching(&self) {
        self.with(|state| _ = state.matching.get_or_insert_default());
    }

    /// Gives the held slots to the tasks that this node knows of, and holds no more.
    pub(crate) fn stop_matching(&self, now: Instant) {
        self.with(|state| {
            if let Some(Matching { mut pending, held, .. }) = state.matching.take() {
                pending.extend(held);
                state.assign_held(pending, &mut [], None, now);
                // Notify again: a pending notification asked for a report, which nobody will take now.
                state.demand_notified = false;
                state.note_demand();
            }
        });
    }

    pub(crate) fn uses_matcher(&self) -> bool {
        self.lock().matching.is_some()
    }

    /// True if a free slot of this session would be held.
    #[cfg(test)]
    pub(crate) fn awaits_matcher(&self, session: &str) -> bool {
        let state = self.lock();
        state.matching.is_some() && state.sessions.find(session).is_some_and(|no| state.awaits_matcher(no))
    }

    /// The report to send, if one is due. Follow it with [`Self::report_answered`] or [`Self::stop_matching`].
    pub(crate) fn next_report(&self, unreachable: BTreeSet<NodeId>, now: Instant) -> Option<Report> {
        let mut state = self.lock();
        let report = Report { unreachable, ..state.report(now) };
        let matching = state.matching.as_mut().filter(|matching| matching.is_due(&report, now))?;
        matching.pending.append(&mut matching.held);
        matching.pending_queues = report.pools.keys().flat_map(|queues| queues.iter().copied()).collect_tree();
        matching.view = Some((report.clone(), now));
        Some(report)
    }

    /// Applies the matcher's response to the report of this node, `me`.
    pub(crate) fn report_answered(&self, me: NodeId, mut matches: Matches, now: Instant) {
        self.with(|state| {
            // Take the state out for now, so that the slots without a task become idle and are not held again.
            let Some(mut matching) = state.matching.take() else { return };
            matching.clear = std::mem::take(&mut matching.pending_queues);
            matching.record(&matches);
            state.assign_held(std::mem::take(&mut matching.pending), &mut matches.referrals, Some(me), now);
            state.matching = Some(matching);
            state.assign_idle(&matches.referrals, me);
        });
    }

    /// Applies matches that the matcher has sent to this node, `me`, between reports.
    pub(crate) fn matched(&self, me: NodeId, matches: &Matches) {
        self.with(|state| {
            if let Some(matching) = &mut state.matching {
                matching.record(matches);
            }
            state.assign_idle(&matches.referrals, me);
        });
    }
}

impl State {
    pub(super) fn awaits_matcher(&self, no: SessionNo) -> bool {
        let (Some(matching), Some(session)) = (&self.matching, self.sessions.get(no)) else { return false };
        !session.is_built_in() && session.queue_keys.iter().any(|key| !matching.clear.contains(key))
    }

    /// Holds the session's next idle slot if the matcher must choose its task. Returns true if it did.
    pub(super) fn hold_slot(&mut self, no: SessionNo) -> bool {
        if self.matching.is_none() || self.next_slot_is_lent(no) || !self.awaits_matcher(no) {
            return false;
        }
        let (Some(grant), Some(matching)) = (self.reserve(no), &mut self.matching) else { return false };
        matching.held.push((no, grant));
        true
    }

    fn report(&mut self, now: Instant) -> Report {
        let mut report = Report { demand: self.demand(), ..Report::default() };
        if self.draining || self.cut_off.is_some() {
            // Report no waiting tasks, because this node would refuse the fetches for them.
            report.demand.clear();
        }
        let timeout = self.settings.session_timeout;
        let is_here = |session: &Session| !session.channels.is_empty() || session.has_called_within(timeout, now);
        self.offering.retain(|no| self.sessions.get(*no).is_some_and(is_here));
        let mut held = BTreeMap::<SessionNo, usize>::new();
        for (no, _) in self.matching.iter().flat_map(|matching| &matching.held) {
            *held.entry(*no).or_default() += 1;
        }
        for no in &self.offering {
            let Some(session) = self.sessions.get(*no) else { continue };
            let channels = session.idle_channels.iter().filter_map(|id| self.channels.get(id));
            let idle: usize = channels.filter(|channel| !channel.lent).map(|channel| channel.idle).sum();
            // The sum fits, because a node has at most `SESSIONS_MAX` sessions with `SLOTS_MAX` slots.
            *report.pools.entry(session.queue_keys.clone()).or_default() += (idle + held.get(no).unwrap_or(&0)) as u32;
        }
        report
    }

    fn assign_idle(&mut self, referrals: &[(NodeId, Demand)], me: NodeId) {
        for (node, demand) in referrals.iter().filter(|(node, _)| *node != me) {
            self.fetch_with_idle_slots(*node, &demand.queue, demand.count);
        }
    }

    /// Assigns held slots to referred or local tasks, and subtracts the assigned tasks from the referrals' counts.
    /// Slots that get no task become idle.
    ///
    /// A slot keeps its reservation until it has a task, because a poll without a wait would not offer it again.
    fn assign_held(
        &mut self,
        mut slots: Vec<(SessionNo, Grant)>,
        referrals: &mut [(NodeId, Demand)],
        me: Option<NodeId>,
        now: Instant,
    ) {
        // Serve the sessions with few queues first, so that no other session takes their only referral.
        slots.sort_by_key(|(no, _)| self.sessions.get(*no).map(|session| session.queues.len()));
        let mut referrals: Vec<_> = referrals.iter_mut().map(|one| (queue_key(&one.1.queue), one)).collect();
        let (mut fetches, mut unused) = (BTreeMap::<_, Vec<Grant>>::new(), Vec::new());
        for (no, grant) in slots {
            let channel = self.reserved.get(&grant.ticket).and_then(|slot| self.channels.get(&slot.channel));
            let is_usable = !self.draining && channel.is_some_and(|channel| channel.suspended_slots.is_none());
            let Some(session) = self.sessions.get(no).filter(|_| is_usable) else {
                unused.push(grant);
                continue;
            };
            let serves = |key: &QueueKey| session.queue_keys.binary_search(key).is_ok();
            let referral = referrals.iter_mut().find(|(key, one)| one.1.count > 0 && serves(key)).map(|(_, one)| one);
            let local = choose(self.local_sources(no)).map(|(source, _)| source.queue);
            // A peer that cannot use the matcher sends its demand directly, and its tasks compete with the others.
            let direct = match &referral {
                Some(one) => choose(self.peer_sources(no))
                    .filter(|(source, _)| source.rank.urgency() < one.1.oldest.urgency())
                    .map(|(source, _)| (source.peer, source.queue)),
                None => self.next_source(no).map(|(peer, queue, _)| (peer, queue)),
            };
            let source = if let Some((Some(node), queue)) = direct {
                self.record_fetch(node, queue);
                Some(node)
            } else if let Some((node, demand)) = referral {
                demand.count -= 1;
                Some(*node).filter(|node| Some(*node) != me)
            } else {
                None
            };
            match (source, local) {
                (Some(node), _) => fetches.entry((node, no)).or_default().push(grant),
                (None, Some(queue)) => {
                    unused.extend(self.offer_reserved(queue, no, grant));
                    self.serve_queue(queue);
                }
                (None, None) => unused.push(grant),
            }
        }
        for ((node, no), grants) in fetches {
            self.fetch(node, no, grants);
        }
        for grant in unused {
            self.release_slot(grant.ticket, now);
        }
    }
}
