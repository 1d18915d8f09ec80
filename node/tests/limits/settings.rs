//! Validation, normalization and revisions.

use orbit_wire::api as pb;
use orbit_wire::api::orbit_service_client::OrbitServiceClient;
use serde_json::{Value, json};

use super::{SYNC, delete, get, put, set};
use crate::process::NodeProcess;
use crate::support::{Ask, ended};

/// Valid settings with these fields replaced.
fn with(fields: Value) -> Value {
    let mut settings = json!({"task": "crm.*", "key": "input.customer", "concurrency": 1});
    settings.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    settings
}

fn overrides(count: usize, key_bytes: usize) -> Value {
    let overrides: Value = (0..count).map(|key| (format!("{key:0key_bytes$}"), json!({"concurrency": 2}))).collect();
    json!({"overrides": overrides})
}

#[test]
fn equivalent_settings_are_unchanged_and_revisions_guard_changes() {
    let node = NodeProcess::dev("");
    let given = json!({"workflow": "sync", "task": "", "key": " ${ input.customer }", "rate": "5/60S", "burst": 1,
        "overrides": {"big": {"rate": "50/1s"}, "bursty": {"burst": 3}}, "revision": 0});
    let normal = json!({"workflow": "sync", "key": "input.customer", "rate": "5/min", "when_full": "queue",
        "overrides": {"big": {"rate": "50/s"}, "bursty": {"burst": 3}}});
    let created = set(&node, "a", given.clone());
    assert_eq!(json!([created["outcome"], created["limit"]["settings"]]), json!(["created", normal]));
    assert_eq!(put(&node, "a", &given).code(), "LIMIT_CONFLICT");
    assert_eq!(set(&node, "a", with(json!({"dry_run": true})))["outcome"], "updated");
    let repeated = set(&node, "a", normal);
    assert_eq!(json!([repeated["outcome"], repeated["limit"]]), json!(["unchanged", created["limit"]]));

    set(&node, "b", with(json!({"task": "crm.push"})));
    let edit = with(json!({"revision": created["limit"]["revision"]}));
    let updated = &set(&node, "a", edit.clone())["limit"];
    assert_eq!(updated["settings"], with(json!({"overrides": {}})));
    assert_eq!(updated["created_at_ms"], created["limit"]["created_at_ms"]);
    assert_eq!(put(&node, "a", &edit).status, 409);
    let listed = &get(&node, "limits")["limits"];
    assert_eq!([&listed[0]["name"], &listed[1]["name"]], ["a", "b"]);

    assert_eq!(delete(&node, "a").json(), json!({"name": "a"}));
    assert_eq!(delete(&node, "a").code(), "LIMIT_NOT_FOUND");
    assert_eq!(put(&node, "a", &edit).status, 409);
    assert!(set(&node, "a", given)["limit"]["revision"].as_u64() > updated["revision"].as_u64());
}

#[test]
fn invalid_settings_are_refused_with_a_short_reason() {
    let (node, long) = (NodeProcess::dev(""), "é".repeat(500_000));
    for (fields, reason) in [
        (json!({"task": null}), "needs `task` or `workflow`"),
        (json!({"workflow": "sync"}), "cannot be combined"),
        (json!({"task": "*.push"}), "followed by *"),
        (json!({"task": "crm**"}), "followed by *"),
        (json!({"task": long}), "followed by *"),
        (json!({"task": null, "workflow": "sy*nc"}), "one workflow name"),
        (json!({"task": null, "workflow": "Sync"}), "one workflow name"),
        (json!({"key": "input."}), "`key` is invalid"),
        (json!({"key": long}), "`key` is invalid"),
        (json!({"key": "customer"}), "only `input` and `execution`"),
        (json!({"key": "steps.push.output"}), "only `input` and `execution`"),
        (json!({"key": "execution.name"}), "may read id, run, workflow"),
        (json!({"concurrency": null}), "`concurrency`, `rate` or both"),
        (json!({"concurrency": 1_000_001}), "0 to 1000000"),
        (json!({"concurrency": 1_u64 << 32}), "0 to 1000000"),
        (json!({"concurrency": -1}), "`concurrency`"),
        (json!({"rate": "0/s"}), "`concurrency` to 0"),
        (json!({"rate": long}), "such as 50/s"),
        (json!({"burst": 2}), "`burst` needs `rate`"),
        (json!({"rate": "1/s", "burst": 0}), "1 to 1000000"),
        (json!({"when_full": "skip"}), "only to workflow limits"),
        (json!({"quiet_period": "1s"}), "`when_full` is debounce"),
        (json!({"queue_timeout": "1s"}), "needs `workflow`"),
        (json!({"queue_timeout": long}), "from 1ms to 365d"),
        (json!({"task": null, "workflow": "w", "when_full": "debounce"}), "needs `quiet_period`"),
        (json!({"when_full": "drop"}), "queue, skip or cancel_running"),
        (
            json!({"task": null, "workflow": "w", "concurrency": null, "rate": "1/s", "when_full": "Cancel-Running"}),
            "needs `concurrency`",
        ),
        (json!({"key": null, "overrides": {"a": {"concurrency": 1}}}), "needs `key`"),
        (json!({"overrides": {"a": {}}}), "override \"a\": give"),
        (json!({"overrides": {"a": {"rat": "1/s"}}}), "unknown field `rat`"),
        (json!({"settings": {}}), "unknown field `settings`"),
        (overrides(1_001, 4), "the maximum is 1000"),
        (overrides(1, 257), "the maximum is 256"),
    ] {
        let answer = put(&node, "a", &with(fields));
        let message = answer.json()["error"]["message"].as_str().unwrap_or_default().to_owned();
        assert!(answer.status == 400 && message.contains(reason) && message.len() < 300, "{reason}: {message}");
    }
    for name in ["-a", "a%20b", "a%2Fb", "%00", &"a".repeat(101)] {
        assert_eq!([put(&node, name, &with(json!({}))).status, delete(&node, name).status], [400, 400], "{name}");
    }
    assert_eq!(get(&node, "limits"), json!({"limits": []}));
    set(&node, "keyed", with(json!({})));
    set(&node, "overall", with(json!({"key": null})));
    for target in ["overall?key=a", &format!("keyed?key={}", "k".repeat(257))] {
        assert_eq!(Ask::new("GET", &format!("/v1/limits/{target}")).send(node.http).status, 400);
    }
}

#[test]
fn the_number_and_the_size_of_limits_are_bounded() {
    let node = NodeProcess::dev("");
    for number in 0..200 {
        set(&node, &number.to_string(), with(json!({"key": null})));
    }
    assert!(put(&node, "more", &with(json!({}))).text().contains("200 limits"));
    let large = with(overrides(1_000, 256));
    assert_eq!(["0", "1", "2", "3"].map(|name| put(&node, name, &large).status), [200, 200, 200, 400]);
    assert_eq!(get(&node, "limits")["limits"].as_array().unwrap().len(), 200);
}

#[test]
fn likely_mistakes_are_accepted_with_a_warning() {
    let node = NodeProcess::dev("");
    node.deploy(SYNC);
    let warnings = |fields| set(&node, "a", with(fields))["warnings"].to_string();
    for fields in [overrides(1, 1), json!({"task": "*"}), json!({"task": null, "workflow": "sync"})] {
        assert_eq!(warnings(fields), "[]");
    }
    assert!(warnings(json!({"task": "crm"})).contains("no registered workflow uses the task crm"));
    assert!(warnings(json!({"task": null, "workflow": "snyc"})).contains("no workflow snyc"));
    assert!(warnings(json!({"concurrency": 0, "overrides": {"a": {"concurrency": 1}}})).contains("still run"));
    assert_eq!(warnings(json!({"concurrency": 0, "overrides": {"a": {"rate": "1/s"}}})), "[]");
}

#[test]
fn concurrent_changes_through_three_nodes_lose_nothing() {
    let nodes = NodeProcess::cluster("");
    let create = with(json!({"revision": 0}));
    let mut statuses = std::thread::scope(|scope| {
        let writers = [(0, "a"), (1, "b"), (2, "c")].map(|(index, own)| {
            let (node, create) = (&nodes[index], &create);
            scope.spawn(move || ["shared", own].map(|name| put(node, name, create).status))
        });
        writers.map(|writer| writer.join().unwrap())
    });
    statuses.sort_unstable();
    assert_eq!(statuses, [[200, 200], [409, 200], [409, 200]]);
    for node in &nodes {
        let limits = get(node, "limits")["limits"].take();
        let mut revisions: Vec<_> = limits.as_array().unwrap().iter().map(|one| one["revision"].as_u64()).collect();
        revisions.sort_unstable();
        assert_eq!(revisions, [1, 2, 3, 4].map(Some));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_nests_the_settings_and_has_the_same_errors() {
    let node = NodeProcess::dev("");
    let mut client = OrbitServiceClient::connect(format!("http://{}", node.grpc)).await.unwrap();
    let code = |status: tonic::Status| ended(&status).orbit.unwrap();
    let mut request = pb::SetLimitRequest { name: "a".into(), revision: Some(0), ..Default::default() };
    assert_eq!(code(client.set_limit(request.clone()).await.unwrap_err()), "INVALID_REQUEST");
    request.settings = Some(pb::LimitSettings { task: Some("*".into()), concurrency: Some(0), ..Default::default() });
    assert_eq!(client.set_limit(request.clone()).await.unwrap().into_inner().outcome, "created");
    assert_eq!(code(client.set_limit(request.clone()).await.unwrap_err()), "LIMIT_CONFLICT");
    let listed = client.list_limits(pb::ListLimitsRequest {}).await.unwrap().into_inner().limits;
    assert_eq!(listed[0].settings, request.settings);
    let read = pb::GetLimitRequest { name: "a".into(), key: None };
    assert_eq!(client.get_limit(read.clone()).await.unwrap().into_inner().limit.as_ref(), listed.first());
    client.delete_limit(pb::DeleteLimitRequest { name: "a".into() }).await.unwrap();
    assert_eq!(code(client.get_limit(read).await.unwrap_err()), "LIMIT_NOT_FOUND");
}
