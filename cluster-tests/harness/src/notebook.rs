//! The responses that clients and workers received, recorded outside the system under test.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicUsize;
use std::sync::{Mutex, MutexGuard};

use orbit_cluster_tests::ledger::Ledger;
use orbit_cluster_tests::limit::Timeline;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::lock;

/// The record shared by all workers and callers of a test.
#[derive(Debug)]
pub struct Notebook {
    ledger: Mutex<Ledger>,
    timeline: Mutex<Timeline>,
    accepted: Mutex<Vec<(Instant, String)>>,
    surprises: Mutex<Vec<String>>,
    /// Counts of refusals and other tolerated events, by code.
    refused: Mutex<BTreeMap<String, u64>>,
    /// Counts of the cases that a workload has exercised.
    covered: Mutex<BTreeMap<String, u64>>,
    /// The nodes that have been paused, by address. The value is `None` while the node is paused, and afterwards the
    /// time at which it resumed.
    pauses: Mutex<BTreeMap<String, Option<Instant>>>,
    /// Number of open worker streams.
    pub streams: watch::Sender<usize>,
    /// Number of acknowledgements of any kind.
    pub acks: watch::Sender<u64>,
    /// Number of task results that were still awaiting a response when the worker lost its connection.
    pub unanswered: AtomicUsize,
    /// Number of drain notices received.
    pub drained: AtomicUsize,
}

impl Default for Notebook {
    fn default() -> Self {
        Self {
            ledger: Mutex::default(),
            timeline: Mutex::default(),
            accepted: Mutex::default(),
            surprises: Mutex::default(),
            refused: Mutex::default(),
            covered: Mutex::default(),
            pauses: Mutex::default(),
            streams: watch::Sender::new(0),
            acks: watch::Sender::new(0),
            unanswered: AtomicUsize::new(0),
            drained: AtomicUsize::new(0),
        }
    }
}

impl Notebook {
    /// The starts, dispatches and results that the checkers compare with the histories.
    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.ledger)
    }

    /// The order in which workers began and stopped their tasks.
    pub(crate) fn timeline(&self) -> MutexGuard<'_, Timeline> {
        lock(&self.timeline)
    }

    /// The times and tokens of accepted results, in the order of their acknowledgement.
    pub fn accepted(&self) -> MutexGuard<'_, Vec<(Instant, String)>> {
        lock(&self.accepted)
    }

    /// Records an unexpected response, which fails the test.
    pub fn surprise(&self, what: impl Into<String>) {
        lock(&self.surprises).push(what.into());
    }

    /// All unexpected responses so far.
    #[must_use]
    pub fn surprises(&self) -> Vec<String> {
        lock(&self.surprises).clone()
    }

    /// Counts an acknowledgement.
    pub fn acknowledged(&self) {
        self.acks.send_modify(|acks| *acks += 1);
    }

    /// Counts a refusal.
    pub fn refused(&self, code: &str) {
        *lock(&self.refused).entry(code.to_owned()).or_default() += 1;
    }

    /// Counts a case that a workload has exercised.
    #[doc(hidden)]
    pub fn cover(&self, case: &str) {
        *lock(&self.covered).entry(case.to_owned()).or_default() += 1;
    }

    /// The counts of all exercised cases.
    #[must_use]
    pub fn covered(&self) -> BTreeMap<String, u64> {
        lock(&self.covered).clone()
    }

    /// Marks the node at this address as paused, so that request timeouts at that node are tolerated.
    /// [`goes_on`](Self::goes_on) removes the mark.
    pub fn stands_still(&self, address: &str) {
        lock(&self.pauses).insert(address.to_owned(), None);
    }

    /// Marks the node at this address as resumed.
    pub fn goes_on(&self, address: &str) {
        lock(&self.pauses).insert(address.to_owned(), Some(Instant::now()));
    }

    /// True if the node at this address was paused at any time after `since`.
    pub(crate) fn was_paused_since(&self, address: &str, since: Instant) -> bool {
        lock(&self.pauses).get(address).is_some_and(|until| until.is_none_or(|until| until > since))
    }

    /// All refusals so far.
    #[must_use]
    pub fn refusals(&self) -> BTreeMap<String, u64> {
        lock(&self.refused).clone()
    }

    /// Waits until `more` additional requests have been acknowledged.
    pub async fn progress(&self, more: u64) {
        let mut acks = self.acks.subscribe();
        let goal = acks.borrow().saturating_add(more);
        // The wait cannot fail, because this notebook owns the sender.
        let _ = acks.wait_for(|acks| *acks >= goal).await;
    }
}
