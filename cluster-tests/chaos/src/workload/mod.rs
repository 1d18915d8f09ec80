//! Generates the client operations. It runs the simulator's clients and workers, plus the [`registers`], [`timers`]
//! and [`functions`] workloads.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use orbit_harness::load::{
    RetryingClient, Shared, callbacks, caller, contest, limits, migrations, random, schedules, workload,
};
use orbit_harness::{Worker, World};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::cluster::Cluster;
use crate::error::{Error, Result};
use crate::liveness;
use crate::schedule::Schedule;

pub mod functions;
mod registers;
mod timers;

/// Number of clients, each running one execution at a time. It is low enough to leave two cores mostly idle.
const CALLERS: usize = 3;
const CONTESTANTS: usize = 2;
const RANDOM_WORKFLOWS: usize = 4;
/// The time that clients get to finish in a run that is already invalid.
const GRACE: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Workload {
    shared: Arc<Shared>,
    clients: JoinSet<()>,
    /// The workers' Tokio tasks. Dropping the set stops them.
    _workers: JoinSet<()>,
}

impl Workload {
    /// Deploys the workflows and starts the workers and clients.
    pub async fn start(cluster: &Cluster, schedule: &Schedule) -> Self {
        let shared = &cluster.shared;
        let mut random = SmallRng::seed_from_u64(schedule.seed);
        let mut fork = || SmallRng::from_rng(&mut random);
        let mut client = RetryingClient::of(shared, 0);
        client.deploy(workload::DOCUMENTS).await;
        client.deploy(contest::DOCUMENTS).await;
        client.deploy(timers::DOCUMENT).await;
        client.deploy(liveness::DOCUMENT).await;
        let mut clients = JoinSet::new();
        clients.spawn(timers::run(Arc::clone(shared)));
        let skew_ms = if schedule.skews_clocks() { schedules::FAULTY_SKEW_MS } else { schedules::SKEW_MS };
        let mut first_caller = 0;
        if has_all_workloads(schedule) {
            callbacks::prepare(shared).await;
            clients.spawn(callbacks::run(Arc::clone(shared), fork(), skew_ms));
            clients.spawn(migrations::run(Arc::clone(shared), fork()));
            // Each of the two replaces a caller.
            first_caller = 2;
        }
        for number in first_caller..CALLERS {
            clients.spawn(caller::run(Arc::clone(shared), number, fork()));
        }
        for number in CALLERS..CALLERS + CONTESTANTS {
            clients.spawn(contest::run(Arc::clone(shared), number, fork()));
        }
        clients.spawn(registers::run(Arc::clone(shared), fork()));
        // Skip random workflows and schedules in an upgrade run, because the previous release may not support them.
        if !schedule.upgrades() {
            clients.spawn(schedules::run(Arc::clone(shared), schedules::FAULTY_SKEW_MS));
            client.deploy(&random::documents(schedule.seed, RANDOM_WORKFLOWS)).await;
            clients.spawn(random::run(Arc::clone(shared), CALLERS + CONTESTANTS, fork(), RANDOM_WORKFLOWS));
        }
        // The checks of limits could also hide the symptom of another failpoint.
        if !schedule.upgrades() && schedule.failpoint.as_ref().is_none_or(|name| name.starts_with("permit-")) {
            limits::prepare(shared).await;
            clients.spawn(limits::run(Arc::clone(shared), fork(), skew_ms));
        }
        Self { shared: Arc::clone(shared), clients, _workers: start_workers(shared) }
    }

    /// Adds durable functions, whose worker is a process.
    pub fn add_functions(&mut self, world: &World, cluster: &Cluster, schedule: &Schedule) -> Result<()> {
        if has_all_workloads(schedule) {
            self.clients.spawn(functions::FunctionWorker::start(world, cluster)?.run(Arc::clone(&self.shared)));
        }
        Ok(())
    }

    /// Stops starting executions, and waits until each client has seen its execution end.
    pub async fn finish(&mut self, cluster: &Cluster) -> Result<()> {
        self.shared.closing.store(true, Ordering::SeqCst);
        let all = async {
            while let Some(joined) = self.clients.join_next().await {
                joined.unwrap_or_else(|error| self.shared.surprise(format!("a client gave up: {error}")));
            }
        };
        // Wait only briefly after an unexpected response: a client may be waiting for an execution that it failed to
        // signal.
        if !cluster.shared.surprises().is_empty() {
            return timeout(GRACE, all).await.map_err(|_| Error::Stopped);
        }
        let bound = cluster.settings.bound();
        timeout(bound, all).await.map_err(|_| {
            let ledger = self.shared.ledger();
            // Do not report registers as unfinished, because clients wait for them only at the very end.
            let unfinished = |id: &&String| !ledger.ends.contains_key(*id) && !id.starts_with(registers::PREFIX);
            let open: Vec<_> = ledger.starts.keys().filter(unfinished).collect();
            let subject = open.first().map_or("clients", |id| id.as_str());
            Error::timeout(subject, &format!("all executions finish after healing; still open: {open:?}"), bound)
        })
    }
}

/// The previous release lacks some features. With a failpoint, their checks could end the run before its symptom.
fn has_all_workloads(schedule: &Schedule) -> bool {
    !schedule.upgrades() && schedule.failpoint.is_none()
}

/// Starts two workers per node. One runs the workload's tasks and can fail over to other nodes. The other stays on its
/// node and serves the [`liveness`] checks. The first workload worker polls over HTTP, and all others use streams.
fn start_workers(shared: &Shared) -> JoinSet<()> {
    let tasks =
        [workload::TASKS.as_slice(), &contest::TASKS, &random::TASKS, &limits::TASKS, &callbacks::TASKS].concat();
    let mut nodes = shared.at.borrow().clone();
    let mut workers = JoinSet::new();
    for number in 0..nodes.len() {
        let worker = Worker::new(&format!("worker-{number}"), &tasks)
            .plan(workload::plan)
            .ignores_cancel(limits::ignores_cancel);
        let (notebook, (_, addresses)) = (Arc::clone(&shared.notebook), watch::channel(nodes.clone()));
        if number == 0 {
            workers.spawn(worker.poll(notebook, addresses));
        } else {
            workers.spawn(worker.stream(notebook, addresses));
        }
        let pinned = Worker::new(&format!("pinned-{number}"), &liveness::TASKS);
        workers.spawn(pinned.stream(Arc::clone(&shared.notebook), watch::channel(nodes[..1].to_vec()).1));
        nodes.rotate_left(1);
    }
    workers
}
