//! Failures that a workflow declares as expected.

use super::*;

const ORDER: &str = "expected_failures: [DECLINED]
steps: [{id: hold, task: t, compensate: {task: t}}, {id: charge, task: t, after: [hold]}]";

#[test]
fn expected_failure_is_counted_apart_and_is_a_problem_only_with_an_open_item() {
    let shop = Shop::new(&[&document("order", ORDER)]);
    for (id, code) in [("declined", "DECLINED"), ("broken", "DOWN"), ("stranded", "DECLINED")] {
        shop.start("order", id);
        shop.succeed("hold");
        shop.post("tasks/fail", json!({"token": shop.take("charge")["token"], "error_code": code, "retryable": false}));
        if id == "stranded" {
            shop.decline(shop.poll())
        } else {
            shop.complete(shop.poll())
        };
        shop.ends(id, "FAILED");
    }
    assert_eq!([shop.ids("problem=failed"), shop.ids("problem=compensation_failed")], [["broken"], ["stranded"]]);
    assert_eq!(shop.ids("error_code=DECLINED"), ["declined", "stranded"]);
    assert_eq!(pick(&shop.get("problems")["expected_failures"], "kind count"), json!(["expected_failure", 2]));
    assert_says(shop.run("problems"), "expected, and so no problem: 2 of order failed with DECLINED");

    let total = |pointer: &str| -> u64 {
        let intervals = shop.get("workflows/order/activity")["intervals"].take();
        intervals.as_array().unwrap().iter().filter_map(|interval| interval.pointer(pointer)?.as_u64()).sum()
    };
    eventually("the counts", || (total("/failed") == 3).then_some(()));
    assert_eq!(["/expected_failures", "/failures_by_code/DECLINED", "/failures_by_code/DOWN"].map(total), [2, 2, 1]);
    assert_says(shop.node.cli("activity order --by-error").unwrap(), "DOWN");
    let failures = shop.post("changes:read", json!({"start": "oldest", "statuses": ["failed"]}))["changes"].take();
    assert_eq!(column(&failures, "expected_failure"), [true, false, true]);
}
