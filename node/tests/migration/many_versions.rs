//! Lists and warnings over many versions.

use orbit_wire::api as pb;

use super::*;

/// A version of 40 KB that takes about 5 MB when it is compiled, and much more if its patterns are not shared.
fn heavy(major: usize) -> Value {
    let patterns = [r"^[\w.+-]+@[\w-]+\.[\w.]{2,12}$", r"^\w{8}-\w{4}-", r"^[A-Z]{2}\d{2}\w{11,16}$"];
    let mut steps = vec![json!({"id": "wait", "await": {"signal": "paid", "key": "k"}})];
    let check = |index: usize| format!("input.text.matches(r'{}')", patterns[index % patterns.len()]);
    steps.extend((0..30).map(|index| json!({"id": format!("s{index}"), "after": ["wait"], "compute": check(index)})));
    json!({"name": "heavy", "version": format!("{major}.0.0"), "steps": steps,
        "tasks": {"charge": {"version": format!("{major}.0.0")}},
        "signals": {"paid": {"required": [if major == 1 { "old" } else { "new" }]}},
        "result": vec![json!({"a": 1}); 5_000]})
}

#[test]
fn idle_versions_are_not_compiled() {
    let mut node = NodeProcess::dev("");
    post(&node, "workflows", heavy(1));
    // Load this version, so that the other deployments share its patterns and are faster.
    get(&node, "workflows/heavy/diff?from=1.0.0");
    (2..=20).for_each(|major| drop(post(&node, "workflows", heavy(major))));
    node.stop();
    node.start("dev", "");
    node.wait_until_ready();
    let before = node.peak_mib();

    assert_eq!(get(&node, "workflows")["workflows"].as_array().unwrap().len(), 20);
    let contracts = ["1.0.0", "0.1.0"].map(|version| json!({"task_name": "charge", "contract_version": version}));
    let worker = post(&node, "workers/register", json!({"worker_id": "w", "runtime": "sh", "contracts": contracts}));
    let warnings = worker["warnings"].to_string();
    assert!(warnings.contains("charge 0.1.0") && !warnings.contains("charge 1.0.0"), "{warnings}");
    let limit = node.ok(Ask::new("PUT", "/v1/limits/l").json(r#"{"task": "other", "concurrency": 1}"#));
    assert!(limit.to_string().contains("no registered workflow uses"), "{limit}");
    // This compiles the newest version, and the only one that accepts the payload.
    post(&node, "signals/heavy/paid?key=k", json!({"old": 1}));
    let added = node.peak_mib().saturating_sub(before);
    assert!(added < 64, "{added} MiB");
}

#[tokio::test]
async fn pages_add_up_to_the_whole_list() {
    let node = node();
    node.deploy(&billing("10.0.0", "1"));
    let mut client = grpc(&node).await;
    let all = client.list_workflows(pb::ListWorkflowsRequest::default()).await.unwrap().into_inner().workflows;
    for limit in [1, 4, 6, 7] {
        let mut cursor = None;
        for expected in all.chunks(limit as usize) {
            let request = pb::ListWorkflowsRequest { limit: Some(limit), cursor };
            let page = client.list_workflows(request).await.unwrap().into_inner();
            assert_eq!(page.workflows, expected);
            cursor = page.next_cursor;
        }
        assert_eq!(cursor, None);
    }
    let first = get(&node, "workflows?limit=1");
    assert_eq!(first["workflows"][0]["version"], "10.0.0");
    let second = node.cli(&format!("workflows --limit 1 --cursor {}", first["next_cursor"].as_str().unwrap())).unwrap();
    assert!(second.contains("2.0.0") && second.lines().count() == 2, "{second}");
    for query in ["limit=0", "cursor=", "cursor=billing", "cursor=billing@1"] {
        assert_eq!(Ask::new("GET", &format!("/v1/workflows?{query}")).send(node.http).status, 400);
    }
}

#[test]
fn list_shows_changes_after_more_log_than_the_index_reads() {
    let [reader, writer, _third] = NodeProcess::cluster("");
    deploy_versions(&writer);
    assert_eq!(get(&reader, "workflows")["workflows"][0]["withdrawn_at_ms"], Value::Null);
    for minor in 1..=4 {
        writer.deploy(&format!("# {}\n{}", "x".repeat(1_500_000), billing(&format!("0.{minor}.0"), "1")));
    }
    withdraw(&writer, "billing", "2.0.0");
    let listed = get(&reader, "workflows")["workflows"].take();
    assert!(listed[0]["withdrawn_at_ms"].is_u64() && listed.as_array().unwrap().len() == 10, "{listed}");
    assert_eq!(get(&reader, "workflows/billing")["version"], "1.3.0");
}
