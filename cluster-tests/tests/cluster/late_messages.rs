//! Messages that a node sends during a partition must not arrive after the node has abandoned their connection.

use orbit_harness::load::RetryingClient;
use orbit_harness::{Cut, Node, Request};
use serde_json::{Value, json};

use super::scene::{Scene, id_on, until, world};

const DOCUMENT: &str = "{name: job, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: work, task: work}]}";

fn worker_call(path: &str, body: Value) -> Request {
    Request::post("worker", "", &format!("/v1/{path}"), body)
}

/// True if the node's kernel has a connection to a peer in this state.
fn has_peer_connection(node: &Node, state: &str) -> bool {
    let sockets = node.namespace().output("ss", &["--tcp", "--no-header", "dport = 7402"], "").unwrap();
    sockets.lines().any(|socket| socket.starts_with(state))
}

/// Regression: the kernel kept retransmitting a relayed token list after the node had closed the connection. The list
/// arrived after the partition, and the leader requeued the tasks that the worker had since received from another node.
#[test]
fn token_list_from_a_partitioned_node_does_not_requeue_newer_tasks() {
    world("late-list").run(async |world| {
        let scene = Scene::quiet(world).await;
        let (leader, isolated) = (&scene.nodes[0], &scene.nodes[2]);
        let id = id_on(*scene.led(leader).await.first().unwrap(), "job");
        scene.load.deploy(DOCUMENT).await;
        scene.ask(leader, &Request::start("job", &id, &json!({})), 201).await;
        let contracts = json!([{"task_name": "work", "contract_version": "1.0.0"}]);
        let mut register = json!({"worker_id": "w", "runtime": "rust", "contracts": contracts});
        let registered = scene.ask(leader, &worker_call("workers/register", register.clone()), 200).await;
        let session = &registered["worker_session_id"];
        register["worker_session_id"] = session.clone();
        scene.ask(isolated, &worker_call("workers/register", register), 200).await;

        world.links().isolate(isolated.name(), Cut::Silent).unwrap();
        let empty_list = worker_call("workers/heartbeat", json!({"worker_session_id": session, "tokens": []}));
        scene.ask(isolated, &empty_list, 200).await;
        let task = scene.ask(leader, &worker_call("workers/poll", json!({"worker_session_id": session})), 200).await;
        until("the isolated node abandons its connections", async || !has_peer_connection(isolated, "ESTAB")).await;
        world.links().heal().unwrap();
        until("no closed connection has data left", async || !has_peer_connection(isolated, "FIN-WAIT-1")).await;

        scene.ask(leader, &worker_call("tasks/complete", json!({"token": task["token"], "output": null})), 200).await;
        let history = RetryingClient::of(&scene.load.shared, 0).history(&id).await.unwrap();
        assert_eq!(history.of_kind("StepAttemptUncertain").count(), 0, "{history:#?}");
    });
}
