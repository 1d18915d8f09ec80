//! `orbit schedule apply -f FILE`: creates or replaces the schedules of files.
//!
//! All files are validated before the first request. Each schedule is then a request of its own.

use orbit_actors::internal::preview_schedule;
use orbit_client::responses::Schedule;
use orbit_client::{self as client, Call, Client, Idempotency, Response};
use orbit_server::internal::parse_error;
use workflow::expression::text::parse_duration_ms;
use workflow::value::Payload;

use super::settings::{OVERLAP_POLICIES, Settings};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::commands::apply::{Document, Files, Replaceable, send_each};
use crate::cli::output::Output;

const EXAMPLES: &str = "\
Example file:
  schedule_id: nightly
  workflow: report
  cron: '0 2 * * *'
  timezone: Europe/Berlin
  ---
  {schedule_id: poll, workflow: sync, interval: 15m}

The other fields are version, input, overlap, catch_up_window, jitter, paused, fairness_key and priority. An absent \
field returns to its default, except that a paused schedule stays paused. No schedule is deleted.";

/// Create or replace schedules from files; repeating it changes nothing.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Apply {
    #[command(flatten)]
    files: Files,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Apply {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = |settings: &Settings| Call::post(["v1", "schedules"], Idempotency::Idempotent).json(settings);
        send_each(&self.files.load::<Settings>()?, call, client, &self.remote, output).await
    }
}

impl Document for Settings {
    const NOUN: &str = "schedule";
    const ID_TERM: &str = "id";

    /// Parses one schedule, and checks the settings that do not depend on its workflow.
    fn parse(document: &Payload) -> Result<Self, String> {
        if !document.as_str().starts_with('{') {
            return Err("expected an object with `schedule_id`, `workflow`, and `cron` or `interval`".to_owned());
        }
        let settings: Self =
            serde_path_to_error::deserialize(&mut serde_json::Deserializer::from_str(document.as_str()))
                .map_err(|error| parse_error::of_body(&error.path().to_string(), error.inner()))?;
        values::schedule_id(&settings.schedule_id)?;
        if settings.workflow.as_deref().is_none_or(str::is_empty) {
            return Err("`workflow` is required".to_owned());
        }
        preview_schedule(&settings.preview_request(), values::now_ms()).map_err(|error| error.message)?;
        if settings.overlap.as_deref().is_some_and(|policy| !OVERLAP_POLICIES.contains(&policy)) {
            return Err(format!("`overlap` must be one of {}", OVERLAP_POLICIES.join(", ")));
        }
        for (name, value) in [("catch_up_window", &settings.catch_up_window), ("jitter", &settings.jitter)] {
            if value.as_deref().is_some_and(|text| parse_duration_ms(text).is_none()) {
                return Err(format!("`{name}` must be a duration such as 30s or 1h30m"));
            }
        }
        if settings.priority.is_some_and(|priority| !(1..=5).contains(&priority)) {
            return Err("`priority` must be from 1 to 5".to_owned());
        }
        Ok(Self { replace: true, ..settings })
    }

    fn id(&self) -> &str {
        &self.schedule_id
    }

    fn invalid(location: String, why: String) -> Error {
        Error::InvalidSchedule { location, why }
    }
}

impl Replaceable for Settings {
    fn outcome(response: &Response) -> Result<(String, Vec<String>), client::Error> {
        response.read().map(|Schedule { change, warnings, .. }| (change.unwrap_or_default(), warnings))
    }
}
