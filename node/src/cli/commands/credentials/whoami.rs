//! `orbit whoami`: shows the caller's name and permissions.

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::output::Output;

/// Show what your credential permits.
#[derive(Debug, clap::Args)]
pub(crate) struct Whoami {
    #[command(flatten)]
    remote: Remote,
}

#[derive(Deserialize)]
struct Caller {
    name: Option<String>,
    actions: Vec<String>,
    workflows: Vec<String>,
    #[serde(default)]
    ids: Vec<String>,
    payloads: Option<bool>,
}

impl RemoteCommand for Whoami {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let response = client.send(&Call::get(["v1", "caller"])).await?;
        self.remote.show(&response, output, |output, caller: Caller| {
            output.line(format_args!("caller     {}", caller.name.as_deref().unwrap_or("anonymous")));
            output.line(format_args!("actions    {}", caller.actions.join(", ")));
            output.line(format_args!("workflows  {}", caller.workflows.join(", ")));
            if !caller.ids.is_empty() {
                output.line(format_args!("ids        {}", caller.ids.join(", ")));
            }
            if caller.payloads == Some(false) {
                output.line("payloads   hidden");
            }
        })
    }
}
