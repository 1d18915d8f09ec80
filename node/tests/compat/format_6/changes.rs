//! The change feed: changes of every kind, the position of the expired ones, and the cursors that readers keep.
//!
//! A node inside the test's process cannot set `changes.retention`. So the binary expires and checks the changes, on a
//! store that no such node has open.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::PREFIX;
use crate::compat::copy;
use crate::compat::format_4::contains;
use crate::compat::stories::{post, start};
use crate::process::{NodeProcess, eventually};
use crate::support::{Answer, Ask, Node};

const READ: &str = "/v1/changes:read";

#[derive(Serialize, Deserialize)]
pub struct Record {
    expired_cursor: Value,
    /// The cursor before `changes`.
    first_cursor: Value,
    /// The cursor after them.
    last_cursor: Value,
    changes: Vec<Value>,
}

/// The cursor at the end of the feed.
pub async fn cursor(node: &Node) -> Value {
    post(node, READ, &json!({})).await["cursor"].take()
}

/// Writes one change, and returns the cursor before it.
pub async fn write_first(node: &Node) -> Value {
    let cursor = cursor(node).await;
    start(node, "f6-ticket", "f6-forgotten", json!({"queue": "green"})).await;
    cursor
}

/// Expires the change after `cursor` in the data directory of a stopped node.
pub fn expire(store: &Path, cursor: &Value) {
    let mut node = NodeProcess::new();
    serve(&mut node, store, "1s");
    eventually("the expiry", || (read(node.http, &json!({"cursor": cursor})).status == 410).then_some(()));
    node.stop();
}

pub fn write(node: &Node, expired_cursor: Value, first_cursor: Value) -> Record {
    let (changes, last_cursor) = read_until(node.http(), &first_cursor, |change| reports_items(change, 1));
    let kinds: BTreeSet<_> = changes.iter().map(|change| change["kind"].as_str().unwrap()).collect();
    assert_eq!(kinds, BTreeSet::from(["attention", "deleted", "open_items", "status", "version"]));
    Record { expired_cursor, first_cursor, last_cursor, changes }
}

impl Record {
    /// Checks the feed in a copy of a store.
    pub fn check(&self, store: &Path) {
        let mut node = NodeProcess::new();
        let data = node.dir.path().join("data");
        copy(store, &data);
        serve(&mut node, &data, "36500d");
        assert_eq!(read(node.http, &json!({"cursor": self.expired_cursor})).code(), "CURSOR_EXPIRED");

        let (mut rest, _) = read_until(node.http, &self.first_cursor, |_| true);
        for then in &self.changes {
            // Only the changes of one execution have an order.
            let position = rest.iter().position(|now| now["execution_id"] == then["execution_id"]);
            let now = position.map(|position| rest.remove(position)).unwrap_or_default();
            assert!(contains(&now, then), "the change was {then}, and is {now}");
        }

        // The feed reports that an item has closed only if it remembers having reported that item.
        node.ok(Ask::new("POST", "/v1/executions/f6-unrefunded/settle").json(r#"{"reason": "refunded by hand"}"#));
        let (later, _) = read_until(node.http, &self.last_cursor, |change| reports_items(change, 0));
        assert!(rest.iter().all(|change| later.contains(change)), "the cursor skips a change");
        assert!(later.iter().all(|now| self.changes.iter().all(|then| then["id"] != now["id"])), "it repeats one");
        node.stop();
    }
}

fn serve(node: &mut NodeProcess, store: &Path, changes_retention: &str) {
    let settings = "--node-name=orbit-1 --cluster-shards=4 --retention=36500d";
    let mut command = node.command("dev", &format!("{settings} --changes-retention={changes_retention}"));
    node.start_command(command.arg("--data-dir").arg(store));
    node.wait_until_ready();
}

fn reports_items(change: &Value, open_items: u64) -> bool {
    change["execution_id"] == "f6-unrefunded" && change["open_items"] == open_items
}

fn read(http: SocketAddr, request: &Value) -> Answer {
    Ask::new("POST", READ).json(&request.to_string()).send(http)
}

/// Reads to the end of the feed, and on until one change satisfies `holds`. Returns the changes and the next cursor.
fn read_until(http: SocketAddr, cursor: &Value, holds: impl Fn(&Value) -> bool) -> (Vec<Value>, Value) {
    let mut request = json!({"cursor": cursor, "workflows": [format!("{PREFIX}*")], "wait_ms": 1_000});
    let mut changes = Vec::new();
    eventually("the change", || {
        let answer = read(http, &request);
        assert_eq!(answer.status, 200, "{}", answer.text());
        let mut page = answer.json();
        changes.append(page["changes"].as_array_mut().unwrap());
        request["cursor"] = page["cursor"].take();
        let is_at_end = page["has_more"] != true && page["unavailable_shards"][0].is_null();
        (is_at_end && changes.iter().any(&holds)).then_some(())
    });
    (changes, request["cursor"].take())
}
