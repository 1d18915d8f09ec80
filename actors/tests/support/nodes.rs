//! An in-process cluster. Each node has its own data directory.
#![allow(dead_code, clippy::unwrap_used, clippy::expect_used)]

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use orbit_actors::api::ListExecutions;
use orbit_actors::disk::{DiskProbe, DiskSpace};
use orbit_actors::engine::Settings;
use orbit_actors::engine::membership::{self, JoinResponse};
use orbit_actors::error::{Code, Result};
use orbit_actors::internal::{EngineOptions, PlacementOptions, ProgressOptions};
use orbit_raft::{Identity, NodeId, PeerAddress};
use orbit_test_support::wires::{Wire, Wires};
use orbit_test_support::{RaftLaunch, WrongClock};
use orbit_wire::api::ClusterPlacement;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::launch::Launch;
use super::{Node, eventually, retry};

/// A cluster in this process.
pub struct Cluster {
    pub dir: TempDir,
    pub nodes: BTreeMap<u64, Member>,
    machines: BTreeMap<u64, Machine>,
    /// The connections between the nodes.
    pub wires: Wires,
    /// Settings for nodes that start from now on.
    pub settings: Settings,
    /// Placement options for nodes that start from now on. The zone comes from `zones`.
    pub placement: PlacementOptions,
    /// Progress options for nodes that start from now on.
    pub progress: ProgressOptions,
    /// The zones, which are assigned to nodes 1, 2, … in rotation.
    pub zones: Vec<&'static str>,
}

/// A node's clock and disk usage, which persist across restarts.
#[derive(Clone, Default)]
struct Machine {
    clock: WrongClock,
    /// The simulated disk usage, in percent.
    disk_percent: Arc<AtomicU64>,
}

impl Machine {
    fn settings(&self, number: u64, settings: &Settings) -> Settings {
        let used = Arc::clone(&self.disk_percent);
        let probe = move || {
            let used_bytes = used.load(Ordering::Relaxed);
            Ok(DiskSpace { used_bytes, available_bytes: 100 - used_bytes })
        };
        Settings { node_name: format!("n{number}"), disk: DiskProbe(Arc::new(probe)), ..settings.clone() }
    }
}

/// A running node.
pub struct Member {
    pub engine: Node,
    address: String,
    stop: oneshot::Sender<()>,
}

impl Member {
    async fn start(
        path: PathBuf,
        identity: Option<Identity>,
        listener: TcpListener,
        settings: Settings,
        (clock, wire, options, create): (WrongClock, Wire, EngineOptions, bool),
    ) -> Result<Self> {
        let address = listener.local_addr().unwrap().to_string();
        let (stop, stopped) = oneshot::channel::<()>();
        // Enable the crash journal only if the test has written a `set-aside.json` file.
        let data_dir = path.join("set-aside.json").exists().then(|| path.clone());
        let raft = RaftLaunch {
            path,
            identity,
            settings: orbit_raft::Settings { knows: settings.knows.clone(), ..Default::default() },
            clock,
            wire,
            listener: Some((listener, stopped)),
        };
        let create = create.then(|| PeerAddress(address.clone()));
        let launch = Launch { raft, settings, options: EngineOptions { data_dir, ..options }, create };
        Ok(Self { engine: launch.start().await?.0, address, stop })
    }

    async fn stop(self) {
        let _ = self.stop.send(());
        self.engine.shutdown().await.unwrap();
    }
}

impl Cluster {
    /// Starts a cluster of `count` nodes, and waits until it has [settled](Self::settled).
    pub async fn start(count: u64, settings: Settings) -> Self {
        let mut cluster = Self::empty(settings);
        for number in 1..=count {
            cluster.add(number).await;
        }
        cluster.settled(count as usize).await;
        cluster
    }

    /// Starts `count` nodes with `replicas` per shard, and waits until no move is left. `zones` may be empty.
    pub async fn start_placed(count: u64, settings: Settings, replicas: u32, zones: &[&'static str]) -> Self {
        let mut cluster = Self::empty(settings);
        (cluster.placement.replicas, cluster.zones) = (replicas, zones.to_vec());
        cluster.grow(1..=count).await;
        cluster
    }

    /// A cluster to which no node has been added yet.
    pub fn empty(settings: Settings) -> Self {
        let filter = tracing_subscriber::EnvFilter::from_default_env();
        // Ignore the error that occurs if another test in the process has already set the subscriber.
        let _ = tracing_subscriber::fmt().with_env_filter(filter).with_test_writer().try_init();
        let (nodes, machines, wires, placement, progress, zones) = Default::default();
        Self { dir: tempfile::tempdir().unwrap(), nodes, machines, wires, settings, placement, progress, zones }
    }

    /// Adds nodes, and waits until no move is left.
    pub async fn grow(&mut self, numbers: impl IntoIterator<Item = u64>) -> ClusterPlacement {
        for number in numbers {
            self.add(number).await;
        }
        self.placed().await
    }

    /// Waits until no move is left, and every running node has exactly its replicas and can serve all shards.
    pub async fn placed(&self) -> ClusterPlacement {
        let placed = async || {
            let placement = self.nodes.values().next()?.engine.placement().await.ok().filter(|now| now.settled)?;
            let follows = |(number, Member { engine, .. }): (&u64, &Member)| {
                let own = placement.shards.iter().filter(|shard| shard.replicas.iter().any(|one| one.node == *number));
                let leaders = placement.shards.iter().map(|shard| shard.leader);
                own.map(|shard| shard.shard as u16).eq(stored_shards(engine))
                    && leaders.eq(engine.shards().iter().map(|shard| shard.leader))
                    && *engine.ready().borrow()
                    && engine.outage().is_none()
            };
            (self.nodes.iter().all(follows) && self.replicas_agree()).then_some(placement)
        };
        eventually("a settled placement", placed).await
    }

    /// True if every running replica has its leader's voters and has acknowledged an entry to it. The plan is empty
    /// earlier, because elections and membership changes need only a quorum.
    fn replicas_agree(&self) -> bool {
        let mut replicas = BTreeMap::new();
        for (number, member) in &self.nodes {
            for (group, status) in member.engine.replicas() {
                replicas.insert((group, NodeId(*number)), status);
            }
        }
        replicas.iter().all(|((group, node), own)| {
            let leader = own.leader.and_then(|leader| replicas.get(&(*group, leader)));
            own.leader == Some(*node)
                || leader.is_some_and(|leader| leader.majorities == own.majorities && leader.matched.contains_key(node))
        })
    }

    fn options_of(&self, number: u64) -> EngineOptions {
        let zone = self.zones.iter().cycle().nth(number as usize - 1).map(|zone| (*zone).to_owned());
        let placement = PlacementOptions { zone, ..self.placement.clone() };
        EngineOptions { placement, progress: self.progress, ..EngineOptions::default() }
    }

    /// Adds a node. The first one bootstraps the cluster.
    pub async fn add(&mut self, number: u64) {
        let listener = super::private_listener().await;
        let address = PeerAddress(listener.local_addr().unwrap().to_string());
        let incarnation = Uuid::new_v4();
        let name = format!("n{number}");
        self.wires.listens(number, &address.0);
        let join_response = match self.nodes.values().next() {
            None => JoinResponse { cluster: Uuid::new_v4(), node: NodeId(1) },
            Some(other) => {
                let seed = PeerAddress(other.address.clone());
                let (knows, wire) = (&self.settings.knows, Wire::default());
                let join = || membership::join(&wire, &seed, &name, &address, incarnation, knows.clone());
                retry("joining", join).await.unwrap()
            }
        };
        assert_eq!(join_response.node, NodeId(number));
        let identity = Identity { cluster: join_response.cluster, node: join_response.node, incarnation };
        let machine = self.machines.entry(number).or_default().clone();
        let settings = machine.settings(number, &self.settings);
        let parts = (machine.clock, self.wires.of(number), self.options_of(number), number == 1);
        let member = Member::start(self.path(number), Some(identity), listener, settings, parts).await.unwrap();
        self.nodes.insert(number, member);
    }

    /// Sets the disk usage of a node.
    pub fn disk(&self, number: u64, percent: u64) {
        self.machines[&number].disk_percent.store(percent, Ordering::Relaxed);
    }

    /// Adds a node whose disk has this usage from the start.
    pub async fn add_with_disk(&mut self, number: u64, percent: u64) {
        self.machines.entry(number).or_default().disk_percent.store(percent, Ordering::Relaxed);
        self.add(number).await;
    }

    /// Sets the wall-clock offset of a node.
    pub fn clock(&self, number: u64, ahead_ms: i64) {
        self.machines[&number].clock.ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }

    /// Advances the clocks of a node as if its machine had slept.
    pub fn suspend(&self, number: u64, ms: u64) {
        self.machines[&number].clock.suspended_ms.fetch_add(ms, Ordering::Relaxed);
    }

    pub fn path(&self, number: u64) -> PathBuf {
        self.dir.path().join(number.to_string())
    }

    /// Waits until the cluster is [placed](Self::placed), and the leaders are balanced over `count` nodes.
    pub async fn settled(&self, count: usize) {
        self.placed().await;
        let spread = async || {
            let led = self.nodes.values().map(|member| leads(&member.engine)).collect::<Vec<_>>();
            let (least, most) = (led.iter().min()?, led.iter().max()?);
            (led.len() == count && led.iter().sum::<usize>() == usize::from(self.settings.shards) && most - least <= 1)
                .then_some(())
        };
        eventually("leaders that are spread", spread).await;
    }

    /// Waits until every shard with a running execution has a leader that has recovered its tasks. Reads do not show
    /// this, because a new leader serves them earlier. The count of active executions does: it is recovered last.
    /// No execution may be paused.
    pub async fn recovered(&self) {
        let counted = async || {
            let running = ListExecutions { status: Some("RUNNING"), ..Default::default() };
            let (stored, _) = self.nodes.values().next()?.engine.count(running).await.ok()?;
            let active: u64 = self.nodes.values().map(|member| member.engine.active_executions()).sum();
            (active == stored).then_some(())
        };
        eventually("leaders that have recovered their shards", counted).await;
    }

    pub fn node(&self, number: u64) -> &Node {
        &self.nodes[&number].engine
    }

    /// Stops a node and keeps its data.
    pub async fn stop(&mut self, number: u64) {
        self.nodes.remove(&number).unwrap().stop().await;
    }

    pub async fn restart(&mut self, number: u64, address: &str) {
        self.try_restart(number, address).await.unwrap();
    }

    pub async fn try_restart(&mut self, number: u64, address: &str) -> Result<()> {
        self.restart_advertising(number, address, None).await
    }

    /// Restarts a node. If `advertised` is set, the node advertises that address instead of its real one.
    pub async fn restart_advertising(&mut self, number: u64, address: &str, advertised: Option<&str>) -> Result<()> {
        let listener = TcpListener::bind(address).await.unwrap();
        let machine = self.machines.entry(number).or_default().clone();
        let settings = machine.settings(number, &self.settings);
        let own = advertised.map_or_else(|| listener.local_addr().unwrap().to_string(), str::to_owned);
        let settings = Settings { address: Some(PeerAddress(own)), ..settings };
        self.wires.listens(number, &listener.local_addr().unwrap().to_string());
        let parts = (machine.clock, self.wires.of(number), self.options_of(number), false);
        let member = Member::start(self.path(number), None, listener, settings, parts).await?;
        self.nodes.insert(number, member);
        Ok(())
    }

    pub fn address(&self, number: u64) -> String {
        self.nodes[&number].address.clone()
    }

    /// Waits until the state hashes of all replicas of each shard are equal.
    pub async fn assert_equal(&self) {
        let equal = async || {
            // Hashing fails if the replica is deleted meanwhile.
            let hashes: Result<Vec<_>> = self.nodes.values().map(|member| member.engine.state_hashes()).collect();
            let mut hashes = hashes.ok()?.into_iter().flatten();
            let mut first = BTreeMap::new();
            hashes.all(|(shard, hash)| *first.entry(shard).or_insert_with(|| hash.clone()) == hash).then_some(())
        };
        eventually("replicas that are equal", equal).await;
    }

    pub async fn end(mut self) {
        let numbers: Vec<_> = self.nodes.keys().copied().collect();
        for Member { engine, .. } in self.nodes.values() {
            let check = async || {
                let (shards, findings) = (stored_shards(engine), engine.check());
                (stored_shards(engine) == shards).then_some(findings)
            };
            let findings = eventually("a check during which no replica is deleted", check).await;
            assert_eq!(findings.unwrap(), Vec::<String>::new());
        }
        for number in numbers {
            self.stop(number).await;
        }
    }
}

/// Removes a node, and repeats the request until all its replicas have moved.
pub async fn leave(at: &Node, node: u64, lost: bool) {
    let left = async || match at.leave(node, lost).await {
        Err(error) if matches!(error.code, Code::Overloaded | Code::NoLeader | Code::OutcomeUnknown) => None,
        result => Some(result),
    };
    eventually("a node that has left", left).await.unwrap();
}

/// The shards of which a node has a replica, ascending.
pub fn stored_shards(node: &Node) -> Vec<u16> {
    node.replicas().iter().filter_map(|(group, _)| group.checked_sub(1)).collect()
}

/// The number of shards that a node leads.
pub fn leads(node: &Node) -> usize {
    node.shards().iter().filter(|shard| shard.role == "leader").count()
}
