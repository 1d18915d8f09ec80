//! `orbit dev --watch DIR`: deploys the workflow documents of a directory whenever they are saved.
//!
//! - `files`: finds the saved files, and keeps the last valid content of each
//! - `versions`: gives changed documents new versions, and updates the pins of their parents

mod files;
mod versions;

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use orbit_client::{self as client, Call, Client, Credentials, Idempotency};
use serde::Deserialize;

use crate::cli::Error;
use crate::cli::args::remote::block_on;
use crate::cli::commands::workflow::order::children_first;
use files::Files;
use versions::{Registered, Versions};

/// Polling also works on network and container mounts, which send no notifications.
const POLL_INTERVAL: Duration = Duration::from_millis(150);
const RETRY_FOR: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
struct Listing {
    workflows: Vec<Registered>,
}

/// Watches on a thread of its own, until the process ends.
pub(super) fn spawn(directory: &Path, http: SocketAddr) {
    let files = Files::new(directory);
    std::thread::spawn(move || {
        if let Err(error) = block_on(watch(files, http)).flatten() {
            tracing::error!(%error, "stopped watching");
        }
    });
}

async fn watch(mut files: Files, http: SocketAddr) -> Result<(), Error> {
    let client = Client::new(&format!("http://{http}"), &Credentials::default(), RETRY_FOR)?;
    let mut is_due = false;
    loop {
        is_due |= files.scan();
        if is_due {
            match deploy(&files, &client).await {
                Ok(()) => is_due = false,
                Err(error) => {
                    tracing::warn!(%error, "failed to deploy; retrying");
                    tokio::time::sleep(RETRY_FOR).await;
                }
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Registers the documents that differ from their latest versions. A refused file does not hold back the others.
async fn deploy(files: &Files, client: &Client) -> Result<(), client::Error> {
    let Listing { workflows } = client.send(&Call::get(["v1", "workflows"])).await?.read()?;
    let files = children_first(files.valid(), |(_, documents)| documents.iter().collect());
    let mut versions = Versions::new(workflows, files.iter().flat_map(|(_, documents)| *documents));
    for (path, documents) in files {
        let changed = versions.changed(documents);
        if changed.is_empty() {
            continue;
        }
        let body = Vec::from_iter(changed.iter().map(|(_, text)| text.as_str())).join("\n---\n");
        let call = Call::post(["v1", "workflows"], Idempotency::Idempotent).body("application/yaml", body);
        match client.send(&call).await {
            Ok(_) => {
                for (registered, _) in changed {
                    tracing::info!("{}: deployed {} {}", path.display(), registered.name, registered.version);
                    versions.add(registered);
                }
            }
            Err(client::Error::Refused(refusal)) if is_about_document(&refusal.code) => {
                tracing::error!("{}: not deployed: {}: {}", path.display(), refusal.code, refusal.message);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

fn is_about_document(code: &str) -> bool {
    !matches!(code, "NO_LEADER" | "OVERLOADED" | "OUTCOME_UNKNOWN")
}
