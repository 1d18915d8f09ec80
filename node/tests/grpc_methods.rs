//! The gRPC methods and fields that were added after 0.7.0 agree with their HTTP routes.

use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use orbit_wire::api::{
    CountExecutionsRequest, ExecutionFilter, GetClusterRequest, GetMetricsRequest, InitClusterRequest,
    JoinClusterRequest, ListExecutionsRequest, ListQueuesRequest, ListRunsRequest, ListUnitsRequest,
    ListWorkersRequest, SetLogLevelRequest,
};
use orbit_wire::worker::worker_service_client::WorkerServiceClient;
use orbit_wire::worker::{RegisterRequest, TaskContract};
use serde_json::{Value, json};
use tonic::transport::Channel;

use crate::process::{NodeProcess, eventually};
use crate::support::{Ask, Node, ended};

const DOCUMENT: &str = "{name: one, version: 1.0.0, tasks: {work: {version: 1.0.0}}, steps: [{id: a, task: work}]}";

/// A node whose executions `running`, `paused` and `cancelled` have these statuses.
async fn with_executions() -> (Node, OrbitServiceClient<Channel>) {
    let node = Node::start().await;
    assert_eq!(node.ask(Ask::new("POST", "/v1/workflows").body("application/yaml", DOCUMENT)).await.status, 201);
    for id in ["running", "paused", "cancelled"] {
        post(&node, "/v1/executions", json!({"workflow": "one", "execution_id": id})).await;
    }
    post(&node, "/v1/executions/paused/pause", json!({})).await;
    post(&node, "/v1/executions/cancelled/cancel", json!({"force": true})).await;
    let client = OrbitServiceClient::new(node.grpc().await);
    (node, client)
}

async fn post(node: &Node, path: &str, body: Value) -> Value {
    let answer = node.ask(Ask::new("POST", path).json(&body.to_string())).await;
    assert!(answer.status < 300, "{path}: {}", answer.text());
    answer.json()
}

async fn get(node: &Node, path: &str) -> Value {
    node.ask(Ask::new("GET", path)).await.json()
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_and_counts_take_several_statuses() {
    let (node, mut client) = with_executions().await;
    let statuses = vec!["cancelled".to_owned(), "RUNNING".to_owned()];
    let (mut ids, mut request) = (Vec::new(), ListExecutionsRequest { limit: Some(1), ..Default::default() });
    request.statuses.clone_from(&statuses);
    loop {
        let page = client.list_executions(request.clone()).await.unwrap().into_inner();
        ids.extend(page.executions.into_iter().map(|summary| summary.execution_id));
        let Some(cursor) = page.next_cursor else { break };
        request.cursor = Some(cursor);
    }
    assert_eq!(ids, ["cancelled", "running"]);
    let page = get(&node, "/v1/executions?statuses=paused,cancelled").await;
    let ids: Value = page["executions"].as_array().unwrap().iter().map(|one| one["execution_id"].clone()).collect();
    assert_eq!(ids, json!(["cancelled", "paused"]));

    let count = CountExecutionsRequest { statuses, ..Default::default() };
    assert_eq!(client.count_executions(count.clone()).await.unwrap().into_inner().count, 2);
    assert_eq!(get(&node, "/v1/executions:count?statuses=paused,failed").await, json!({"count": 1}));
    let filter = Some(ExecutionFilter { status: Some("paused".to_owned()), ..Default::default() });
    let both = client.count_executions(CountExecutionsRequest { filter, ..count }).await.unwrap_err();
    assert_eq!(ended(&both).orbit.as_deref(), Some("INVALID_REQUEST"));
    let batch = json!({"filter": {"workflow": "one", "statuses": "paused"}, "action": "cancel"}).to_string();
    let refused = node.ask(Ask::new("POST", "/v1/executions:batch").json(&batch)).await;
    assert_eq!(refused.status, 400, "a batch must not ignore a filter: {}", refused.text());
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_serves_units_runs_workers_queues_and_metrics() {
    let (node, mut client) = with_executions().await;
    let execution_id = "cancelled".to_owned();
    let request = ListUnitsRequest { execution_id: execution_id.clone(), prefix: "a".to_owned(), ..Default::default() };
    let units: Value = serde_json::from_slice(&client.list_units(request).await.unwrap().into_inner().units).unwrap();
    assert!(units["a"].is_object() && units == get(&node, "/v1/executions/cancelled/units").await["units"], "{units}");
    let runs =
        client.list_runs(ListRunsRequest { execution_id, ..Default::default() }).await.unwrap().into_inner().runs;
    assert_eq!((runs.len(), runs[0].status.as_str(), runs[0].finished_at_ms.is_some()), (1, "CANCELLED", true));

    let contracts = vec![TaskContract { task_name: "work".to_owned(), contract_version: "1.0.0".to_owned() }];
    let hello =
        RegisterRequest { worker_id: "w".to_owned(), runtime: "rust".to_owned(), contracts, ..Default::default() };
    let welcome = WorkerServiceClient::new(node.grpc().await).register(hello).await.unwrap().into_inner();
    assert_eq!((welcome.max_message_bytes, welcome.max_payload_bytes), (4 << 20, 2 << 20));
    let workers = client.list_workers(ListWorkersRequest {}).await.unwrap().into_inner().workers;
    assert_eq!((workers[0].worker_id.as_str(), workers[0].contracts[0].task_name.as_str()), ("w", "work"));

    let queue = client.list_queues(ListQueuesRequest::default()).await.unwrap().into_inner().queues.remove(0);
    assert_eq!((queue.task_name.as_str(), queue.workers), ("work", 1));
    let mut over_http = get(&node, "/v1/queues").await;
    over_http["queues"][0]["oldest_age_ms"] = 0.into();
    let queue = json!({"task_name": "work", "contract_version": "1.0.0", "backlog": queue.backlog, "at_least": false,
        "oldest_age_ms": 0, "workers": 1, "free_slots": 0, "running": 0, "oldest_running_ms": 0, "limited": 0,
        "oldest_limited_ms": 0});
    assert_eq!(over_http, json!({"queues": [queue], "unreachable_nodes": [], "unavailable_shards": []}));
    let metrics = client.get_metrics(GetMetricsRequest {}).await.unwrap().into_inner().text;
    assert!(metrics.contains("route=\"/orbit.api.v1.OrbitService/ListQueues\"} 1"), "{metrics}");
    node.server.stop().await.unwrap();
}

/// Starts a node without data, and connects once it serves `init` and `join`.
async fn without_data() -> (NodeProcess, OrbitServiceClient<Channel>) {
    let mut node = NodeProcess::new();
    node.start("server", "--cluster-shards=1");
    node.wait_for_log("no data yet");
    let client = OrbitServiceClient::connect(format!("http://{}", node.grpc)).await.unwrap();
    (node, client)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_can_be_created_and_joined_over_grpc() {
    let ((first, mut to_first), (second, mut to_second)) = (without_data().await, without_data().await);
    let refused = to_first.get_cluster(GetClusterRequest {}).await.unwrap_err();
    assert_eq!(ended(&refused).orbit.as_deref(), Some("NO_LEADER"));
    let created = to_first.init_cluster(InitClusterRequest {}).await.unwrap().into_inner();
    assert_eq!(to_first.init_cluster(InitClusterRequest {}).await.unwrap().into_inner(), created);

    let from_a_page = Ask::new("POST", "/v1/cluster/init").header("origin", "https://other.example");
    assert_eq!(from_a_page.send(second.http).status, 403);
    assert_eq!(Ask::new("GET", "/no/route").send(second.http).code(), "NO_LEADER");
    let join = JoinClusterRequest { seeds: vec![first.peer.to_string()] };
    assert_eq!(to_second.join_cluster(join.clone()).await.unwrap().into_inner().seeds, join.seeds);
    let cluster = || Ask::new("GET", "/v1/cluster").send(second.http).json();
    eventually("the join", || (cluster()["cluster"] == created.cluster.as_str()).then_some(()));
    assert_eq!(ended(&to_second.join_cluster(join).await.unwrap_err()).orbit.as_deref(), Some("CLUSTER_EXISTS"));

    let set = SetLogLevelRequest { level: Some("warn".to_owned()) };
    assert_eq!(to_first.set_log_level(set).await.unwrap().into_inner().level, "warn");
    assert_eq!(Ask::new("POST", "/v1/admin/log-level").send(first.http).json(), json!({"level": "warn"}));
}
