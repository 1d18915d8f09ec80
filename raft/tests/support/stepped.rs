//! Three simulated nodes that a test drives step by step.

use std::sync::{Arc, Mutex};

use futures::FutureExt;
use futures::future::BoxFuture;
use openraft_rt::deterministic_rng::DeterministicRng;
use orbit_raft::disk::FatalHook;
use orbit_raft::{Applied, Group, Leadership, ProposeError, Settings, Term};
use tokio::sync::{mpsc, oneshot};

use crate::sim;
use crate::sim::{Disks, NODES, Runtime, SimClock, Simulated, serve, start};
use crate::support::put;

/// State shared between the nodes and the test.
#[derive(Default)]
struct World {
    groups: Vec<Option<Group<Simulated>>>,
    orders: Vec<Option<mpsc::UnboundedSender<BoxFuture<'static, ()>>>>,
    outcomes: Vec<(&'static str, Result<Applied, ProposeError>)>,
}

type Shared = Arc<Mutex<World>>;

/// Runs a node that runs the jobs that the test sends it.
async fn run_node(index: usize, clock: SimClock, world: Shared) -> turmoil::Result {
    let fatal = FatalHook::new(|reason| panic!("{reason}"));
    let (node, group) = start(index, Disks::default(), clock, Settings::default(), fatal).await?;
    let (order, mut orders) = mpsc::unbounded_channel();
    {
        let mut world = world.lock().unwrap();
        world.groups[index] = Some(group.clone());
        world.orders[index] = Some(order);
    }
    drop(tokio::spawn(DeterministicRng::<Runtime>::scope(1, async move {
        while let Some(job) = orders.recv().await {
            drop(tokio::spawn(job));
        }
    })));
    serve(&node).await
}

pub struct Run {
    pub sim: turmoil::Sim<'static>,
    world: Shared,
    pub clocks: [SimClock; 3],
}

impl Run {
    pub fn new(seed: u64) -> Run {
        let world: Shared = Arc::default();
        let clocks: [SimClock; 3] = Default::default();
        let mut sim = sim::network(seed);
        for (index, name) in NODES.into_iter().enumerate() {
            let mut known = world.lock().unwrap();
            known.groups.push(None);
            known.orders.push(None);
            let (world, clock) = (Arc::clone(&world), clocks[index].clone());
            let run = move || {
                DeterministicRng::<Runtime>::scope(
                    seed + index as u64,
                    run_node(index, clock.clone(), Arc::clone(&world)),
                )
            };
            sim.host(name, run);
        }
        Run { sim, world, clocks }
    }

    pub fn step(&mut self, steps: usize) {
        for _ in 0..steps {
            self.sim.step().unwrap();
        }
    }

    pub fn leader(&self) -> Option<(usize, Term)> {
        let world = self.world.lock().unwrap();
        let leads = |group: &Option<Group<Simulated>>| match *group.as_ref()?.leadership().borrow() {
            Leadership::Leader { term } => Some(term),
            _ => None,
        };
        world.groups.iter().enumerate().find_map(|(index, group)| Some((index, leads(group)?)))
    }

    /// Waits for a leader.
    pub fn elect(&mut self) -> (usize, Term) {
        for _ in 0..100 {
            self.step(100);
            if let Some(leader) = self.leader() {
                return leader;
            }
        }
        panic!("nobody leads");
    }

    /// Proposes an entry and returns its timestamp.
    pub fn time_ms(&mut self, index: usize, id: &'static str) -> u64 {
        self.propose(index, id);
        self.step(500);
        self.outcome(id).expect("an outcome").unwrap().time_ms
    }

    pub fn propose(&self, index: usize, id: &'static str) {
        let world = Arc::clone(&self.world);
        drop(self.spawn(index, |group| async move {
            let outcome = group.propose(vec![put(id, id)]).await;
            world.lock().unwrap().outcomes.push((id, outcome));
        }));
    }

    pub fn group(&self, index: usize) -> Group<Simulated> {
        self.world.lock().unwrap().groups[index].clone().unwrap()
    }

    /// Starts a job on a node.
    pub fn spawn<F>(&self, index: usize, job: impl FnOnce(Group<Simulated>) -> F) -> oneshot::Receiver<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        let (reply, result) = oneshot::channel();
        let job = job(self.group(index)).map(|output| drop(reply.send(output))).boxed();
        self.world.lock().unwrap().orders[index].as_ref().unwrap().send(job).unwrap();
        result
    }

    /// Steps until `is_done` holds, and returns the number of steps, which are milliseconds.
    pub fn step_until(&mut self, mut is_done: impl FnMut(&Run) -> bool) -> usize {
        for steps in 0..20_000 {
            if is_done(self) {
                return steps;
            }
            self.step(1);
        }
        panic!("the condition never held");
    }

    /// Steps until a job has finished.
    pub fn finish<T>(&mut self, mut job: oneshot::Receiver<T>) -> T {
        self.step_until(|_| !job.is_empty());
        job.try_recv().unwrap()
    }

    pub fn outcome(&self, id: &str) -> Option<Result<Applied, ProposeError>> {
        let world = self.world.lock().unwrap();
        world.outcomes.iter().find(|(of, _)| *of == id).map(|(_, outcome)| outcome.clone())
    }
}
