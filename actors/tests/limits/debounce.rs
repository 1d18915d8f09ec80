//! Debouncing, patterns and timeouts of workflow limits, in simulated time.

use std::time::Duration;

use orbit_wire::api::LimitSettings;
use tokio::time::{Instant, sleep};

use super::Setup;
use super::workflows::mutex;
use crate::support::end;

fn debounce() -> LimitSettings {
    let (quiet_period, max_delay) = (Some("3s".into()), Some("7s".into()));
    LimitSettings { key: Some("input.key".into()), quiet_period, max_delay, ..mutex("job", "debounce") }
}

#[tokio::test(start_paused = true)]
async fn last_input_runs_after_the_quiet_period_and_running_work_is_left_alone() {
    let (test, began) = (Setup::new().await, Instant::now());
    test.set("sync", debounce()).await;
    test.start("job", "other", r#"{"key": 2}"#).await;
    for id in ["a", "b", "c"] {
        sleep(Duration::from_secs(1)).await;
        test.start("job", id, r#"{"key": 1}"#).await;
    }
    test.run("other").await;
    let running = test.take("c").await;
    assert!(began.elapsed() >= Duration::from_millis(5_990));
    for id in ["d", "e"] {
        test.start("job", id, r#"{"key": 1}"#).await;
        sleep(Duration::from_secs(4)).await;
    }
    test.assert_nothing_is_ready().await;
    test.complete(&running).await;
    test.run("e").await;
    for (id, status) in [("a", "CANCELLED"), ("b", "CANCELLED"), ("c", "COMPLETED"), ("d", "CANCELLED")] {
        assert_eq!(end(&test.node, id).await, status, "{id}");
    }
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn steady_stream_runs_once_per_maximum_delay() {
    let test = Setup::new().await;
    test.set("sync", LimitSettings { concurrency: None, ..debounce() }).await;
    for second in (0..18).step_by(2) {
        test.start("job", &format!("at-{second}"), r#"{"key": 1}"#).await;
        sleep(Duration::from_secs(2)).await;
    }
    test.usage("sync", 3, 0).await;
    let mut ids = Vec::new();
    for _ in 0..3 {
        let task = crate::support::poll(&test.node, &test.worker).await;
        test.complete(&task).await;
        ids.push(task.execution_id);
    }
    ids.sort();
    assert_eq!(ids, ["at-14", "at-16", "at-6"]);
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn pattern_counts_running_work_and_only_new_executions_time_out() {
    let test = Setup::new().await;
    test.start("job", "failed", "{}").await;
    test.fail(&test.take("failed").await, false).await;
    test.start("fan", "holder", r#"{"n": 1}"#).await;
    let holder = test.take("holder").await;
    test.set("all", LimitSettings { queue_timeout: Some("4s".into()), ..mutex("*", "queue") }).await;
    test.usage("all", 1, 0).await;
    test.node
        .redrive(orbit_actors::api::Redrive { execution_id: "failed".into(), ..Default::default() })
        .await
        .unwrap();
    for id in ["first", "second", "third"] {
        sleep(Duration::from_secs(2)).await;
        test.start("job", id, "{}").await;
    }
    for id in ["first", "second"] {
        assert_eq!(end(&test.node, id).await, "CANCELLED");
    }
    test.complete(&holder).await;
    test.run("failed").await;
    test.run("third").await;
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn executions_without_a_valid_key_all_run() {
    let test = Setup::new().await;
    test.set("sync", debounce()).await;
    for id in ["a", "b"] {
        test.start("job", id, "{}").await;
        sleep(Duration::from_millis(10)).await;
    }
    test.run("a").await;
    test.run("b").await;
    test.close().await;
}
