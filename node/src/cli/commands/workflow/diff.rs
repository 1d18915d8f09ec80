//! `orbit diff NAME FROM [TO]`: compares two versions of a workflow.

use orbit_client::inspection::present;
use orbit_client::{Call, Client};
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::commands::execution::start;
use crate::cli::output::{Output, counted};

/// Compare two deployed versions of a workflow step by step, and count their open executions.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example:\n  orbit diff subscription 1.0.0 1.0.1")]
pub(crate) struct Diff {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    workflow: String,
    /// The old version.
    #[arg(value_parser = values::name)]
    from: String,
    /// The new version; defaults to the latest.
    #[arg(value_parser = values::name)]
    to: Option<String>,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    name: String,
    from: ComparedVersion,
    to: ComparedVersion,
    changes: Vec<Change>,
    #[serde(default)]
    truncated: bool,
}

#[derive(Deserialize)]
struct ComparedVersion {
    version: String,
    open: usize,
    at_least: bool,
}

#[derive(Deserialize)]
struct Change {
    kind: String,
    step: Option<String>,
    field: String,
    #[serde(default, deserialize_with = "present")]
    before: Option<Box<RawValue>>,
    #[serde(default, deserialize_with = "present")]
    after: Option<Box<RawValue>>,
}

impl RemoteCommand for Diff {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let call = Call::get(["v1", "workflows", &self.workflow, "diff"]);
        match client.send(&call.query("from", Some(&self.from)).query("to", self.to.as_ref())).await {
            Ok(response) => self.remote.show(&response, output, print),
            Err(error) => Err(start::explain(error, &self.workflow, client).await.into()),
        }
    }
}

fn print(output: &mut Output, Response { name, from, to, changes, truncated }: Response) {
    for (sign, ComparedVersion { version, open, at_least }) in [("---", from), ("+++", to)] {
        let at_least = if at_least { "at least " } else { "" };
        output.line(format_args!("{sign} {name} {version} ({at_least}{})", counted(open, "open execution")));
    }
    if changes.is_empty() && !truncated {
        output.line("No differences.");
    }
    for changes in changes.chunk_by(|one, next| one.step == next.step) {
        output.line("");
        output.line(match &changes[0] {
            Change { step: Some(step), field, kind, .. } if field.is_empty() => format!("step {step} ({kind})"),
            Change { step: Some(step), .. } => format!("step {step}"),
            Change { step: None, .. } => "workflow".to_owned(),
        });
        for Change { field, before, after, .. } in changes {
            let separator = if field.is_empty() { "" } else { ": " };
            for (sign, value) in [('-', before), ('+', after)] {
                if let Some(value) = value {
                    output.line(format_args!("{sign} {field}{separator}{value}"));
                }
            }
        }
    }
    if truncated {
        output.line("");
        output.line("Further differences are left out, because they exceed the size of a response.");
    }
}
