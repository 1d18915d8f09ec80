//! `orbit server`: a node of a cluster.

use std::path::PathBuf;

use orbit_server::config::Flags;
use orbit_server::internal::process::{self, Role};
use orbit_server::internal::{NodeConfig, environment};
use orbit_server::server::{Addresses, Exposure};

use crate::cli::Error;
use crate::cli::output::{Output, wording};

/// Run a cluster node. An empty node waits for `orbit init`, or joins a cluster through a seed.
#[derive(Debug, clap::Args)]
pub(crate) struct Server {
    /// Configuration file (TOML).
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Allow listening on non-loopback addresses without authentication. Anyone who can connect has full access.
    #[arg(long)]
    insecure_listen: bool,
    /// Exit when standard input closes, for example when the parent process exits.
    #[arg(long, hide = true)]
    until_stdin_ends: bool,
    #[command(flatten)]
    flags: Flags,
}

impl Server {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        self.serve(output).err().into_iter().collect()
    }

    fn serve(&self, output: &mut Output) -> Result<(), Error> {
        let environment = environment();
        let config = NodeConfig::load(self.config.as_deref(), &environment, &self.flags)?;
        let exposure = if self.insecure_listen { Exposure::Anywhere } else { Exposure::Loopback };
        let role = Role::Member { until_stdin_ends: self.until_stdin_ends };
        let mut on_ready = |at: &Addresses, _| print_banner(&config, at, output);
        Ok(process::run(&config, &environment, &self.flags, role, exposure, &mut on_ready)?)
    }
}

fn print_banner(config: &NodeConfig, at: &Addresses, output: &mut Output) {
    let scheme = config.scheme();
    output.line(wording::server_running(&config.node_name, config.data_dir.display()));
    output.line(format_args!(
        "  HTTP {scheme}://{}  gRPC {scheme}://{}  health http://{}/readyz",
        at.http, at.grpc, at.health
    ));
    output.flush();
}
