//! Transfers the leadership of random groups to random nodes, again and again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use orbit_harness::Node;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{Context, Family, Fault, Nemesis, Outage, Procedure};
use crate::cluster::{Cluster, SHARDS};
use crate::error::Result;

pub const LEADER_TRANSFER: Nemesis =
    Nemesis::new("leader-transfer", "keeps moving leaderships between nodes", Family::Leadership, |chooser| {
        Box::new(Transfers {
            nodes: chooser.nodes.clone(),
            random: SmallRng::from_rng(&mut chooser.random),
            moved: Arc::default(),
            procedure: Procedure::default(),
        })
    });

const INTERVAL: Duration = Duration::from_millis(300);
const HOLD_MS: u64 = 1_000;
/// Without this limit, one request to a paused node would stop the transfers for the rest of the phase.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

struct Transfers {
    nodes: Vec<Node>,
    random: SmallRng,
    /// The number of transfers that changed a leader.
    moved: Arc<AtomicU64>,
    procedure: Procedure,
}

/// Requests transfers in a loop. Rejections are expected: the target may be down, behind or not a voter.
async fn transfer_forever(cluster: &Cluster, ids: &[u64], mut random: SmallRng, moved: &AtomicU64) -> Result<()> {
    loop {
        // `None` selects the metadata group.
        let shard = Some(random.random_range(0..=SHARDS)).filter(|shard| *shard < SHARDS);
        let request = json!({"shard": shard, "to": ids[random.random_range(0..ids.len())], "hold_ms": HOLD_MS});
        let node = &cluster.nodes[random.random_range(0..cluster.nodes.len())];
        let response = timeout(REQUEST_TIMEOUT, cluster.post(node, "/v1/cluster/transfer", request)).await;
        if let Ok(Some((200, response))) = response {
            moved.fetch_add(u64::from(response["from"] != response["to"]), Ordering::Relaxed);
        }
        sleep(INTERVAL).await;
    }
}

#[async_trait(?Send)]
impl Fault for Transfers {
    fn targets(&self) -> Vec<Node> {
        self.nodes.clone()
    }

    fn outage(&self) -> Outage {
        Outage::None
    }

    async fn start(&mut self, context: &Context<'_>) -> Result<()> {
        let cluster = Arc::clone(&context.cluster);
        let ids = futures::future::try_join_all(self.nodes.iter().map(|node| cluster.id(node))).await?;
        let (random, moved) = (self.random.clone(), Arc::clone(&self.moved));
        self.procedure.start(async move { transfer_forever(&cluster, &ids, random, &moved).await });
        Ok(())
    }

    async fn probe(&mut self, _: &Context<'_>) -> Result<Option<String>> {
        Ok((self.moved.load(Ordering::Relaxed) > 0).then(|| "a transfer changed a leader".to_owned()))
    }

    /// Stops the transfers by dropping their background task.
    async fn heal(&mut self, _: &Context<'_>) -> Result<()> {
        self.procedure = Procedure::default();
        Ok(())
    }
}
