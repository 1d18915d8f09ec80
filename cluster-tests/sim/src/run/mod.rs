//! Runs one plan.
//!
//! ```text
//!   cluster is ready ─▶ faults under load ─▶ healing ─▶ all executions end ─▶ final checks ─▶ restores
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use orbit_cluster_tests::history::TaskToken;
use orbit_cluster_tests::{History, race};
use orbit_harness::load::{
    RetryingClient, Shared, callbacks, caller, contest, limits, migrations, random, schedules, sizes, workload,
};
use orbit_harness::{Job, Recorder, Worker};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use workflow::internal::SizeLimit;
use xxhash_rust::xxh3::Xxh3;

use crate::Plan;
use crate::backup::messenger;
use crate::backup::restore::{self, Original};
use crate::backup::store::MemoryStore;
use crate::bank::ledger::Bank;
use crate::environment::{BEGAN_MS, dial};
use crate::faults::{JUDGE, OPERATOR, WORKERS, World};
use crate::machine::{Machine, lock};
use crate::placement::observer::Observer;
use crate::placement::{NO_PLACEMENT, Origin, reader};
use crate::scale::{Arrivals, Measurement};
use crate::verdict::{Coverage, Verdict};

mod bank;
mod checks;
mod feed;
mod operator;
mod tenants;

/// The simulated time per simulation step. Halving it makes a run a fifth slower.
const TICK: Duration = Duration::from_millis(2);
/// Time limit for the cluster to become ready, in addition to two seconds per shard.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// Time limit for all executions to end after healing.
const ENDS_WITHIN: Duration = Duration::from_secs(120);
/// Time limit for the final checks.
const COMPARED_WITHIN: Duration = Duration::from_secs(180);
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
    measurement: Option<Measurement>,
    /// The shops of a bank run whose cluster was lost.
    market: Option<bank::Market>,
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
    /// The number of replicas per shard that the operator expects. `None` without placement.
    replicas: Mutex<Option<usize>>,
    observer: Arc<Mutex<Observer>>,
    arrivals: Arc<Mutex<Arrivals>>,
    bank: Arc<Mutex<Bank>>,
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
        replicas: Mutex::new(matches!(plan.placement.origin, Origin::New | Origin::Format4).then_some(3)),
        observer: Arc::new(Mutex::new(Observer::new(machines.clone(), plan.shards))),
        arrivals: Arc::default(),
        bank: Arc::default(),
        findings: Mutex::default(),
    });
    sim.client(WORKERS, work(Arc::clone(&state), plan.clone()));
    match plan.bank {
        Some(_) => sim.client(JUDGE, bank::judge(Arc::clone(&state), plan.clone())),
        None => sim.client(JUDGE, judge(Arc::clone(&state), plan.clone())),
    }
    let (orders, operator) = mpsc::unbounded_channel();
    sim.client(OPERATOR, operator::run(Arc::clone(&state), operator));
    let mut world = World::new(sim, machines, plan, orders, Arc::clone(&state.observer));
    let stopped = step_until_done(&mut world, plan, &state);
    let mut findings = std::mem::take(&mut *lock(&state.findings));
    if let Some(market) = findings.market.take().filter(|_| findings.faults.is_empty()) {
        match market.restore(&state, plan, dir) {
            Ok(restored) => findings = restored,
            Err(error) => findings.faults.push(error.to_string()),
        }
    }
    world.coverage.snapshots_installed = world.machines.iter().map(|machine| machine.disks().state.installs()).sum();
    let mut coverage = findings.coverage + &world.coverage;
    let observer = lock(&state.observer);
    coverage.moves.clone_from(&observer.cases);
    let watched = observer.faults().map(ToString::to_string);
    let mut faults: Vec<_> = findings.faults.into_iter().chain(stopped.err()).chain(watched).collect();
    if faults.is_empty() && plan.bank.is_none() {
        let (starts, elapsed) = (state.shared.ledger().starts.clone(), world.sim.elapsed());
        let original = Original { plan: plan.clone(), store, starts, histories: findings.histories, elapsed };
        faults.extend(restore::check(original, dir, &mut coverage).err());
    }
    let simulated_ms = u64::try_from(world.sim.elapsed().as_millis()).unwrap_or(u64::MAX);
    let verdict = Verdict::of(plan, faults, coverage, simulated_ms, findings.digest);
    Ok(Verdict { measurement: findings.measurement, ..verdict })
}

pub(crate) fn network(plan: &Plan) -> turmoil::Sim<'static> {
    let planned = Duration::from_millis(2_000 * u64::from(plan.shards) + plan.trouble_ms);
    turmoil::Builder::new()
        .rng_seed(plan.seed)
        .epoch(std::time::UNIX_EPOCH)
        .simulation_duration(READY_WITHIN + planned + ENDS_WITHIN + COMPARED_WITHIN)
        .tick_duration(TICK)
        .min_message_latency(Duration::ZERO)
        .max_message_latency(Duration::from_millis(plan.latency_max_ms))
        .tcp_capacity(1 << 20)
        .enable_random_order()
        .build()
}

/// Steps the simulation and injects the planned faults until the final checks are done, or a replica violates an
/// invariant.
fn step_until_done(world: &mut World, plan: &Plan, state: &RunState) -> Result<(), String> {
    let mut began = None;
    let (mut next, mut lasting) = (plan.faults.iter().peekable(), BTreeMap::new());
    loop {
        let finished = world.sim.step().map_err(|error| format!("the run aborted: {error}"))?;
        if *state.operated.borrow() {
            world.crashes.clear();
        }
        world.follow_moves();
        if finished || lock(&state.observer).faults().next().is_some() {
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
        if began.is_none() {
            // Reset the coverage, so that restarts and elections during the cluster's formation do not count.
            world.coverage = Coverage::default();
            lock(&state.observer).cases.clear();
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
pub(crate) fn workers(shared: &Shared, count: usize, arrivals: &Arc<Mutex<Arrivals>>) -> JoinSet<()> {
    let mut workers = JoinSet::new();
    let nodes = shared.at.borrow().clone();
    let tasks =
        [workload::TASKS.as_slice(), &contest::TASKS, &random::TASKS, &limits::TASKS, &callbacks::TASKS].concat();
    for number in 0..count {
        let mut nodes = nodes.clone();
        let first = number % nodes.len();
        nodes.rotate_left(first);
        let arrivals = Arc::clone(arrivals);
        let plan = move |job: &Job| {
            let elapsed_ms = turmoil::sim_elapsed().unwrap_or_default().as_millis() as u64;
            let dispatch = TaskToken::of(&job.token).map(|token| (token.execution_id, token.seq));
            lock(&arrivals).extend(dispatch.map(|dispatch| (dispatch, BEGAN_MS + elapsed_ms)));
            workload::plan(job)
        };
        let worker = Worker::new(&format!("worker-{number}"), &tasks).plan(plan).through(dial());
        let worker = worker.ignores_cancel(limits::ignores_cancel);
        // Drop the channel's sender at once, because the addresses never change.
        workers.spawn(worker.stream(Arc::clone(&shared.notebook), watch::Sender::new(nodes).subscribe()));
    }
    workers
}

/// Runs the workers until the run is over.
async fn work(state: Arc<RunState>, plan: Plan) -> turmoil::Result {
    if plan.measurement.is_some() {
        // Wait until the cluster is ready. Otherwise all workers would connect to the nodes that start first.
        let _ = state.phase.subscribe().wait_for(|phase| *phase >= Phase::Ready).await;
    }
    let mut workers = match plan.bank {
        Some(_) => crate::bank::worker::start(&state.shared, &state.bank, &plan),
        None => workers(&state.shared, plan.workers, &state.arrivals),
    };
    if plan.tenants {
        tenants::start_worker(&state.shared, &mut workers);
    }
    // The wait cannot fail, because `RunState` owns the sender.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Over).await;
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
    for number in (0..sizes::CALLERS).filter(|_| plan.small_sizes) {
        let rng = SmallRng::seed_from_u64(plan.seed ^ (number as u64) << 32);
        callers.spawn(sizes::run(Arc::clone(&state.shared), number, rng));
    }
    if plan.tenants {
        tenants::start_callers(&state.shared, &mut callers);
    }
    if plan.has_remote_shards() {
        callers.spawn(reader::run(Arc::clone(&state.shared)));
    }
    callers
}

/// Deploys what the workloads of a plan need.
async fn deploy(state: &RunState, plan: &Plan) {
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
    if plan.tenants {
        RetryingClient::of(&state.shared, 0).deploy(tenants::DOCUMENT).await;
    }
    if plan.small_sizes {
        SizeLimit::scale_down();
        RetryingClient::of(&state.shared, 0).deploy(sizes::DOCUMENT).await;
    }
}

/// Sets up the cluster, runs the callers and performs the final checks.
async fn judge(state: Arc<RunState>, plan: Plan) -> turmoil::Result {
    if plan.placement.origin == Origin::Upgraded {
        state.upgrade_new_cluster().await;
    }
    state.settle().await;
    deploy(&state, &plan).await;
    state.phase.send_replace(Phase::Ready);
    let mut callers = start_callers(&state, &plan);
    let feed = feed::FeedReader::start(&state.shared, &plan);
    // The wait cannot fail, because `RunState` owns the sender.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Healed).await;
    let ended = timeout(ENDS_WITHIN, state.end(&mut callers)).await;
    let missed_limits = SizeLimit::restore();
    let late = match ended {
        Ok(()) => state.serves().await,
        Err(_) => state.unfinished_work().await,
    };
    let mut measurement = None;
    if let Some(planned) = plan.measurement.as_ref().filter(|_| late.is_empty()) {
        let nodes: Vec<_> = (0..state.machines.len()).filter(|node| state.machines[*node].number().is_some()).collect();
        measurement = Some(planned.run(&state.shared, &nodes, plan.seed).await);
    }
    state.phase.send_replace(Phase::Over);
    let histories = state.histories().await;
    // Run the checkers only if all work has finished. Otherwise clients may have recorded responses that are newer than
    // the histories just read.
    let mut faults = late;
    if faults.is_empty() {
        faults = [feed::check(feed, histories.values()).await, state.shared.faults(&histories)].concat();
    }
    if plan.tenants {
        faults.extend(tenants::starved(&histories, plan.shards));
    }
    if plan.backups.is_some() {
        faults.extend(state.finish_backups().await);
    }
    faults.extend(measurement.iter_mut().flat_map(|it| it.add_latencies(&histories, &lock(&state.arrivals))));
    faults.extend(missed_limits.iter().map(|limit| format!("no execution reached the limit {limit:?}")));
    faults.extend(state.misplaced().await);
    if plan.limits || plan.callbacks || plan.has_remote_shards() {
        faults.extend(state.check_across_shards(plan.shards).await);
    }
    faults.extend(state.differences(plan.shards).await);
    if lock(&state.replicas).is_none() {
        lock(&state.observer).cover(NO_PLACEMENT);
    }
    let (coverage, digest) = (state.coverage(&histories), digest(histories.values()));
    *lock(&state.findings) = Findings { faults, digest, coverage, histories, measurement, market: None };
    Ok(())
}

fn digest<'a>(histories: impl Iterator<Item = &'a History>) -> String {
    let mut hash = Xxh3::new();
    histories.flat_map(|history| &history.events).for_each(|event| hash.update(event.0.to_string().as_bytes()));
    format!("{:032x}", hash.digest128())
}

impl RunState {
    /// The machines that belong to the cluster, or are joining it.
    fn members(&self) -> impl Iterator<Item = &Arc<Machine>> {
        self.machines.iter().filter(|machine| !*machine.is_spare.borrow())
    }

    fn coverage(&self, histories: &BTreeMap<String, History>) -> Coverage {
        let ledger = self.shared.notebook.ledger();
        let results = ledger.tasks.values().filter(|task| task.answered == Some(true)).count();
        let (callbacks, others): (BTreeMap<_, _>, _) =
            self.shared.covered().into_iter().partition(|(case, _)| case.starts_with("callback "));
        let (migrations, limits) = others.into_iter().partition(|(case, _)| migrations::CASES.contains(&case.as_str()));
        Coverage {
            executions: ledger.ends.len() as u64,
            hand_overs: ledger.tasks.len() as u64,
            results: results as u64,
            orders: race::orders(&ledger, histories),
            operations: self.shared.recorder.good(),
            migrations,
            limits,
            callbacks,
            raised: u64::from(self.is_format_upgraded()),
            ..Coverage::default()
        }
    }

    /// True if the cluster format has been upgraded.
    fn is_format_upgraded(&self) -> bool {
        let mut engines = self.machines.iter().filter_map(|machine| machine.engine());
        engines.any(|engine| engine.format().is_ok_and(|format| format > orbit_actors::format::NEWEST))
    }

    /// Replaces lost nodes and waits for all executions to end.
    async fn end(&self, callers: &mut JoinSet<()>) {
        // Wait for pending leave requests, so that the nodes that leave are replaced too. The wait cannot fail, because
        // `RunState` owns the sender.
        let _ = self.operated.subscribe().wait_for(|operated| *operated).await;
        self.settle().await;
        self.shared.closing.store(true, Ordering::SeqCst);
        while let Some(ended) = callers.join_next().await {
            ended.unwrap_or_else(|error| self.shared.surprise(format!("a caller gave up: {error}")));
        }
        // Wait for child executions too. Callers do not wait for them, and neither does a force-cancelled parent.
        while !self.running().await.is_empty() {
            sleep(POLL_INTERVAL).await;
        }
    }
}
