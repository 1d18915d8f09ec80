//! Holds this node's tasks and timers after a resume, until the messages of the pause have arrived on all shards.
//! Otherwise a keyed signal that was acknowledged during the pause would race the overdue timeout of its wait.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use tokio::time::Instant;

use crate::error::Result;
use crate::routing::Router;
use crate::storage::backup;

/// Each round waits for the messages that the one before has caused. A busy cluster always has more.
const ROUNDS_MAX: usize = 5;
/// The wait ends once no message has arrived for this long, so that one faulty receiver cannot stop the cluster.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn run(router: Arc<Router>) {
    if router.pause.is_running() {
        return;
    }
    router.pause.ended().await;
    for _ in 0..ROUNDS_MAX {
        match wait_for_round(&router).await {
            Round::Delivered => {}
            Round::Empty => break,
            Round::Stalled => {
                tracing::warn!("some messages of the restored cluster do not arrive; starting its timers anyway");
                break;
            }
        }
    }
    router.pause.end_delivery();
    while record_end(&router).await.is_err() {
        tokio::time::sleep(PROGRESS_TIMEOUT).await;
    }
}

enum Round {
    /// No message was waiting.
    Empty,
    Delivered,
    Stalled,
}

/// Waits for the messages and keyed signals that exist now.
async fn wait_for_round(router: &Arc<Router>) -> Round {
    let mut cutoffs = vec![None; router.shard_count().into()];
    let (mut round, mut counts, mut progress_at) = (Round::Empty, vec![u64::MAX; cutoffs.len()], Instant::now());
    while progress_at.elapsed() < PROGRESS_TIMEOUT {
        let mut reads = Vec::new();
        for shard in 0..router.shard_count() {
            let cutoff = cutoffs[usize::from(shard)];
            reads.push(async move { router.shard_at(shard).undelivered(cutoff).await });
        }
        let mut is_done = true;
        for (shard, read) in join_all(reads).await.into_iter().enumerate() {
            is_done &= matches!(read, Ok((0, _)));
            let Ok((count, cutoff)) = read else { continue };
            cutoffs[shard] = Some(cutoff);
            // The count also rises, when a subscription finds queued signals. Only so many existed at the cutoff.
            if std::mem::replace(&mut counts[shard], count) != count {
                progress_at = Instant::now();
            }
        }
        if is_done {
            return round;
        }
        round = Round::Delivered;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Round::Stalled
}

/// Spares later starts of any node the wait.
async fn record_end(router: &Router) -> Result<()> {
    let meta = router.definitions.meta();
    let mut row = meta.read(backup::restore)?;
    if std::mem::take(&mut row.value.is_delivering) {
        // The precondition fails only if another node has done the same.
        router.peers.propose(meta, "", vec![backup::update(backup::restore_key(), &row)]).await?;
    }
    Ok(())
}
