//! Long keys, and keys that change from run to run.

use orbit_actors::error::Code;
use orbit_wire::api::{GetLimitRequest, LimitSettings, SetLimitRequest};

use super::Setup;
use super::workflows::mutex;
use crate::support::{deploy, end, open, settings};

fn keyed(workflow: &str, when_full: &str) -> LimitSettings {
    LimitSettings { key: Some("input.key".into()), ..mutex(workflow, when_full) }
}

#[tokio::test(start_paused = true)]
async fn long_keys_share_a_permit_only_if_they_are_equal() {
    let test = Setup::new().await;
    test.set("mutex", keyed("job", "skip")).await;
    let input = |last: &str| format!(r#"{{"key": "{}{last}"}}"#, "€".repeat(30_000));
    let mut tasks = Vec::new();
    for id in ["a", "b"] {
        test.start("job", id, &input(id)).await;
        tasks.push(test.take(id).await);
    }
    test.start("job", "again", &input("a")).await;
    assert_eq!(end(&test.node, "again").await, "CANCELLED");

    let keys = async |key| test.node.limit(&GetLimitRequest { name: "mutex".into(), key }).await.unwrap().keys;
    let shown = keys(None).await.remove(0).key;
    test.start("job", "lookalike", &format!(r#"{{"key": "{shown}"}}"#)).await;
    tasks.push(test.take("lookalike").await);
    assert_eq!(keys(Some(shown)).await[0].held, 1);
    for task in tasks {
        test.complete(&task).await;
    }
    test.close().await;
}

const HOP: &str = r#"
name: hop
version: 1.0.0
tasks: {work: {version: 1.0.0}}
steps:
  - {id: work, task: work}
  - {id: again, after: [work], when: "has(input.next)", continue_as_new: {input: {key: "${input.next}"}}}
"#;

async fn with_hops(key_per_run: Option<bool>) -> Setup {
    let test = Setup::new().await;
    deploy(&test.node, HOP).await;
    test.set("mutex", LimitSettings { key_per_run, ..keyed("hop", "queue") }).await;
    test
}

#[tokio::test(flavor = "multi_thread")]
async fn next_run_frees_its_old_key_and_waits_for_its_new_one_through_a_pause_and_a_restart() {
    let test = with_hops(Some(true)).await;
    test.start("hop", "holder", r#"{"key": "y"}"#).await;
    let holder = test.take("holder").await;
    for (id, waiting) in [("a", 1), ("b", 2)] {
        test.start("hop", id, r#"{"key": "x", "next": "y"}"#).await;
        test.run(id).await;
        test.usage("mutex", 1, waiting).await;
    }
    test.assert_nothing_is_ready().await;
    test.node.pause("a").await.unwrap();
    test.node.cancel("b", "", false).await.unwrap();
    assert_eq!(end(&test.node, "b").await, "CANCELLED");
    test.usage("mutex", 1, 0).await;
    test.node.resume("a").await.unwrap();
    crate::support::close(test.node).await;
    let test = Setup::open(test.home).await;
    test.usage("mutex", 1, 1).await;
    assert!(test.node.check_cluster(None).await.unwrap().shards.iter().all(|shard| shard.findings.is_empty()));
    test.complete(&holder).await;
    test.run("a").await;
    assert_eq!(end(&test.node, "a").await, "COMPLETED");
    test.close().await;
}

#[tokio::test(start_paused = true)]
async fn next_run_keeps_its_permit_by_default_or_if_its_key_is_the_same() {
    for (key_per_run, next) in [(None, "y"), (Some(true), "x")] {
        let test = with_hops(key_per_run).await;
        test.start("hop", "a", &format!(r#"{{"key": "x", "next": "{next}"}}"#)).await;
        test.start("hop", "b", r#"{"key": "x"}"#).await;
        for _ in 0..2 {
            let task = test.take("a").await;
            test.usage("mutex", 1, 1).await;
            test.assert_nothing_is_ready().await;
            test.complete(&task).await;
        }
        test.run("b").await;
        test.close().await;
    }
}

#[tokio::test(start_paused = true)]
async fn key_per_run_needs_format_5() {
    let (home, mut settings) = (tempfile::tempdir().unwrap(), settings(1));
    settings.knows.format = 4;
    let node = open(home.path(), settings).await;
    let settings = Some(LimitSettings { key_per_run: Some(true), ..keyed("hop", "queue") });
    let request = SetLimitRequest { name: "mutex".into(), settings, ..Default::default() };
    assert_eq!(node.set_limit(&request).await.unwrap_err().code, Code::ClusterFormat);
    crate::support::close(node).await;
}
