//! `orbit signal ID NAME [PAYLOAD]`: sends a signal, and optionally starts the execution.

use std::time::Duration;

use orbit_client::correlation::SignalReceipt;
use orbit_client::responses::{Signalled, StartWarning};
use orbit_client::{Call, Client, Idempotency};
use serde::Serialize;
use workflow::value::Payload;

use super::bulk::{BulkAction, BulkOptions};
use super::{preview, reply, start};
use crate::cli::Error;
use crate::cli::args::remote::{Remote, RemoteCommand};
use crate::cli::args::values;
use crate::cli::output::{Output, time, wording};

/// Send a signal to an execution, or by correlation key.
#[derive(Debug, clap::Args)]
#[command(override_usage = "orbit signal [OPTIONS] <ID> <NAME> [JSON]\n       \
                            orbit signal [OPTIONS] --key <KEY> <WORKFLOW> <NAME> [JSON]\n       \
                            orbit signal [OPTIONS] --filter <KEY=VALUE,…> <NAME> [JSON]")]
pub(crate) struct Signal {
    /// Execution id (the workflow with --key; omit with --filter), signal name and payload. The payload is JSON, @FILE,
    /// or @- for stdin; it defaults to {}.
    #[arg(value_name = "ID NAME JSON", required = true, num_args = 1..=3)]
    words: Vec<String>,
    /// Correlation key: the signal goes to the wait of the workflow that has this key, now or later.
    #[arg(long, allow_hyphen_values = true, value_parser = values::correlation_key)]
    #[arg(conflicts_with_all = ["BulkOptions", "start_workflow", "start_version", "start_input", "dry_run"])]
    key: Option<String>,
    /// Time for which a keyed signal is kept if nothing waits for it; defaults to 7d.
    #[arg(long, value_name = "DURATION", value_parser = values::duration, requires = "key")]
    #[arg(conflicts_with_all = ["filter", "start_workflow", "dry_run"])]
    ttl: Option<Duration>,
    /// Deduplication id: signals sent with the same id are delivered once.
    #[arg(long, value_name = "ID", conflicts_with = "filter")]
    dedup_id: Option<String>,
    /// If the execution does not exist, start it with this workflow, atomically with the signal.
    #[arg(long, value_name = "WORKFLOW", conflicts_with = "filter")]
    start_workflow: Option<String>,
    /// Workflow version; defaults to the latest.
    #[arg(long, value_name = "VERSION", requires = "start_workflow")]
    start_version: Option<String>,
    /// Workflow input: JSON, @FILE, or @- for stdin.
    #[arg(long, value_name = "JSON", requires = "start_workflow")]
    start_input: Option<String>,
    /// Fairness key of the started execution: within a priority, tasks are dispatched round-robin across keys.
    #[arg(long, value_name = "KEY", requires = "start_workflow", conflicts_with_all = ["key", "filter", "dry_run"])]
    start_fairness_key: Option<String>,
    /// Priority of the started execution, from 1 (highest) to 5.
    #[arg(long, value_name = "PRIORITY", value_parser = clap::value_parser!(u8).range(1..=5))]
    #[arg(requires = "start_workflow", conflicts_with_all = ["key", "filter", "dry_run"])]
    start_priority: Option<u8>,
    /// Wait up to this long for the workflow's reply, and print it.
    #[arg(long, value_name = "DURATION", value_parser = values::duration)]
    #[arg(conflicts_with_all = ["key", "filter", "dry_run"])]
    wait: Option<Duration>,
    /// Only show what would follow.
    #[arg(long, conflicts_with_all = ["dedup_id", "start_workflow"])]
    dry_run: bool,
    #[command(flatten)]
    remote: Remote,
    #[command(flatten)]
    bulk: BulkOptions,
}

#[derive(Serialize)]
struct WithStart<'a> {
    workflow: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    version: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    input: Option<Payload>,
    #[serde(skip_serializing_if = "Option::is_none")]
    payload: Option<Payload>,
    dedup_id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    fairness_key: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    priority: Option<u8>,
}

impl RemoteCommand for Signal {
    fn remote(&self) -> &Remote {
        &self.remote
    }

    async fn execute(&self, client: &Client, output: &mut Output) -> Result<(), Error> {
        let starts = ("--start-workflow", self.start_workflow.is_some());
        output.warn_if_ignored(("--start-version", self.start_version.is_some()), starts);
        output.warn_if_ignored(("--start-input", self.start_input.is_some()), starts);
        output.warn_if_ignored(("--ttl", self.ttl.is_some()), ("--key", self.key.is_some()));
        if self.bulk.is_given() {
            let action = self.action(&self.words)?;
            if self.dry_run {
                return preview::matching(&self.bulk, &self.remote, client, output, &action).await;
            }
            return self.bulk.act(&self.remote, client, output, &action).await;
        }
        if self.dry_run {
            let (id, rest) = self.split_id()?;
            return preview::one(&id, &self.remote, client, output, &self.action(rest)?).await;
        }
        // Generate a deduplication id if none was given, so that retries are safe.
        let dedup_id = self.dedup_id.clone().unwrap_or_else(|| uuid::Uuid::now_v7().to_string());
        let response = match client.send(&self.call(&dedup_id)?).await {
            Ok(response) => response,
            Err(error) => {
                let error = match &self.start_workflow {
                    Some(workflow) => start::explain(error, workflow, client).await,
                    None => error,
                };
                return Err(
                    Error::from(error).with_next_step(|| format!("retrying with --dedup-id {dedup_id} is safe"))
                );
            }
        };
        if let Some(warning) = response.read::<StartWarning>()?.warning {
            output.note(format_args!("warning: {warning}"));
        }
        if let Some(timeout) = self.wait {
            return reply::wait((response.read()?, &dedup_id), timeout, &self.remote, client, output).await;
        }
        if self.key.is_some() {
            return self.remote.show(&response, output, |output, receipt| self.print_receipt(output, receipt));
        }
        self.remote.show(&response, output, |output, signalled: Signalled| {
            let Signalled { execution_id, run, signal, seq, created, .. } = signalled;
            let event = if run > 1 { format!("{seq} of run {run}") } else { seq.to_string() };
            let describe = if created == Some(true) { wording::started_and_signalled } else { wording::signalled };
            output.line(describe(execution_id, signal, event));
        })
    }
}

impl Signal {
    fn print_receipt(&self, output: &mut Output, receipt: SignalReceipt) {
        let SignalReceipt { duplicate, state, execution_id, expires_at_ms } = receipt;
        let state = match (state.as_str(), execution_id) {
            ("kept", _) => format!("kept for the next wait with this key, until {}", time::seconds(expires_at_ms)),
            ("rejected", Some(id)) => format!("rejected by {id}"),
            (_, Some(id)) => format!("{state} to {id}"),
            (_, None) => state,
        };
        // Report a duplicate only if the user chose the id. With a generated id, it is just this command's own retry.
        let outcome = if duplicate && self.dedup_id.is_some() { "already sent" } else { "accepted" };
        output.line(format_args!("signal {outcome}: {state}"));
    }

    /// Parses the arguments `NAME [JSON]`.
    fn parse_arguments<'a>(&self, words: &'a [String]) -> Result<(&'a str, Option<Payload>), Error> {
        let (name, payload) = match words {
            [name] => (name, None),
            [name, payload] => (name, Some(values::payload(payload)?)),
            _ => return Err(self.usage_error()),
        };
        values::name(name).map_err(Error::Usage)?;
        Ok((name, payload))
    }

    fn usage_error(&self) -> Error {
        let usage = match self.key {
            Some(_) => "WORKFLOW NAME [JSON] with --key",
            None if self.bulk.is_given() => "NAME [JSON] with --filter",
            None => "ID NAME [JSON]",
        };
        Error::Usage(format!("expected {usage}"))
    }

    fn action<'a>(&self, words: &'a [String]) -> Result<BulkAction<'a>, Error> {
        let (name, payload) = self.parse_arguments(words)?;
        Ok(BulkAction { action: "signal", signal: Some(name), payload, ..BulkAction::default() })
    }

    /// The execution id, or the workflow of a keyed signal, and the arguments after it.
    fn split_id(&self) -> Result<(String, &[String]), Error> {
        let [id, rest @ ..] = self.words.as_slice() else { return Err(self.usage_error()) };
        self.bulk.single_id(Some(id), "signal")?;
        let parse = if self.key.is_some() { values::name } else { values::execution_id };
        Ok((parse(id).map_err(Error::Usage)?, rest))
    }

    fn call(&self, dedup_id: &str) -> Result<Call, Error> {
        let (id, rest) = self.split_id()?;
        let (name, payload) = self.parse_arguments(rest)?;
        let Some(workflow) = &self.start_workflow else {
            let call = match &self.key {
                Some(key) => Call::post(["v1", "signals", &id, name], Idempotency::Idempotent)
                    .query("key", Some(key))
                    .query("ttl_ms", self.ttl.map(|ttl| ttl.as_millis())),
                None => Call::post(["v1", "executions", &id, "signals", name], Idempotency::Idempotent),
            };
            let call = call.query("dedup_id", Some(dedup_id));
            return Ok(match payload {
                Some(payload) => call.json(&payload),
                None => call,
            });
        };
        let request = WithStart {
            workflow,
            version: self.start_version.as_deref(),
            input: self.start_input.as_deref().map(values::payload).transpose()?,
            payload,
            dedup_id,
            fairness_key: self.start_fairness_key.as_deref(),
            priority: self.start_priority,
        };
        let name = format!("{name}:start");
        Ok(Call::post(["v1", "executions", &id, "signals", &name], Idempotency::Idempotent).json(&request))
    }
}
