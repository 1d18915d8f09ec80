//! A failure is no problem once a rerun or a later attempt has replaced it.

use super::*;

const PAY: &str = "steps: [{id: charge, task: t}]";

#[track_caller]
fn assert_failures(shop: &Shop, ids: &[&str]) {
    assert_eq!(shop.ids("problem=failed"), ids);
    let groups = shop.get("problems")["groups"].take();
    assert_eq!(groups.as_array().unwrap().iter().find(|group| group["kind"] == "failed").unwrap()["count"], ids.len());
    let batch = json!({"action": "delete", "execution_ids": shop.ids(""), "filter": {"problem": "failed"}});
    assert_eq!(shop.post("executions:batch", merged(batch, &json!({"dry_run": true})))["total"], ids.len());
}

#[test]
fn only_the_newest_failure_of_a_chain_of_reruns_is_a_problem() {
    let shop = Shop::new(&[&document("pay", PAY)]);
    shop.start("pay", "o");
    shop.fail("charge");
    shop.run("rerun o --from charge --id again");
    assert_failures(&shop, &[]);
    shop.fail("charge");
    assert_failures(&shop, &["again"]);
    shop.run("redrive o");
    shop.fail("charge");
    assert_failures(&shop, &["o"]);
    assert_eq!(shop.ids("error_code=DOWN"), ["again", "o"]);
}

#[test]
fn children_of_an_earlier_attempt_are_no_problem() {
    let pay = document("pay", "steps: [{id: charge, task: t, retry: {max_attempts: 1}}]");
    let bill = document("bill", &format!("steps: [{{id: p, {}}}]", calls("pay")));
    for (body, last) in [(calls("bill"), "o.b:a2"), (format!("steps: [{{id: c, {}}}]", calls("bill")), "o.b.2.c")] {
        let steps = format!("steps: [{{id: b, retry: {{max_attempts: 2, initial_delay: 1ms}}, {body}}}]");
        let shop = Shop::new(&[&pay, &bill, &document("order", &steps)]);
        shop.start("order", "o");
        for _ in 0..2 {
            let token = shop.take("charge")["token"].take();
            shop.post("tasks/fail", json!({"token": token, "error_code": "BUSY", "retryable": true}));
        }
        shop.ends("o", "FAILED");
        assert_eq!(shop.ids("status=failed").len(), 5);
        assert_failures(&shop, &["o", last, &format!("{last}.p")]);
        shop.run("rerun o --from b");
        assert_failures(&shop, &[]);
    }
}

#[test]
fn failed_child_that_a_rerun_keeps_stays_a_problem() {
    let steps = format!("steps: [{{id: p, {}, on_failure: continue}}, {{id: m, task: t, after: [p]}}]", calls("pay"));
    let shop = Shop::new(&[&document("pay", PAY), &document("order", &steps)]);
    shop.start("order", "o");
    shop.fail("charge");
    shop.fail("m");
    shop.run("rerun o --from m");
    assert_failures(&shop, &["o.p"]);
}
