//! The executions that a batch selects, and the options of its action.

use super::*;

fn of_workflow(name: &str) -> pb::ExecutionFilter {
    pb::ExecutionFilter { workflow: Some(name.into()), ..Default::default() }
}

/// A node whose execution `stuck` needs attention, and whose execution `fine` does not.
fn one_stuck() -> Shop {
    let steps = "steps: [{id: odd, compute: 6 / input.n, on_failure: suspend}, {id: wait, await: {signal: go}}]";
    let shop = Shop::new(&[&document("job", steps), &fixed(&document("job", steps), "", "")]);
    shop.start("job", "stuck");
    shop.post("executions", json!({"workflow": "job", "version": "1.0.0", "execution_id": "fine", "input": {"n": 1}}));
    shop
}

#[tokio::test(flavor = "multi_thread")]
async fn attention_false_excludes_executions_from_a_batch_but_not_from_a_list() {
    let shop = one_stuck();
    assert_eq!(shop.ids("workflow=job&attention=false"), ["fine", "stuck"]);
    assert_eq!(shop.get("executions:count?attention=false")["count"], 2);
    let alone = json!({"action": "cancel", "filter": {"attention": false}});
    assert_says(shop.send("executions:batch", alone.clone()).text(), "needs another condition");
    let given = merged(alone, &json!({"execution_ids": ["stuck", "fine"], "dry_run": true, "list_ids": true}));
    assert_eq!(shop.post("executions:batch", given)["execution_ids"], json!(["fine"]));

    let filter = Some(pb::ExecutionFilter { without_attention: true, ..of_workflow("job") });
    let pause = pb::StartBatchRequest { action: "pause".into(), filter, ..Default::default() };
    shop.finished_batch(grpc(&shop.node).await.start_batch(pause).await.unwrap().into_inner().batch_id());
    assert_eq!(shop.ids("status=paused"), ["fine"]);

    let filter = "--filter workflow=job,attention=false";
    assert_says(shop.node.cli(&format!("migrate {filter} --to 2.0.0 --dry-run")).unwrap(), "1 can move");
    let listed = shop.run(&format!("cancel {filter} --yes"));
    assert!(listed.contains("fine") && !listed.contains("stuck"), "{listed}");
    shop.ends("fine", "CANCELLED");
    assert_eq!(shop.ids("status=running"), ["stuck"]);
    shop.verify();
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_list_of_ids_selects_nothing() {
    let shop = one_stuck();
    let mut client = grpc(&shop.node).await;
    let check = json!({"version": "2.0.0", "filter": {"workflow": "job"}});
    assert_eq!(shop.post("migrations/check", check.clone())["movable"], 2);
    assert_eq!(shop.post("migrations/check", merged(check, &json!({"execution_ids": []})))["movable"], 0);
    for (has_execution_ids, count) in [(true, 0), (false, 2)] {
        let (filter, version) = (Some(of_workflow("job")), "2.0.0".into());
        let check = pb::CheckMigrationRequest { filter, version, has_execution_ids, ..Default::default() };
        assert_eq!(client.check_migration(check.clone()).await.unwrap().into_inner().movable, count);
        let (filter, action) = (check.filter, "pause".into());
        let pause = pb::StartBatchRequest { filter, action, has_execution_ids, ..Default::default() };
        let batch = shop.finished_batch(client.start_batch(pause).await.unwrap().into_inner().batch_id());
        assert_eq!(pick(&batch, "total done failed"), json!([count, count, 0]));
        assert_eq!(shop.ids("status=paused").len() as u64, count);
    }
    let filter = Some(of_workflow("job"));
    let no_steps = pb::StartBatchRequest { filter, action: "redrive".into(), has_steps: true, ..Default::default() };
    assert_says(client.start_batch(no_steps).await.unwrap_err().message(), "`steps`");
    shop.verify();
}

#[test]
fn stored_batch_keeps_each_filter() {
    let waits = document("waits", WAITS);
    let shop = Shop::new(&[
        &waits,
        &fixed(&waits, "", ""),
        &document("odd", &format!("steps: [{ODD}]")),
        &document("fails", "steps: [{id: a, fail: {code: DECLINED}}]"),
        &document("calls", &format!("steps: [{{id: child, {}}}]", calls("waits"))),
    ]);
    shop.post("executions", json!({"workflow": "waits", "execution_id": "newer"}));
    ["odd", "fails", "calls"].into_iter().for_each(|name| shop.start(name, name));
    let created_ms = |id: &str| number(&shop.state(id)["created_at_ms"]);
    eventually("the child", || shop.ids("parent=calls").pop());
    let all = shop.ids("");
    let last_ms = all.iter().map(|id| created_ms(id)).max().unwrap();
    let (last, earlier): (Vec<_>, Vec<_>) = all.into_iter().partition(|id| created_ms(id) == last_ms);
    for (key, value, expected) in [
        ("version", "2.0.0", "newer"),
        ("since", last_ms.to_string().as_str(), last.join(" ").as_str()),
        ("until", last_ms.to_string().as_str(), earlier.join(" ").as_str()),
        ("attention", "true", "odd"),
        ("parent", "calls", "calls.child"),
        ("id_prefix", "calls", "calls calls.child"),
        ("problem", "failed", "fails"),
        ("error_code", "DECLINED", "fails"),
    ] {
        let ids = shop.ids(&format!("{key}={value}"));
        assert_eq!(ids.join(" "), expected, "{key}");
        assert_eq!(shop.get(&format!("executions:count?{key}={value}"))["count"], ids.len(), "{key}");
        // No workflow has this signal, so the errors name every execution that the batch has reached.
        let batch = shop.batch(json!({"action": "signal", "signal": "unknown", "filter": {key: value}}));
        let mut reached = column(&batch["errors"], "execution_id");
        reached.sort_by_key(|id| id.as_str().map(str::to_owned));
        assert_eq!(reached, ids, "{key}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn options_of_an_action_reach_each_execution() {
    let saga =
        "steps: [{id: charge, task: t, compensate: {task: t}}, {id: wait, after: [charge], await: {signal: go}}]";
    let two = format!("steps: [{ODD}, {}]", ODD.replace("id: odd", "id: even"));
    let shop = Shop::new(&[&document("saga", saga), &document("two", &two)]);
    let mut client = grpc(&shop.node).await;
    for id in ["batch", "grpc"] {
        shop.start("saga", id);
        shop.succeed("charge");
    }
    shop.batch(json!({"action": "cancel", "execution_ids": ["batch"], "force": true, "reason": "gone"}));
    let cancel = pb::CancelExecutionRequest { execution_id: "grpc".into(), reason: "gone".into(), force: true };
    client.cancel_execution(cancel).await.unwrap();
    for id in ["batch", "grpc"] {
        assert_eq!(shop.ends(id, "CANCELLED")["units"]["compensate:charge"], Value::Null);
        assert_eq!(shop.event(id, "CancelRequested")["reason"], "gone");
    }

    shop.start("two", "two");
    let summary = &shop.get("executions?workflow=two&explain=true")["executions"][0];
    assert_eq!(column(&summary["problems"], "kind"), ["suspended"]);
    for explain in [false, true] {
        let list = pb::ListExecutionsRequest { workflow: Some("two".into()), explain, ..Default::default() };
        let page = client.list_executions(list).await.unwrap().into_inner();
        assert_eq!(page.executions[0].problems.len(), usize::from(explain));
    }
    let resolve = json!({"steps": ["even"], "redrive_action": "resolve", "output": 7});
    shop.batch(merged(resolve, &json!({"action": "redrive", "filter": {"workflow": "two"}})));
    let units = shop.state("two")["units"].take();
    assert_eq!((&units["even"]["output"], &units["odd"]["status"]), (&json!(7), &json!("SUSPENDED")));
}

#[test]
fn a_filter_reaches_an_execution_that_never_waits() {
    let shop = Shop::new(&[&document("spin", "steps: [{id: again, continue_as_new: {input: {}}}]")]);
    for (id, mut request) in [("a", json!({"action": "cancel"})), ("b", json!({"action": "cancel", "force": true}))] {
        shop.start("spin", id);
        request["execution_ids"] = json!([id]);
        request["filter"] = json!({"workflow": "spin", "status": "RUNNING"});
        assert_eq!(pick(&shop.batch(request), "done skipped"), json!([1, null]));
        shop.ends(id, "CANCELLED");
    }
}
