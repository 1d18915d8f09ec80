//! Webhook deliveries are sent, the leader of all shards is killed, and the deliveries are sent again. A keyed wait, a
//! deferred task and a stream stay open across the failover.

use orbit_cluster_tests::stream;
use orbit_harness::load::RetryingClient;
use orbit_harness::load::callbacks::read_stream;
use orbit_harness::{Client, Node, Request};
use ring::hmac;
use serde_json::{Value, json};
use tokio::sync::Notify;
use tokio::time::timeout;

use super::scene::{SHARDS, Scene, until, world};
use crate::support::PATIENCE;

const DOCUMENT: &str = r#"
name: order
version: 1.0.0
tasks: {ship: {version: 1.0.0}}
signals: {paid: {type: object}}
steps:
  - {id: ship, task: ship}
  - {id: payments, await: {signal: paid, key: "${input.order}", until: "count == 2"}}
result: {shipment: "${steps.ship.output}", payments: "${steps.payments.output}"}
"#;
const SECRET: &str = "the-secret-of-the-test-vendor";
const ID: &str = "order-1";

async fn post(scene: &Scene<'_>, route: &str, body: Value) -> Value {
    let request = Request::post("post", "", &format!("/v1/{route}"), body);
    let response = RetryingClient::of(&scene.load.shared, 0).call(&request).await;
    assert!(response.status < 300, "{route}: {response:?}");
    response.body
}

/// Sends a delivery with GitHub's signature until it is acknowledged.
async fn deliver(node: &Node, webhook: &str, part: u8) {
    let body = json!({"order": ID, "part": part}).to_string();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes()), body.as_bytes());
    let http = orbit_harness::http_builder().build().unwrap();
    until("the delivery is acknowledged", async || {
        let request = http
            .post(format!("http://{}/hooks/{webhook}", node.addresses().http))
            .header("content-type", "application/json")
            .header("x-github-delivery", format!("delivery-{part}"))
            .header("x-hub-signature-256", format!("sha256={}", hex::encode(tag)));
        let response = request.body(body.clone()).send().await.unwrap();
        let status = response.status();
        assert!(status.is_success() || status == 503, "{status}: {:?}", response.text().await);
        status.is_success()
    })
    .await;
}

async fn lead_all_shards(scene: &Scene<'_>, node: &Node) {
    let cluster = scene.ask(node, &Request::get("cluster", "", "/v1/cluster"), 200).await;
    let member = cluster["nodes"].as_array().unwrap().iter().find(|member| member["name"] == node.name()).unwrap();
    until("one node leads all shards", async || {
        let mut client = Client::new(&scene.load.shared.recorder).unwrap();
        for shard in 0..SHARDS {
            let body = json!({"shard": shard, "to": member["id"], "hold_ms": 60_000});
            client.call(&node.addresses(), &Request::post("transfer", "", "/v1/cluster/transfer", body)).await;
        }
        scene.led(node).await.len() as u64 == SHARDS
    })
    .await;
}

/// Takes the task and defers it. Returns its completion token, and the request that restarts its worker.
async fn defer(scene: &Scene<'_>) -> (String, Value) {
    let contract = json!({"task_name": "ship", "contract_version": "1.0.0"});
    let mut worker = json!({"worker_id": "w", "runtime": "rust", "contracts": [contract], "tokens": []});
    let session = post(scene, "workers/register", worker.clone()).await["worker_session_id"].take();
    let poll = json!({"worker_session_id": session, "max_tasks": 1, "wait_ms": 20_000});
    let polled = post(scene, "workers/poll", poll).await;
    let task = json!({"token": polled["tasks"][0]["token"]});
    let created = post(scene, "tasks/completion-token", task.clone()).await;
    assert_eq!(post(scene, "tasks/defer", task).await["accepted"], true);
    worker["worker_session_id"] = session;
    (created["completion_token"].as_str().unwrap().to_owned(), worker)
}

#[test]
fn callbacks_take_effect_once_across_a_failover() {
    world("callbacks").run(async |world| {
        let scene = Scene::quiet(world).await;
        let (shared, leader, survivor) = (&scene.load.shared, &scene.nodes[0], &scene.nodes[1]);
        scene.load.deploy(DOCUMENT).await;
        let placed = json!({"workflow": "order", "scheme": "github", "execution_id": "body.order"});
        let paid = json!({"workflow": "order", "scheme": "github", "signal": "paid", "key": "body.order"});
        for (name, settings) in [("placed", placed), ("paid", paid)] {
            post(&scene, "webhooks", json!({"name": name, "settings": settings, "secret": SECRET})).await;
        }
        lead_all_shards(&scene, leader).await;
        deliver(leader, "placed", 0).await;
        let (token, worker) = defer(&scene).await;

        let reading = Notify::new();
        let reader = read_stream(shared, ID, usize::MAX, |_| reading.notify_one());
        let vendor = async {
            reading.notified().await;
            deliver(leader, "paid", 1).await;
            leader.kill().await.unwrap();
            for (webhook, part) in [("placed", 0), ("paid", 1), ("paid", 2)] {
                deliver(survivor, webhook, part).await;
            }
            post(&scene, "workers/register", worker).await;
            for (parcel, is_accepted) in [(1, true), (1, true), (2, false)] {
                let response = post(&scene, &format!("callbacks/{token}/complete"), json!({"parcel": parcel})).await;
                assert_eq!(response["accepted"], is_accepted, "{response}");
            }
        };
        let (updates, ()) = timeout(PATIENCE, futures::future::join(reader, vendor)).await.unwrap();

        let history = RetryingClient::of(shared, 1).history(ID).await.unwrap();
        let payments = [1, 2].map(|part| json!({"order": ID, "part": part}));
        assert_eq!(history.end().unwrap().0["output"], json!({"shipment": {"parcel": 1}, "payments": payments}));
        assert_eq!(history.of_kind("StepScheduled").count(), 1, "{history:?}");
        assert_eq!(stream::check(ID, &updates, &[history]), []);
        let kept = scene.ask(survivor, &Request::get("signals", "", &format!("/v1/signals/order?key={ID}")), 200).await;
        assert_eq!(kept["signals"].as_array().unwrap().len(), 2, "{kept}");
        assert_eq!(shared.surprises(), [""; 0]);
    });
}
