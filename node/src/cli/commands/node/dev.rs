//! `orbit dev`: a standalone node that needs no configuration.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

use orbit_server::config::Flags;
use orbit_server::internal::log::{self, deferred};
use orbit_server::internal::process::{self, Role};
use orbit_server::internal::{NodeConfig, environment};
use orbit_server::server::{Addresses, Exposure};

use super::dev_cluster::DevCluster;
use super::dev_watch;
use crate::cli::Error;
use crate::cli::args::remote::DEFAULT_ADDRESS;
use crate::cli::output::{Output, wording};

/// The options that the help shows.
const MAIN_OPTIONS: [&str; 8] =
    ["config", "insecure_listen", "nodes", "watch", "data_dir", "http.listen", "grpc.listen", "log.level"];

/// The log on a terminal: warnings, the requests that change something, and the deployments of `--watch`.
const TERMINAL_LOG_LEVEL: &str = "warn,orbit::activity=info,orbit::audit=info,orbit_node::cli=info";

/// Run a standalone development node, with its data in ./.orbit.
#[derive(Debug, clap::Args)]
#[command(mut_args(hide_unless_main), after_help = "It also takes all the settings that `orbit server --help` lists.")]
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
    /// Deploy the workflow documents in this directory whenever they are saved, under generated versions.
    #[arg(long, value_name = "DIR")]
    watch: Option<PathBuf>,
    #[command(flatten)]
    flags: Flags,
}

fn hide_unless_main(option: clap::Arg) -> clap::Arg {
    if MAIN_OPTIONS.contains(&option.get_id().as_str()) {
        return option;
    }
    option.hide_short_help(true).hide_long_help(true)
}

impl Dev {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        deferred::start();
        let ended = self.serve(output);
        deferred::release();
        ended.err().into_iter().collect()
    }

    fn serve(&self, output: &mut Output) -> Result<(), Error> {
        let mut environment = environment();
        // The variable would override a level in the file.
        if wording::is_for_terminal() && self.config.is_none() {
            environment.entry("ORBIT_LOG_LEVEL".to_owned()).or_insert_with(|| TERMINAL_LOG_LEVEL.to_owned());
        }
        let mut config = NodeConfig::load(self.config.as_deref(), &environment, &self.flags)?;
        // Enable the HTTP task by default, because the person who deploys workflows also runs this node.
        config.http_task_enabled.get_or_insert(true);
        self.check_watch(&config)?;
        if self.nodes > 1 {
            return self.serve_cluster(&config, output);
        }
        let exposure = if self.insecure_listen { Exposure::Anywhere } else { Exposure::Loopback };
        let mut on_ready =
            |at: &Addresses, webhooks| print_banner(&config, at, webhooks, self.watch.as_deref(), output);
        Ok(process::run(&config, &environment, &self.flags, Role::Standalone, exposure, &mut on_ready)?)
    }

    fn check_watch(&self, config: &NodeConfig) -> Result<(), Error> {
        let Some(directory) = &self.watch else { return Ok(()) };
        if config.security.has_credentials() || config.security.tls_cert.is_some() {
            return Err(Error::Usage("--watch runs without credentials and TLS; use `orbit deploy`".to_owned()));
        }
        let refusal = |error| Error::Usage(format!("--watch needs a directory, but {}: {error}", directory.display()));
        std::fs::read_dir(directory).map(drop).map_err(refusal)
    }

    fn serve_cluster(&self, config: &NodeConfig, output: &mut Output) -> Result<(), Error> {
        if config.security.has_credentials() || config.security.tls_cert.is_some() {
            return Err(Error::Usage("--nodes runs without credentials and TLS; use `orbit server`".to_owned()));
        }
        log::start(config, Vec::new());
        let nodes = DevCluster::new(config, self.config.as_deref(), &self.flags, self.insecure_listen, self.nodes)?;
        process::block_on(nodes.run(config, self.watch.as_deref(), output)).map_err(Error::Runtime)?
    }
}

fn print_banner(
    config: &NodeConfig,
    at: &Addresses,
    webhooks: Option<SocketAddr>,
    watched: Option<&Path>,
    output: &mut Output,
) {
    let scheme = config.scheme();
    output.line(wording::dev_running(config.data_dir.display()));
    output.line(format_args!("  HTTP    {scheme}://{}", at.http));
    output.line(format_args!("  gRPC    {scheme}://{}", at.grpc));
    if let Some(address) = webhooks {
        output.line(format_args!("  hooks   {scheme}://{address}/hooks/"));
    }
    if !wording::is_for_terminal() {
        output.line(format_args!("  health  http://{}/readyz", at.health));
        output.line(format_args!("  metrics http://{}/metrics", at.health));
    }
    let is_local = [at.http, at.grpc].iter().all(|address| address.ip().to_canonical().is_loopback());
    output.line(match (config.security.has_credentials(), is_local) {
        (true, _) => wording::dev_authenticated(),
        (false, true) => wording::dev_local_only(),
        (false, false) => wording::dev_exposed(),
    });
    finish_banner(config, at.http, watched, output);
    if !config.security.has_credentials() && !wording::is_for_terminal() {
        tracing::info!(node = config.node_name, cluster = config.cluster_name, http = %at.http, grpc = %at.grpc,
            "authentication is off");
    }
}

/// Prints the command to run next and the address of the UI, and then the startup log. Begins to watch.
pub(crate) fn finish_banner(config: &NodeConfig, mut http: SocketAddr, watched: Option<&Path>, output: &mut Output) {
    // Replace a wildcard address with loopback, because a node refuses requests for the host 0.0.0.0.
    match http {
        _ if !http.ip().is_unspecified() => {}
        SocketAddr::V4(_) => http.set_ip(Ipv4Addr::LOCALHOST.into()),
        SocketAddr::V6(_) => http.set_ip(Ipv6Addr::LOCALHOST.into()),
    }
    let address = format!("{}://{http}", config.scheme());
    let option = if address == DEFAULT_ADDRESS { String::new() } else { format!(" --address {address}") };
    if let Some(directory) = watched {
        output.line(format_args!(
            "Watching {}. Next, in another terminal: orbit{option} start NAME",
            directory.display()
        ));
        dev_watch::spawn(directory, http);
    } else {
        output.line(format_args!("Next, in another terminal: orbit{option} deploy FILE"));
    }
    if config.ui.enabled {
        output.line(format_args!("Web UI: {address}/ui/"));
    }
    output.line("");
    output.flush();
    deferred::release();
}
