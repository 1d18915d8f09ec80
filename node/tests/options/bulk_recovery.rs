//! Predicted refusals, and the batch actions `retry_now` and `rerun`.

use super::*;

const SAGA: &str = "steps: [{id: charge, task: t, compensate: {task: t}}, {id: ship, after: [charge], task: t}]";

/// The only refusal that is predicted for the executions of a workflow.
#[track_caller]
fn refusal(shop: &Shop, action: &str, workflow: &str) -> Value {
    let request = json!({"action": action, "filter": {"workflow": workflow}, "dry_run": true, "predict": true});
    let prediction = shop.post("executions:batch", request)["prediction"].take();
    assert_eq!(column(&prediction["refusals"], "code"), ["NOT_REDRIVABLE"]);
    assert_eq!(prediction["tested"], prediction["refusals"][0]["execution_ids"].as_array().unwrap().len());
    prediction["refusals"][0].clone()
}

#[test]
fn compensated_executions_are_rerun_once_even_by_two_batches() {
    let saga = document("order", SAGA);
    let shop = Shop::new(&[&saga, &fixed(&saga, "", "")]);
    for id in ["a", &"b".repeat(200)] {
        shop.start("order", id);
        shop.succeed("charge");
        shop.fail("ship");
        shop.succeed("compensate:charge");
    }
    assert_eq!(refusal(&shop, "redrive", "order")["alternative"], "rerun");
    assert_says(shop.node.cli("redrive --filter status=failed --dry-run").unwrap_err(), "use `orbit rerun --from");
    let rerun = "rerun --filter status=failed,workflow=order --version latest --from";
    assert!(shop.node.cli(&format!("{rerun} missing --dry-run")).is_err());
    assert_says(shop.node.cli(&format!("{rerun} charge --dry-run")).unwrap(), "2 would accept");
    assert_says(shop.node.cli(&format!("{rerun} charge --input 1 --yes")).unwrap_err(), "needs one execution");
    assert_eq!(shop.ids("").len(), 2);

    let batches = [(); 2].map(|()| shop.node.cli(&format!("{rerun} charge --yes --no-wait")).unwrap());
    let done = batches.map(|id| number(&shop.finished_batch(id.trim())["done"]));
    assert!(done[0] + done[1] >= 2);
    assert_eq!(shop.ids("version=2.0.0&step=charge").len(), 2);
    assert_eq!(shop.ids("").len(), 4);
    shop.verify();
}

#[test]
fn retry_now_ends_back_offs_and_leaves_suspended_steps() {
    let steps = "steps: [{id: call, task: t, retry: {initial_delay: 1h, max_delay: 1h}}]";
    let shop = Shop::new(&[&document("sync", steps), &document("odd", &format!("steps: [{ODD}]"))]);
    shop.start("odd", "suspended");
    shop.start("sync", "s");
    let first = shop.take("call");
    shop.post("tasks/fail", json!({"token": first["token"], "error_code": "BUSY", "retryable": true}));
    assert_eq!(refusal(&shop, "redrive", "sync")["alternative"], "retry_now");
    assert_eq!(refusal(&shop, "retry_now", "odd")["alternative"], "redrive");
    assert_eq!(shop.batch(json!({"action": "retry_now", "execution_ids": ["suspended"]}))["failed"], 1);
    shop.run("pause s");
    assert_eq!(refusal(&shop, "retry_now", "sync")["alternative"], "resume");
    shop.run("resume s");
    shop.run("redrive --retry-now --filter problem=retrying --yes");
    assert_eq!(shop.succeed("call")["idempotency_key"], first["idempotency_key"]);
    shop.verify();
}

#[test]
fn failed_child_is_recovered_only_through_its_parent() {
    let order = document("order", &format!("steps: [{{id: charge, {}}}]", calls("pay")));
    let shop = Shop::new(&[&document("pay", SAGA), &order]);
    shop.start("order", "o");
    shop.fail("charge");
    shop.ends("o", "FAILED");
    assert_eq!(pick(&refusal(&shop, "redrive", "pay"), "alternative parent_ids"), json!(["redrive", ["o"]]));
    let batch = shop.batch(json!({"action": "rerun", "from_step": "charge", "filter": {"status": "failed"}}));
    assert_eq!(batch["done"], 1);
    assert_eq!(column(&batch["errors"], "execution_id"), ["o.charge"]);
    for fields in [
        json!({"action": "rerun"}),
        json!({"action": "redrive", "from_step": "charge"}),
        json!({"action": "redrive", "predict": true}),
        json!({"action": "retry_now", "version": "latest"}),
    ] {
        let answer = shop.send("executions:batch", merged(json!({"execution_ids": ["o"]}), &fields));
        assert_eq!(answer.code(), "INVALID_REQUEST", "{fields}");
    }
}

#[test]
fn bulk_rerun_warns_of_a_second_charge_and_repeating_it_adds_no_third() {
    let shop = Shop::new(&[&document("pay", "steps: [{id: charge, task: t}]")]);
    shop.start("pay", "o");
    shop.succeed("charge");
    let warnings = shop.run("rerun --filter workflow=pay --from charge --dry-run");
    assert_says(warnings, "runs again with new idempotency keys: `charge`");
    let request = json!({"action": "rerun", "from_step": "charge", "filter": {"workflow": "pay"}});
    shop.batch(request.clone());
    let rerun = shop.succeed("charge")["execution_id"].take();
    // Only the rerun is refused: both batches derive the same id for it, as they must after a restore.
    assert_eq!(column(&shop.batch(request)["errors"], "execution_id"), [rerun]);
    assert_eq!(shop.ids("").len(), 2);
}
