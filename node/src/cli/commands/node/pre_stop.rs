//! `orbit pre-stop`: a container's stop hook that needs no shell.

use std::time::Duration;

use crate::cli::Error;
use crate::cli::args::remote::block_on;
use crate::cli::args::values::duration;
use crate::cli::output::Output;

/// Wait while load balancers stop sending new connections. The SIGTERM that follows drains the node.
#[derive(Debug, clap::Args)]
pub(crate) struct PreStop {
    /// Time to wait.
    #[arg(long, default_value = "3s", value_parser = duration, value_name = "DURATION")]
    wait: Duration,
}

impl PreStop {
    pub(crate) fn run(&self, _output: &mut Output) -> Vec<Error> {
        block_on(async { tokio::time::sleep(self.wait).await }).err().into_iter().collect()
    }
}
