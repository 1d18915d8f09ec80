//! `orbit eval ID EXPRESSION`: evaluates an expression on an execution.

use orbit_client::inspection::Evaluation;
use orbit_client::{Call, Client};
use serde_json::json;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::Output;

/// Evaluate an expression on an execution, without changing it.
#[derive(Debug, clap::Args)]
pub(crate) struct Eval {
    /// Execution id.
    #[arg(value_parser = values::execution_id)]
    id: String,
    /// An expression over `input`, `steps` and `execution`, such as 'steps.charge.output'.
    expression: String,
    #[command(flatten)]
    remote: Remote,
}

impl RemoteCommand for Eval {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::read_only_post(["v1", "executions", &self.id, "evaluate"]);
        let response = client.send(&call.json(&json!({"expression": self.expression}))).await?;
        self.remote.show(&response, output, |output, Evaluation { value }| output.data(value.get()))
    }
}
