//! What an operator is told about a suspended compensation.

use serde_json::{Value, json};

use super::{Shop, assert_says, calls, document};

const ORDER: &str = "steps:
  - {id: charge, task: t, compensate: {task: t}}
  - {id: ship, task: t, after: [charge], on_failure: ON_FAILURE, compensate: {task: t, on_failure: suspend}}";

/// An order whose shipment has an unknown outcome, and cannot be recalled.
fn with_suspended_recall(on_failure: &str) -> Shop {
    let shop = Shop::new(&[&document("order", &ORDER.replace("ON_FAILURE", on_failure))]);
    shop.start("order", "o");
    shop.succeed("charge");
    let token = shop.take("ship")["token"].take();
    shop.post("tasks/fail", json!({"token": token, "error_code": "LOST", "retryable": false, "unknown": true}));
    shop.fail("compensate:ship");
    shop
}

#[test]
fn preview_names_the_refund_that_a_redrive_releases() {
    let shop = with_suspended_recall("fail");
    for (action, first) in [("retry", "retries"), ("resolve", "completes")] {
        let preview = shop.node.cli(&format!("redrive o --step compensate:ship --action {action} --dry-run")).unwrap();
        let effects: Vec<_> = preview.lines().map(str::trim).filter(|line| line.contains("compensat")).collect();
        assert_eq!(
            effects,
            [format!("{first} the compensation of `ship`").as_str(), "compensates `charge` with task `t`"]
        );
    }
    shop.run("redrive o --step compensate:ship --action resolve");
    shop.succeed("compensate:charge");
    shop.ends("o", "FAILED");
}

#[test]
fn step_that_waits_for_its_compensation_is_not_retrying() {
    let shop = with_suspended_recall("continue");
    let state = shop.get("executions/o");
    assert_eq!(state["units"]["ship"]["status"], "RUNNING");
    assert_eq!(state["waiting_for"], json!(["compensate:ship SUSPENDED"]));
    assert_eq!(shop.get("executions/o/unit?key=ship")["summary"]["status"], "RUNNING");
    let count = |problem: &str| -> Value { shop.get(&format!("executions:count?problem={problem}"))["count"].take() };
    assert_eq!([count("suspended"), count("retrying")], [1, 0]);
}

#[test]
fn preview_of_a_cancel_names_the_refund_behind_a_suspended_compensation() {
    let shop = with_suspended_recall("continue");
    let preview = shop.node.cli("cancel o --dry-run").unwrap();
    assert_says(&preview, "waits for a redrive of the compensation of `ship`");
    assert_says(&preview, "compensates `charge` with task `t`\n  ends the execution as cancelled");
    assert_says(shop.run("cancel o"), "retry them with `orbit redrive o`");
    shop.run("redrive o --step compensate:ship --action resolve");
    shop.succeed("compensate:charge");
    shop.ends("o", "CANCELLED");
}

#[test]
fn preview_of_a_cancel_says_how_a_failing_execution_ends() {
    let preview = with_suspended_recall("fail").node.cli("cancel o --dry-run").unwrap();
    assert_says(&preview, "already closing\n  waits for a redrive of the compensation of `ship`");
    assert_says(&preview, "compensates `charge` with task `t`\n  fails the execution with LOST");
}

#[test]
fn preview_of_a_forced_cancel_names_what_it_abandons() {
    let shop = with_suspended_recall("fail");
    let preview = shop.node.cli("cancel o --force --dry-run").unwrap();
    let expected = [
        "If you cancel o, Orbit:",
        "abandons the compensation of `ship`, which has begun",
        "skips the compensation of `charge` with task `t`",
        "ends the execution as cancelled",
        "Nothing was changed.",
    ];
    assert_eq!(preview.lines().map(str::trim).collect::<Vec<_>>(), expected);
    shop.run("cancel o --force");
    assert_says(shop.node.cli("show o").unwrap(), "\nattention ");
}

#[test]
fn preview_of_a_childs_cancel_mentions_the_parent() {
    let parent = document("parent", &format!("steps: [{{id: order, {}}}]", calls("order")));
    for handlers in ["", "\nhandlers: {exit: [{id: log, task: t}]}"] {
        let shop = Shop::new(&[&document("order", &(ORDER.replace("ON_FAILURE", "fail") + handlers)), &parent]);
        shop.start("parent", "p");
        shop.succeed("charge");
        assert_says(shop.node.cli("cancel p.order --dry-run").unwrap(), "reports the end to the parent");
        assert_says(shop.node.cli("cancel p --force --dry-run").unwrap(), "child of `order` without its compensations");
    }
}

#[test]
fn resume_points_to_redrive() {
    let shop = with_suspended_recall("fail");
    assert_says(shop.run("resume o"), "retry them with `orbit redrive o`");
    shop.run("redrive o");
    assert_eq!(shop.run("resume o"), "");
}
