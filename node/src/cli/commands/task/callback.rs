//! The completion token as an argument, and the request that uses it.

use orbit_client::responses::ResultResponse;
use orbit_client::{Call, Client, Idempotency};
use serde::Serialize;
use workflow::value::Payload;

use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::args::{secret, values};
use crate::cli::output::Output;

#[derive(Debug, clap::Args)]
pub(super) struct Callback {
    /// The task's completion token, @FILE, or @- for stdin. No other credential is needed.
    #[arg(value_parser = values::name)]
    completion_token: String,
}

impl Callback {
    /// Reads the command's JSON argument.
    pub(super) fn payload(&self, given: Option<&str>) -> Result<Option<Payload>, Error> {
        if given == Some("@-") && self.completion_token == "@-" {
            return Err(Error::Usage("the token and the JSON cannot both come from stdin".to_owned()));
        }
        given.map(values::payload).transpose()
    }

    /// Reports the result. `action` is `complete` or `fail`.
    pub(super) async fn send(
        &self,
        action: &str,
        body: &impl Serialize,
        remote: &Remote,
        client: &Client,
        output: &mut Output,
    ) -> Result<(), Error> {
        let token = match self.completion_token.strip_prefix('@') {
            Some(file) => secret::read(file.as_ref())?,
            None => self.completion_token.clone(),
        };
        let call = Call::post(["v1", "callbacks", &token, action], Idempotency::Idempotent).json(body);
        let next = || "running the same command again is safe".to_owned();
        let response = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        remote.show(&response, output, |output, result: ResultResponse| {
            if result.accepted {
                output.line("result accepted");
            }
        })?;
        match response.read()? {
            ResultResponse { accepted: true, .. } => Ok(()),
            ResultResponse { reason, .. } => Err(Error::NotAccepted(reason.unwrap_or_default())),
        }
    }
}
