//! Adds the activity that a replica has counted to the shard's rows, so that no commit of an execution has to.
//!
//! It also runs on a former leader, which forwards its last counts. A crash loses those of one interval.

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::Part;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::ActivityRow;

use crate::error::{Code, Result};
use crate::failure::of_storage;
use crate::format;
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::activity::{self, Period};
use crate::storage::{row_is, table};

const INTERVAL: Duration = Duration::from_secs(5);
/// Maximum delay of a shutdown.
const LAST_FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum workflows per log entry.
const CHUNK_SIZE: usize = 64;

/// The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>) {
    loop {
        shard.context.activity.added.notified().await;
        tokio::time::sleep(INTERVAL).await;
        shard.context.until_writable().await;
        flush(&router, &shard).await;
    }
}

pub(crate) async fn flush_before_shutdown(router: &Router, shard: &Shard) {
    if !shard.context.is_read_only() {
        let _ = tokio::time::timeout(LAST_FLUSH_TIMEOUT, flush(router, shard)).await;
    }
}

pub(crate) async fn flush(router: &Router, shard: &Shard) {
    let (pending, group) = (&shard.context.activity, &shard.context.group);
    let _flushing = pending.flushing.lock().await;
    let counts = pending.take();
    if shard.context.formats.current() < format::ACTIVITY {
        return;
    }
    // Two minutes can share a row, so each has its own entry.
    let minutes: Vec<_> = counts.chunk_by(|one, other| one.1.start_ms == other.1.start_ms).collect();
    let chunks: Vec<_> = minutes.into_iter().flat_map(|minute| minute.chunks(CHUNK_SIZE)).collect();
    for chunk in chunks {
        let now_ms = group.now_ms();
        let parts: Result<_> =
            group.read(|reader| chunk.iter().map(|(name, row)| part(reader, name, row, now_ms)).collect());
        let applied = match async { router.peers.propose(group, "", parts?).await }.await {
            Ok(applied) => applied,
            Err(error) => {
                tracing::debug!(shard = shard.context.shard, %error, "failed to store the activity of workflows");
                // After an unknown outcome, a second try could count twice.
                vec![!matches!(error.code, Code::NoLeader | Code::Overloaded); chunk.len()]
            }
        };
        for ((workflow, row), _) in chunk.iter().zip(applied).filter(|(_, is_applied)| !is_applied) {
            pending.add(Arc::clone(workflow), row.start_ms, row);
        }
    }
}

/// Adds the counts of one minute to every period, if those rows are unchanged. It replaces a damaged row.
fn part(reader: &Reader<'_>, workflow: &str, minute: &ActivityRow, now_ms: u64) -> Result<Part> {
    let mut part = Part { kind: PartKind::Activity.into(), ..Part::default() };
    for period in Period::ALL {
        let key = period.key(workflow, minute.start_ms);
        let stored = reader.get(&key).map_err(of_storage)?;
        let old = stored.as_deref().and_then(|row| activity::decode(row).ok()).unwrap_or_default();
        let more = ActivityRow { start_ms: period.start_ms(minute.start_ms), ..minute.clone() };
        part.writes
            .extend(activity::updated(old, more, now_ms).map(|row| table::put(key.clone(), table::encode(&row))));
        part.preconditions.push(row_is(key, stored));
    }
    Ok(part)
}
