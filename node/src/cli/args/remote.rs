//! Options and helpers of commands that call a node.

use std::future::Future;
use std::time::Duration;

use futures::FutureExt;
use orbit_client::{self as client, Client, Credentials, GLOBAL_OPTIONS, Response};

use super::values::duration;
use crate::cli::Error;
use crate::cli::output::json::Json;
use crate::cli::output::{Output, OutputFormat};

/// The HTTP address of a node with the default configuration.
pub(crate) const DEFAULT_ADDRESS: &str = "http://127.0.0.1:7400";

/// Connection and output options.
#[derive(Clone, Debug, clap::Args)]
pub(crate) struct Remote {
    /// Node address, or comma-separated addresses in one cluster; unreachable nodes are skipped.
    #[arg(long, env = "ORBIT_ADDRESS", default_value = DEFAULT_ADDRESS, value_name = "URL")]
    #[arg(help_heading = GLOBAL_OPTIONS)]
    address: String,
    #[command(flatten)]
    credentials: Credentials,
    /// Maximum time to retry a request while no node can accept it.
    #[arg(long, default_value = "5s", value_parser = duration, value_name = "DURATION", help_heading = GLOBAL_OPTIONS)]
    pub(super) retry_for: Duration,
    /// Output format.
    #[arg(short, long, value_enum, default_value_t = OutputFormat::Table, help_heading = GLOBAL_OPTIONS)]
    pub(crate) output: OutputFormat,
}

impl Remote {
    /// Builds the client.
    pub(crate) fn client(&self) -> Result<Client, client::Error> {
        Client::new(&self.address, &self.credentials, self.retry_for)
    }

    /// Builds a client that tries each address once.
    pub(crate) fn client_without_retries(&self) -> Result<Client, client::Error> {
        Client::new(&self.address, &self.credentials, Duration::ZERO)
    }

    /// Prints a response in the selected output format. For the table format, it calls `table` with the parsed
    /// response.
    pub(crate) fn show<T: serde::de::DeserializeOwned>(
        &self,
        response: &Response,
        output: &mut Output,
        table: impl FnOnce(&mut Output, T),
    ) -> Result<(), Error> {
        match self.output {
            OutputFormat::Table => table(output, response.read()?),
            format => self.show_text(format, &response.text, output),
        }
        Ok(())
    }

    /// Shows JSON as it is, or as YAML.
    pub(crate) fn show_text(&self, format: OutputFormat, text: &str, output: &mut Output) {
        match format {
            OutputFormat::Yaml => output.value(format, &Json(text)),
            OutputFormat::Json | OutputFormat::Table => output.data(text.trim_end()),
        }
    }

    /// If the node refused the request, prints the node's response as JSON or YAML. In table format, prints only the
    /// validation errors that the error message omits. Prints nothing for other errors.
    pub(crate) fn show_refusal(&self, error: &Error, output: &mut Output) {
        let Error::Client(client::Error::Refused(refusal)) = error else { return };
        match self.output {
            OutputFormat::Table => {
                let faults = refusal.faults().into_iter().filter(|fault| !refusal.message.contains(&fault.message));
                let what = if refusal.code == "INVALID_SIGNAL" { "payload" } else { "input" };
                faults.for_each(|fault| output.note(fault.shown(what)));
            }
            format => self.show_text(format, &refusal.text, output),
        }
    }
}

/// A command that calls a node.
pub(crate) trait RemoteCommand {
    /// Connection and output options.
    fn remote(&self) -> &Remote;

    /// Executes the command.
    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error>;

    /// Executes the command on a new runtime.
    fn run(&self, output: &mut Output) -> Vec<Error> {
        if self.remote().credentials.hides_token_file() {
            output.note("warning: --token-file has no effect, because ORBIT_TOKEN is set");
        }
        // Build the client inside the runtime, because it spawns a task that reloads its certificate files.
        let result = block_on(async { self.execute(&self.remote().client()?, output).await });
        match result.and_then(|result| result) {
            Ok(()) => Vec::new(),
            Err(Error::Several(errors)) => errors,
            Err(error) => {
                self.remote().show_refusal(&error, output);
                vec![error]
            }
        }
    }
}

/// Runs a future on a new single-threaded runtime.
pub(crate) fn block_on<F: Future>(future: F) -> Result<F::Output, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    // Box the future, so that Tokio's scheduler is compiled once per output type instead of once per command.
    Ok(runtime.map_err(|error| Error::System(error.to_string()))?.block_on(future.boxed_local()))
}
