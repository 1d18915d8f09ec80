//! Three simulated nodes with crashes, lost writes, failed syncs and a broken network, repeatable from a seed.
//!
//! The nodes run production code on a simulated network, clock and disk. A crash loses unsynced writes. To repeat a
//! failing seed, run `ORBIT_SEED=<n> cargo test -p orbit-raft simulation::`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft_rt::deterministic_rng::DeterministicRng;
use orbit_raft::disk::FatalHook;
use orbit_raft::{Group, Leadership, NodeId, Settings, Term};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::sim;
use crate::sim::{Disks, NODES, Runtime, SimClock, Simulated, serve, start};
use crate::support::{put, row};

/// Number of faults per run.
const FAULTS: usize = 10;

/// Observations shared by the nodes and the test. They survive node crashes.
#[derive(Default)]
struct World {
    trace: String,
    leaders: BTreeMap<Term, usize>,
    acknowledged: Vec<(String, u64, u64)>,
    groups: BTreeMap<usize, Group<Simulated>>,
    failed: Vec<usize>,
    attempts: u64,
}

type Shared = Arc<Mutex<World>>;

async fn run_node(index: usize, disks: Disks, world: Shared) -> turmoil::Result {
    let failed = Arc::clone(&world);
    let settings = Settings {
        snapshot_every: 40,
        log_kept: 10,
        purge_batch: 1,
        deadline: Duration::from_secs(3),
        ..Settings::default()
    };
    let fatal = FatalHook::new(move |_| failed.lock().unwrap().failed.push(index));
    let (node, group) = start(index, disks, SimClock::ahead(200 * index as u64), settings, fatal).await?;
    world.lock().unwrap().groups.insert(index, group.clone());
    for worker in 0..3 {
        drop(tokio::spawn(DeterministicRng::<Runtime>::scope(
            1,
            work(index, worker, group.clone(), Arc::clone(&world)),
        )));
    }
    drop(tokio::spawn(DeterministicRng::<Runtime>::scope(1, keep_transferring_leadership(index, group.clone()))));
    serve(&node).await
}

/// Transfers leadership repeatedly, even while proposals are stuck in flight.
async fn keep_transferring_leadership(index: usize, group: Group<Simulated>) {
    let mut leadership = group.leadership();
    for round in 0.. {
        if leadership.wait_for(|now| matches!(now, Leadership::Leader { .. })).await.is_err() {
            return;
        }
        tokio::time::sleep(Duration::from_millis(400)).await;
        let to = (index + 1 + round % 2) % 3;
        let _ = group.transfer_leadership(NodeId(to as u64)).await;
    }
}

/// Proposes rows one at a time while this node leads, and records those that are acknowledged.
async fn work(index: usize, worker: usize, group: Group<Simulated>, world: Shared) {
    let mut leadership = group.leadership();
    loop {
        let Ok(now) = leadership.wait_for(|l| matches!(l, Leadership::Leader { .. })).await.map(|l| *l) else { return };
        let Leadership::Leader { term } = now else { return };
        let id = {
            let mut world = world.lock().unwrap();
            let known = *world.leaders.entry(term).or_insert(index);
            assert_eq!(known, index, "two leaders in term {term}");
            world.attempts += 1;
            format!("op{}", world.attempts)
        };
        let outcome = group.propose_in(term, vec![put(&id, &format!("{index}.{worker}"))], || {}).await;
        {
            let mut world = world.lock().unwrap();
            let now = turmoil::sim_elapsed().unwrap_or_default();
            writeln!(world.trace, "{now:?} n{index} {id} {outcome:?}").unwrap();
            if let Ok(applied) = outcome {
                world.acknowledged.push((id, applied.log_id.index, applied.time_ms));
            }
        }
        // Pause between proposals: the bugs of interest depend on ordering, not on volume.
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// One run from one seed.
struct Run {
    seed: u64,
    sim: turmoil::Sim<'static>,
    rng: SmallRng,
    world: Shared,
    disks: [Disks; 3],
}

fn run(seed: u64) -> String {
    let mut run = Run::new(seed);
    for _ in 0..FAULTS {
        let quiet = run.rng.random_range(200..900);
        run.step(quiet);
        run.fault();
        run.restart_failed();
    }
    for disk in &run.disks {
        disk.log.faults().next_sync_fails = false;
    }
    run.settle();
    let mut world = run.world.lock().unwrap();
    world.groups.clear();
    std::mem::take(&mut world.trace)
}

impl Run {
    fn new(seed: u64) -> Run {
        let world = Shared::default();
        let disks: [Disks; 3] = Default::default();
        let mut sim = sim::network(seed);
        let lives = Arc::new(Mutex::new(seed));
        for (index, name) in NODES.into_iter().enumerate() {
            let (disks, world, lives) = (disks[index].clone(), Arc::clone(&world), Arc::clone(&lives));
            sim.host(name, move || {
                let seed = {
                    let mut lives = lives.lock().unwrap();
                    *lives += 1000;
                    *lives
                };
                DeterministicRng::<Runtime>::scope(seed, run_node(index, disks.clone(), Arc::clone(&world)))
            });
        }
        Run { seed, sim, rng: SmallRng::seed_from_u64(seed), world, disks }
    }

    fn step(&mut self, steps: u64) {
        for _ in 0..steps {
            self.sim.step().unwrap();
        }
    }

    /// Cuts a node's power. Only a prefix of its unsynced writes survives, possibly an empty one.
    fn crash(&mut self, index: usize) {
        self.world.lock().unwrap().groups.remove(&index);
        self.sim.crash(NODES[index]);
        let log = &self.disks[index].log.rows;
        let state = &self.disks[index].state.rows;
        let (unsynced, applied) = (log.unsynced_batches(), state.unsynced_batches());
        log.cut_power(self.rng.random_range(0..=unsynced));
        state.cut_power(self.rng.random_range(0..=applied));
        let trace = &mut self.world.lock().unwrap().trace;
        writeln!(trace, "crash n{index}, {unsynced} and {applied} batches unsynced").unwrap();
    }

    /// Restarts the nodes that stopped after a storage failure.
    fn restart_failed(&mut self) {
        let failed = std::mem::take(&mut self.world.lock().unwrap().failed);
        for index in failed {
            self.crash(index);
            self.sim.bounce(NODES[index]);
        }
    }

    fn fault(&mut self) {
        let victim = self.rng.random_range(0..3_usize);
        let other = (victim + self.rng.random_range(1..3_usize)) % 3;
        match self.rng.random_range(0..5) {
            0 | 1 => {
                self.crash(victim);
                let away = self.rng.random_range(50..1500);
                self.step(away);
                self.sim.bounce(NODES[victim]);
            }
            2 => self.disks[victim].log.faults().next_sync_fails = true,
            3 => {
                self.sim.partition_oneway(NODES[victim], NODES[other]);
                let broken = self.rng.random_range(100..2500);
                self.step(broken);
                self.sim.repair_oneway(NODES[victim], NODES[other]);
            }
            _ => {
                let peers = (0..3).filter(|peer| *peer != victim);
                peers.clone().for_each(|peer| self.sim.partition(NODES[victim], NODES[peer]));
                let broken = self.rng.random_range(100..2500);
                self.step(broken);
                peers.for_each(|peer| self.sim.repair(NODES[victim], NODES[peer]));
            }
        }
    }

    /// Asserts that, after the last fault, all nodes converge on one state that has every acknowledged write.
    fn settle(&mut self) {
        let before = self.world.lock().unwrap().acknowledged.len();
        for _ in 0..200 {
            self.step(100);
            self.restart_failed();
            if self.settled(before) {
                return;
            }
        }
        let world = self.world.lock().unwrap();
        let nodes: Vec<_> = world.groups.values().map(|g| (g.status(), g.state_hash().unwrap())).collect();
        panic!("seed {}: the nodes did not come to one state: {nodes:#?}", self.seed);
    }

    fn settled(&self, before: usize) -> bool {
        let (seed, world) = (self.seed, self.world.lock().unwrap());
        let groups: Vec<_> = world.groups.values().collect();
        if groups.len() < 3 || world.acknowledged.len() < before + 5 {
            return false;
        }
        // Wait until every node knows the commit index. A node can have applied entries before it learns that index
        // from a leader.
        if groups.iter().any(|group| group.status().committed.is_none()) {
            return false;
        }
        let hashes: Vec<_> = groups.iter().map(|g| g.state_hash().unwrap()).collect();
        let upto = world.acknowledged.iter().map(|(_, index, _)| *index).max();
        let caught_up = hashes.iter().all(|h| h.applied.map(|a| a.log_id.index) >= upto);
        if !caught_up || hashes[0] != hashes[1] || hashes[1] != hashes[2] {
            return false;
        }
        for (id, _, _) in &world.acknowledged {
            for group in &groups {
                let row = group.read(|r| r.get(&row(id)).unwrap());
                assert!(row.is_some(), "seed {seed}: {id} was acknowledged and is gone");
            }
        }
        let mut by_index = world.acknowledged.clone();
        by_index.sort_by_key(|(_, index, _)| *index);
        assert!(by_index.windows(2).all(|p| p[0].2 <= p[1].2), "seed {seed}: time went back");
        for s in groups.iter().map(|g| g.status()) {
            let ordered = s.purged <= s.snapshot && s.snapshot <= s.applied && s.applied <= s.committed;
            assert!(ordered, "seed {seed}: {s:?}");
        }
        true
    }
}

fn seeds() -> Vec<u64> {
    match std::env::var("ORBIT_SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => {
            let number = |name, default| std::env::var(name).map_or(default, |text| text.parse().unwrap());
            (number("PROPTEST_RNG_SEED", 1)..).take(number("ORBIT_SEEDS", 20) as usize).collect()
        }
    }
}

#[test]
fn acknowledged_writes_survive_crashes_and_partitions() {
    let traces: Vec<String> = std::thread::scope(|scope| {
        let (even, odd): (Vec<_>, Vec<_>) = seeds().into_iter().partition(|seed| seed % 2 == 0);
        let halves = [even, odd].map(|seeds| scope.spawn(|| seeds.into_iter().map(run_or_tell).collect::<Vec<_>>()));
        halves.into_iter().flat_map(|half| half.join().unwrap()).collect()
    });
    let count = |what: &dyn Fn(&str) -> bool| traces.iter().flat_map(|t| t.lines()).filter(|line| what(line)).count();
    let crashes = count(&|line| line.starts_with("crash"));
    let unsynced = count(&|line| line.starts_with("crash") && !line.contains(", 0 and"));
    let acknowledged = count(&|line| line.contains("Ok("));
    println!("{crashes} crashes, {unsynced} of them with an unsynced log, {acknowledged} acknowledged");
    assert!(acknowledged > 0 && crashes > 0);
}

fn run_or_tell(seed: u64) -> String {
    let trace = std::panic::catch_unwind(|| run(seed));
    trace.unwrap_or_else(|_| panic!("seed {seed} failed; run it again with ORBIT_SEED={seed}"))
}

/// Makes `same_seed_produces_the_same_trace` print the trace of this seed instead.
const TRACE_SEED: &str = "ORBIT_TRACE_SEED";

/// Other runs in the same process can change a trace, because they share state such as Tokio's task ids.
fn trace_in_new_process(seed: u64) -> String {
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    command.args(["--exact", "simulation::same_seed_produces_the_same_trace", "--nocapture"]);
    let output = command.env(TRACE_SEED, seed.to_string()).output().unwrap();
    assert!(output.status.success(), "seed {seed}: {output:?}");
    String::from_utf8(output.stdout).unwrap().split("<trace>").nth(1).unwrap().to_owned()
}

#[test]
fn same_seed_produces_the_same_trace() {
    if let Ok(seed) = std::env::var(TRACE_SEED) {
        println!("<trace>{}<trace>", run(seed.parse().unwrap()));
        return;
    }
    for seed in [1, 7] {
        let (first, second) = (trace_in_new_process(seed), trace_in_new_process(seed));
        let differs = first.lines().zip(second.lines()).find(|(a, b)| a != b);
        assert_eq!(differs, None, "seed {seed}");
        assert_eq!(first.len(), second.len(), "seed {seed}");
    }
}
