//! Membership changes under load, the rebalancing plan, and manual leadership transfers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use orbit_actors::api::{ClusterPlan, Transferred};
use orbit_actors::error::{Code, Result};
use tokio::task::JoinHandle;

use crate::support::nodes::{Cluster, leads, leave};
use crate::support::{Node, begin, deploy, eventually, retry, settings, start, within};

const QUICK: &str = r#"
name: quick
version: 1.0.0
steps: [{id: one, compute: "1"}]
"#;

const HOUR: Duration = Duration::from_secs(3600);

/// Starts executions at a node, one at a time, until it is stopped.
struct Load {
    stop: Arc<AtomicBool>,
    acknowledged: JoinHandle<Vec<String>>,
}

impl Load {
    fn begin(node: &Node) -> Self {
        let (node, stop) = (node.clone(), Arc::new(AtomicBool::new(false)));
        let stopped = Arc::clone(&stop);
        let starts = async move {
            let mut acknowledged = Vec::new();
            for n in 0.. {
                if stopped.load(Ordering::Relaxed) {
                    break;
                }
                let id = format!("load-{n}");
                match node.start(start("quick", &id, "{}")).await {
                    Ok(_) => acknowledged.push(id),
                    Err(error) => {
                        let passes = matches!(error.code, Code::NoLeader | Code::OutcomeUnknown | Code::Overloaded);
                        assert!(passes, "{error}");
                    }
                }
            }
            acknowledged
        };
        Self { stop, acknowledged: tokio::spawn(starts) }
    }

    /// Stops the load and asserts that every acknowledged execution exists.
    async fn end(self, at: &Node) {
        self.stop.store(true, Ordering::Relaxed);
        let acknowledged = within(60, "the last start", self.acknowledged).await.unwrap();
        assert!(acknowledged.len() > 10, "{}", acknowledged.len());
        for id in acknowledged {
            at.show(&id, None).await.unwrap();
        }
    }
}

async fn plan(node: &Node) -> ClusterPlan {
    within(20, "a plan", node.plan(None, false)).await.unwrap()
}

/// Waits until a node's rebalancing plan is empty.
async fn await_empty_plan(node: &Node) {
    eventually("an empty plan", async || plan(node).await.moves.is_empty().then_some(())).await;
}

fn kinds(plan: &ClusterPlan, kind: &str, node: u64) -> usize {
    plan.moves.iter().filter(|one| one.kind == kind && one.nodes == [node]).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn node_is_added_under_load_and_rebalancing_completes() {
    let mut cluster = Cluster::start(3, settings(6)).await;
    deploy(cluster.node(1), QUICK).await;
    let load = Load::begin(cluster.node(1));
    cluster.add(4).await;
    // The new node becomes a voter of the metadata group and of the shards that it takes over.
    let first = plan(cluster.node(4)).await;
    let votes = kinds(&first, "vote", 4);
    assert!(votes >= 1, "{first:#?}");
    await_empty_plan(cluster.node(1)).await;
    cluster.settled(4).await;
    load.end(cluster.node(4)).await;
    cluster.assert_equal().await;
    cluster.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_node_is_replaced_under_load() {
    let mut cluster = Cluster::start(3, settings(6)).await;
    deploy(cluster.node(1), QUICK).await;
    let load = Load::begin(cluster.node(1));
    cluster.stop(2).await;
    // Preview before the new node joins, because it takes over some replicas of node 2 at once.
    let refused = cluster.node(1).leave(2, false).await.unwrap_err();
    assert_eq!((refused.code, refused.message.contains("--lost")), (Code::InvalidRequest, true), "{refused}");
    let shown = cluster.node(3).plan(Some(2), false).await.unwrap();
    assert_eq!(shown.refused, Some(refused.message));
    let shown = cluster.node(3).plan(Some(2), true).await.unwrap();
    assert_eq!((shown.refused.clone(), kinds(&shown, "remove", 2)), (None, 7), "{shown:#?}");
    cluster.add(4).await;
    leave(cluster.node(1), 2, true).await;
    await_empty_plan(cluster.node(3)).await;
    cluster.settled(3).await;
    load.end(cluster.node(4)).await;
    cluster.assert_equal().await;
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn previewing_the_plan_for_a_node_removal_changes_nothing() {
    let cluster = Cluster::start(3, settings(3)).await;
    // After any election, a demotion waits until the new leader has heard from the remaining voters.
    let is_unblocked = |plan: &ClusterPlan| plan.moves.iter().all(|one| one.waits_for.is_none());
    let preview = async || Some(cluster.node(1).plan(Some(3), false).await.unwrap()).filter(is_unblocked);
    let shown = eventually("a preview without blocked moves", preview).await;
    assert_eq!((shown.without, &shown.refused), (Some(3), &None));
    for kind in ["stop_voting", "remove"] {
        assert_eq!(kinds(&shown, kind, 3), 4, "three shards and the metadata group: {shown:#?}");
    }
    let own = cluster.node(1).plan(Some(1), false).await.unwrap();
    assert!(own.refused.is_some_and(|reason| reason.contains("cannot remove itself")));
    assert_eq!(cluster.node(1).plan(Some(9), false).await.unwrap_err().code, Code::NotFound);
    await_empty_plan(cluster.node(2)).await;
    let nodes = cluster.node(2).nodes().await.unwrap();
    assert!(nodes.len() == 3 && nodes.iter().all(|node| !node.leaving));
    cluster.end().await;
}

/// Two concurrent removals must not both conclude that no other node is leaving.
#[tokio::test(flavor = "multi_thread")]
async fn one_of_two_concurrent_node_removals_is_refused() {
    let cluster = Cluster::start(3, settings(3)).await;
    let both = tokio::join!(cluster.node(1).leave(2, false), cluster.node(1).leave(3, false));
    let (left, refused) = match both {
        (Ok(()), Err(refused)) => (2, refused),
        (Err(refused), Ok(())) => (3, refused),
        both => panic!("{both:?}"),
    };
    assert_eq!(refused.code, Code::InvalidRequest, "{refused}");
    assert_eq!(
        refused.message,
        format!("node {left} is leaving; wait until `orbit cluster` does not show it any more")
    );
    let nodes = cluster.node(1).nodes().await.unwrap();
    assert_eq!(nodes.len(), 2);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn node_removal_completes_after_the_loss_of_the_node_that_received_the_request() {
    let mut cluster = Cluster::start(4, settings(6)).await;
    deploy(cluster.node(2), QUICK).await;
    let asked = tokio::spawn({
        let node = cluster.node(1).clone();
        async move { node.leave(3, false).await }
    });
    let leaves = async || {
        let nodes = cluster.node(2).nodes().await.ok()?;
        nodes.iter().any(|node| node.id == 3 && node.leaving).then_some(())
    };
    eventually("a node that leaves", leaves).await;
    asked.abort();
    // A new node can join although one node is still leaving and another is stopped.
    cluster.stop(1).await;
    cluster.add(5).await;
    leave(cluster.node(2), 3, false).await;
    cluster.stop(3).await;
    assert_eq!(kinds(&plan(cluster.node(2)).await, "remove", 3), 0);
    assert!(begin(cluster.node(4), start("quick", "after", "{}")).await);
    cluster.assert_equal().await;
    cluster.end().await;
}

/// Requests a transfer once the current leader, which may be new, knows the progress of the target.
async fn transfer_when_caught_up(node: &Node, shard: Option<u32>, to: u64) -> Result<Transferred> {
    let transfer = async || match retry("a transfer", || node.transfer(shard, to, HOUR)).await {
        Err(error) if error.code == Code::Overloaded || error.message.contains("until it has caught up") => None,
        result => Some(result),
    };
    eventually("a voter that has caught up", transfer).await
}

#[tokio::test(start_paused = true)]
async fn transferred_leadership_is_not_moved_back_until_it_is_released_or_its_node_stops() {
    let mut cluster = Cluster::start(3, settings(3)).await;
    deploy(cluster.node(1), QUICK).await;
    let led = cluster.node(1).shards()[0].leader.unwrap();
    let other = led % 3 + 1;
    let given = transfer_when_caught_up(cluster.node(other), Some(0), other).await.unwrap();
    assert_eq!((given.shard, given.from, given.to), (Some(0), led, other));
    for number in 1..=3 {
        let held = async || Some(plan(cluster.node(number)).await).filter(|plan| !plan.held.is_empty());
        let shown = eventually("a leadership that is held", held).await;
        assert_eq!((shown.moves, shown.held.len()), (vec![], 1), "node {number} moves nothing back");
        assert_eq!((shown.held[0].shard, shown.held[0].node), (Some(0), other));
    }
    // A transfer to the current leader replaces the time for which it keeps the leadership. Zero lets the rebalancer
    // move it back.
    assert_eq!(cluster.node(led).transfer(Some(0), other, Duration::ZERO).await.unwrap().from, other);
    eventually("the leadership where it belongs", async || {
        (cluster.node(other).shards()[0].leader == Some(led)).then_some(())
    })
    .await;
    // The metadata group's leadership can be transferred too. A node's claim to a transferred leadership ends when the
    // node stops.
    transfer_when_caught_up(cluster.node(1), None, other).await.unwrap();
    transfer_when_caught_up(cluster.node(1), Some(0), other).await.unwrap();
    let address = cluster.address(other);
    cluster.stop(other).await;
    cluster.restart(other, &address).await;
    cluster.settled(3).await;
    let shown = eventually("a plan that is empty", async || {
        Some(plan(cluster.node(led)).await).filter(|plan| plan.moves.is_empty())
    });
    assert_eq!(shown.await.held, []);
    cluster.end().await;
}

#[tokio::test(start_paused = true)]
async fn transfer_to_a_node_that_cannot_lead_is_refused() {
    let mut cluster = Cluster::start(4, settings(6)).await;
    let refused = async |shard: Option<u32>, to: u64, hold: Duration| {
        let error = cluster.node(1).transfer(shard, to, hold).await.unwrap_err();
        (error.code, error.message)
    };
    let learner = async |shard: u32| {
        let (code, message) = refused(Some(shard), 9, HOUR).await;
        assert_eq!(code, Code::InvalidRequest);
        (1..=4).find(|node| !message.rsplit_once("nodes [").unwrap().1.contains(&node.to_string())).unwrap()
    };
    let (code, message) = refused(Some(0), learner(0).await, HOUR).await;
    assert!(code == Code::InvalidRequest && message.contains("is not a voter of shard 0"), "{message}");
    assert_eq!(refused(Some(6), 1, HOUR).await.0, Code::NotFound);
    assert_eq!(refused(Some(0), 1, 200 * HOUR).await.0, Code::InvalidRequest);
    cluster.disk(3, 95);
    let full =
        async || cluster.node(1).nodes().await.ok()?[2].condition.as_ref().filter(|one| one.disk == "full").map(drop);
    eventually("a disk that is full", full).await;
    let voted: Vec<_> = {
        let mut voted = Vec::new();
        for shard in 0..6 {
            voted.extend((learner(shard).await != 3).then_some(shard));
        }
        voted
    };
    let error = transfer_when_caught_up(cluster.node(1), Some(voted[0]), 3).await.unwrap_err();
    assert!(error.code == Code::InvalidRequest && error.message.contains("node 3 is unhealthy"), "{error}");
    eventually("a node that leads nothing", async || (leads(cluster.node(3)) == 0).then_some(())).await;
    cluster.stop(3).await;
    let error = retry("a refusal", || cluster.node(1).transfer(Some(voted[0]), 3, HOUR)).await.unwrap_err();
    assert_eq!(error.code, Code::InvalidRequest, "{error}");
    assert!(error.message.contains("is unreachable") || error.message.contains("log entries behind"), "{error}");
    cluster.end().await;
}
