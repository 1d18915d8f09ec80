//! `orbit steps WORKFLOW`: counts the unfinished executions at each step.

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::partial::PartialOption;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, table};

/// Count the unfinished executions of a workflow at each of its steps.
#[derive(Debug, clap::Args)]
pub(crate) struct Steps {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    workflow: String,
    /// Workflow version; the latest by default.
    #[arg(long, value_parser = values::name)]
    version: Option<String>,
    #[command(flatten)]
    partial: PartialOption,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Document {
    version: String,
}

#[derive(Deserialize)]
struct Counts {
    steps: Vec<StepCount>,
    executions: u64,
    at_least: bool,
}

#[derive(Deserialize)]
struct StepCount {
    step: String,
    executions: u64,
    stuck: u64,
}

impl RemoteCommand for Steps {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let version = match &self.version {
            Some(version) => version.clone(),
            None => client.send(&Call::get(["v1", "workflows", &self.workflow])).await?.read::<Document>()?.version,
        };
        let report = self.partial.report(client, &self.remote);
        let response = report.send(&Call::get(["v1", "workflows", &self.workflow, &version, "steps"])).await?;
        self.remote.show(&response, output, |output, counts| print(output, &counts, &self.workflow, &version))?;
        report.finish()
    }
}

fn print(output: &mut Output, counts: &Counts, workflow: &str, version: &str) {
    let number = |count: u64| format!("{count}{}", if counts.at_least { "+" } else { "" });
    let rows = counts.steps.iter().map(|step| vec![step.step.clone(), number(step.executions), number(step.stuck)]);
    table::print(output, &["STEP", "EXECUTIONS", "STUCK"], rows.collect(), "no execution is at a step");
    output.note(format_args!("unfinished executions of {workflow} {version}: {}", number(counts.executions)));
    if counts.steps.iter().any(|step| step.stuck > 0) {
        output.note(format_args!("tip: `orbit list --stuck --workflow {workflow}` says why they are stuck"));
    }
}
