//! `orbit server`: a node of a cluster.

use std::path::PathBuf;
use std::time::Duration;

use orbit_raft::disk::end_process;
use tokio::sync::watch;

use super::dev::{environment, extensions, prepare, run_node, scheme, stopped, until_stopped};
use crate::cli::Error;
use crate::cli::output::Output;
use crate::cli::shutdown::Signals;
use crate::config::{Config, Flags};
use crate::server::{self, Exposure};

/// How long a node that is told to stop may go on opening its data.
const OPENING_TIME_MAX: Duration = Duration::from_secs(5);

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
        let (config, options) = Config::load_with_options(self.config.as_deref(), &environment, &self.flags)?;
        if options.security.tls_cert.is_some() && options.security.tls_ca.is_none() {
            return Err(crate::config::Error::Together("tls.cert needs tls.ca in a cluster".to_owned()).into());
        }
        let (telemetry, _exporters) = prepare(&config, &options, &environment);
        let exposure = if self.insecure_listen { Exposure::Anywhere } else { Exposure::Loopback };
        run_node(async {
            let extensions = extensions(&options, telemetry)?;
            let mut signals = Signals::listen(self.until_stdin_ends).map_err(Error::Runtime)?;
            let (stop, heard) = watch::channel(false);
            let starting = server::Server::start_member_with(&config, exposure, heard, extensions);
            tokio::pin!(starting);
            let (started, told) = tokio::select! {
                started = &mut starting => (started?, false),
                () = signals.stop() => {
                    stop.send_replace(true);
                    // One that already opens its data is let finish that. It may wait for others in vain.
                    tokio::select! {
                        started = &mut starting => (started?, true),
                        () = tokio::time::sleep(OPENING_TIME_MAX) => end_process(0, || {
                            tracing::warn!("stopped while waiting for the other nodes; no data is lost");
                        }),
                    }
                }
            };
            let Some(server) = started else { return Ok(()) };
            if told {
                return stopped(server, &mut signals, Ok(())).await;
            }
            until_stopped(server, &mut signals, |server| {
                let (at, scheme) = (&server.addresses, scheme(&options));
                output.line(format_args!(
                    "Orbit node {} runs, with its data in {}",
                    config.node_name,
                    config.data_dir.display()
                ));
                output.line(format_args!(
                    "  HTTP {scheme}://{}  gRPC {scheme}://{}  health http://{}/readyz",
                    at.http, at.grpc, at.health
                ));
                output.flush();
            })
            .await
        })
    }
}
