//! The tables that cluster format 6 adds, in a golden backup: ledgers, tombstones and the change feed. The executions
//! are also retained, and have a mutable attribute. The stores in `compat/<version>` cover the rest of that format.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use orbit_harness::Request;
use orbit_harness::load::RetryingClient;
use serde_json::{Value, json};

use super::call;
use super::golden::contains;
use crate::cluster::scene::{Scene, until};

/// The file in `compat/backups/NAME` that holds a [`record`].
pub const FILE: &str = "format-6.json";
/// The prefixes of the executions that are in the image, and of those that are only in the log archive.
pub const PARTS: [&str; 2] = ["image", "archive"];

pub const DOCUMENT: &str = r#"
name: booking
version: 1.0.0
stable_keys: true
attributes: {stage: {type: string, mutable: true}}
signals: {go: {}}
tasks: {do.step: {version: 1.0.0}}
steps:
  - {id: room, task: do.step, compensate: {task: do.step}}
  - {id: car, after: [room], task: do.step, compensate: {task: do.step}}
  - {id: booked, after: [car], set_attributes: {stage: booked}}
  - {id: approval, after: [booked], await: {signal: go}}
"#;

const DAY_MS: u64 = 86_400_000;
/// A day less than the lifetime of a tombstone, which no setting extends.
const TOMBSTONE_AGE_MAX_MS: u64 = 399 * DAY_MS;

/// Leaves a retained execution with an open and a settled item, and the tombstone of another.
pub async fn write(scene: &Scene<'_>, part: &str) {
    let kept = format!("{part}-kept");
    let deleted = format!("{part}-deleted");
    for id in [&kept, &deleted] {
        call(scene, &start(id)).await;
        until("the booking waits", async || read(scene, id, "").await["attributes"]["stage"] == "booked").await;
        command(scene, id, "cancel", json!({"force": true})).await;
    }
    call(scene, &delete(&deleted)).await;
    command(scene, &kept, "settle", json!({"item_ids": ["1/failed_undo:car"], "reason": "returned by hand"})).await;
    command(scene, &kept, "retain", json!({"for_ms": 36_500 * DAY_MS})).await;
    let is_reported = |change: &Value| change["execution_id"] == kept && change["open_items"] == 1;
    until("the feed has the open item", async || changes(scene).await.values().any(is_reported)).await;
}

/// The changes by id, and a time before all deletions.
pub async fn record(scene: &Scene<'_>) -> Value {
    json!({"changes": changes(scene).await, "began_at_ms": read(scene, "image-kept", "").await["created_at_ms"]})
}

pub async fn finish(scene: &Scene<'_>, file: &Path) {
    let record: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    let now = json!(changes(scene).await);
    assert!(contains(&now, &record["changes"]), "the feed was {}, and is restored as {now}", record["changes"]);
    call(scene, &start("clock")).await;
    let now_ms = read(scene, "clock", "").await["created_at_ms"].as_u64().unwrap();
    let has_tombstones = now_ms < record["began_at_ms"].as_u64().unwrap() + TOMBSTONE_AGE_MAX_MS;
    let mut client = RetryingClient::of(&scene.load.shared, 0);
    for part in PARTS {
        let kept = format!("{part}-kept");
        let path = format!("/v1/executions?id_prefix={part}&attr.stage=booked&problem=compensation_failed");
        let found = call(scene, &Request::get("list", "", &path)).await;
        assert_eq!(found["executions"][0]["execution_id"], kept, "{found}");
        assert_eq!(read(scene, &kept, "/effects").await["ledgers"][0]["closed_items"][0]["reason"], "returned by hand");
        let settled = command(scene, &kept, "settle", json!({"reason": "cancelled by hand"})).await;
        assert_eq!(settled["item_ids"], json!(["1/failed_undo:room"]));
        assert_eq!(client.call(&delete(&kept)).await.body["error"]["code"], "INVALID_REQUEST", "{kept} is retained");
        if has_tombstones {
            let refused = client.call(&start(&format!("{part}-deleted"))).await;
            assert_eq!(refused.body["error"]["code"], "EXECUTION_EXISTS", "{refused:?}");
        }
    }
}

/// The changes of all bookings, by id.
async fn changes(scene: &Scene<'_>) -> BTreeMap<String, Value> {
    let request = json!({"start": "oldest", "workflows": ["booking"]});
    let page = call(scene, &Request::post("changes", "", "/v1/changes:read", request)).await;
    let changes = page["changes"].as_array().unwrap().iter();
    changes.map(|change| (change["id"].as_str().unwrap().to_owned(), change.clone())).collect()
}

fn start(id: &str) -> Request {
    Request::post("booking", id, "/v1/executions", json!({"workflow": "booking", "execution_id": id}))
}

fn delete(id: &str) -> Request {
    Request::delete("booking", id, &format!("/v1/executions/{id}"))
}

async fn command(scene: &Scene<'_>, id: &str, route: &str, body: Value) -> Value {
    call(scene, &Request::post("booking", id, &format!("/v1/executions/{id}/{route}"), body)).await
}

/// Reads an execution, or a resource below it.
async fn read(scene: &Scene<'_>, id: &str, suffix: &str) -> Value {
    call(scene, &Request::get("booking", id, &format!("/v1/executions/{id}{suffix}"))).await
}
