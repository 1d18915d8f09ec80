//! Redrives and reruns with a corrected input, and attempts that an operator ends.

use serde_json::{Value, json};

use super::{Shop, assert_says, document, eventually};

const ORDER: &str = "input: {type: object, properties: {cents: {type: integer}, zip: {type: string}, note: {}}}
steps:
  - {id: charge, task: t, input: '${input.cents}', compensate: {task: t, input: '${input.cents}'}}
  - {id: ship, task: t, after: [charge], input: '${input.zip}', on_failure: suspend}
result: ${input.zip}";

/// The note is large enough to be stored in a row of its own.
fn input(cents: u32, zip: &str) -> Value {
    json!({"cents": cents, "zip": zip, "note": "n".repeat(5_000)})
}

fn charged(body: &str) -> Shop {
    let shop = Shop::new(&[&document("order", body)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": input(100, "old")}));
    shop.succeed("charge");
    shop
}

#[test]
fn corrected_postcode_ships_under_a_new_key_without_a_second_charge() {
    let shop = charged(ORDER);
    let failed = shop.fail("ship");
    assert_eq!(shop.send("executions/o/redrive", json!({"input": {"zip": 1}})).code(), "INVALID_INPUT");
    let preview = shop.post("executions/o/preview", json!({"action": "redrive", "input": input(100, "new")}));
    assert_says(&preview["effects"], "retries `ship` with a new input and a new idempotency key");
    assert_eq!(shop.run(&format!("redrive o --input {}", input(100, "new"))), "");
    let task = shop.succeed("ship");
    assert_eq!(task["input"], "new");
    assert_ne!(task["idempotency_key"], failed["idempotency_key"]);
    let state = shop.ends("o", "COMPLETED");
    assert_eq!((&state["input"], &state["output"]), (&input(100, "new"), &json!("new")));
    shop.verify();
}

#[test]
fn unknown_outcome_keeps_its_input_and_its_key() {
    let shop = charged(ORDER);
    let task = shop.take("ship");
    let while_running = json!({"input": input(100, "new"), "steps": ["ship"], "end_attempt": true});
    assert_says(shop.send("executions/o/redrive", while_running).text(), "may have taken effect");
    shop.post("tasks/fail", json!({"token": task["token"], "error_code": "X", "retryable": false, "unknown": true}));
    assert_says(shop.send("executions/o/redrive", json!({"input": input(100, "new")})).text(), "may have taken effect");
    shop.post("executions/o/redrive", json!({"input": {"cents": 100, "zip": "old"}}));
    assert_eq!(shop.succeed("ship")["idempotency_key"], task["idempotency_key"]);
    shop.verify();
}

#[test]
fn refund_changes_its_amount_only_on_request() {
    let shop = charged(ORDER);
    shop.fail("ship");
    let refused = shop.send("executions/o/redrive", json!({"input": input(5, "new")}));
    assert_says(refused.text(), "`charge` began with the old input, and its compensation would get other values");
    let warnings = shop.run(&format!("redrive o --change-compensations --input {}", input(5, "new")));
    assert_says(&warnings, "the compensations of these steps get the new values: `charge`");
    assert_says(warnings, "keep values from the old input: `charge`;");
    shop.run("cancel o");
    assert_eq!(shop.take("compensate:charge")["input"], 5);
}

#[test]
fn rerun_takes_the_input_and_keeps_the_charge() {
    let shop = charged(ORDER);
    shop.succeed("ship");
    let refused = shop.send("executions/o/rerun", json!({"from_step": "ship", "input": input(5, "new")}));
    assert_says(refused.text(), "its compensation would get other values");
    shop.run(&format!("rerun o --from ship --id r --input {}", input(100, "new")));
    assert_eq!(shop.succeed("ship")["input"], "new");
    assert_eq!(shop.get("executions/r/history")["annotations"][0]["with_input"], true);
    let other = json!({"from_step": "ship", "new_execution_id": "r", "input": input(100, "third")});
    assert_eq!(shop.send("executions/o/rerun", other).code(), "EXECUTION_EXISTS");
    shop.verify();
}

#[test]
fn hung_attempt_is_retried_under_its_key_then_failed_and_compensated() {
    let shop = charged(&ORDER.replace("on_failure: suspend", "compensate: {task: t, input: '${unknown}'}"));
    let hung = shop.take("ship");
    assert_says(shop.send("executions/o/redrive", json!({"steps": ["ship"]})).text(), "give `end_attempt`");
    shop.run("redrive o --step ship --end-attempt");
    assert_eq!(shop.take("ship")["idempotency_key"], hung["idempotency_key"]);
    shop.run("redrive o --step ship --end-attempt --action fail");
    assert_eq!(shop.take("compensate:ship")["input"], true);
    shop.run("redrive o --step compensate:ship --end-attempt --action resolve");
    shop.succeed("compensate:charge");
    assert_eq!(shop.ends("o", "FAILED")["error"]["code"], "ATTEMPT_ENDED");
    shop.verify();
}

#[test]
fn errors_name_the_value_that_is_wrong() {
    for (step, message) in [
        ("for: {each: input.text}", "a list is needed, but `input.text` has the type string"),
        ("input: ['${input}', '${input}', '${input}']", "the input of s is too large"),
    ] {
        let shop = Shop::new(&[&document("w", &format!("steps: [{{id: s, task: t, {step}}}]"))]);
        shop.post("executions", json!({"workflow": "w", "execution_id": "o", "input": {"text": "x".repeat(800_000)}}));
        assert_says(&shop.ends("o", "FAILED")["error"], message);
    }
}

#[test]
fn correction_cannot_skip_a_review_mix_items_or_bypass_a_limit() {
    for (from, to, unit, message) in [
        ("steps:", "steps:\n  - {id: review, task: t, when: input.zip == 'new'}", "ship", "`review` was decided"),
        (
            "steps:",
            "steps:\n  - {id: pack, for: {each: '[input.zip]'}, steps: [{id: n, compute: item}]}",
            "ship",
            "`pack",
        ),
        ("steps:", "steps:\n  - {id: label, compute: input.zip}", "ship", "`label` was decided"),
        ("", "", "ship", "its key of the limit zip would change"),
    ] {
        let shop = charged(&ORDER.replace(from, to));
        shop.fail(unit);
        from.is_empty().then(|| shop.run("limit set zip --workflow order --key input.zip --concurrency 1"));
        assert_says(shop.send("executions/o/redrive", json!({"input": input(100, "new")})).text(), message);
    }
}

#[test]
fn correction_changes_no_suspended_refund_and_repeats_no_charge_of_a_child() {
    let shop = charged(&ORDER.replace("compensate: {", "compensate: {on_failure: suspend, "));
    shop.fail("ship");
    shop.run("cancel o");
    shop.fail("compensate:charge");
    assert_says(shop.send("executions/o/redrive", json!({"input": input(5, "old")})).text(), "would get other values");

    let parent = document("parent", &format!("steps: [{{id: c, {}, input: '${{input}}'}}]", super::calls("child")));
    let shop = Shop::new(&[&document("child", super::CHARGE_AND_MAIL), &parent]);
    shop.start("parent", "p");
    shop.succeed("charge");
    shop.fail("mail");
    shop.ends("p", "FAILED");
    assert_says(shop.send("executions/p/redrive", json!({"input": {"a": 1}})).text(), "child p.c would start again");
}

/// A paused order `o` with two suspended steps. `first` has the given action, and reads the input's `cents`.
fn paused_order(action: &str, fail_first: impl FnOnce(&Shop)) -> Shop {
    let steps = format!(
        "on_failure: suspend
steps:
  - {{id: first, {action}, input: {{cents: '${{input.cents}}'}}}}
  - {{id: go, await: {{signal: go}}}}
  - {{id: second, task: t, after: [go], input: '${{input.zip}}'}}"
    );
    let shop = Shop::new(&[&document("child", super::CHARGE_AND_MAIL), &document("order", &steps)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": input(100, "old")}));
    fail_first(&shop);
    shop.run("signal o go");
    shop.fail("second");
    let preview = json!({"action": "redrive", "steps": ["first", "second"]});
    eventually("both failures", || (shop.send("executions/o/preview", preview.clone()).status == 200).then_some(()));
    shop.run("pause o");
    shop
}

fn correct_second(shop: &Shop, cents: u32) -> String {
    shop.send("executions/o/redrive", json!({"steps": ["second"], "input": input(cents, "new")})).text().to_owned()
}

fn fail_with_unknown_outcome(shop: &Shop) {
    let token = shop.take("first")["token"].take();
    shop.post("tasks/fail", json!({"token": token, "error_code": "DOWN", "retryable": false, "unknown": true}));
}

fn fail_child(shop: &Shop) {
    shop.succeed("charge");
    shop.fail("mail");
}

#[test]
fn correction_repeats_no_charge_of_a_child_whose_redrive_waits() {
    let shop = paused_order(&super::calls("child"), fail_child);
    shop.run("redrive o --step first");
    assert_says(correct_second(&shop, 5), "child o.first would start again");
    assert!(!correct_second(&shop, 100).contains("warning"));
    shop.run("resume o");
    let mut steps = [(); 2].map(|()| shop.complete(shop.poll())["step_id"].to_string());
    steps.sort();
    assert_eq!(steps, [r#""mail""#, r#""second""#]);
    shop.ends("o", "COMPLETED");
    shop.verify();
}

#[test]
fn correction_keeps_the_input_of_an_unknown_outcome_whose_redrive_waits() {
    let shop = paused_order("task: t, retry: {max_attempts: 1}", fail_with_unknown_outcome);
    shop.run("redrive o --step first");
    assert_says(correct_second(&shop, 5), "`first` may have taken effect");
}

#[test]
fn correction_says_that_another_suspended_step_gets_the_new_input() {
    let shop = paused_order("task: t", |shop| drop(shop.fail("first")));
    let response = correct_second(&shop, 5);
    assert_says(&response, "these suspended steps get the new values at their next redrive: `first`");
    assert!(!response.contains("keep values"), "{response}");
    shop.run("resume o");
    shop.succeed("second");
    shop.run("redrive o");
    assert_eq!(shop.succeed("first")["input"], json!({"cents": 5}));
}

#[test]
fn correction_keeps_the_input_of_an_unknown_outcome_that_stays_suspended() {
    let shop = paused_order("task: t, retry: {max_attempts: 1}", fail_with_unknown_outcome);
    assert_says(correct_second(&shop, 5), "`first` may have taken effect");
    shop.post("executions/o/redrive", json!({"steps": ["first"], "action": "resolve", "input": input(5, "new")}));
}

#[test]
fn correction_keeps_the_input_of_a_charged_child_that_stays_suspended() {
    let shop = paused_order(&super::calls("child"), fail_child);
    assert_says(correct_second(&shop, 5), "child o.first would start again");
    shop.post("executions/o/redrive", json!({"steps": ["second"], "input": input(100, "new")}));
}

/// A paused order `o` for the payees `typo` and `bob`. Both children have failed, and only the second has charged.
fn payout() -> Shop {
    let steps = format!(
        "on_failure: suspend\nsteps: [{{id: pay, {}, for: {{each: input.to}}, input: {{to: '${{item}}'}}}}]",
        super::calls("child")
    );
    let shop = Shop::new(&[&document("child", super::CHARGE_AND_MAIL), &document("order", &steps)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": {"to": ["typo", "bob"]}}));
    for charge in [shop.take("charge"), shop.take("charge")] {
        if charge["execution_id"] == "o.pay.1" {
            shop.complete(charge);
        } else {
            shop.decline(charge);
        }
    }
    shop.fail("mail");
    let preview = json!({"action": "redrive", "steps": ["pay[0]", "pay[1]"]});
    eventually("both failures", || (shop.send("executions/o/preview", preview.clone()).status == 200).then_some(()));
    shop.run("pause o");
    shop
}

#[test]
fn correction_neither_moves_nor_drops_the_item_of_a_child_that_has_charged() {
    let shop = payout();
    let correct = |steps: &[&str], to: &[&str]| {
        shop.send("executions/o/redrive", json!({"steps": steps, "input": {"to": to}})).text().to_owned()
    };
    assert_says(correct(&["pay[0]"], &["bob", "carl"]), "child o.pay.1 would start again");
    assert_says(correct(&["pay[0]", "pay[1]"], &["bob"]), "child o.pay.1 would start again");
    shop.run("redrive o --step pay[1]");
    assert_says(correct(&["pay[0]"], &["bob"]), "child o.pay.1 would start again");

    shop.post("executions/o/redrive", json!({"steps": ["pay[0]"], "input": {"to": ["ann", "bob"]}}));
    shop.run("resume o");
    let mut steps = [(); 3].map(|()| shop.complete(shop.poll())["step_id"].to_string());
    steps.sort();
    assert_eq!(steps, [r#""charge""#, r#""mail""#, r#""mail""#]);
    shop.ends("o", "COMPLETED");
    shop.verify();
}

#[test]
fn correction_drops_the_item_of_a_child_without_an_effect() {
    let steps = format!("steps: [{{id: pay, {}, for: {{each: input.to}}}}]", super::calls("child"));
    let shop = Shop::new(&[&document("child", super::CHARGE_AND_MAIL), &document("order", &steps)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": {"to": ["typo"]}}));
    shop.fail("charge");
    shop.ends("o", "FAILED");
    shop.post("executions/o/redrive", json!({"input": {"to": []}}));
    shop.ends("o", "COMPLETED");
}

#[test]
fn correction_and_rerun_see_the_charge_of_a_child_of_an_earlier_attempt() {
    let retry = "retry: {max_attempts: 2, initial_delay: 1ms}";
    let steps = format!("steps: [{{id: pay, {}, {retry}, input: '${{input}}'}}]", super::calls("child"));
    let shop = Shop::new(&[&document("child", super::CHARGE_AND_MAIL), &document("order", &steps)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": {"to": "bob"}}));
    shop.succeed("charge");
    shop.fail("mail");
    shop.fail("charge");
    shop.ends("o", "FAILED");
    let corrected = shop.send("executions/o/redrive", json!({"input": {"to": "ann"}}));
    assert_says(corrected.text(), "child o.pay would start again");
    assert_says(shop.run("rerun o --from pay"), "work of o.pay that was not undone runs again");
}

#[test]
fn correction_starts_a_child_that_has_refused_its_input() {
    let child = "input: {type: object, properties: {to: {type: string}}}\nsteps: [{id: charge, task: t}]";
    let steps = format!("steps: [{{id: pay, {}, input: '${{input}}'}}]", super::calls("child"));
    let shop = Shop::new(&[&document("child", child), &document("order", &steps)]);
    shop.post("executions", json!({"workflow": "order", "execution_id": "o", "input": {"to": 1}}));
    assert_eq!(shop.ends("o", "FAILED")["error"]["code"], "INPUT_CONTRACT_VIOLATION");
    assert_eq!(shop.post("executions/o/redrive", json!({"input": {"to": "bob"}}))["warnings"], Value::Null);
    shop.succeed("charge");
    shop.ends("o", "COMPLETED");
    shop.verify();
}
