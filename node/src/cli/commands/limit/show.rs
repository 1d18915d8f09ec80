//! `orbit limit show NAME`.

use orbit_client::limits::{KeyUsage, LimitDetails, Permit};
use orbit_client::{Call, Client};

use super::summary;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, permit, table, time};

/// Show a limit with its busiest keys, who holds them and who waits.
#[derive(Debug, clap::Args)]
pub(crate) struct Show {
    /// Limit name.
    #[arg(value_name = "LIMIT", value_parser = values::limit_name)]
    name: String,
    /// List the holders and waiters of this value of the key.
    #[arg(long, allow_hyphen_values = true)]
    key: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Show {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "limits", &self.name]).query("key", self.key.as_ref())).await?;
        self.remote.show(&response, output, print)
    }
}

fn print(output: &mut Output, LimitDetails { limit, keys, sampled }: LimitDetails) {
    let totals = limit.usage.as_ref().map(|usage| format!(": {} held, {} waiting", usage.held, usage.waiting));
    output.line(format_args!("{}{}", limit.name, totals.unwrap_or_default()));
    summary::print_settings(output, &limit.settings, &limit.settings);
    output.field("revision", [format!("{}, since {}", limit.revision, time::seconds(limit.updated_at_ms))]);
    output.line("");
    if let [only] = &keys[..] {
        let key = limit.settings.key.as_ref().map(|_| format!("Key {}: ", permit::quoted(&only.key)));
        output.line(format_args!("{}{}", key.unwrap_or_default(), permit::counts(only)));
        print_permits(output, only);
    } else {
        let rows = keys.iter().map(key_row).collect();
        table::print(output, &["KEY", "HELD", "WAITING", "RATE", "HELD BY"], rows, "No holders and no waiters.");
        if let Some(usage) = limit.usage.as_ref().filter(|usage| !keys.is_empty() && usage.keys > keys.len() as u64) {
            let choice = if sampled { ", chosen from a sample" } else { "" };
            output.note(format_args!("{} of {} keys{choice}; --key KEY shows any other", keys.len(), usage.keys));
        }
    }
    summary::print_usage_warnings(output, &[limit]);
}

fn key_row(key: &KeyUsage) -> Vec<String> {
    vec![
        permit::quoted(&key.key),
        permit::held(key),
        key.waiting.to_string(),
        key.rate.clone().unwrap_or_default(),
        permit::holders(key).unwrap_or_default(),
    ]
}

fn print_permits(output: &mut Output, key: &KeyUsage) {
    // Put the execution id in the last column, which has room for long values.
    let row = |state: &str, Permit { execution_id, workflow, unit, since_ms }: &Permit| {
        let unit = unit.clone().unwrap_or_default();
        vec![state.to_owned(), time::seconds(*since_ms), workflow.clone(), unit, execution_id.clone()]
    };
    let holders = key.holders.iter().map(|holder| row("holds", holder));
    let rows: Vec<_> = holders.chain(key.waiters.iter().map(|waiter| row("waits", waiter))).collect();
    let more = (key.held + key.waiting).saturating_sub(rows.len() as u64);
    for line in table::lines(&["STATE", "SINCE", "WORKFLOW", "UNIT", "EXECUTION"], rows) {
        output.line(line);
    }
    if more > 0 {
        output.line(format_args!("{more} not shown"));
    }
}
