//! `orbit start NAME`: starts an execution, and optionally waits for it.

use std::time::Duration;

use orbit_client::responses::{StartState, StartWarning, Started, State, Workflows};
use orbit_client::{self as client, Call, Client, Idempotency, Response};
use serde::Serialize;
use workflow::value::Payload;

use super::follow;
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values::payload;
use crate::cli::args::{help, suggestion, values};
use crate::cli::output::{Output, OutputFormat, time, wording};

/// Start an execution of a workflow.
#[derive(Debug, clap::Args)]
#[command(after_help = help::START)]
pub(crate) struct Start {
    /// Workflow name.
    #[arg(value_parser = values::name)]
    name: String,
    /// Workflow version; defaults to the latest.
    #[arg(long)]
    version: Option<String>,
    /// Workflow input: JSON, @FILE, or @- for stdin.
    #[arg(long, value_name = "JSON")]
    input: Option<String>,
    /// Execution id; repeated starts with the same id, workflow and input create one execution.
    #[arg(long, value_parser = values::execution_id)]
    id: Option<String>,
    /// Delay the first step until this time, such as 2027-01-31T09:00:00+01:00.
    #[arg(long, value_name = "TIME", value_parser = values::time_ms)]
    at: Option<u64>,
    /// Delay the first step by this long, such as 90m or 3d.
    #[arg(long, value_name = "DURATION", value_parser = values::duration, conflicts_with = "at")]
    after: Option<Duration>,
    /// Wait for the execution to finish; exit with code 1 unless it is COMPLETED.
    #[arg(long)]
    wait: bool,
    /// If a limit replaces the execution with a newer one, wait for that one.
    #[arg(long, requires = "wait")]
    follow: bool,
    /// Print the id and nothing else.
    #[arg(short, long, conflicts_with = "output")]
    quiet: bool,
    /// Fairness key: within a priority, tasks are dispatched round-robin across keys.
    #[arg(long, value_name = "KEY")]
    fairness_key: Option<String>,
    /// Priority, from 1 (highest) to 5.
    #[arg(long, value_parser = clap::value_parser!(u8).range(1..=5))]
    priority: Option<u8>,
    #[command(flatten)]
    remote: Remote,
}

#[derive(Serialize)]
struct Request<'a> {
    workflow: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    input: Option<Payload>,
    execution_id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    fairness_key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    priority: Option<u8>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_at_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_after_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    wait_ms: Option<u64>,
}

/// The time for which the start itself waits for the end. It is short, because the id is printed only afterwards.
const FIRST_WAIT_MS: u64 = 250;

/// Sends a start. A node before 0.9.0 refuses `wait_ms`, and so does any node if the caller may not read.
async fn send(client: &Client, mut request: Request<'_>) -> Result<Response, client::Error> {
    loop {
        let call = Call::post(["v1", "executions"], Idempotency::Idempotent).json(&request);
        let call = if request.wait_ms.is_some() { call.with_retry_age() } else { call };
        let result = client.send(&call).await;
        let is_refused = matches!(&result, Err(error @ client::Error::Refused(_)) if !error.is_transient());
        // An earlier attempt may have run the execution, and an ordinary start would run it again.
        let may_have_expired = matches!(&result, Err(error) if error.code() == Some("NOT_FOUND"));
        if !is_refused || may_have_expired || request.wait_ms.take().is_none() {
            return result;
        }
    }
}

/// The final state in the response to a start, if it has one.
fn final_state(response: &Response) -> Result<Option<Response>, Error> {
    let Some(state) = response.read::<StartState>()?.state else { return Ok(None) };
    let state = Response::ok(state.get().to_owned());
    Ok(state.read::<State>()?.is_finished().then_some(state))
}

impl RemoteCommand for Start {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let input = self.input.as_deref().map(payload).transpose()?;
        // Generate an execution id if none was given, so that retries are safe.
        let id = self.id.clone().unwrap_or_else(|| uuid::Uuid::now_v7().to_string());
        let request = Request {
            workflow: &self.name,
            version: self.version.as_deref(),
            input,
            execution_id: &id,
            fairness_key: self.fairness_key.as_deref(),
            priority: self.priority,
            start_at_ms: self.at,
            start_after_ms: self.after_ms(),
            wait_ms: (self.wait && !self.follow).then_some(FIRST_WAIT_MS),
        };
        let response = match send(client, request).await {
            Ok(response) => response,
            Err(error) => {
                let error = Error::from(explain(error, &self.name, client).await).with_execution_id(&id);
                let hint = "pass the input with --input JSON or --input @FILE";
                return Err(if self.input.is_none() { error.with_hint("INVALID_INPUT", hint) } else { error });
            }
        };
        // A generated id cannot have run before.
        if let Some(warning) = response.read::<StartWarning>()?.warning.filter(|_| self.id.is_some()) {
            output.note(format_args!("warning: {warning}"));
        }
        if !self.wait {
            return self
                .remote
                .show(&response, output, |output, started: Started| output.line(self.describe(&started)));
        }
        let started: Started = response.read()?;
        if self.remote.output == OutputFormat::Table {
            output.line(self.describe(&started));
            output.flush();
        }
        let waited = match final_state(&response)? {
            Some(state) => Ok(state),
            None if self.follow => follow::wait_for_successor(client, &started.execution_id).await,
            None => follow::wait(client, &started.execution_id).await,
        };
        let response = waited.map_err(|error| {
            let error = error.after_start(&started.execution_id);
            if let Error::WaitFailed { error, .. } = &error {
                self.remote.show_refusal(&Error::Client((**error).clone()), output);
            }
            error
        })?;
        let state: State = response.read()?;
        match self.remote.output {
            OutputFormat::Table if self.quiet => {}
            OutputFormat::Table => follow::print_end(&state, output),
            format => self.remote.show_text(format, &response.text, output),
        }
        follow::require_completed(&state)
    }
}

impl Start {
    /// The start time, if it is in the future by this machine's clock.
    fn delayed_until_ms(&self) -> Option<u64> {
        let now_ms = values::now_ms();
        self.at.or(self.after_ms().map(|delay_ms| now_ms.saturating_add(delay_ms))).filter(|at_ms| *at_ms > now_ms)
    }

    fn after_ms(&self) -> Option<u64> {
        self.after.map(|delay| u64::try_from(delay.as_millis()).unwrap_or(u64::MAX))
    }

    fn describe(&self, started: &Started) -> String {
        let Started { execution_id, run, created } = started;
        match created {
            _ if self.quiet => execution_id.clone(),
            true => match self.delayed_until_ms() {
                Some(at_ms) => format!("{execution_id} created; it starts at {}", time::seconds(at_ms)),
                None => format!("{execution_id} started"),
            },
            false => wording::already_started(execution_id, run),
        }
    }
}

/// Adds a "did you mean" suggestion to a `WORKFLOW_NOT_FOUND` error.
pub(crate) async fn explain(error: client::Error, workflow: &str, client: &Client) -> client::Error {
    let client::Error::Refused(mut refusal) = error else { return error };
    if refusal.code == "WORKFLOW_NOT_FOUND"
        // Omit the suggestion if listing fails, for example because the caller may not list workflows.
        && let Ok(response) = client.once(&Call::get(["v1", "workflows"])).await
        && let Ok(Workflows { workflows }) = response.read()
    {
        let known = workflows.iter().map(|workflow| workflow.name.as_str()).filter(|name| *name != workflow);
        refusal.message += &suggestion::did_you_mean(workflow, known);
    }
    client::Error::Refused(refusal)
}
