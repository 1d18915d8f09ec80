//! Nodes that keep serving while some of their peers are gone.

use orbit_raft::state_store::key::{SLOTS, slot_of};
use rustix::process::Signal;
use serde_json::{Value, json};

use crate::process::{NodeProcess, eventually};
use crate::support::Ask;

const SHARDS: usize = 5;

/// Waits until the node is ready but reports shards without a quorum. Returns its health response.
fn degraded(node: &NodeProcess) -> Value {
    eventually("a node that is ready and degraded", || {
        let health = Ask::new("GET", "/v1/health").send(node.http);
        let is_degraded = node.cli(&format!("probe --address {}", node.health)).ok()?.starts_with("degraded: ");
        (is_degraded && health.status == 200).then(|| health.json()).filter(|health| health["degraded"].is_string())
    })
}

/// The shards with at least two of their three replicas on these nodes.
fn shards_that_need(nodes: &[NodeProcess]) -> Vec<usize> {
    let placement = nodes[0].ok(Ask::new("GET", "/v1/cluster/placement"));
    let is_given = |one: &&Value| nodes.iter().any(|node| one["name"] == format!("n{}", node.peer.port()));
    let ids: Vec<_> = placement["nodes"].as_array().unwrap().iter().filter(is_given).map(|one| &one["node"]).collect();
    let needs_them = |shard: &usize| {
        let replicas = placement["shards"][*shard]["replicas"].as_array().unwrap();
        replicas.iter().filter(|one| ids.contains(&&one["node"])).count() >= 2
    };
    (0..SHARDS).filter(needs_them).collect()
}

/// Checks the reports of a node that can read the execution `id`, but not the `lost` shards.
fn assert_partial_reports(node: &NodeProcess, id: &str, lost: &[usize]) {
    let get = |path: &str| Ask::new("GET", &format!("/v1/{path}")).send(node.http);
    let run = |arguments: &str| node.client(arguments).output().unwrap();
    // Each request waits for the lost shards, so send them together.
    std::thread::scope(|scope| {
        for path in ["executions", "executions:count", "problems", "queues", "batches", "workflows/one/1.0.0/steps"] {
            scope.spawn(move || assert_eq!(get(path).code(), "NO_LEADER", "{path}"));
            scope.spawn(move || {
                let report = get(&format!("{path}?partial=true")).json();
                assert_eq!(report["unavailable_shards"], json!(lost), "{path}: {report}");
            });
        }
        for (arguments, shown) in [
            ("list", id),
            ("list --count", "1"),
            ("list --all -o json --partial", "unavailable_shards"),
            ("list -o json", "NO_LEADER"),
            ("problems -o json --partial", "groups"),
            ("problems", ""),
            ("queues", ""),
            ("batches", ""),
            ("steps one", ""),
        ] {
            scope.spawn(move || {
                let output = run(arguments);
                assert_eq!(output.status.code(), Some(1), "{arguments}: {output:?}");
                assert!(String::from_utf8_lossy(&output.stdout).contains(shown), "{arguments}: {output:?}");
                let is_partial = String::from_utf8_lossy(&output.stderr).contains("the report is partial");
                assert_eq!(is_partial, shown != "NO_LEADER", "{arguments}: {output:?}");
            });
        }
        for (filter, code) in [(json!({"since": 0}), "NO_LEADER"), (json!({"partial": true}), "INVALID_REQUEST")] {
            let batch = Ask::new("POST", "/v1/executions:batch");
            let batch = batch.json(&json!({"action": "delete", "filter": filter}).to_string());
            scope.spawn(move || assert_eq!(batch.send(node.http).code(), code));
        }
    });
}

#[test]
fn a_node_that_serves_some_shards_is_ready_and_lists_the_unavailable_ones() {
    let mut nodes = [(); 5].map(|()| NodeProcess::new());
    let settings = format!("--cluster-seeds={} --cluster-shards={SHARDS}", nodes[0].peer);
    nodes.iter_mut().for_each(|node| node.start("server", &settings));
    eventually("the cluster", || nodes[0].cli("init").ok());
    nodes.iter().for_each(NodeProcess::wait_until_ready);
    eventually("the placement", || nodes[0].cli("cluster plan").ok().filter(|plan| plan == "nothing to do\n"));
    nodes[0].deploy("{name: one, version: 1.0.0, steps: [{id: a, compute: '1'}]}");

    let lost = shards_that_need(&nodes[3..]);
    assert!((1..SHARDS).contains(&lost.len()), "{lost:?}");
    nodes[3..].iter_mut().for_each(NodeProcess::kill);
    for node in &nodes[..3] {
        eventually("the lost shards", || (degraded(node)["unavailable_shards"] == json!(lost)).then_some(()));
        for shard in 0..SHARDS {
            let available = node.metric(&format!("orbit_shard_available{{shard=\"{shard}\"}}"));
            assert_eq!(available, Some((!lost.contains(&shard)).into()));
        }
    }
    let (_, advice, _) = crate::fake::run(&mut nodes[0].client("cluster"));
    assert!(advice.contains("no quorum for shard") && !advice.contains("orbit leave"), "{advice}");
    // A restart during the outage does not keep the node out of service.
    nodes[0].kill();
    nodes[0].start("server", &settings);
    degraded(&nodes[0]);
    let shard_of = |id: &str| usize::from(slot_of(id.as_bytes())) * SHARDS / usize::from(SLOTS);
    let id = (0..100).map(|number| format!("x{number}")).find(|id| !lost.contains(&shard_of(id))).unwrap();
    nodes[0].cli(&format!("start one --id {id} --wait --retry-for 60s")).unwrap();
    assert_partial_reports(&nodes[0], &id, &lost);

    nodes[3].start("server", &settings);
    for node in &nodes[..4] {
        eventually("recovery", || (Ask::new("GET", "/readyz").send(node.health).text() == "ok\n").then_some(()));
    }
    nodes[1..4].iter_mut().for_each(NodeProcess::kill);
    eventually("a node that serves nothing", || {
        let ready = Ask::new("GET", "/readyz").send(nodes[0].health);
        (ready.status == 503 && ready.text().starts_with("no quorum: ")).then_some(())
    });
}

#[test]
fn registrations_do_not_wait_for_a_silent_peer() {
    let [node, _second, silent] = &NodeProcess::cluster("");
    silent.signal(Signal::STOP);
    let contracts = [json!({"task_name": "work", "contract_version": "1.0.0"})];
    let body = json!({"worker_id": "w", "runtime": "shell", "contracts": contracts}).to_string();
    // Register so many times that the test would time out if each registration waited for a broadcast timeout.
    let mut left = 150;
    eventually("the registrations", || {
        node.ok(Ask::new("POST", "/v1/workers/register").json(&body));
        left -= 1;
        (left == 0).then_some(())
    });
}
