//! Work that runs again although only an earlier attempt of its step or block has done it.

use super::*;

const RETRY: &str = "retry: {max_attempts: 2, initial_delay: 1ms}";

fn pay(options: &str) -> String {
    format!("{{id: pay, {}, input: {{to: '${{input.to}}', note: old}}, {options}}}", calls("child"))
}

/// A started order `o` for `bob`. Version 2.0.0 of the order and of its child has this edit.
fn order(steps: &str, (from, to): (&str, &str)) -> Shop {
    let child = document("child", "steps: [{id: charge, task: t}, {id: mail, task: t, after: [charge]}]");
    let order = document("order", &format!("steps: [{steps}]"));
    let shop = Shop::new(&[&child, &order, &fixed(&child, from, to), &fixed(&order, from, to)]);
    let start = json!({"workflow": "order", "version": "1.0.0", "execution_id": "o", "input": {"to": "bob"}});
    shop.post("executions", start);
    shop
}

fn charge_and_fail(shop: &Shop) {
    shop.succeed("charge");
    shop.fail("mail");
}

fn fail_at(shop: &Shop, unit: &str) {
    shop.fail(unit);
    shop.ends("o", "FAILED");
}

fn repeats_of_redrive(shop: &Shop, version: &str) -> Vec<(String, Value)> {
    repeats(&shop.post("executions/o/redrive", json!({"version": version})))
}

fn repeats_of_rerun(shop: &Shop, from: &str) -> Vec<(String, Value)> {
    repeats(&shop.post("executions/o/rerun", json!({"from_step": from, "version": "1.0.0"})))
}

fn repeats(response: &Value) -> Vec<(String, Value)> {
    let repeats = response["repeats"].as_array().into_iter().flatten();
    repeats.map(|work| (work["execution_id"].as_str().unwrap().to_owned(), work["units"].clone())).collect()
}

fn only(id: &str, unit: &str) -> [(String, Value); 1] {
    [(id.to_owned(), json!([unit]))]
}

/// The first attempt of the block has charged, and the second has failed before it reached that step.
fn block_with_an_earlier_charge() -> Shop {
    let steps = format!("{{id: all, {RETRY}, steps: [{{id: check, task: t}}, {}]}}", pay("after: [check]"));
    let shop = order(&steps, ("old", "old"));
    shop.succeed("all~1.check");
    charge_and_fail(&shop);
    fail_at(&shop, "all~2.check");
    shop
}

#[test]
fn redrive_and_rerun_name_the_work_of_every_attempt_of_a_block() {
    let expected = [("o".to_owned(), json!(["all~1.check"])), ("o.all.1.pay".to_owned(), json!(["charge"]))];
    assert_eq!(repeats_of_rerun(&block_with_an_earlier_charge(), "all"), expected);
    assert_eq!(repeats_of_redrive(&block_with_an_earlier_charge(), "1.0.0"), expected);
}

#[test]
fn rerun_that_keeps_a_block_names_none_of_its_attempts() {
    let block = format!("{{id: all, {RETRY}, steps: [{}]}}", pay(""));
    let shop = order(&format!("{block}, {{id: ship, task: t, after: [all]}}"), ("old", "old"));
    charge_and_fail(&shop);
    shop.succeed("charge");
    shop.succeed("mail");
    fail_at(&shop, "ship");
    assert_eq!(repeats_of_rerun(&shop, "ship"), []);
}

#[test]
fn resolving_a_step_of_an_attempt_names_its_block() {
    let shop = block_with_an_earlier_charge();
    let resolve = |step| shop.send("executions/o/redrive", json!({"action": "resolve", "steps": [step]}));
    assert_says(resolve("all~1.pay").text(), "name that block");
    assert_eq!(resolve("all").status, 200);
    shop.ends("o", "COMPLETED");
}

/// The first child has charged. The second, which a new version gave another input, was declined.
fn step_with_a_replaced_charge() -> Shop {
    let shop = order(&pay(""), ("old", "new"));
    charge_and_fail(&shop);
    shop.ends("o", "FAILED");
    assert_eq!(repeats_of_redrive(&shop, "2.0.0"), only("o.pay", "charge"));
    fail_at(&shop, "charge");
    shop
}

#[test]
fn charge_is_remembered_after_its_step_has_had_another_input() {
    assert_eq!(repeats_of_redrive(&step_with_a_replaced_charge(), "1.0.0"), only("o.pay", "charge"));
    let shop = step_with_a_replaced_charge();
    let corrected = shop.send("executions/o/redrive", json!({"input": {"to": "ann"}}));
    assert_says(corrected.text(), "child o.pay would start again");
    assert_eq!(repeats_of_rerun(&shop, "pay"), only("o.pay", "charge"));
}

#[test]
fn child_that_cannot_move_to_a_version_brings_back_the_charge_of_an_earlier_one() {
    let shop = order(&pay(RETRY), ("charge", "debit"));
    charge_and_fail(&shop);
    fail_at(&shop, "charge");
    assert_eq!(repeats_of_redrive(&shop, "2.0.0"), only("o.pay", "charge"));
}

#[test]
fn earlier_child_that_has_refused_its_input_hinders_no_correction() {
    let child = "input: {type: object, properties: {to: {type: string}, note: {}}}\nsteps: [{id: charge, task: t}]";
    let shop = Shop::new(&[&document("child", child), &document("order", &format!("steps: [{}]", pay("")))]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": {"to": 1}}));
    shop.ends("o", "FAILED");
    for to in ["typo", "bob"] {
        assert_eq!(shop.post("executions/o/redrive", json!({"input": {"to": to}}))["warnings"], Value::Null);
        fail_at(&shop, "charge");
    }
    shop.verify();
}

#[test]
fn migration_says_that_only_the_finished_elements_of_a_step_keep_their_results() {
    let shop = order("{id: charge, task: t, for: {each: '[1, 2]', concurrency: 1}, input: old}", ("old", "new"));
    shop.succeed("charge[0]");
    fail_at(&shop, "charge[1]");
    assert_says(shop.run("redrive o --version 2.0.0"), "`charge` keeps the results of its finished elements");
}
