//! `orbit limit set NAME`: reads the limit, and writes it back with the changes if its revision is still the same.

use orbit_client::limits::{Limit, LimitChange, LimitDetails, Settings};
use orbit_client::{Call, Client, Response};

use super::changes::Changes;
use super::{DRY_RUN_NOTE, SetRequest, send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, permit};

/// Maximum number of attempts if concurrent changes to the limit cause revision conflicts.
const ATTEMPTS_MAX: usize = 10;

const EXAMPLES: &str = "\
Examples:
  orbit limit set bank --task 'payments.*' --concurrency 20 --rate 50/s
  orbit limit set bank --concurrency 0
  orbit limit set bank --clear rate
  orbit limit set tenant --task render --key input.tenant --concurrency 2
  orbit limit set tenant --override acme --concurrency 10
  orbit limit set tenant --remove-override acme
  orbit limit set sync --workflow sync --when-full debounce --quiet-period 30s

A new limit needs --task or --workflow, and --concurrency, --rate or a debounce. Changes apply to queued work.";

/// Create a limit, or change some of its settings; the others keep their values.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Set {
    /// Limit name.
    #[arg(value_name = "LIMIT", value_parser = values::limit_name)]
    name: String,
    #[command(flatten)]
    changes: Box<Changes>,
    /// Validate and print the result, but change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Set {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.changes.validate()?;
        let (before, response) = self.change(client).await?;
        output.warnings(&self.name, &response.read::<LimitChange>()?.warnings);
        for key in &self.changes.remove_override {
            if !before.as_ref().is_some_and(|before| before.overrides.contains_key(key)) {
                output.warnings(&self.name, &[format!("the key {} has no override", permit::quoted(key))]);
            }
        }
        self.remote.show(&response, output, |output, LimitChange { limit, outcome, .. }| {
            output.line(format_args!("{} {outcome}", limit.name));
            summary::print_settings(output, &limit.settings, before.as_ref().unwrap_or(&limit.settings));
        })?;
        if self.dry_run {
            output.note(DRY_RUN_NOTE);
        }
        Ok(())
    }
}

impl Set {
    /// Returns the previous settings and the node's response.
    async fn change(&self, client: &Client) -> Result<(Option<Settings>, Response), Error> {
        let mut attempt = 1;
        loop {
            let (revision, before) = self.read(client).await?.map(|limit| (limit.revision, limit.settings)).unzip();
            let settings = self.changes.apply(before.clone().unwrap_or_default());
            let request = SetRequest { settings: &settings, revision: revision.or(Some(0)), dry_run: self.dry_run };
            match send_change(client, &self.name, &request.call(&self.name)).await {
                Err(Error::Client(error)) if error.code() == Some("LIMIT_CONFLICT") && attempt < ATTEMPTS_MAX => {
                    attempt += 1;
                }
                result => return Ok((before, result?)),
            }
        }
    }

    /// The current limit, or `None` if the options create it.
    async fn read(&self, client: &Client) -> Result<Option<Limit>, Error> {
        match client.send(&Call::get(["v1", "limits", &self.name])).await {
            Ok(response) => Ok(Some(response.read::<LimitDetails>()?.limit)),
            Err(error) if error.code() == Some("LIMIT_NOT_FOUND") && self.changes.has_target() => Ok(None),
            Err(error) => Err(Error::from(error).with_hint("LIMIT_NOT_FOUND", "a new one needs --task or --workflow")),
        }
    }
}
