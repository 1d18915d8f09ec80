//! Replies to signals, as their senders see them.

use serde_json::{Value, json};

use crate::redrive::{Shop, assert_says, document};
use crate::support::Ask;

const TURN: &str = "{id: hear, await: {signal: go}}, {id: say, task: t, reply_to: hear}";

fn started(body: &str) -> Shop {
    let shop = Shop::new(&[&document("chat", body)]);
    shop.start("chat", "c");
    shop
}

fn send(shop: &Shop, dedup_id: &str) -> Value {
    shop.post(&format!("executions/c/signals/go?dedup_id={dedup_id}"), json!({}))
}

fn reply(shop: &Shop, sent: &Value) -> Value {
    shop.get(&format!("executions/c/reply?run={}&seq={}&wait_ms=0", sent["run"], sent["seq"]))
}

#[test]
fn each_sender_gets_its_own_reply_from_a_loop_and_across_runs() {
    let turns = format!("{{id: turn, repeat: {{until: iteration == 2}}, steps: [{TURN}]}}");
    let shop = started(&format!("steps: [{turns}, {{id: again, after: [turn], continue_as_new: {{input: {{}}}}}}]"));
    let ids = ["a", "b", "c", "d", "e"];
    let sent = ids.map(|id| send(&shop, id));
    let tasks = sent.map(|sent| {
        assert_eq!(reply(&shop, &sent)["status"], "pending");
        shop.complete(shop.poll())
    });
    for (id, task) in ids.iter().zip(tasks) {
        assert_eq!(reply(&shop, &send(&shop, id))["reply"], task["idempotency_key"], "{id}");
    }
    let other = format!("/v1/executions/c/reply?run=1&seq={}&dedup_id=b", send(&shop, "a")["seq"]);
    assert_eq!(Ask::new("GET", &other).send(shop.node.http).code(), "NOT_FOUND");
    shop.verify();
}

#[test]
fn handlers_reply_in_any_order_and_a_failed_one_tells_its_sender() {
    let shop = started("steps: [{id: nap, sleep: 1h}]\nhandlers: {event: {go: [{id: say, task: t, reply_to: event}]}}");
    let [(first, failing), (second, task)] = ["a", "b"].map(|id| (send(&shop, id), shop.poll()));
    assert_eq!(shop.complete(task)["idempotency_key"], reply(&shop, &second)["reply"]);
    assert_eq!(reply(&shop, &first)["status"], "pending");
    shop.decline(failing);
    assert_eq!(reply(&shop, &first)["reason"], "the handler failed with DOWN before it replied");
}

#[test]
fn failed_run_leaves_signals_unanswered_until_its_redrive() {
    let shop = started(&format!("steps: [{{id: turn, steps: [{TURN}]}}]"));
    let sent = ["a", "b"].map(|id| send(&shop, id));
    shop.fail("turn.say");
    sent.iter().for_each(|sent| assert_eq!(reply(&shop, sent)["error_code"], "DOWN"));
    shop.run("redrive c");
    sent.iter().for_each(|sent| assert_eq!(reply(&shop, sent)["status"], "pending"));
    assert_eq!(shop.succeed("turn.say")["idempotency_key"], reply(&shop, &sent[0])["reply"]);
    assert_eq!(reply(&shop, &sent[1])["reason"], "the run ended before it took the signal");
}

#[test]
fn failed_attempt_of_a_block_tells_its_sender_why() {
    let shop = started(&format!("steps: [{{id: turn, retry: {{initial_delay: 1h, max_delay: 1h}}, steps: [{TURN}]}}]"));
    let sent = send(&shop, "a");
    let token = shop.poll()["token"].clone();
    let failure = json!({"token": token, "error_code": "LOW", "error_message": "only 5 are left", "retryable": false});
    shop.post("tasks/fail", failure);
    let answer = reply(&shop, &sent);
    assert_eq!(answer["reason"], "attempt 1 of turn failed with LOW before it replied");
    assert_eq!(answer["error_message"], "only 5 are left");
}

#[test]
fn signal_that_no_wait_matches_stays_pending_with_a_hint() {
    let shop = started(&format!("steps: [{}]", TURN.replace("signal: go", "signal: go, where: has(payload.n)")));
    let rejected = reply(&shop, &send(&shop, "a"));
    assert_eq!(rejected["status"], "pending");
    assert_says(&rejected["hint"], "no open wait matches");
    let taken = reply(&shop, &shop.post("executions/c/signals/go", json!({"n": 1})));
    assert_eq!((&taken["status"], &taken["hint"]), (&json!("pending"), &Value::Null));
}

#[test]
fn command_starts_the_execution_and_prints_the_reply() {
    let shop = Shop::new(&[&document("chat", &format!("steps: [{TURN}]"))]);
    let command = |wait| shop.node.client(&format!("signal c go --start-workflow chat --dedup-id a --wait {wait}"));
    let early = command("1ms").output().unwrap();
    assert_eq!(early.status.code(), Some(1));
    assert_says(String::from_utf8_lossy(&early.stderr), "NO_REPLY: there is no reply yet");
    let waiting = command("1m").stdout(std::process::Stdio::piped()).spawn().unwrap();
    let task = shop.succeed("say");
    let printed: Value = serde_json::from_slice(&waiting.wait_with_output().unwrap().stdout).unwrap();
    assert_eq!(printed, task["idempotency_key"]);
}

#[test]
fn reply_that_no_sender_could_get_is_refused_at_deployment() {
    let shop = Shop::new(&[]);
    for (from, to, message) in [
        ("reply_to: hear", "reply_to: event", "not an `await` step"),
        ("signal: go", "signal: go, key: k", "sent by key has no reply"),
        ("task: t", "task: t, for: {each: '[1]'}", "`for` cannot reply"),
        ("task: t", "sleep: 1s", "not allowed"),
    ] {
        let source = document("chat", &format!("steps: [{}]", TURN.replace(from, to)));
        let answer = Ask::new("POST", "/v1/workflows").body("application/yaml", source).send(shop.node.http);
        assert_says(answer.text(), message);
    }
}

#[test]
fn sender_does_not_wait_if_no_step_can_reply() {
    for (edit, reason) in [("", "no step replies to this signal"), ("when: 'false', reply_to: hear", "is left")] {
        let shop = started(&format!("steps: [{}, {{id: nap, sleep: 1h}}]", TURN.replace("reply_to: hear", edit)));
        assert_says(&reply(&shop, &send(&shop, "a"))["reason"], reason);
    }
}
