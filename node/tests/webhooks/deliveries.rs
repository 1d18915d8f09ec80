//! The effect and the response of each kind of request.

use base64::prelude::*;
use serde_json::json;

use super::{SECRET, call, create, get, github, listed, node, outcome, settings, sign, signed};
use crate::process::NodeProcess;
use crate::support::Ask;

/// The input of the execution that a request starts.
fn input(node: &NodeProcess, request: Ask) -> String {
    let delivery = request.send(node.http).json();
    assert_eq!(delivery["outcome"], "started", "{delivery}");
    get(node, &format!("executions/{}/input", delivery["execution_id"].as_str().unwrap())).text().to_owned()
}

#[test]
fn each_scheme_deduplicates_deliveries_by_signed_data() {
    let node = node("");
    let now = create(&node, "github", json!({}))["created_at_ms"].as_u64().unwrap() / 1_000;
    let send = |(id, body): (&str, &str)| outcome(&node, signed("github", body).header("x-github-delivery", id));
    assert_eq!([("a", "{}"), ("b", "{}"), ("a", r#"{"n": 2}"#)].map(send), ["started", "duplicate", "started"]);

    let expected = ["started", "duplicate", "started", "401 UNAUTHENTICATED"];
    let attempts = [("a", now), ("a", now + 1), ("b", now), ("c", now - 301)];
    create(&node, "stripe", json!({"scheme": "stripe"}));
    let send = |(id, time): (&str, u64)| {
        let body = json!({"id": id, "pending_webhooks": time}).to_string();
        let signature = format!("t={time},v1={}", hex::encode(sign(SECRET, format!("{time}.{body}"))));
        outcome(&node, Ask::new("POST", "/hooks/stripe").header("stripe-signature", &signature).json(&body))
    };
    assert_eq!(attempts.map(send), expected);

    let created = call(&node, "POST", "webhooks", json!({"name": "std", "settings": {"workflow": "order"}})).json();
    let key = BASE64_STANDARD.decode(created["secret"].as_str().unwrap().strip_prefix("whsec_").unwrap()).unwrap();
    let send = |(id, time): (&str, u64)| {
        let signature = format!("v1,{}", BASE64_STANDARD.encode(sign(&key, format!("{id}.{time}.{{}}"))));
        let request = Ask::new("POST", "/hooks/std").header("webhook-id", id).header("webhook-signature", &signature);
        outcome(&node, request.header("webhook-timestamp", &time.to_string()).json("{}"))
    };
    assert_eq!(attempts.map(send), expected);
    assert_eq!(get(&node, "executions").json()["executions"].as_array().unwrap().len(), 6);
    assert_eq!(listed(&node, "github", "outcome"), ["started", "duplicate", "started"]);
    assert_eq!(node.metric(r#"orbit_webhook_deliveries_total{outcome="started",webhook="std"}"#), Some(2.0));
}

#[test]
fn expressions_keep_digits_and_see_no_credentials() {
    let node = node("");
    let payload = "${{'id': body.id, 'headers': headers}}";
    create(&node, "a", json!({"payload": payload, "execution_id": "body.id", "filter": "headers['X-Kind'] == 'a'"}));
    let request = signed("a", r#"{"id": 18446744073709551617}"#);
    assert_eq!(outcome(&node, request.clone().header("X-Kind", "b")), "filtered");
    let hidden = ["Authorization", "Proxy-Authorization", "Cookie", "X-Hub-Signature", "X-Gitlab-Token"];
    let text = input(&node, hidden.iter().fold(request.header("X-Kind", "a"), |all, one| all.header(one, "private")));
    assert!(text.contains(r#""id":18446744073709551617"#) && text.contains(r#""x-kind":"a""#), "{text}");
    assert!(!text.contains("private") && !text.contains("sha256="), "{text}");
    assert_eq!(listed(&node, "a", "execution_id")[0], "18446744073709551617");

    create(&node, "b", json!({"scheme": "hmac", "hmac": {"header": "X-Proof"}, "payload": "headers"}));
    let request = Ask::new("POST", "/hooks/b").header("x-proof", &hex::encode(sign(SECRET, "1"))).json("1");
    assert!(!input(&node, request).contains("x-proof"));
}

#[test]
fn a_failed_delivery_succeeds_once_its_cause_is_fixed() {
    let node = node("");
    create(&node, "a", json!({"execution_id": "body.di"}));
    let send = |body: &str| outcome(&node, signed("a", body));
    assert_eq!(send(r#"{"id": "x"}"#), "422 EXPRESSION_ERROR");
    assert!(listed(&node, "a", "error_message")[0].as_str().unwrap().contains("`execution_id`"));
    call(&node, "PUT", "webhooks/a", json!({"settings": settings(json!({"execution_id": "body.id"}))}));
    let bodies = [r#"{"id": "x"}"#, r#"{"id": "x", "n": 2}"#, r#"{"id": "a b"}"#, r#"{"id": 1.5}"#];
    assert_eq!(
        bodies.map(send),
        ["started", "409 EXECUTION_EXISTS", "400 INVALID_EXECUTION_ID", "422 EXPRESSION_ERROR"]
    );
}

#[test]
fn a_signal_reaches_only_the_workflow_of_its_webhook() {
    let node = node("");
    for id in ["order", "other", "keyed"] {
        call(&node, "POST", "executions", json!({"workflow": id, "execution_id": id, "input": {"key": "ä /"}}));
    }
    create(&node, "id", json!({"signal": "go", "execution_id": "body[0]", "dedup_id": "body[1]"}));
    create(&node, "key", json!({"workflow": "keyed", "signal": "go", "key": "body[0]"}));
    let send = |name: &str, body: &str| outcome(&node, signed(name, body));
    let refusal = |id: &str| signed("id", &json!([id, 1]).to_string()).send(node.http).text().replace(id, "");
    assert_eq!(send("id", r#"["other", 1]"#), "404 NOT_FOUND");
    assert_eq!(refusal("other"), refusal("absent"));
    for (name, id, body) in [("id", "order", r#"["order", 1]"#), ("key", "keyed", r#"["ä /"]"#)] {
        assert_eq!(send(name, body), "signalled");
        assert_eq!(get(&node, &format!("executions/{id}/wait")).json()["status"], "COMPLETED");
        assert_eq!(send(name, body), "duplicate");
    }
    assert_eq!(send("id", r#"["order", 1, "changed"]"#), "duplicate");
    assert_eq!(send("id", r#"["order", 2]"#), "409 EXECUTION_FINISHED");
    assert_eq!(get(&node, "executions/other").json()["status"], "RUNNING");
}

#[test]
fn unusual_bodies_have_their_documented_results() {
    let node = node("--limits-payload-bytes=2048 --limits-request-bytes=8192");
    create(&node, "a", json!({}));
    let form = |body: &str| github("a", SECRET, "application/x-www-form-urlencoded", body);
    for (request, expected) in [
        (signed("a", "\u{feff}{\"a\": 18446744073709551617}\r\n"), r#"{"a": 18446744073709551617}"#),
        (signed("a/?from=vendor", ""), "{}"),
        (form(r#"{"a":1}"#), r#"{"a":1}"#),
        (form("payload=%7B%22%C3%A4+b%22%3A1%7D"), r#"{"ä b":1}"#),
    ] {
        assert_eq!(input(&node, request), expected);
    }
    for (request, expected) in [
        (signed("a", "{}").header("x-github-event", "ping"), "filtered"),
        (signed("a", r#"{"zen": "z", "hook_id": 1}"#).header("x-github-event", "push"), "filtered"),
        (form("a=1&b=2"), "415 UNSUPPORTED_MEDIA_TYPE"),
        (signed("a", "{}").header("content-encoding", "gzip"), "415 UNSUPPORTED_MEDIA_TYPE"),
        (form("{"), "400 INVALID_REQUEST"),
        (signed("a", "[]"), "400 INVALID_INPUT"),
        (signed("a", "<xml/>"), "400 INVALID_REQUEST"),
        (signed("a", r#"{"a": 1, "a": 2}"#), "400 INVALID_REQUEST"),
        (signed("a", &("[".repeat(999) + &"]".repeat(999))), "400 INVALID_REQUEST"),
        (github("a", SECRET, "application/json", b"\"\xff\""), "400 INVALID_REQUEST"),
        (signed("a", &json!("x".repeat(2_047)).to_string()), "413 PAYLOAD_TOO_LARGE"),
        (signed("a", &" ".repeat(8_193)), "413 PAYLOAD_TOO_LARGE"),
        (signed("a", "").header("content-length", "9999999999"), "413 PAYLOAD_TOO_LARGE"),
        (Ask::new("GET", "/hooks/a"), "405 METHOD_NOT_ALLOWED"),
        (signed("%ff", "{}"), "404 WEBHOOK_NOT_FOUND"),
    ] {
        assert_eq!(outcome(&node, request), expected);
    }
    assert_eq!(listed(&node, "a", "outcome").len(), 18);
}

/// One such body takes over 300 MiB once it is parsed.
#[test]
fn large_bodies_of_small_objects_wait_for_each_other() {
    let node = node("");
    create(&node, "large", json!({"scheme": "hmac", "hmac": {"header": "X-Proof"}, "payload": "{'n': size(body.a)}"}));
    let body = format!(r#"{{"a": [{}]}}"#, [r#"{"a":1}"#].repeat(500_000).join(","));
    let request = Ask::new("POST", "/hooks/large").header("x-proof", &hex::encode(sign(SECRET, &body))).json(&body);
    let (send, before_mib) = (|| request.send(node.http).status, node.peak_mib());
    let statuses = std::thread::scope(|scope| [send; 8].map(|send| scope.spawn(send)).map(|one| one.join().unwrap()));
    assert!(statuses.contains(&200) && statuses.iter().all(|status| [200, 429].contains(status)), "{statuses:?}");
    let added_mib = node.peak_mib() - before_mib;
    assert!(added_mib < 800, "{added_mib} MiB");
}
