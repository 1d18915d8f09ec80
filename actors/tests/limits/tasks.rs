//! Task limits.

use orbit_actors::api::{SendSignal, StartExecution};
use orbit_wire::api::{GetLimitRequest, LimitOverride, LimitSettings, SetLimitRequest};

use super::{Setup, task_limit};
use crate::support::nodes::Cluster;
use crate::support::{self, begin, register, start};

fn per_tenant(concurrency: u32) -> LimitSettings {
    LimitSettings { key: Some("input.tenant".into()), ..task_limit(concurrency) }
}

#[tokio::test(flavor = "multi_thread")]
async fn waiters_survive_a_restart_and_run_one_at_a_time_by_priority() {
    let test = Setup::new().await;
    test.set("one", task_limit(0)).await;
    for (id, priority) in [("c", 5), ("a", 1), ("b", 3)] {
        begin(&test.node, StartExecution { priority: Some(priority), ..start("job", id, "{}") }).await;
    }
    test.usage("one", 0, 3).await;
    support::close(test.node).await;
    let test = Setup::open(test.home).await;
    test.set("one", task_limit(1)).await;
    for id in ["a", "b", "c"] {
        let task = test.take(id).await;
        test.assert_nothing_is_ready().await;
        test.complete(&task).await;
    }
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiters_of_one_key_hold_no_permit_of_an_overall_limit() {
    let test = Setup::new().await;
    let overrides = [("stopped".to_owned(), LimitOverride { concurrency: Some(0), ..Default::default() })].into();
    test.set("all", task_limit(1)).await;
    test.set("tenant", LimitSettings { overrides, ..per_tenant(1) }).await;
    test.start("fan", "many", r#"{"tenant": "stopped", "n": 3}"#).await;
    test.usage("tenant", 0, 3).await;
    test.start("job", "other", r#"{"tenant": 7}"#).await;
    test.run("other").await;
    test.node.delete_limit("tenant").await.unwrap();
    for waiting in [2, 1, 0] {
        test.usage("all", 1, waiting).await;
        test.run("many").await;
    }
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn missing_and_null_keys_share_one_key_until_the_expression_is_fixed() {
    let test = Setup::new().await;
    test.set("tenant", per_tenant(1)).await;
    test.start("job", "missing", "{}").await;
    let first = test.take("missing").await;
    test.start("job", "null", r#"{"tenant": null}"#).await;
    test.usage("tenant", 1, 1).await;
    let shown = test.node.limit(&GetLimitRequest { name: "tenant".into(), key: None }).await.unwrap();
    assert_eq!(shown.keys[0].key, "(invalid)");
    assert!(shown.limit.unwrap().usage.unwrap().key_error.unwrap().contains("is null"));
    test.set("tenant", LimitSettings { key: Some("execution.id".into()), ..task_limit(1) }).await;
    test.run("null").await;
    test.complete(&first).await;
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_limit_counts_running_tasks_and_a_change_revokes_unused_permits() {
    let test = Setup::new().await;
    test.start("fan", "a", r#"{"n": 3}"#).await;
    let running = test.take("a").await;
    test.set("late", task_limit(2)).await;
    test.usage("late", 2, 1).await;
    test.set("late", task_limit(0)).await;
    test.assert_nothing_is_ready().await;
    test.complete(&running).await;
    test.set("late", task_limit(1)).await;
    test.run("a").await;
    test.run("a").await;
    test.close().await;
}

#[tokio::test]
async fn a_task_that_is_scheduled_and_paused_in_one_commit_leaves_no_waiter() {
    let test = Setup::new().await;
    let steps = "[{id: wait, await: {signal: go}}, {id: work, task: work, after: [wait]}]";
    let head = "name: later, version: 1.0.0, signals: {go: {}}, tasks: {work: {version: 1.0.0}}";
    support::deploy(&test.node, &format!("{{{head}, steps: {steps}}}")).await;
    test.start("later", "a", "{}").await;
    test.set("none", task_limit(0)).await;
    let signal = SendSignal { execution_id: "a".into(), signal: "go".into(), ..SendSignal::default() };
    // On one thread, both requests are queued before the execution decides.
    tokio::try_join!(biased; test.node.signal(signal), test.node.pause("a")).unwrap();
    assert_eq!(test.node.show("a", None).await.unwrap().units["work"].status, "SCHEDULED");
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn task_holds_no_permit_during_its_retry_delay() {
    let test = Setup::new().await;
    test.set("one", task_limit(1)).await;
    test.start("job", "a", "{}").await;
    test.fail(&test.take("a").await, true).await;
    test.start("job", "b", "{}").await;
    test.run("b").await;
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_execution_keeps_its_permit_until_its_worker_stops() {
    let test = Setup::new().await;
    test.set("one", task_limit(1)).await;
    test.start("job", "a", "{}").await;
    let cancelled = test.take("a").await;
    test.node.cancel("a", "", true).await.unwrap();
    test.node.delete("a").await.unwrap();
    test.start("job", "a", "{}").await;
    test.usage("one", 1, 1).await;
    test.assert_nothing_is_ready().await;
    test.fail(&cancelled, true).await;
    test.run("a").await;
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_lost_during_a_pause_frees_its_permit_and_its_task_runs_after_the_resume() {
    let test = Setup::new().await;
    test.set("one", task_limit(1)).await;
    test.start("job", "a", "{}").await;
    let lost = register(&test.node, "lost", &["work"]).await;
    support::poll(&test.node, &lost).await;
    test.node.pause("a").await.unwrap();
    test.node.unregister(&lost.worker_session_id).await.unwrap();
    test.usage("one", 0, 0).await;
    test.node.resume("a").await.unwrap();
    let again = test.take("a").await;
    assert!(again.redelivery);
    test.complete(&again).await;
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn pause_resume_and_cancel_update_more_claims_than_fit_in_one_commit() {
    let (test, id) = (Setup::new().await, "x".repeat(200));
    test.set("none", per_tenant(0)).await;
    test.start("fan", &id, &format!(r#"{{"n": 2000, "tenant": "{id}"}}"#)).await;
    test.usage("none", 0, 2_000).await;
    test.node.pause(&id).await.unwrap();
    test.usage("none", 0, 0).await;
    test.node.resume(&id).await.unwrap();
    test.usage("none", 0, 2_000).await;
    test.assert_nothing_is_ready().await;
    test.node.cancel(&id, "", true).await.unwrap();
    test.node.delete(&id).await.unwrap();
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn rate_limit_allows_its_burst_and_an_increase_applies_to_waiting_tasks() {
    let test = Setup::new().await;
    let rate =
        |rate: &str| LimitSettings { concurrency: None, rate: Some(rate.into()), burst: Some(2), ..task_limit(0) };
    test.set("slow", rate("1/h")).await;
    test.start("fan", "a", r#"{"n": 5}"#).await;
    test.run("a").await;
    test.run("a").await;
    test.usage("slow", 0, 3).await;
    test.assert_nothing_is_ready().await;
    test.set("slow", rate("20/s")).await;
    for _ in 0..3 {
        test.run("a").await;
    }
    let keys = async || test.node.limits().await.unwrap().limits[0].usage.clone().filter(|usage| usage.keys == 0);
    support::eventually("the deletion of the idle key", keys).await;
    test.close().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_that_never_stops_keeps_its_permits_across_a_restart_until_the_grace_period_ends() {
    let mut cluster = Cluster::start(1, support::settings(2)).await;
    let node = cluster.node(1);
    support::deploy(node, super::WORKFLOWS).await;
    let mutex = LimitSettings { task: None, workflow: Some("job".into()), ..task_limit(1) };
    for (name, settings) in [("mutex", mutex), ("task", task_limit(1))] {
        let request = SetLimitRequest { name: name.into(), settings: Some(settings), ..Default::default() };
        node.set_limit(&request).await.unwrap();
    }
    begin(node, start("job", "a", "{}")).await;
    support::poll(node, &register(node, "stuck", &["work"]).await).await;
    node.cancel("a", "", true).await.unwrap();
    begin(node, start("job", "b", "{}")).await;
    let address = cluster.address(1);
    cluster.stop(1).await;
    cluster.restart(1, &address).await;
    let node = cluster.node(1);
    let are_held = async || {
        let usages = node.limits().await.ok()?.limits.into_iter().filter_map(|limit| limit.usage);
        usages.map(|usage| (usage.held, usage.waiting)).eq([(1, 1), (1, 0)]).then_some(())
    };
    support::eventually("both permits held by the cancelled execution", are_held).await;
    cluster.suspend(1, 30_000);
    assert_eq!(support::poll(node, &register(node, "next", &["work"]).await).await.execution_id, "b");
    cluster.end().await;
}
