//! Waits, replies, and the entry fields `seen` and `label`.

use serde_json::json;

use super::{KEYED, all, block, step, wait};
use crate::fixture::{Fixture, ensure};
use crate::situations::Verdict;

pub(super) async fn wait_and_reply(kit: &mut Fixture) -> Verdict {
    let keyed = json!({"kind": "wait", "name": "k", "correlation_key": "é", "timeout_ms": 60_000});
    let steps = [wait("w"), keyed, json!({"kind": "reply", "name": "r"})];
    kit.start_function(&steps).await?;
    kit.expect_added(&["f.w@1"]).await?;
    kit.expect_spec("f.w@1", "kind", "await")?;
    kit.expect_spec("f.w@1", "target", "ping")?;
    kit.signal("f.w@1", 1);

    kit.expect_added(&["f.k@1"]).await?;
    kit.expect_spec("f.k@1", "target", "keyed_ping")?;
    kit.expect_spec("f.k@1", "key", "é")?;
    kit.expect_spec("f.k@1", "timeout_ms", 60_000)?;
    kit.revoke().await?;
    kit.signal("f.k@1", 2);
    kit.replay(&steps).await?;

    kit.expect_added(&["f.r@1"]).await?;
    kit.signal("f.r@1", 3);
    // The SDK chooses the name of the reply.
    let reply = kit.await_added("a reply", 1).await?.remove(0);
    kit.expect_spec(&reply, "kind", "reply")?;
    kit.expect_spec(&reply, "target", "f.r@1")?;
    kit.expect_input(&reply, &json!(3))?;
    kit.expect_return(&json!([1, 2, 3])).await?;
    Ok("received three signals, two of them also in a replay, and replied to the last".to_owned())
}

/// Results arrive in pairs, so the last delivered result differs from the last received one.
pub(super) async fn entry_fields(kit: &mut Fixture) -> Verdict {
    let keyed = json!({"kind": "task", "name": "a", "input": 1, "key": "é"});
    let first = vec![keyed, step("task", "c", 3), step("task", "e", 5)];
    let second = vec![block("scope", "s", &[step("task", "b", 2), step("task", "d", 4)])];
    let steps = [all(&[first, second]), step("inline", "i", 6)];
    kit.start_function(&steps).await?;
    kit.expect_added(&[KEYED, "f.s@1", "f.s@1.b@1"]).await?;
    kit.expect_seen("add", KEYED, None)?;
    for (key, expected) in [(KEYED, Some("é")), ("f.s@1.b@1", None)] {
        let label = kit.expect_entry("add", key)?.label;
        ensure(label.as_deref() == expected, format!("added {key} with the label {label:?} instead of {expected:?}"))?;
    }
    kit.echo(&[KEYED, "f.s@1.b@1"]);
    kit.expect_added(&["f.c@1", "f.s@1.d@1"]).await?;
    kit.expect_seen("add", "f.c@1", Some(KEYED))?;
    kit.expect_seen("add", "f.s@1.d@1", Some("f.s@1.b@1"))?;

    kit.revoke().await?;
    kit.echo(&["f.s@1.d@1", "f.c@1"]);
    kit.replay(&steps).await?;
    kit.expect_added(&["f.e@1"]).await?;
    kit.expect_seen("add", "f.e@1", Some("f.c@1"))?;
    kit.echo(&["f.e@1"]);
    kit.expect_added(&["f.i@1"]).await?;
    kit.expect_seen("return", "f.s@1", Some("f.s@1.d@1"))?;
    kit.expect_return(&json!([[[1, 3, 5], [[2, 4]]], 6])).await?;
    for entry in kit.entries() {
        ensure(entry.seen.is_some(), format!("sent `{}` without `seen`", entry.action))?;
    }
    Ok("named the last delivered result in each entry, also in a replay, and labelled a keyed step".to_owned())
}
