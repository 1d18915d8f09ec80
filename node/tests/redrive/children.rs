//! Redriving a parent whose child has failed.

use super::*;

fn parent(name: &str, child: &str, options: &str) -> String {
    document(name, &format!("steps: [{{id: {child}, {}, {options}}}]", calls(child)))
}

/// An order `o` whose child has charged, and has then failed to send mail.
fn failed_order() -> Shop {
    let order = parent("order", "pay", "retry: {initial_delay: 1ms, non_retryable: [DOWN]}");
    let shop = Shop::new(&[&document("pay", CHARGE_AND_MAIL), &order]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    shop.ends("o", "FAILED");
    shop
}

#[test]
fn grandchild_continues_from_its_failed_step_at_every_redrive() {
    let shop =
        Shop::new(&[&document("pay", CHARGE_AND_MAIL), &parent("bill", "pay", ""), &parent("order", "bill", "")]);
    shop.start("order", "o");
    shop.succeed("charge");
    let first = shop.fail("mail");
    for works in [false, true] {
        shop.ends("o", "FAILED");
        assert_eq!(shop.post("executions/o/redrive", json!({}))["warnings"], Value::Null);
        let again = if works { shop.succeed("mail") } else { shop.fail("mail") };
        assert_eq!(again["idempotency_key"], first["idempotency_key"]);
    }
    shop.ends("o", "COMPLETED");
    shop.verify();
    for source in [document("pay", CHARGE_AND_MAIL), parent("bill", "pay", "")] {
        shop.run(&format!("backtest {}", shop.node.write("next.yaml", source).display()));
    }
}

#[test]
fn sibling_that_the_failure_cancelled_keeps_its_charge() {
    let shop = Shop::new(&[&document("pay", CHARGE_AND_MAIL), &parent("order", "pay", "for: {each: '[1, 2]'}")]);
    shop.start("order", "o");
    [shop.take("charge"), shop.take("charge")].into_iter().for_each(|task| drop(shop.complete(task)));
    shop.fail("mail");
    shop.ends("o", "FAILED");
    assert_eq!(shop.redrive_failed("order")["done"], 1);
    assert_ne!(shop.succeed("mail")["execution_id"], shop.succeed("mail")["execution_id"]);
    shop.ends("o", "COMPLETED");
    shop.verify();
}

#[test]
fn child_that_fails_again_at_once_answers_and_then_takes_its_parents_fix() {
    let (pay, order) =
        (document("pay", &CHARGE_AND_MAIL.replace("old", "'${1 / input.none}'")), parent("order", "pay", ""));
    let shop = Shop::new(&[&pay, &order, &fixed(&pay, "input.none", "1"), &order.replace("1.0.0", "2.0.0")]);
    shop.start("order", "o");
    shop.succeed("charge");
    for command in ["redrive o", "redrive o --version 2.0.0"] {
        shop.ends("o", "FAILED");
        shop.run(command);
    }
    assert_eq!(shop.succeed("mail")["workflow_version"], "2.0.0");
    shop.ends("o", "COMPLETED");
    shop.verify();
}

#[test]
fn child_follows_its_parent_back_to_the_first_version() {
    let pay = document("pay", CHARGE_AND_MAIL);
    let order = parent("order", "pay", "");
    let shop = Shop::new(&[&pay, &order, &fixed(&pay, "old", "new"), &order.replace("1.0.0", "2.0.0")]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    for version in ["2.0.0", "1.0.0", "2.0.0"] {
        shop.ends("o", "FAILED");
        shop.run(&format!("redrive o --version {version}"));
        assert_eq!(shop.fail("mail")["workflow_version"], version);
    }
    shop.ends("o", "FAILED");
    shop.verify();
}

#[test]
fn start_is_compared_with_the_first_version_of_a_child_that_has_moved() {
    let pay = document("pay", CHARGE_AND_MAIL);
    let order = parent("order", "pay", "");
    let shop = Shop::new(&[&pay, &order, &fixed(&pay, "old", "new"), &order.replace("1.0.0", "2.0.0")]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.fail("mail");
    shop.ends("o", "FAILED");
    shop.run("redrive o --version 2.0.0");
    let child = shop.take("mail")["execution_id"].take();
    let start =
        |version| shop.send("executions", json!({"workflow": "pay", "version": version, "execution_id": child}));
    assert_eq!(start("1.0.0").status, 200);
    assert_says(start("2.0.0").text(), "another version");
}

#[test]
fn child_with_compensated_work_starts_again_and_every_response_says_so() {
    let steps = CHARGE_AND_MAIL.replace("{id: charge,", &format!("{LOCK}, {{id: charge, after: [lock],"));
    let shop = Shop::new(&[&document("pay", &steps), &parent("order", "pay", "")]);
    let fails = |child: &str| {
        shop.succeed("lock");
        assert_eq!(shop.succeed("charge")["execution_id"], child);
        shop.fail("mail");
        shop.succeed("compensate:lock");
        shop.ends("o", "FAILED");
    };
    shop.start("order", "o");
    fails("o.pay");
    let rerun = json!({"from_step": "pay", "dry_run": true});
    for (route, body) in [("rerun", rerun), ("preview", json!({"action": "redrive"})), ("redrive", json!({}))] {
        let repeats = &shop.post(&format!("executions/o/{route}"), body)["repeats"];
        assert_eq!(*repeats, json!([{"execution_id": "o.pay", "units": ["charge"], "units_omitted": 0}]), "{route}");
    }
    fails("o.pay:a2");
    assert_says(shop.run("redrive o"), "keys: `charge`; this child starts again, because compensations have run");
    fails("o.pay:a3");
    assert_says(&shop.redrive_failed("order")["warnings"], "o: work of o.pay:a3");
    fails("o.pay:a4");
    assert_says(shop.run("rerun o.pay --from mail --dry-run"), "o.pay is superseded by o.pay:a4");
    shop.verify();
}

#[test]
fn deleted_child_starts_again_with_a_warning() {
    let shop = failed_order();
    shop.run("delete o.pay");
    assert_says(shop.run("redrive o"), "this child was deleted");
    assert_eq!(shop.succeed("charge")["execution_id"], "o.pay:a2");
    shop.verify();
}

/// An order `o` whose grandchild is retained, has charged, and has then failed to send mail. Its redrive waits for the
/// limit `hold`.
fn waiting_redrive(settings: &str, options_of_pay: &str) -> Shop {
    let pay = document("pay", &format!("{options_of_pay}\n{CHARGE_AND_MAIL}"));
    let parents = [parent("bill", "pay", ""), parent("order", "bill", "")].map(|it| it + "retention: 1d");
    let shop = Shop::on(NodeProcess::dev(settings), &[&pay, &parents[0], &parents[1]]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.post("executions/o.bill.pay/retain", json!({"for_ms": 86_400_000}));
    shop.fail("mail");
    shop.ends("o", "FAILED");
    shop.run("limit set hold --workflow order --concurrency 0");
    let redriven = shop.post("executions/o/redrive", json!({}));
    assert_eq!((&redriven["status"], &redriven["repeats"]), (&json!("PAUSED"), &Value::Null), "{redriven}");
    shop.run("retain o.bill.pay --release");
    shop
}

fn continue_with_mail(shop: &Shop) {
    shop.run("limit set hold --workflow order --concurrency 1");
    assert_eq!(shop.succeed("mail")["execution_id"], "o.bill.pay");
    shop.ends("o", "COMPLETED");
}

fn wait_for_expiry(shop: &Shop, id: &str) {
    let status = || Ask::new("GET", &format!("/v1/executions/{id}")).send(shop.node.http).status;
    eventually("the expiry", || (status() == 404).then_some(()));
}

#[test]
fn descendants_that_a_waiting_redrive_continues_cannot_be_deleted() {
    let shop = waiting_redrive("", "");
    for target in ["o.bill.pay", "o.bill", "o.bill --with-children"] {
        assert_says(shop.node.cli(&format!("delete {target}")).unwrap_err(), "a redrive of o will continue");
    }
    continue_with_mail(&shop);
    shop.run("delete o.bill --with-children");
    shop.verify();
}

/// The warnings of a migration of `o`: in its dry run, in a check of many executions, and in a batch that applies it.
fn migration_warnings(shop: &Shop, version: &str) -> [String; 3] {
    let dry_run = shop.post("executions/o/migrate", json!({"version": version, "dry_run": true}));
    let check = shop.post("migrations/check", json!({"version": version, "execution_ids": ["o"]}));
    let batch = shop.post("executions:batch", json!({"action": "migrate", "version": version, "execution_ids": ["o"]}));
    let path = format!("batches/{}", batch["batch_id"].as_str().unwrap());
    let batch = eventually("the batch", || Some(shop.get(&path)).filter(|batch| batch["status"] == "DONE"));
    let texts = |warnings: &Value| warnings.as_array().into_iter().flatten().map(Value::to_string).collect();
    [dry_run, check, batch].map(|response| texts(&response["warnings"]))
}

#[test]
fn migration_that_lets_a_waiting_redrive_continue_its_children_has_no_warning() {
    let shop = waiting_redrive("", "");
    shop.node.deploy(&fixed(&document("pay", CHARGE_AND_MAIL), "old", "new"));
    shop.node.deploy(&parent("bill", "pay", "").replace("1.0.0", "2.0.0"));
    shop.node.deploy(&parent("order", "bill", "").replace("1.0.0", "2.0.0"));
    assert_eq!(migration_warnings(&shop, "2.0.0"), ["", "", ""]);
    continue_with_mail(&shop);
}

#[test]
fn migration_warns_if_it_makes_a_waiting_redrive_start_a_new_child() {
    let shop = waiting_redrive("", "");
    shop.node.deploy(&parent("order", "bill", "input: {new: true}").replacen("1.0.0", "2.0.0", 1));
    let migrated = shop.post("executions/o/migrate", json!({"version": "2.0.0"}));
    assert_says(&migrated["warnings"], "work of o.bill.pay that was not undone runs again");
    shop.run("limit set hold --workflow order --concurrency 1");
    assert_eq!(shop.succeed("charge")["execution_id"], "o.bill:a2.pay");
}

/// Migrates `o` to a version whose child step has these options, and returns the warnings.
fn migrate_step(shop: &Shop, version: &str, options: &str) -> Value {
    shop.node.deploy(&parent("order", "bill", options).replacen("1.0.0", version, 1));
    shop.post("executions/o/migrate", json!({"version": version}))["warnings"].take()
}

#[test]
fn migration_warns_if_it_adds_a_retry_to_a_waiting_redrive() {
    let warnings = migrate_step(&waiting_redrive("", ""), "2.0.0", "retry: {max_attempts: 2}");
    assert_says(warnings, "if child o.bill fails again, `retry` repeats its work");
}

#[test]
fn migration_warns_if_an_unchanged_step_gives_a_waiting_redrive_another_input() {
    let shop = waiting_redrive("", "");
    let input = r#"input: '${execution.version == "3.0.0" ? {"new": true} : {}}'"#;
    assert_eq!(migrate_step(&shop, "2.0.0", input), json!([]));
    assert_says(migrate_step(&shop, "3.0.0", input), "work of o.bill.pay that was not undone runs again");
}

#[test]
fn migration_announces_no_repeat_for_an_input_that_cannot_be_evaluated() {
    let shop = waiting_redrive("", "");
    assert_eq!(migrate_step(&shop, "2.0.0", "input: '${input.missing + 1}'"), json!([]));
    shop.run("limit set hold --workflow order --concurrency 1");
    assert_eq!(shop.ends("o", "FAILED")["error"]["code"], "EXPRESSION_ERROR");
}

#[test]
fn batch_keeps_the_warnings_of_a_migration() {
    let shop = waiting_redrive("", "");
    shop.node.deploy(&(parent("order", "bill", "").replacen("1.0.0", "2.0.0", 1) + "timeout: 1d"));
    for warnings in migration_warnings(&shop, "2.0.0") {
        assert_says(warnings, "the run keeps its timeout");
    }
}

#[test]
fn migration_warns_if_it_makes_a_waiting_redrive_start_a_new_grandchild() {
    let shop = waiting_redrive("", "");
    shop.node.deploy(&parent("bill", "pay", "input: {new: true}").replacen("1.0.0", "2.0.0", 1));
    shop.node.deploy(&parent("order", "bill", "").replace("1.0.0", "2.0.0"));
    let [dry_run, check, batch] = migration_warnings(&shop, "2.0.0");
    assert_says(dry_run, "work of o.bill.pay that was not undone runs again");
    assert_says(check, "a waiting redrive then repeats work");
    assert_says(batch, "work of o.bill.pay that was not undone runs again");
    shop.run("limit set hold --workflow order --concurrency 1");
    assert_eq!(shop.succeed("charge")["execution_id"], "o.bill.pay:a2");
}

#[test]
fn migration_warns_if_the_child_of_a_waiting_redrive_does_not_fit_its_new_version() {
    let shop = waiting_redrive("", "");
    shop.node.deploy(&fixed(&document("pay", CHARGE_AND_MAIL), "charge", "debit"));
    shop.node.deploy(&parent("bill", "pay", "").replace("1.0.0", "2.0.0"));
    shop.node.deploy(&parent("order", "bill", "").replace("1.0.0", "2.0.0"));
    let [dry_run, check, batch] = migration_warnings(&shop, "2.0.0");
    assert_says(dry_run, "child o.bill.pay cannot continue");
    assert_says(check, "a waiting redrive then has warnings");
    assert_says(batch, "child o.bill.pay cannot continue");
    shop.run("limit set hold --workflow order --concurrency 1");
    shop.ends("o", "FAILED");
}

#[test]
fn cancel_of_a_waiting_redrive_frees_its_descendants() {
    let shop = waiting_redrive("", "");
    shop.run("cancel o --force");
    shop.ends("o", "CANCELLED");
    eventually("the deletion", || shop.node.cli("delete o.bill --with-children").ok());
    shop.verify();
}

#[test]
fn descendant_that_a_waiting_redrive_continues_outlives_its_retention() {
    let shop = waiting_redrive("--retention=1s", "retention: 1s");
    // Retention examines the grandchild every second, and each of these takes longer to expire.
    for id in ["clock-1", "clock-2", "clock-3"] {
        shop.start("pay", id);
        shop.fail("charge");
        wait_for_expiry(&shop, id);
    }
    continue_with_mail(&shop);
    wait_for_expiry(&shop, "o.bill.pay");
}

#[test]
fn child_that_was_rerun_does_not_run_again() {
    let shop = failed_order();
    assert_says(shop.run("rerun o.pay --from mail --id again"), "a rerun has no parent");
    shop.succeed("mail");
    assert_says(shop.run("redrive o"), "is superseded by again");
    assert_says(&shop.ends("o", "FAILED")["error"], "resolve its step");
    shop.verify();
}

#[test]
fn new_attempt_of_a_block_names_the_work_that_it_repeats() {
    let shop =
        Shop::new(&[&document("order", &format!("steps: [{{id: b, retry: {{max_attempts: 1}}, {CHARGE_AND_MAIL}}}]"))]);
    shop.start("order", "o");
    shop.succeed("b~1.charge");
    shop.fail("b~1.mail");
    assert_says(shop.run("redrive o"), "`b~1.charge`");
    shop.take("b~2.charge");
}

#[test]
fn child_that_does_not_fit_the_new_version_keeps_its_charge_for_the_next_redrive() {
    let shop = failed_order();
    shop.node.deploy(&fixed(&document("pay", CHARGE_AND_MAIL), "charge", "renamed"));
    shop.node.deploy(&parent("order", "pay", "").replace("1.0.0", "2.0.0"));
    assert_says(shop.run("redrive o --version 2.0.0"), "child o.pay cannot continue");
    assert_eq!(shop.ends("o", "FAILED")["error"]["code"], "NOT_REDRIVABLE");
    assert_says(shop.run("redrive o --version 1.0.0"), "fails again, `retry` repeats its work");
    shop.succeed("mail");
    shop.ends("o", "COMPLETED");
    shop.verify();
}

#[test]
fn cancel_ends_a_continued_child_that_waits_for_a_limit() {
    let shop = failed_order();
    ["limit set hold --workflow pay --concurrency 0", "redrive o", "cancel o"]
        .into_iter()
        .for_each(|it| drop(shop.run(it)));
    shop.ends("o", "CANCELLED");
    shop.verify();
}

#[test]
fn rerun_of_a_child_neither_undoes_nor_keeps_what_its_parent_owns() {
    let pay = document("pay", &CHARGE_AND_MAIL.replace("charge, task: t", "charge, task: t, compensate: {task: t}"));
    let shop = Shop::new(&[&pay, &parent("order", "pay", "compensate: {task: t}}, {id: ship, task: t, after: [pay]")]);
    let rerun = || shop.send("executions/o.pay/rerun", json!({"from_step": "mail"})).json();
    shop.start("order", "o");
    shop.succeed("charge");
    shop.succeed("mail");
    let ship = shop.take("ship");
    assert_says(rerun(), "o relies on `charge`");
    shop.decline(ship);
    assert_says(rerun(), "o has compensated the work of o.pay");
}

#[test]
fn work_of_a_cancelled_child_is_reported_if_only_its_step_can_undo_it() {
    let shop = Shop::new(&[&document("pay", CHARGE_AND_MAIL), &parent("order", "pay", "compensate: {task: t}")]);
    shop.start("order", "o");
    shop.succeed("charge");
    shop.run("cancel o");
    shop.ends("o", "CANCELLED");
    assert_says(shop.get("problems"), "Step pay may have taken effect, and was not undone");
    shop.verify();
}
