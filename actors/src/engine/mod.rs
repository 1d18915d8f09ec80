//! The public handle of a node, whose methods every gateway calls. The module has one file per API resource.
//!
//! - `definitions`, `executions`, `inspection`, `commands`, `batches`, `workers`, `cluster`, `backups`: the operations
//! - `versions`, `migration`, `migration_check`, `rerun`, `backtest`: the operations for shipping a fix
//! - `batch_prediction`: the refusals that a batch would meet; `batch_rerun`: one rerun of a batch
//! - `webhooks`, `deliveries`: webhooks, and the requests to them
//! - `stream`: the live stream of an execution
//! - `erasure`: removes deleted data from the nodes' files
//! - `status`, `telemetry`, `ownership`: health, trace ids and lookups for access control
//! - `open`: start-up; shutdown is in this file; `replica_manager`: creates and deletes replicas
//! - `peer_server`: passes requests from other nodes to the layers below
//! - `update`: conditional writes
//! - `typed`: the released handle, which names its environment

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

use orbit_raft::Identity;
use orbit_raft::internal::BlockingPool;
use orbit_raft::node::StillOpen;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::backup::service::Backups;
use crate::cluster::Cluster;
use crate::consistency::{Checker, Replicas};
use crate::error::{Code, Error, Result};
use crate::failure::shutting_down;
use crate::id::valid_id;
use crate::random::RandomSource;
use crate::routing::{Router, ShardClient};
use crate::worker_directory::WorkerDirectory;

pub(crate) mod backtest;
mod backups;
mod batch_prediction;
mod batch_rerun;
pub(crate) mod batches;
mod changes;
pub(crate) mod clock;
mod cluster;
mod commands;
mod correlation;
mod deferred;
mod definitions;
mod deliveries;
mod erasure;
mod executions;
mod filter_check;
mod inspection;
mod ledger;
pub(crate) mod limits;
mod migration;
pub(crate) mod migration_check;
pub(crate) mod open;
mod ownership;
mod peer_server;
pub(crate) mod query_change;
mod redrive;
mod replica_manager;
mod reply;
pub(crate) mod reports;
mod rerun;
mod rerun_chain;
mod rerun_report;
mod resume;
pub(crate) mod schedules;
mod status;
pub(crate) mod stream;
mod telemetry;
mod typed;
mod update;
mod versions;
mod warnings;
mod webhooks;
mod worker_health;
mod workers;

pub use self::typed::Engine;
pub use crate::cluster::upgrade::{FormatUpgrade, UpgradeMode};
#[doc(hidden)]
#[allow(deprecated)]
pub use crate::deprecated::raise;
pub use crate::dispatch::Connection;
pub use crate::settings::Settings;

/// The calls that a node makes before it is a member of a cluster.
pub mod membership {
    pub use crate::cluster::join::{JoinResponse, SeedStatus, join, respond_before_joining, seed_status};
    #[doc(hidden)]
    pub use crate::deprecated::membership::*;
}

/// The handle to a node's workflow engine. A clone is another handle to the same engine.
#[doc(hidden)]
#[derive(Clone)]
pub struct EngineCore(Arc<Inner>);

struct Inner {
    replica_manager: replica_manager::SharedManager,
    /// `None` once the engine is shut down.
    running: RwLock<Option<Arc<Running>>>,
    random: RandomSource,
    checker: Checker,
    identity: Identity,
    pool: BlockingPool,
    ready: watch::Sender<bool>,
    /// Set once the cluster format is too new for this version.
    incompatible: watch::Sender<Option<Error>>,
    /// Set once this node's data is known to be stale.
    stale: watch::Receiver<Option<String>>,
}

/// The state that is dropped when the engine shuts down.
struct Running {
    router: Arc<Router>,
    workers: Arc<WorkerDirectory>,
    cluster: Arc<Cluster>,
    backups: Arc<Backups>,
    eraser: Arc<erasure::Eraser>,
    /// Hashes of local replicas for the consistency checks of other nodes.
    replicas: Replicas,
    /// The background tasks that belong to no replica.
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for Running {
    fn drop(&mut self) {
        self.tasks.iter().for_each(JoinHandle::abort);
    }
}

impl fmt::Debug for EngineCore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Engine")
    }
}

impl EngineCore {
    /// A flag that becomes true once every shard has a leader, not counting shards that have long been without a
    /// quorum. Reads and writes that arrive earlier wait.
    pub fn ready(&self) -> watch::Receiver<bool> {
        self.0.ready.subscribe()
    }

    /// Returns once this node must stop. Either the cluster format is too new for this version, or the node's data is
    /// older than the state that its peers last saw from it.
    pub async fn must_stop(&self) -> Error {
        let (mut incompatible, mut stale) = (self.0.incompatible.subscribe(), self.0.stale.clone());
        // Neither wait can fail, because the senders of both channels live as long as the engine.
        let error = tokio::select! {
            incompatible = incompatible.wait_for(Option::is_some) => incompatible.ok().and_then(|error| error.clone()),
            stale = stale.wait_for(Option::is_some) => {
                stale.ok().and_then(|why| why.clone()).map(|why| Error::new(Code::StaleData, why))
            }
        };
        error.unwrap_or_else(shutting_down)
    }

    /// Rejects new polls and tells streams to reconnect to another node. In-flight work continues.
    pub fn drain(&self) {
        if let Ok(running) = self.running() {
            running.router.dispatcher.drain();
        }
    }

    /// Stops all tasks and closes the storage. In-flight requests end with an unknown outcome.
    ///
    /// # Errors
    /// Something still holds the data open: end the process by [`orbit_raft::disk::end_process`].
    pub async fn shutdown(&self) -> Result<(), StillOpen> {
        self.drain();
        let running = self.0.running.write().unwrap_or_else(PoisonError::into_inner).take();
        self.0.ready.send_replace(false);
        let mut shared = self.0.replica_manager.lock().await;
        let Some(manager) = shared.take() else { return Ok(()) };
        manager.flush_activity().await;
        manager.flush_traces().await;
        if let Some(running) = running {
            running.tasks.iter().for_each(JoinHandle::abort);
            running.router.leaders.stop();
            running.replicas.clear();
            running.backups.close().await;
        }
        manager.stop().await.shutdown().await
    }

    /// The pool for blocking work.
    pub fn blocking_pool(&self) -> BlockingPool {
        self.0.pool
    }

    fn running(&self) -> Result<Arc<Running>> {
        let running = self.0.running.read().unwrap_or_else(PoisonError::into_inner).clone();
        running.ok_or_else(shutting_down)
    }

    fn router(&self) -> Result<Arc<Router>> {
        Ok(Arc::clone(&self.running()?.router))
    }

    fn worker_directory(&self) -> Result<Arc<WorkerDirectory>> {
        Ok(Arc::clone(&self.running()?.workers))
    }

    /// The shard of an execution or batch, after validating its id.
    pub(crate) fn shard(&self, id: &str) -> Result<ShardClient> {
        let router = &self.running()?.router;
        router.budgets.background.note_request();
        Ok(router.shard(&valid_id(id.to_owned())?))
    }
}
