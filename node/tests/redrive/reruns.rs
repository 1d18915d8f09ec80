//! Reruns: what they keep, who may undo it, and what becomes of their origin.

use super::*;

/// A completed order `o` whose charge can be refunded.
fn paid_order() -> Shop {
    let steps = CHARGE_AND_MAIL.replace("charge, task: t", "charge, task: t, compensate: {task: t}");
    let shop = Shop::new(&[&document("order", &steps)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.succeed("mail");
    shop
}

#[test]
fn rerun_takes_the_lock_again_and_keeps_the_charge() {
    let work = CHARGE_AND_MAIL.replace("old", "'${steps.token.output}'");
    let token = "{id: token, compute: steps.lock.output}";
    let flat =
        format!("steps: [{LOCK}, {{id: charge, after: [lock], task: t}}, {{id: mail, after: [charge], task: t}}]");
    for (steps, path) in [(flat, ""), (format!("steps: [{LOCK}, {token}, {{id: b, {work}}}]"), "b.")] {
        let shop = Shop::new(&[&document("order", &steps)]);
        shop.start("order", "o");
        shop.succeed("lock");
        shop.succeed(&format!("{path}charge"));
        shop.fail(&format!("{path}mail"));
        shop.succeed("compensate:lock");

        shop.run("rerun o --from mail --id busy");
        shop.fail("lock");
        shop.run("rerun busy --from mail --id again");
        assert_eq!(shop.get("executions/again")["waiting_for"], json!(["lock SCHEDULED"]));
        let (lock, mail) = (shop.succeed("lock"), shop.succeed(&format!("{path}mail")));
        assert!(path.is_empty() || mail["input"]["to"] == lock["idempotency_key"], "{mail}");
        shop.succeed("compensate:lock");
        shop.ends("again", "COMPLETED");
        shop.verify();
    }
}

#[test]
fn finished_block_is_kept_with_its_released_lock() {
    let block = format!("{{id: b, steps: [{LOCK}, {{id: charge, after: [lock], task: t}}]}}");
    let shop = Shop::new(&[&document("order", &format!("steps: [{block}, {{id: mail, after: [b], task: t}}]"))]);
    shop.start("order", "o");
    ["b.lock", "b.charge", "compensate:b.lock"].into_iter().for_each(|unit| drop(shop.succeed(unit)));
    shop.fail("mail");
    for (origin, id) in [("o", "second"), ("second", "third")] {
        shop.run(&format!("rerun {origin} --from mail --id {id}"));
        shop.fail("mail");
        shop.ends(id, "FAILED");
    }
    shop.verify();
}

#[test]
fn batch_skips_all_but_the_last_rerun_and_a_request_by_id_warns() {
    let shop = Shop::new(&[&document("order", CHARGE_AND_MAIL)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    shop.run("rerun o --from mail --id first");
    shop.fail("mail");
    let warning = shop.run("rerun o --from mail --id second");
    shop.fail("mail");

    let preview = shop.node.client("redrive --filter status=failed --dry-run").output().unwrap().stdout;
    assert_says(String::from_utf8_lossy(&preview), "in 2, refuses with NOT_REDRIVABLE");
    let batch = shop.redrive_failed("order");
    assert_eq!(batch["done"], 1);
    assert_eq!(shop.fail("mail")["execution_id"], "second");
    assert_says(&batch["errors"], "skipped: first is superseded by second");
    for text in [warning, batch.to_string(), shop.run("show o"), shop.run("redrive o")] {
        assert_says(text, "is superseded by first");
    }
    assert_eq!(shop.succeed("mail")["execution_id"], "o");
    assert_eq!(shop.redrive_failed("order")["done"], 0, "the origin has taken over again");
    shop.verify();
}

#[test]
fn charge_that_a_rerun_has_refunded_is_not_kept_by_the_next() {
    let shop = paid_order();
    shop.run("rerun o --from mail --id first");
    shop.fail("mail");
    shop.succeed("compensate:charge");
    shop.run("rerun o --from mail --id second");
    shop.succeed("charge");
    shop.succeed("mail");
    for id in ["first", "second"] {
        assert_eq!(shop.send("executions/o/rerun", json!({"from_step": "mail", "new_execution_id": id})).status, 200);
    }
    shop.run("rerun o --from mail --id third");
    shop.succeed("mail");
    shop.verify();
}

#[test]
fn one_of_several_concurrent_reruns_owns_the_charge() {
    let shop = &paid_order();
    let rerun = || shop.send("executions/o/rerun", json!({"from_step": "mail"}));
    let statuses = std::thread::scope(|scope| [(); 8].map(|()| scope.spawn(rerun)).map(|it| it.join().unwrap().status));
    assert_eq!(statuses.iter().filter(|status| **status == 201).count(), 1, "{statuses:?}");
    assert_eq!(rerun().code(), "EXECUTION_RUNNING");
    shop.verify();
}

#[test]
fn charge_that_a_deleted_rerun_may_have_refunded_is_not_kept() {
    let shop = paid_order();
    shop.run("rerun o --from mail --id first");
    shop.fail("mail");
    shop.succeed("compensate:charge");
    shop.run("delete first");
    for id in ["first", "second"] {
        let refusal = shop.send("executions/o/rerun", json!({"from_step": "mail", "new_execution_id": id}));
        assert_says(refusal.text(), "may have undone `charge`");
    }
    shop.run("rerun o --from charge");
    shop.take("charge");
    shop.verify();
}

#[test]
fn rerun_names_the_work_of_the_origin_that_its_owner_lacks() {
    let shop = paid_order();
    shop.run("rerun o --from mail --id first");
    shop.fail("mail");
    shop.succeed("compensate:charge");
    let plan = shop.post("executions/o/rerun", json!({"from_step": "mail", "dry_run": true}));
    assert_eq!(plan["repeats"], json!([{"execution_id": "o", "units": ["mail"], "units_omitted": 0}]));
}

#[test]
fn rerun_and_redrive_warn_of_what_handlers_have_done_and_left() {
    let handlers = "handlers: {failure: [{id: refund, task: t}], event: {go: [{id: nap, sleep: 1h}]}}";
    let shop = Shop::new(&[&document("order", &format!("{CHARGE_AND_MAIL}\n{handlers}"))]);
    shop.start("order", "o");
    shop.run("signal o go");
    shop.succeed("charge");
    shop.fail("mail");
    shop.succeed("on:failure.refund");
    for warnings in [shop.run("rerun o --from mail --dry-run"), shop.run("redrive o")] {
        assert_says(&warnings, "even if its end handlers have undone them");
        assert_says(&warnings, "1 of the signals of o were not handled to the end");
    }
}

#[test]
fn running_rerun_is_reported_and_can_be_redriven_beside_an_owner() {
    let steps = CHARGE_AND_MAIL.replace("charge, task: t", "charge, task: t, compensate: {task: t}");
    let shop = Shop::new(&[&document("order", &format!("on_failure: suspend\n{steps}"))]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.succeed("mail");
    shop.run("rerun o --from charge --id first");
    shop.fail("charge");
    assert_says(shop.run("rerun o --from mail --id owner"), "it is still running");
    shop.succeed("mail");
    assert_says(shop.run("redrive first"), "is superseded by owner");
    shop.succeed("charge");
    shop.succeed("mail");
    shop.ends("first", "COMPLETED");
    shop.verify();
}

#[test]
fn last_rerun_names_all_earlier_executions_that_were_redriven() {
    let shop = Shop::new(&[&document("order", "steps: [{id: charge, task: t}]")]);
    shop.start("order", "o");
    shop.fail("charge");
    for id in ["first", "second"] {
        shop.run(&format!("rerun o --from charge --id {id}"));
        shop.fail("charge");
    }
    shop.run("redrive first");
    shop.fail("charge");
    shop.run("redrive o");
    shop.succeed("charge");
    let redrive = shop.post("executions/second/preview", json!({"action": "redrive"}));
    let rerun = shop.post("executions/second/rerun", json!({"from_step": "charge", "dry_run": true}));
    for report in [redrive, rerun] {
        let named: Vec<_> = report["repeats"].as_array().unwrap().iter().map(|it| &it["execution_id"]).collect();
        assert_eq!(named, ["o", "first"]);
    }
}

#[test]
fn rerun_of_a_rerun_names_the_charge_of_an_earlier_execution() {
    let shop = Shop::new(&[&document("order", CHARGE_AND_MAIL)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    shop.run("rerun o --from mail --id keeps");
    shop.fail("mail");
    let preview = |id| shop.post(&format!("executions/{id}/rerun"), json!({"from_step": "mail", "dry_run": true}));
    assert_eq!(preview("keeps")["repeats"], json!([]));
    shop.run("rerun o --from charge --id declined");
    shop.fail("charge");
    let repeats = preview("declined")["repeats"].take();
    assert_eq!((&repeats[0]["units"], &repeats[1]), (&json!(["charge"]), &Value::Null), "{repeats}");
}

#[test]
fn rerun_names_each_charge_of_a_chain_once_although_they_have_the_same_unit() {
    let shop = Shop::new(&[&document("order", CHARGE_AND_MAIL)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    shop.run("rerun o --from mail --id keeps");
    shop.fail("mail");
    shop.run("rerun o --from charge --id again");
    shop.succeed("charge");
    shop.fail("mail");
    shop.run("rerun again --from mail --id keeps-again");
    shop.fail("mail");
    let plan = shop.post("executions/keeps/rerun", json!({"from_step": "charge", "dry_run": true}));
    let repeat = |id| json!({"execution_id": id, "units": ["charge"], "units_omitted": 0});
    assert_eq!(plan["repeats"], json!([repeat("keeps"), repeat("keeps-again")]));
}

#[test]
fn rerun_names_the_charge_of_a_failed_child_although_its_step_was_compensated() {
    let pay = format!("steps: [{{id: pay, {}, compensate: {{task: t}}}}]", calls("pay"));
    let times_out = "steps:
  - {id: charge, task: t}
  - {id: mail, task: t, after: [charge], timeout: 1ms, retry: {max_attempts: 1}}";
    let shop = Shop::new(&[&document("pay", times_out), &document("order", &pay)]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.take("mail");
    shop.succeed("compensate:pay");
    shop.ends("o", "FAILED");
    let plan = shop.post("executions/o/rerun", json!({"from_step": "pay", "dry_run": true}));
    assert_eq!(plan["repeats"], json!([{"execution_id": "o.pay", "units": ["charge", "mail"], "units_omitted": 0}]));
}

#[test]
fn rerun_and_restarted_child_warn_of_a_limit_that_does_not_queue() {
    let steps = CHARGE_AND_MAIL.replace("charge, task: t", "charge, task: t, compensate: {task: t}");
    let parent = document("parent", &format!("steps: [{{id: kid, {}}}]", calls("order")));
    let shop = Shop::new(&[&document("order", &steps), &parent]);
    shop.start("parent", "p");
    shop.succeed("charge");
    shop.fail("mail");
    shop.succeed("compensate:charge");
    shop.ends("p", "FAILED");
    for (when_full, effect) in [("skip", "it is cancelled at once"), ("cancel_running", "it cancels the oldest")] {
        shop.run(&format!("limit set one --workflow order --concurrency 1 --when-full {when_full}"));
        assert_says(shop.run("rerun p.kid --from charge --dry-run"), effect);
        assert_says(&shop.post("executions/p/preview", json!({"action": "redrive"}))["warnings"], effect);
    }
}
