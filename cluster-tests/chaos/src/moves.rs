//! Keeps replicas moving during a phase, by switching between three and five replicas per shard.
//!
//! A switch does not wait for the previous one, so moves are also reversed halfway. In addition, the nodes replace a
//! silent node after [`REPLACE_AFTER`], and so most faults cause moves of their own.

use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::error::Result;

pub const REPLACE_AFTER: &str = "3s";
/// A move takes about this long. The faults start at a random point within it.
const MOVE_MS: u64 = 2_000;
const SWITCH_TIMEOUT: Duration = Duration::from_secs(3);

/// Makes the first switch, and continues until the returned task is dropped.
pub async fn start(cluster: &Arc<Cluster>, mut random: SmallRng) -> Result<JoinSet<()>> {
    let deadline = cluster.deadline();
    while !switch(cluster, 0).await {
        // A cluster that began on the previous release first needs the current format.
        cluster.post(&cluster.nodes[0], "/v1/cluster/raise", json!({})).await;
        deadline.retry("cluster", "the number of replicas is changed").await?;
    }
    sleep(Duration::from_millis(random.random_range(0..MOVE_MS))).await;
    let (cluster, mut task) = (Arc::clone(cluster), JoinSet::new());
    task.spawn(async move {
        loop {
            sleep(Duration::from_millis(random.random_range(MOVE_MS / 2..3 * MOVE_MS))).await;
            // A node that is down or cut off must not stop the moves for the rest of the fault, so try the next one.
            let (first, count) = (random.random_range(0..cluster.nodes.len()), cluster.nodes.len());
            for node in (first..count).chain(0..first) {
                if timeout(SWITCH_TIMEOUT, switch(&cluster, node)).await == Ok(true) {
                    break;
                }
            }
        }
    });
    Ok(task)
}

async fn switch(cluster: &Cluster, node: usize) -> bool {
    let node = &cluster.nodes[node];
    let placement = cluster.placement(node).await;
    if placement.is_null() {
        return false;
    }
    let replicas = if placement["replicas"] == 3 { 5 } else { 3 };
    let request = json!({"replicas": replicas, "allow_fewer": true});
    matches!(cluster.put(node, "/v1/cluster/replicas", request).await, Some((200, _)))
}

/// The number of replicas that the nodes have deleted so far, according to their logs.
pub fn deleted_replicas(cluster: &Cluster) -> u64 {
    cluster.nodes.iter().map(|node| node.log().matches("deleted a replica that has moved").count() as u64).sum()
}
