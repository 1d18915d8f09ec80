//! `orbit withdraw NAME VERSION`, and `orbit reinstate`, which undoes it.

use orbit_client::{Call, Client, Idempotency};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::commands::execution::start;
use crate::cli::output::{Output, OutputFormat};

/// Stop new executions of a workflow version; its running executions continue.
#[derive(Debug, clap::Args)]
pub(crate) struct Withdraw {
    #[command(flatten)]
    target: WorkflowVersion,
}

/// Undo the withdrawal of a workflow version.
#[derive(Debug, clap::Args)]
pub(crate) struct Reinstate {
    #[command(flatten)]
    target: WorkflowVersion,
}

#[derive(Debug, clap::Args)]
struct WorkflowVersion {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    workflow: String,
    /// Workflow version.
    #[arg(value_parser = values::name)]
    version: String,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Response {
    latest: Option<String>,
}

impl RemoteCommand for Withdraw {
    fn remote(&self) -> &Remote {
        &self.target.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.target.send("withdraw", "Withdrew", client, output).await?;
        let WorkflowVersion { workflow, version, remote } = &self.target;
        super::pins::warn_after_withdrawal(client, workflow, version, output).await;
        if remote.output == OutputFormat::Table {
            output.note(format_args!(
                "tip: its executions continue; move them with `orbit migrate --filter \
                 workflow={workflow},version={version} --to VERSION`"
            ));
        }
        Ok(())
    }
}

impl RemoteCommand for Reinstate {
    fn remote(&self) -> &Remote {
        &self.target.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        self.target.send("reinstate", "Reinstated", client, output).await
    }
}

impl WorkflowVersion {
    async fn send(&self, action: &str, past_tense: &str, client: &Client, output: &mut Output) -> Result<(), Error> {
        let Self { workflow, version, remote } = self;
        let call = Call::post(["v1", "workflows", workflow, "versions", version, action], Idempotency::Idempotent);
        let next = || "check with `orbit workflows`; retrying is safe".to_owned();
        let response = match client.send(&call).await {
            Ok(response) => response,
            Err(error) => return Err(Error::from(start::explain(error, workflow, client).await).with_next_step(next)),
        };
        remote.show(&response, output, |output, Response { latest }| {
            output.line(match latest {
                Some(latest) => format!("{past_tense} {workflow} {version}. The latest version is {latest}."),
                None => format!("{past_tense} {workflow} {version}. No version is left for new executions."),
            });
        })
    }
}
