//! How a node starts, listens and stops.
//!
//! ```text
//!   data opened ─ old addresses.json gone ─ listening ─ addresses.json ─ health ─ peers ─ engine ─ HTTP, gRPC ─ ready
//!   draining ─ no new connections ─ connections end ─ engine ends ─ peers, health end ─ data closed
//! ```
//!
//! - [`addresses`]: where it listens, and the file that says so;
//! - `listeners` and `serve`: listeners and connections;
//! - `security`, `handshake`, `challenge`, `connection`, `reload`: TLS and credentials on those connections;
//! - `bootstrap`: creating or joining a cluster;
//! - `disk`: how full the disk is;
//! - `files`: how many files and connections may be open;
//! - `health`: the port for probes;
//! - [`log`], `log_fields` and `deferred_log`: the log.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use futures::FutureExt;
use futures::future::join;
use orbit_actors::engine::{self, Engine};
use orbit_actors::error::Code;
use orbit_actors::format;
use orbit_raft::clock::SystemClock;
use orbit_raft::disk::FatalHook;
use orbit_raft::identity::{count_start, mark_stale};
use orbit_raft::network::{GrpcPeerService, GrpcTransport};
use orbit_raft::{Identity, NodeId, Parts, PeerAddress, Production, RaftNode, StillOpen, Storage};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::service::Routes;
use uuid::Uuid;

pub mod addresses;
mod bootstrap;
mod challenge;
pub(crate) mod connection;
pub(crate) mod deferred_log;
mod disk;
mod error;
pub(crate) mod files;
mod handshake;
mod health;
mod listeners;
pub mod log;
mod log_fields;
pub(crate) mod reload;
mod security;
mod serve;

pub use addresses::Addresses;
use addresses::Listeners;
use bootstrap::{Bootstrap, BootstrapOutcome};
pub use error::Error;
use listeners::RunningListeners;

pub(crate) use addresses::GRPC_PORT_HEADER;
pub(crate) use bootstrap::InitResponse;
pub(crate) use security::Security;

use crate::builtin::{self, Worker};
use crate::config::Config;
use crate::gateway::guard::Names;
use crate::gateway::{self, Lifecycle, Service, grpc, http, service};
use crate::telemetry::{Telemetry, gauges};

/// How long the engine may take to finish what it has.
const FINISH_TIME_MAX: Duration = Duration::from_secs(20);
/// How long others may take to take leaderships over.
const GIVE_AWAY_TIME_MAX: Duration = Duration::from_secs(5);
/// How often to look whether the data is still there.
const LOOK: Duration = Duration::from_secs(1);
/// The number of the node in a cluster that it makes itself.
const FIRST_NODE: NodeId = NodeId(1);

/// Who may reach a node that asks for no credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// This machine.
    Loopback,
    /// Whoever the network lets through: its owner said so.
    Anywhere,
}

/// Optional facilities that the `orbit` binary adds to a server.
#[derive(Clone, Default)]
pub(crate) struct Extensions {
    pub(crate) telemetry: Telemetry,
    pub(crate) security: Security,
    /// Size of the cache of executions, over all shards.
    pub(crate) cache_bytes: Option<usize>,
    pub(crate) init_needs_all_seeds: bool,
}

/// A node that runs.
pub struct Server {
    /// Where it listens.
    pub addresses: Addresses,
    service: Service<Production>,
    engine: Engine<Production>,
    built_in: Worker,
    standing: watch::Sender<Lifecycle>,
    /// Somebody has told the node to go away.
    drain: watch::Sender<bool>,
    serving: grpc::HealthPublisher,
    telling: JoinHandle<()>,
    open: RunningListeners,
    data_dir: PathBuf,
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StartMode {
    /// Belongs to a cluster.
    Member,
    /// Creates a cluster unless its data has one.
    Standalone,
    /// Creates a cluster for `orbit init`.
    Init,
}

impl Server {
    /// Starts a node that is a cluster by itself, made first if there is none.
    ///
    /// # Errors
    /// It does not start; nothing of what was there has been changed.
    pub async fn start_alone(config: &Config, exposure: Exposure) -> Result<Self, Error> {
        Self::start_alone_with(config, exposure, Extensions::default()).await
    }

    pub(crate) async fn start_alone_with(config: &Config, exposure: Exposure, with: Extensions) -> Result<Self, Error> {
        // A node that is alone has no others.
        addresses::check(config, &with.security, exposure, Exposure::Loopback)?;
        let new = || Identity { cluster: Uuid::now_v7(), node: FIRST_NODE, incarnation: Uuid::now_v7() };
        // A node that cannot listen leaves no new data behind. Where there is some, another node may run on it: its
        // file of addresses stays until the data is ours.
        let early = if config.data_dir.exists() { None } else { Some(Listeners::bind(config).await?) };
        let storage = Storage::open_or_create(&config.data_dir, new)?;
        let listeners = match early {
            Some(listeners) => listeners,
            None => Listeners::bind(config).await?,
        };
        listeners.announce(config)?;
        let open = RunningListeners::start(listeners, config, &with.security);
        Self::start_on(config, with, storage, open, StartMode::Standalone).await
    }

    /// Starts a node of a cluster. One without data waits until it makes a cluster or finds one to join; none if it is
    /// told to stop meanwhile.
    ///
    /// # Errors
    /// It does not start; nothing of what was there has been changed.
    pub async fn start_member(
        config: &Config,
        exposure: Exposure,
        stop: watch::Receiver<bool>,
    ) -> Result<Option<Self>, Error> {
        Self::start_member_with(config, exposure, stop, Extensions::default()).await
    }

    pub(crate) async fn start_member_with(
        config: &Config,
        exposure: Exposure,
        stop: watch::Receiver<bool>,
        with: Extensions,
    ) -> Result<Option<Self>, Error> {
        addresses::check(config, &with.security, exposure, exposure)?;
        addresses::advertised(config, config.peer_listen)?;
        match Storage::open(&config.data_dir, None) {
            Ok(storage) => {
                let listeners = Listeners::bind(config).await?;
                listeners.announce(config)?;
                let open = RunningListeners::start(listeners, config, &with.security);
                return Self::start_on(config, with, storage, open, StartMode::Member).await.map(Some);
            }
            Err(orbit_raft::identity::Error::Missing { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let listeners = Listeners::bind(config).await?;
        let address = PeerAddress(addresses::advertised(config, listeners.addresses.peer)?);
        let file = |source| Error::File { path: config.data_dir.clone(), source };
        let mut bootstrap = Bootstrap::new(config, address, with.init_needs_all_seeds).map_err(file)?;
        listeners.announce(config)?;
        let open = RunningListeners::start(listeners, config, &with.security);
        open.peer_switch.set(bootstrap.peer_router());
        open.http_switch.set(http::protect(bootstrap.http_router(), names(config), with.security.access.clone()));
        let Some(settled) = bootstrap.run(stop).await else {
            open.stop().await;
            return Ok(None);
        };
        let (identity, mode) = match settled {
            BootstrapOutcome::Created(identity) => (identity, StartMode::Init),
            BootstrapOutcome::Joined(identity) => (identity, StartMode::Member),
        };
        let storage = Storage::create(&config.data_dir, identity)?;
        let server = Self::start_on(config, with, storage, open, mode).await?;
        bootstrap.confirm_init(identity);
        Ok(Some(server))
    }

    async fn start_on(
        config: &Config,
        with: Extensions,
        storage: Storage,
        open: RunningListeners,
        mode: StartMode,
    ) -> Result<Self, Error> {
        let identity = storage.identity;
        let start = count_start(&config.data_dir)?;
        let Telemetry { counters, tracing } = with.telemetry;
        gauges::observe_storage(counters.instruments().meter(), config.data_dir.clone());
        let parts = Parts {
            identity,
            settings: orbit_raft::phase::tuned(orbit_raft::Settings {
                knows: format::knows(),
                start,
                ..Default::default()
            }),
            log: storage.log,
            state: storage.state,
            transport: GrpcTransport,
            clock: SystemClock,
            fatal: FatalHook::exit(),
        };
        let node = RaftNode::<Production>::start_instrumented(parts, counters.instruments().clone()).await?;
        let peer_service = GrpcPeerService::service(node.peer_server());
        let peer_router = Routes::new(peer_service).prepare().into_axum_router();
        // Until the engine is open, only the bootstrap routes can tell a second `init` that a cluster is being created.
        if mode != StartMode::Init {
            open.peer_switch.set(peer_router.clone());
        }
        let address = PeerAddress(addresses::advertised(config, open.addresses.peer)?);
        let create = (mode != StartMode::Member).then(|| address.clone());
        let extensions =
            engine::Extensions { tracing, cache_bytes: with.cache_bytes, data_dir: Some(config.data_dir.clone()) };
        let engine = Engine::open_with(node, settings(config, address), create, extensions).await?;
        open.peer_switch.set(peer_router);
        let built_in = Worker::start(engine.clone(), identity.incarnation, http_task(config))?;
        let (standing, heard) = watch::channel(Lifecycle::Started);
        let limits = service::Limits {
            payload_bytes_max: config.payload_bytes_max,
            request_bytes_max: config.request_bytes_max,
        };
        let drain = watch::Sender::new(false);
        let service = Service::new(service::Parts {
            engine: engine.clone(),
            limits,
            node: config.node_name.clone(),
            standing: heard,
            drain: drain.clone(),
            counters,
        });
        let names = names(config);
        let (grpc_router, serving) =
            grpc::secured_router(service.clone(), names.clone(), with.security.access.clone())?;
        let http_router = http::secured_router(service.clone(), names, with.security.access);
        open.http_switch.set(addresses::advertise_grpc_port(http_router, open.addresses.grpc.port()));
        open.grpc_switch.set(grpc_router);
        let catch_up = open.caught_up.clone().watch(engine.clone());
        let telling = tokio::spawn(join(catch_up, publish_readiness(engine.ready(), serving.clone())).map(drop));
        // Set once: this is the only place.
        let _ = open.service_cell.set(service.clone());
        let (addresses, data_dir) = (open.addresses, config.data_dir.clone());
        Ok(Self { addresses, service, engine, built_in, standing, drain, serving, telling, open, data_dir })
    }

    /// Waits for a drain request. The caller must then stop the node.
    pub async fn drain_requested(&self) {
        // Its sender lives as long as the server.
        let _ = self.drain.subscribe().wait_for(|drain| *drain).await;
    }

    /// Waits until the node can no longer take part in the cluster, or its data is gone. The caller must then stop it.
    pub async fn fatal_error(&self) -> Error {
        let error = tokio::select! {
            error = self.engine.must_stop() => error,
            error = self.data_dir_removed() => return error,
        };
        if error.code == Code::StaleData
            && let Err(cause) = mark_stale(&self.data_dir, &error.message)
        {
            tracing::error!(%cause, "failed to mark the data directory as stale; do not reuse it");
        }
        Error::Engine(error)
    }

    /// Waits until the data directory is removed. Later writes to its open files would be lost.
    async fn data_dir_removed(&self) -> Error {
        let path = self.data_dir.join("IDENTITY");
        loop {
            tokio::time::sleep(LOOK).await;
            if let Err(source) = tokio::fs::metadata(&path).await
                && source.kind() == std::io::ErrorKind::NotFound
            {
                return Error::File { path, source };
            }
        }
    }

    /// Returns once every shard may decide. Requests before wait for it.
    pub async fn ready(&self) {
        // Fails when the engine is gone, and then nobody is left to wait for it.
        let _ = self.engine.ready().wait_for(|ready| *ready).await;
    }

    /// The operations of this node, without a surface between.
    #[must_use]
    pub fn service(&self) -> &Service<Production> {
        &self.service
    }

    /// A hash of all that each shard holds here, to see whether anything has changed.
    ///
    /// # Errors
    /// The data cannot be read.
    pub fn state_hashes(&self) -> orbit_actors::error::Result<BTreeMap<u16, String>> {
        self.engine.state_hashes()
    }

    /// Rows of the index tables that are missing or too many: none, at any moment. Reads everything.
    ///
    /// # Errors
    /// The data cannot be read.
    pub fn index_faults(&self) -> orbit_actors::error::Result<Vec<String>> {
        self.engine.check()
    }

    /// Takes no new work, finishes what is under way and closes the data.
    ///
    /// # Errors
    /// The data was not closed in time; what was acknowledged is on disk all the same. End the process by
    /// [`orbit_raft::disk::end_process`].
    pub async fn stop(self) -> Result<(), StillOpen> {
        let Self { service, engine, built_in, standing, serving, telling, open, .. } = self;
        standing.send_replace(Lifecycle::Draining);
        telling.abort();
        serving.set(false).await;
        // Others lead before anything is cut off here; alone there is nobody to take over.
        engine.give_leaderships_away(GIVE_AWAY_TIME_MAX).await;
        engine.drain();
        standing.send_replace(Lifecycle::Closing);
        let RunningListeners { http, grpc, peer, health, .. } = open;
        tokio::join!(http.stop(), grpc.stop(), built_in.stop());
        let ended = tokio::time::timeout(FINISH_TIME_MAX, engine.shutdown()).await;
        tokio::join!(peer.stop(), health.stop());
        drop((service, engine));
        match ended {
            Ok(closed) => closed,
            Err(_) => Err(StillOpen),
        }
    }
}

fn settings(config: &Config, address: PeerAddress) -> engine::Settings {
    engine::Settings {
        shards: config.shards,
        shards_are_asked_for: config.shards_set,
        address: Some(address),
        heartbeat_interval: config.heartbeat_interval,
        session_timeout: config.session_timeout,
        alive_max: config.alive_max,
        in_flight_max: config.in_flight_max,
        output_bytes_max: config.payload_bytes_max,
        retention: config.retention,
        batch_rate: config.batch_rate,
        disk: disk::probe(&config.data_dir),
        disk_limits: config.disk_limits,
        node_name: config.node_name.clone(),
        ..engine::Settings::default()
    }
}

fn http_task(config: &Config) -> builtin::Settings {
    builtin::Settings {
        enabled: config.http_task_enabled.unwrap_or(false),
        allow: config.http_task_allow.clone(),
        secrets_dir: config.http_task_secrets_dir.clone(),
        payload_bytes_max: config.payload_bytes_max,
    }
}

/// The configured names, and the addresses listened on where they are certain ones.
fn names(config: &Config) -> gateway::guard::Names {
    let certain = [config.http_listen, config.grpc_listen].into_iter().map(|address| address.ip());
    let certain = certain.filter(|address| !address.is_unspecified()).map(|address| address.to_string());
    Names::new(config.http_names.iter().cloned().chain(certain).collect())
}

/// Publishes readiness to the gRPC health service.
async fn publish_readiness(mut ready: watch::Receiver<bool>, serving: grpc::HealthPublisher) {
    loop {
        let now = *ready.borrow_and_update();
        serving.set(now).await;
        if ready.changed().await.is_err() {
            return;
        }
    }
}
