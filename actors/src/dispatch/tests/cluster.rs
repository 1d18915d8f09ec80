//! Random interleavings of three dispatchers and their messages, checked against a model of the shards' commits and the
//! workers' tasks.
//!
//! Messages are ordered only per pair of nodes. A broken connection loses its messages, and a crashed node loses its
//! dispatcher. Leaders change, and a deposed one may not know it yet. A *large* cluster has three nodes too, but
//! uses the matcher and partial token lists.
//!
//! These invariants are checked after each operation: a leader tracks exactly the dispatches in flight; no task is
//! delivered twice; no slot is used twice; each queue of a node is served oldest first; no slot is idle while its
//! dispatcher knows a matching task; no task confirmed to the leader is requeued; no active session expires. Once all
//! messages are delivered, no task is in transit, and none waits while a slot is idle on any node.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::NodeId;
use proptest::prelude::*;

use super::*;
use crate::dispatch::{Demand, Peers};

mod check;
mod large;
mod leaders;
mod network;
mod workers;

const NODES: usize = 3;
const SHARDS: [ShardId; 2] = [1, 2];
const TASKS: [&str; 2] = ["pay", "ship"];
const WORKERS: usize = 3;
/// Rows per refill.
const READ: usize = 3;
/// Interval between demand reports.
const DEMAND_EVERY: Duration = Duration::from_millis(50);

/// An operation. Indexes are taken modulo the number of existing items.
#[derive(Clone, Debug)]
enum Op {
    Connect { worker: usize, at: usize, ghost: bool },
    Disconnect { worker: usize },
    Slots { worker: usize, slots: u32 },
    Read { worker: usize, receipts: bool },
    Heartbeat { worker: usize, tokens: bool },
    Forget { worker: usize },
    Unregister { worker: usize },
    Poll { worker: usize, at: usize, slots: u32 },
    Answer { poll: usize },
    HangUp { poll: usize },
    Result { worker: usize, token: usize, at: usize, follow: bool },
    Ready { shard: usize, task: usize, priority: u8 },
    Commit { offer: usize },
    GiveUp { offer: usize, silent: bool },
    Refill { refill: usize },
    Stop { token: usize },
    Move { shard: usize, to: usize, known: bool },
    Resign { node: usize },
    Deliver { from: usize, to: usize, count: usize },
    DeliverAll,
    Cut { from: usize, to: usize, stays: bool },
    Heal,
    Crash { node: usize },
    Drain { node: usize },
    Alive { node: usize },
    UseMatcher { node: usize },
    Report { node: usize },
    MatchIdle,
    PollInterests { node: usize },
    Advance { ms: u64 },
    Settle,
}

fn op_of_workers() -> impl Strategy<Value = Op> {
    let (worker, node, nth) = (0..WORKERS, 0..NODES, 0..64_usize);
    let slots = 1..4_u32;
    prop_oneof![
        3 => (worker.clone(), node.clone(), any::<bool>())
            .prop_map(|(worker, at, ghost)| Op::Connect { worker, at, ghost }),
        1 => worker.clone().prop_map(|worker| Op::Disconnect { worker }),
        4 => (worker.clone(), slots.clone()).prop_map(|(worker, slots)| Op::Slots { worker, slots }),
        4 => (worker.clone(), any::<bool>()).prop_map(|(worker, receipts)| Op::Read { worker, receipts }),
        3 => (worker.clone(), any::<bool>()).prop_map(|(worker, tokens)| Op::Heartbeat { worker, tokens }),
        1 => worker.clone().prop_map(|worker| Op::Forget { worker }),
        1 => worker.clone().prop_map(|worker| Op::Unregister { worker }),
        3 => (worker.clone(), node.clone(), slots).prop_map(|(worker, at, slots)| Op::Poll { worker, at, slots }),
        3 => nth.clone().prop_map(|poll| Op::Answer { poll }),
        1 => nth.clone().prop_map(|poll| Op::HangUp { poll }),
        5 => (worker, nth, node, any::<bool>())
            .prop_map(|(worker, token, at, follow)| Op::Result { worker, token, at, follow }),
    ]
}

fn op_of_shards() -> impl Strategy<Value = Op> {
    let (shard, node, nth) = (0..SHARDS.len(), 0..NODES, 0..64_usize);
    prop_oneof![
        12 => (shard.clone(), 0..TASKS.len(), 1..3_u8)
            .prop_map(|(shard, task, priority)| Op::Ready { shard, task, priority }),
        8 => nth.clone().prop_map(|offer| Op::Commit { offer }),
        1 => (nth.clone(), any::<bool>()).prop_map(|(offer, silent)| Op::GiveUp { offer, silent }),
        3 => nth.clone().prop_map(|refill| Op::Refill { refill }),
        1 => nth.prop_map(|token| Op::Stop { token }),
        2 => (shard, node.clone(), any::<bool>()).prop_map(|(shard, to, known)| Op::Move { shard, to, known }),
        1 => node.prop_map(|node| Op::Resign { node }),
    ]
}

fn op_of_nodes() -> impl Strategy<Value = Op> {
    let node = 0..NODES;
    prop_oneof![
        8 => (node.clone(), node.clone(), 1..4_usize).prop_map(|(from, to, count)| Op::Deliver { from, to, count }),
        4 => Just(Op::DeliverAll),
        1 => (node.clone(), node.clone(), any::<bool>()).prop_map(|(from, to, stays)| Op::Cut { from, to, stays }),
        2 => Just(Op::Heal),
        1 => node.clone().prop_map(|node| Op::Crash { node }),
        1 => node.clone().prop_map(|node| Op::Drain { node }),
        2 => node.prop_map(|node| Op::Alive { node }),
        4 => (10..3_000_u64).prop_map(|ms| Op::Advance { ms }),
        1 => (20_000..40_000_u64).prop_map(|ms| Op::Advance { ms }),
        1 => Just(Op::Settle),
    ]
}

fn op() -> impl Strategy<Value = Op> {
    prop_oneof![25 => op_of_workers(), 27 => op_of_shards(), 24 => op_of_nodes()]
}

/// A dispatcher's call to its peers.
#[derive(Debug)]
enum PeerCall {
    Fetch(NodeId, String, Vec<Slot>),
    Requeue(Token, UncertainReason),
    Stop(NodeId, String, Token),
}

/// A fake `Peers` that records its calls.
#[derive(Debug, Default)]
struct FakePeers {
    said: Mutex<VecDeque<PeerCall>>,
    demand: Mutex<bool>,
}

impl FakePeers {
    fn note(&self, said: PeerCall) {
        self.said.lock().unwrap().push_back(said);
    }
}

impl Peers for FakePeers {
    fn fetch(&self, node: NodeId, session: Arc<str>, slots: Vec<Slot>) {
        self.note(PeerCall::Fetch(node, session.to_string(), slots));
    }

    fn requeue(&self, token: Token, reason: UncertainReason, _: Option<Arc<str>>) {
        self.note(PeerCall::Requeue(token, reason));
    }

    fn stop(&self, home: NodeId, session: Arc<str>, token: Token) {
        self.note(PeerCall::Stop(home, session.to_string(), token));
    }

    fn demand(&self) {
        *self.demand.lock().unwrap() = true;
    }
}

/// One node: its dispatcher, and the shards that it believes it leads.
struct Node {
    dispatcher: Dispatcher,
    others: Arc<FakePeers>,
    sinks: BTreeMap<ShardId, Arc<Shard>>,
    draining: bool,
    /// True if the node's last demand report was not empty.
    told: bool,
    /// For each worker, the logical time of the newest token list that this node has.
    known: [u64; WORKERS],
    /// Time of the node's last contact with each worker.
    heard: [Option<Instant>; WORKERS],
    /// Time at which the node last received a token list from each worker.
    listed: [Option<Instant>; WORKERS],
}

impl Node {
    fn new() -> Self {
        let (dispatcher, others) = (Dispatcher::new(settings()), Arc::new(FakePeers::default()));
        dispatcher.set_peers(others.clone());
        let (sinks, known, heard) = (BTreeMap::new(), [0; WORKERS], [None; WORKERS]);
        Self { dispatcher, others, sinks, draining: false, told: false, known, heard, listed: heard }
    }
}

/// A reserved slot and its unit. `row` is true if the unit is stored, and false if its commit is pending.
struct Offer {
    node: usize,
    /// The leader's term when the offer was made.
    term: u64,
    ready: Ready,
    slot: Slot,
    row: bool,
    /// True if the last operation created this offer.
    fresh: bool,
}

/// A dispatch as recorded in the shard's rows.
struct Flight {
    token: Token,
    ready: Ready,
    worker: usize,
    stop: bool,
}

#[derive(Default)]
struct Worker {
    /// The node that the worker is connected to.
    home: usize,
    stream: Option<Connection>,
    /// Slots offered on the stream, minus the tasks read from it.
    credit: u32,
    /// The tokens that the worker holds, each with the logical time of its first confirmation.
    held_tokens: BTreeMap<String, Option<u64>>,
    /// Time at which the worker last sent a token list or receipt to any node.
    said: Option<Instant>,
}

/// A worker's open poll.
struct Polling {
    node: usize,
    worker: usize,
    slots: usize,
    poll: Poll,
}

struct World {
    nodes: Vec<Node>,
    /// The leader and term of each shard.
    leads: BTreeMap<ShardId, (Option<usize>, u64)>,
    rows: BTreeMap<String, Ready>,
    flight: BTreeMap<String, Flight>,
    offers: Vec<Offer>,
    refills: Vec<(usize, ShardId, Queue)>,
    /// Tasks whose shard dropped an offered slot without reporting the outcome. The dispatcher does not know them until
    /// it rereads the rows.
    silently_dropped: BTreeSet<String>,
    workers: Vec<Worker>,
    /// Broken streams whose node has not noticed the break yet.
    broken_streams: Vec<(usize, Connection)>,
    polls: Vec<Polling>,
    network: network::Network,
    large: Option<large::Large>,
    delivered: BTreeSet<String>,
    count: u64,
}

fn pick(from: usize, of: usize) -> Option<usize> {
    from.checked_rem(of)
}

fn name(ready: &Ready) -> String {
    ready.unit.execution_id.to_string()
}

fn shard_of(execution: &str) -> ShardId {
    execution.split('/').next().unwrap().parse().unwrap()
}

fn shard_of_ready(ready: &Ready) -> ShardId {
    shard_of(&ready.unit.execution_id)
}

fn worker_of(session: &str) -> usize {
    session[1..].parse().unwrap()
}

fn id(node: usize) -> NodeId {
    NodeId(node as u64 + 1)
}

fn index(node: NodeId) -> usize {
    usize::try_from(node.0).unwrap() - 1
}

impl World {
    fn new() -> Self {
        let mut world = Self {
            nodes: (0..NODES).map(|_| Node::new()).collect(),
            leads: SHARDS.into_iter().map(|shard| (shard, (None, 0))).collect(),
            rows: BTreeMap::new(),
            flight: BTreeMap::new(),
            offers: Vec::new(),
            refills: Vec::new(),
            silently_dropped: BTreeSet::new(),
            workers: (0..WORKERS).map(|_| Worker::default()).collect(),
            broken_streams: Vec::new(),
            polls: Vec::new(),
            network: network::Network::default(),
            large: None,
            delivered: BTreeSet::new(),
            count: 0,
        };
        for (node, shard) in SHARDS.into_iter().enumerate() {
            world.lead(shard, node);
        }
        world
    }

    /// Advances the counter that gives the model its logical times and ids.
    fn tick(&mut self) -> u64 {
        self.count += 1;
        self.count
    }

    async fn play(&mut self, op: Op) {
        let before: Vec<_> = (0..NODES).map(|node| self.waiting_at(node)).collect();
        self.offers.iter_mut().for_each(|offer| offer.fresh = false);
        // Skip the order check for operations that change leaders, because a new leader has not read the rows yet.
        let changes = matches!(op, Op::Move { .. } | Op::Crash { .. } | Op::Drain { .. } | Op::Settle);
        self.tick();
        self.step(op).await;
        self.process_calls();
        if !changes {
            self.check_order(&before);
        }
        self.check();
    }

    async fn step(&mut self, op: Op) {
        match op {
            Op::Connect { worker, at, ghost } => self.connect(worker, at, ghost),
            Op::Disconnect { worker } => self.disconnect(worker),
            Op::Slots { worker, slots } => self.offer(worker, slots),
            Op::Read { worker, receipts } => self.read(worker, receipts),
            Op::Heartbeat { worker, tokens } => self.heartbeat(worker, tokens),
            Op::Forget { worker } => self.forget(worker),
            Op::Unregister { worker } => self.unregister(worker),
            Op::Poll { worker, at, slots } => self.poll(worker, at, slots),
            Op::Answer { poll } => self.answer(poll),
            Op::HangUp { poll } => drop(pick(poll, self.polls.len()).map(|nth| self.polls.remove(nth))),
            Op::Result { worker, token, at, follow } => self.result(worker, token, at, follow),
            Op::Ready { shard, task, priority } => self.ready(SHARDS[shard], TASKS[task], priority),
            Op::Commit { offer } => self.commit(offer),
            Op::GiveUp { offer, silent } => self.abandon_offer(offer, silent),
            Op::Refill { refill } => self.refill(refill),
            Op::Stop { token } => self.stop(token),
            Op::Move { shard, to, known } => self.move_to(SHARDS[shard], to, known),
            Op::Resign { node } => self.resign_deposed(node),
            Op::Deliver { from, to, count } => (0..count).for_each(|_| self.deliver(from, to)),
            Op::DeliverAll => self.deliver_all(),
            Op::Cut { from, to, stays } => self.cut(from, to, stays),
            Op::Heal => self.network.heal(),
            Op::Crash { node } => self.crash(node),
            Op::Drain { node } => self.drain(node),
            Op::Alive { node } => self.broadcast_liveness(node),
            Op::UseMatcher { node } => self.nodes[node].dispatcher.start_matching(),
            Op::Report { node } => self.report(node),
            Op::MatchIdle => self.match_idle(),
            Op::PollInterests { node } => self.poll_interests(node),
            Op::Advance { ms } => self.advance(Duration::from_millis(ms)).await,
            Op::Settle => self.settle().await,
        }
    }

    async fn advance(&mut self, time: Duration) {
        if time > RECEIPT + RECEIPT {
            // Deliver all pending messages before a long time jump, because the model never delays a message for this
            // long.
            self.deliver_all();
        }
        tokio::time::advance(time).await;
        for node in 0..NODES {
            self.nodes[node].dispatcher.tick(Instant::now());
            if time >= DEMAND_EVERY {
                self.broadcast_demand(node);
            }
        }
        self.pump();
    }
}

/// Regression test for the model itself. The model took a deposed leader's offer as proof that the current leader had
/// reread a silently dropped unit. It then wrongly reported that an older unit had been skipped.
#[test]
fn offer_of_a_deposed_leader_is_not_attributed_to_its_successor() {
    play(vec![
        Op::Ready { shard: 0, task: 0, priority: 1 },
        Op::Ready { shard: 0, task: 0, priority: 1 },
        Op::Poll { worker: 2, at: 1, slots: 1 },
        Op::Crash { node: 0 },
        Op::Move { shard: 0, to: 0, known: false },
        Op::Connect { worker: 0, at: 0, ghost: false },
        Op::Slots { worker: 1, slots: 2 },
        Op::Connect { worker: 0, at: 0, ghost: false },
        Op::GiveUp { offer: 0, silent: true },
        Op::Connect { worker: 0, at: 0, ghost: false },
        Op::Disconnect { worker: 0 },
        Op::Alive { node: 0 },
        Op::Poll { worker: 2, at: 1, slots: 1 },
        Op::Connect { worker: 0, at: 0, ghost: false },
    ]);
}

/// Regression: a leader that did not know it was deposed considered a listed token dead and forgot it. The next leader
/// asked that node for the worker's tokens, did not get this token, and dispatched the task again.
#[test]
fn deposed_leader_reports_every_held_task_to_its_successor() {
    play(vec![
        Op::Connect { worker: 0, at: 2, ghost: false },
        Op::Move { shard: 1, to: 2, known: false },
        Op::Slots { worker: 0, slots: 1 },
        Op::Ready { shard: 1, task: 0, priority: 1 },
        Op::Commit { offer: 0 },
        Op::Read { worker: 0, receipts: false },
        Op::Connect { worker: 0, at: 1, ghost: true },
        // Drop the broadcast of the worker's token list to the next leader.
        Op::Cut { from: 1, to: 0, stays: false },
        Op::Crash { node: 2 },
    ]);
}

/// Regression: a worker listed its task on a second node. The worker's older token list, relayed by the first node,
/// reached the second node later and was treated as the newer list.
#[test]
fn stale_report_from_another_node_requeues_nothing() {
    play(vec![
        Op::Ready { shard: 0, task: 0, priority: 1 },
        Op::Slots { worker: 0, slots: 1 },
        Op::Commit { offer: 0 },
        Op::Read { worker: 0, receipts: false },
        Op::Poll { worker: 0, at: 1, slots: 1 },
        Op::Deliver { from: 0, to: 1, count: 1 },
        Op::Crash { node: 0 },
        Op::Connect { worker: 0, at: 0, ghost: false },
    ]);
}

fn play(ops: Vec<Op>) {
    on_paused_time(async {
        let mut world = World::new();
        for op in ops {
            world.play(op).await;
        }
        world.finish().await;
    });
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn dispatchers_keep_their_invariants_under_random_operations(ops in proptest::collection::vec(op(), 1..160)) {
        play(ops);
    }
}
