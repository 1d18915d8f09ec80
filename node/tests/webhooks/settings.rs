//! Validation, changes and backups of webhooks.

use serde_json::{Value, json};

use super::{SECRET, call, create, get, github, listed, node, outcome, settings, signed};
use crate::fake::run;
use crate::process::{NodeProcess, eventually};
use crate::support::Ask;

#[test]
fn invalid_settings_are_refused_with_their_cause() {
    let node = node("");
    let refuse = |name: &str, given: Value, secret: &str, cause: &str| {
        let answer =
            call(&node, "POST", "webhooks", json!({"name": name, "settings": settings(given), "secret": secret}));
        assert!(answer.status / 100 == 4 && answer.text().contains(cause), "{cause}: {}", answer.text());
        assert!(!answer.text().contains(SECRET));
    };
    for (given, cause) in [
        (json!({"workflow": "none"}), "WORKFLOW_NOT_FOUND"),
        (json!({"version": "2.0.0"}), "WORKFLOW_NOT_FOUND"),
        (json!({"signal": "og", "key": "body"}), "UNKNOWN_SIGNAL"),
        (json!({"signal": "go"}), "either"),
        (json!({"signal": "go", "key": "body"}), "set `execution_id`"),
        (json!({"workflow": "keyed", "signal": "go", "execution_id": "body"}), "set `key`"),
        (json!({"workflow": "keyed", "signal": "go", "key": "body", "ttl_ms": 1}), "90 days"),
        (json!({"key": "body"}), "needs `signal`"),
        (json!({"filter": "body.a =="}), "`filter` is not valid CEL"),
        (json!({"payload": "input.a"}), "reads `input`"),
        (json!({"dedup_id": "x".repeat(20_000)}), "exceed"),
        (json!({"filter": "headers['X-Gitlab-Token'] == 'a'"}), "`filter` reads the hidden header x-gitlab-token"),
        (json!({"scheme": "hmac", "hmac": {"header": "Proof"}, "payload": "headers.proof"}), "hidden header proof"),
        (json!({"scheme": "none"}), "`scheme` must"),
        (json!({"scheme": "standard"}), "Base64"),
        (json!({"replay_window_ms": 5_000}), "signs no time"),
        (json!({"scheme": "stripe", "replay_window_ms": 0}), "7 days"),
        (json!({"hmac": {"prefix": "a"}}), "scheme hmac"),
        (json!({"scheme": "hmac", "hmac": {"algorithm": "md5"}}), "hmac.algorithm"),
        (json!({"scheme": "hmac", "hmac": {"header": "a b"}}), "hmac.header"),
    ] {
        refuse("a", given, SECRET, cause);
    }
    refuse("..", json!({}), SECRET, "webhook name");
    refuse("a", json!({}), "", "1 to 1024 bytes");
    refuse("a", json!({"scheme": "standard"}), "whsec_", "Base64");
    assert_eq!(get(&node, "webhooks").json(), json!({"webhooks": []}));
    create(&node, "a", json!({}));
    refuse("a", json!({}), SECRET, "WEBHOOK_CONFLICT");
    assert!(node.cli("webhook update a --workflow other").unwrap_err().contains("cannot change"));
    let body = json!({"settings": settings(json!({"filter": "false"})), "revision": 1});
    assert_eq!([(); 2].map(|()| call(&node, "PUT", "webhooks/a", body.clone()).status), [200, 409]);
}

#[test]
fn rotation_keeps_one_previous_secret_until_it_is_revoked() {
    let node = node("");
    create(&node, "a", json!({}));
    let statuses = || [SECRET, "2", "3"].map(|secret| github("a", secret, "text/plain", "{}").send(node.http).status);
    for (body, expected) in [
        (json!({"secret": "2"}), [200, 200, 401]),
        (json!({"secret": "2"}), [200, 200, 401]),
        (json!({"secret": "3"}), [401, 200, 200]),
        (json!({"secret": "3", "grace_ms": 0}), [401, 401, 200]),
        (json!({"grace_ms": 0}), [401, 401, 401]),
    ] {
        let rotated = call(&node, "POST", "webhooks/a/rotate", body.clone()).json();
        assert_eq!(statuses(), expected, "{body}");
        assert_ne!(rotated["secret"].is_null(), body["secret"].is_null());
        assert_ne!(rotated["previous_secret_until_ms"].is_null(), body["grace_ms"].is_null());
    }
    node.ok(Ask::new("DELETE", "/v1/webhooks/a"));
    assert_eq!(statuses(), [404; 3]);
    create(&node, "a", json!({}));
    assert_eq!(outcome(&node, signed("a", "{}")), "started");
    assert_eq!(listed(&node, "a", "outcome"), ["started"]);
}

#[test]
fn a_stripe_webhook_asks_for_the_secret_of_stripe() {
    let node = node("");
    let (_, note, code) = run(&mut node.client("webhook create a --workflow order --scheme stripe"));
    assert!(code == 0 && note.contains("orbit webhook rotate a --secret-file"), "{note}");
    let rotate = |body| call(&node, "POST", "webhooks/a/rotate", body).status;
    assert_eq!([json!({}), json!({"secret": SECRET})].map(rotate), [400, 200]);
}

#[test]
fn a_backup_has_the_secrets_and_the_deliveries() {
    let target = tempfile::tempdir().unwrap();
    let flag = format!("--backup-target={}", target.path().display());
    let (mut source, mut restored) = (node(&flag), NodeProcess::new());
    source.cli("backup create").unwrap();
    create(&source, "a", json!({}));
    assert_eq!(outcome(&source, signed("a", "{}")), "started");
    source.cli("backup create").unwrap();
    source.kill();
    restored.start("server", &flag);
    eventually("the node to serve", || restored.cli("backup list").ok());
    restored.cli("backup restore").unwrap();
    restored.wait_until_ready();
    restored.ok(Ask::new("POST", "/v1/cluster/resume").json(r#"{"dry_run": false}"#));
    assert_eq!(outcome(&restored, signed("a", "{}")), "duplicate");
    assert_eq!(listed(&restored, "a", "outcome"), ["duplicate", "started"]);
    restored.cli("admin check").unwrap();
}
