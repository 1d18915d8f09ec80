//! `orbit task fail TOKEN --code CODE`.

use orbit_client::Client;
use serde::Serialize;
use workflow::value::Payload;

use super::callback::Callback;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::Output;

/// Fail the attempt of a deferred task; the step's retry policy applies.
#[derive(Debug, clap::Args)]
pub(crate) struct Fail {
    #[command(flatten)]
    callback: Callback,
    /// Error code that the workflow can branch on, such as CARD_REFUSED.
    #[arg(long)]
    code: String,
    /// Error message.
    #[arg(long, value_name = "TEXT")]
    message: Option<String>,
    /// Do not retry the task.
    #[arg(long)]
    fatal: bool,
    /// The task may have taken effect.
    #[arg(long)]
    unknown: bool,
    /// Additional error data: JSON, @FILE, or @- for stdin.
    #[arg(long, value_name = "JSON")]
    details: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Fail {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let request = Request {
            error_code: &self.code,
            error_message: self.message.as_deref(),
            retryable: !self.fatal,
            unknown: self.unknown,
            details: self.callback.payload(self.details.as_deref())?,
        };
        self.callback.send("fail", &request, &self.remote, client, output).await
    }
}

#[derive(Serialize)]
struct Request<'a> {
    error_code: &'a str,
    error_message: Option<&'a str>,
    retryable: bool,
    unknown: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<Payload>,
}
