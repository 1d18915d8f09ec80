//! Start-up of the engine: its groups, actors and background tasks.

use std::path::PathBuf;
use std::sync::{Arc, RwLock};
use std::time::Duration;

use futures::future::BoxFuture;
use orbit_raft::PeerAddress;
use orbit_raft::internal::{ArchivePin, NodeHandle};
use tokio::sync::{Mutex, watch};

use super::batch_rerun::BatchReruns;
use super::erasure::Eraser;
use super::peer_server::PeerServer;
use super::replica_manager::{ReplicaManager, ReplicaParts};
use super::{EngineCore, Inner, Running};
use crate::background;
use crate::backup::coordinator;
use crate::backup::service::Backups;
use crate::backup::store::BackupSettings;
use crate::budget::Budgets;
use crate::cluster::availability::Availability;
use crate::cluster::{Cluster, PlacementOptions, bootstrap, health_monitor};
use crate::consistency::{self, Checker, Replicas};
use crate::context::{ClusterPause, CrashJournal, ProgressOptions, RetentionOptions, Services};
use crate::definitions::Definitions;
use crate::disk::DiskLevel;
use crate::dispatch::{Dispatcher, DispatcherSettings};
use crate::error::Result;
use crate::format::Formats;
use crate::health::ClusterHealth;
use crate::peer::PeerClient;
use crate::queries;
use crate::routing::deletion_audit::DeletionAudit;
use crate::routing::{self, Router};
use crate::settings::Settings;
use crate::storage::backup;
use crate::task::spawn_boxed;
use crate::telemetry::{Telemetry, Tracing};
use crate::worker_directory::WorkerDirectory;

/// Maximum ready tasks in memory, per queue and shard.
const WINDOW_MAX: usize = 1_000;
const READY_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Options that the `orbit` binary adds to the settings.
#[derive(Debug, Default)]
pub struct EngineOptions {
    /// Exports execution traces.
    pub tracing: Option<Tracing>,
    /// Size of the execution cache for all shards together. If set, it overrides [`Settings::alive_bytes_max`].
    pub cache_bytes: Option<usize>,
    /// The directory of the crash journal and of the time of the last erasure.
    pub data_dir: Option<PathBuf>,
    /// Backup targets and schedules.
    pub backup: BackupSettings,
    /// This node's zone, and how replicas are placed.
    pub placement: PlacementOptions,
    /// The limits of the stall detector.
    pub progress: ProgressOptions,
    /// Time between automatic erasures.
    pub erase_interval: Option<Duration>,
    /// The retention of open items and of the change feed.
    pub retention: RetentionOptions,
    /// Records the executions that batches and deletions with children remove.
    pub audit: Option<Arc<dyn DeletionAudit>>,
}

impl EngineCore {
    /// Opens the metadata group and the shards. If there is no cluster, `create` bootstraps a single-node cluster with
    /// that peer address.
    ///
    /// The future is boxed, because an `async fn` is compiled in every crate that awaits it, with all that it spawns.
    pub fn open(
        node: NodeHandle,
        settings: Settings,
        create: Option<PeerAddress>,
        options: EngineOptions,
    ) -> BoxFuture<'static, Result<Self>> {
        Box::pin(Self::start_up(node, settings, create, options))
    }

    async fn start_up(
        node: NodeHandle,
        settings: Settings,
        create: Option<PeerAddress>,
        options: EngineOptions,
    ) -> Result<Self> {
        let EngineOptions { tracing, cache_bytes, data_dir, backup, placement, erase_interval, audit, .. } = options;
        let shard_options = (options.progress, options.retention);
        let telemetry = Arc::new(Telemetry::new(node.instruments().clone(), tracing));
        let (identity, stale, pool) = (*node.identity(), node.stale(), node.blocking_pool());
        let health = ClusterHealth::new(identity.node, settings.disk_limits);
        // Measure the disk usage before accepting requests or leadership.
        health_monitor::measure_disk(pool, &settings.disk, &health).await;
        node.set_archive_pin(archive_pin(health.clone()));
        let peers = PeerClient::new(node.caller(), settings.leader_timeout, health);
        let (clocks, formats) = (node.peer_clocks(), Formats::new());
        let groups = bootstrap::open(&node, &settings, &placement, &formats, create).await?;
        let journal = data_dir.as_deref().map(CrashJournal::open).unwrap_or_default();
        let (router, workers, services) =
            build_router(peers, groups, Arc::clone(&telemetry), journal, shard_options, &formats, &settings)?;
        if let Some(audit) = audit {
            router.deletion_audit.get_or_init(|| audit);
        }
        let backups = Backups::new(&router, backup, formats.clone(), settings.dice, identity.cluster);
        let cluster =
            Cluster::new(Arc::clone(&router), workers.clone(), settings.clone(), placement, identity, formats);
        let random = settings.dice;
        let parts = ReplicaParts {
            node,
            router: Arc::clone(&router),
            cluster: Arc::clone(&cluster),
            services,
            settings,
            cache_bytes,
        };
        let manager = ReplicaManager::open(parts).await?;

        let ready = watch::Sender::new(false);
        let availability = cluster.availability.subscribe();
        super::telemetry::observe(telemetry.instruments.meter(), &router, availability.clone());
        super::telemetry::observe_placement(telemetry.instruments.meter(), &cluster);
        super::backups::observe(telemetry.instruments.meter(), &backups);
        let mut tasks = vec![
            spawn_boxed(router.dispatcher.clone().run_timers()),
            spawn_boxed(become_ready(Arc::clone(&router), availability, ready.clone())),
            spawn_boxed(coordinator::run(Arc::clone(&backups))),
        ];
        tasks.extend(background::spawn_for_metadata(&router));
        tasks.extend(workers.spawn());
        tasks.extend(cluster.spawn(clocks));

        let (checker, incompatible) = (Checker::new(&router, random), cluster.incompatible.clone());
        Ok(Self(Arc::new_cyclic(|engine| {
            manager.node().set_call_handler(Arc::new(PeerServer(engine.clone())));
            router.reruns.get_or_init(|| Box::new(BatchReruns(engine.clone())));
            let (replica_manager, meta) = (Arc::new(Mutex::new(Some(manager))), router.definitions.meta().clone());
            tasks.push(spawn_boxed(ReplicaManager::run(Arc::clone(&replica_manager), meta)));
            let (eraser, erasures) = Eraser::new(router.clone(), replica_manager.clone(), data_dir, erase_interval);
            tasks.push(spawn_boxed(erasures));
            let running = Running { router, workers, cluster, backups, eraser, replicas: Replicas::default(), tasks };
            let running = RwLock::new(Some(Arc::new(running)));
            Inner { replica_manager, running, random, checker, identity, pool, ready, incompatible, stale }
        })))
    }
}

/// Builds the callback that keeps log entries from being purged until they are archived. It stops protecting them when
/// the disk is full, so that an unavailable backup target never blocks writes.
fn archive_pin(health: ClusterHealth) -> ArchivePin {
    Arc::new(move |reader| backup::pin(reader).ok().flatten().filter(|_| health.own().disk < DiskLevel::Full))
}

fn build_router(
    peers: PeerClient,
    groups: bootstrap::Groups,
    telemetry: Arc<Telemetry>,
    journal: CrashJournal,
    (progress, retention): (ProgressOptions, RetentionOptions),
    formats: &Formats,
    settings: &Settings,
) -> Result<(Arc<Router>, Arc<WorkerDirectory>, Services)> {
    let pause = ClusterPause::new(groups.meta.read(backup::restore)?.value);
    if pause.is_paused() {
        tracing::warn!("the cluster was restored and is paused; check it, then run `orbit cluster resume`");
    }
    let dispatcher = Dispatcher::new(DispatcherSettings {
        heartbeat_interval: settings.heartbeat_interval,
        session_timeout: settings.session_timeout,
        receipt_timeout: settings.receipt_timeout,
        window_max: WINDOW_MAX,
    });
    let workers = WorkerDirectory::new(peers.clone(), dispatcher.clone(), groups.meta.clone());
    let services = Services {
        dispatcher,
        budgets: Arc::new(Budgets::new(groups.meta.blocking_pool())),
        definitions: Definitions::new(groups.meta, peers.clone()),
        remote_sessions: Arc::clone(&workers) as _,
        telemetry,
        health: peers.health.clone(),
        formats: formats.clone(),
        journal: Arc::new(journal),
        pause,
        counters: Arc::default(),
        progress,
        retention,
    };
    let mut reads = routing::read_registry();
    queries::register(&mut reads);
    consistency::register(&mut reads);
    let router = Router::new(peers, &services, reads, groups.shard_count, settings);
    workers.attach(Arc::downgrade(&router));
    Ok((router, workers, services))
}

/// Sets `ready` once every shard either has a leader or has long been without a quorum.
async fn become_ready(router: Arc<Router>, availability: watch::Receiver<Availability>, ready: watch::Sender<bool>) {
    for shard in 0..router.shard_count() {
        let is_stalled = || availability.borrow().stalled.iter().any(|group| group.get() == shard + 1);
        while router.shard_at(shard).leader().is_none() && !is_stalled() {
            tokio::time::sleep(READY_POLL_INTERVAL).await;
        }
    }
    ready.send_replace(true);
}
