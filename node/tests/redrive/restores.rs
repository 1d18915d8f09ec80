//! Requests that are repeated after a restore.

use std::collections::{BTreeMap, BTreeSet};

use tempfile::TempDir;

use super::*;
use crate::compat::{compat, copy};

fn backed_up(documents: &[&str]) -> (Shop, TempDir) {
    let target = tempfile::tempdir().unwrap();
    let node = NodeProcess::dev(&format!("--backup-target={} --backup-interval=off", target.path().display()));
    (Shop::on(node, documents), target)
}

fn back_up(shop: &Shop) -> String {
    shop.run("backup create");
    shop.get("backups")["backups"][0]["id"].as_str().unwrap().to_owned()
}

/// A paused cluster with the data of a backup.
fn restore(old: Shop, target: &TempDir, backup: &str) -> Shop {
    let shards = old.get("cluster/placement")["shards"].as_array().unwrap().len();
    drop(old);
    let mut node = NodeProcess::new();
    node.start("server", &format!("--backup-target={} --cluster-shards={shards}", target.path().display()));
    eventually("the node", || node.cli("backup list").ok());
    node.cli(&format!("backup restore {backup}")).unwrap();
    node.wait_until_ready();
    Shop::on(node, &[])
}

#[test]
fn repeated_signals_pay_each_invoice_once() {
    let pay = document("pay", "steps: [{id: pay, task: t, input: {invoice: '${input.invoice}'}}]");
    for call in ["task: t", &calls("pay")] {
        let handler = format!("handlers: {{event: {{go: [{{id: pay, {call}, input: {{invoice: '${{event}}'}}}}]}}}}");
        let (old, target) =
            backed_up(&[&pay, &document("account", &format!("steps: [{{id: nap, sleep: 1h}}]\n{handler}"))]);
        // The invoice of the first request with each key.
        let mut bank = BTreeMap::new();
        let mut pay = |shop: &Shop| {
            let task = shop.complete(shop.poll());
            bank.entry(task["idempotency_key"].to_string()).or_insert(task["input"]["invoice"].as_u64().unwrap());
        };
        let send = |shop: &Shop, invoice: u64| {
            shop.post(&format!("executions/a/signals/go?dedup_id={invoice}"), json!(invoice));
        };
        old.start("account", "a");
        let backup = back_up(&old);
        for invoice in 0..6 {
            send(&old, invoice);
            pay(&old);
        }
        let new = restore(old, &target, &backup);
        (0..9).for_each(|invoice| send(&new, invoice));
        new.post("cluster/resume", json!({}));
        (0..9).for_each(|_| pay(&new));
        assert_eq!((bank.len(), BTreeSet::from_iter(bank.into_values())), (9, (0..9).collect()), "{call}");
        new.verify();
    }
}

#[test]
fn repeated_schedule_and_backfill_have_the_same_keys() {
    let (old, target) = backed_up(&[&document("export", "steps: [{id: export, task: t}]")]);
    let backup = back_up(&old);
    let backfill = |shop: &Shop| {
        shop.post("schedules", json!({"schedule_id": "s", "workflow": "export", "cron": "0 0 29 2 *"}));
        shop.post("schedules/s/backfill", json!({"from": "2020-01-01T00:00:00Z", "to": "2025-01-01T00:00:00Z"}));
        [(); 2].map(|()| shop.succeed("export")["idempotency_key"].take())
    };
    let keys = backfill(&old);
    assert_ne!(keys[0], keys[1]);
    let new = restore(old, &target, &backup);
    new.post("cluster/resume", json!({}));
    assert_eq!(backfill(&new), keys);
}

#[test]
fn reused_id_ignores_the_answer_for_its_predecessor() {
    let child = document("ask", "steps: [{id: a, await: {signal: go}}]\nresult: '${steps.a.output}'");
    let parent = document("order", &format!("steps: [{{id: a, {}}}]\nresult: '${{steps.a.output}}'", calls("ask")));
    let answer = |shop: &Shop, text: &str| {
        let send = || shop.send("executions/o.a/signals/go", json!(text)).status;
        eventually("the child", || (send() < 300).then_some(()));
    };
    let (old, target) = backed_up(&[&child, &parent]);
    old.start("order", "o");
    eventually("the child", || old.node.cli("show o.a").ok());
    let backup = back_up(&old);

    // The pause keeps the old answer in its outbox.
    let new = restore(old, &target, &backup);
    answer(&new, "old");
    ["cancel o --force", "delete o", "delete o.a"].into_iter().for_each(|command| drop(new.run(command)));
    new.start("order", "o");
    new.post("cluster/resume", json!({}));
    answer(&new, "new");
    assert_eq!(new.ends("o", "COMPLETED")["output"], "new");
    new.verify();
}

#[test]
fn fix_of_a_queued_charge_keeps_the_key_that_the_old_cluster_used() {
    let wrong = document("order", "steps: [{id: charge, task: t, input: {amount: 900}}]");
    let (old, target) = backed_up(&[&wrong, &fixed(&wrong, "900", "9")]);
    old.start("order", "o");
    let backup = back_up(&old);
    let first = old.succeed("charge");

    let shop = restore(old, &target, &backup);
    shop.run("migrate o --to 2.0.0 --update-queued-tasks");
    shop.post("cluster/resume", json!({}));
    let second = shop.succeed("charge");
    assert_eq!((&second["input"]["amount"], &second["idempotency_key"]), (&json!(9), &first["idempotency_key"]));
    shop.verify();
}

#[test]
fn repeated_rerun_of_another_run_has_its_own_keys_and_warns() {
    let steps = "steps: [{id: charge, task: t, input: {month: '${input.?month}'}}, \
                 {id: next, after: [charge], continue_as_new: {input: {month: 2}}}]";
    let (old, target) = backed_up(&[&document("order", steps)]);
    old.start("order", "o");
    let backup = back_up(&old);
    old.succeed("charge");
    let rerun = |shop: &Shop| {
        shop.fail("charge");
        shop.ends("o", "FAILED");
        (
            shop.post("executions/o/rerun", json!({"new_execution_id": "again", "from_step": "charge"})),
            shop.fail("charge"),
        )
    };
    let (_, second_month) = rerun(&old);

    let shop = restore(old, &target, &backup);
    shop.post("cluster/resume", json!({}));
    let (response, first_month) = rerun(&shop);
    assert_ne!(first_month["input"], second_month["input"]);
    assert_ne!(first_month["idempotency_key"], second_month["idempotency_key"]);
    assert_says(&response["warnings"], "was of run 1");
    shop.verify();
}

#[test]
fn repeated_rerun_has_the_same_keys() {
    let steps = CHARGE_AND_MAIL
        .replace("charge, task: t", "charge, task: t, compensate: {task: t, input: {key: '${idempotency_key}'}}");
    let (old, target) = backed_up(&[&document("order", &steps)]);
    old.start("order", "o");
    let charge = old.succeed("charge");
    old.succeed("mail");
    let backup = back_up(&old);
    let rerun = old.post("executions/o/rerun", json!({"from_step": "mail"}));
    let (id, first) = (rerun["execution_id"].as_str().unwrap(), old.succeed("mail"));

    let shop = restore(old, &target, &backup);
    shop.post("cluster/resume", json!({}));
    assert_says(shop.run("rerun o --from mail --dry-run"), "if the lost cluster reran o,");
    shop.run(&format!("rerun o --from mail --id {id}"));
    assert_eq!(shop.fail("mail")["idempotency_key"], first["idempotency_key"]);
    assert_eq!(shop.succeed("compensate:charge")["input"]["key"], charge["idempotency_key"]);
    shop.ends(id, "FAILED");
    assert_says(shop.run(&format!("rerun {id} --from mail --dry-run")), "if the lost cluster reran");
    shop.verify();
}

#[test]
fn rerun_does_not_take_the_keys_of_a_deleted_one_with_its_id() {
    let shop = Shop::new(&[&document("order", "steps: [{id: mail, task: t}]")]);
    shop.start("order", "o");
    let mut keys = vec![shop.succeed("mail")["idempotency_key"].to_string()];
    for _ in 0..3 {
        for id in ["first", "second"] {
            shop.run(&format!("rerun o --from mail --id {id}"));
            keys.push(shop.succeed("mail")["idempotency_key"].to_string());
            shop.ends(id, "COMPLETED");
        }
        ["delete first", "delete second"].into_iter().for_each(|command| drop(shop.run(command)));
    }
    assert_eq!(BTreeSet::from_iter(&keys).len(), keys.len(), "{keys:?}");
}

#[test]
fn fix_of_a_restored_failure_warns_of_its_new_key() {
    let step = "{id: charge, task: t, input: {amount: 900}, retry: {max_attempts: 2, initial_delay: 1ms}}";
    let wrong = document("order", &format!("steps: [{step}]"));
    let (old, target) = backed_up(&[&wrong, &fixed(&wrong, "900", "9")]);
    old.start("order", "failed");
    old.fail("charge");
    old.start("order", "queued");
    old.post("tasks/fail", json!({"token": old.take("charge")["token"], "error_code": "DOWN", "retryable": true}));
    eventually("the retry", || {
        (old.get("executions/queued")["waiting_for"] == json!(["charge SCHEDULED"])).then_some(())
    });
    let backup = back_up(&old);

    let shop = restore(old, &target, &backup);
    let migrated = shop.post("executions/queued/migrate", json!({"version": "2.0.0", "update_queued_tasks": true}));
    assert_says(&migrated["warnings"], "`charge` gets a new idempotency key");
    let redriven = shop.post("executions/failed/redrive", json!({"version": "2.0.0"}));
    assert_eq!(redriven["repeats"], json!([{"execution_id": "failed", "units": ["charge"], "units_omitted": 0}]));
    assert_says(&redriven["warnings"], "the lost cluster may have succeeded");
}

#[test]
fn repeated_start_warns_and_keeps_stable_keys() {
    let steps = "steps: [{id: charge, task: t}]";
    let (old, target) =
        backed_up(&[&document("plain", steps), &document("stable", &format!("stable_keys: true\n{steps}"))]);
    let backup = back_up(&old);
    let charge = |shop: &Shop, workflow: &str| {
        let warning = shop.run(&format!("start {workflow} --id {workflow}"));
        (warning, shop.succeed("charge")["idempotency_key"].take())
    };
    let before = ["plain", "stable"].map(|workflow| charge(&old, workflow));
    assert_eq!(before[0].0, "");

    let shop = restore(old, &target, &backup);
    shop.post("cluster/resume", json!({}));
    let after = ["plain", "stable"].map(|workflow| charge(&shop, workflow));
    assert_says(&after[0].0, "if the lost cluster ran plain");
    assert_eq!([0, 1].map(|at| before[at].1 == after[at].1), [false, true]);
    assert_eq!(shop.post("executions", json!({"workflow": "plain"}))["warning"], Value::Null);
    assert_eq!(shop.post("executions", json!({"workflow": "plain", "execution_id": "plain"}))["warning"], Value::Null);
}

#[test]
fn start_by_a_step_warns_until_the_cluster_format_keeps_its_keys() {
    let target = tempfile::tempdir().unwrap();
    let mut node = NodeProcess::new();
    copy(&compat().join("0.9.0/store"), &node.dir.path().join("data"));
    let store = "--data-dir=data --node-name=orbit-1 --cluster-shards=4";
    node.start("dev", &format!("{store} --backup-target={} --backup-interval=off", target.path().display()));
    node.wait_until_ready();
    let old = Shop::on(node, &[&document("plain", "steps: [{id: charge, task: t}]")]);
    let backup = back_up(&old);
    let shop = restore(old, &target, &backup);
    let warns = |id: &str| {
        let body = json!({"workflow": "plain", "execution_id": id}).to_string();
        shop.node.ok(Ask::new("POST", "/v1/executions").header("orbit-start-key", id).json(&body))["warning"]
            .is_string()
    };
    assert!(warns("before"));
    shop.post("cluster/raise", json!({}));
    assert!(!warns("after"));
}

#[test]
fn correction_of_a_repeated_start_warns_of_its_new_key() {
    let payout = document("payout", "stable_keys: true\nsteps: [{id: pay, task: t, input: {to: '${input.to}'}}]");
    let (old, target) = backed_up(&[&payout]);
    let backup = back_up(&old);
    let shop = restore(old, &target, &backup);
    shop.post("cluster/resume", json!({}));
    shop.post("executions", json!({"workflow": "payout", "execution_id": "p", "input": {"to": "typo"}}));
    shop.fail("pay");
    shop.ends("p", "FAILED");
    let redriven = shop.post("executions/p/redrive", json!({"input": {"to": "ann"}}));
    assert_says(&redriven["warnings"], "the lost cluster may have succeeded");
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the timeouts must pass while the cluster is paused")]
fn children_ship_nothing_once_their_parents_have_timed_out_in_the_outage() {
    let parent = format!("timeout: 5s\nsteps: [{{id: ship, {}}}]", calls("shipment"));
    let (old, target) =
        backed_up(&[&document("shipment", "steps: [{id: ship, task: t}]"), &document("order", &parent)]);
    let ids = Vec::from_iter((0..20).map(|number| format!("o{number}")));
    ids.iter().for_each(|id| old.start("order", id));
    let due = std::time::Instant::now() + std::time::Duration::from_secs(5);
    let backup = back_up(&old);

    let shop = restore(old, &target, &backup);
    eventually("the timeouts", || (std::time::Instant::now() > due).then_some(()));
    let poll = || shop.send("workers/poll", json!({"worker_session_id": shop.session, "wait_ms": 3_000}));
    let polled = std::thread::scope(|scope| {
        let polled = scope.spawn(poll);
        shop.post("cluster/resume", json!({}));
        polled.join().unwrap()
    });
    assert_eq!(polled.status, 204, "{}", polled.text());
    ids.iter().for_each(|id| drop(shop.ends(id, "TIMED_OUT")));
    shop.verify();
}
