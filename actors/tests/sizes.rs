//! Checks how many bytes large payloads take up in storage and in responses.

use orbit_actors::api::{Complete, Fail};

use crate::support::{close, complete, deploy, end, json, log_entries, open, poll, register, settings, start};

const RESPONSE_BYTES_MAX: usize = 3 << 20;

/// The size of the Raft log, which holds every row write, after a run with a 1 MiB input that no step reads.
async fn bytes_written(steps: usize) -> usize {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    let step = format!("{{id: s, task: work, repeat: {{until: 'iteration == {steps}'}}, input: {{}}}}");
    deploy(&node, &format!("{{name: w, version: 1.0.0, tasks: {{work: {{version: 1.0.0}}}}, steps: [{step}]}}")).await;
    let input = format!(r#"{{"text":"{}"}}"#, "x".repeat(1 << 20));
    node.start(start("w", "e", &input)).await.unwrap();
    let session = register(&node, "w", &["work"]).await;
    for _ in 0..steps {
        complete(&node, &poll(&node, &session).await, "1").await;
    }
    assert_eq!(end(&node, "e").await, "COMPLETED");
    assert_eq!(node.input("e", None).await.unwrap().as_str(), input);
    assert_eq!(node.check_cluster(None).await.unwrap().findings_total, 0);
    close(node).await;
    log_entries(dir.path(), 0).iter().map(Vec::len).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn large_workflow_input_is_not_rewritten_for_each_step() {
    let (one, twenty) = (bytes_written(1).await, bytes_written(20).await);
    assert!(one > 1 << 20 && twenty * 10 <= one * 12, "{one} bytes for one step, {twenty} for twenty");
}

fn assert_fits(response: &impl serde::Serialize) {
    let bytes = serde_json::to_vec(response).unwrap().len();
    assert!(bytes <= RESPONSE_BYTES_MAX, "a response has {bytes} bytes");
}

#[tokio::test(flavor = "multi_thread")]
async fn large_responses_fit_the_size_limit_and_paging_returns_every_item() {
    // The first case has large details. The second has control characters, which take six bytes each in JSON.
    let cases = [(String::new(), Some(format!("\"{}\"", "x".repeat(100_000)))), ("\u{1}".repeat(16_000), None)];
    for (error_message, details) in cases {
        let dir = tempfile::tempdir().unwrap();
        let node = open(dir.path(), settings(1)).await;
        let step = "{id: all, task: work, for: {each: range(61), max_failures: 100}}";
        deploy(&node, &format!("{{name: w, version: 1.0.0, tasks: {{work: {{version: 1.0.0}}}}, steps: [{step}]}}"))
            .await;
        node.start(start("w", "e", "{}")).await.unwrap();
        let session = register(&node, "w", &["work"]).await;
        for _ in 0..60 {
            let fail = Fail {
                token: poll(&node, &session).await.token,
                error_code: "NO".to_owned(),
                error_message: error_message.clone(),
                retryable: false,
                unknown: false,
                details: details.as_deref().map(json),
                worker_session_id: None,
                free_slots: 0,
            };
            assert!(node.fail(fail).await.unwrap().accepted);
        }

        let state = node.show("e", None).await.unwrap();
        assert_fits(&state);
        assert_eq!(state.units.len() as u64 + state.units_omitted.unwrap(), 62);
        assert_eq!(state.units["all[60]"].status, "SCHEDULED");

        let (mut units, mut cursor) = (0, None);
        while units == 0 || cursor.is_some() {
            let page = node.units("e", None, "", cursor.as_deref()).await.unwrap();
            assert_fits(&page);
            (units, cursor) = (units + page.units.len(), page.next_cursor);
        }
        assert_eq!(units, 62);

        let (mut events, mut next) = (0, Some(1));
        while let Some(from) = next {
            let page = node.history("e", None, from, 10_000).await.unwrap();
            assert_fits(&page);
            (events, next) = (events + page.events.len() as u64, page.next);
        }
        assert_eq!(events, state.last_seq);
        close(node).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn parsed_inputs_count_towards_the_cache_of_executions() {
    let dir = tempfile::tempdir().unwrap();
    let node = open(dir.path(), settings(1)).await;
    let step = "{id: s, task: work, repeat: {until: iteration == 2}, input: {n: '${size(input.items)}'}}";
    deploy(&node, &format!("{{name: w, version: 1.0.0, tasks: {{work: {{version: 1.0.0}}}}, steps: [{step}]}}")).await;
    let session = register(&node, "w", &["work"]).await;
    // These 120 KB take about 10 MB once parsed.
    let input = format!(r#"{{"items":[{}]}}"#, vec![r#"{"a":1}"#; 15_000].join(","));
    for number in 0..8 {
        node.start(start("w", &format!("e{number}"), &input)).await.unwrap();
        // The second task is dispatched in the commit that parses the input, so the run stays in memory.
        let (token, worker_session_id) = (poll(&node, &session).await.token, Some(session.worker_session_id.clone()));
        let result = Complete { token, output: json("1"), worker_session_id, free_slots: 1 };
        assert_eq!(node.complete(result).await.unwrap().tasks.unwrap().len(), 1);
    }
    assert!(node.awake_executions() <= 4, "{} are in memory", node.awake_executions());
    close(node).await;
}
