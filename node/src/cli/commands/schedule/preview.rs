//! `orbit schedule preview`: computes times without a node.

use orbit_actors::internal::preview_schedule;
use orbit_client::Client;
use orbit_wire::api as pb;
use serde_json::json;

use super::settings::Timing;
use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, OutputFormat};

const EXAMPLES: &str = "\
Examples:
  orbit schedule preview --cron '0 9 * * MON#1' --count 12
  orbit schedule preview --cron '30 2 * * *' --timezone Europe/Berlin \\
    --after 2027-03-26T12:00:00Z";

/// Print the next times of a cron expression or an interval; needs no node.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES, group = Timing::required())]
pub(crate) struct Preview {
    #[command(flatten)]
    timing: Timing,
    /// Print only times after this one, in RFC 3339; defaults to now.
    #[arg(long, value_name = "TIME", value_parser = values::time_ms)]
    after: Option<u64>,
    /// Number of times.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    count: u32,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Preview {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, _: &Client, output: &mut Output) -> Result<(), Error> {
        let timing = self.timing.settings().preview_request();
        let request = pb::PreviewScheduleRequest { after_ms: self.after, count: Some(self.count), ..timing };
        let preview =
            preview_schedule(&request, values::now_ms()).map_err(orbit_server::internal::error::Error::from)?;
        for warning in &preview.warnings {
            output.note(format_args!("warning: {warning}"));
        }
        let zone = summary::zone(request.timezone.as_deref());
        match self.remote.output {
            OutputFormat::Table => preview.next_at_ms.iter().for_each(|at_ms| output.line(zone.display(*at_ms))),
            format => {
                let body = json!({ "next_at_ms": preview.next_at_ms, "warnings": preview.warnings });
                self.remote.show_text(format, &body.to_string(), output);
            }
        }
        Ok(())
    }
}
