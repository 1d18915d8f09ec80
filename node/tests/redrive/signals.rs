//! Signals and races when an execution fails, is paused or is cancelled by a limit.

use super::*;

fn set_limit(shop: &Shop, settings: &Value) {
    shop.node.ok(Ask::new("PUT", "/v1/limits/one").json(&settings.to_string()));
}

#[test]
fn redrive_sends_no_signal_twice() {
    let account = document("account", "steps: [{id: nap, sleep: 1h}, {id: wait, after: [nap], await: {signal: go}}]");
    let payout =
        document("payout", "steps: [{id: pay, for: {each: range(40)}, signal: {execution: 'a${item}', name: go}}]");
    let shop = Shop::new(&[&account, &payout]);
    (1..40).for_each(|number| shop.start("account", &format!("a{number}")));
    shop.start("payout", "p");
    shop.ends("p", "FAILED");
    shop.start("account", "a0");
    assert_eq!(shop.post("executions/p/redrive", json!({}))["repeats"], Value::Null);
    shop.ends("p", "COMPLETED");
    for number in 0..40 {
        let ledger = shop.get(&format!("executions/a{number}/effects"))["ledgers"][0].take();
        assert_eq!(ledger["signals"].as_array().unwrap().len(), 1, "a{number}");
    }
    shop.verify();
}

#[test]
fn signal_of_an_execution_that_a_limit_skips_is_an_open_item() {
    let shop =
        Shop::new(&[&document("pay", "steps: [{id: wait, await: {signal: go}}, {id: pay, after: [wait], task: t}]")]);
    set_limit(&shop, &json!({"workflow": "pay", "concurrency": 1, "when_full": "skip"}));
    shop.post("executions/first/signals/go:start", json!({"workflow": "pay"}));
    shop.take("pay");
    shop.post("executions/second/signals/go:start", json!({"workflow": "pay"}));
    assert_says(&shop.ends("second", "CANCELLED")["cancel_reason"], "the limit one is full");
    let listed = shop.get("executions?problem=dropped_signal")["executions"].take();
    assert_eq!((&listed[0]["execution_id"], &listed[1]), (&json!("second"), &Value::Null));
    shop.verify();
}

#[test]
fn wait_follows_the_execution_that_a_limit_prefers() {
    let policies = [
        json!({"workflow": "sync", "when_full": "debounce", "quiet_period": "1h"}),
        json!({"workflow": "sync", "when_full": "cancel_running", "concurrency": 1}),
    ];
    for settings in policies {
        let shop = Shop::new(&[&document("sync", "steps: [{id: wait, await: {signal: go}}]")]);
        set_limit(&shop, &settings);
        for (old, new) in [("a", "b"), ("b", "c")] {
            [old, new].iter().for_each(|id| shop.start("sync", id));
            let state = shop.ends(old, "CANCELLED");
            assert_eq!(state["replaced_by"], new, "{settings}");
            assert_says(&state["cancel_reason"], "under the limit one");
        }
        assert_eq!(shop.get("executions/a/wait?follow=true&timeout_ms=0")["execution_id"], "c");
        shop.run("cancel c --reason enough");
        let command = |flag| shop.node.client(&format!("start sync --id a --wait {flag}")).output().unwrap().stderr;
        assert_says(String::from_utf8(command("")).unwrap(), "its successor is b");
        assert_says(String::from_utf8(command("--follow")).unwrap(), "c ended as CANCELLED (enough)");

        shop.run("delete c");
        // An id that is reused within the permitted clock skew cannot be told from the successor.
        #[allow(clippy::disallowed_methods, reason = "the time itself is tested")]
        std::thread::sleep(std::time::Duration::from_millis(1_001));
        shop.start("sync", "c");
        assert_eq!(shop.get("executions/a/wait?follow=true&timeout_ms=0")["execution_id"], "b");
    }
}

#[test]
fn race_whose_rivals_finish_in_a_pause_has_one_winner() {
    let book = "task: t, compensate: {task: t}";
    let block = format!(
        "done_when: \"'succeeded' in [steps.a.status, steps.b.status]\"\nsteps: [{{id: a, {book}}}, {{id: b, {book}}}]"
    );
    let fan_out = format!("steps: [{{id: a, for: {{each: '[1, 2]', done_when: succeeded > 0}}, {book}}}]");
    for (body, [first, second]) in [(block, ["a", "b"]), (fan_out, ["a[0]", "a[1]"])] {
        let shop = Shop::new(&[&document("trip", &body)]);
        shop.start("trip", "t");
        let tasks = [shop.take(first), shop.take(second)];
        shop.run("pause t");
        tasks.into_iter().rev().for_each(|task| drop(shop.complete(task)));
        shop.verify();
        shop.run("resume t");
        shop.succeed(&format!("compensate:{first}"));
        shop.ends("t", "COMPLETED");
        shop.verify();
    }
}
