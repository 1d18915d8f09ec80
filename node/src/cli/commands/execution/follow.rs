//! Waits for an execution to finish, and turns its result into output and an exit code.

use std::time::Duration;

use orbit_client::responses::State;
use orbit_client::{Call, Client, Response};

use crate::cli::Error;
use crate::cli::output::{Output, wording};

/// Timeout of one long poll.
const WAIT: Duration = Duration::from_secs(60);

/// Waits until the execution has finished, and returns its state.
pub(crate) async fn wait(client: &Client, id: &str) -> Result<Response, Error> {
    repeat_until_finished(client, &wait_call(id)).await
}

/// Like [`wait`], for the last of the executions that have replaced this one under a limit.
pub(crate) async fn wait_for_successor(client: &Client, id: &str) -> Result<Response, Error> {
    repeat_until_finished(client, &wait_call(id).query("follow", Some(true))).await
}

async fn repeat_until_finished(client: &Client, call: &Call) -> Result<Response, Error> {
    loop {
        let response = client.send(call).await?;
        if response.read::<State>()?.is_finished() {
            return Ok(response);
        }
    }
}

/// One long poll for the final state. The node follows the execution across runs.
pub(crate) async fn wait_once(client: &Client, id: &str) -> Result<Response, Error> {
    Ok(client.send(&wait_call(id)).await?)
}

fn wait_call(id: &str) -> Call {
    let call = Call::get(["v1", "executions", id, "wait"]).query("timeout_ms", Some(WAIT.as_millis()));
    call.within(WAIT + Duration::from_secs(15))
}

/// Prints the final status and output.
pub(crate) fn print_end(state: &State, output: &mut Output) {
    let State { execution_id, status, omitted, output: result, .. } = state;
    match result {
        Some(result) => output.labelled_json(format_args!("{execution_id} {status}:"), result.get()),
        None if omitted.iter().any(|member| member == "output") => {
            output.line(format_args!("{execution_id} {status}: the output is too large to be shown here"));
        }
        None => output.line(format_args!("{execution_id} {status}")),
    }
}

/// Fails unless the execution completed.
pub(crate) fn require_completed(state: &State) -> Result<(), Error> {
    if state.status == "COMPLETED" {
        return Ok(());
    }
    let why = state.error.as_ref().map(|error| match error.message.as_str() {
        "" => format!(" with {}", error.code),
        message => format!(" with {}: {}", error.code, wording::error_message(&error.code, message)),
    });
    let why = why.or_else(|| state.cancel_reason.as_ref().map(|reason| format!(" ({reason})")));
    let (id, status) = (state.execution_id.clone(), state.status.clone());
    Err(Error::NotCompleted { id, status, why: why.unwrap_or_default() })
}
