//! `orbit redrive ID`: lets a failed execution go on, or moves suspended units of one that runs.

use clap::ValueEnum;
use serde::Serialize;
use workflow::value::Payload;

use super::bulk::{BulkAction, BulkOptions};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, counted};
use crate::client::responses::State;
use crate::client::{Call, Client, Idempotency};

/// Continue a failed execution from the point of failure, or retry, resolve or fail suspended units.
#[derive(Debug, clap::Args)]
pub(crate) struct Redrive {
    /// Execution id.
    #[arg(value_parser = values::execution_id, required_unless_present = "filter")]
    id: Option<String>,
    /// Key of a unit to redrive; may be repeated. Defaults to all failed, cancelled and suspended units.
    #[arg(long = "step", value_name = "KEY")]
    steps: Vec<String>,
    /// Action to apply to the units.
    #[arg(long, value_enum, default_value_t = Action::Retry)]
    action: Action,
    /// Output of resolved units: JSON, @FILE, or @- for stdin; defaults to null.
    #[arg(long, value_name = "JSON")]
    value: Option<String>,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

/// Action to apply to the units.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    /// Retry the units.
    Retry,
    /// Mark the units as succeeded, with --value as their output.
    Resolve,
    /// Fail the units.
    Fail,
}

#[derive(Serialize)]
struct Request<'a> {
    #[serde(skip_serializing_if = "<[String]>::is_empty")]
    steps: &'a [String],
    action: Action,
    #[serde(skip_serializing_if = "Option::is_none")]
    output: Option<Payload>,
}

impl RemoteCommand for Redrive {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let value = self.value.as_deref().map(values::payload).transpose()?;
        let Some(id) = self.bulk.single_id(self.id.as_ref())? else {
            let action = BulkAction {
                action: "redrive",
                steps: &self.steps,
                redrive_action: Some(self.action),
                output: value,
                ..BulkAction::default()
            };
            return self.bulk.act(&self.remote, client, output, &action).await;
        };
        let request = Request { steps: &self.steps, action: self.action, output: value };
        // Once more could move what has failed again since.
        let call = Call::post(["v1", "executions", id, "redrive"], Idempotency::NotIdempotent).json(&request);
        let next = || format!("check `orbit history {id}` for a recent WorkflowRedriven event");
        let answer = client.send(&call).await.map_err(|error| Error::from(error).with_next_step(next))?;
        self.remote.show(&answer, output, |output, state: State| {
            let State { execution_id, status, attention, .. } = &state;
            let open = match attention {
                0 => String::new(),
                count => {
                    format!(", {} suspended; `orbit show {execution_id}` names them", counted(*count as usize, "unit"))
                }
            };
            let goes_on = if state.is_over() || *attention > 0 {
                String::new()
            } else {
                format!(", goes on; `orbit watch {execution_id}` shows how")
            };
            output.line(format_args!("{execution_id} {status}{open}{goes_on}"));
        })
    }
}
