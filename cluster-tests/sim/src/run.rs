//! Runs one plan.
//!
//! ```text
//!   cluster is ready ─▶ faults under load ─▶ healing ─▶ all executions end ─▶ final checks ─▶ restores
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_cluster_tests::ledger::Start;
use orbit_cluster_tests::{History, race};
use orbit_harness::load::{
    RetryingClient, Shared, callbacks, caller, contest, limits, migrations, random, schedules, workload,
};
use orbit_harness::{Client, Recorder, Request, Worker};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use xxhash_rust::xxh3::Xxh3;

use crate::Plan;
use crate::backup::messenger;
use crate::backup::restore::{self, Original};
use crate::backup::store::MemoryStore;
use crate::environment::dial;
use crate::faults::{Fault, JUDGE, OPERATOR, WORKERS, World};
use crate::machine::Machine;
use crate::verdict::{Coverage, Verdict};

/// The simulated time per simulation step. Halving it makes a run a fifth slower.
const TICK: Duration = Duration::from_millis(2);
/// Time limit for the cluster to become ready.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// Time limit for all executions to end after healing.
const ENDS_WITHIN: Duration = Duration::from_secs(120);
/// Time limit for the final checks.
const COMPARED_WITHIN: Duration = Duration::from_secs(180);
/// Time limit for each request of the final liveness check. That check runs `FINAL_EXECUTIONS` executions through each
/// node after the load has ended.
const SERVES_WITHIN: Duration = Duration::from_secs(10);
const FINAL_EXECUTIONS: u64 = 5;
/// Maximum number of callers that run random documents.
const RANDOM_CALLERS_MAX: usize = 3;
/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Starting,
    /// The cluster is ready and under load.
    Ready,
    /// All faults are healed.
    Healed,
    /// All executions have ended, or the time limit has passed.
    Over,
}

/// The results of the final checks.
#[derive(Debug, Default)]
struct Findings {
    faults: Vec<String>,
    digest: String,
    coverage: Coverage,
    histories: BTreeMap<String, History>,
}

/// State shared by the run and its checker.
#[derive(Debug)]
struct RunState {
    shared: Arc<Shared>,
    machines: Vec<Arc<Machine>>,
    /// The backup target, without latency or outages.
    store: Arc<MemoryStore>,
    phase: watch::Sender<Phase>,
    /// True once the operator has handled all its requests.
    operated: watch::Sender<bool>,
    findings: Mutex<Findings>,
}

/// Runs a plan, and records the client operations in `dir`.
///
/// # Errors
///
/// Fails if the files cannot be written.
pub fn run(plan: &Plan, dir: &Path) -> Result<Verdict, orbit_harness::Error> {
    let clock = || turmoil::sim_elapsed().unwrap_or_default();
    let recorder = Recorder::timed(&dir.join("operations.jsonl"), clock)?;
    let shared = Arc::new(Shared::new(recorder, Some(dial())));
    let mut sim = network(plan);
    let store = Arc::new(MemoryStore::new());
    let machines = Machine::all(plan, &store);
    shared.at.send_replace(machines.iter().map(|machine| machine.addresses()).collect());
    for machine in &machines {
        let machine = Arc::clone(machine);
        sim.host(machine.name.clone(), move || Arc::clone(&machine).run());
    }
    let state = Arc::new(RunState {
        shared,
        machines: machines.clone(),
        store: Arc::clone(&store),
        phase: watch::Sender::new(Phase::Starting),
        operated: watch::Sender::new(false),
        findings: Mutex::default(),
    });
    sim.client(WORKERS, work(Arc::clone(&state), plan.workers));
    sim.client(JUDGE, judge(Arc::clone(&state), plan.clone()));
    let (orders, operator) = mpsc::unbounded_channel();
    sim.client(OPERATOR, operate(Arc::clone(&state), operator));
    let mut world = World::new(sim, machines, plan, orders);
    let stopped = step_until_done(&mut world, plan, &state);
    let findings = std::mem::take(&mut *state.findings.lock().unwrap_or_else(PoisonError::into_inner));
    world.coverage.snapshots_installed = world.machines.iter().map(|machine| machine.disks().state.installs()).sum();
    let mut coverage = findings.coverage + &world.coverage;
    let watched = world.watch.faults.iter().map(ToString::to_string);
    let mut faults: Vec<_> = findings.faults.into_iter().chain(stopped.err()).chain(watched).collect();
    if faults.is_empty() {
        let (starts, elapsed) = (state.shared.ledger().starts.clone(), world.sim.elapsed());
        let original = Original { plan: plan.clone(), store, starts, histories: findings.histories, elapsed };
        faults.extend(restore::check(original, dir, &mut coverage).err());
    }
    let simulated_ms = u64::try_from(world.sim.elapsed().as_millis()).unwrap_or(u64::MAX);
    Ok(Verdict::of(plan.seed, faults, coverage, simulated_ms, findings.digest))
}

pub(crate) fn network(plan: &Plan) -> turmoil::Sim<'static> {
    turmoil::Builder::new()
        .rng_seed(plan.seed)
        .epoch(std::time::UNIX_EPOCH)
        .simulation_duration(READY_WITHIN + Duration::from_millis(plan.trouble_ms) + ENDS_WITHIN + COMPARED_WITHIN)
        .tick_duration(TICK)
        .min_message_latency(Duration::ZERO)
        .max_message_latency(Duration::from_millis(plan.latency_max_ms))
        .tcp_capacity(1 << 20)
        .enable_random_order()
        .build()
}

/// Steps the simulation and injects the planned faults until the final checks are done.
fn step_until_done(world: &mut World, plan: &Plan, state: &RunState) -> Result<(), String> {
    let mut began = None;
    let (mut next, mut lasting) = (plan.faults.iter().peekable(), BTreeMap::new());
    loop {
        let finished = world.sim.step().map_err(|error| format!("the run aborted: {error}"))?;
        if finished {
            return Ok(());
        }
        world.supervise();
        if world.sim.elapsed().as_millis().is_multiple_of(100) {
            world.sample_replicas();
        }
        if world.sim.elapsed().as_millis().is_multiple_of(1_000) {
            tracing::info!(target: "sim", elapsed = ?world.sim.elapsed(), phase = ?*state.phase.borrow(), "goes on");
        }
        let phase = *state.phase.borrow();
        if phase != Phase::Ready {
            continue;
        }
        let now = world.sim.elapsed();
        let since = now - *began.get_or_insert(now);
        let since_ms = u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
        while let Some(trouble) = next.next_if(|trouble| trouble.at_ms <= since_ms) {
            world.begin(&trouble.what);
            lasting.entry(trouble.at_ms + trouble.for_ms).or_insert_with(Vec::new).push(&trouble.what);
        }
        while let Some(over) = lasting.first_entry().filter(|over| *over.key() <= since_ms) {
            over.remove().into_iter().for_each(|fault| world.end(fault));
        }
        if since_ms >= plan.trouble_ms {
            world.heal();
            state.phase.send_replace(Phase::Healed);
        }
    }
}

/// Starts workers, which run until the set is dropped. Each connects to a different node first.
pub(crate) fn workers(shared: &Shared, count: usize) -> JoinSet<()> {
    let mut workers = JoinSet::new();
    let nodes = shared.at.borrow().clone();
    let tasks =
        [workload::TASKS.as_slice(), &contest::TASKS, &random::TASKS, &limits::TASKS, &callbacks::TASKS].concat();
    for number in 0..count {
        let mut nodes = nodes.clone();
        let first = number % nodes.len();
        nodes.rotate_left(first);
        let worker = Worker::new(&format!("worker-{number}"), &tasks).plan(workload::plan).through(dial());
        let worker = worker.ignores_cancel(limits::ignores_cancel);
        // Drop the channel's sender at once, because the addresses never change.
        workers.spawn(worker.stream(Arc::clone(&shared.notebook), watch::Sender::new(nodes).subscribe()));
    }
    workers
}

/// Runs the workers until the run is over.
async fn work(state: Arc<RunState>, count: usize) -> turmoil::Result {
    let _workers = workers(&state.shared, count);
    // The wait cannot fail, because `RunState` owns the sender.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Over).await;
    Ok(())
}

/// Returns the index of the node to which the operator first sends a request about `node`. A format upgrade goes to
/// `node` itself, which may support a newer format. Other requests go to the next node, because `node` may be leaving.
fn first_contact(order: &Fault, node: usize) -> usize {
    if matches!(order, Fault::Raise { .. }) { node } else { node + 1 }
}

/// Performs leadership transfers, removals and format upgrades through the API. The cluster may refuse them.
async fn operate(state: Arc<RunState>, mut orders: mpsc::UnboundedReceiver<Fault>) -> turmoil::Result {
    let mut phase = state.phase.subscribe();
    // The wait cannot fail, because `RunState` owns the sender.
    let over = async { drop(phase.wait_for(|phase| *phase == Phase::Over).await) };
    let work = async {
        while let Some(order) = orders.recv().await {
            let (Fault::Transfer { node, .. } | Fault::Leave { node } | Fault::Raise { node }) = order else {
                continue;
            };
            let Some(number) = state.machines[node].number() else { continue };
            let (path, body) = match order {
                Fault::Transfer { shard, .. } => {
                    ("/v1/cluster/transfer", json!({"shard": shard, "to": number, "hold_ms": 3_000}))
                }
                Fault::Raise { .. } => ("/v1/cluster/raise", json!({})),
                _ => ("/v1/cluster/leave", json!({ "node_id": number })),
            };
            // Retry, because a leave request is refused while other nodes are down, or if it reaches the leaving node.
            for _ in 0..10 {
                let request = Request::post("operate", "", path, body.clone());
                let answer = RetryingClient::of(&state.shared, first_contact(&order, node)).call(&request).await;
                // 404 means that an earlier attempt succeeded and its response was lost.
                let left = path.ends_with("leave") && [200, 404].contains(&answer.status);
                if left {
                    state.machines[node].left.store(true, Ordering::Relaxed);
                }
                if left || !matches!(order, Fault::Leave { .. }) {
                    break;
                }
                sleep(Duration::from_secs(1)).await;
            }
        }
    };
    tokio::select! { () = over => {} () = work => drop(state.operated.send_replace(true)) }
    Ok(())
}

fn start_callers(state: &RunState, plan: &Plan) -> JoinSet<()> {
    let mut callers = JoinSet::new();
    let known = plan.callers + plan.contestants;
    for number in 0..known + plan.documents.min(RANDOM_CALLERS_MAX) {
        let rng = SmallRng::seed_from_u64(plan.seed ^ ((number as u64 + 1) << 32));
        let shared = Arc::clone(&state.shared);
        if number < plan.callers {
            callers.spawn(caller::run(shared, number, rng));
        } else if number < known {
            callers.spawn(contest::run(shared, number, rng));
        } else {
            callers.spawn(random::run(shared, number, rng, plan.documents));
        }
    }
    if plan.schedules {
        callers.spawn(schedules::run(Arc::clone(&state.shared), plan.skew_ms()));
    }
    if plan.migrations {
        callers.spawn(migrations::run(Arc::clone(&state.shared), SmallRng::seed_from_u64(plan.seed)));
    }
    for number in 0..plan.backups.as_ref().map_or(0, |backups| backups.messengers) {
        callers.spawn(messenger::run(Arc::clone(&state.shared), number));
    }
    if plan.limits {
        callers.spawn(limits::run(Arc::clone(&state.shared), SmallRng::seed_from_u64(plan.seed), plan.skew_ms()));
    }
    if plan.callbacks {
        callers.spawn(callbacks::run(Arc::clone(&state.shared), SmallRng::seed_from_u64(plan.seed), plan.skew_ms()));
    }
    callers
}

/// Sets up the cluster, runs the callers and performs the final checks.
async fn judge(state: Arc<RunState>, plan: Plan) -> turmoil::Result {
    state.wait_until_ready(plan.nodes).await;
    let random = random::documents(plan.seed, plan.documents);
    for documents in [workload::DOCUMENTS, contest::DOCUMENTS, &random] {
        RetryingClient::of(&state.shared, 0).deploy(documents).await;
    }
    if plan.limits {
        limits::prepare(&state.shared).await;
    }
    if plan.callbacks {
        callbacks::prepare(&state.shared).await;
    }
    state.phase.send_replace(Phase::Ready);
    let mut callers = start_callers(&state, &plan);
    // The wait cannot fail, because `RunState` owns the sender.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Healed).await;
    let late = match timeout(ENDS_WITHIN, state.end(plan.nodes, &mut callers)).await {
        Ok(()) => state.serves().await,
        Err(_) => state.unfinished_work().await,
    };
    state.phase.send_replace(Phase::Over);
    let histories = state.shared.histories().await;
    // Run the checkers only if all work has finished. Otherwise clients may have recorded responses that are newer than
    // the histories just read.
    let mut faults = if late.is_empty() { state.shared.faults(&histories) } else { late };
    if plan.backups.is_some() {
        faults.extend(state.finish_backups().await);
    }
    if plan.limits || plan.callbacks {
        faults.extend(state.check_across_shards().await);
    }
    faults.extend(state.differences().await);
    let mut hash = Xxh3::new();
    for history in histories.values() {
        history.events.iter().for_each(|event| hash.update(event.0.to_string().as_bytes()));
    }
    let coverage = {
        let ledger = state.shared.notebook.ledger();
        let results = ledger.tasks.values().filter(|task| task.answered == Some(true)).count();
        let (callbacks, others): (BTreeMap<_, _>, _) =
            state.shared.covered().into_iter().partition(|(case, _)| case.starts_with("callback "));
        let (migrations, limits) = others.into_iter().partition(|(case, _)| migrations::CASES.contains(&case.as_str()));
        Coverage {
            executions: ledger.ends.len() as u64,
            hand_overs: ledger.tasks.len() as u64,
            results: results as u64,
            orders: race::orders(&ledger, &histories),
            operations: state.shared.recorder.good(),
            migrations,
            limits,
            callbacks,
            raised: u64::from(state.is_format_upgraded()),
            ..Coverage::default()
        }
    };
    let digest = format!("{:032x}", hash.digest128());
    *state.findings.lock().unwrap_or_else(PoisonError::into_inner) = Findings { faults, digest, coverage, histories };
    Ok(())
}

impl RunState {
    /// True if the cluster format has been upgraded.
    fn is_format_upgraded(&self) -> bool {
        let mut engines = self.machines.iter().filter_map(|machine| machine.engine());
        engines.any(|engine| engine.format().is_ok_and(|format| format > orbit_actors::format::NEWEST))
    }

    /// Replaces lost nodes and waits for all executions to end.
    async fn end(&self, nodes: usize, callers: &mut JoinSet<()>) {
        // Wait for pending leave requests, so that the nodes that leave are replaced too. The wait cannot fail, because
        // `RunState` owns the sender.
        let _ = self.operated.subscribe().wait_for(|operated| *operated).await;
        self.replace_lost_nodes(nodes).await;
        self.shared.closing.store(true, Ordering::SeqCst);
        while let Some(ended) = callers.join_next().await {
            ended.unwrap_or_else(|error| self.shared.surprise(format!("a caller gave up: {error}")));
        }
        // Wait for child executions too. Callers do not wait for them, and neither does a force-cancelled parent.
        while !self.running().await.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits for a final restore point, and then blocks the backup target. Further archiving would keep writing to the
    /// shards, so the replicas would never become equal.
    async fn finish_backups(&self) -> Option<String> {
        let late = restore::wait_for_last_point(&self.store).await;
        self.machines.iter().for_each(|machine| machine.store.hangs.store(true, Ordering::Relaxed));
        late
    }

    /// Checks that every node serves requests promptly after healing.
    async fn serves(&self) -> Vec<String> {
        let nodes = self.machines.iter().map(|machine| async move {
            let (node, mut wrong) = ([machine.addresses()], Vec::new());
            let mut client = Client::through(dial(), &self.shared.recorder, SERVES_WITHIN);
            for number in 0..FINAL_EXECUTIONS {
                let (id, input) = (format!("last-{}-{number}", machine.name), json!({"n": number}));
                let begun = Start { workflow: "leaf".to_owned(), input: input.clone(), created: 1 };
                self.shared.ledger().starts.insert(id.clone(), begun);
                let started = client.settle(&node, &Request::start("leaf", &id, &input), SERVES_WITHIN).await;
                let ended = client.settle(&node, &Request::wait(&id, SERVES_WITHIN), SERVES_WITHIN).await;
                if !ended.as_ref().is_ok_and(|(_, state)| state["status"] == "COMPLETED") {
                    wrong.push(format!("I8 {id}: its start was answered {started:?}, and its end {ended:?}"));
                }
            }
            wrong
        });
        join_all(nodes).await.concat()
    }

    /// The ids of up to five running executions.
    async fn running(&self) -> Vec<String> {
        let list = Request::get("list", "", "/v1/executions?status=running&limit=5");
        let answer = RetryingClient::of(&self.shared, 0).call(&list).await;
        let Some(listed) = answer.body["executions"].as_array() else {
            self.shared.surprise(format!("a list: {answer:?}"));
            return Vec::new();
        };
        listed.iter().filter_map(|summary| summary["execution_id"].as_str().map(ToOwned::to_owned)).collect()
    }

    /// Describes the work that did not finish in time.
    async fn unfinished_work(&self) -> Vec<String> {
        self.shared.closing.store(true, Ordering::SeqCst);
        let mut late = vec![format!("work is unfinished {ENDS_WITHIN:?} after healing")];
        late.extend(self.shared.surprises());
        let plan = self.plan().await;
        if plan["moves"] != json!([]) {
            late.push(format!("moves of groups are left: {plan}"));
        }
        for id in self.running().await {
            let history = RetryingClient::of(&self.shared, 0).history(&id).await;
            let events = history.iter().flat_map(|history| history.events.iter().rev().take(4).rev());
            let last: Vec<_> = events.map(|event| event.0.to_string()).collect();
            late.push(format!("{id} is not over: … {}", last.join(" ")));
        }
        late
    }

    async fn cluster(&self) -> Value {
        RetryingClient::of(&self.shared, 0).call(&Request::get("cluster", "", "/v1/cluster")).await.body
    }

    /// Waits until all nodes have joined and rebalancing is complete.
    async fn wait_until_ready(&self, nodes: usize) {
        loop {
            let known = self.cluster().await["nodes"].as_array().map_or(0, Vec::len);
            if known == nodes && self.moves().await == Some(0) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The rebalancing plan.
    async fn plan(&self) -> Value {
        RetryingClient::of(&self.shared, 0).call(&Request::get("plan", "", "/v1/cluster/plan")).await.body
    }

    /// The number of pending moves.
    async fn moves(&self) -> Option<usize> {
        self.plan().await["moves"].as_array().map(Vec::len)
    }

    /// Removes the nodes whose disks were lost, as an operator would once their replacements have joined.
    async fn replace_lost_nodes(&self, nodes: usize) {
        loop {
            let cluster = self.cluster().await;
            let all: Vec<_> = cluster["nodes"].as_array().into_iter().flatten().collect();
            let newest: BTreeMap<_, _> = all.iter().map(|node| (node["name"].as_str(), node["id"].as_u64())).collect();
            let lost = all.iter().find(|node| newest[&node["name"].as_str()] != node["id"].as_u64());
            match lost {
                None if newest.len() == nodes && self.moves().await == Some(0) => return,
                None => {}
                Some(lost) => {
                    let leave = json!({"node_id": lost["id"], "lost": true});
                    let request = Request::post("leave", "", "/v1/cluster/leave", leave);
                    RetryingClient::of(&self.shared, 1).call(&request).await;
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Compares the shards with each other. Only this finds a leaked permit of a deleted limit.
    async fn check_across_shards(&self) -> Option<String> {
        let request = Request::post("check", "", "/v1/admin/check", json!({}));
        let report = RetryingClient::of(&self.shared, 0).call(&request).await.body;
        let is_clean = |shards: &Vec<Value>| shards.iter().all(|shard| shard["findings"] == json!([]));
        (!report["shards"].as_array().is_some_and(is_clean)).then(|| format!("`admin check` reports {report}"))
    }

    /// Checks that all replicas converge, and that each node passes the consistency check.
    async fn differences(&self) -> Vec<String> {
        for _ in 0..150 {
            let hashes: Vec<_> = self.machines.iter().map(|machine| machine.engine()?.state_hashes().ok()).collect();
            if hashes.iter().all(|hash| hash.is_some() && *hash == hashes[0]) {
                let checks = self.machines.iter().filter_map(|machine| {
                    let faults = machine.engine()?.check().unwrap_or_else(|error| vec![error.to_string()]);
                    Some(faults.into_iter().map(|fault| format!("{}: {fault}", machine.name)))
                });
                return checks.flatten().collect();
            }
            sleep(POLL_INTERVAL).await;
        }
        vec!["I7: the replicas did not converge".to_owned()]
    }
}
