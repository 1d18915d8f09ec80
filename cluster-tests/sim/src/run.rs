//! One plan from beginning to end.
//!
//! ```text
//!   the cluster stands ─▶ faults, under load ─▶ all is healed ─▶ everything started ends ─▶ all is compared
//! ```

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_cluster_tests::ledger::Start;
use orbit_cluster_tests::race;
use orbit_harness::load::{RetryingClient, Shared, caller, contest, random, workload};
use orbit_harness::{Client, Recorder, Request, Worker};
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde_json::{Value, json};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use xxhash_rust::xxh3::Xxh3;

use crate::Plan;
use crate::environment::dial;
use crate::faults::{Fault, JUDGE, OPERATOR, WORKERS, World};
use crate::machine::Machine;
use crate::verdict::{Coverage, Verdict};

/// A step of the simulation. One of half the length takes a fifth longer.
const TICK: Duration = Duration::from_millis(2);
/// How long a cluster may take to stand.
const STANDS_WITHIN: Duration = Duration::from_secs(60);
/// … everything that was started to end, once nothing is wrong any more.
const ENDS_WITHIN: Duration = Duration::from_secs(120);
/// … and what is compared then.
const COMPARED_WITHIN: Duration = Duration::from_secs(180);
/// Once nothing is wrong and nothing is to be done each node answers within this time, so many times.
const SERVES_WITHIN: Duration = Duration::from_secs(10);
const LAST: u64 = 5;
/// How many start executions of random documents.
const WRITERS_MAX: usize = 3;
/// Between two looks at a state that nothing announces.
const LOOK: Duration = Duration::from_millis(200);

/// How far a run is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Begins,
    /// The cluster stands, and is under load.
    Stands,
    /// Nothing is wrong any more.
    Healed,
    /// Everything has ended, or will not.
    Over,
}

/// What was found at the end.
#[derive(Debug, Default)]
struct Findings {
    faults: Vec<String>,
    digest: String,
    coverage: Coverage,
}

/// State shared by the run and its checker.
#[derive(Debug)]
struct RunState {
    shared: Arc<Shared>,
    machines: Vec<Arc<Machine>>,
    phase: watch::Sender<Phase>,
    /// The operator has done all that was asked for.
    operated: watch::Sender<bool>,
    findings: Mutex<Findings>,
}

/// Runs a plan; what clients do is written into `dir`.
///
/// # Errors
/// The files cannot be written.
pub fn run(plan: &Plan, dir: &Path) -> Result<Verdict, orbit_harness::Error> {
    let clock = || turmoil::sim_elapsed().unwrap_or_default();
    let recorder = Recorder::timed(&dir.join("operations.jsonl"), clock)?;
    let shared = Arc::new(Shared::new(recorder, Some(dial())));
    let mut sim = network(plan);
    let machines = Machine::all(plan);
    shared.at.send_replace(machines.iter().map(|machine| machine.addresses()).collect());
    for machine in &machines {
        let machine = Arc::clone(machine);
        sim.host(machine.name.clone(), move || Arc::clone(&machine).run());
    }
    let state = Arc::new(RunState {
        shared,
        machines: machines.clone(),
        phase: watch::Sender::new(Phase::Begins),
        operated: watch::Sender::new(false),
        findings: Mutex::default(),
    });
    sim.client(WORKERS, work(Arc::clone(&state), plan.workers));
    sim.client(JUDGE, judge(Arc::clone(&state), plan.clone()));
    let (orders, operator) = mpsc::unbounded_channel();
    sim.client(OPERATOR, operate(Arc::clone(&state), operator));
    let mut world = World::new(sim, machines, plan, orders);
    let stopped = unfold(&mut world, plan, &state);
    let findings = std::mem::take(&mut *state.findings.lock().unwrap_or_else(PoisonError::into_inner));
    world.coverage.snapshots_installed = world.machines.iter().map(|machine| machine.disks().state.installs()).sum();
    let coverage = findings.coverage + &world.coverage;
    let watched = world.watch.faults.iter().map(ToString::to_string);
    let faults = findings.faults.into_iter().chain(stopped.err()).chain(watched).collect();
    let simulated_ms = u64::try_from(world.sim.elapsed().as_millis()).unwrap_or(u64::MAX);
    Ok(Verdict::of(plan.seed, faults, coverage, simulated_ms, findings.digest))
}

fn network(plan: &Plan) -> turmoil::Sim<'static> {
    turmoil::Builder::new()
        .rng_seed(plan.seed)
        .epoch(std::time::UNIX_EPOCH)
        .simulation_duration(STANDS_WITHIN + Duration::from_millis(plan.trouble_ms) + ENDS_WITHIN + COMPARED_WITHIN)
        .tick_duration(TICK)
        .min_message_latency(Duration::ZERO)
        .max_message_latency(Duration::from_millis(plan.latency_max_ms))
        .tcp_capacity(1 << 20)
        .enable_random_order()
        .build()
}

/// Lets time pass, and things go wrong in it, until the judge has spoken.
fn unfold(world: &mut World, plan: &Plan, state: &RunState) -> Result<(), String> {
    let mut began = None;
    let (mut next, mut lasting) = (plan.faults.iter().peekable(), BTreeMap::new());
    loop {
        let finished = world.sim.step().map_err(|error| format!("the run aborted: {error}"))?;
        if finished {
            return Ok(());
        }
        world.look_after();
        if world.sim.elapsed().as_millis().is_multiple_of(100) {
            world.look_around();
        }
        if world.sim.elapsed().as_millis().is_multiple_of(1_000) {
            tracing::info!(target: "sim", elapsed = ?world.sim.elapsed(), phase = ?*state.phase.borrow(), "goes on");
        }
        let phase = *state.phase.borrow();
        if phase != Phase::Stands {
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

/// Workers, each of whom begins at another node, as long as there is work.
async fn work(state: Arc<RunState>, count: usize) -> turmoil::Result {
    let mut workers = JoinSet::new();
    let nodes = state.shared.at.borrow().clone();
    let tasks = [workload::TASKS.as_slice(), &contest::TASKS, &random::TASKS].concat();
    for number in 0..count {
        let mut nodes = nodes.clone();
        let first = number % nodes.len();
        nodes.rotate_left(first);
        let worker = Worker::new(&format!("worker-{number}"), &tasks).plan(workload::plan).through(dial());
        // They stay where they are, so nobody needs the sender.
        workers.spawn(worker.stream(Arc::clone(&state.shared.notebook), watch::Sender::new(nodes).subscribe()));
    }
    // Its sender lives as long as the court.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Over).await;
    Ok(())
}

/// Whom an operator asks first: another node than the one that goes, and the very one that may know more.
fn asks(order: &Fault, node: usize) -> usize {
    if matches!(order, Fault::Raise { .. }) { node } else { node + 1 }
}

/// Does what an operator is asked for, as far as it is not refused.
async fn operate(state: Arc<RunState>, mut orders: mpsc::UnboundedReceiver<Fault>) -> turmoil::Result {
    let mut phase = state.phase.subscribe();
    // Its sender lives as long as the court.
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
            // Once it may not go, or was asked itself, it is tried again: the others may be back.
            for _ in 0..10 {
                let request = Request::post("operate", "", path, body.clone());
                let answer = RetryingClient::of(&state.shared, asks(&order, node)).call(&request).await;
                // Not found: it had left, and the answer was lost.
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

/// Sets the cluster up, gives it work, and compares everything in the end.
async fn judge(state: Arc<RunState>, plan: Plan) -> turmoil::Result {
    state.stand(plan.nodes).await;
    let random = random::documents(plan.seed, plan.documents);
    for documents in [workload::DOCUMENTS, contest::DOCUMENTS, &random] {
        RetryingClient::of(&state.shared, 0).deploy(documents).await;
    }
    state.phase.send_replace(Phase::Stands);
    let mut callers = JoinSet::new();
    let known = plan.callers + plan.contestants;
    for number in 0..known + plan.documents.min(WRITERS_MAX) {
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
    // Its sender lives as long as the court.
    let _ = state.phase.subscribe().wait_for(|phase| *phase == Phase::Healed).await;
    let late = match timeout(ENDS_WITHIN, state.end(plan.nodes, &mut callers)).await {
        Ok(()) => state.serves().await,
        Err(_) => state.late().await,
    };
    state.phase.send_replace(Phase::Over);
    let histories = state.shared.histories().await;
    // Where something still goes on, what was told a moment ago is not in histories that were read before.
    let mut faults = if late.is_empty() { state.shared.faults(&histories) } else { late };
    faults.extend(state.differences().await);
    let mut hash = Xxh3::new();
    for history in histories.values() {
        history.events.iter().for_each(|event| hash.update(event.0.to_string().as_bytes()));
    }
    let coverage = {
        let ledger = state.shared.notebook.ledger();
        let results = ledger.tasks.values().filter(|task| task.answered == Some(true)).count();
        Coverage {
            executions: ledger.ends.len() as u64,
            hand_overs: ledger.tasks.len() as u64,
            results: results as u64,
            orders: race::orders(&ledger, &histories),
            operations: state.shared.recorder.good(),
            raised: u64::from(state.is_raised()),
            ..Coverage::default()
        }
    };
    let digest = format!("{:032x}", hash.digest128());
    *state.findings.lock().unwrap_or_else(PoisonError::into_inner) = Findings { faults, digest, coverage };
    Ok(())
}

impl RunState {
    /// Whether the cluster has come to a format that it did not begin with.
    fn is_raised(&self) -> bool {
        let mut engines = self.machines.iter().filter_map(|machine| machine.engine());
        engines.any(|engine| engine.format().is_ok_and(|format| format > orbit_actors::format::NEWEST))
    }

    /// Has the lost nodes replaced, and waits until everything that was started is over.
    async fn end(&self, nodes: usize, callers: &mut JoinSet<()>) {
        // A node that still leaves is replaced, too. The sender lives as long as the court.
        let _ = self.operated.subscribe().wait_for(|operated| *operated).await;
        self.replace_lost_nodes(nodes).await;
        self.shared.closing.store(true, Ordering::SeqCst);
        while let Some(ended) = callers.join_next().await {
            ended.unwrap_or_else(|error| self.shared.surprise(format!("a caller gave up: {error}")));
        }
        // Nobody follows children, and a forced cancel does not wait for them.
        while !self.running().await.is_empty() {
            sleep(LOOK).await;
        }
    }

    /// Whether each node does what it is asked for at once, now that nothing is wrong.
    async fn serves(&self) -> Vec<String> {
        let nodes = self.machines.iter().map(|machine| async move {
            let (node, mut wrong) = ([machine.addresses()], Vec::new());
            let mut client = Client::through(dial(), &self.shared.recorder, SERVES_WITHIN);
            for number in 0..LAST {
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

    /// The ids of some executions that are not over.
    async fn running(&self) -> Vec<String> {
        let list = Request::get("list", "", "/v1/executions?status=running&limit=5");
        let answer = RetryingClient::of(&self.shared, 0).call(&list).await;
        let Some(listed) = answer.body["executions"].as_array() else {
            self.shared.surprise(format!("a list: {answer:?}"));
            return Vec::new();
        };
        listed.iter().filter_map(|summary| summary["execution_id"].as_str().map(ToOwned::to_owned)).collect()
    }

    /// What should be over and is not.
    async fn late(&self) -> Vec<String> {
        self.shared.closing.store(true, Ordering::SeqCst);
        let mut late = vec![format!("work is unfinished {ENDS_WITHIN:?} after healing")];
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

    /// Waits until all nodes belong to the cluster and vote as they should.
    async fn stand(&self, nodes: usize) {
        loop {
            let known = self.cluster().await["nodes"].as_array().map_or(0, Vec::len);
            if known == nodes && self.moves().await == Some(0) {
                return;
            }
            sleep(LOOK).await;
        }
    }

    /// What the groups have yet to do.
    async fn plan(&self) -> Value {
        RetryingClient::of(&self.shared, 0).call(&Request::get("plan", "", "/v1/cluster/plan")).await.body
    }

    /// How much that is.
    async fn moves(&self) -> Option<usize> {
        self.plan().await["moves"].as_array().map(Vec::len)
    }

    /// Removes nodes whose disks were lost, as an operator does once the new ones have joined.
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
            sleep(LOOK).await;
        }
    }

    /// Whether all nodes hold the same, and what each holds fits together.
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
            sleep(LOOK).await;
        }
        vec!["I7: the replicas did not converge".to_owned()]
    }
}
