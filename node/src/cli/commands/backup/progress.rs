//! Follows a running backup or restore.

use std::time::Duration;

use orbit_client::{Call, Client, Response};
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::size;
use crate::cli::Error;
use crate::cli::output::Output;

const POLL: Duration = Duration::from_millis(250);
const NOTE_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which polling continues while no node answers. An outage is tolerated, because the operation survives
/// restarts and elections.
const OUTAGE_TIME_MAX: Duration = Duration::from_secs(60);

/// The fields that a backup and a restore share.
#[derive(Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub(super) struct Progress {
    pub(super) status: String,
    groups: u32,
    groups_done: u32,
    bytes: u64,
    pub(super) error: Option<String>,
}

/// Repeats `call` until the status is no longer `RUNNING`, and prints the progress to stderr.
pub(super) async fn follow(client: &Client, call: &Call, output: &mut Output) -> Result<(Response, Progress), Error> {
    let (mut answered_at, mut noted_at, mut noted) = (Instant::now(), Instant::now(), Progress::default());
    loop {
        match client.send(call).await {
            Ok(response) => {
                let progress: Progress = response.read()?;
                if progress.status != "RUNNING" {
                    return Ok((response, progress));
                }
                answered_at = Instant::now();
                if progress != noted && noted_at.elapsed() >= NOTE_INTERVAL {
                    let Progress { groups, groups_done, bytes, error, .. } = &progress;
                    let retry = error.as_ref().map(|error| format!("; retrying after: {error}")).unwrap_or_default();
                    output.note(format_args!("{groups_done} of {groups} Raft groups, {}{retry}", size(*bytes)));
                    (noted, noted_at) = (progress, answered_at);
                }
            }
            Err(error) if error.is_transient() && answered_at.elapsed() < OUTAGE_TIME_MAX => {}
            Err(error) => return Err(error.into()),
        }
        sleep(POLL).await;
    }
}
