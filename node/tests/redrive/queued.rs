//! Work that waits for a limit or a worker has not begun.

use super::*;

const CHARGE: &str = "steps: [{id: charge, task: t, input: {amount: 900}}]";
const WAYS_TO_FIX: [&[&str]; 4] = [
    &["redrive o --version 2.0.0"],
    &["migrate o --to 2.0.0 --update-queued-tasks"],
    &["pause o", "migrate --filter workflow=order --yes --to 2.0.0 --update-queued-tasks", "resume o"],
    &["migrate o --to 2.0.0", "redrive o --step charge"],
];

#[test]
fn charge_that_a_limit_holds_takes_the_fix() {
    let wrong = document("order", CHARGE);
    let shop = Shop::new(&[&wrong, &fixed(&wrong, "900", "9")]);
    for commands in WAYS_TO_FIX {
        shop.run("limit set hold --task t --concurrency 0");
        shop.start("order", "o");
        commands.iter().for_each(|command| drop(shop.run(command)));
        assert_eq!(shop.send("executions/o/redrive", json!({})).code(), "NOT_REDRIVABLE", "nothing is left to fix");
        shop.run("limit set hold --task t --concurrency 1");
        assert_eq!(shop.succeed("charge")["input"]["amount"], 9);
        shop.verify();
        shop.run("delete o");
    }
}

#[test]
fn task_whose_contract_no_worker_has_moves_to_the_new_one() {
    let old = document("order", CHARGE).replace("0.1.0", "0.0.1");
    let shop = Shop::new(&[&old, &fixed(&old, "0.0.1", "0.1.0")]);
    for commands in &WAYS_TO_FIX[..3] {
        shop.start("order", "o");
        let key = shop.get("executions/o")["units"]["charge"]["idempotency_key"].take();
        commands.iter().for_each(|command| drop(shop.run(command)));
        assert_eq!(shop.succeed("charge")["idempotency_key"], key);
        shop.verify();
        shop.run("delete o");
    }
}

#[test]
fn queued_task_that_a_worker_has_seen_keeps_its_input() {
    let wrong = document("order", CHARGE);
    let shop = Shop::new(&[&wrong, &fixed(&wrong, "900", "9")]);
    shop.start("order", "o");
    let first = shop.take("charge");
    shop.post("workers/unregister", json!({"worker_session_id": shop.session}));
    eventually("the requeue", || (shop.get("executions/o")["units"]["charge"]["status"] == "SCHEDULED").then_some(()));
    shop.run("migrate o --to 2.0.0 --update-queued-tasks");
    let again = Shop::on(shop.node, &[]).take("charge");
    assert_eq!((&again["input"], &again["idempotency_key"]), (&first["input"], &first["idempotency_key"]));
}
