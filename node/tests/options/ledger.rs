//! Open items: how they arise, where they are reported, and how an operator closes them.

use super::*;

const SAGA: &str = "cancel_grace: 1ms
steps: [{id: charge, task: t, compensate: {task: t}}, {id: ship, task: t, after: [charge]}]";
const HANDLER: &str = "steps: [{id: open, sleep: 1h}]
handlers: {event: {go: [{id: pay, task: t, input: {cents: '${event.cents}'}}]}}";

impl Shop {
    fn effects(&self, id: &str) -> Value {
        self.get(&format!("executions/{id}/effects"))["ledgers"].take()
    }

    /// The ids of the open items of an execution and its children.
    fn open_items(&self, id: &str) -> Vec<Value> {
        let ledgers = self.get(&format!("executions/{id}/effects?open_only=true"))["ledgers"].take();
        column(&ledgers, "open_items").iter().flat_map(|items| column(items, "id")).collect()
    }

    /// The kinds of problem that any execution has.
    fn problem_kinds(&self) -> Vec<Value> {
        let groups = self.get("problems")["groups"].take();
        groups.as_array().unwrap().iter().filter(|group| group["count"] != 0).map(|it| it["kind"].clone()).collect()
    }

    fn settle(&self, id: &str) -> Value {
        self.post(&format!("executions/{id}/settle"), json!({"reason": "by hand"}))["item_ids"].take()
    }
}

#[test]
fn failed_refund_of_an_earlier_attempt_stays_open_until_it_is_settled() {
    let block = "steps:
  - id: order
    retry: {max_attempts: 2, initial_delay: 1ms}
    steps:
      - {id: charge, task: t, compensate: {task: t}}
      - {id: ship, task: t, after: [charge], retry: {max_attempts: 1}}";
    let shop = Shop::new(&[&document("order", block)]);
    shop.start("order", "o");
    let first = shop.complete(shop.poll());
    shop.post("tasks/fail", json!({"token": shop.poll()["token"], "error_code": "DOWN"}));
    shop.decline(shop.poll());
    let second = shop.complete(shop.poll());
    shop.complete(shop.poll());
    shop.ends("o", "COMPLETED");
    assert_ne!(first["idempotency_key"], second["idempotency_key"]);

    let ledger = &shop.effects("o")[0];
    let state_of = |task: &Value| {
        let mut rows = ledger["effects"].as_array().unwrap().iter();
        rows.find(|row| row["idempotency_key"] == task["idempotency_key"]).unwrap()["state"].clone()
    };
    assert_eq!([state_of(&first), state_of(&second)], ["undo_failed", "in_effect"]);
    let item = format!("1/failed_undo:{}", first["step_id"].as_str().unwrap());
    assert_eq!(shop.open_items("o"), [json!(item)]);
    assert_eq!(shop.ids("problem=compensation_failed"), ["o"]);
    assert_eq!(shop.ids("problem=stuck"), [""; 0]);

    let settle = format!("settle o --item {item} --reason refunded");
    assert_eq!(shop.node.cli(&settle).unwrap(), format!("Settled {item} of o.\n"));
    assert_eq!(shop.node.cli(&settle).unwrap(), "o has nothing to settle.\n");
    assert_eq!(pick(&shop.effects("o")[0]["closed_items"][0], "state reason"), json!(["settled", "refunded"]));
    assert_eq!(shop.problem_kinds(), [""; 0]);
    shop.verify();
}

#[test]
fn signal_of_a_failed_handler_is_delivered_again_with_its_payload_and_key() {
    let shop = Shop::new(&[&document("account", HANDLER)]);
    shop.start("account", "a");
    shop.post("executions/a/signals/go", json!({"cents": 7}));
    let failed = shop.decline(shop.poll());
    assert_eq!(shop.ids("problem=dropped_signal&status=RUNNING"), ["a"]);
    assert_eq!(column(&shop.effects("a")[0]["signals"], "state"), ["dropped"]);
    let item = shop.open_items("a")[0].as_str().unwrap().to_owned();
    assert_says(shop.run("effects a"), "orbit redrive a --item ITEM");

    let with_steps = shop.send("executions/a/redrive", json!({"item_id": item, "steps": ["open"]}));
    assert_eq!(with_steps.code(), "INVALID_REQUEST");
    assert_says(shop.send("executions/a/redrive", json!({"item_id": "9/dropped_signal:4"})).text(), "has no item");
    shop.run(&format!("redrive a --item {item}"));
    assert_eq!(shop.send("executions/a/redrive", json!({"item_id": item})).code(), "NOT_REDRIVABLE");
    let again = shop.complete(shop.poll());
    assert_eq!(pick(&again, "input idempotency_key"), json!([{"cents": 7}, failed["idempotency_key"]]));
    assert_eq!(column(&shop.effects("a")[0]["closed_items"], "state"), ["redelivered"]);
    assert_eq!(shop.problem_kinds(), [""; 0]);
    shop.verify();
}

#[test]
fn forced_cancel_leaves_the_charge_of_a_child_open_and_its_parent_shows_it() {
    let saga = SAGA.replace("task: t, after", "await: {signal: go}, after");
    let shop =
        Shop::new(&[&document("pay", &saga), &document("order", &format!("steps: [{{id: pay, {}}}]", calls("pay")))]);
    shop.start("order", "o");
    let charge = shop.succeed("charge");
    shop.run("cancel o.pay --force");
    shop.ends("o", "FAILED");
    assert_eq!(column(&shop.effects("o"), "execution_id"), ["o", "o.pay"]);
    assert_eq!(shop.open_items("o"), ["1/failure", "1/failed_undo:charge"]);
    let text = shop.node.cli("effects o").unwrap();
    for part in ["o.pay run 1: pay, CANCELLED, child of o", "undo failed", charge["idempotency_key"].as_str().unwrap()]
    {
        assert_says(&text, part);
    }
    assert_eq!(shop.settle("o"), json!(["1/failure"]));
    assert_eq!(shop.problem_kinds(), ["compensation_failed"]);
    shop.settle("o.pay");
    assert_eq!(shop.node.cli("effects o --open").unwrap(), "No open items.\n");
    assert_eq!(shop.problem_kinds(), [""; 0]);
    shop.verify();
}

#[test]
fn forced_cancel_lists_the_compensation_of_a_child_that_may_have_completed() {
    let pay = format!("steps: [{{id: pay, {}, compensate: {{task: t}}}}]", calls("pay"));
    let shop = Shop::new(&[&document("pay", "steps: [{id: rest, sleep: 1h}]"), &document("order", &pay)]);
    shop.start("order", "o");
    eventually("the child", || (shop.ids("step=rest") == ["o.pay"]).then_some(()));
    shop.run("cancel o --force");
    shop.ends("o.pay", "CANCELLED");
    assert_eq!(shop.open_items("o"), ["1/failed_undo:pay"]);
    assert_says(shop.node.cli("effects o").unwrap(), "its child may have completed");
    shop.verify();
}

#[test]
fn parent_takes_over_the_items_of_a_child_only_if_that_has_completed() {
    let late = "steps: [{id: charge, task: t, timeout: 1ms, retry: {max_attempts: 1}, compensate: {task: t}}]";
    let doubtful = "steps: [{id: charge, task: t, retry: {max_attempts: 1}, on_failure: continue}]";
    let parent = |child| {
        let pay = format!("{{id: pay, {}, compensate: {{task: t}}}}", calls(child));
        document(&format!("{child}-order"), &format!("steps: [{pay}, {{id: rest, sleep: 1h, after: [pay]}}]"))
    };
    let children = [document("late", late), document("doubtful", doubtful)];
    let shop = Shop::new(&[&children[0], &children[1], &parent("late"), &parent("doubtful")]);
    shop.start("late-order", "failed");
    shop.take("charge");
    shop.fail("compensate:charge");
    shop.succeed("compensate:pay");
    shop.ends("failed", "FAILED");

    shop.start("doubtful-order", "done");
    shop.post("tasks/fail", json!({"token": shop.take("charge")["token"], "error_code": "LOST", "unknown": true}));
    eventually("the sleep", || (shop.ids("step=rest") == ["done"]).then_some(()));
    assert_eq!(shop.open_items("done"), ["1/doubt:charge"]);
    shop.run("cancel done");
    shop.succeed("compensate:pay");
    shop.ends("done", "CANCELLED");
    // A settlement wakes the indexer, which would otherwise wait for its next round.
    shop.settle("failed");
    eventually("the handover", || shop.open_items("done").is_empty().then_some(()));
    assert_eq!(shop.open_items("failed.pay"), ["1/doubt:charge", "1/failed_undo:charge", "1/failure"]);
}

#[test]
fn success_that_arrives_after_its_refund_is_an_open_item() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    shop.start("order", "o");
    let charge = shop.take("charge");
    shop.run("cancel o");
    shop.succeed("compensate:charge");
    shop.ends("o", "CANCELLED");
    assert_eq!(shop.problem_kinds(), [""; 0]);
    assert_eq!(shop.post("tasks/complete", json!({"token": charge["token"]}))["accepted"], false);
    assert_eq!(shop.open_items("o"), ["1/late_success:charge"]);
    assert_eq!(shop.ids("problem=late_success"), ["o"]);
    shop.settle("o");
    // The worker repeats its report, which is no news.
    shop.post("tasks/complete", json!({"token": charge["token"]}));
    assert_eq!(shop.problem_kinds(), [""; 0]);
    shop.verify();
}

#[test]
fn success_that_arrives_after_a_failed_refund_stays_an_uncertain_effect() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    shop.start("order", "o");
    let charge = shop.take("charge");
    shop.run("cancel o");
    shop.fail("compensate:charge");
    shop.ends("o", "CANCELLED");
    shop.post("tasks/complete", json!({"token": charge["token"]}));
    assert_eq!(shop.get("executions/o/explanation")["uncertain_effects"], json!(["charge"]));
    assert_eq!(shop.ids("problem=uncertain_effects"), ["o"]);
    shop.verify();
}

#[test]
fn orders_whose_reruns_a_limit_has_cancelled_are_listed_once_and_can_be_rerun() {
    let shop = Shop::new(&[&document("order", "steps: [{id: ship, task: t}]")]);
    let orders = ["a", "b", "c", "d", "e"];
    for id in orders {
        shop.start("order", id);
        shop.fail("ship");
    }
    shop.run("limit set one --workflow order --concurrency 1 --when-full skip");
    let rerun = || shop.batch(json!({"action": "rerun", "from_step": "ship", "filter": {"problem": "failed"}}));
    let wait_for_failed =
        |count| eventually("the origins", || Some(shop.ids("problem=failed")).filter(|ids| ids.len() == count));
    rerun();
    let waiting = wait_for_failed(4);
    eventually("one entry per order", || (shop.problem_kinds() == ["failed"]).then_some(()));
    let mut shipped = vec![shop.succeed("ship")];
    assert!(!waiting.contains(&shipped[0]["execution_id"].as_str().unwrap()[..1].to_owned()));

    shop.run("limit delete one");
    assert_eq!(rerun()["done"], 4);
    shipped.extend((0..4).map(|_| shop.succeed("ship")));
    let mut origins: Vec<_> = shipped.iter().map(|task| &task["execution_id"].as_str().unwrap()[..1]).collect();
    origins.sort_unstable();
    assert_eq!(origins, orders);
    assert_eq!(shop.problem_kinds(), [""; 0]);
    shop.verify();
}

#[test]
fn cancelled_rerun_with_an_effect_is_listed_in_place_of_its_origin() {
    let steps = "steps: [{id: ship, task: t}, {id: wait, await: {signal: go}, after: [ship]}]";
    let shop = Shop::new(&[&document("order", steps)]);
    shop.start("order", "o");
    shop.fail("ship");
    shop.run("rerun o --from ship --id again");
    shop.succeed("ship");
    shop.run("cancel again");
    shop.ends("again", "CANCELLED");
    assert_eq!(shop.problem_kinds(), ["cancelled_rerun"]);
    assert_eq!(shop.settle("again"), json!(["1/cancelled_rerun"]));
    assert_eq!(shop.problem_kinds(), [""; 0]);
}

#[test]
fn rerun_keeps_no_charge_whose_skipped_refund_was_settled() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.run("cancel o --force");
    shop.ends("o", "CANCELLED");
    assert_eq!(shop.settle("o"), json!(["1/failed_undo:charge"]));
    let refused = shop.send("executions/o/rerun", json!({"from_step": "ship"}));
    assert_says(refused.text(), "undone by hand; rerun from `charge`");
    shop.run("rerun o --from charge");
    shop.succeed("charge");
}

#[test]
fn rerun_that_releases_its_origin_asks_for_no_refund_of_kept_work() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    for id in ["delivered", "stopped"] {
        shop.start("order", id);
        shop.succeed("charge");
        if id == "delivered" {
            shop.succeed("ship");
            shop.ends(id, "COMPLETED");
        } else {
            shop.run("cancel stopped --force");
            shop.ends(id, "CANCELLED");
        }
        shop.run(&format!("rerun {id} --from ship --id {id}-again"));
        shop.run(&format!("cancel {id}-again --force"));
    }
    eventually("one refund", || (shop.ids("problem=compensation_failed") == ["stopped"]).then_some(()));
    assert_eq!(shop.open_items("stopped"), ["1/failed_undo:charge"]);
    shop.verify();
}

#[test]
fn advice_for_a_failure_is_an_action_that_is_accepted() {
    let shop = Shop::new(&[&document("saga", SAGA), &document("plain", "steps: [{id: ship, task: t}]")]);
    shop.start("saga", "refunded");
    shop.succeed("charge");
    shop.fail("ship");
    shop.succeed("compensate:charge");
    shop.ends("refunded", "FAILED");
    let tips = shop.run("problems");
    assert!(tips.contains("orbit rerun refunded --from STEP") && !tips.contains("orbit redrive"), "{tips}");
    assert_says(shop.send("executions/refunded/redrive", json!({})).text(), "orbit rerun");

    shop.start("plain", "down");
    shop.fail("ship");
    let groups = shop.get("problems")["groups"].take();
    let causes = &groups.as_array().unwrap().iter().find(|group| group["kind"] == "failed").unwrap()["causes"];
    for cause in causes.as_array().unwrap() {
        let action = cause["advice"].as_str().unwrap();
        let body = if action == "rerun" { json!({"from_step": "charge"}) } else { json!({}) };
        shop.post(&format!("executions/{}/{action}", cause["execution_id"].as_str().unwrap()), body);
    }
    assert_eq!(shop.ids("status=RUNNING").len(), 2);
}

#[test]
fn preview_of_a_rerun_says_what_a_new_failure_would_undo() {
    let shop = Shop::new(&[&document("order", SAGA)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.succeed("ship");
    let preview = shop.post("executions/o/rerun", json!({"from_step": "ship", "dry_run": true}));
    assert_eq!(pick(&preview["if_succeeds"][0], "change units"), json!(["repeats", ["ship"]]));
    assert_eq!(pick(&preview["if_fails"][0], "change units"), json!(["undoes", ["charge"]]));
    assert_says(shop.run("rerun o --from ship --dry-run"), "a new failure would undo this work of o: charge");
    shop.run("rerun o --from ship --id again");
    let row = &shop.effects("o")[0]["effects"][0];
    assert_eq!(pick(row, "unit state owner_execution_id"), json!(["charge", "handed_over", "again"]));
    shop.fail("ship");
    shop.succeed("compensate:charge");
}

#[test]
fn bulk_redrive_can_skip_a_parent_whose_child_has_refunded_in_its_failure_handler() {
    let pay = "steps: [{id: charge, task: t}, {id: ship, task: t, after: [charge]}]
handlers: {failure: [{id: refund, task: t}]}";
    let shop =
        Shop::new(&[&document("pay", pay), &document("order", &format!("steps: [{{id: pay, {}}}]", calls("pay")))]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("ship");
    shop.complete(shop.poll());
    shop.ends("o", "FAILED");
    assert_eq!(shop.effects("o")[1]["effects"][0]["state"], "possibly_undone");
    let preview = shop.post("executions/o/preview", json!({"action": "redrive"}));
    assert_eq!(
        pick(&preview["if_succeeds"][0], "execution_id change units"),
        json!(["o.pay", "keeps_undone", ["charge"]])
    );
    let batch = shop.batch(json!({"action": "redrive", "execution_ids": ["o"], "on_repeat": "skip"}));
    assert_eq!(pick(&batch, "done skipped needed_consent"), json!([0, 1, 1]));
    assert_eq!(shop.state("o.pay")["status"], "FAILED");
}

#[test]
fn failed_child_leaves_the_list_once_its_step_is_resolved() {
    let order = document("order", &format!("steps: [{{id: pay, {}, on_failure: suspend}}]", calls("pay")));
    let shop = Shop::new(&[&document("pay", "steps: [{id: charge, task: t}]"), &order]);
    shop.start("order", "o");
    shop.fail("charge");
    eventually("the suspension", || (shop.ids("problem=suspended") == ["o"]).then_some(()));
    shop.run("redrive o --step pay --action resolve");
    shop.ends("o", "COMPLETED");
    assert_eq!(shop.problem_kinds(), [""; 0]);
}

#[test]
fn retention_waits_for_open_items_if_the_document_or_the_node_asks_for_it() {
    for (settings, field) in [("", "retain_open_items: true\n"), ("ORBIT_RETAIN_OPEN_ITEMS=true", "")] {
        let node = NodeProcess::dev(&format!("ORBIT_CLUSTER_SHARDS=1 ORBIT_RETENTION=1s {settings}"));
        let shop = Shop::on(node, &[&document("order", &format!("{field}{SAGA}"))]);
        shop.start("order", "open");
        shop.succeed("charge");
        shop.take("ship");
        shop.run("cancel open --force");
        shop.start("order", "later");
        shop.succeed("charge");
        shop.succeed("ship");
        eventually("the expiry of a later execution", || (shop.ids("") == ["open"]).then_some(()));
        shop.settle("open");
        eventually("the expiry", || shop.ids("").is_empty().then_some(()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn settlement_with_bad_input_closes_nothing() {
    let shop = Shop::new(&[&document("order", "steps: [{id: ship, task: t}]")]);
    shop.start("order", "o");
    shop.fail("ship");
    for body in [
        json!({}),
        json!({"reason": " "}),
        json!({"reason": "done", "item_ids": []}),
        json!({"reason": "done", "item_ids": ["1/failure", "1/doubt:ship"]}),
        json!({"reason": "done", "item_ids": ["failure"]}),
    ] {
        assert_eq!(shop.send("executions/o/settle", body.clone()).code(), "INVALID_REQUEST", "{body}");
    }
    let (mut client, execution_id) = (grpc(&shop.node).await, "o".to_owned());
    let request = pb::GetEffectsRequest { execution_id: execution_id.clone(), open_only: true };
    let item_ids = vec![client.get_effects(request).await.unwrap().into_inner().ledgers[0].open_items[0].id.clone()];
    let request = pb::SettleItemsRequest { execution_id, item_ids, reason: "done".to_owned(), has_item_ids: true };
    assert_eq!(client.settle_items(request).await.unwrap().into_inner().item_ids, ["1/failure"]);
    assert_eq!(shop.ids("problem=failed"), [""; 0]);

    // A settlement covers only the failure that it has seen.
    shop.run("redrive o");
    shop.fail("ship");
    assert_eq!(shop.ids("problem=failed"), ["o"]);
}

#[test]
fn redelivery_ends_the_doubt_about_its_key() {
    let shop = Shop::new(&[&document("account", HANDLER)]);
    shop.start("account", "a");
    shop.run("signal a go");
    let lost = json!({"token": shop.poll()["token"], "error_code": "LOST", "retryable": false, "unknown": true});
    shop.post("tasks/fail", lost);
    assert_eq!(shop.problem_kinds().len(), 2);
    shop.run("redrive a --item 1/dropped_signal:4");
    shop.complete(shop.poll());
    assert_eq!(column(&shop.effects("a")[0]["effects"], "state"), ["in_effect"]);
    assert_eq!(shop.problem_kinds(), [""; 0]);
}

#[test]
fn redelivery_is_refused_after_a_migration_that_gives_finished_work_new_keys() {
    let steps = "[{id: pay, task: t}, {id: ship, task: t, after: [pay]}]";
    let account =
        document("account", &format!("steps: [{{id: open, sleep: 1h}}]\nhandlers: {{event: {{go: {steps}}}}}"));
    let changes = [
        (steps, format!("[{{id: order, steps: {steps}}}]"), "new idempotency keys"),
        ("handlers", "# handlers".to_owned(), "no handler"),
        ("id: ship", "id: send".to_owned(), "RUNNING"),
    ];
    for (from, to, answer) in changes {
        let shop = Shop::new(&[&account, &fixed(&account, from, &to)]);
        shop.start("account", "a");
        shop.run("signal a go");
        shop.complete(shop.poll());
        shop.decline(shop.poll());
        shop.run("migrate a --to 2.0.0");
        assert_says(shop.send("executions/a/redrive", json!({"item_id": "1/dropped_signal:4"})).text(), answer);
    }
}

#[test]
fn child_that_was_rerun_by_hand_is_not_repeated_without_consent() {
    let child = format!("[{{id: pay, {}}}]", calls("pay"));
    let account =
        document("account", &format!("steps: [{{id: open, sleep: 1h}}]\nhandlers: {{event: {{go: {child}}}}}"));
    let order = document("order", &format!("steps: {child}"));
    let shop = Shop::new(&[&document("pay", "steps: [{id: charge, task: t}]"), &account, &order]);
    let fail_and_rerun = |parent: &str| {
        let id = shop.fail("charge")["execution_id"].take();
        eventually("the failure", || (!shop.effects(parent)[0]["open_items"][0].is_null()).then_some(()));
        shop.post(&format!("executions/{}/rerun", id.as_str().unwrap()), json!({"from_step": "charge"}));
        shop.succeed("charge");
    };
    shop.start("order", "o");
    fail_and_rerun("o");
    let batch = shop.batch(json!({"action": "rerun", "from_step": "pay", "execution_ids": ["o"], "on_repeat": "skip"}));
    assert_eq!(pick(&batch, "done skipped"), json!([0, 1]));
    shop.start("account", "a");
    shop.run("signal a go");
    fail_and_rerun("a");
    assert_says(shop.send("executions/a/redrive", json!({"item_id": "1/dropped_signal:4"})).text(), "was rerun");
}

#[test]
fn signal_that_nothing_takes_after_its_redelivery_stays_listed() {
    let steps = "steps:
  - {id: order, on_failure: continue, steps: [{id: wait, await: {signal: go}}, {id: pay, task: t, after: [wait]}]}
  - {id: rest, sleep: 1h, after: [order]}";
    let shop = Shop::new(&[&document("order", steps)]);
    shop.start("order", "o");
    shop.run("signal o go");
    shop.fail("order.pay");
    let redeliver = || shop.send("executions/o/redrive", json!({"item_id": shop.open_items("o")[0]}));
    assert_eq!(redeliver().status, 200);
    assert_eq!(shop.ids("problem=dropped_signal"), ["o"]);
    assert_says(redeliver().text(), "is buffered");
    shop.verify();
}

#[test]
fn refund_that_fails_in_an_end_handler_is_an_open_item() {
    let steps = "steps: [{id: charge, task: t}, {id: rest, sleep: 1h, after: [charge]}]
handlers: {cancel: [{id: refund, task: t}], failure: [{id: mail, task: t}]}";
    let shop = Shop::new(&[&document("order", steps)]);
    shop.start("order", "charged");
    shop.succeed("charge");
    shop.run("cancel charged");
    shop.fail("on:cancel.refund");
    shop.start("order", "declined");
    shop.fail("charge");
    shop.fail("on:failure.mail");
    shop.ends("declined", "FAILED");
    assert_eq!(shop.ids("problem=compensation_failed"), ["charged"]);
    shop.verify();
}

#[test]
fn only_one_of_several_operators_is_told_that_it_has_settled_an_item() {
    let shop = Shop::new(&[&document("order", "steps: [{id: ship, task: t}]")]);
    for id in ["a", "b", "c", "d"] {
        shop.start("order", id);
        shop.fail("ship");
        let (address, path) = (shop.node.http, format!("/v1/executions/{id}/settle"));
        let settle = |reason| Ask::new("POST", &path).json(&json!({"reason": reason}).to_string()).send(address).json();
        let settled = std::thread::scope(|scope| {
            ["one", "two", "three"].map(|reason| scope.spawn(move || settle(reason))).map(|it| it.join().unwrap())
        });
        assert_eq!(settled.iter().filter(|response| response["item_ids"] != json!([])).count(), 1, "{settled:?}");
    }
}
