//! Warns of parents that still call an old version of a child.
//!
//! The command has already succeeded, and an older node has no such list, so errors are ignored.

use std::collections::BTreeSet;
use std::time::Duration;

use orbit_client::{Call, Client};
use serde::Deserialize;

use crate::cli::output::Output;

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Deserialize)]
struct Pins {
    pins: Vec<Pin>,
}

#[derive(Deserialize)]
struct Pin {
    parent: String,
    parent_version: String,
    child: String,
    child_version: String,
    withdrawn: bool,
    latest: Option<String>,
}

/// `deployed` has the name and version of each document.
pub(super) async fn warn_after_deploy(client: &Client, deployed: &BTreeSet<(String, String)>, output: &mut Output) {
    let has = |name: &String, version: &String| deployed.contains(&(name.clone(), version.clone()));
    for pin in outdated(client, None).await {
        if has(&pin.parent, &pin.parent_version) || pin.latest.as_ref().is_some_and(|latest| has(&pin.child, latest)) {
            warn(pin, output);
        }
    }
}

pub(super) async fn warn_after_withdrawal(client: &Client, child: &str, version: &str, output: &mut Output) {
    let pins = outdated(client, Some(child)).await;
    pins.into_iter().filter(|pin| pin.child_version == version).for_each(|pin| warn(pin, output));
}

async fn outdated(client: &Client, child: Option<&str>) -> Vec<Pin> {
    let call = Call::get(["v1", "pins"]).query("outdated", Some(true)).query("child", child);
    let Ok(Ok(response)) = tokio::time::timeout(TIMEOUT, client.send(&call)).await else { return Vec::new() };
    response.read().map(|Pins { pins }| pins).unwrap_or_default()
}

fn warn(Pin { parent, parent_version, child, child_version, withdrawn, latest }: Pin, output: &mut Output) {
    let state = if withdrawn { ", which is withdrawn" } else { "" };
    let latest = latest.as_deref().unwrap_or("another version");
    output.note(format_args!(
        "note: {parent} {parent_version} still calls {child} {child_version}{state}; to use {latest}, pin it in a \
         new version of {parent}"
    ));
}
