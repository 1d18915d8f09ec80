//! Each keyed signal reaches one wait, once.

use std::time::Duration;

use orbit_actors::api::{Fail, Redrive};
use orbit_actors::error::Code;
use orbit_wire::api::SignalByKeyRequest;

use super::{WORKFLOWS, list, node, received, signal, until_key_has, wait};
use crate::support::{begin, close, deploy, end, eventually, open, poll, register, settings, start};

#[tokio::test(flavor = "multi_thread")]
async fn early_signals_survive_a_restart_and_keep_their_order_across_names() {
    let ((home, node), key) = (node().await, "ä /\0?");
    for (name, payload) in [("reject", 1), ("accept", 2), ("reject", 3)] {
        let request = SignalByKeyRequest { signal: name.into(), ..signal(key, payload) };
        assert_eq!(node.signal_by_key(&request).await.unwrap().state, "kept");
    }
    close(node).await;
    let node = open(home.path(), settings(4)).await;
    wait(&node, "a", key, 2).await;
    assert_eq!(received(&node, "a").await, "[1,2]");
    until_key_has(&node, key, 0, &["delivered", "delivered", "kept"]).await;
    assert_eq!(list(&node, None).await.signals.iter().map(|one| &one.key).collect::<Vec<_>>(), [key]);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn older_wait_gets_the_signal_and_the_other_gets_no_duplicate() {
    let (_home, node) = node().await;
    for (waits, id) in [(1, "a"), (2, "b")] {
        wait(&node, id, "k", 1).await;
        until_key_has(&node, "k", waits, &[]).await;
    }
    assert!(node.explain("a", None, |_| true).await.unwrap().message.contains(r#"with the key "k""#));
    let request = |payload| SignalByKeyRequest { dedup_id: Some("once".into()), ..signal("k", payload) };
    let first = request(1);
    let responses = futures::future::try_join_all((0..5).map(|_| node.signal_by_key(&first))).await.unwrap();
    assert_eq!(responses.iter().filter(|response| !response.duplicate).count(), 1);
    assert_eq!(received(&node, "a").await, "[1]");
    node.delete("a").await.unwrap();
    assert_eq!(node.signal_by_key(&first).await.unwrap().execution_id.unwrap(), "a");
    assert_eq!(node.signal_by_key(&request(2)).await.unwrap_err().code, Code::DedupConflict);
    node.signal_by_key(&signal("k", 3)).await.unwrap();
    assert_eq!(received(&node, "b").await, "[3]");
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn signal_skips_a_cancelled_wait_whose_execution_id_was_reused() {
    let (_home, node) = node().await;
    wait(&node, "a", "k", 1).await;
    wait(&node, "b", "k", 1).await;
    until_key_has(&node, "k", 2, &[]).await;
    node.cancel("a", "", true).await.unwrap();
    node.delete("a").await.unwrap();
    wait(&node, "a", "other", 1).await;
    node.signal_by_key(&signal("k", 1)).await.unwrap();
    assert_eq!(received(&node, "b").await, "[1]");
    until_key_has(&node, "other", 1, &[]).await;
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_wait_takes_only_the_signals_that_it_needs() {
    let (_home, node) = node().await;
    wait(&node, "a", "k", 2).await;
    node.pause("a").await.unwrap();
    for payload in 1..=3 {
        node.signal_by_key(&signal("k", payload)).await.unwrap();
    }
    until_key_has(&node, "k", 0, &["delivered", "delivered", "kept"]).await;
    node.resume("a").await.unwrap();
    assert_eq!(received(&node, "a").await, "[1,2]");
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn signal_after_a_timeout_is_kept_for_the_redrive() {
    let (_home, node) = node().await;
    begin(&node, start("wait", "a", r#"{"keys": [7], "count": 1, "timeout": "300ms"}"#)).await;
    assert_eq!(end(&node, "a").await, "FAILED");
    until_key_has(&node, "7", 0, &[]).await;
    assert_eq!(node.signal_by_key(&signal("7", 1)).await.unwrap().state, "kept");
    eventually("a redrive that does not time out", async || {
        node.redrive(Redrive { execution_id: "a".into(), steps: None, action: None, output: None }).await.unwrap();
        (end(&node, "a").await == "COMPLETED").then_some(())
    })
    .await;
    assert_eq!(received(&node, "a").await, "[1]");
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cancel_withdraws_all_waits_of_a_fan_out() {
    let (_home, node) = node().await;
    let input = serde_json::json!({"keys": vec!["k"; 600], "count": 1, "timeout": "1h"}).to_string();
    for (id, force) in [("graceful", false), ("forced", true)] {
        begin(&node, start("wait", id, &input)).await;
        eventually("more waits than a page", async || list(&node, Some("k")).await.truncated.then_some(())).await;
        node.cancel(id, "", force).await.unwrap();
        until_key_has(&node, "k", 0, &[]).await;
    }
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payload_that_only_another_version_accepts_is_rejected_by_the_wait() {
    let (_home, node) = node().await;
    wait(&node, "a", "k", 1).await;
    deploy(&node, &WORKFLOWS.replace("1.0.0", "2.0.0").replace("integer", "boolean")).await;
    for payload in ["true", "1"] {
        node.signal_by_key(&signal("k", payload)).await.unwrap();
    }
    assert_eq!(received(&node, "a").await, "[1]");
    until_key_has(&node, "k", 0, &["delivered", "rejected"]).await;
    assert!(list(&node, None).await.signals[0].error.as_ref().unwrap().contains("integer"));
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn invalid_signals_are_refused_and_a_key_has_a_bounded_queue() {
    let (_home, node) = node().await;
    for (request, code) in [
        (signal("", 1), Code::InvalidRequest),
        (signal(&"k".repeat(1025), 1), Code::InvalidRequest),
        (signal("k", "{"), Code::InvalidRequest),
        (signal("k", "[]"), Code::InvalidSignal),
        (SignalByKeyRequest { ttl_ms: Some(0), ..signal("k", 1) }, Code::InvalidRequest),
        (SignalByKeyRequest { signal: "plain".into(), ..signal("k", 1) }, Code::UnknownSignal),
        (SignalByKeyRequest { workflow: "other".into(), ..signal("k", 1) }, Code::WorkflowNotFound),
    ] {
        assert_eq!(node.signal_by_key(&request).await.unwrap_err().code, code, "{request:?}");
    }
    for payload in 0..1_000 {
        node.signal_by_key(&signal("k", payload)).await.unwrap();
    }
    assert_eq!(node.signal_by_key(&signal("k", 0)).await.unwrap_err().code, Code::Overloaded);
    node.signal_by_key(&signal("other", 0)).await.unwrap();
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unconsumed_signal_expires_and_retention_leaves_no_row() {
    let (home, mut settings) = (tempfile::tempdir().unwrap(), settings(1));
    settings.retention = Duration::from_millis(500);
    let (node, state) = crate::support::open_with_state(home.path(), settings).await;
    deploy(&node, WORKFLOWS).await;
    node.signal_by_key(&SignalByKeyRequest { ttl_ms: Some(1_000), ..signal("k", 1) }).await.unwrap();
    eventually("the deletion", async || crate::check::rows(&state, 0, super::check::TOPICS).is_empty().then_some(()))
        .await;
    wait(&node, "a", "k", 1).await;
    until_key_has(&node, "k", 1, &[]).await;
    drop(state);
    close(node).await;
}

#[tokio::test(start_paused = true)]
async fn redrive_reopens_more_waits_than_fit_in_a_log_entry() {
    const WIDE: &str = r#"
name: wait
version: 2.0.0
tasks: {work: {version: 1.0.0}}
signals: {accept: {}}
steps:
  - {id: work, task: work}
  - {id: all, for: {each: range(4500), concurrency: 10000}, await: {signal: accept, key: "${input.key}"}}
"#;
    let ((_home, node), id) = (node().await, "i".repeat(200));
    deploy(&node, WIDE).await;
    begin(&node, start("wait", &id, &format!(r#"{{"key": "{}"}}"#, "k".repeat(1024)))).await;
    let task = poll(&node, &register(&node, "worker", &["work"]).await).await;
    node.fail(Fail { retryable: false, ..super::deferred::failure(&task.token) }).await.unwrap();
    assert_eq!(end(&node, &id).await, "FAILED");
    node.redrive(Redrive { execution_id: id.clone(), steps: None, action: None, output: None }).await.unwrap();
    // A request is handled only after the last commit of the redrive.
    node.resume(&id).await.unwrap();
    assert_eq!(node.check().unwrap(), [""; 0]);
    close(node).await;
}
