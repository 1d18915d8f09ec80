//! `orbit webhook deliveries NAME`.

use orbit_client::webhooks::{self, Delivery};
use orbit_client::{Call, Client};

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, permit, table, time};

/// List the recent requests to a webhook and their outcomes, newest first.
#[derive(Debug, clap::Args)]
pub(crate) struct Deliveries {
    /// Webhook name.
    #[arg(value_name = "WEBHOOK", value_parser = values::webhook_name)]
    name: String,
    /// Maximum number of deliveries, up to 1,000; defaults to 100.
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    limit: Option<u32>,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Deliveries {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "webhooks", &self.name, "deliveries"]).query("limit", self.limit);
        self.remote.show(&client.send(&call).await?, output, |output, webhooks::Deliveries { deliveries }| {
            let headings = ["RECEIVED", "OUTCOME", "DELIVERY", "EXECUTION", "KEY", "ERROR"];
            table::print(output, &headings, deliveries.into_iter().map(row).collect(), "No recent deliveries.");
        })
    }
}

fn row(delivery: Delivery) -> Vec<String> {
    vec![
        time::seconds(delivery.received_at_ms),
        delivery.outcome,
        delivery.delivery_id.unwrap_or_default(),
        delivery.execution_id.unwrap_or_default(),
        delivery.key.as_deref().map(permit::quoted).unwrap_or_default(),
        delivery.error_code.into_iter().chain(delivery.error_message).collect::<Vec<_>>().join(" "),
    ]
}
