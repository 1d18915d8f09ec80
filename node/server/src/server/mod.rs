//! Start-up, listeners and shutdown of a node.
//!
//! ```text
//!   open data ─ bind ─ write addresses.json ─ health port ─ peer port ─ engine ─ HTTP and gRPC ─ ready
//!   transfer leadership ─ close HTTP and gRPC ─ stop engine ─ close peer and health ports ─ close data
//! ```
//!
//! - `process`, `runtime`: run a node as the whole process
//! - `start`: the start-up sequence
//! - `bootstrap`: creates or joins a cluster
//! - [`addresses`], `listeners`, `serve`: listeners and their connections
//! - `security`: TLS and credentials on those connections
//! - `health`: the port for probes and metrics
//! - `disk`, `files`: disk space, and the limit of open files

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use orbit_actors::error::Code;
use orbit_raft::identity::mark_stale;
use orbit_raft::{Production, StillOpen};
use tokio::sync::watch;
use tokio::task::JoinHandle;

pub mod addresses;
mod bootstrap;
mod disk;
mod error;
mod files;
mod health;
mod listeners;
pub(crate) mod process;
mod restore;
pub(crate) mod runtime;
mod security;
mod serve;
pub(crate) mod service;
mod start;

pub use addresses::Addresses;
pub use error::Error;
use listeners::{RunningListener, RunningListeners};
use start::Startup;

use crate::builtin::Worker;
use crate::config::Config;
use crate::health::Lifecycle;
use crate::server::service::Service;

/// The log of a node inside another program.
pub mod log {
    /// Sets up logging for this process, unless it already has a logger.
    pub fn start(config: &crate::config::Config) {
        crate::log::start(&config.complete(), Vec::new());
    }
}

/// Timeout for the engine to finish its work at shutdown.
const FINISH_TIME_MAX: Duration = Duration::from_secs(20);
/// Timeout for transferring leaderships at shutdown.
const TRANSFER_TIME_MAX: Duration = Duration::from_secs(5);
/// Interval between checks that the data directory still exists.
const DATA_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The addresses on which a node without credentials may listen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Only loopback addresses.
    Loopback,
    /// Any address, as with `--insecure-listen`.
    Anywhere,
}

/// A running node.
pub struct Server {
    /// The addresses of its listeners.
    pub addresses: Addresses,
    service: Service<Production>,
    built_in: Worker,
    lifecycle: watch::Sender<Lifecycle>,
    /// Keeps the readiness probe and gRPC health up to date.
    readiness: JoinHandle<()>,
    listeners: RunningListeners,
    data_dir: PathBuf,
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").field("addresses", &self.addresses).finish_non_exhaustive()
    }
}

impl Server {
    /// Starts a cluster of one node inside this program, and creates its data if necessary.
    ///
    /// # Errors
    ///
    /// Fails if the node cannot start. Existing data is unchanged.
    pub async fn start_alone(config: &Config, exposure: Exposure) -> Result<Self, Error> {
        Startup::embedded(&config.complete(), exposure).standalone().await
    }

    /// Starts a member of a cluster inside this program. A node without data waits until it creates or joins a cluster.
    /// Returns `None` if `stop` is set before then.
    ///
    /// # Errors
    ///
    /// Fails if the node cannot start. Existing data is unchanged.
    pub async fn start_member(
        config: &Config,
        exposure: Exposure,
        stop: watch::Receiver<bool>,
    ) -> Result<Option<Self>, Error> {
        Startup::embedded(&config.complete(), exposure).member(stop).await
    }

    /// Waits for a drain request. The caller must then stop the node.
    pub async fn drain_requested(&self) {
        // The wait cannot fail, because the sender lives as long as the server.
        let _ = self.service.core.node().drain.subscribe().wait_for(|drain| *drain).await;
    }

    /// Waits until the node can no longer take part in the cluster, or its data is gone. The caller must then stop the
    /// node.
    pub async fn fatal_error(&self) -> Error {
        let error = tokio::select! {
            error = self.service.core.engine().must_stop() => error,
            error = self.data_dir_removed() => return error,
        };
        if error.code == Code::StaleData
            && let Err(cause) = mark_stale(&self.data_dir, &error.message)
        {
            tracing::error!(%cause, "failed to mark the data directory as stale; do not reuse it");
        }
        Error::Engine(error)
    }

    /// Waits until the data directory is removed. That is fatal, because later writes to the files that are still open
    /// would be lost.
    async fn data_dir_removed(&self) -> Error {
        let path = self.data_dir.join("IDENTITY");
        loop {
            tokio::time::sleep(DATA_CHECK_INTERVAL).await;
            if let Err(source) = tokio::fs::metadata(&path).await
                && source.kind() == std::io::ErrorKind::NotFound
            {
                return Error::File { path, source };
            }
        }
    }

    /// Waits until every shard has a leader or lacks a quorum. Requests that arrive before then wait for a leader.
    pub async fn ready(&self) {
        // Ignore the error: the wait fails only if the engine has stopped.
        let _ = self.service.core.engine().ready().wait_for(|ready| *ready).await;
    }

    /// A handle to this node with full access.
    #[must_use]
    pub fn service(&self) -> &Service<Production> {
        &self.service
    }

    /// A hash of each shard's rows on this node, for detecting changes.
    ///
    /// # Errors
    ///
    /// Fails if the data cannot be read.
    pub fn state_hashes(&self) -> orbit_actors::error::Result<BTreeMap<u16, String>> {
        self.service.core.engine().state_hashes()
    }

    /// Stores the pending counts of workflow activity. Not part of the public API.
    #[doc(hidden)]
    pub async fn flush_activity(&self) {
        self.service.core.engine().flush_activity().await;
    }

    /// Lists the index rows that are missing or should not exist. The list is empty on a healthy node. This reads all
    /// data.
    ///
    /// # Errors
    ///
    /// Fails if the data cannot be read.
    pub fn index_faults(&self) -> orbit_actors::error::Result<Vec<String>> {
        self.service.core.engine().check()
    }

    /// Stops accepting requests, finishes those in flight and closes the data.
    ///
    /// # Errors
    ///
    /// Fails if the data was not closed in time. All acknowledged writes are still on disk. The caller should end the
    /// process with [`orbit_raft::disk::end_process`].
    pub async fn stop(self) -> Result<(), StillOpen> {
        let Self { service, built_in, lifecycle, readiness, listeners, .. } = self;
        let engine = service.core.engine();
        lifecycle.send_replace(Lifecycle::Draining);
        readiness.abort();
        service.core.node().grpc_health.set(false).await;
        // Transfer leadership first, so that other nodes take over before any connection is closed.
        engine.give_leaderships_away(TRANSFER_TIME_MAX).await;
        engine.drain();
        lifecycle.send_replace(Lifecycle::Closing);
        let RunningListeners { http, grpc, peer, health, webhooks, .. } = listeners;
        let webhooks = futures::future::join_all(webhooks.map(RunningListener::stop));
        tokio::join!(http.stop(), grpc.stop(), webhooks, built_in.stop());
        let ended = tokio::time::timeout(FINISH_TIME_MAX, engine.shutdown()).await;
        tokio::join!(peer.stop(), health.stop());
        drop(service);
        match ended {
            Ok(closed) => closed,
            Err(_) => Err(StillOpen),
        }
    }
}
