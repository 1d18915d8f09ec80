//! Runs batch operations on the leader of the batch's shard.
//!
//! ```text
//!   find a chunk ──▶ store its ids ──▶ apply the action ──▶ store the results and the next ids ──▶ …
//! ```
//!
//! After a restart the stored chunk is applied again. Actions are safe to repeat, so each execution is counted once.
//! Each command carries the batch's filter, and an execution that no longer matches it is skipped.
//! The cursor is a position in creation order, so an action that takes executions out of the filter skips no others.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use orbit_wire::engine::{BatchError, BatchRecord};
use tokio::time::Instant;
use workflow::internal::CollectTree;

use super::batch_action::{ChunkResult, INITIAL_BACKOFF, apply_chunk};
use crate::api::query::{ExecutionQuery, IdPage};
use crate::error::{Code, Result};
use crate::failure::of_storage;
use crate::format;
use crate::id::{ShardId, shard_of};
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::{batch, table};

/// Maximum concurrent batches per shard.
const CONCURRENT_BATCHES: usize = 8;
/// Maximum errors, and maximum warnings, stored per batch. Further ones are only counted.
const ERRORS_MAX: usize = 100;
/// Maximum matches that a batch keeps in memory between two searches.
const CANDIDATES_MAX: usize = 1_000;
/// A chunk is applied at once, so it holds at most this fraction of the executions that the rate allows per second.
const CHUNKS_PER_SECOND: usize = 4;

/// Runs the shard's batches whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>, rate: u32) {
    shard.while_leader(|| run_batches(&router, &shard, rate)).await;
}

async fn run_batches(router: &Arc<Router>, shard: &Shard, rate: u32) {
    let (mut under_way, mut ids) = (FuturesUnordered::new(), Vec::<String>::new());
    loop {
        match open_batches(shard) {
            Ok(open) => {
                for id in open {
                    if under_way.len() < CONCURRENT_BATCHES && !ids.contains(&id) {
                        ids.push(id.clone());
                        under_way.push(async move {
                            let outcome = run_batch(router, shard, rate, &id).await;
                            (id, outcome)
                        });
                    }
                }
            }
            Err(error) => tracing::error!(shard = shard.context.shard, %error, "batches cannot be read"),
        }
        tokio::select! {
            () = shard.context.batches.notified() => {}
            Some((id, outcome)) = under_way.next() => {
                ids.retain(|other| *other != id);
                shard.context.expiries.notify_one();
                if let Err(error) = outcome {
                    tracing::warn!(batch = %id, %error, "failed to advance a batch; retrying");
                    tokio::time::sleep(INITIAL_BACKOFF).await;
                }
            }
        }
    }
}

/// Batches that are not done, oldest first.
fn open_batches(shard: &Shard) -> Result<Vec<String>> {
    let rows = shard.context.group.read(|reader| reader.range(&table::batches(), usize::MAX)).map_err(of_storage)?;
    let mut open = Vec::new();
    for (key, value) in rows {
        let record: BatchRecord = table::decode("batches", &value).map_err(of_storage)?;
        let id = table::batch_id(&key).ok_or_else(|| of_storage("a batch key is corrupt"))?;
        if record.finished_at_ms.is_none() {
            open.push((record.created_at_ms, id.to_owned()));
        }
    }
    open.sort();
    Ok(open.into_iter().map(|(_, id)| id).collect())
}

/// Runs a batch until it is done or stopped.
async fn run_batch(router: &Arc<Router>, shard: &Shard, rate: u32, id: &str) -> Result<()> {
    // Treat the stored ids as a retry: a previous leader may have applied the action to some of them.
    let mut again = true;
    let mut candidates = IdPage::default();
    let chunk_size = (rate as usize / CHUNKS_PER_SECOND).clamp(1, batch::CHUNK_SIZE);
    loop {
        let (stored, mut record) = batch::read(&shard.context.group, id)?;
        if record.finished_at_ms.is_some() {
            return Ok(());
        }
        if !record.action.as_ref().is_some_and(batch::runs_while_read_only) && shard.context.is_read_only() {
            shard.context.until_writable().await;
            continue;
        }
        let begun = Instant::now();
        // A page of given ids can exceed a chunk, and so can the chunk of a leader with a higher rate.
        let rest = record.under_way.split_off(chunk_size.min(record.under_way.len()));
        let own_epochs = router.local_replica(shard.context.shard)?.epochs();
        let ChunkResult { done, skipped, needed_consent, errors, warnings } =
            apply_chunk(router, id, &record, again, own_epochs.local_epoch()?).await?;
        let mut observed = answering_shards(router, &record, &errors);
        record.done += done;
        if record.skips_repeats || record.filter_of_ids.is_some() || counts_skips(router) {
            record.skipped += skipped;
            record.needed_consent += needed_consent;
        }
        record.failed += errors.len() as u64;
        record.errors.extend(errors);
        record.errors.truncate(ERRORS_MAX);
        record.warned += warnings.len() as u64;
        record.warnings.extend(warnings);
        record.warnings.truncate(ERRORS_MAX);
        // Pause between chunks, so that the batch stays within its rate limit and leaves room for other traffic.
        let pause = Duration::from_secs(1) * record.under_way.len() as u32 / rate.max(1);
        let worked = !record.under_way.is_empty();
        again &= !rest.is_empty();
        record.under_way.clear();
        if !rest.is_empty() {
            record.under_way = rest;
        } else if record.found_all {
            record.finished_at_ms = Some(shard.context.group.now_ms());
        } else if let Some(filter) = record.filter.clone() {
            let query = batch::query_for(record.action.as_ref(), batch::query(filter)?);
            observed.extend(next_chunk(router, query, chunk_size, &mut candidates, &mut record).await?);
        } else {
            // The page is missing if the batch was stopped meanwhile. The write below then fails.
            let ids = shard.context.group.read(|reader| batch::ids(reader, id, record.id_pages_read))?;
            record.under_way = ids.unwrap_or_default();
            record.id_pages_read += 1;
            record.found_all = record.id_pages_read >= record.id_pages;
        }
        // Raise this shard's backup epoch to that of every shard that the chunk read or changed. A backup that lacks
        // the chunk's effects then also lacks its recorded progress. Otherwise a restored batch would skip executions.
        if shard.context.formats.allows(format::BACKUPS).is_ok() {
            let epochs = observed.into_iter().map(|shard| async move { router.shard_at(shard).epochs().epoch().await });
            own_epochs.raise(futures::future::try_join_all(epochs).await?.into_iter().max().unwrap_or(0)).await?;
        }
        // The write fails if the batch was stopped meanwhile, or if another leader has continued it.
        if !router.shard(id).write_batch(id, stored, &record).await? {
            return save_final_counts(router, shard, id, record).await;
        }
        if worked {
            tokio::time::sleep_until(begun + pause).await;
        }
    }
}

/// True if the cluster can store `skipped` and `needed_consent`.
fn counts_skips(router: &Router) -> bool {
    router.formats.current() >= format::BATCH_CONDITIONS
}

/// The shards that applied or refused the chunk's action.
fn answering_shards(router: &Router, record: &BatchRecord, errors: &[BatchError]) -> BTreeSet<u16> {
    let is_unavailable =
        |error: &&BatchError| [Code::NoLeader, Code::OutcomeUnknown].iter().any(|code| code.as_str() == error.code);
    let unanswered: BTreeSet<_> = errors.iter().filter(is_unavailable).map(|error| &error.execution_id).collect_tree();
    record
        .under_way
        .iter()
        .filter(|id| !unanswered.contains(id))
        .map(|id| shard_of(id, router.shard_count()))
        .collect_tree()
}

/// Stores the counts of a batch that was stopped during a chunk.
async fn save_final_counts(router: &Arc<Router>, shard: &Shard, id: &str, counted: BatchRecord) -> Result<()> {
    let (stored, record) = batch::read(&shard.context.group, id)?;
    let Some(record) = with_final_counts(record, counted) else { return Ok(()) };
    router.shard(id).write_batch(id, stored, &record).await.map(drop)
}

/// Returns `None` if the record has changed because another leader has continued the batch.
fn with_final_counts(record: BatchRecord, counted: BatchRecord) -> Option<BatchRecord> {
    let BatchRecord { done, failed, skipped, needed_consent, errors, warned, warnings, .. } = counted;
    let is_newer = record.stopped && done + failed + skipped >= record.done + record.failed + record.skipped;
    is_newer.then(|| BatchRecord {
        done,
        failed,
        skipped,
        needed_consent,
        errors,
        warned,
        warnings,
        under_way: Vec::new(),
        ..record
    })
}

/// Finds the next executions and advances the cursor. Returns the shards that it has read.
///
/// A search of all shards can find more executions than fit in one chunk. The extra ones stay in `candidates`, and are
/// checked against the filter again before a later chunk uses them.
async fn next_chunk(
    router: &Arc<Router>,
    mut query: ExecutionQuery,
    chunk_size: usize,
    candidates: &mut IdPage,
    record: &mut BatchRecord,
) -> Result<BTreeSet<ShardId>> {
    let mut observed = BTreeSet::new();
    while record.under_way.is_empty() && !record.found_all {
        let matches = if candidates.ids.is_empty() {
            (query.filter.limit, query.filter.cursor) = (batch::CHUNK_SIZE, record.cursor.take());
            *candidates = router.search_ids(&query, CANDIDATES_MAX).await?;
            observed.extend(0..router.shard_count());
            vec![true; candidates.ids.len().min(chunk_size)]
        } else {
            let ids: Vec<_> = candidates.ids.iter().take(chunk_size).map(|(id, _)| id.clone()).collect();
            observed.extend(ids.iter().map(|id| shard_of(id, router.shard_count())));
            router.match_ids(query.clone(), &ids).await?
        };
        for ((id, cursor), is_match) in candidates.ids.drain(..matches.len()).zip(matches) {
            record.under_way.extend(is_match.then_some(id));
            record.skipped += u64::from(!is_match && counts_skips(router));
            record.cursor = Some(cursor);
        }
        if candidates.ids.is_empty() {
            record.cursor = candidates.next_cursor.take();
            record.found_all = record.cursor.is_none();
        }
    }
    Ok(observed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn former_leader_does_not_drop_the_ids_of_a_batch_that_continues() {
        let counted = BatchRecord { done: 3, ..BatchRecord::default() };
        let save = |stopped, done| {
            let stored = BatchRecord { stopped, done, under_way: vec!["next".to_owned()], ..BatchRecord::default() };
            with_final_counts(stored, counted.clone()).map(|saved| (saved.done, saved.under_way.len()))
        };
        assert_eq!([save(false, 3), save(true, 6), save(true, 0)], [None, None, Some((3, 0))]);
    }
}
