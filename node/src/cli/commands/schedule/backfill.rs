//! `orbit schedule backfill ID`.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;
use serde_json::json;
use workflow::expression::text::parse_duration_ms;

use super::send_change;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, counted, time};

const EXAMPLES: &str = "\
Examples:
  orbit schedule backfill nightly --from 7d
  orbit schedule backfill nightly \\
    --from 2026-01-01T00:00:00+01:00 --to 2026-02-01T00:00:00+01:00

An occurrence whose execution is still retained does not run again. `orbit schedule pause ID` stops a backfill.";

/// Run the occurrences of a past period, in order.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Backfill {
    /// Schedule id.
    #[arg(value_name = "ID", value_parser = values::schedule_id)]
    schedule: String,
    /// Start of the period, inclusive: RFC 3339, or an age such as 7d.
    #[arg(long, value_name = "TIME", value_parser = past_time_ms)]
    from: u64,
    /// End of the period, exclusive; defaults to now.
    #[arg(long, value_name = "TIME", value_parser = past_time_ms)]
    to: Option<u64>,
    /// Run every occurrence that becomes due meanwhile, in turns with the backfill; by default only the first runs.
    #[arg(long)]
    keep_live: bool,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct BackfillResponse {
    occurrences: usize,
    #[serde(default)]
    warnings: Vec<String>,
}

fn past_time_ms(text: &str) -> Result<u64, String> {
    match parse_duration_ms(text) {
        Some(age_ms) => Ok(values::now_ms().saturating_sub(age_ms)),
        None => values::time_ms(text).map_err(|expected| format!("{expected}, or an age such as 7d")),
    }
}

impl RemoteCommand for Backfill {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let id = self.schedule.as_str();
        let period = [self.from, self.to.unwrap_or_else(values::now_ms)];
        let [from, to] = period.map(|ms| time::milliseconds(ms).replace(' ', "T"));
        let mut body = json!({ "from": from, "to": to });
        if self.keep_live {
            body["keep_live"] = true.into();
        }
        // Do not retry: the period could be queued twice, and executions that expire in between would run again.
        let call = Call::post(["v1", "schedules", id, "backfill"], Idempotency::NotIdempotent);
        let response = send_change(client, id, &call.json(&body)).await?;
        self.remote.show(&response, output, |output, BackfillResponse { occurrences, warnings }| {
            output.line(format_args!("{id}: {} queued", counted(occurrences, "occurrence")));
            output.warnings(id, &warnings);
            if occurrences > 0 {
                output.note(format_args!("follow the backfill with `orbit schedule show {id}`"));
            }
        })
    }
}
