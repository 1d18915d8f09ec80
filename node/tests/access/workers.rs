//! Tests that a worker identity is limited to its own id, tasks, sessions and task tokens.

use futures::StreamExt;
use orbit_proto::worker::worker_service_client::WorkerServiceClient;
use orbit_proto::worker::{RegisterRequest, WorkerMessage};
use serde_json::json;

use super::{call, channel, entry, get, grpc, registration, request, secured, start};
use crate::process::eventually;
use crate::support::PATIENCE;

const REGISTER: &str = "POST /v1/workers/register";
const POLL: &str = "POST /v1/workers/poll";

fn identities() -> String {
    entry("worker", "teller", "tasks = ['bank']") + &entry("worker", "packer", "tasks = ['shop-*'];runtime = 'go'")
}

#[test]
fn worker_identity_cannot_act_for_another() {
    let node = secured(&identities());
    let mut java = registration("packer", "shop-a");
    java["runtime"] = json!("java");
    for body in [registration("teller", "shop-a"), registration("packer", "bank"), java] {
        assert_eq!(call(&node, "packer", REGISTER, body).status, 403);
    }
    start(&node, "admin", "bank", "e");
    let session = call(&node, "teller", REGISTER, registration("teller", "bank")).json();
    let task = json!({"token": call(&node, "teller", POLL, session.clone()).json()["token"], "error_code": "E"});
    let id = &session["worker_session_id"];
    let with_slots = json!({"token": "none", "worker_session_id": id, "free_slots": 1});
    for (route, body) in [
        ("workers/poll", &session),
        ("workers/heartbeat", &session),
        ("workers/unregister", &session),
        ("tasks/complete", &task),
        ("tasks/fail", &task),
        ("tasks/heartbeat", &task),
        ("tasks/completion-token", &task),
        ("tasks/defer", &task),
        ("tasks/update-function", &json!({"token": task["token"]})),
        ("tasks/complete", &with_slots),
    ] {
        assert_eq!(call(&node, "packer", &format!("POST /v1/{route}"), body.clone()).status, 403, "{route}");
    }
    assert_eq!(call(&node, "teller", "POST /v1/tasks/complete", task).json()["accepted"], true);
    assert_eq!(get(&node, "admin", "/v1/executions/e").json()["status"], "COMPLETED");

    // Only the worker that owns a session can resume it, even after the node has forgotten the session.
    call(&node, "teller", "POST /v1/workers/unregister", session.clone());
    for (worker, task) in [("packer", "shop-a"), ("teller", "bank")] {
        let mut body = registration(worker, task);
        body["worker_session_id"] = id.clone();
        assert_eq!(call(&node, worker, REGISTER, body).json()["worker_session_id"] == *id, worker == "teller");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn revoked_or_narrowed_credential_ends_open_polls_and_streams() {
    let node = secured(&identities());
    let poll = |caller: &str, task| {
        let mut session = call(&node, caller, REGISTER, registration(caller, task)).json();
        session["wait_ms"] = json!(60_000);
        let (poll, address) = (request(caller, POLL, session.clone()), node.http);
        let waiting = std::thread::spawn(move || poll.send(address));
        eventually("the poll", || {
            node.metric(&format!("orbit_task_free_slots{{task=\"{task}\"}}")).filter(|slots| *slots > 0.0)
        });
        (waiting, session)
    };
    let [revoked, narrowed, unchanged] = [poll("teller", "bank"), poll("packer", "shop-a"), poll("worker", "shop-b")];
    let mut hello =
        RegisterRequest { worker_id: "teller".to_owned(), contracts: vec![Default::default()], ..Default::default() };
    (hello.contracts[0].task_name, hello.contracts[0].contract_version) = ("bank".to_owned(), "1.0.0".to_owned());
    hello.runtime = "go".to_owned();
    let messages = futures::stream::iter([WorkerMessage { hello: Some(hello), ..Default::default() }]);
    let mut client = WorkerServiceClient::new(channel(&node).await);
    let mut stream =
        client.work(grpc("teller", messages.chain(futures::stream::pending()))).await.unwrap().into_inner();
    assert!(stream.message().await.unwrap().unwrap().welcome.is_some());

    node.write("callers.toml", entry("worker", "packer", "tasks = ['shop-b']"));
    let ended = tokio::time::timeout(PATIENCE, stream.message()).await.unwrap();
    assert_eq!(ended.unwrap_err().code(), tonic::Code::Unauthenticated);
    assert_eq!([revoked.0.join().unwrap().status, narrowed.0.join().unwrap().status], [401, 503]);
    assert_eq!(call(&node, "packer", POLL, narrowed.1).code(), "UNKNOWN_SESSION");
    start(&node, "admin", "shop-b", "e");
    assert_eq!(unchanged.0.join().unwrap().json()["execution_id"], "e");
}
