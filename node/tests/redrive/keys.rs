//! The keys of an execution that starts again after its deletion.

use super::*;

const SAGA: &str = "steps:
  - {id: fee, task: t}
  - {id: charge, task: t, after: [fee], compensate: {task: t}}
  - {id: ship, task: t, after: [charge]}";

fn key(task: Value) -> String {
    task["idempotency_key"].as_str().unwrap().to_owned()
}

/// Returns the keys of the charge and the refund.
fn charge_and_refund(shop: &Shop) -> [String; 2] {
    let charge = key(shop.succeed("charge"));
    shop.fail("ship");
    [charge, key(shop.succeed("compensate:charge"))]
}

#[test]
fn backfill_of_a_deleted_occurrence_renews_only_the_refunded_keys() {
    let in_child = document("parent", &format!("steps: [{{id: order, {}}}]", calls("order")));
    for workflow in ["order", "parent"] {
        let shop = Shop::new(&[&document("order", SAGA), &in_child]);
        shop.post("schedules", json!({"schedule_id": "s", "workflow": workflow, "cron": "0 0 29 2 *"}));
        let (mut fees, mut refunded) = (Vec::new(), Vec::new());
        for _ in 0..3 {
            let period = json!({"from": "2020-01-01T00:00:00Z", "to": "2021-01-01T00:00:00Z"});
            let warnings = &shop.post("schedules/s/backfill", period)["warnings"];
            assert_says(warnings, "deleted over 400 days ago");
            assert_eq!(warnings.to_string().contains("set `stable_keys`"), workflow == "order");
            let fee = shop.succeed("fee");
            let id = fee["execution_id"].as_str().unwrap().to_owned();
            fees.push(key(fee));
            refunded.extend(charge_and_refund(&shop));
            let top = id.trim_end_matches(".order");
            shop.ends(top, "FAILED");
            shop.verify();
            for id in std::collections::BTreeSet::from([top, &id]) {
                shop.run(&format!("delete {id}"));
            }
        }
        assert!(fees.iter().all(|key| *key == fees[0]), "{workflow}: {fees:?}");
        assert_eq!(std::collections::BTreeSet::from_iter(&refunded).len(), 6, "{workflow}: {refunded:?}");
        shop.verify();
    }
}

#[test]
fn deleted_execution_with_stable_keys_starts_again_only_if_nothing_stands() {
    let saga = SAGA.replace("  - {id: fee, task: t}\n", "").replace("after: [fee], ", "");
    let shop = Shop::new(&[&document("order", &format!("stable_keys: true\n{saga}"))]);
    shop.start("order", "o");
    let [refunded, _] = charge_and_refund(&shop);
    shop.ends("o", "FAILED");
    shop.run("delete o");

    shop.start("order", "o");
    assert_ne!(key(shop.succeed("charge")), refunded);
    shop.succeed("ship");
    shop.ends("o", "COMPLETED");
    shop.verify();
    shop.run("delete o");
    let start = |input| shop.send("executions", json!({"workflow": "order", "execution_id": "o", "input": input}));
    assert_eq!(start(json!({})).code(), "EXECUTION_EXISTS");
    assert_eq!(start(json!({"another": "order"})).status, 201);
    shop.verify();
}

const OCCURRENCE: &str = "s:2020-02-29T00:00:00Z";

/// Backfills one occurrence of `order`, lets `run` end it, deletes it, and backfills it again.
fn repeat_occurrence(shop: &Shop, run: impl FnOnce(&Shop, &str)) {
    shop.post("schedules", json!({"schedule_id": "s", "workflow": "order", "cron": "0 0 29 2 *"}));
    let period = json!({"from": "2020-01-01T00:00:00Z", "to": "2021-01-01T00:00:00Z"});
    shop.post("schedules/s/backfill", period.clone());
    run(shop, OCCURRENCE);
    shop.run(&format!("delete {OCCURRENCE}"));
    shop.post("schedules/s/backfill", period);
}

#[test]
fn repeated_occurrence_that_meets_its_earlier_child_is_suspended_and_refunds_nothing() {
    let body = format!(
        "steps: [{{id: charge, task: t, compensate: {{task: t}}}}, {{id: part, after: [charge], {}}}]",
        calls("parcel")
    );
    let shop = Shop::new(&[&document("parcel", "steps: [{id: ship, task: t}]"), &document("order", &body)]);
    repeat_occurrence(&shop, |shop, id| {
        ["charge", "ship"].iter().for_each(|unit| drop(shop.succeed(unit)));
        shop.ends(id, "COMPLETED");
    });
    shop.succeed("charge");
    let part = || shop.get(&format!("executions/{OCCURRENCE}"))["units"]["part"].clone();
    let part = eventually("the refusal", || Some(part()).filter(|it| it["error"]["code"] == "CHILD_ID_TAKEN"));
    assert_eq!(part["status"], "SUSPENDED");
    shop.verify();
}

/// Expects the second backfill of an occurrence to be refused.
fn assert_not_repeated(body: &str, run: impl FnOnce(&Shop, &str)) {
    let shop = Shop::new(&[&document("order", body)]);
    repeat_occurrence(&shop, run);
    eventually("a refusal", || shop.get("schedules/s").to_string().contains("may still be in effect").then_some(()));
    shop.verify();
}

#[test]
fn occurrence_that_paid_in_a_later_attempt_is_not_repeated() {
    let steps = "[{id: charge, task: t, compensate: {task: t}}, \
                 {id: ship, task: t, after: [charge], retry: {max_attempts: 1}}]";
    let block = format!("steps: [{{id: b, retry: {{max_attempts: 2, initial_delay: 1ms}}, steps: {steps}}}]");
    assert_not_repeated(&block, |shop, id| {
        shop.succeed("b~1.charge");
        let ship = shop.take("b~1.ship");
        shop.post("tasks/fail", json!({"token": ship["token"], "error_code": "BUSY"}));
        ["compensate:b~1.charge", "b~2.charge", "b~2.ship"].iter().for_each(|unit| drop(shop.succeed(unit)));
        shop.ends(id, "COMPLETED");
    });
}

#[test]
fn occurrence_that_paid_after_a_correction_is_not_repeated() {
    assert_not_repeated("steps: [{id: charge, task: t, input: {card: old}}]", |shop, id| {
        shop.fail("charge");
        shop.ends(id, "FAILED");
        shop.run(&format!(r#"redrive {id} --step charge --input {{"card":"new"}}"#));
        shop.succeed("charge");
        shop.ends(id, "COMPLETED");
    });
}

#[test]
fn occurrence_that_was_rerun_is_not_repeated() {
    assert_not_repeated(SAGA, |shop, id| {
        shop.succeed("fee");
        charge_and_refund(shop);
        shop.ends(id, "FAILED");
        shop.run(&format!("rerun {id} --from charge --id again"));
        charge_and_refund(shop);
        shop.ends("again", "FAILED");
        shop.run("delete again");
    });
}

#[test]
fn occurrence_that_was_settled_by_hand_is_not_repeated() {
    assert_not_repeated(SAGA, |shop, id| {
        ["fee", "charge"].iter().for_each(|unit| drop(shop.succeed(unit)));
        ["ship", "compensate:charge"].iter().for_each(|unit| drop(shop.fail(unit)));
        shop.ends(id, "FAILED");
        shop.run(&format!("settle {id} --reason refunded"));
    });
}

#[test]
fn occurrence_whose_refund_has_failed_is_not_repeated() {
    assert_not_repeated(SAGA, |shop, id| {
        ["fee", "charge"].iter().for_each(|unit| drop(shop.succeed(unit)));
        ["ship", "compensate:charge"].iter().for_each(|unit| drop(shop.fail(unit)));
        shop.ends(id, "FAILED");
    });
}

#[test]
fn occurrence_with_stable_keys_is_not_repeated_while_its_work_stands() {
    assert_not_repeated("stable_keys: true\nsteps: [{id: charge, task: t}]", |shop, id| {
        shop.succeed("charge");
        shop.ends(id, "COMPLETED");
    });
}
