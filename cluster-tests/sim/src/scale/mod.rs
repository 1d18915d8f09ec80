//! Measures the peer traffic and the dispatch latency (I48) of a healed cluster.
//!
//! - [`traffic`]: counts the requests between nodes;
//! - [`report`]: compares a small and a large cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use orbit_cluster_tests::History;
use orbit_harness::load::{RetryingClient, Shared, caller};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::sleep;

use self::traffic::Traffic;

pub mod report;
pub mod traffic;

/// The prefix of the measured executions' ids.
const ID: &str = "measured-";
/// Time for the traffic of earlier work to end.
const PAUSE: Duration = Duration::from_secs(2);
/// Time limit for a ready task to reach an idle worker.
const DISPATCH_MS_MAX: u64 = 100;

/// The time at which a worker received each task, in Unix milliseconds, by execution id and `seq` of the dispatch.
pub(crate) type Arrivals = BTreeMap<(String, u64), u64>;

/// An idle period, and then a load that leaves most worker slots idle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MeasurementPlan {
    /// Duration of each of the two periods.
    pub seconds: u64,
    /// Chains of three tasks that start through each node per second, at random times.
    pub starts_per_second: u64,
}

/// The results of a measurement.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurement {
    /// Number of nodes.
    pub nodes: usize,
    /// The traffic with connected workers and without executions.
    pub idle: Traffic,
    /// All traffic under load.
    pub loaded: Traffic,
    /// Number of dispatched tasks.
    pub tasks: usize,
    /// Milliseconds from a task's `StepScheduled` to its `StepDispatched`, by percentile.
    pub ready_to_dispatch_ms: BTreeMap<String, u64>,
    /// Milliseconds from a task's `StepScheduled` until the worker has it, by percentile.
    pub ready_to_worker_ms: BTreeMap<String, u64>,
}

impl MeasurementPlan {
    /// Measures the traffic, with load on the machines `nodes`.
    pub(crate) async fn run(&self, shared: &Arc<Shared>, nodes: &[usize], seed: u64) -> Measurement {
        sleep(PAUSE).await;
        let idle = traffic::during(sleep(Duration::from_secs(self.seconds))).await;
        let (mut rng, mut clients) = (SmallRng::seed_from_u64(seed), JoinSet::new());
        let homes = nodes.repeat((self.seconds * self.starts_per_second) as usize);
        for (number, node) in homes.into_iter().enumerate() {
            let (shared, delay_ms) = (Arc::clone(shared), rng.random_range(0..1_000 * self.seconds));
            clients.spawn(async move {
                sleep(Duration::from_millis(delay_ms)).await;
                let (mut client, id) = (RetryingClient::of(&shared, node), format!("{ID}{number}"));
                caller::start(&shared, &mut client, &id, "chain", &json!({"n": number})).await;
                caller::follow(&shared, &mut client, &id).await;
            });
        }
        let loaded = traffic::during(clients.join_all()).await;
        Measurement { nodes: nodes.len(), idle, loaded, ..Measurement::default() }
    }
}

impl Measurement {
    /// Adds the latencies of the measured tasks, and returns the violations.
    pub(crate) fn add_latencies(&mut self, histories: &BTreeMap<String, History>, arrivals: &Arrivals) -> Vec<String> {
        let (mut to_dispatch, mut to_worker, mut faults) = (Vec::new(), Vec::new(), Vec::new());
        for (id, history) in histories.iter().filter(|(id, _)| id.starts_with(ID)) {
            // A chain has one task at a time.
            for (ready, dispatch) in history.of_kind("StepScheduled").zip(history.of_kind("StepDispatched")) {
                let took_ms =
                    arrivals.get(&(id.clone(), dispatch.seq())).map(|at_ms| at_ms.saturating_sub(ready.at_ms()));
                if took_ms.is_none_or(|took_ms| took_ms > DISPATCH_MS_MAX) {
                    faults.push(format!("I48 {id}: {} reached a worker after {took_ms:?} ms", ready.step()));
                }
                to_dispatch.push(dispatch.at_ms() - ready.at_ms());
                to_worker.extend(took_ms);
            }
        }
        self.tasks = to_dispatch.len();
        (self.ready_to_dispatch_ms, self.ready_to_worker_ms) = (percentiles(to_dispatch), percentiles(to_worker));
        faults
    }
}

fn percentiles(mut values: Vec<u64>) -> BTreeMap<String, u64> {
    values.sort_unstable();
    let at = |percent: usize| values.get((values.len() * percent).div_ceil(100).checked_sub(1)?).copied();
    let ranks = [("p50", 50), ("p99", 99), ("max", 100)];
    ranks.into_iter().filter_map(|(name, percent)| Some((name.to_owned(), at(percent)?))).collect()
}
