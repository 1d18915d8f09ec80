//! The time of a quorum recovery, and the items of signals that may repeat lost ones.
//!
//! A recovery changes what signals record, so this data has a store of its own.

use std::path::Path;

use serde_json::{Value, json};

use super::sorted_ids;
use crate::compat::copy;
use crate::process::{NodeProcess, eventually};
use crate::support::Ask;

/// The folder in `compat/<version>`.
const STORE: &str = "recovered-store";
const SETTINGS: &str = "--data-dir=data --node-name=orbit-1 --retention=36500d";
const DOCUMENT: &str = "
name: listener
version: 1.0.0
signals: {go: {}}
steps: [{id: both, for: {each: '[1, 2]', concurrency: 1}, steps: [{id: wait, await: {signal: go}}]}]
";
/// An hour less than the time after a recovery in which a signal opens an item.
const REPEATS_MS: u64 = 23 * 3_600_000;

/// Leaves one execution with an open item, one with a settled item, and one that has had no signal.
pub fn write(version: &Path) {
    let mut node = NodeProcess::dev(SETTINGS);
    node.deploy(DOCUMENT);
    for id in ["open", "settled", "quiet"] {
        node.cli(&format!("start listener --id {id}")).unwrap();
    }
    node.stop();
    node.cli("cluster recover --data-dir data --yes").unwrap();
    serve(&mut node);
    for id in ["open", "settled"] {
        node.cli(&format!("signal {id} go")).unwrap();
    }
    until_listed(&node, &["open", "settled"]);
    settle(&node, "settled");
    until_listed(&node, &["open"]);
    node.stop();
    copy(&node.dir.path().join("data"), &version.join(STORE));
}

/// Checks and finishes a copy of the store.
pub fn finish(version: &Path) {
    let mut node = NodeProcess::new();
    copy(&version.join(STORE), &node.dir.path().join("data"));
    serve(&mut node);
    node.cli("admin check").unwrap();
    until_listed(&node, &["open"]);
    let effects = node.ok(Ask::new("GET", "/v1/executions/settled/effects"));
    assert_eq!(effects["ledgers"][0]["closed_items"][0]["id"], "1/repeated_signal", "{effects}");
    assert_eq!(settle(&node, "open"), json!(["1/repeated_signal"]));
    until_listed(&node, &[]);

    node.cli("signal quiet go").unwrap();
    let quiet = node.ok(Ask::new("GET", "/v1/executions/quiet"));
    if quiet["updated_at_ms"].as_u64().unwrap() < quiet["created_at_ms"].as_u64().unwrap() + REPEATS_MS {
        until_listed(&node, &["quiet"]);
    }
    for id in ["open", "settled", "quiet"] {
        node.cli(&format!("signal {id} go")).unwrap();
        let end = node.ok(Ask::new("GET", &format!("/v1/executions/{id}/wait?timeout_ms=60000")));
        assert_eq!(end["status"], "COMPLETED", "{end}");
    }
    node.cli("admin check").unwrap();
    node.stop();
}

fn serve(node: &mut NodeProcess) {
    node.start("server", SETTINGS);
    node.wait_until_ready();
}

fn until_listed(node: &NodeProcess, ids: &[&str]) {
    let list = || node.ok(Ask::new("GET", "/v1/executions?problem=repeated_signal"));
    eventually("the problems", || (sorted_ids(&list()) == ids).then_some(()));
}

/// Settles all open items of an execution, and returns their ids.
fn settle(node: &NodeProcess, id: &str) -> Value {
    let request = Ask::new("POST", &format!("/v1/executions/{id}/settle")).json(r#"{"reason": "checked by hand"}"#);
    node.ok(request)["item_ids"].take()
}
