//! Deletes the expired records of the change feed, with one range deletion for many.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use orbit_raft::Part;
use orbit_raft::state_store::read::Reader;

use crate::context::Context;
use crate::error::Result;
use crate::failure::{of_proposal, of_storage};
use crate::settings::millis;
use crate::shard::Shard;
use crate::storage::{changes, clock};

/// Maximum changes per deletion.
const CHUNK_SIZE: usize = 20_000;
/// A change outlives its retention by at most this fraction of it.
const PASSES_PER_RETENTION: u32 = 24;
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(3_600);

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(shard: Arc<Shard>) {
    let context = &shard.context;
    let interval = (context.retention.changes / PASSES_PER_RETENTION).clamp(INTERVAL_MIN, INTERVAL_MAX);
    let passes = || async {
        loop {
            if let Err(error) = expire(context).await {
                tracing::debug!(shard = context.shard, %error, "failed to delete expired changes; retrying");
            }
            tokio::time::sleep(interval).await;
        }
    };
    shard.while_leader(passes).await;
}

async fn expire(context: &Arc<Context>) -> Result<()> {
    loop {
        let now_ms = clock::retention_time_ms(context.definitions.meta(), &context.group);
        let until_ms = now_ms.saturating_sub(millis(context.retention.changes));
        let group = context.group.clone();
        let find = move || group.read(|reader| next_deletion(reader, until_ms, group.now_ms()));
        let found = context.budgets.reads.for_scan(find).await.ok_or_else(|| of_storage("a scan failed"))?;
        let Some((part, count)) = found? else { return Ok(()) };
        context.group.propose(vec![part]).await.map_err(|error| of_proposal("", &error))?;
        if count < CHUNK_SIZE {
            return Ok(());
        }
    }
}

/// The deletion of the oldest changes before `until_ms`, and their number. A change with the time of a clock that was
/// ahead goes with the next expired one, so that it holds up nothing.
fn next_deletion(reader: &Reader<'_>, until_ms: u64, now_ms: u64) -> Result<Option<(Part, usize)>> {
    let mut last = None;
    let mut count = 0;
    changes::scan(reader, changes::expired(reader)?, |position, change| {
        if change.time_ms < until_ms {
            last = Some(position);
            count += 1;
        }
        let is_kept = (until_ms..=now_ms).contains(&change.time_ms);
        if is_kept || count == CHUNK_SIZE { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    last.map(|last| Ok((changes::expire(reader, last)?, count))).transpose()
}
