//! A simulated node and the state that outlives its process: disks, clock and identity.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::server::graceful::GracefulShutdown;
use hyper_util::service::TowerToHyperService;
use orbit_actors::disk::{DiskProbe, DiskSpace};
use orbit_actors::engine::membership::{self, JoinResponse};
use orbit_actors::engine::{Engine, Settings};
use orbit_actors::format;
use orbit_actors::internal::{EngineOptions, PlacementOptions, ProgressOptions};
use orbit_cluster_tests::replica::Replica;
use orbit_harness::Addresses;
use orbit_raft::disk::{FatalHook, MemoryDisk};
use orbit_raft::identity::Start;
use orbit_raft::network::serve_stream;
use orbit_raft::{GroupStatus, Identity, LogId, NodeId, Parts, PeerAddress, RaftNode, SupportedFormats};
use orbit_server::internal::{Lifecycle, Limits, routers};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use turmoil::net::TcpListener;
use uuid::Uuid;

use crate::Plan;
use crate::backup::store::MemoryStore;
use crate::environment::{LogDisk, SimClock, Simulated, transport};
use crate::placement::{Origin, PlacementPlan};

const HTTP: u16 = 7400;
const GRPC: u16 = 7401;
const PEER: u16 = 7402;
/// The last cluster format without placement.
const OLD_FORMAT: u32 = 3;
/// Interval between the join requests of a node without data.
const JOIN_INTERVAL: Duration = Duration::from_millis(500);
/// Payload and request size limits.
const LIMITS: Limits = Limits { payload_bytes_max: 2 << 20, request_bytes_max: 4 << 20 };
/// Time limit for transferring leaderships during a graceful stop.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(5);
/// Time limit for draining connections during a graceful stop, after the leaderships have been transferred.
const DRAIN_TIME_MAX: Duration = Duration::from_secs(5);

/// The persistent state of a machine.
#[derive(Debug, Clone, Default)]
pub struct Disks {
    /// The log of all groups.
    pub log: LogDisk,
    /// The state of all groups.
    pub state: MemoryDisk,
    /// The node's identity. `None` until it has joined.
    identity: Option<Identity>,
    /// The incarnation id that the node sends in join requests.
    incarnation: Option<Uuid>,
    /// The record of the node's last start.
    start: Start,
}

impl Disks {
    /// Records a start of the node, and returns the log, the state and the start record.
    fn begin(&mut self) -> (LogDisk, MemoryDisk, Start) {
        let Start { number, process, mut before } = std::mem::take(&mut self.start);
        before.insert(0, process);
        before.truncate(usize::try_from(number).unwrap_or(usize::MAX));
        self.start = Start { number: number + 1, process: Uuid::new_v4(), before };
        (self.log.clone(), self.state.clone(), self.start.clone())
    }
}

/// A simulated machine.
#[derive(Debug)]
pub struct Machine {
    /// The node name and host name.
    pub name: String,
    /// The machine's clocks.
    pub clock: SimClock,
    /// True if this machine has yet to bootstrap the cluster.
    bootstraps: AtomicBool,
    others: Vec<String>,
    disks: Mutex<Disks>,
    engine: Mutex<Option<Engine<Simulated>>>,
    /// True if the node's storage has failed, so its process must exit.
    pub failed: AtomicBool,
    /// True if the node has left the cluster.
    pub left: AtomicBool,
    /// True while the machine runs no node.
    pub(crate) is_spare: watch::Sender<bool>,
    pub(crate) placement: PlacementOptions,
    /// Requests a graceful stop.
    pub stop: Notify,
    /// If true, the next start runs a future version, which supports one more cluster format.
    pub newer: AtomicBool,
    pub(crate) is_disk_full: Arc<AtomicBool>,
    /// The machine's connection to the backup target.
    pub(crate) store: Arc<MemoryStore>,
    plan: Plan,
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Machine {
    /// Creates the machines of a plan. The first one bootstraps the cluster.
    pub(crate) fn all(plan: &Plan, store: &MemoryStore) -> Vec<Arc<Self>> {
        let latency_max_ms = plan.backups.as_ref().map_or(0, |backups| backups.latency_max_ms);
        let names: Vec<_> = (1..=plan.nodes + plan.placement.spares).map(|number| format!("n{number}")).collect();
        let machine = |(index, name): (usize, &String)| {
            Arc::new(Self {
                name: name.clone(),
                clock: SimClock::default(),
                bootstraps: AtomicBool::new(index == 0),
                others: names.iter().filter(|other| *other != name).cloned().collect(),
                disks: Mutex::default(),
                engine: Mutex::default(),
                failed: AtomicBool::new(false),
                left: AtomicBool::new(false),
                is_spare: watch::Sender::new(index >= plan.nodes),
                placement: plan.placement.options(index),
                stop: Notify::new(),
                // Spares run the future version, because the cluster format may be upgraded before they join.
                newer: AtomicBool::new(index >= plan.nodes),
                is_disk_full: Arc::default(),
                store: Arc::new(store.connect(latency_max_ms, plan.seed ^ ((index as u64 + 1) << 48))),
                plan: plan.clone(),
            })
        };
        names.iter().enumerate().map(machine).collect()
    }

    /// Creates the only machine of a new cluster. A backup must be restored to its disks before it runs.
    pub(crate) fn for_restore(plan: &Plan) -> Arc<Self> {
        let plan = Plan { nodes: 1, backups: None, placement: PlacementPlan::default(), ..plan.clone() };
        let machine = Self::all(&plan, &MemoryStore::new()).remove(0);
        let identity = Identity { cluster: Uuid::from_u128(2), node: NodeId(1), incarnation: Uuid::new_v4() };
        machine.disks().identity = Some(identity);
        machine
    }

    /// The node's listen addresses.
    #[must_use]
    pub fn addresses(&self) -> Addresses {
        let at = |port: u16| format!("{}:{port}", self.name);
        Addresses { http: at(HTTP), grpc: at(GRPC), peer: at(PEER), health: at(HTTP) }
    }

    /// The node id, or `None` if the node has not joined yet.
    pub fn number(&self) -> Option<u64> {
        self.disks().identity.map(|identity| identity.node.0)
    }

    /// The cluster formats that the node's version supports.
    fn supported_formats(&self) -> SupportedFormats {
        let knows = format::knows();
        let is_bootstrap = self.number() == Some(1) && self.disks().start.number == 1;
        let old = SupportedFormats { version: "0.7.0".to_owned(), format: OLD_FORMAT, ..knows.clone() };
        match (self.plan.placement.origin, self.newer.load(Ordering::Relaxed)) {
            (Origin::Upgraded, _) if is_bootstrap => old,
            (Origin::OldFormat, false) => old,
            (Origin::Format4, false) => SupportedFormats { version: "0.8.0".to_owned(), format: 4, ..knows },
            (Origin::OldFormat | Origin::Format4, true) | (_, false) => knows,
            (_, true) => SupportedFormats { version: "99.0.0".to_owned(), format: knows.format + 1, ..knows },
        }
    }

    fn engine_options(&self) -> EngineOptions {
        let backup = self.plan.backups.as_ref().map(|backups| backups.settings(Arc::clone(&self.store) as _));
        EngineOptions {
            backup: backup.unwrap_or_default(),
            placement: self.placement.clone(),
            progress: ProgressOptions { commit_bytes_max: self.plan.commit_bytes_max, ..ProgressOptions::default() },
            ..EngineOptions::default()
        }
    }

    fn disk_probe(&self) -> DiskProbe {
        let is_full = Arc::clone(&self.is_disk_full);
        DiskProbe(Arc::new(move || {
            let used_bytes = if is_full.load(Ordering::Relaxed) { 99 } else { 0 };
            Ok(DiskSpace { used_bytes, available_bytes: 100 - used_bytes })
        }))
    }

    /// Locks the machine's disks.
    pub fn disks(&self) -> MutexGuard<'_, Disks> {
        lock(&self.disks)
    }

    /// The node's engine, if its process is running and has opened its Raft groups.
    pub fn engine(&self) -> Option<Engine<Simulated>> {
        lock(&self.engine).clone()
    }

    /// Samples the state of the node's replicas. Empty if the node is not running.
    pub fn replicas(&self) -> Vec<Replica> {
        let Some(engine) = self.engine() else { return Vec::new() };
        let (node, start) = (engine.identity().node, self.disks().start.number);
        let place = |id: Option<LogId>| id.map(|LogId { term, index }| (term, index));
        let replica = |(group, status): (u16, GroupStatus)| Replica {
            node: node.0,
            start,
            group,
            term: status.term.0,
            leads: status.leader == Some(node),
            last: status.last_index,
            committed: place(status.committed),
            applied: place(status.applied),
            snapshot: place(status.snapshot),
            purged: place(status.purged),
        };
        engine.replicas().into_iter().map(replica).collect()
    }

    /// The shards that the node believes it leads.
    pub(crate) fn led_shards(&self) -> impl Iterator<Item = u16> + use<> {
        self.replicas().into_iter().filter(|replica| replica.leads).filter_map(|replica| replica.group.checked_sub(1))
    }

    /// Releases the engine. Call it after the process has ended.
    pub fn ended(&self) {
        drop(lock(&self.engine).take());
        self.failed.store(false, Ordering::Relaxed);
    }

    /// Runs the node process until it is asked to stop. Without data, it first joins or bootstraps the cluster.
    ///
    /// # Errors
    ///
    /// Fails if the node cannot start.
    pub async fn run(self: Arc<Self>) -> turmoil::Result {
        let ended = Arc::clone(&self).run_node().await;
        if ended.is_err() {
            // Sleep briefly, because `failed` is set a moment after the disk error is returned.
            sleep(Duration::from_millis(1)).await;
            if self.failed.load(Ordering::Relaxed) {
                // Wait until `World::supervise` kills this process.
                return std::future::pending().await;
            }
        }
        ended
    }

    async fn run_node(self: Arc<Self>) -> turmoil::Result {
        let (identity, bootstraps) = tokio::select! {
            known = self.identity() => known,
            () = self.stop.notified() => return Ok(()),
        };
        let (log, state, start) = self.disks().begin();
        let machine = Arc::downgrade(&self);
        let fatal = FatalHook::new(move |_| {
            if let Some(machine) = machine.upgrade() {
                machine.failed.store(true, Ordering::Relaxed);
            }
        });
        let knows = self.supported_formats();
        let settings = orbit_raft::Settings { knows: knows.clone(), start, ..self.plan.replication() };
        let parts = Parts { identity, settings, log, state, transport: transport(), clock: self.clock.clone(), fatal };
        let raft = RaftNode::<Simulated>::start(parts).await?;
        let listener = TcpListener::bind(("0.0.0.0", PEER)).await?;
        let peers = raft.peer_server();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                drop(tokio::spawn(serve_stream(Arc::clone(&peers), stream)));
            }
        });
        let address = PeerAddress(self.addresses().peer);
        let settings = Settings {
            shards: self.plan.shards,
            node_name: self.name.clone(),
            address: Some(address.clone()),
            knows,
            disk: self.disk_probe(),
            batch_rate: orbit_harness::load::migrations::BATCH_RATE,
            // With a small cache, an execution is loaded from its rows for each queued task.
            alive_max: if self.plan.seed % 2 == 1 { 15 } else { Settings::default().alive_max },
            ..Settings::default()
        };
        let engine = Engine::open_with(raft, settings, bootstraps.then_some(address), self.engine_options()).await?;
        *lock(&self.engine) = Some(engine.clone());
        let lifecycle = watch::Sender::new(Lifecycle::Started);
        let (http, grpc) = routers((*engine).clone(), &self.name, LIMITS, lifecycle.subscribe());
        let closing = CancellationToken::new();
        let served =
            [(HTTP, http), (GRPC, grpc)].map(|(port, router)| tokio::spawn(serve(port, router, closing.clone())));
        tokio::select! {
            () = self.stop.notified() => {}
            error = engine.must_stop() => {
                tracing::error!(%error, "this node ends");
                self.failed.store(true, Ordering::Relaxed);
                // Wait until `World::supervise` kills this process.
                std::future::pending::<()>().await;
            }
        }
        lifecycle.send_replace(Lifecycle::Draining);
        engine.give_leaderships_away(TRANSFER_TIME_MAX).await;
        engine.drain();
        lifecycle.send_replace(Lifecycle::Closing);
        closing.cancel();
        // Give open streams a limited time to finish.
        let _ = timeout(DRAIN_TIME_MAX, futures::future::join_all(served)).await;
        // Ignore a failed shutdown: whatever is left is dropped with the process.
        let _ = engine.shutdown().await;
        Ok(())
    }

    /// Returns the node's identity, from its disk or from joining. The flag is true if the node bootstraps the cluster.
    async fn identity(&self) -> (Identity, bool) {
        if let Some(known) = self.disks().identity {
            return (known, false);
        }
        // The wait cannot fail, because the machine owns the sender.
        let _ = self.is_spare.subscribe().wait_for(|is_spare| !is_spare).await;
        let incarnation = *self.disks().incarnation.get_or_insert_with(Uuid::new_v4);
        let bootstraps = self.bootstraps.swap(false, Ordering::Relaxed);
        let identity = if bootstraps {
            Identity { cluster: Uuid::from_u128(1), node: NodeId(1), incarnation }
        } else {
            let JoinResponse { cluster, node } = self.join_response(incarnation).await;
            Identity { cluster, node, incarnation }
        };
        self.disks().identity = Some(identity);
        (identity, bootstraps)
    }

    async fn join_response(&self, incarnation: Uuid) -> JoinResponse {
        let (transport, address) = (transport(), PeerAddress(self.addresses().peer));
        loop {
            for other in &self.others {
                let seed = PeerAddress(format!("{other}:{PEER}"));
                let asked =
                    membership::join(&transport, &seed, &self.name, &address, incarnation, self.supported_formats());
                if let Ok(Ok(join_response)) = timeout(2 * JOIN_INTERVAL, asked).await {
                    return join_response;
                }
            }
            sleep(JOIN_INTERVAL).await;
        }
    }
}

/// Serves until `closing` is cancelled, then lets open requests finish.
async fn serve(port: u16, router: Router, closing: CancellationToken) -> std::io::Result<()> {
    let listener = TcpListener::bind(("0.0.0.0", port)).await?;
    let graceful = GracefulShutdown::new();
    while let Some(accepted) = closing.run_until_cancelled(listener.accept()).await {
        let (stream, _) = accepted?;
        let (service, watcher) = (TowerToHyperService::new(router.clone()), graceful.watcher());
        tokio::spawn(async move {
            let mut builder = Builder::new(TokioExecutor::new());
            builder.http1().timer(TokioTimer::new());
            let keep_alive = Duration::from_secs(10);
            builder.http2().timer(TokioTimer::new()).keep_alive_interval(keep_alive).keep_alive_timeout(keep_alive);
            // Ignore the result, because broken connections are expected under faults.
            let _ = watcher.watch(builder.serve_connection(TokioIo::new(stream), service).into_owned()).await;
        });
    }
    drop(listener);
    graceful.shutdown().await;
    Ok(())
}
