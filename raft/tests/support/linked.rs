//! Nodes in one runtime with a paused clock, connected by in-memory links that can be slow or cut.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use openraft_rt::AsyncRuntime;
use orbit_raft::disk::{Disk, FatalHook, KeyRange, MemoryDisk};
use orbit_raft::internal::MembershipChange;
use orbit_raft::network::{PeerServer, StreamTransport, serve_stream};
use orbit_raft::{Environment, Group, GroupId, NodeId, Parts, PeerAddress, RaftNode, Settings};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::Instant;

use crate::faulty_disk::{Faults, FaultyDisk};
use crate::sim::{Connect, Runtime, SimClock, Simulated};
use crate::support::{identity, leads, put, within};

pub const METADATA: GroupId = GroupId::new(99).unwrap();

/// The storage and settings of a node, which outlive its restarts.
#[derive(Default)]
pub struct Disks {
    pub log: MemoryDisk,
    pub state: MemoryDisk,
    pub settings: Settings,
    faults: Arc<Mutex<Faults>>,
}

impl Disks {
    pub fn faults(&self) -> MutexGuard<'_, Faults> {
        self.faults.lock().unwrap()
    }

    pub fn have_rows(&self, group: GroupId) -> bool {
        let range = KeyRange::prefix(&group.get().to_be_bytes());
        [&self.log, &self.state].iter().any(|disk| disk.last(&range).unwrap().is_some())
    }
}

#[derive(Default)]
pub struct Links {
    servers: BTreeMap<u64, Arc<PeerServer<Simulated>>>,
    /// Nodes whose connections have gone silent.
    pub isolated: BTreeSet<u64>,
    /// Limits the requests that each node receives to 100 KiB/s in total.
    pub is_slow: bool,
    busy_until: BTreeMap<u64, Instant>,
    /// Number of packets with requests that each node has received.
    pub packets: BTreeMap<u64, usize>,
    /// Every snapshot that was sent with a body.
    pub transfers: Vec<Transfer>,
}

pub struct Transfer {
    pub from: u64,
    pub to: u64,
    pub time: std::ops::Range<Instant>,
}

#[derive(Clone)]
pub struct Network {
    links: Arc<Mutex<Links>>,
    clock: SimClock,
}

/// Runs a test for at most ten simulated minutes.
pub fn run(test: impl AsyncFnOnce(Network)) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build().unwrap();
    runtime.block_on(Runtime::scope(1, async {
        within(600, "the test", test(Network { links: Arc::default(), clock: SimClock::paused() })).await;
    }));
}

impl Network {
    pub fn links(&self) -> MutexGuard<'_, Links> {
        self.links.lock().unwrap()
    }

    pub async fn node(&self, id: u64) -> RaftNode<Simulated> {
        self.start(id, &Disks::default()).await
    }

    pub async fn start(&self, id: u64, disks: &Disks) -> RaftNode<Simulated> {
        let disk =
            |rows: &MemoryDisk| FaultyDisk { rows: rows.clone(), faults: Arc::clone(&disks.faults), is_instant: false };
        let (network, faults) = (self.clone(), Arc::clone(&disks.faults));
        let connect: Connect = Box::new(move |address| {
            // The buffer stands for those of the sockets and routers, which hide a slow link from the sender.
            let (client, link) = tokio::io::duplex(2 << 20);
            drop(Runtime::spawn(network.clone().carry(id, address.0.parse().unwrap(), link)));
            Box::pin(async { Ok(Box::new(client) as _) })
        });
        let parts = Parts::<Simulated> {
            identity: identity(id),
            settings: disks.settings.clone(),
            log: disk(&disks.log),
            state: disk(&disks.state),
            transport: StreamTransport::new(connect),
            clock: self.clock.clone(),
            // A failed assertion poisons the lock, which fails the test even from another task.
            fatal: FatalHook::new(move |reason| {
                assert_eq!(faults.lock().unwrap().operations_left, Some(0), "{reason}")
            }),
        };
        let node = RaftNode::start(parts).await.unwrap();
        node.set_metadata_group(METADATA);
        self.links().servers.insert(id, node.peer_server());
        node
    }

    async fn carry(self, from: u64, to: u64, client: DuplexStream) {
        let Some(server) = self.links().servers.get(&to).cloned() else { return };
        let (near, far) = tokio::io::duplex(64 << 10);
        drop(Runtime::spawn(serve_stream(server, far)));
        let (mut requests, mut to_client) = tokio::io::split(client);
        let (mut replies, mut to_server) = tokio::io::split(near);
        let (start, mut kind, mut total_bytes, mut packet) = (Instant::now(), None, 0, [0; 2048]);
        let forward = async {
            while let Ok(length @ 1..) = requests.read(&mut packet).await {
                kind = kind.or(Some(packet[0]));
                total_bytes += length;
                match self.arrival(from, to, length) {
                    Some(time) => tokio::time::sleep_until(time).await,
                    None => std::future::pending().await,
                }
                let _ = to_server.write_all(&packet[..length]).await;
            }
        };
        tokio::select! { biased; _ = tokio::io::copy(&mut replies, &mut to_client) => {} () = forward => {} }
        if kind == Some(2) && total_bytes > 1024 {
            self.links().transfers.push(Transfer { from, to, time: start..Instant::now() });
        }
    }

    fn arrival(&self, from: u64, to: u64, length: usize) -> Option<Instant> {
        let (mut links, now) = (self.links(), Instant::now());
        if links.isolated.contains(&from) || links.isolated.contains(&to) {
            return None;
        }
        let time = if links.is_slow { Duration::from_secs(length as u64) / (100 << 10) } else { Duration::ZERO };
        *links.packets.entry(to).or_default() += 1;
        let busy_until = links.busy_until.entry(to).or_insert(now);
        *busy_until = now.max(*busy_until) + time;
        Some(*busy_until)
    }
}

/// Creates a group with one voter, and writes the row `row` of this size.
pub async fn create<E: Environment>(node: &RaftNode<E>, id: GroupId, row_bytes: usize) -> Group<E> {
    let (group, me) = (node.open_group(id).await.unwrap(), node.identity().node);
    group.initialize([(me, PeerAddress(me.to_string()))].into()).await.unwrap();
    leads(&group).await;
    group.propose(vec![put("row", &"x".repeat(row_bytes))]).await.unwrap();
    group
}

pub fn learner(node: u64, generation: u32) -> MembershipChange {
    MembershipChange::AddLearner { node: NodeId(node), generation, address: PeerAddress(node.to_string()) }
}

pub async fn change<E: Environment>(leader: &Group<E>, change: MembershipChange) {
    leader.change_membership_in(leads(leader).await, change).await.unwrap();
}

/// Creates a replica and adds it as a learner.
pub async fn join(leader: &Group<Simulated>, node: &RaftNode<Simulated>, generation: u32) -> Group<Simulated> {
    let replica = node.open_replica(leader.id(), generation).await.unwrap();
    change(leader, learner(node.identity().node.0, generation)).await;
    replica
}

/// Purges the whole log, so that a new replica needs a snapshot.
pub async fn purge<E: Environment>(leader: &Group<E>) {
    let last = leader.read_index().await.unwrap();
    leader.take_snapshot().await.unwrap();
    leader.wait_for(|status| status.snapshot >= Some(last)).await.unwrap();
    leader.purge_log(last.index).await.unwrap();
    leader.wait_for(|status| status.purged >= Some(last)).await.unwrap();
}

pub async fn catch_up<E: Environment>(leader: &Group<E>, replica: &Group<E>) {
    replica.wait_applied(leader.read_index().await.unwrap().index).await.unwrap();
    assert_eq!(replica.state_hash().unwrap(), leader.state_hash().unwrap());
}
