//! A node keeps serving while reads are blocked on its disk. It limits the number of blocked reads.

use rand::SeedableRng;
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::SmallRng;
use reqwest::{Client, RequestBuilder};
use serde_json::{Value, json};
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::support::node::Node;
use crate::support::{PATIENCE, World, preload};

/// The limits on concurrent disk reads, as documented in `docs/limits.md`.
const CLIENT_READS_MAX: usize = 32;
const EXECUTION_READS_MAX: usize = 128;
/// Number of executions. It exceeds both read limits.
const EXECUTIONS: usize = 160;
const DOCUMENT: &str = r#"
name: measure
version: 1.0.0
signals: {go: {type: object}}
steps: [{id: gate, await: {signal: go}}]
result: "${size(input.text)}"
"#;

/// An incompressible input, which RocksDB stores in a large block of its own.
fn input(number: usize) -> Value {
    json!({"text": Alphanumeric.sample_string(&mut SmallRng::seed_from_u64(number as u64), 50_000)})
}

struct Api {
    http: Client,
    url: String,
}

impl Api {
    fn of(node: &Node) -> Self {
        let http = orbit_harness::http_builder().timeout(PATIENCE).build().unwrap();
        Self { http, url: format!("http://{}/v1", node.at.http) }
    }

    fn get(&self, path: &str) -> JoinHandle<Value> {
        send(self.http.get(format!("{}{path}", self.url)))
    }

    fn post(&self, path: &str, media_type: &str, body: String) -> JoinHandle<Value> {
        send(self.http.post(format!("{}{path}", self.url)).header("content-type", media_type).body(body))
    }

    async fn start(&self, id: &str, input: Value) {
        let body = json!({"workflow": "measure", "execution_id": id, "input": input});
        self.post("/executions", "application/json", body.to_string()).await.unwrap();
    }
}

/// Sends a request that must succeed, without waiting for it.
fn send(request: RequestBuilder) -> JoinHandle<Value> {
    tokio::spawn(async move {
        let response = request.send().await.unwrap();
        let (status, body) = (response.status(), response.text().await.unwrap());
        assert!(status.is_success(), "{status}: {body}");
        serde_json::from_str(&body).unwrap()
    })
}

/// Waits until `count` more disk reads are stalled. The reads resume when the returned streams are dropped.
async fn stall(reads: &UnixListener, count: usize) -> Vec<UnixStream> {
    let mut stalled = Vec::new();
    while stalled.len() < count {
        let Ok(read) = timeout(PATIENCE, reads.accept()).await else { panic!("only {} reads began", stalled.len()) };
        stalled.push(read.unwrap().0);
    }
    stalled
}

/// Stores the executions and stops the node, so that it has to read them from disk after a restart.
async fn prepare(world: &World) {
    let mut node = world.start().await;
    let api = Api::of(&node);
    api.post("/workflows", "application/yaml", DOCUMENT.to_owned()).await.unwrap();
    for number in 0..EXECUTIONS {
        api.start(&format!("e{number}"), input(number)).await;
    }
    assert!(node.terminate().await.0.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_reads_are_limited_and_do_not_block_the_node() {
    let world = World::new("slow-reads");
    prepare(&world).await;
    let library = preload::compile("slow_reads", &world.dir);
    let socket = format!("orbit-slow-reads-{}", std::process::id());
    let variables =
        [("LD_PRELOAD", library.to_str().unwrap()), ("ORBIT_TEST_READS", &socket), ("TOKIO_WORKER_THREADS", "2")];
    let mut node = Node::start_with(&world.dir, &world.data, &variables).await.unwrap();
    let api = Api::of(&node);
    // Send a count request, because it returns only once every shard has applied its log.
    api.get("/executions:count").await.unwrap();
    let reads = UnixListener::bind(format!("\0{socket}")).unwrap();

    let inputs: Vec<_> = (0..EXECUTIONS).map(|number| api.get(&format!("/executions/e{number}/input"))).collect();
    let requests = stall(&reads, CLIENT_READS_MAX).await;
    api.start("during", json!({"text": ""})).await;

    let signal = |number| api.post(&format!("/executions/e{number}/signals/go"), "application/json", "{}".to_owned());
    let signals: Vec<_> = (0..EXECUTIONS).map(signal).collect();
    let decisions = stall(&reads, EXECUTION_READS_MAX).await;
    api.get("/cluster").await.unwrap();
    assert!(reads.into_std().unwrap().accept().is_err(), "more reads began than the limits allow");

    drop((requests, decisions));
    for (number, (read, signal)) in inputs.into_iter().zip(signals).enumerate() {
        assert!(read.await.unwrap() == input(number), "the input of e{number} differs");
        signal.await.unwrap();
        assert_eq!(api.get(&format!("/executions/e{number}/output")).await.unwrap(), 50_000);
    }
    assert!(node.terminate().await.0.success());
    world.clean_up();
}
