//! `orbit signal --wait`: waits for the reply to a signal, and prints it.

use std::time::Duration;

use orbit_client::responses::Signalled;
use orbit_client::{Call, Client};
use serde::Deserialize;
use serde_json::value::RawValue;
use tokio::time::Instant;

use super::query::{PAUSE, WAIT};
use crate::cli::Error;
use crate::cli::args::remote::Remote;
use crate::cli::output::Output;

#[derive(Deserialize)]
struct Outcome {
    status: String,
    reply: Option<Box<RawValue>>,
    reason: Option<String>,
    error_message: Option<String>,
    hint: Option<String>,
    run: u32,
    seq: u64,
}

pub(super) async fn wait(
    (signalled, dedup_id): (Signalled, &str),
    timeout: Duration,
    remote: &Remote,
    client: &Client,
    output: &mut Output,
) -> Result<(), Error> {
    let (Signalled { execution_id, mut run, mut seq, .. }, began) = (signalled, Instant::now());
    let advice = format!("the signal was accepted; to wait again, repeat it with --dedup-id {dedup_id}");
    loop {
        let wait = timeout.saturating_sub(began.elapsed()).min(WAIT);
        let call = Call::get(["v1", "executions", &execution_id, "reply"]).query("dedup_id", Some(dedup_id));
        let call = call.query("run", Some(run)).query("seq", Some(seq)).query("wait_ms", Some(wait.as_millis()));
        let sent = client.send(&call.within(wait + Duration::from_secs(15))).await;
        let response = sent.inspect_err(|_| output.note(&advice))?;
        let outcome: Outcome = response.read()?;
        if outcome.status == "pending" && began.elapsed() < timeout {
            (run, seq) = (outcome.run, outcome.seq);
            tokio::time::sleep(PAUSE).await;
            continue;
        }
        let reply = (outcome.status == "replied").then(|| outcome.reply.as_deref().map_or("null", RawValue::get));
        remote.show(&response, output, |output, _: Outcome| reply.into_iter().for_each(|json| output.data(json)))?;
        let has_reply = reply.is_some();
        return has_reply.then_some(()).ok_or_else(|| {
            let details = outcome.error_message.or(outcome.hint).map(|text| format!(" ({text})")).unwrap_or_default();
            Error::NoReply(match &outcome.reason {
                Some(reason) => format!("{reason}{details}; check `orbit show {execution_id} --explain`"),
                None => format!("there is no reply yet{details}, but {advice}"),
            })
        });
    }
}
