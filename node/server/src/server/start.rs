//! Start-up of a node: its data, listeners, Raft node, engine and API.

use futures::FutureExt;
use futures::future::BoxFuture;
use futures::future::join;
use orbit_actors::engine::{self, EngineCore};
use orbit_actors::format;
use orbit_actors::internal::spawn_boxed;
use orbit_actors::internal::{BackupSettings, EngineOptions, PlacementOptions, ProgressOptions, RetentionOptions};
use orbit_raft::clock::SystemClock;
use orbit_raft::disk::FatalHook;
use orbit_raft::identity::count_start;
use orbit_raft::internal::{NodeOptions, StorageOptions, start_production};
use orbit_raft::network::GrpcTransport;
use orbit_raft::{Identity, NodeId, Parts, PeerAddress, Storage};
use tokio::sync::watch;
use uuid::Uuid;

use super::addresses::{self, Listeners};
use super::bootstrap::{Bootstrap, BootstrapOutcome};
use super::listeners::RunningListeners;
use super::security::Security;
use super::{Error, Exposure, Server, disk};
use crate::access::host_check::Names;
use crate::api::hooks;
use crate::api::service::{Limits, Node, Service};
use crate::builtin::{self, Worker};
use crate::config::NodeConfig;
use crate::grpc::health::HealthPublisher;
use crate::health::Lifecycle;
use crate::http::ui;
use crate::telemetry::{Telemetry, gauges};

/// Everything that a node needs to start.
pub(super) struct Startup<'a> {
    pub(super) config: &'a NodeConfig,
    pub(super) exposure: Exposure,
    pub(super) telemetry: Telemetry,
    pub(super) security: Security,
    pub(super) backup: BackupSettings,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum StartMode {
    /// Belongs to a cluster.
    Member,
    /// Creates a cluster, unless the node's data already belongs to one.
    Standalone,
    /// Creates a cluster for `orbit init`.
    Init,
    /// Starts the only node of a cluster that it has just restored.
    Restore,
}

impl<'a> Startup<'a> {
    /// Prepares the start-up of a node inside another program. Such a node has no credentials, TLS, OTLP export or
    /// backups.
    pub(super) fn embedded(config: &'a NodeConfig, exposure: Exposure) -> Self {
        Self {
            config,
            exposure,
            telemetry: Telemetry::default(),
            security: Security::default(),
            backup: BackupSettings::default(),
        }
    }

    /// See [`Server::start_alone`]. The future is boxed, so that a crate that embeds a node does not compile it again.
    pub(super) fn standalone(self) -> BoxFuture<'a, Result<Server, Error>> {
        Box::pin(self.start_standalone())
    }

    /// See [`Server::start_member`]. The future is boxed for the same reason.
    pub(super) fn member(self, stop: watch::Receiver<bool>) -> BoxFuture<'a, Result<Option<Server>, Error>> {
        Box::pin(self.start_member(stop))
    }

    async fn start_standalone(self) -> Result<Server, Error> {
        let config = self.config;
        // Restrict the peer port to loopback, because no other node needs it.
        addresses::check(config, &self.security, self.exposure, Exposure::Loopback)?;
        let new = || Identity { cluster: Uuid::now_v7(), node: NodeId(1), incarnation: Uuid::now_v7() };
        // If there is no data, bind first, so that a failure to bind leaves no new data directory. Otherwise open the
        // data first: binding removes the address file, which may belong to a node that is still running.
        let early = if config.data_dir.exists() { None } else { Some(Listeners::bind(config).await?) };
        let storage = self.storage().open_or_create(&config.data_dir, new)?;
        let listeners = match early {
            Some(listeners) => listeners,
            None => Listeners::bind(config).await?,
        };
        let listeners = self.listen(listeners)?;
        self.start(storage, listeners, StartMode::Standalone).await
    }

    async fn start_member(self, stop: watch::Receiver<bool>) -> Result<Option<Server>, Error> {
        let config = self.config;
        addresses::check(config, &self.security, self.exposure, self.exposure)?;
        addresses::advertised(config, config.peer_listen)?;
        match self.storage().open(&config.data_dir, None) {
            Ok(storage) => {
                let listeners = self.listen(Listeners::bind(config).await?)?;
                return self.start(storage, listeners, StartMode::Member).await.map(Some);
            }
            Err(orbit_raft::identity::Error::Missing { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let listeners = Listeners::bind(config).await?;
        let address = PeerAddress(addresses::advertised(config, listeners.addresses.peer)?);
        let file = |source| Error::File { path: config.data_dir.clone(), source };
        let mut bootstrap =
            Bootstrap::new(config, address, self.security.connector.clone(), self.backup.clone()).map_err(file)?;
        let listeners = self.listen(listeners)?;
        let (http, grpc) = bootstrap.api_routers(Names::new(config.http_names.clone()), &self.security.access);
        listeners.peer_switch.set(bootstrap.peer_router());
        listeners.http_switch.set(ui::mount(http, config, self.security.token_relay.clone()));
        listeners.grpc_switch.set(grpc);
        let (identity, mode) = match bootstrap.run(stop).await {
            Some(BootstrapOutcome::Created(identity)) => (identity, StartMode::Init),
            Some(BootstrapOutcome::Joined(identity)) => (identity, StartMode::Member),
            Some(BootstrapOutcome::Restored(identity)) => (identity, StartMode::Restore),
            None => {
                listeners.stop().await;
                return Ok(None);
            }
        };
        let storage = match mode {
            StartMode::Restore => self.storage().open(&config.data_dir, None)?,
            _ => self.storage().create(&config.data_dir, identity)?,
        };
        let server = self.start(storage, listeners, mode).await?;
        bootstrap.confirm_init(identity);
        Ok(Some(server))
    }

    fn storage(&self) -> StorageOptions {
        StorageOptions { state_cache_bytes: self.config.cache_bytes }
    }

    fn listen(&self, listeners: Listeners) -> Result<RunningListeners, Error> {
        listeners.write_addresses(self.config)?;
        Ok(RunningListeners::start(listeners, self.config, &self.security))
    }

    /// Starts the engine and the built-in worker, and then serves the API.
    async fn start(self, storage: Storage, listeners: RunningListeners, mode: StartMode) -> Result<Server, Error> {
        let (config, incarnation) = (self.config, storage.identity.incarnation);
        let engine = self.open_engine(storage, &listeners, mode).await?;
        let built_in = Worker::start(engine.clone(), incarnation, http_task(config))?;
        let lifecycle = watch::Sender::new(Lifecycle::Started);
        let service = Service::of(Node {
            engine: engine.clone(),
            limits: Limits { payload_bytes_max: config.payload_bytes_max, request_bytes_max: config.request_bytes_max },
            name: config.node_name.clone(),
            lifecycle: lifecycle.subscribe(),
            drain: watch::Sender::new(false),
            counters: self.telemetry.counters,
            grpc_health: HealthPublisher::new(),
            webhook_base_url: config.webhook_base_url(listeners.webhooks_address),
            data_dir: Some(config.data_dir.clone()),
            retention: config.retention,
        });
        listeners.webhooks_switch.set(hooks::listener_router(&service, self.security.access.clone()));
        let (http, grpc) = service.routers(Names::new(config.http_names.clone()), self.security.access);
        let http = hooks::mount(ui::mount(http, config, self.security.token_relay.clone()), &service);
        // gRPC comes first, because clients use it as soon as `/v1/health` names its port.
        listeners.grpc_switch.set(grpc);
        listeners.http_switch.set(addresses::advertise_grpc_port(http, listeners.addresses.grpc.port()));
        let publish = publish_readiness(engine.ready(), service.node().grpc_health.clone());
        let readiness = spawn_boxed(join(listeners.caught_up.clone().watch(engine), publish).map(drop));
        // This cannot fail, because nothing else sets the cell.
        let _ = listeners.service_cell.set(service.clone());
        let (addresses, data_dir) = (listeners.addresses, config.data_dir.clone());
        let service = super::Service::of(service);
        Ok(Server { addresses, service, built_in, lifecycle, readiness, listeners, data_dir })
    }

    /// Starts the Raft node, serves the peer port, and opens the shards.
    async fn open_engine(
        &self,
        storage: Storage,
        listeners: &RunningListeners,
        mode: StartMode,
    ) -> Result<EngineCore, Error> {
        let (config, instruments) = (self.config, self.telemetry.counters.instruments().clone());
        let start = count_start(&config.data_dir)?;
        gauges::observe_storage(instruments.meter(), config.data_dir.clone());
        let parts = Parts {
            identity: storage.identity,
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
        let options = NodeOptions { instruments, connector: Some(self.security.connector.clone()) };
        let (node, peer_routes) = start_production(parts, options).await?;
        let peer_router = peer_routes.prepare().into_axum_router();
        // During `init` or a restore, keep serving the bootstrap routes until the engine is open. Only those routes can
        // tell a concurrent `init` on another node that a cluster is being created.
        if !matches!(mode, StartMode::Init | StartMode::Restore) {
            listeners.peer_switch.set(peer_router.clone());
        }
        let address = PeerAddress(addresses::advertised(config, listeners.addresses.peer)?);
        let create = matches!(mode, StartMode::Standalone | StartMode::Init).then(|| address.clone());
        let (tracing, data_dir) = (self.telemetry.tracing.clone(), Some(config.data_dir.clone()));
        let placement = PlacementOptions {
            zone: config.zone.clone(),
            replicas: config.replicas,
            replace_after: config.replace_after,
        };
        let options = EngineOptions {
            tracing,
            cache_bytes: config.cache_bytes,
            data_dir,
            backup: self.backup.clone(),
            audit: Some(self.security.access.audit.clone()),
            erase_interval: config.erase_interval,
            retention: RetentionOptions {
                waits_for_open_items: config.retain_open_items,
                changes: config.changes_retention,
            },
            placement,
            progress: ProgressOptions { stall_timeout: config.stall_timeout, ..ProgressOptions::default() },
        };
        let engine = EngineCore::open(node, engine_settings(config, address), create, options).await?;
        listeners.peer_switch.set(peer_router);
        Ok(engine)
    }
}

fn engine_settings(config: &NodeConfig, address: PeerAddress) -> engine::Settings {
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

fn http_task(config: &NodeConfig) -> builtin::Settings {
    builtin::Settings {
        enabled: config.http_task_enabled.unwrap_or(false),
        allow: config.http_task_allow.clone(),
        secrets_dir: config.http_task_secrets_dir.clone(),
        payload_bytes_max: config.payload_bytes_max,
    }
}

/// Publishes readiness to the gRPC health service.
async fn publish_readiness(mut ready: watch::Receiver<bool>, health: HealthPublisher) {
    loop {
        let now = *ready.borrow_and_update();
        health.set(now).await;
        if ready.changed().await.is_err() {
            return;
        }
    }
}
