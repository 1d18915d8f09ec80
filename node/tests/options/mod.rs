//! The effect of each request field, and the meaning of each response field, that no other test covers.

mod activity;
mod attributes;
mod batches;
mod bounds;
mod bulk_recovery;
mod changes;
mod cluster;
mod consent;
mod expected_failures;
mod export;
mod filters;
mod ledger;
mod migrations;
mod mistakes;
mod pins;
mod redrives;
mod replaced;
mod retention;
mod runs;
mod schedules;
mod starts;
mod webhooks;
mod workers;

use orbit_wire::api as pb;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde_json::{Value, json};
use tonic::transport::Channel;

use crate::process::{NodeProcess, eventually};
use crate::redrive::{Shop, assert_says, calls, document, fixed};
use crate::support::{Ask, ended};

type Client = OrbitServiceClient<Channel>;

const WAITS: &str = "steps: [{id: wait, await: {signal: go}}]";
/// A step that is suspended at once, without an attempt.
const ODD: &str = "{id: odd, compute: 6 / input.missing, on_failure: suspend}";
const SECRET: &str = "a secret for tests";

async fn grpc(node: &NodeProcess) -> Client {
    Client::connect(format!("http://{}", node.grpc)).await.unwrap()
}

/// One field of each item of a list.
#[track_caller]
fn column(list: &Value, field: &str) -> Vec<Value> {
    list.as_array().unwrap().iter().map(|item| item[field].clone()).collect()
}

/// The values of the space-separated `fields` of an object.
fn pick(object: &Value, fields: &str) -> Value {
    fields.split(' ').map(|field| object[field].clone()).collect()
}

#[track_caller]
fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}

fn merged(mut object: Value, more: &Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

impl Shop {
    #[track_caller]
    fn call(&self, method: &str, path: &str, body: &Value) -> Value {
        self.node.ok(Ask::new(method, &format!("/v1/{path}")).json(&body.to_string()))
    }

    #[track_caller]
    fn state(&self, id: &str) -> Value {
        self.get(&format!("executions/{id}"))
    }

    /// The sorted ids of the executions that match a query.
    #[track_caller]
    fn ids(&self, query: &str) -> Vec<String> {
        let ids = column(&self.get(&format!("executions?{query}"))["executions"], "execution_id");
        let mut ids: Vec<_> = ids.iter().map(|id| id.as_str().unwrap().to_owned()).collect();
        ids.sort();
        ids
    }

    /// The first event of a type in the latest run.
    #[track_caller]
    fn event(&self, id: &str, kind: &str) -> Value {
        let events = self.get(&format!("executions/{id}/history"))["events"].take();
        events.as_array().unwrap().iter().find(|event| event["type"] == kind).expect(kind).clone()
    }

    fn finished_batch(&self, id: &str) -> Value {
        eventually("the batch", || Some(self.get(&format!("batches/{id}"))).filter(|batch| batch["status"] == "DONE"))
    }

    /// Runs a batch to its end.
    #[track_caller]
    fn batch(&self, request: Value) -> Value {
        self.finished_batch(self.post("executions:batch", request)["batch_id"].as_str().unwrap())
    }

    #[track_caller]
    fn create_webhook(&self, name: &str, settings: &Value) -> Value {
        let settings = merged(json!({"scheme": "github"}), settings);
        self.post("webhooks", json!({"name": name, "settings": settings, "secret": SECRET}))
    }

    fn deliver(&self, name: &str, body: &Value) -> Value {
        crate::webhooks::github(name, SECRET, "application/json", body.to_string()).send(self.node.http).json()
    }
}
