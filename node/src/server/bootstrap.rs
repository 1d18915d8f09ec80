//! Bootstrap of a node without data: it creates a cluster on `orbit init`, or joins one through a seed.
//!
//! ```text
//!   no data ──┬── init: no seed belongs to a cluster, none is about to make one ──▶ node 1 of a new cluster
//!             └── a seed belongs to a cluster ──▶ it gives this node a number ─────▶ learns, then votes
//! ```
//!
//! Until then it serves only its status to peers, and `init` and `join` over HTTP.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use orbit_actors::engine::membership::{self, JoinResponse, SeedStatus};
use orbit_actors::error::{Code, Error};
use orbit_actors::format;
use orbit_raft::network::{GrpcBootstrapService, GrpcTransport};
use orbit_raft::{Identity, NodeId, PeerAddress};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::sync::{mpsc, oneshot, watch};
use tonic::service::Routes;
use uuid::Uuid;

use crate::config::Config;
use crate::gateway::http::error_response;

/// Interval between attempts to join.
const SEED_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout of a seed status request.
const SEED_TIMEOUT: Duration = Duration::from_secs(2);
/// Stores the incarnation before the first join request, so that a restarted node retries with the same one.
const FILE: &str = "joining.json";

/// Reply channel of an `init` request.
type InitReply = oneshot::Sender<Result<InitResponse, Error>>;

/// An operator's request.
enum Command {
    /// Create a cluster.
    Init(InitReply),
    /// Join through these seeds.
    Join(Vec<String>),
}

/// Result of the bootstrap.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BootstrapOutcome {
    /// The node is the first of a new cluster.
    Created(Identity),
    /// The node joined an existing cluster.
    Joined(Identity),
}

/// A node without data.
pub(super) struct Bootstrap {
    name: String,
    address: PeerAddress,
    seeds: Vec<String>,
    needs_all_seeds: bool,
    incarnation: Uuid,
    makes_a_cluster: Arc<AtomicBool>,
    sender: mpsc::Sender<Command>,
    commands: mpsc::Receiver<Command>,
    /// Last error logged per seed, to suppress repeats.
    last_errors: BTreeMap<String, String>,
    /// The pending `init` request, and the seeds that were unreachable at that time.
    asked: Option<(InitReply, Vec<String>)>,
}

impl Bootstrap {
    pub(super) fn new(config: &Config, address: PeerAddress, needs_all_seeds: bool) -> Result<Self, std::io::Error> {
        let (sender, commands) = mpsc::channel(8);
        let seeds = config.seeds.iter().filter(|seed| **seed != address.0).cloned().collect();
        let incarnation = incarnation(&config.data_dir)?;
        let makes_a_cluster = Arc::default();
        let name = config.node_name.clone();
        Ok(Self {
            name,
            address,
            seeds,
            needs_all_seeds,
            incarnation,
            makes_a_cluster,
            sender,
            commands,
            last_errors: BTreeMap::new(),
            asked: None,
        })
    }

    /// Routes of the peer port.
    pub(super) fn peer_router(&self) -> Router {
        let (name, makes) = (self.name.clone(), Arc::clone(&self.makes_a_cluster));
        let answer = move |question| membership::respond_before_joining(question, &name, makes.load(Ordering::SeqCst));
        Routes::new(GrpcBootstrapService::service(answer)).prepare().into_axum_router()
    }

    /// Routes of the HTTP port.
    pub(super) fn http_router(&self) -> Router {
        Router::new()
            .route("/v1/cluster/init", post(init))
            .route("/v1/cluster/join", post(join))
            .fallback(|| async { error_response(&no_cluster_error()) })
            .with_state(self.sender.clone())
    }

    /// Waits until the node creates or joins a cluster. Returns `None` on `stop`.
    pub(super) async fn run(&mut self, mut stop: watch::Receiver<bool>) -> Option<BootstrapOutcome> {
        tracing::info!(
            name = self.name, address = %self.address, seeds = ?self.seeds,
            "no data yet: waiting for `orbit init`, or to join a cluster through a seed"
        );
        loop {
            if let Some(invitation) = self.try_join().await {
                let JoinResponse { cluster, node } = invitation;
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
                Command::Init(reply) => match self.may_init().await {
                    Ok(silent) => {
                        let cluster = Uuid::now_v7();
                        tracing::info!(%cluster, "creating a cluster");
                        self.asked = Some((reply, silent));
                        let identity = Identity { cluster, node: NodeId(1), incarnation: self.incarnation };
                        return Some(BootstrapOutcome::Created(identity));
                    }
                    Err(error) => {
                        self.makes_a_cluster.store(false, Ordering::SeqCst);
                        // The caller may have disconnected.
                        let _ = reply.send(Err(error));
                    }
                },
            }
        }
    }

    /// Replies to the pending `init` request once the cluster is running.
    pub(super) fn confirm_init(self, identity: Identity) {
        if let Some((asked, silent_seeds)) = self.asked {
            let _ = asked.send(Ok(InitResponse { silent_seeds, ..InitResponse::from(&identity) }));
        }
    }

    async fn seed_status(&self, seed: &str) -> Result<SeedStatus, Error> {
        let makes = self.makes_a_cluster.load(Ordering::SeqCst);
        let (transport, seed) = (GrpcTransport, PeerAddress(seed.to_owned()));
        let asked = membership::seed_status(&transport, &seed, makes);
        let late = |_| Error::new(Code::NoLeader, format!("{seed} did not respond: timed out"));
        tokio::time::timeout(SEED_TIMEOUT, asked).await.map_err(late)?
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
            let (transport, knows) = (GrpcTransport, format::knows());
            match membership::join(&transport, &at, &self.name, &self.address, self.incarnation, knows).await {
                Ok(invitation) => return Some(invitation),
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

    /// Fails if a seed has or is creating a cluster. Returns the unreachable seeds.
    async fn may_init(&self) -> Result<Vec<String>, Error> {
        let mut silent = Vec::new();
        self.makes_a_cluster.store(true, Ordering::SeqCst);
        let asked = self.seeds.iter().map(|seed| async move { (seed, self.seed_status(seed).await) });
        for (seed, neighbour) in futures::future::join_all(asked).await {
            let refused = |what: String| Err(Error::new(Code::ClusterExists, what));
            match neighbour {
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

fn no_cluster_error() -> Error {
    let message = "this node belongs to no cluster yet; create one with `orbit init`, or set seeds to join one";
    Error::new(Code::NoLeader, message)
}

fn unavailable<T>(_: T) -> Response {
    error_response(&Error::new(Code::NoLeader, "this node is shutting down or joining a cluster; retry the request"))
}

async fn init(State(commands): State<mpsc::Sender<Command>>) -> Response {
    let (reply, answer) = oneshot::channel();
    if let Err(closed) = commands.send(Command::Init(reply)).await {
        return unavailable(closed);
    }
    match answer.await {
        Ok(Ok(founded)) => Json(founded).into_response(),
        Ok(Err(error)) => error_response(&error),
        Err(closed) => unavailable(closed),
    }
}

/// Response to an `init` request.
#[derive(Debug, Serialize)]
pub(crate) struct InitResponse {
    cluster: Uuid,
    node_id: u64,
    /// Seeds that were unreachable during `init`. They may belong to another cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    silent_seeds: Vec<String>,
}

impl From<&Identity> for InitResponse {
    fn from(identity: &Identity) -> Self {
        Self { cluster: identity.cluster, node_id: identity.node.0, silent_seeds: Vec::new() }
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct JoinBody {
    seeds: Vec<String>,
}

async fn join(State(commands): State<mpsc::Sender<Command>>, body: axum::body::Bytes) -> Response {
    let Ok(JoinBody { seeds }) = serde_json::from_slice(&body) else {
        return error_response(&Error::new(Code::InvalidRequest, "seeds: a list of host:port is expected"));
    };
    match commands.send(Command::Join(seeds.clone())).await {
        Ok(()) => Json(json!({ "seeds": seeds })).into_response(),
        Err(closed) => unavailable(closed),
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
    std::fs::create_dir_all(data_dir)?;
    let new = file.with_extension("json.new");
    std::fs::write(&new, json!(incarnation).to_string())?;
    std::fs::File::open(&new)?.sync_all()?;
    std::fs::rename(&new, &file)?;
    Ok(incarnation)
}
