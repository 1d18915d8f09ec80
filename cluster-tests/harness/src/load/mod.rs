//! Those who give work to nodes, and the verdict over what everybody was told.
//!
//! - [`workload`]: what is started, what its tasks do, and how it may end;
//! - [`RetryingClient`]: retries a call until its outcome is known;
//! - [`caller`]: somebody who starts executions and follows each to its end;
//! - [`contest`]: several who want the same, or of whom only one can be first;
//! - [`random`]: workflows that nobody has written.
//!
//! What does not answer at all ends the test that stands on this: callers panic.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use orbit_cluster_tests::{History, all, check_generic, family, log, pace, register, runs};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::{Addresses, Dial, Notebook, Recorder};

pub mod caller;
pub mod contest;
pub mod random;
mod retrying_client;
pub mod workload;

pub use retrying_client::{Response, RetryingClient};

#[allow(deprecated)]
#[doc(hidden)]
pub use crate::deprecated::{Answer, Patient};

/// How long anything may take here that is no hang.
pub const PATIENCE: Duration = Duration::from_secs(120);

/// How long an order of the operations on one execution is looked for.
const ORDER_STEPS_MAX: u64 = 1_000_000;

/// What the participants share.
#[derive(Debug)]
pub struct Shared {
    /// Where the nodes are. One that is alone is here while it runs; those of a cluster stay.
    pub at: watch::Sender<Vec<Addresses>>,
    /// What everybody was told.
    pub notebook: Arc<Notebook>,
    /// Every operation of every client.
    pub recorder: Arc<Recorder>,
    /// How the nodes are reached, where that is not the network of the machine.
    pub dial: Option<Dial>,
    /// Nothing new is started any more.
    pub closing: AtomicBool,
}

impl Deref for Shared {
    type Target = Notebook;

    fn deref(&self) -> &Notebook {
        &self.notebook
    }
}

impl Shared {
    /// Nobody knows of a node yet.
    #[must_use]
    pub fn new(recorder: Arc<Recorder>, dial: Option<Dial>) -> Self {
        let at = watch::Sender::new(Vec::new());
        Self { at, notebook: Arc::default(), recorder, dial, closing: AtomicBool::new(false) }
    }

    /// Whether nothing new is to be started.
    #[must_use]
    pub fn closing(&self) -> bool {
        self.closing.load(Ordering::SeqCst)
    }

    /// Waits until so many more acknowledgements have come.
    pub async fn progress(&self, more: u64) {
        let progressed = timeout(PATIENCE, self.notebook.progress(more)).await;
        assert!(progressed.is_ok(), "nothing is acknowledged any more");
    }

    /// All histories of all that was acknowledged, and of their children.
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

    /// Everything that must not be, each with the id of its execution.
    #[must_use]
    pub fn faults(&self, histories: &BTreeMap<String, History>) -> Vec<String> {
        let ledger = self.ledger();
        let (mut wrong, mut faults) = (self.surprises(), ledger.check(histories));
        for (id, history) in histories {
            let workflow = history.events.first().map_or("", |first| first.text("workflow"));
            faults.extend(match random::is_one(workflow) {
                true => check_generic(history),
                false => all(history, workload::compensated(workflow)),
            });
            let end = history.end().map_or("", |end| end.kind());
            let top = history.events.first().and_then(|first| first.0["parent"]["execution_id"].as_str());
            if !workload::may_end(workflow, end, ledger.cancels.get(top.unwrap_or(id)) == Some(&true)) {
                wrong.push(format!("{id} ({workflow}) ended {end:?}"));
            }
        }
        match self.recorder.operations() {
            Ok(mut operations) => {
                faults.extend(pace::check(&operations, histories));
                operations.retain(|operation| !workload::hears_others(&operation.key));
                faults.extend(log::faults(&operations, ORDER_STEPS_MAX));
                faults.extend(register::faults(&operations, ORDER_STEPS_MAX));
            }
            Err(error) => wrong.push(error.to_string()),
        }
        wrong.extend(faults.iter().map(ToString::to_string));
        wrong
    }
}
