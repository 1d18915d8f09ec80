//! Runs a node as the whole process: the log, the runtime, start-up, and shutdown on a signal.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use orbit_raft::StillOpen;
use orbit_raft::disk::end_process;
use tokio::sync::watch;

use super::security::Security;
use super::start::Startup;
use super::{Addresses, Exposure, Server, files, runtime};
use crate::config::{self, NodeConfig};
use crate::signals::Signals;
use crate::{log, telemetry};

/// Time that a node gets to finish opening its data if a stop signal arrives during start-up.
const OPENING_TIME_MAX: Duration = Duration::from_secs(5);
/// The exit code of a node that failed.
const EXIT_FAILED: i32 = 1;

/// The way in which a node finds its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Runs as a cluster of one node, and creates that cluster if the data directory has none.
    Standalone,
    /// Runs as a cluster member. A node without data waits for `orbit init` or joins through a seed.
    Member {
        /// If true, the node stops when its standard input closes.
        until_stdin_ends: bool,
    },
}

/// The reason why a node did not start, or stopped by itself.
#[derive(Debug)]
pub enum Failure {
    Config(config::Error),
    Server(super::Error),
    Runtime(std::io::Error),
}

/// Runs a node until it is told to stop or fails. `on_ready` is called once it accepts requests.
///
/// The second argument of `on_ready` is the address of the webhook listener. It is a trait object, because a generic
/// function would compile the whole node in the unoptimized caller.
pub fn run(
    config: &NodeConfig,
    environment: &BTreeMap<String, String>,
    flags: &config::Flags,
    role: Role,
    exposure: Exposure,
    on_ready: &mut dyn FnMut(&Addresses, Option<SocketAddr>),
) -> Result<(), Failure> {
    let invalid = |message| Failure::Config(config::Error::Together(message));
    if role != Role::Standalone && config.security.tls_cert.is_some() && config.security.tls_ca.is_none() {
        return Err(invalid("tls.cert needs tls.ca in a cluster".to_owned()));
    }
    let (telemetry, _exporters) = telemetry::start(config, environment);
    files::raise_limit();
    for (name, meant) in config::misspelled_variables(environment) {
        tracing::warn!(name, meant, "unknown environment variable, possibly misspelled");
    }
    for warning in config.warnings(environment, flags) {
        tracing::warn!("{warning}");
    }
    // Warn only once the directory has proved to be this node's.
    let on_ready = |addresses: &Addresses, webhooks| {
        for warning in config.exposure_warnings() {
            tracing::warn!("{warning}");
        }
        on_ready(addresses, webhooks);
    };
    let node = async {
        let security = Security::start(config, telemetry.counters.instruments().meter()).map_err(invalid)?;
        let mut signals = Signals::listen(role == Role::Member { until_stdin_ends: true }).map_err(Failure::Runtime)?;
        let backup = crate::backup::settings(&config.backup).map_err(invalid)?;
        let startup = Startup { config, exposure, telemetry, security, backup };
        serve(startup, role, &mut signals, on_ready).await.map_err(Failure::Server)
    };
    runtime::block_on(node).map_err(Failure::Runtime)?
}

async fn serve(
    startup: Startup<'_>,
    role: Role,
    signals: &mut Signals,
    on_ready: impl FnOnce(&Addresses, Option<SocketAddr>),
) -> Result<(), super::Error> {
    let server = if role == Role::Standalone {
        tokio::select! {
            started = startup.standalone() => started?,
            () = signals.stop() => return Ok(()),
        }
    } else {
        let (stop, stopping) = watch::channel(false);
        let starting = startup.member(stopping);
        tokio::pin!(starting);
        let started = tokio::select! {
            started = &mut starting => started?,
            () = signals.stop() => {
                stop.send_replace(true);
                // Let the node finish opening its data, but with a timeout: it could wait for the other nodes forever.
                tokio::time::timeout(OPENING_TIME_MAX, &mut starting).await.unwrap_or_else(|_| {
                    end_process(0, || tracing::warn!("stopped while waiting for the other nodes; no data is lost"))
                })?
            }
        };
        match started {
            Some(server) if *stop.borrow() => return shut_down(server, signals, Ok(())).await,
            Some(server) => server,
            None => return Ok(()),
        }
    };
    let until_drained = async {
        server.ready().await;
        on_ready(&server.addresses, server.listeners.webhooks_address);
        server.drain_requested().await;
    };
    let result = tokio::select! {
        () = until_drained => Ok(()),
        () = signals.stop() => Ok(()),
        error = server.fatal_error() => Err(error),
    };
    shut_down(server, signals, result).await
}

/// Stops a node, and returns `result`, which is the reason for the stop.
async fn shut_down(
    server: Server,
    signals: &mut Signals,
    result: Result<(), super::Error>,
) -> Result<(), super::Error> {
    log::deferred::release();
    tracing::info!("stopping; a second signal stops immediately");
    tokio::select! {
        closed = server.stop() => match closed {
            Ok(()) => result,
            // Skip the normal exit, which could abort in RocksDB's destructors. All acknowledged writes are on disk.
            Err(StillOpen) => {
                let why = result.err().map(|error| error.to_string());
                end_process(if why.is_some() { EXIT_FAILED } else { 0 }, move || {
                    tracing::warn!("the store was not closed in time; no data is lost");
                    why.into_iter().for_each(|why| tracing::error!(why, "the node has stopped"));
                })
            }
        },
        () = signals.stop() => end_process(EXIT_FAILED, || {
            tracing::warn!("stopped immediately; all acknowledged writes are on disk");
        }),
    }
}
