//! Workloads, and the final checks of what clients and workers observed.
//!
//! - [`workload`]: the standard workflows, their tasks and their allowed outcomes;
//! - [`RetryingClient`]: retries a call until its outcome is known;
//! - [`caller`]: starts executions and waits for their ends;
//! - [`contest`]: workloads with races;
//! - [`schedules`]: schedules and delayed starts;
//! - [`migrations`]: executions that move to another version;
//! - [`limits`]: tasks and executions that contend for permits;
//! - [`callbacks`]: keyed signals, deferred tasks and streams;
//! - [`random`]: generated workflows.
//!
//! If no node ever responds, the caller panics, which fails the test.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use orbit_cluster_tests::ledger::Ledger;
use orbit_cluster_tests::operation::Operation;
use orbit_cluster_tests::{Fault, History, all, check_generic, family, log, pace, register, runs};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::{Addresses, Dial, Notebook, Recorder};

pub mod callbacks;
pub mod caller;
pub mod contest;
pub mod limits;
pub mod migrations;
pub mod random;
mod retrying_client;
pub mod schedules;
#[doc(hidden)]
pub mod sizes;
pub mod workload;

pub use retrying_client::{Response, RetryingClient};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Answer, Patient};

/// The time after which an operation counts as hung.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// Maximum number of search steps when checking one execution's operations for linearizability.
pub const ORDER_STEPS_MAX: u64 = 1_000_000;

/// State shared by all callers and workers.
#[derive(Debug)]
pub struct Shared {
    /// The node addresses. In a single-node test, the node is listed only while it runs. Cluster nodes are always
    /// listed.
    pub at: watch::Sender<Vec<Addresses>>,
    /// The responses that clients and workers received.
    pub notebook: Arc<Notebook>,
    /// Every operation of every client.
    pub recorder: Arc<Recorder>,
    /// The dialer for a simulated network. `None` if the real network is used.
    pub dial: Option<Dial>,
    /// Set when the test ends, so that no new executions start.
    pub closing: AtomicBool,
}

impl Deref for Shared {
    type Target = Notebook;

    fn deref(&self) -> &Notebook {
        &self.notebook
    }
}

impl Shared {
    /// Creates the state, with no node addresses yet.
    #[must_use]
    pub fn new(recorder: Arc<Recorder>, dial: Option<Dial>) -> Self {
        let at = watch::Sender::new(Vec::new());
        Self { at, notebook: Arc::default(), recorder, dial, closing: AtomicBool::new(false) }
    }

    /// True if no new executions should start.
    #[must_use]
    pub fn closing(&self) -> bool {
        self.closing.load(Ordering::SeqCst)
    }

    /// Waits until `more` additional requests have been acknowledged.
    pub async fn progress(&self, more: u64) {
        let progressed = timeout(PATIENCE, self.notebook.progress(more)).await;
        assert!(progressed.is_ok(), "the load stalled: no new request was acknowledged");
    }

    /// The histories of all acknowledged executions and their children.
    pub async fn histories(self: &Arc<Self>) -> BTreeMap<String, History> {
        let mut client = RetryingClient::of(self, 0);
        let mut ids: Vec<String> = self.ledger().starts.keys().cloned().collect();
        let mut histories = BTreeMap::new();
        while let Some(id) = ids.pop() {
            let Some(newest) = client.history(&id).await else { continue };
            let mut all = vec![newest];
            for run in 1..all[0].run {
                all.extend(client.run(&id, run).await);
            }
            for history in all {
                ids.extend(family::children(&history).map(ToOwned::to_owned));
                histories.insert(runs::key(&id, history.run), history);
            }
        }
        histories
    }

    /// Runs all checkers. Each violation names its execution.
    #[must_use]
    pub fn faults(&self, histories: &BTreeMap<String, History>) -> Vec<String> {
        let ledger = self.ledger();
        let (mut wrong, mut faults) = (self.surprises(), ledger.check(histories));
        wrong.extend(unexpected_ends(&ledger, histories));
        faults.extend(history_faults(histories));
        match self.recorder.operations() {
            Ok(operations) => {
                faults.extend(pace::check(&operations, histories));
                let operations = fully_observed(&operations);
                faults.extend(log::faults(&operations, ORDER_STEPS_MAX));
                faults.extend(register::faults(&operations, ORDER_STEPS_MAX));
            }
            Err(error) => wrong.push(error.to_string()),
        }
        wrong.extend(faults.iter().map(ToString::to_string));
        wrong
    }
}

fn workflow_of(history: &History) -> &str {
    history.events.first().map_or("", |first| first.text("workflow"))
}

/// Runs the single-history checkers on each history.
#[must_use]
pub fn history_faults(histories: &BTreeMap<String, History>) -> Vec<Fault> {
    let check = |history| match workflow_of(history) {
        workflow if random::is_generated(workflow) => check_generic(history),
        workflow => all(history, workload::compensated(workflow)),
    };
    histories.values().flat_map(check).collect()
}

/// Describes each execution that ended in a way that its workflow does not allow.
#[must_use]
pub fn unexpected_ends(ledger: &Ledger, histories: &BTreeMap<String, History>) -> Vec<String> {
    let unexpected = |(id, history): (&String, &History)| {
        let (workflow, end) = (workflow_of(history), history.end().map_or("", |end| end.kind()));
        let top = history.events.first().and_then(|first| first.0["parent"]["execution_id"].as_str());
        let cancelled = ledger.cancels.get(top.unwrap_or(id)) == Some(&true);
        (!workload::may_end(workflow, end, cancelled)).then(|| format!("{id} ({workflow}) ended {end:?}"))
    };
    histories.iter().filter_map(unexpected).collect()
}

/// Keeps only the operations on executions whose signals all come directly from clients. An execution that is
/// signalled by other executions or by key cannot be checked for linearizability.
#[must_use]
pub fn fully_observed(operations: &[Operation]) -> Vec<Operation> {
    let is_observed = |id: &str| !workload::is_signalled_by_executions(id) && !id.starts_with(callbacks::KEYED);
    operations.iter().filter(|operation| is_observed(&operation.key)).cloned().collect()
}
