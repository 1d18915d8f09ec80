//! The executions that a command acts on: those with the given ids, or those that match a filter.

use orbit_client::{self as client, Client};

use super::bulk::{BulkAction, BulkOptions};
use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::args::{syntax, values};
use crate::cli::output::{Output, OutputFormat, counted};

/// Execution ids, or a filter.
#[derive(Debug, clap::Args)]
pub(crate) struct Targets {
    /// Execution ids.
    #[arg(id = "id", value_name = "ID", value_parser = values::execution_id, required_unless_present = "filter")]
    ids: Vec<String>,
    #[command(flatten)]
    bulk: BulkOptions,
}

impl Targets {
    /// If a filter was given, starts a batch that applies `action`. Otherwise calls `one` for each execution id.
    pub(crate) async fn act(
        &self,
        remote: &Remote,
        client: &Client,
        output: &mut Output,
        action: &BulkAction<'_>,
        one: impl AsyncFn(&str, &mut Output) -> Result<(), Error>,
    ) -> Result<(), Error> {
        match self.bulk(action.action)? {
            Some(bulk) => bulk.act(remote, client, output, action).await,
            None => self.each(remote, output, one).await,
        }
    }

    /// The batch options if a filter was given, or `None` if ids were.
    pub(crate) fn bulk(&self, action: &str) -> Result<Option<&BulkOptions>, Error> {
        Ok(self.bulk.single_id(self.ids.first(), action)?.is_none().then_some(&self.bulk))
    }

    pub(crate) async fn each(
        &self,
        remote: &Remote,
        output: &mut Output,
        one: impl AsyncFn(&str, &mut Output) -> Result<(), Error>,
    ) -> Result<(), Error> {
        each(&self.ids, remote, output, one).await
    }
}

/// Calls `one` for each execution id.
///
/// After an error that concerns only one execution, the remaining ids are still processed. Any other error stops
/// the command, because every remaining id would fail in the same way.
pub(super) async fn each(
    ids: &[String],
    remote: &Remote,
    output: &mut Output,
    one: impl AsyncFn(&str, &mut Output) -> Result<(), Error>,
) -> Result<(), Error> {
    refuse_a_kind_of_object(ids)?;
    let mut errors = Vec::new();
    for (index, id) in ids.iter().enumerate() {
        if ids.len() > 1 && remote.output == OutputFormat::Yaml {
            output.line("---");
        }
        let Err(error) = one(id, output).await else { continue };
        let may_continue = concerns_one_execution(&error);
        remote.show_refusal(&error, output);
        let error = if ids.len() > 1 { naming(id, error) } else { error };
        errors.push(error.with_id_hint());
        let rest = &ids[index + 1..];
        if !may_continue && let Some(next) = rest.first() {
            output.note(format_args!("skipped {}, starting at {next}", counted(rest.len(), "execution")));
            break;
        }
    }
    if errors.is_empty() { Ok(()) } else { Err(Error::Several(errors)) }
}

/// Refuses an id list that starts with a resource type such as `workflow`. Otherwise `orbit delete workflow order`
/// would delete the execution with the id `order`.
fn refuse_a_kind_of_object(ids: &[String]) -> Result<(), Error> {
    match ids {
        [first, _, ..] if first == "batch" || syntax::list_command(first).is_some() => Err(Error::Usage(format!(
            "expected execution ids or --filter, not a kind of object; if `{first}` is an id, pass it alone"
        ))),
        _ => Ok(()),
    }
}

pub(super) fn concerns_one_execution(error: &Error) -> bool {
    match error {
        Error::Client(error @ client::Error::Refused(refusal)) => {
            !error.is_transient() && refusal.code != "UNAUTHENTICATED"
        }
        other => matches!(other, Error::NotMigratable { .. }),
    }
}

/// Prefixes the message of a refusal with the execution id. A `NOT_FOUND` message already includes the id.
fn naming(id: &str, mut error: Error) -> Error {
    if let Error::Client(client::Error::Refused(refusal)) = &mut error
        && refusal.code != "NOT_FOUND"
    {
        refusal.message = format!("{id}: {}", refusal.message);
    }
    error
}
