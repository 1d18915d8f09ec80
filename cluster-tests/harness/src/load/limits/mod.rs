//! Concurrency and rate limits. In each round, three executions contend for one key, and one of them is disturbed.
//!
//! - `workflows`: the workflows and their tasks;
//! - `operator`: the limits and their changes;
//! - `execution`: one execution and its disturbance.
//!
//! Violations are recorded as unexpected responses. Executions that are not deleted are added to the ledger.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::History;
use orbit_cluster_tests::history::TaskToken;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{RetryingClient, Shared, workflow_of};
use crate::{Request, lock};
use execution::{Disturbance, Execution};
use operator::{HELD, Operator, RATE, RATE_CONCURRENCY, VARIED, VARIED_MAX};
use workflows::{FAN, MUTEX};

mod execution;
mod operator;
mod workflows;

pub use workflows::{TASKS, ignores_cancel};
pub(super) use workflows::{WORKFLOWS, plan};

/// The cases that this workload records in the notebook: accepted commands, and error codes of failed attempts. A
/// series of test runs must exercise each of them.
pub const CASES: [&str; 8] = [
    "limited cancel",
    "limited pause",
    "limited redrive",
    "limited migrate",
    "limited delete",
    "limited BUSY",
    "limited TIMEOUT",
    "limited QUEUE_TIMEOUT",
];

/// Maximum time without progress after healing. It exceeds a worker's session timeout and a task's grace period.
const STALL_MAX: Duration = Duration::from_secs(40);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const ROUND_SIZE: usize = 3;
/// Number of tasks that wait for the key `HELD`. The test also sets the overall limit to this number. If waiting tasks
/// wrongly took permits of the overall limit, they would fill it and block all other tasks.
const HELD_TASKS: usize = 2 * ROUND_SIZE;

/// Deploys the workflows and sets the limits. Call it before the faults, so that all nodes know the limits.
pub async fn prepare(shared: &Arc<Shared>) {
    RetryingClient::of(shared, 0).deploy(&workflows::documents()).await;
    let mut operator = Operator::new(shared);
    operator.set_keyed(0, VARIED_MAX).await;
    operator.set_mutex("queue").await;
    allow_keys(shared, 0);
}

/// Runs rounds until the test ends, and then checks them. `skew_ms` is the clock skew that the rate check tolerates.
pub async fn run(shared: Arc<Shared>, mut rng: SmallRng, skew_ms: u64) {
    let (mut operator, load) = (Operator::new(&shared), Load::new(shared));
    let [tasks, mutex, changes] = [(); 3].map(|()| SmallRng::from_rng(&mut rng));
    let work = async {
        let held = load.start(FAN, HELD, HELD, None).await;
        tokio::join!(
            load.rounds(FAN, &["single", VARIED, RATE.key], tasks),
            load.rounds(MUTEX, &["mutex"], mutex),
            operator.change(&load.shared, changes),
        );
        load.healed_rounds(&mut operator).await;
        // Raising the per-key limit makes a task wait for the overall limit. Deleting that limit lets the task run.
        operator.set_overall(0).await;
        operator.set_keyed(1, 1).await;
        operator.wait_for_overall_waiter().await;
        load.shared.timeline().allow(HELD, 1);
        operator.delete_overall().await;
        finish(held).await;
    };
    load.check(work, skew_ms).await;
}

/// Tells the checker the highest concurrency that each key may have in a restored cluster. Call this before the cluster
/// is resumed.
pub fn prepare_restored(shared: &Shared) {
    allow_keys(shared, 1);
}

fn allow_keys(shared: &Shared, held: usize) {
    for (key, concurrency) in [(HELD, held), (VARIED, VARIED_MAX), (RATE.key, RATE_CONCURRENCY)] {
        shared.timeline().allow(key, concurrency);
    }
}

/// Lets the limited executions of a restored and resumed cluster end, and checks them.
pub async fn finish_restored(shared: Arc<Shared>, skew_ms: u64) {
    let (mut operator, load) = (Operator::new(&shared), Load::new(shared));
    load.shared.closing.store(true, Ordering::SeqCst);
    let work = async {
        let mut ids = Vec::new();
        for workflow in WORKFLOWS {
            let list = Request::get("list", "", &format!("/v1/executions?workflow={workflow}&limit=1000"));
            let page = RetryingClient::of(&load.shared, 0).call(&list).await.body;
            let listed = page["executions"].as_array().unwrap_or_else(|| panic!("a list: {page}"));
            ids.extend(listed.iter().filter_map(|summary| summary["execution_id"].as_str().map(str::to_owned)));
        }
        operator.set_keyed(1, VARIED_MAX).await;
        operator.set_overall(HELD_TASKS).await;
        let mut executions: Vec<_> = ids.into_iter().map(|id| Execution::new(&load, 0, id)).collect();
        for execution in &mut executions {
            execution.command("resume", json!({})).await;
        }
        finish(executions).await;
    };
    load.check(work, skew_ms).await;
}

async fn finish(executions: Vec<Execution<'_>>) {
    for mut execution in executions {
        execution.finish().await;
    }
}

struct Load {
    shared: Arc<Shared>,
    /// The runs of all executions that have ended.
    histories: Mutex<Vec<History>>,
    /// The ids of the executions that are deleted and started again.
    deleted: Mutex<BTreeSet<String>>,
}

/// The disturbance of one execution of a round.
#[derive(Clone, Copy)]
struct Target {
    /// The execution's position in the order of starts. The first usually holds the key, and the others wait.
    index: usize,
    disturbance: Disturbance,
    delay_ms: u64,
}

impl Load {
    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, histories: Mutex::default(), deleted: Mutex::default() }
    }

    async fn rounds(&self, workflow: &str, keys: &[&str], mut rng: SmallRng) {
        let disturbances = Disturbance::ALL.into_iter().cycle().skip(rng.random_range(0..Disturbance::ALL.len()));
        for (number, disturbance) in disturbances.enumerate().take_while(|_| !self.shared.closing()) {
            let (index, delay_ms) = (rng.random_range(0..ROUND_SIZE), rng.random_range(0..300));
            let key = keys[rng.random_range(0..keys.len())];
            self.round(workflow, key, &number.to_string(), Target { index, disturbance, delay_ms }).await;
        }
    }

    async fn start(&self, workflow: &str, key: &str, name: &str, target: Option<Target>) -> Vec<Execution<'_>> {
        let mut executions = Vec::new();
        for index in 0..ROUND_SIZE {
            let mut execution = Execution::new(self, index, format!("{workflow}-{name}-{index}"));
            let disturbance = target.filter(|target| target.index == index).map(|target| target.disturbance);
            execution.start(workflow, key, disturbance).await;
            executions.push(execution);
        }
        executions
    }

    async fn round(&self, workflow: &str, key: &str, name: &str, target: Target) {
        let mut executions = self.start(workflow, key, name, Some(target)).await;
        sleep(Duration::from_millis(target.delay_ms)).await;
        executions[target.index].disturb(workflow, key, target.disturbance).await;
        // Wait for the disturbed execution first. A late pause can make it block the others until the wait resumes it.
        executions.swap(0, target.index);
        finish(executions).await;
    }

    /// Runs the cases that only a healthy cluster guarantees: a lowered limit applies at once, and an interrupted task
    /// keeps its permit until its worker stops.
    async fn healed_rounds(&self, operator: &mut Operator) {
        operator.set_keyed(0, 1).await;
        operator.set_overall(HELD_TASKS).await;
        self.shared.timeline().allow(VARIED, 1);
        self.shared.timeline().heal();
        let round = |key, disturbance| self.round(FAN, key, key, Target { index: 0, disturbance, delay_ms: 50 });
        tokio::join!(
            round(VARIED, Disturbance::Pause),
            round("timeout", Disturbance::Timeout),
            round("forced", Disturbance::ForcedCancel),
        );
    }

    /// Waits until `work` is done and no permit is left, and runs the checkers.
    async fn check(&self, work: impl Future<Output = ()>, skew_ms: u64) {
        let mut operator = Operator::new(&self.shared);
        let is_stalled = tokio::select! {
            biased;
            () = async { Box::pin(work).await; operator.wait_until_idle().await } => false,
            () = self.stall() => true,
        };
        self.check_histories(skew_ms);
        if is_stalled {
            let permits = operator.permits().await;
            self.shared.surprise(format!("I37 limits: permits remain after {STALL_MAX:?} without progress: {permits}"));
            // Delete the limits, so that the waiting executions end and the other checkers can run.
            operator.delete_all().await;
        }
        // Remove the tasks of deleted executions from the ledger, because its checker needs a history for each task.
        let deleted = lock(&self.deleted);
        let is_deleted = |token: &str| TaskToken::of(token).is_some_and(|token| deleted.contains(&token.execution_id));
        self.shared.ledger().tasks.retain(|token, _| !is_deleted(token));
    }

    fn check_histories(&self, skew_ms: u64) {
        let (fans, mutexes): (Vec<_>, Vec<_>) =
            lock(&self.histories).drain(..).partition(|run| workflow_of(run) == FAN);
        let timeline = self.shared.timeline();
        let faults = [timeline.check_tasks(&fans), timeline.check_mutex(&mutexes)].concat();
        for fault in faults.into_iter().chain(RATE.check(&fans, skew_ms)) {
            self.shared.surprise(fault.to_string());
        }
    }

    /// Returns once no limited execution has ended for [`STALL_MAX`] after healing.
    async fn stall(&self) {
        let (mut ended, mut since) = (0, Instant::now());
        while since.elapsed() < STALL_MAX {
            sleep(POLL_INTERVAL).await;
            let before = std::mem::replace(&mut ended, lock(&self.histories).len());
            if before != ended || !self.shared.closing() {
                since = Instant::now();
            }
        }
    }
}
