//! Each large payload is stored once per run, and every reader gets it back.

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use orbit_actors::api::{Complete, Fail, ListExecutions, SendSignal};
use orbit_actors::engine::UpgradeMode;
use orbit_actors::error::Code;
use orbit_actors::format::knows;
use orbit_raft::SupportedFormats;
use orbit_raft::disk::RocksDisk;
use orbit_wire::api as pb;
use sha2::{Digest, Sha256};
use workflow::event::Recorded;

use crate::check::{put, rows};
use crate::support::{
    Node, close, complete, deploy, end, eventually, json, log_entries, open, open_with_state, poll, register, settings,
    start,
};

const DOCUMENTS: &str = r#"
name: pass
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: s, task: work, input: "${input}"}]
result: "${steps.s.output}"
---
name: collect
version: 1.0.0
signals: {item: {type: object}}
steps: [{id: s, await: {signal: item, until: "count == input.count"}}]
result: "${steps.s.output}"
---
name: again
version: 1.0.0
retention: 1ms
tasks: {work: {version: 1.0.0}}
steps:
  - {id: s, task: work, input: "${input}"}
  - {id: next, after: [s], when: "steps.s.output != null", continue_as_new: {input: {text: "${input.text}"}}}
---
name: loop
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps: [{id: s, task: work, retry: {max_attempts: 2, initial_delay: 1ms}, repeat: {until: "iteration == 9"}}]
"#;

const EVENTS: u8 = 2;
const RUN_STATE: u8 = 3;
const ENVELOPE: u8 = 3;

/// A canonical JSON object of this size, without repetitions that the log could compress.
fn payload(seed: usize, bytes: usize) -> String {
    let mut text = r#"{"text":""#.to_owned();
    while text.len() < bytes {
        let random = Sha256::digest(format!("{seed} {}", text.len()));
        text.extend(random.iter().map(|byte| char::from(b'#' + byte % 57)));
    }
    text.truncate(bytes - 2);
    text + "\"}"
}

async fn deployed(path: &Path) -> (Node, RocksDisk) {
    let (node, state) = open_with_state(path, settings(1)).await;
    deploy(&node, DOCUMENTS).await;
    (node, state)
}

/// The rows that store this payload, one per run.
fn payload_rows(state: &RocksDisk, text: &str) -> Vec<(Vec<u8>, Bytes)> {
    let hash = Sha256::digest(text);
    rows(state, 0, RUN_STATE).into_iter().filter(|(key, _)| key.ends_with(&hash)).collect()
}

async fn history(node: &Node, id: &str) -> Vec<Recorded> {
    let (mut events, mut next) = (Vec::new(), Some(1));
    while let Some(from) = next {
        let page = node.history(id, None, from, 10_000).await.unwrap();
        assert!(serde_json::to_vec(&page).unwrap().len() <= 3 << 20);
        events.extend(page.events);
        next = page.next;
    }
    events
}

fn occurrences(events: &[Recorded], text: &str) -> usize {
    events.iter().filter(|recorded| recorded.to_json().contains(text)).count()
}

async fn signal(node: &Node, id: &str, payload: &str) {
    let (execution_id, signal) = (id.to_owned(), "item".to_owned());
    node.signal(SendSignal { execution_id, signal, payload: json(payload), dedup_id: None, start: None })
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn large_input_and_output_are_each_written_to_the_log_once() {
    let (dir, input, output) = (tempfile::tempdir().unwrap(), payload(1, 1 << 20), payload(2, 1 << 20));
    let (node, _) = deployed(dir.path()).await;
    let session = register(&node, "w", &["work"]).await;
    let starting = async {
        let has_slot =
            async || node.queues().await.unwrap().queues.iter().any(|queue| queue.free_slots > 0).then_some(());
        eventually("a free slot", has_slot).await;
        node.start(start("pass", "e", &input)).await.unwrap();
    };
    let (tasks, ()) = tokio::join!(node.poll(&session.worker_session_id, 1, Duration::from_secs(60)), starting);
    let task = tasks.unwrap().remove(0);
    assert!(task.input.as_str() == input);
    complete(&node, &task, &output).await;
    assert!(node.output("e", None).await.unwrap().as_str() == output);
    let events = history(&node, "e").await;
    assert_eq!((occurrences(&events, &input), occurrences(&events, &output)), (2, 2));
    close(node).await;

    let sizes: Vec<_> = log_entries(dir.path(), 0).iter().map(Vec::len).filter(|bytes| *bytes >= 10_000).collect();
    assert!(sizes.len() == 2 && sizes.iter().all(|bytes| *bytes < (1 << 20) + 4_000), "{sizes:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn payload_is_not_stored_again_after_a_restart_and_all_reads_return_it() {
    let (dir, text) = (tempfile::tempdir().unwrap(), payload(1, 100_000));
    let (node, _) = deployed(dir.path()).await;
    node.start(start("pass", "e", &text)).await.unwrap();
    close(node).await;
    let node = open(dir.path(), settings(1)).await;
    assert!(!node.start(start("pass", "e", &text.replacen(':', ": ", 1))).await.unwrap().created);
    let task = poll(&node, &register(&node, "w", &["work"]).await).await;
    complete(&node, &task, task.input.as_str()).await;

    let (state, expected) = (node.show("e", None).await.unwrap(), Some(json(&text)));
    assert!([&state.input, &state.output, &state.units["s"].output] == [&expected; 3]);
    assert!(node.units("e", None, "", None).await.unwrap().units["s"].output == expected);
    assert!(node.evaluate("e", "steps.s.output").await.unwrap() == text);
    let request = pb::GetUnitRequest { execution_id: "e".to_owned(), key: "s".to_owned(), ..Default::default() };
    let unit = node.unit(&request).await.unwrap();
    assert!(unit.input.unwrap() == text && unit.output.unwrap() == text);
    for (omit_payloads, count) in [(false, 2), (true, 0)] {
        let (execution_id, unit) = ("e".to_owned(), Some("s".to_owned()));
        let request =
            pb::GetHistoryRequest { execution_id, unit, omit_payloads, limit: Some(99), ..Default::default() };
        assert_eq!(occurrences(&node.filtered_history(&request).await.unwrap().events, &text), count);
    }
    close(node).await;
    let bytes: usize = log_entries(dir.path(), 0).iter().map(Vec::len).sum();
    assert!(bytes < 110_000, "{bytes}");
}

#[tokio::test(flavor = "multi_thread")]
async fn collected_signals_are_logged_in_linear_space() {
    for (count, size) in [(400, 1_000), (400, 40), (40, 5_000)] {
        let dir = tempfile::tempdir().unwrap();
        let (mut node, _) = deployed(dir.path()).await;
        node.start(start("collect", "e", &format!(r#"{{"count":{count}}}"#))).await.unwrap();
        let signals: Vec<_> = (0..count).map(|seed| payload(seed, size)).collect();
        for (index, text) in signals.iter().enumerate() {
            if index == count - 2 {
                close(node).await;
                node = open(dir.path(), settings(1)).await;
            }
            signal(&node, "e", text).await;
        }
        assert!(node.output("e", None).await.unwrap().as_str() == format!("[{}]", signals.join(",")));
        close(node).await;
        // The output repeats each signal. A small one is also in both its event and its row.
        let copies = if size > 1 << 10 { 2 } else { 3 };
        let bytes: usize = log_entries(dir.path(), 0).iter().map(Vec::len).sum();
        println!("{count} signals of {size} bytes log {bytes} bytes");
        assert!(bytes < count * (copies * size + 800));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn runs_from_format_3_use_references_only_after_the_upgrade() {
    let (dir, texts) = (tempfile::tempdir().unwrap(), [0, 1, 2, 3].map(|seed| payload(seed, 2_000)));
    let mut before = settings(1);
    before.knows = SupportedFormats { version: "0.7.0".to_owned(), format: 3, ..knows() };
    close(open(dir.path(), before).await).await;
    let (node, state) = deployed(dir.path()).await;
    node.start(start("pass", "p", &texts[0])).await.unwrap();
    node.start(start("collect", "c", r#"{"count":4}"#)).await.unwrap();
    for text in &texts[..2] {
        signal(&node, "c", text).await;
    }
    let has_envelopes = |table| rows(&state, 0, table).iter().any(|(_, row)| row[0] == ENVELOPE);
    assert!(!has_envelopes(EVENTS) && !has_envelopes(RUN_STATE) && payload_rows(&state, &texts[0]).is_empty());

    eventually("the upgrade", async || node.upgrade_format(UpgradeMode::Do).await.ok().filter(|to| to.raised)).await;
    eventually("eviction", async || (node.awake_executions() == 0).then_some(())).await;
    for text in &texts[2..] {
        signal(&node, "c", text).await;
    }
    let task = poll(&node, &register(&node, "w", &["work"]).await).await;
    complete(&node, &task, &texts[1]).await;
    assert!(has_envelopes(EVENTS) && has_envelopes(RUN_STATE));
    assert_eq!(end(&node, "p").await, "COMPLETED");
    let shown = node.show("p", None).await.unwrap();
    assert_eq!([task.input, shown.input.unwrap(), shown.output.unwrap()], [0, 0, 1].map(|at| json(&texts[at])));
    assert_eq!(node.output("c", None).await.unwrap().as_str(), format!("[{}]", texts.join(",")));
    drop(state);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn payloads_are_deleted_with_their_own_run() {
    let (dir, input, output) = (tempfile::tempdir().unwrap(), payload(1, 2_000), payload(2, 2_000));
    let (node, state) = deployed(dir.path()).await;
    // The second execution reuses the id and the payloads of the first.
    for _ in 0..2 {
        node.start(start("again", "e", &input)).await.unwrap();
        complete(&node, &poll(&node, &register(&node, "w", &["work"]).await).await, &output).await;
        eventually("the expiry of run 1", async || payload_rows(&state, &output).is_empty().then_some(())).await;
        assert_eq!(payload_rows(&state, &input).len(), 1);
        assert_eq!(node.input("e", Some(2)).await.unwrap().as_str(), input);
        complete(&node, &poll(&node, &register(&node, "w", &["work"]).await).await, "null").await;
        eventually("the expiry of run 2", async || rows(&state, 0, RUN_STATE).is_empty().then_some(())).await;
    }
    drop(state);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_result_for_an_older_run_stores_no_payload() {
    let (dir, output, other) = (tempfile::tempdir().unwrap(), payload(1, 2_000), payload(2, 2_000));
    let (node, state) = open_with_state(dir.path(), settings(1)).await;
    deploy(&node, &DOCUMENTS.replace("retention: 1ms", "")).await;
    node.start(start("again", "e", &payload(0, 2_000))).await.unwrap();
    let task = poll(&node, &register(&node, "w", &["work"]).await).await;
    complete(&node, &task, &output).await;
    complete(&node, &task, &output).await;
    let late = Complete { token: task.token, output: json(&other), ..Complete::default() };
    assert!(!node.complete(late).await.unwrap().accepted);
    assert_eq!((payload_rows(&state, &output).len(), payload_rows(&state, &other).len()), (1, 0));
    drop(state);
    close(node).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn check_finds_missing_corrupt_and_orphaned_payloads() {
    let (dir, input, other) = (tempfile::tempdir().unwrap(), payload(1, 2_000), payload(2, 2_000));
    let (node, state) = deployed(dir.path()).await;
    node.start(start("pass", "e", &input)).await.unwrap();
    eventually("eviction", async || (node.awake_executions() == 0).then_some(())).await;
    let (key, row) = payload_rows(&state, &input).remove(0);
    let assert_finds = |text: &str| {
        let findings = node.check().unwrap();
        assert!(findings.iter().any(|finding| finding.contains(text)), "{findings:?}");
    };

    put(&state, &key, None);
    assert_finds("is missing");
    assert_eq!(node.input("e", None).await.unwrap_err().code, Code::StorageError);
    assert_eq!(node.history("e", None, 1, 9).await.unwrap_err().code, Code::StorageError);
    assert_eq!(node.pause("e").await.unwrap_err().code, Code::StorageError);
    let listed = node.list(ListExecutions { limit: 9, ..ListExecutions::default() }).await.unwrap();
    assert_eq!(listed.executions[0].status, "RUNNING", "a list reads no payloads");

    let other_row = [&[1], other.as_bytes()].concat();
    put(&state, &key, Some(&other_row));
    assert_finds("corrupt contents");
    put(&state, &key, Some(&row));

    let orphan = [&key[..key.len() - 32], &Sha256::digest(&other)].concat();
    put(&state, &orphan, Some(&other_row));
    assert_finds("a payload that no event has");
    put(&state, &orphan, None);
    drop(state);
    close(node).await;
}

/// Reading a payload that has been removed would fail.
#[tokio::test(flavor = "multi_thread")]
async fn finishing_or_showing_a_long_run_reads_only_the_first_page_of_outputs() {
    let (dir, details) = (tempfile::tempdir().unwrap(), payload(0, 2_000));
    let (node, state) = deployed(dir.path()).await;
    node.start(start("loop", "e", "{}")).await.unwrap();
    let session = register(&node, "w", &["work"]).await;
    for iteration in 1..9 {
        complete(&node, &poll(&node, &session).await, &payload(iteration, 400_000)).await;
    }
    let (key, row) = payload_rows(&state, &payload(6, 400_000)).remove(0);
    put(&state, &key, None);
    let fail = Fail {
        token: poll(&node, &session).await.token,
        error_code: "NO".to_owned(),
        error_message: String::new(),
        retryable: true,
        unknown: false,
        details: Some(json(&details)),
        worker_session_id: None,
        free_slots: 0,
    };
    node.fail(fail).await.unwrap();
    let unit = node.show("e", None).await.unwrap().units.remove("s#9").unwrap();
    assert_eq!(unit.error.unwrap().details, Some(json(&details)));
    complete(&node, &poll(&node, &session).await, "1").await;
    assert_eq!(end(&node, "e").await, "COMPLETED");
    put(&state, &key, Some(&row));
    drop(state);
    close(node).await;
}
