//! Options and helpers of commands that call a node.

use std::future::Future;
use std::io::Read;
use std::time::Duration;

use workflow::document::{Format, yaml_payload};
use workflow::expression::text::parse_duration_ms;
use workflow::value::Payload;

use super::source;
use crate::cli::Error;
use crate::cli::output::json::Json;
use crate::cli::output::{Output, OutputFormat};
use crate::client::{self, Client, Credentials, GLOBAL_OPTIONS, Response};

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
    retry_for: Duration,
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

    /// Shows an answer: what the node said, or what `table` makes of it.
    pub(crate) fn show<T: serde::de::DeserializeOwned>(
        &self,
        answer: &Response,
        output: &mut Output,
        table: impl FnOnce(&mut Output, T),
    ) -> Result<(), Error> {
        match self.output {
            OutputFormat::Table => table(output, answer.read()?),
            form => self.show_text(form, &answer.text, output),
        }
        Ok(())
    }

    /// Shows JSON as it is, or as YAML.
    pub(crate) fn show_text(&self, form: OutputFormat, text: &str, output: &mut Output) {
        match form {
            OutputFormat::Yaml => output.value(form, &Json(text)),
            OutputFormat::Json | OutputFormat::Table => output.data(text.trim_end()),
        }
    }

    /// If the error is a refusal, shows its response, or in a table the faults that its message omits.
    pub(crate) fn show_refusal(&self, error: &Error, output: &mut Output) {
        let Error::Client(client::Error::Refused(refusal)) = error else { return };
        match self.output {
            OutputFormat::Table => {
                let faults = refusal.faults().into_iter().filter(|fault| !refusal.message.contains(&fault.message));
                let what = if refusal.code == "INVALID_SIGNAL" { "payload" } else { "input" };
                faults.for_each(|fault| output.note(fault.shown(what)));
            }
            form => self.show_text(form, &refusal.text, output),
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
        let asked = match self.remote().client() {
            Ok(client) => block_on(self.execute(&client, output)).and_then(|asked| asked),
            Err(error) => Err(error.into()),
        };
        match asked {
            Ok(()) => Vec::new(),
            Err(Error::Several(errors)) => errors,
            Err(error) => {
                self.remote().show_refusal(&error, output);
                vec![error]
            }
        }
    }
}

/// Waits for what a command does.
pub(crate) fn block_on<F: Future>(future: F) -> Result<F::Output, Error> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    Ok(runtime.map_err(|error| Error::System(error.to_string()))?.block_on(future))
}

/// A duration of the command line: `250ms`, `30s`, `1h30m`, or 0.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    match parse_duration_ms(text) {
        Some(ms) => Ok(Duration::from_millis(ms)),
        None if text == "0" => Ok(Duration::ZERO),
        None => Err("expected a duration like 250ms, 30s or 1h30m".to_owned()),
    }
}

/// An id of an execution. What could not be one never becomes a path.
pub(crate) fn execution_id(text: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    // Those of children, which Orbit makes, are longer than those that callers may give.
    if (1..=1_000).contains(&text.len()) && text.bytes().all(allowed) && text.bytes().any(|byte| byte != b'.') {
        Ok(text.to_owned())
    } else {
        Err("an id must have 1 to 200 characters (1 000 for a child) of A-Z a-z 0-9 - _ . : and not only dots"
            .to_owned())
    }
}

/// A name that is to be part of a path.
pub(crate) fn name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.bytes().all(|byte| byte == b'.') {
        return Err("a name must not be empty or consist only of dots".to_owned());
    }
    Ok(text.to_owned())
}

/// A payload from the command line: JSON, `@FILE`, or `@-` for stdin. JSON is kept byte for byte. A file with a YAML
/// extension is converted.
pub(crate) fn payload(given: &str) -> Result<Payload, Error> {
    let (text, from) = match given.strip_prefix('@') {
        Some("-") => {
            let mut bytes = Vec::new();
            let read = std::io::stdin().read_to_end(&mut bytes);
            read.map_err(|error| Error::Json { from: "stdin".to_owned(), why: error.to_string() })?;
            (source::decode(&bytes), "stdin")
        }
        Some(file) => (source::read(file.as_ref())?, file),
        None => (source::decode(given.as_bytes()), "the command line"),
    };
    let invalid = |why: String| Error::Json { from: from.to_owned(), why };
    let text = text.map_err(|fault| invalid(fault.to_string()))?;
    match Payload::parse(text.trim()) {
        Ok(payload) => Ok(payload),
        Err(_) if source::format(from.as_ref()) == Some(Format::Yaml) => {
            yaml_payload(&text).map_err(|faults| invalid(faults.to_string()))
        }
        Err(error) => Err(invalid(error.to_string())),
    }
}
