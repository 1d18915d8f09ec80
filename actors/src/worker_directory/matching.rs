//! Sends reports to the matcher and delivers its matches. The matcher runs on the leader of the metadata group.
//!
//! A node uses the matcher only while the matcher responds. At other times the node exchanges demand with its peers
//! directly, so dispatch does not depend on the metadata group.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::{Leadership, NodeId};
use orbit_wire::node::{self, workers};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use workflow::internal::CollectTree;

use super::demand::{decode_demand, encode_demand};
use super::{WorkerDirectory, lock};
use crate::dispatch::Dispatcher;
use crate::dispatch::matcher::{Matches, Report};
use crate::error::Result;
use crate::failure::not_leader;

/// Timeout of a call to or from the matcher. It bounds the time for which slots are held.
const CALL_TIMEOUT: Duration = Duration::from_millis(250);
/// Interval between checks of the cluster's size and of unreachable peers, and between attempts to use the matcher.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Minimum pause between checks for a due report, and between rounds of the matcher.
const PAUSE: Duration = Duration::from_millis(1);
/// Minimum interval between a node's reports, per node of the cluster. The matcher gets at most 10,000 a second.
const INTERVAL_PER_NODE: Duration = Duration::from_micros(100);

/// Stops the dispatcher's use of the matcher when dropped, so that no slot stays held after a shutdown.
struct MatchingGuard<'d>(&'d Dispatcher);

impl Drop for MatchingGuard<'_> {
    fn drop(&mut self) {
        self.0.stop_matching(Instant::now());
    }
}

impl WorkerDirectory {
    fn matcher_node(&self) -> Option<NodeId> {
        match *self.meta.leadership().borrow() {
            Leadership::Leader { .. } => Some(self.peers.me),
            Leadership::Follower { leader } => leader.filter(|leader| *leader != self.peers.me),
            Leadership::Stopped => None,
        }
    }

    /// Uses the matcher whenever the cluster has one, until the node stops.
    pub(super) async fn send_reports(self: Arc<Self>) {
        loop {
            let matcher = self.matcher_node();
            // Try an empty report first, so that no slot is held for a matcher that does not respond.
            if let Some(matcher) = matcher.filter(|_| self.is_large())
                && self.send_report(matcher, Report::default()).await.is_some()
            {
                self.dispatcher.start_matching();
                let _guard = MatchingGuard(&self.dispatcher);
                while self.is_large() && self.report_until(matcher, Instant::now() + CHECK_INTERVAL).await.is_some() {}
            }
            if self.matcher_node() == matcher {
                sleep(CHECK_INTERVAL).await;
            }
        }
    }

    /// Sends the reports that become due. Returns `None` if the matcher has failed or changed.
    async fn report_until(&self, matcher: NodeId, until: Instant) -> Option<()> {
        let peers = self.peer_ids();
        let interval = INTERVAL_PER_NODE * (peers.len() + 1) as u32;
        let unreachable: BTreeSet<_> =
            peers.into_iter().filter(|node| self.peers.health.is_silent(*node)).collect_tree();
        while Instant::now() < until {
            let began = Instant::now();
            self.matcher_node().filter(|node| *node == matcher)?;
            if let Some(report) = self.dispatcher.next_report(unreachable.clone(), began) {
                let matches = self.send_report(matcher, report).await?;
                self.dispatcher.report_answered(self.peers.me, matches, Instant::now());
                sleep_until(began + interval).await;
            } else {
                sleep(PAUSE).await;
            }
            let _ = timeout_at(until, self.report_due.notified()).await;
        }
        Some(())
    }

    async fn send_report(&self, matcher: NodeId, report: Report) -> Option<Matches> {
        let report = encode_report(report);
        let answer = if matcher == self.peers.me {
            self.receive_report(matcher, report).ok()?
        } else {
            timeout(CALL_TIMEOUT, self.call(matcher, workers::What::Report(report))).await.ok()?.ok()?
        };
        answer.matches.map(decode_matches)
    }

    /// Handles a report as the matcher. Refuses the report if the matcher cannot call the sender, because the sender
    /// would never receive its matches.
    pub(super) fn receive_report(&self, from: NodeId, report: node::MatchReport) -> Result<node::WorkersAnswer> {
        if self.matcher_node() != Some(self.peers.me) || self.peers.health.is_silent(from) {
            return Err(not_leader());
        }
        let report = decode_report(report);
        let matches = lock(&self.matcher).report(from, report, Instant::now());
        self.report_received.notify_one();
        Ok(node::WorkersAnswer { matches: Some(encode_matches(matches)), ..Default::default() })
    }

    /// Sends matches between reports, until the node stops. The loop is idle unless this node is the matcher.
    pub(super) async fn send_matches(self: Arc<Self>) {
        let mut calls = JoinSet::new();
        loop {
            let expiry = lock(&self.matcher).next_expiry();
            match expiry {
                Some(at) => drop(timeout_at(at, self.report_received.notified()).await),
                None => self.report_received.notified().await,
            }
            while calls.try_join_next().is_some() {}
            if self.matcher_node() != Some(self.peers.me) {
                *lock(&self.matcher) = Default::default();
            }
            let all = lock(&self.matcher).match_idle(Instant::now());
            for (node, matches) in all {
                calls.spawn(Arc::clone(&self).send_to(node, matches));
            }
            sleep(PAUSE).await;
        }
    }

    async fn send_to(self: Arc<Self>, node: NodeId, matches: Matches) {
        if node == self.peers.me {
            return self.dispatcher.matched(node, &matches);
        }
        let call = self.call(node, workers::What::Matches(encode_matches(matches)));
        if !matches!(timeout(CALL_TIMEOUT, call).await, Ok(Ok(_))) {
            lock(&self.matcher).forget_slots(node);
        }
    }
}

fn encode_report(Report { demand, pools, unreachable }: Report) -> node::MatchReport {
    node::MatchReport {
        demand: demand.into_iter().map(encode_demand).collect(),
        pools: pools.into_iter().map(|(queues, slots)| node::SlotPool { queues: queues.to_vec(), slots }).collect(),
        unreachable: unreachable.into_iter().map(|node| node.0).collect(),
    }
}

fn decode_report(node::MatchReport { demand, pools, unreachable }: node::MatchReport) -> Report {
    Report {
        demand: demand.into_iter().map(decode_demand).collect(),
        pools: pools.into_iter().map(|pool| (Arc::from(pool.queues), pool.slots)).collect_tree(),
        unreachable: unreachable.into_iter().map(NodeId).collect_tree(),
    }
}

fn encode_matches(Matches { referrals, backlogged }: Matches) -> node::Matches {
    let encode = |(NodeId(node), demand)| node::Referral { node, demand: Some(encode_demand(demand)) };
    node::Matches { referrals: referrals.into_iter().map(encode).collect(), backlogged: Vec::from_iter(backlogged) }
}

pub(super) fn decode_matches(node::Matches { referrals, backlogged }: node::Matches) -> Matches {
    let decode = |referral: node::Referral| Some((NodeId(referral.node), decode_demand(referral.demand?)));
    let referrals = referrals.into_iter().filter_map(decode).collect();
    Matches { referrals, backlogged: BTreeSet::from_iter(backlogged) }
}
