//! Records the time at which the cluster last ran. Runs on the leader of the metadata group.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::internal::{GroupHandle, PartKind};
use orbit_raft::{Leadership, Part};
use tokio::time::Instant;

use crate::error::Result;
use crate::failure::of_commit;
use crate::format;
use crate::routing::Router;
use crate::storage::{clock, table};

const CHECK_INTERVAL: Duration = Duration::from_secs(30);
/// An update waits this long after the node's start, so that a clock that is soon corrected does not enter the log.
const START_DELAY: Duration = Duration::from_secs(600);

pub(super) async fn run(router: Arc<Router>) {
    let (meta, started) = (router.definitions.meta(), Instant::now());
    let (mut leadership, mut logged) = (meta.leadership(), None);
    while leadership.wait_for(|now| matches!(now, Leadership::Leader { .. })).await.is_ok() {
        if let Ok(Some((from_ms, jump_ms))) = clock::recent_jump(meta, meta.now_ms())
            && logged.replace(from_ms) != Some(from_ms)
        {
            tracing::warn!(jump_ms, "time has jumped since the cluster last ran, so retention waits; check the clock");
        }
        if router.formats.current() >= format::CLOCK_RECORD
            && let Err(error) = update(meta, started).await
        {
            tracing::warn!(%error, "failed to record the cluster's time; retrying");
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

async fn update(meta: &GroupHandle, started: Instant) -> Result<()> {
    let (stored, now_ms) = (clock::stored(meta)?, meta.now_ms());
    let age_ms = stored.map(|stored| now_ms.saturating_sub(stored.seen_ms));
    if age_ms.is_some_and(|age_ms| age_ms < clock::UPDATE_AFTER_MS || started.elapsed() < START_DELAY) {
        return Ok(());
    }
    let writes = vec![table::put(clock::key(), table::encode(&clock::advance(stored, now_ms)))];
    let part = Part { kind: PartKind::Retention.into(), writes, ..Part::default() };
    of_commit("", meta.propose(vec![part]).await).map_or(Ok(()), Err)
}
