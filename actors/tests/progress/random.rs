//! Random workflows under commit limits that are so low that most of their decisions must be divided.

use std::time::Duration;

use orbit_actors::api::{Complete, ListExecutions};
use proptest::prelude::Rng;
use proptest::test_runner::{RngAlgorithm, TestRng};
use random_documents::{Tape, sizes};
use serde_json::Value;
use workflow::document::Format;
use workflow::internal::SizeLimit;

use super::{cluster, findings, scaled, signal_request};
use crate::support::{Node, begin, deploy, eventually, is_paused, json, register, retry, settings, start};

const DOCUMENTS: usize = 30;

/// Makes all durations a hundred times shorter, and gives every wait a timeout.
fn shorten(value: &mut Value) {
    if let Some(wait) = value.get_mut("await") {
        wait["timeout"] = "30s".into();
    }
    match value {
        // The built-in worker belongs to the node, not to the engine.
        Value::String(text) if text == "orbit.http.request" => "work".clone_into(text),
        Value::String(text) => {
            if let Some(seconds) = text.strip_suffix('s').and_then(|number| number.parse::<u32>().ok()) {
                *text = format!("{}ms", seconds * 10);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(shorten),
        Value::Object(members) => members.values_mut().for_each(shorten),
        _ => {}
    }
}

async fn work(node: &Node) {
    let session = register(node, "w", &["work", "undo", "strict", "do.step"]).await.worker_session_id;
    loop {
        for task in node.poll(&session, 10, Duration::from_millis(200)).await.unwrap_or_default() {
            let output = json(&format!(r#"{{"n":1,"text":"{}"}}"#, "x".repeat(task.step_id.len() % 5 * 300)));
            let output = if task.task_name == "do.step" { task.input } else { output };
            let result = Complete { token: task.token, output, ..Complete::default() };
            // An execution that is set aside refuses its results.
            let _ = retry("a result", || node.complete(result.clone())).await;
        }
    }
}

async fn start_all(node: &Node, seed: u8) {
    let mut random = TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]);
    deploy(node, "{name: small, version: 1.0.0, steps: [{id: nap, sleep: 1ms}]}").await;
    for id in (0..DOCUMENTS).map(|number| format!("random-{number}")) {
        let mut tape = Tape::new((0..400).map(|_| random.next_u32()).collect());
        let signals: Vec<_> = (0..6).map(|_| (tape.pick(&["go", "stop", "bell"]), tape.below(1_500))).collect();
        let mut document = random_documents::random(&mut tape);
        shorten(&mut document);
        (document["name"], document["timeout"]) = (id.clone().into(), "3s".into());
        node.deploy(&document.to_string(), Format::Json).await.unwrap();
        // A caller may be refused, because it learns of that.
        let _ = retry("a start", || node.start(start(&id, &id, "{}"))).await;
        for (number, (name, bytes)) in signals.into_iter().enumerate() {
            let (node, request) = (node.clone(), signal_request(&id, name, number, bytes));
            tokio::spawn(async move { node.signal(request).await });
        }
    }
}

/// Waits until every execution has ended, is reported, or waits for a child that is. Returns the number that ended.
async fn settle(node: &Node) -> usize {
    let mut last = String::new();
    eventually("progress or a problem", async || {
        let all = node.list(ListExecutions { limit: 1_000, ..ListExecutions::default() }).await.ok()?.executions;
        let (open, ended): (Vec<_>, Vec<_>) =
            all.iter().partition(|one| ["RUNNING", "CONTINUED"].contains(&one.status));
        let is_reported = |id: &str| {
            let mut reported = open.iter().filter(|one| one.attention > 0);
            reported.any(|one| one.execution_id == id || one.execution_id.starts_with(&format!("{id}.")))
        };
        let Some(waiting) = open.iter().find(|one| !is_reported(&one.execution_id)) else { return Some(ended.len()) };
        let explanation = node.explain(&waiting.execution_id, None, |_| true).await.ok()?.message;
        if std::mem::replace(&mut last, explanation) != last {
            println!("{}: {last}", waiting.execution_id);
        }
        None
    })
    .await
}

/// Returns the numbers of executions that have ended, and that are set aside.
async fn run(seed: u8, commit_bytes_max: usize) -> (usize, usize) {
    let cluster = cluster(1, settings(2), scaled(commit_bytes_max)).await;
    let node = cluster.node(1);
    let ended = tokio::select! {
        () = work(node) => unreachable!(),
        ended = async { start_all(node, seed).await; settle(node).await } => ended,
    };
    let set_aside = node.broken_executions();
    let mut found = findings(node).await;
    found.retain(|finding| set_aside == 0 || !finding.contains("cannot be"));
    assert_eq!(found, [""; 0]);
    cluster.end().await;
    (ended, set_aside)
}

#[tokio::test(start_paused = true)]
async fn no_execution_is_set_aside_while_each_event_fits() {
    let (ended, set_aside) = run(1, 5_000).await;
    assert!(ended >= DOCUMENTS * 3 / 4 && set_aside == 0, "{ended} ended, {set_aside} set aside");
}

#[tokio::test(start_paused = true)]
async fn executions_with_an_event_that_does_not_fit_are_reported() {
    let (ended, set_aside) = run(2, 2_000).await;
    assert!(ended > 0 && set_aside > 0, "{ended} ended, {set_aside} set aside");
}

#[tokio::test(start_paused = true)]
async fn executions_end_whichever_size_limits_they_reach() {
    const EXECUTIONS: usize = 140;
    // The limits are scaled for one thread.
    if is_paused() {
        SizeLimit::scale_down();
    }
    let cluster = cluster(1, settings(2), scaled(if is_paused() { 10_000 } else { 100_000 })).await;
    let (node, mut random) = (cluster.node(1), TestRng::from_seed(RngAlgorithm::ChaCha, &[3; 32]));
    deploy(node, sizes::DOCUMENT).await;
    for number in 0..EXECUTIONS {
        let input = sizes::input(number, &mut Tape::new((0..8).map(|_| random.next_u32()).collect()));
        begin(node, start("case-sizes", &format!("sizes-{number}"), &input.to_string())).await;
    }
    tokio::select! {
        () = work(node) => unreachable!(),
        () = async { assert_eq!(settle(node).await, EXECUTIONS); start_all(node, 3).await; settle(node).await; } => {}
    }
    assert_eq!((SizeLimit::restore(), node.broken_executions()), (Vec::new(), 0));
    assert_eq!(findings(node).await, [""; 0]);
    cluster.end().await;
}
