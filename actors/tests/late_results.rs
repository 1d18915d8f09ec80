//! Results that race with the end of their run, or with the timeout of their attempt.

use std::time::Duration;

use orbit_actors::api::{Complete, Fail, Task};
use orbit_actors::engine::Settings;

use crate::support::nodes::Cluster;
use crate::support::{begin, close, deploy, end, json, open, poll, register, settings, start};

const RACE: &str = "
name: race
version: 1.0.0
tasks: {first: {version: 1.0.0}, second: {version: 1.0.0}}
steps:
  - {id: first, task: first}
  - {id: second, task: second}
  - {id: again, after: [first], continue_as_new: {input: {}}}
";

#[tokio::test]
async fn result_queued_behind_a_continue_as_new_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let node = open(home.path(), settings(1)).await;
    deploy(&node, RACE).await;
    begin(&node, start("race", "a", "{}")).await;
    let take = async |name| poll(&node, &register(&node, name, &[name]).await).await;
    let (first, second) = (take("first").await, take("second").await);
    let complete = |task: Task| node.complete(Complete { token: task.token, output: json("1"), ..Complete::default() });
    // On one thread, both results are queued before the execution decides.
    let (first, second) = tokio::try_join!(biased; complete(first), complete(second)).unwrap();
    assert_eq!((first.accepted, second.accepted), (true, false));
    close(node).await;
}

/// Completes only if its task fails with `TIMEOUT`.
const TIMED: &str = r#"
name: timed
version: 1.0.0
tasks: {slow: {version: 1.0.0}}
steps:
  - id: slow
    task: slow
    timeout: 1h
    retry: {max_attempts: 1}
    on_failure: [{when: "error.code == 'TIMEOUT'", then: continue}]
"#;

#[tokio::test(flavor = "multi_thread")]
async fn stopped_task_fails_with_timeout_once_its_timeout_has_passed() {
    const MINUTE_MS: u64 = 60_000;
    for (elapsed_ms, accepted, status) in [(30 * MINUTE_MS, true, "FAILED"), (61 * MINUTE_MS, false, "COMPLETED")] {
        let day = Duration::from_secs(86_400);
        let cluster = Cluster::start(1, Settings { session_timeout: day, receipt_timeout: day, ..settings(1) }).await;
        let node = cluster.node(1);
        deploy(node, TIMED).await;
        begin(node, start("timed", "a", "{}")).await;
        let stopped = Fail {
            token: poll(node, &register(node, "w", &["slow"]).await).await.token,
            error_code: "STOPPED".to_owned(),
            error_message: String::new(),
            retryable: true,
            unknown: true,
            details: None,
            worker_session_id: None,
            free_slots: 0,
        };
        // The timer loop sleeps through a suspension, so the worker's report comes first.
        cluster.suspend(1, elapsed_ms);
        assert_eq!(node.fail(stopped.clone()).await.unwrap().accepted, accepted);
        assert_eq!(end(node, "a").await, status);
        assert_eq!(node.fail(stopped).await.unwrap().accepted, accepted, "a repeated report gets the same response");
        cluster.end().await;
    }
}
