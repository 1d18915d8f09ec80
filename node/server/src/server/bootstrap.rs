//! Bootstrap of a node without data: it creates or restores a cluster, or joins one through a seed.
//!
//! ```text
//!   no data ──┬── init: no seed belongs to a cluster, none is about to make one ──▶ node 1 of a new cluster
//!             ├── restore: under the same conditions ─────────────────────────────▶ node 1 of a paused cluster
//!             └── a seed belongs to a cluster ──▶ it gives this node an id ────────▶ learns, then votes
//! ```
//!
//! Until the node belongs to a cluster, peers can ask only for its status. Clients can send only init, restore and join
//! requests.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use futures::FutureExt;
use orbit_actors::engine::membership::{self, JoinResponse, SeedStatus};
use orbit_actors::error::{Code, Error};
use orbit_actors::format;
use orbit_actors::internal::BackupSettings;
use orbit_raft::internal::GrpcConnector;
use orbit_raft::network::GrpcBootstrapService;
use orbit_raft::{Identity, NodeId, PeerAddress};
use serde_json::json;
use tokio::sync::{mpsc, watch};
use tonic::service::Routes;
use uuid::Uuid;

use super::restore::Restorer;
use crate::access::host_check::Names;
use crate::access::{AccessControl, Gateway};
use crate::api::resources::bootstrap::{self, Command, EmptyNode, InitReply, RestoreRequest};
use crate::config::NodeConfig;
use crate::health::Lifecycle;

/// Maximum size of a request during bootstrap. The largest valid request holds only a list of seeds.
const REQUEST_BYTES_MAX: usize = 64 << 10;
/// Interval between attempts to join.
const SEED_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a seed status request.
const SEED_TIMEOUT: Duration = Duration::from_secs(2);
/// The file that stores the node's incarnation id before its first join request, so that a restarted node retries with
/// the same id.
const FILE: &str = "joining.json";

/// Result of the bootstrap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BootstrapOutcome {
    /// The node is the first of a new cluster.
    Created(Identity),
    /// The node joined an existing cluster.
    Joined(Identity),
    /// The node has restored a backup, and is the first node of a new cluster.
    Restored(Identity),
}

/// A node without data.
pub(super) struct Bootstrap {
    name: String,
    address: PeerAddress,
    seeds: Vec<String>,
    needs_all_seeds: bool,
    incarnation: Uuid,
    /// True while this node creates a cluster.
    is_creating: Arc<AtomicBool>,
    connector: GrpcConnector,
    lifecycle: watch::Sender<Lifecycle>,
    sender: mpsc::Sender<Command>,
    restorer: Restorer,
    commands: mpsc::Receiver<Command>,
    /// Last error logged per seed, to suppress repeats.
    last_errors: BTreeMap<String, String>,
    /// The pending `init` request, and the seeds that were unreachable at that time.
    pending_init: Option<(InitReply, Vec<String>)>,
}

impl Bootstrap {
    pub(super) fn new(
        config: &NodeConfig,
        address: PeerAddress,
        connector: GrpcConnector,
        backup: BackupSettings,
    ) -> Result<Self, std::io::Error> {
        let (sender, commands) = mpsc::channel(8);
        let seeds = config.seeds.iter().filter(|seed| **seed != address.0).cloned().collect();
        let incarnation = incarnation(&config.data_dir)?;
        let is_creating = Arc::default();
        let name = config.node_name.clone();
        Ok(Self {
            name,
            address,
            seeds,
            needs_all_seeds: config.init_needs_all_seeds,
            connector,
            lifecycle: watch::Sender::new(Lifecycle::Starting),
            incarnation,
            is_creating,
            sender,
            restorer: Restorer::new(config, backup)?,
            commands,
            last_errors: BTreeMap::new(),
            pending_init: None,
        })
    }

    /// Routes of the peer port.
    pub(super) fn peer_router(&self) -> Router {
        let (name, creating) = (self.name.clone(), Arc::clone(&self.is_creating));
        let answer =
            move |question| membership::respond_before_joining(question, &name, creating.load(Ordering::SeqCst));
        Routes::new(GrpcBootstrapService::service(answer)).prepare().into_axum_router()
    }

    /// Builds the routers of the HTTP and gRPC ports. If the node has no credentials configured, they accept any host
    /// name and write no audit records.
    pub(super) fn api_routers(&self, names: Names, control: &Arc<AccessControl>) -> (Router, Router) {
        let is_secured = control.authenticator.is_some();
        let gateway = Gateway {
            names: is_secured.then_some(names),
            control: if is_secured { Arc::clone(control) } else { Arc::default() },
            // Use counters that are not exported, so that refusals while waiting for a cluster raise no alerts.
            counters: Arc::default(),
            lifecycle: self.lifecycle.subscribe(),
            request_bytes_max: REQUEST_BYTES_MAX,
            fallback: Some(bootstrap::no_cluster),
        };
        let (backup, restore) = (self.restorer.settings.clone(), self.restorer.progress.subscribe());
        let node = EmptyNode { commands: self.sender.clone(), backup, restore };
        bootstrap::without_data().into_routers(gateway, move |_| node.clone())
    }

    /// Waits until the node creates or joins a cluster. Returns `None` on `stop`.
    pub(super) async fn run(&mut self, mut stop: watch::Receiver<bool>) -> Option<BootstrapOutcome> {
        tracing::info!(
            name = self.name, address = %self.address, seeds = ?self.seeds,
            "no data yet: waiting for `orbit init`, or to join a cluster through a seed"
        );
        loop {
            if let Some(response) = self.try_join().await {
                let JoinResponse { cluster, node } = response;
                tracing::info!(%cluster, %node, "this node joined a cluster");
                return Some(BootstrapOutcome::Joined(Identity { cluster, node, incarnation: self.incarnation }));
            }
            let command = tokio::select! {
                command = self.commands.recv() => command?,
                () = tokio::time::sleep(SEED_POLL_INTERVAL) => continue,
                _ = stop.wait_for(|stop| *stop) => return None,
            };
            match command {
                Command::Join(seeds) => self.seeds = seeds,
                Command::Restore(request) => tokio::select! {
                    restored = self.restore(*request) => match restored {
                        Some(identity) => return Some(BootstrapOutcome::Restored(identity)),
                        None => self.is_creating.store(false, Ordering::SeqCst),
                    },
                    _ = stop.wait_for(|stop| *stop).map(drop) => return None,
                },
                Command::Init(reply) => match self.may_init().await {
                    Ok(silent) => {
                        let cluster = Uuid::now_v7();
                        tracing::info!(%cluster, "creating a cluster");
                        self.pending_init = Some((reply, silent));
                        let identity = Identity { cluster, node: NodeId(1), incarnation: self.incarnation };
                        return Some(BootstrapOutcome::Created(identity));
                    }
                    Err(error) => {
                        self.is_creating.store(false, Ordering::SeqCst);
                        // Ignore a send error: the caller may have disconnected.
                        let _ = reply.send(Err(error.into()));
                    }
                },
            }
        }
    }

    /// Runs a restore, and refuses other requests meanwhile. Returns `None` if it is refused or fails.
    async fn restore(&mut self, RestoreRequest { target, selection, reply }: RestoreRequest) -> Option<Identity> {
        let begun = self.may_init().await.map_err(Into::into).and_then(|_| self.restorer.begin(&selection));
        let is_refused = begun.is_err();
        // Ignore a send error: the caller may have disconnected.
        let _ = reply.send(begun);
        if is_refused {
            return None;
        }
        let identity = Identity { cluster: Uuid::now_v7(), node: NodeId(1), incarnation: self.incarnation };
        let mut restore = std::pin::pin!(self.restorer.run(&target, &selection, identity, &self.address));
        loop {
            tokio::select! {
                is_restored = &mut restore => return is_restored.then_some(identity),
                command = self.commands.recv() => match command? {
                    Command::Init(reply) => drop(reply.send(Err(bootstrap::restoring()))),
                    Command::Restore(request) => drop(request.reply.send(Err(bootstrap::restoring()))),
                    Command::Join(_) => {}
                },
            }
        }
    }

    /// Replies to the pending `init` request once the cluster is running.
    pub(super) fn confirm_init(self, identity: Identity) {
        if let Some((reply, silent_seeds)) = self.pending_init {
            let _ = reply.send(Ok((identity, silent_seeds)));
        }
    }

    async fn seed_status(&self, seed: &str) -> Result<SeedStatus, Error> {
        let creating = self.is_creating.load(Ordering::SeqCst);
        let seed = PeerAddress(seed.to_owned());
        let request = membership::seed_status(&self.connector, &seed, creating);
        let late = |_| Error::new(Code::NoLeader, format!("{seed} did not respond: timed out"));
        tokio::time::timeout(SEED_TIMEOUT, request).await.map_err(late)?
    }

    async fn try_join(&mut self) -> Option<JoinResponse> {
        for seed in self.seeds.clone() {
            match self.seed_status(&seed).await {
                Ok(SeedStatus { cluster: Some(_), .. }) => {}
                Ok(_) => {
                    self.last_errors.remove(&seed);
                    continue;
                }
                Err(error) => {
                    self.warn_once(&seed, &error, "a seed is unreachable; retrying every second");
                    continue;
                }
            }
            let at = PeerAddress(seed.clone());
            let (transport, knows) = (&self.connector, format::knows());
            match membership::join(transport, &at, &self.name, &self.address, self.incarnation, knows).await {
                Ok(response) => return Some(response),
                Err(error) => self.warn_once(&seed, &error, "the join request was refused; retrying every second"),
            }
        }
        None
    }

    fn warn_once(&mut self, seed: &str, error: &Error, what: &str) {
        let text = error.to_string();
        if self.last_errors.get(seed) != Some(&text) {
            tracing::warn!(seed, %error, "{what}");
            self.last_errors.insert(seed.to_owned(), text);
        }
    }

    /// Checks that this node may create a cluster. Fails if a seed already belongs to a cluster or is creating one.
    /// Returns the seeds that were unreachable.
    async fn may_init(&self) -> Result<Vec<String>, Error> {
        let mut silent = Vec::new();
        self.is_creating.store(true, Ordering::SeqCst);
        let request = self.seeds.iter().map(|seed| async move { (seed, self.seed_status(seed).await) });
        for (seed, status) in futures::future::join_all(request).await {
            let refused = |what: String| Err(Error::new(Code::ClusterExists, what));
            match status {
                Ok(SeedStatus { cluster: Some(cluster), .. }) => {
                    return refused(format!(
                        "{seed} belongs to cluster {cluster}; this node will join it automatically"
                    ));
                }
                Ok(SeedStatus { makes_a_cluster: true, .. }) => {
                    return refused(format!("{seed} is also creating a cluster; run `orbit init` on one node only"));
                }
                Ok(_) => {}
                Err(error) if self.needs_all_seeds => {
                    let message = format!("{seed} is unreachable and may belong to a cluster: {}", error.message);
                    return Err(Error::new(Code::NoLeader, message));
                }
                Err(error) => {
                    tracing::warn!(seed, %error, "a seed is unreachable; if it has a cluster, this one is separate");
                    silent.push(seed.clone());
                }
            }
        }
        Ok(silent)
    }
}

/// Loads or creates the incarnation used in join requests.
fn incarnation(data_dir: &Path) -> Result<Uuid, std::io::Error> {
    let file = data_dir.join(FILE);
    if let Ok(text) = std::fs::read(&file)
        && let Ok(known) = serde_json::from_slice(&text)
    {
        return Ok(known);
    }
    let incarnation = Uuid::now_v7();
    orbit_raft::internal::create_data_dir(data_dir)?;
    let new = file.with_extension("json.new");
    std::fs::write(&new, json!(incarnation).to_string())?;
    std::fs::File::open(&new)?.sync_all()?;
    std::fs::rename(&new, &file)?;
    Ok(incarnation)
}
