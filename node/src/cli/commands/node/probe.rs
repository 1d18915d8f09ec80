//! `orbit probe`: reports a node's health as an exit code, for supervisors and containers.

use std::time::Duration;

use orbit_client as client;
use orbit_server::internal::http_builder;

use crate::cli::Error;
use crate::cli::output::Output;

const TIMEOUT: Duration = Duration::from_secs(5);

/// Probe type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    /// The node has opened its data.
    Startup,
    /// The node is alive.
    Live,
    /// The node accepts requests.
    Ready,
}

/// Probe the health port of a node; exits with code 0 if the probe passes.
#[derive(Debug, clap::Args)]
pub(crate) struct Probe {
    /// Probe type.
    #[arg(value_enum, default_value = "ready")]
    kind: Kind,
    /// Address of the health port.
    #[arg(long, env = "ORBIT_HEALTH_ADDRESS", default_value = "http://127.0.0.1:7403", value_name = "URL")]
    address: String,
}

impl Probe {
    pub(crate) fn run(&self, output: &mut Output) -> Vec<Error> {
        let path = match self.kind {
            Kind::Startup => "startupz",
            Kind::Live => "livez",
            Kind::Ready => "readyz",
        };
        let scheme = if self.address.contains("://") { "" } else { "http://" };
        let url = format!("{scheme}{}/{path}", self.address.trim_end_matches('/'));
        let request = async {
            let client = http_builder().timeout(TIMEOUT).no_proxy().build()?;
            let response = client.get(&url).send().await?;
            Ok::<_, reqwest::Error>((response.status().is_success(), response.text().await?))
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = match runtime {
            Ok(runtime) => runtime,
            Err(error) => return vec![Error::Runtime(error)],
        };
        let result = runtime.block_on(request);
        // Shut the runtime down without waiting, so that a hanging DNS lookup cannot delay the exit.
        runtime.shutdown_background();
        match result {
            Ok((true, text)) => {
                output.line(text.trim_end());
                Vec::new()
            }
            Ok((false, text)) if text.starts_with('{') => {
                vec![Error::NotReady("this is not the health port (default 7403)".to_owned())]
            }
            Ok((false, text)) => vec![Error::NotReady(text.trim_end().to_owned())],
            Err(error) => vec![Error::Client(client::Error::unreachable(&url, &error))],
        }
    }
}
