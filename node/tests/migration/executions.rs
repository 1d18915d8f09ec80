//! Migrating, redriving, rerunning and previewing one execution.

use orbit_wire::api as pb;

use super::*;
use crate::support::ended;

#[test]
fn migration_applies_the_fix_and_annotates_the_history() {
    let node = node();
    start(&node, "a", "1.0.0");
    let before = get(&node, "executions/a/history");
    assert!(before.get("annotations").is_none());
    for (dry_run, outcome, version) in
        [(true, "migrated", "1.0.0"), (false, "migrated", "2.0.0"), (false, "unchanged", "2.0.0")]
    {
        let response = post(&node, "executions/a/migrate", json!({"version": "latest", "dry_run": dry_run}));
        assert_eq!(fields(&response, "outcome version"), json!([outcome, "2.0.0"]));
        assert_eq!(get(&node, &format!("executions?version={version}"))["executions"][0]["version"], version);
    }
    let after = get(&node, "executions/a/history");
    assert_eq!((&after["events"], after["annotations"].as_array().unwrap().len()), (&before["events"], 1));
    assert_eq!(fields(&after["annotations"][0], "type from_version version"), json!(["migration", "1.0.0", "2.0.0"]));
    assert_eq!(start(&node, "a", "1.0.0")["created"], false);
    signal(&node, "a");
    assert_eq!(charged(&node, "a"), 5);
    assert_consistent(&node);
}

#[test]
fn refused_migration_names_its_reason_and_changes_nothing() {
    let (node, path) = (node(), "executions/a/migrate");
    start(&node, "a", "1.0.0");
    signal(&node, "a");
    withdraw(&node, "billing", "1.1.0");
    let before = get(&node, "executions/a/history");
    for (version, reason) in [("9.0.0", "billing 9.0.0"), ("7.0.0", "billing 7.0.0"), ("1.1.0", "withdrawn")] {
        refused(&node, path, json!({"version": version}), "WORKFLOW_NOT_FOUND", reason);
    }
    for (version, step) in [("1.2.0", "wait"), ("1.3.0", "charge")] {
        let details = refused(&node, path, json!({"version": version}), "NOT_MIGRATABLE", &format!("`{step}`"));
        assert!(details["obstacles"].as_array().unwrap().iter().any(|one| one["step"] == step), "{details}");
        let trial = post(&node, path, json!({"version": version, "dry_run": true}));
        assert_eq!(fields(&trial, "outcome obstacles"), json!(["refused", details["obstacles"]]));
    }
    for body in [json!({}), json!({"version": ""}), json!({"version": "1\0"}), json!({"version": "1".repeat(257)})] {
        refused(&node, path, body, "INVALID_REQUEST", "`version`");
    }
    refused(&node, path, json!({"version": "2.0.0", "at": "later"}), "INVALID_REQUEST", "`at`");
    refused(&node, "executions/none/migrate", json!({"version": "2.0.0"}), "NOT_FOUND", "none");
    refused(&node, "executions/a/redrive", json!({"version": "2.0.0"}), "NOT_REDRIVABLE", "");
    refused(&node, "executions/a/redrive", json!({"drop_compensations": true}), "INVALID_REQUEST", "`version`");
    assert_eq!(get(&node, "executions/a/history"), before);
    post(&node, "executions/a/cancel", json!({}));
    refused(&node, path, json!({"version": "2.0.0"}), "NOT_MIGRATABLE", "finished");
    assert_consistent(&node);
}

#[test]
fn racing_migrations_are_each_recorded_once_or_refused() {
    let node = &node();
    for id in (0..10).map(|number| format!("e{number}")) {
        start(node, &id, "1.0.0");
        let (migrate, cancel) = (&format!("executions/{id}/migrate"), &format!("executions/{id}/cancel"));
        let answers = std::thread::scope(|scope| {
            let spawn = |version| scope.spawn(move || send(node, migrate, &json!({"version": version})).json());
            let requests = ["2.0.0", "1.3.0", "2.0.0"].map(spawn);
            scope.spawn(|| post(node, cancel, json!({})));
            requests.map(|request| request.join().unwrap())
        });
        assert!(answers.iter().all(|one| one["outcome"].is_string() || one["error"]["code"] == "NOT_MIGRATABLE"));
        let history = get(node, &format!("executions/{id}/history"));
        let annotations = history["annotations"].as_array().cloned().unwrap_or_default();
        assert_eq!(annotations.len(), answers.iter().filter(|one| one["outcome"] == "migrated").count());
        let last = annotations.iter().fold(json!("1.0.0"), |previous, annotation| {
            assert_eq!(annotation["from_version"], previous);
            annotation["version"].clone()
        });
        assert_eq!(version_of(node, &id), last);
    }
    assert_consistent(node);
}

#[test]
fn preview_predicts_the_events_of_a_command() {
    let (node, path) = (node(), "executions/a/preview");
    start(&node, "a", "1.1.0");
    for (body, code, reason) in [
        (json!({"action": "pause"}), "INVALID_REQUEST", "`action`"),
        (json!({"action": "signal"}), "INVALID_REQUEST", "`signal`"),
        (json!({"action": "cancel", "version": "2.0.0"}), "INVALID_REQUEST", "`version` belongs"),
        (json!({"action": "signal", "signal": "other"}), "UNKNOWN_SIGNAL", "due"),
        (json!({"action": "redrive"}), "NOT_REDRIVABLE", ""),
    ] {
        refused(&node, path, body, code, reason);
    }
    let outline = |page: &Value| -> Value {
        page["events"].as_array().unwrap().iter().map(|event| fields(event, "seq type step")).collect()
    };
    for (preview, command, body, status) in [
        (json!({"action": "signal", "signal": "due"}), "signals/due", json!({}), "FAILED"),
        (json!({"action": "redrive", "version": "2.0.0"}), "redrive", json!({"version": "2.0.0"}), "RUNNING"),
        (json!({"action": "cancel", "payload": null}), "cancel", json!({}), "CANCELLED"),
    ] {
        let before = get(&node, "executions/a");
        let predicted = post(&node, path, preview);
        assert_eq!((&get(&node, "executions/a"), &predicted["status"]), (&before, &json!(status)));
        post(&node, &format!("executions/a/{command}"), body);
        let from = before["last_seq"].as_u64().unwrap() + 1;
        assert_eq!(outline(&predicted), outline(&get(&node, &format!("executions/a/history?from={from}"))));
    }
    assert_consistent(&node);
}

#[test]
fn rerun_keeps_earlier_results_and_starts_once() {
    let (node, path) = (node(), "executions/a/rerun");
    start(&node, "a", "1.1.0");
    let body = json!({"from_step": "amount", "version": "2.0.0", "new_execution_id": "b"});
    refused(&node, path, body.clone(), "EXECUTION_RUNNING", "");
    signal(&node, "a");
    refused(&node, path, json!({"from_step": "none"}), "INVALID_REQUEST", "none");
    refused(&node, path, json!({"from_step": "amount", "new_execution_id": "a b"}), "INVALID_EXECUTION_ID", "");
    refused(&node, path, json!({"from_step": "amount", "new_execution_id": "a"}), "EXECUTION_EXISTS", "");
    let trial = post(&node, path, json!({"from_step": "amount", "dry_run": true}));
    assert_eq!(fields(&trial, "created version kept_steps"), json!([false, "1.1.0", ["wait"]]));
    assert_eq!(send(&node, path, &body).status, 201);
    withdraw(&node, "billing", "2.0.0");
    assert_eq!(send(&node, path, &body).status, 200);
    refused(&node, path, json!({"from_step": "amount", "version": "2.0.0"}), "WORKFLOW_NOT_FOUND", "withdrawn");
    assert_eq!((charged(&node, "b"), get(&node, "executions:count")), (json!(5), json!({"count": 2})));
    assert_eq!(get(&node, "executions/b/history")["annotations"][0]["origin_execution_id"], "a");
    assert_consistent(&node);
}

#[tokio::test(flavor = "multi_thread")]
async fn grpc_has_the_migration_fields_of_the_older_methods() {
    let node = node();
    start(&node, "a", "1.1.0");
    signal(&node, "a");
    let preview = json!({"action": "redrive", "version": "1.2.0"});
    refused(&node, "executions/a/preview", preview, "NOT_MIGRATABLE", "`wait`");
    let mut client = grpc(&node).await;
    let redrive = |version: &str| pb::RedriveExecutionRequest {
        execution_id: "a".into(),
        version: Some(version.into()),
        ..Default::default()
    };
    let error = ended(&client.redrive_execution(redrive("1.2.0")).await.unwrap_err());
    assert_eq!((error.code, error.orbit.as_deref()), (tonic::Code::FailedPrecondition, Some("NOT_MIGRATABLE")));
    let state = client.redrive_execution(redrive("latest")).await.unwrap().into_inner().summary.unwrap();
    assert_eq!((&*state.status, &*state.version), ("RUNNING", "2.0.0"));
    let history = pb::GetHistoryRequest { execution_id: "a".into(), ..Default::default() };
    assert_eq!(client.get_history(history).await.unwrap().into_inner().annotations[0].version(), "2.0.0");

    let withdraw = pb::WithdrawWorkflowRequest { name: "billing".into(), version: "2.0.0".into() };
    let time_ms = client.withdraw_workflow(withdraw).await.unwrap().into_inner().withdrawn_at_ms;
    let listed = client.list_workflows(pb::ListWorkflowsRequest::default()).await.unwrap().into_inner().workflows;
    assert_eq!((listed[0].withdrawn_at_ms, listed[1].withdrawn_at_ms), (Some(time_ms), None));
    let (action, version, execution_ids) = ("migrate".into(), Some("latest".into()), vec!["a".into()]);
    let batch = pb::StartBatchRequest { action, version, execution_ids, ..Default::default() };
    let batch_id = client.start_batch(batch).await.unwrap().into_inner().batch_id.unwrap();
    assert_eq!(client.get_batch(pb::GetBatchRequest { batch_id }).await.unwrap().into_inner().version(), "1.3.0");
}
