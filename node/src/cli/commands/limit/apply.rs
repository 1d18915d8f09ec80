//! `orbit limit apply -f FILE`: creates or replaces the limits of files.
//!
//! The node validates every limit in a dry run before the first change. Each limit is then a request of its own.

use std::collections::BTreeMap;

use orbit_actors::internal::check_limit_count;
use orbit_client::limits::{LimitChange, Limits};
use orbit_client::{self as client, Call, Client, Response};
use orbit_server::internal::parse_error;
use serde_json::{Map, Value};
use workflow::value::Payload;

use super::{DRY_RUN_NOTE, SetRequest};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::commands::apply::{Document, Files, Replaceable, send_each};
use crate::cli::output::Output;

const FIELDS: [&str; 16] = [
    "name",
    "task",
    "workflow",
    "key",
    "concurrency",
    "rate",
    "burst",
    "when_full",
    "overrides",
    "key_per_run",
    "fair",
    "quiet_period",
    "max_delay",
    "queue_timeout",
    "within",
    "locked",
];

const EXAMPLES: &str = "\
Example file:
  {name: bank, task: 'payments.*', rate: 50/s, burst: 10}
  ---
  name: sync
  workflow: sync
  key: input.customer
  concurrency: 1
  when_full: queue
  overrides:
    acme: {concurrency: 5}

A setting or override that the file omits is removed. No limit is deleted.";

/// Create or replace limits from files; if any is invalid, nothing changes.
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

impl RemoteCommand for Apply {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let limits = self.files.load::<LimitDocument>()?;
        validate(client, &limits, output).await?;
        let call = |LimitDocument { name, settings }: &LimitDocument| {
            SetRequest { settings, revision: None, dry_run: self.dry_run }.call(name)
        };
        send_each(&limits, call, client, &self.remote, output).await?;
        if self.dry_run {
            output.note(DRY_RUN_NOTE);
        }
        Ok(())
    }
}

/// Reports every limit that the node would refuse.
async fn validate(client: &Client, limits: &[(String, LimitDocument)], output: &mut Output) -> Result<(), Error> {
    // Check the total number of limits here, because each dry run on the node sees only one of the new limits.
    let existing: Limits = client.send(&Call::get(["v1", "limits"])).await?.read()?;
    let mut locks: BTreeMap<_, _> =
        existing.limits.iter().map(|limit| (&limit.name, limit.settings.locked == Some(true))).collect();
    let mut errors = Vec::new();
    for (location, LimitDocument { name, settings }) in limits {
        let invalid = |why| LimitDocument::invalid(format!("{location} ({name})"), why);
        let was_locked = locks.insert(name, settings.get("locked") == Some(&Value::Bool(true)));
        if was_locked == Some(true) && !settings.contains_key("locked") {
            output.note(format_args!("{location} unlocks the limit {name}; add `locked: true` to keep it locked"));
        }
        if let Err(error) = check_limit_count(locks.len(), locks.values().filter(|locked| !**locked).count()) {
            errors.push(invalid(error.message));
            break;
        }
        match client.send(&SetRequest { settings, revision: None, dry_run: true }.call(name)).await {
            Ok(_) => {}
            Err(client::Error::Refused(refusal)) if refusal.code == "INVALID_REQUEST" => {
                errors.push(invalid(refusal.message));
            }
            Err(error) => {
                let code = error.code().unwrap_or_default().to_owned();
                errors
                    .push(Error::from(error).with_hint(&code, &format!("stopped at {name}, and nothing was applied")));
                break;
            }
        }
    }
    if errors.is_empty() { Ok(()) } else { Err(Error::Several(errors)) }
}

/// A limit in a file. The node validates the values of its settings.
struct LimitDocument {
    name: String,
    settings: Map<String, Value>,
}

impl Document for LimitDocument {
    const NOUN: &str = "limit";
    const ID_TERM: &str = "name";

    fn parse(json: &Payload) -> Result<Self, String> {
        let mut settings: Map<String, Value> = serde_json::from_str(json.as_str())
            .map_err(|_| "expected an object with `name`, `task` or `workflow`, and `concurrency` or `rate`")?;
        if let Some(field) = settings.keys().find(|field| !FIELDS.contains(&field.as_str())) {
            return Err(parse_error::unknown("field", field, FIELDS.into_iter()));
        }
        match settings.remove("name") {
            Some(Value::String(name)) => Ok(Self { name: values::limit_name(&name)?, settings }),
            Some(_) => Err("`name` must be a string".to_owned()),
            None => Err("`name` is required".to_owned()),
        }
    }

    fn id(&self) -> &str {
        &self.name
    }

    fn invalid(location: String, why: String) -> Error {
        Error::InvalidLimit { location, why }
    }
}

impl Replaceable for LimitDocument {
    fn outcome(response: &Response) -> Result<(String, Vec<String>), client::Error> {
        response.read().map(|LimitChange { outcome, warnings, .. }| (outcome, warnings))
    }
}
