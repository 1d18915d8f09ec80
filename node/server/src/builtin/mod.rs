//! Built-in tasks, which the node runs itself: `orbit.http.request` (L13).
//!
//! ```text
//!   engine ──task──▶ worker ──▶ request ─ secret ─▶ exchange ─ connect (allow, address) ─▶ server
//!      ◀─result, by token── response ◀───────────────────┘
//! ```
//!
//! Read in this order:
//!
//! - `worker`: the in-process worker;
//! - `request`: validates a task's input and builds the request;
//! - `secret`: reads secrets at send time and redacts them from responses;
//! - `exchange`, `connect`: send the request and open connections;
//! - `reuse`: detects a pooled connection that the server closes;
//! - [`allow`], `address`: the destinations that a request may reach;
//! - `decompress`, `response`, `surrogate`, `failure`: turn the response into an output or a failure.
//!
//! Workflow authors are not trusted to access the node's own network. `docs/http-task.md` lists the threats and
//! defences.

mod address;
pub mod allow;
mod connect;
mod decompress;
mod exchange;
mod failure;
mod request;
mod response;
mod reuse;
mod secret;
mod surrogate;
mod worker;

use std::path::PathBuf;
use std::time::SystemTime;

use orbit_actors::api::Task;
use workflow::value::Payload;

use allow::Rules;
use exchange::HttpClient;
use failure::{Failure, Refusal};
use request::Call;
use secret::{Redactor, Secrets};
pub(crate) use worker::Worker;

/// Maximum size of the body that is recorded for an error response. The limit is low, because every failed attempt adds
/// a body to the history.
const ERROR_BYTES_MAX: usize = 64 << 10;

/// The `http_task.*` settings.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    /// If false, every request is refused.
    pub(crate) enabled: bool,
    /// Permitted non-public destinations.
    pub(crate) allow: Rules,
    /// Directory with one file per secret.
    pub(crate) secrets_dir: Option<PathBuf>,
    /// Largest response body that can become an output.
    pub(crate) payload_bytes_max: usize,
}

/// Runs HTTP tasks.
#[derive(Clone, Debug)]
struct Adapter {
    enabled: bool,
    secrets: Secrets,
    http_client: HttpClient,
}

impl Adapter {
    fn new(settings: Settings) -> Self {
        let http_client = HttpClient::new(settings.allow, settings.payload_bytes_max);
        Self { enabled: settings.enabled, secrets: Secrets(settings.secrets_dir), http_client }
    }

    async fn execute(&self, task: &Task) -> Result<Payload, Failure> {
        if !self.enabled {
            let message = "orbit.http.request is switched off on this node; its operator sets http_task.enabled";
            return Err(Failure::refused(Refusal::Disabled, message));
        }
        let call = Call::of(task)?;
        let mut secrets = Vec::with_capacity(call.secrets.len());
        for (header, name) in &call.secrets {
            secrets.push((header.clone(), self.secrets.read(name).await?));
        }
        let redactor = Redactor::new(secrets.iter().map(|(_, secret)| secret))?;
        let answer = self.http_client.exchange(&call, &secrets).await?;
        response::outcome(&answer, &call, &redactor, now())
    }
}

#[allow(clippy::disallowed_methods, reason = "a date in `Retry-After` refers to the wall clock")]
fn now() -> SystemTime {
    SystemTime::now()
}
