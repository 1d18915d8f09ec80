//! `orbit webhook apply -f FILE`: creates or replaces the webhooks of files.
//!
//! The node validates every webhook in a dry run before the first change. Each webhook is then a request of its own.

use std::path::{Path, PathBuf};

use orbit_client::webhooks::{Settings, Webhook};
use orbit_client::{self as client, Call, Client, Idempotency, Response};
use serde_json::{Value, json};
use workflow::value::Payload;

use super::{send_change, summary};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::{secret, values};
use crate::cli::commands::apply::{Document, Files};
use crate::cli::output::{Output, OutputFormat};

const EXAMPLES: &str = "\
Example file:
  {name: push, workflow: build, scheme: github}
  ---
  name: paid
  workflow: order
  signal: paid
  key: body.order_id
  ttl: 30d
  scheme: stripe
  secret_file: stripe.secret

A setting that the file omits is removed. No webhook is deleted.
`secret_file` is relative to the file. It is read only to create a webhook; change a secret with
`orbit webhook rotate`.";

/// Create or replace webhooks from files; if any is invalid, nothing changes.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Apply {
    #[command(flatten)]
    files: Files,
    /// Validate and print the outcomes, but change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
}

/// A webhook in a file. The node validates its settings.
struct WebhookDocument {
    name: String,
    settings: Settings,
    secret_file: Option<PathBuf>,
}

/// A validated change.
struct Plan<'a> {
    name: &'a str,
    outcome: &'static str,
    /// `None` if the webhook stays as it is.
    call: Option<Call>,
    /// The response to the dry run.
    preview: Response,
}

impl RemoteCommand for Apply {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let documents = self.files.load::<WebhookDocument>()?;
        let mut plans = Vec::new();
        let mut errors = Vec::new();
        for (location, document) in &documents {
            match document.plan(client).await {
                Ok(plan) => plans.push(plan),
                Err(Error::Client(client::Error::Refused(refusal))) if is_about_the_document(&refusal.code) => {
                    errors.push(WebhookDocument::invalid(format!("{location} ({})", document.name), refusal.message));
                }
                Err(error) => return Err(error),
            }
        }
        if !errors.is_empty() {
            return Err(Error::Several(errors));
        }
        let mut applied = Vec::new();
        let result = self.apply(plans, client, output, &mut applied).await;
        // Also after a failure, because a generated secret is shown only once.
        if self.remote.output != OutputFormat::Table {
            self.remote.show_text(self.remote.output, &json!({"webhooks": applied}).to_string(), output);
        }
        if self.dry_run {
            output.note("this was a dry run, and nothing has changed");
        }
        result
    }
}

impl Apply {
    async fn apply(
        &self,
        plans: Vec<Plan<'_>>,
        client: &Client,
        output: &mut Output,
        applied: &mut Vec<Value>,
    ) -> Result<(), Error> {
        for Plan { name, outcome, call, preview } in plans {
            let response = match call.filter(|_| !self.dry_run) {
                Some(call) => send_change(client, name, &call).await?,
                None => preview,
            };
            applied.push(json!({"outcome": outcome, "webhook": response.read::<Value>()?}));
            match self.remote.output {
                OutputFormat::Table if outcome == "created" && !self.dry_run => {
                    summary::print(output, client, &response.read()?, " created");
                }
                OutputFormat::Table => output.line(format_args!("{name} {outcome}")),
                _ => {}
            }
        }
        Ok(())
    }
}

fn is_about_the_document(code: &str) -> bool {
    ["INVALID_REQUEST", "WORKFLOW_NOT_FOUND", "UNKNOWN_SIGNAL"].contains(&code)
}

impl WebhookDocument {
    async fn plan(&self, client: &Client) -> Result<Plan<'_>, Error> {
        let Self { name, settings, secret_file } = self;
        let path = ["v1", "webhooks", name];
        let existing = match client.send(&Call::get(path)).await {
            Err(error) if error.code() == Some("WEBHOOK_NOT_FOUND") => None,
            response => Some(response?.read::<Webhook>()?),
        };
        let secret = secret_file.as_deref().filter(|_| existing.is_none()).map(secret::read).transpose()?;
        let call = |dry_run: bool| match &existing {
            Some(old) => {
                Call::put(path).json(&json!({"settings": settings, "revision": old.revision, "dry_run": dry_run}))
            }
            // A retry could not return the secret that the first attempt generated.
            None => Call::post(["v1", "webhooks"], Idempotency::NotIdempotent)
                .json(&json!({"name": name, "settings": settings, "secret": secret, "dry_run": dry_run})),
        };
        let preview =
            client.send(&call(true)).await.map_err(|error| Error::from(error).with_upgrade_hint("dry_run"))?;
        let outcome = match &existing {
            None => "created",
            Some(old) if old.settings == preview.read::<Webhook>()?.settings => "unchanged",
            Some(_) => "updated",
        };
        Ok(Plan { name, outcome, call: (outcome != "unchanged").then(|| call(false)), preview })
    }
}

impl Document for WebhookDocument {
    const NOUN: &str = "webhook";
    const ID_TERM: &str = "name";

    fn parse(json: &Payload) -> Result<Self, String> {
        let mut settings: Settings =
            serde_json::from_str(json.as_str()).map_err(|_| "expected an object with `name` and `workflow`")?;
        let mut take = |field: &str| match settings.remove(field) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(_) => Err(format!("`{field}` must be a string")),
        };
        let name = values::webhook_name(&take("name")?.ok_or("`name` is required")?)?;
        let secret_file = take("secret_file")?.map(PathBuf::from);
        let durations = [("ttl_ms", take("ttl")?), ("replay_window_ms", take("replay_window")?)];
        for (field, text) in durations {
            let duration = text.as_deref().map(values::duration).transpose()?;
            settings.extend(duration.map(|duration| (field.to_owned(), Value::from(duration.as_millis() as u64))));
        }
        // The priority is an expression, and a number is the simplest one.
        if let Some(priority) = settings.get_mut("priority").filter(|value| value.is_number()) {
            *priority = Value::from(priority.to_string());
        }
        Ok(Self { name, settings, secret_file })
    }

    fn id(&self) -> &str {
        &self.name
    }

    fn resolve_paths(&mut self, directory: &Path) {
        self.secret_file =
            self.secret_file.take().map(|file| if file == Path::new("-") { file } else { directory.join(file) });
    }

    fn invalid(location: String, why: String) -> Error {
        Error::InvalidWebhook { location, why }
    }
}
