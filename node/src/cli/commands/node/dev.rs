//! `orbit dev`: a node with nothing to configure.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;

use orbit_raft::StillOpen;
use orbit_raft::disk::end_process;

use super::dev_cluster::DevCluster;
use crate::cli::Error;
use crate::cli::args::remote::DEFAULT_ADDRESS;
use crate::cli::output::Output;
use crate::cli::shutdown::Signals;
use crate::config::{self, Config, Flags, Options};
use crate::server::{Exposure, Extensions, Security, Server, deferred_log, files, log};
use crate::telemetry::{self, Exporters, Telemetry};

/// Run a standalone development node, with its data in ./.orbit.
#[derive(Debug, clap::Args)]
pub(crate) struct Dev {
    /// Configuration file (TOML).
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Allow listening on non-loopback addresses without authentication. Anyone who can connect has full access.
    #[arg(long)]
    insecure_listen: bool,
    /// Run a cluster of this many nodes, one process each, on ports 10 apart; a node that exits is restarted.
    #[arg(long, value_name = "COUNT", default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    nodes: u16,
    #[command(flatten)]
    flags: Flags,
}

impl Dev {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        deferred_log::start();
        let ended = match self.nodes {
            1 => self.serve(output),
            count => self.serve_many(count, output),
        };
        deferred_log::release();
        ended.err().into_iter().collect()
    }

    fn serve_many(&self, count: u16, output: &mut Output) -> Result<(), Error> {
        let environment = environment();
        let (mut config, options) = Config::load_with_options(self.config.as_deref(), &environment, &self.flags)?;
        config.http_task_enabled.get_or_insert(true);
        if options.security.has_credentials() || options.security.tls_cert.is_some() {
            return Err(Error::Usage("--nodes runs without credentials and TLS; use `orbit server`".to_owned()));
        }
        log::start(&config);
        let nodes = DevCluster::new(&config, self.config.as_deref(), &self.flags, self.insecure_listen, count)?;
        run_node(nodes.run(output))
    }

    fn serve(&self, output: &mut Output) -> Result<(), Error> {
        let environment = environment();
        let (mut config, options) = Config::load_with_options(self.config.as_deref(), &environment, &self.flags)?;
        // Whoever deploys here is whoever runs it.
        config.http_task_enabled.get_or_insert(true);
        let (telemetry, _exporters) = prepare(&config, &options, &environment);
        let exposure = if self.insecure_listen { Exposure::Anywhere } else { Exposure::Loopback };
        run_node(async {
            let extensions = extensions(&options, telemetry)?;
            let mut signals = Signals::listen(false).map_err(Error::Runtime)?;
            let server = tokio::select! {
                started = Server::start_alone_with(&config, exposure, extensions) => started?,
                () = signals.stop() => return Ok(()),
            };
            until_stopped(server, &mut signals, |server| print_banner(&config, &options, server, output)).await
        })
    }
}

/// Starts the log and the exporters, and warns of misspelled variables.
pub(crate) fn prepare(
    config: &Config,
    options: &Options,
    environment: &BTreeMap<String, String>,
) -> (Telemetry, Exporters) {
    let (telemetry, exporters) = telemetry::start(config, &options.otlp, environment);
    files::raise_limit();
    if let Some(bytes) = options.cache_bytes {
        orbit_raft::disk::set_state_cache_bytes(bytes);
    }
    for (name, meant) in config::misspelled_variables(environment) {
        tracing::warn!(name, meant, "unknown environment variable, possibly misspelled");
    }
    (telemetry, exporters)
}

/// Loads the credentials and certificates. Needs the runtime.
pub(crate) fn extensions(options: &Options, telemetry: Telemetry) -> Result<Extensions, config::Error> {
    let security = Security::start(&options.security, telemetry.counters.instruments().meter());
    Ok(Extensions {
        security: security.map_err(config::Error::Together)?,
        telemetry,
        cache_bytes: options.cache_bytes,
        init_needs_all_seeds: options.init_needs_all_seeds,
    })
}

/// The URL scheme of the HTTP and gRPC ports.
pub(crate) fn scheme(options: &Options) -> &'static str {
    if options.security.tls_cert.is_some() { "https" } else { "http" }
}

/// Runs a node to its end.
pub(crate) fn run_node(node: impl Future<Output = Result<(), Error>>) -> Result<(), Error> {
    let runtime = crate::cli::runtime::build().map_err(Error::Runtime)?;
    let ended = runtime.block_on(node);
    // Nothing of the node is left; what still waits, waits for nothing.
    runtime.shutdown_background();
    ended
}

/// Serves until somebody wants the node to stop; `greet` once it takes requests.
pub(crate) async fn until_stopped(
    server: Server,
    signals: &mut Signals,
    print_banner: impl FnOnce(&Server),
) -> Result<(), Error> {
    let early = tokio::select! {
        () = server.ready() => None,
        () = signals.stop() => Some(Ok(())),
        // A node with which nobody speaks never becomes ready.
        error = server.fatal_error() => Some(Err(Error::from(error))),
    };
    let ended = match early {
        Some(ended) => ended,
        None => {
            print_banner(&server);
            tokio::select! {
                () = signals.stop() => Ok(()),
                () = server.drain_requested() => Ok(()),
                error = server.fatal_error() => Err(Error::from(error)),
            }
        }
    };
    stopped(server, signals, ended).await
}

/// Stops a node; `ended` is why it does.
pub(crate) async fn stopped(server: Server, signals: &mut Signals, ended: Result<(), Error>) -> Result<(), Error> {
    deferred_log::release();
    tracing::info!("stopping; a second signal stops immediately");
    tokio::select! {
        closed = server.stop() => match closed {
            Ok(()) => ended,
            // An ordinary end could become an abort. All that was acknowledged is on disk.
            Err(StillOpen) => {
                let code = if ended.is_ok() { 0 } else { i32::from(crate::cli::ExitStatus::Failed as u8) };
                let why = ended.err().map(|error| error.to_string());
                end_process(code, move || {
                    tracing::warn!("the store was not closed in time; no data is lost");
                    why.into_iter().for_each(|why| tracing::error!(why, "the node has stopped"));
                })
            }
        },
        () = signals.stop() => end_process(i32::from(crate::cli::ExitStatus::Failed as u8), || {
            tracing::warn!("stopped immediately; all acknowledged writes are on disk");
        }),
    }
}

fn print_banner(config: &Config, options: &Options, server: &Server, output: &mut Output) {
    let (at, scheme) = (&server.addresses, scheme(options));
    output.line(format_args!("Orbit runs, with its data in {}", config.data_dir.display()));
    output.line(format_args!("  HTTP    {scheme}://{}", at.http));
    output.line(format_args!("  gRPC    {scheme}://{}", at.grpc));
    output.line(format_args!("  health  http://{}/readyz", at.health));
    output.line(format_args!("  metrics http://{}/metrics", at.health));
    let is_local = [at.http, at.grpc].iter().all(|address| address.ip().to_canonical().is_loopback());
    output.line(match (options.security.has_credentials(), is_local) {
        (true, _) => "Authentication is on. Ctrl-C stops it.",
        (false, true) => "No credential is asked for: only this machine reaches it. Ctrl-C stops it.",
        (false, false) => "Authentication is off: anyone who can connect has full access. Ctrl-C stops it.",
    });
    finish_banner(scheme, at.http, output);
    if !options.security.has_credentials() {
        tracing::info!(node = config.node_name, cluster = config.cluster_name, http = %at.http, grpc = %at.grpc,
            "authentication is off");
    }
}

/// Prints the command to run next, and then the log of the start.
pub(crate) fn finish_banner(scheme: &str, mut http: SocketAddr, output: &mut Output) {
    // A node refuses requests for the host 0.0.0.0.
    match http {
        _ if !http.ip().is_unspecified() => {}
        SocketAddr::V4(_) => http.set_ip(Ipv4Addr::LOCALHOST.into()),
        SocketAddr::V6(_) => http.set_ip(Ipv6Addr::LOCALHOST.into()),
    }
    let address = format!("{scheme}://{http}");
    let option = if address == DEFAULT_ADDRESS { String::new() } else { format!(" --address {address}") };
    output.line(format_args!("Next, in another terminal: orbit{option} deploy FILE"));
    output.line("");
    output.flush();
    deferred_log::release();
}

pub(crate) fn environment() -> BTreeMap<String, String> {
    let text = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
        Some((name.into_string().ok()?, value.into_string().ok()?))
    };
    std::env::vars_os()
        .filter_map(text)
        .filter(|(name, _)| name.starts_with("ORBIT_") || name.starts_with("OTEL_"))
        .collect()
}
