//! Workflow limits follow the order of creation, although requests reach the owners of their keys in another order.

use std::time::Duration;

use orbit_actors::api::Redrive;
use orbit_actors::internal::StartTime;
use orbit_wire::api::{LimitSettings, SetLimitRequest};
use tokio::time::sleep;

use super::workflows::mutex;
use crate::support::nodes::{Cluster, leads};
use crate::support::{Node, begin, deploy, end, events, eventually, settings, start};

const KEYS: usize = 30;
const WAITS: &str = "{name: sync, version: 1.0.0, steps: [{id: a, sleep: 1d}]}";

/// Three nodes, with a limit of one execution per key.
async fn limited_cluster(when_full: &str, format: u32) -> Cluster {
    let mut settings = settings(6);
    settings.knows.format = format;
    let cluster = Cluster::start(3, settings).await;
    eventually("balanced leaders", async || (1..=3).all(|n| leads(cluster.node(n)) >= 2).then_some(())).await;
    let node = cluster.node(3);
    deploy(node, WAITS).await;
    let settings = Some(LimitSettings { key: Some("input.key".into()), ..mutex("sync", when_full) });
    node.set_limit(&SetLimitRequest { name: "mutex".into(), settings, ..Default::default() }).await.unwrap();
    cluster
}

/// Starts `old-N` and then `new-N` for each key, while nodes 1 and 2 cannot exchange messages.
async fn start_pairs(when_full: &str, format: u32) -> Cluster {
    let cluster = limited_cluster(when_full, format).await;
    cluster.wires.cut(1, 2);
    for age in ["old", "new"] {
        start_all(cluster.node(3), age).await;
    }
    cluster
}

async fn start_all(node: &Node, age: &str) {
    for key in 0..KEYS {
        begin(node, start("sync", &format!("{age}-{key}"), &format!(r#"{{"key": {key}}}"#))).await;
    }
    sleep(Duration::from_millis(200)).await;
}

async fn has_started(node: &Node, id: &str) -> bool {
    events(node, id).await.concat().contains("WorkflowStarted")
}

#[tokio::test(start_paused = true)]
async fn cancel_running_keeps_the_newer_execution() {
    for format in [4, 5] {
        let cluster = start_pairs("cancel_running", format).await;
        cluster.wires.heal();
        for key in 0..KEYS {
            let (node, old, new) = (cluster.node(3), format!("old-{key}"), format!("new-{key}"));
            tokio::select! {
                status = end(node, &old) => assert_eq!(status, "CANCELLED"),
                status = end(node, &new) => panic!("{new} is {status} in format {format}"),
            }
            eventually("the newer start", async || has_started(node, &new).await.then_some(())).await;
        }
        cluster.end().await;
    }
}

async fn assert_older_runs(when_full: &str) {
    let cluster = start_pairs(when_full, 5).await;
    cluster.wires.heal();
    for key in 0..KEYS {
        let (node, old, new) = (cluster.node(3), format!("old-{key}"), format!("new-{key}"));
        let started = async || {
            assert!(!has_started(node, &new).await, "{new} has overtaken {old}");
            has_started(node, &old).await.then_some(())
        };
        eventually("the older start", started).await;
        if when_full == "skip" {
            assert_eq!(end(node, &new).await, "CANCELLED");
        }
    }
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn queue_starts_the_older_execution_first() {
    assert_older_runs("queue").await;
}

#[tokio::test(start_paused = true)]
async fn skip_keeps_the_older_execution() {
    assert_older_runs("skip").await;
}

#[tokio::test(start_paused = true)]
async fn a_redrive_displaces_no_execution_that_was_created_before_it() {
    for when_full in ["skip", "cancel_running"] {
        let cluster = limited_cluster(when_full, 5).await;
        let node = cluster.node(3);
        deploy(node, &WAITS.replace("1.0.0", "2.0.0, timeout: 1s")).await;
        start_all(node, "old").await;
        for key in 0..KEYS {
            assert_eq!(end(node, &format!("old-{key}")).await, "TIMED_OUT");
        }
        deploy(node, &WAITS.replace("1.0.0", "3.0.0")).await;
        sleep(Duration::from_secs(1)).await;
        cluster.wires.cut(1, 2);
        start_all(node, "new").await;
        for execution_id in (0..KEYS).map(|key| format!("old-{key}")) {
            node.redrive(Redrive { execution_id, steps: None, action: None, output: None }).await.unwrap();
        }
        cluster.wires.heal();
        sleep(Duration::from_secs(10)).await;
        let status = async |id: String| node.show(&id, None).await.unwrap().summary.status;
        for key in 0..KEYS {
            let statuses = [status(format!("new-{key}")).await, status(format!("old-{key}")).await];
            assert_eq!(statuses, ["RUNNING", "PAUSED"], "key {key} under {when_full}");
            assert!(has_started(node, &format!("new-{key}")).await);
        }
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_redrive_that_has_its_permit_displaces_no_execution_that_it_has_overtaken() {
    for when_full in ["skip", "cancel_running"] {
        let cluster = limited_cluster(when_full, 5).await;
        let node = cluster.node(3);
        deploy(node, &WAITS.replace("1.0.0", "2.0.0, timeout: 1m")).await;
        begin(node, start("sync", "old", r#"{"key": 1}"#)).await;
        sleep(Duration::from_secs(61)).await;
        assert_eq!(end(node, "old").await, "TIMED_OUT");
        node.start_delayed(start("sync", "new", r#"{"key": 1}"#), StartTime::After(10_000)).await.unwrap();
        node.pause("new").await.unwrap();
        sleep(Duration::from_secs(11)).await;
        node.redrive(Redrive { execution_id: "old".into(), steps: None, action: None, output: None }).await.unwrap();
        let status = async |id| node.show(id, None).await.unwrap().summary.status;
        eventually("the redrive's permit", async || (status("old").await == "RUNNING").then_some(())).await;

        node.resume("new").await.unwrap();
        sleep(Duration::from_secs(10)).await;
        assert_eq!([status("old").await, status("new").await], ["RUNNING"; 2], "under {when_full}");
        assert!(!has_started(node, "new").await);
        node.cancel("old", "", false).await.unwrap();
        eventually("the start", async || has_started(node, "new").await.then_some(())).await;
        cluster.end().await;
    }
}

#[tokio::test(start_paused = true)]
async fn new_leaders_keep_the_order() {
    let mut cluster = start_pairs("skip", 5).await;
    let address = cluster.address(1);
    cluster.stop(1).await;
    for key in 0..KEYS {
        assert_eq!(end(cluster.node(3), &format!("new-{key}")).await, "CANCELLED");
    }
    cluster.wires.heal();
    cluster.restart(1, &address).await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn lost_shards_do_not_stop_the_keys_of_other_shards() {
    let mut cluster = Cluster::start_placed(3, settings(6), 1, &[]).await;
    deploy(cluster.node(1), "{name: sync, version: 1.0.0, steps: [{id: a, compute: '1'}]}").await;
    let settings = Some(LimitSettings { key: Some("execution.id".into()), ..mutex("sync", "queue") });
    cluster.node(1).set_limit(&SetLimitRequest { name: "mutex".into(), settings, ..Default::default() }).await.unwrap();
    let address = cluster.address(3);
    cluster.stop(3).await;
    for seconds in [45, 5] {
        let node = cluster.node(1);
        let completes = async |id: String| {
            node.start(start("sync", &id, "{}")).await.is_ok()
                && node.wait(&id, Duration::from_secs(seconds)).await.unwrap().summary.status == "COMPLETED"
        };
        let ids = (0..KEYS).map(|key| format!("{seconds}-{key}"));
        assert!(futures::future::join_all(ids.map(completes)).await.contains(&true), "none within {seconds} s");
    }
    cluster.restart(3, &address).await;
    cluster.end().await;
}
