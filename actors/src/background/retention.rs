//! Deletes expired data on the shard leader. Also backfills the indexes for executions that were stored by releases
//! without those indexes.
//!
//! It works in small chunks within the budget for background work, so that requests are not delayed. While it falls
//! further behind, it takes more, because the disk would otherwise fill. An idle shard sleeps until a row is due.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::PartOutcome;
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{ExpiryRow, ListRow, RunRecord, SignalRecord};
use orbit_wire::store::precondition::Check;
use orbit_wire::store::{Precondition, RowEquals};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::error::Code;
use crate::error::Result;
use crate::execution::{Input, Response};
use crate::failure::{of_proposal, of_storage};
use crate::routing::Router;
use crate::shard::Shard;
use crate::storage::expiry::{self, Subject};
use crate::storage::ledger;
use crate::storage::ledger::RunDefinitions;
use crate::storage::read::{self, attribute_rows};
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::search_index::{self, ListPosition};
use crate::storage::{clock, table};

/// Number of expiry index rows (hints) that are processed at a time.
const CHUNK_SIZE: usize = 64;
/// Maximum factor by which a chunk grows while retention falls further behind.
const BOOST_MAX: usize = 16;
/// Pause between chunks of a backfill, and after a chunk of which nothing could be removed.
const PAUSE: Duration = Duration::from_millis(100);
/// Minimum pause once nothing is due, so that a busy shard does not scan after each commit.
const IDLE: Duration = Duration::from_secs(1);
/// Maximum sleep. It bounds the delay after a clock jump, and for a batch that ends without having run.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// Interval between scans from the start of the expiry index.
const RESCAN_INTERVAL: Duration = Duration::from_secs(600);
/// Margin for expiry rows that are committed after their due time. A row that is later than this is found only by the
/// next full scan.
const COMMIT_LAG_MS: u64 = 5_000;
/// Maximum time until a run that is kept for its open items or for a redrive is examined again.
const RECHECK_MS: u64 = 3_600_000;
/// The same for a retained execution.
const RETAINED_RECHECK_MS: u64 = 86_400_000;
/// Executions indexed at a time.
const BACKFILL_CHUNK_SIZE: usize = 100;

/// Deletes expired data whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(router: Arc<Router>, shard: Arc<Shard>) {
    // A keyed signal must not expire while the subscription of its wait is in the outbox of a restored cluster.
    shard.context.pause.until_running().await;
    shard.while_leader(|| retention_loop(&router, &shard)).await;
}

async fn retention_loop(router: &Arc<Router>, shard: &Arc<Shard>) {
    while let Err(error) = backfill_indexes(shard).await {
        tracing::warn!(shard = shard.context.shard, %error, "failed to build the list indexes; retrying");
        tokio::time::sleep(IDLE).await;
    }
    // Start each scan near the end of the previous one, because the tombstones before that point would slow it down.
    // Failed removals are therefore retried only by the next full scan.
    let (mut from, mut rescan_at) = (expiry::due(0).from, Instant::now() + RESCAN_INTERVAL);
    let (mut boost, mut lag_ms) = (1, u64::MAX);
    loop {
        let now_ms = clock::retention_time_ms(shard.context.definitions.meta(), &shard.context.group);
        let pause = match expire_chunk(router, shard, &from, now_ms, boost).await {
            Ok(Some(last)) => {
                from = [&last[..], &[0]].concat();
                let earlier_lag_ms = std::mem::replace(&mut lag_ms, now_ms.saturating_sub(due_ms(&last).unwrap_or(0)));
                boost = if lag_ms > earlier_lag_ms { boost * 2 } else { boost - 1 }.clamp(1, BOOST_MAX);
                continue;
            }
            Ok(None) if Instant::now() >= rescan_at => {
                (from, rescan_at) = (expiry::due(0).from, Instant::now() + RESCAN_INTERVAL);
                IDLE
            }
            Ok(None) => {
                from = expiry::due(now_ms.saturating_sub(COMMIT_LAG_MS)).to;
                // After a read error, scan again soon. That scan reports the error if it affects a due row.
                let due_ms = next_due_ms(shard, &from).unwrap_or(now_ms);
                sleep_until_due(Duration::from_millis(due_ms.saturating_sub(now_ms)), &shard.context.expiries).await;
                continue;
            }
            Err(error) => {
                tracing::warn!(shard = shard.context.shard, %error, "failed to apply retention; retrying");
                IDLE
            }
        };
        tokio::time::sleep(pause).await;
    }
}

/// The due time of the first expiry row at or after `from`, or `u64::MAX` if there is none.
fn next_due_ms(shard: &Shard, from: &[u8]) -> Result<u64> {
    let range = KeyRange { from: from.to_vec(), ..expiry::due(u64::MAX) };
    let rows = shard.context.group.read(|reader| reader.range(&range, 1)).map_err(of_storage)?;
    rows.first().map_or(Ok(u64::MAX), |(key, _)| due_ms(key))
}

fn due_ms(key: &[u8]) -> Result<u64> {
    let due = key.get(expiry::due(0).from.len()..).and_then(<[u8]>::first_chunk);
    due.copied().map(u64::from_be_bytes).ok_or_else(|| of_storage("an expiry key is corrupt"))
}

/// Sleeps until the next row is due, or a commit may have added an earlier one.
async fn sleep_until_due(due_in: Duration, commits: &Notify) {
    let due = Instant::now() + due_in.min(SLEEP_MAX);
    tokio::time::sleep(IDLE).await;
    // `Notify` remembers a notification sent before this wait.
    let _ = tokio::time::timeout_at(due, commits.notified()).await;
}

/// Removes one chunk of expired data, starting at `from`. Returns the last key read if there may be more.
async fn expire_chunk(
    router: &Arc<Router>,
    shard: &Arc<Shard>,
    from: &[u8],
    now_ms: u64,
    boost: usize,
) -> Result<Option<Bytes>> {
    let group = &shard.context.group;
    let range = KeyRange { from: from.to_vec(), ..expiry::due(now_ms) };
    if range.from >= range.to {
        return Ok(None);
    }
    let hints = group.read(|reader| reader.range(&range, CHUNK_SIZE * boost)).map_err(of_storage)?;
    let last = hints.last().map(|(key, _)| key.clone()).filter(|_| hints.len() == CHUNK_SIZE * boost);
    let done = join_all(hints.chunks(boost).map(|hints| expire_together(router, shard, hints))).await;
    let mut writes = Vec::new();
    for ((key, _), removed) in hints.iter().zip(done.into_iter().flatten()) {
        match removed {
            Ok(more) => {
                writes.push(table::delete(key.to_vec()));
                writes.extend(more);
            }
            Err(error) => tracing::debug!(shard = shard.context.shard, %error, "removal of expired data postponed"),
        }
    }
    if !writes.is_empty() {
        let part = Part { kind: PartKind::Retention.into(), writes, ..Part::default() };
        group.propose(vec![part]).await.map_err(|error| of_proposal("", &error))?;
    } else if last.is_some() {
        tokio::time::sleep(PAUSE).await;
    }
    Ok(last)
}

/// Processes hints concurrently, as one operation of the background budget.
async fn expire_together(
    router: &Arc<Router>,
    shard: &Arc<Shard>,
    hints: &[(Bytes, Bytes)],
) -> Vec<Result<Vec<Write>>> {
    let _share = shard.context.budgets.background.acquire(1).await;
    join_all(hints.iter().map(|(key, value)| expire(router, shard, key, value))).await
}

/// Removes the data that an expiry hint refers to, unless the hint is stale. Returns the writes to commit together with
/// the hint's deletion.
async fn expire(router: &Arc<Router>, shard: &Arc<Shard>, key: &Bytes, value: &Bytes) -> Result<Vec<Write>> {
    let subject = expiry::subject(key).ok_or_else(|| of_storage("an expiry key is corrupt"))?;
    let ExpiryRow { of_ms } = table::decode("expiry index", value).map_err(of_storage)?;
    match subject {
        Subject::Run { ref id, .. } if let Some(again_ms) = next_check_of_retained(shard, id) => {
            Ok(vec![expiry::hint(again_ms, &subject, of_ms)])
        }
        Subject::Run { ref id, run }
            if waits_for_items(shard, id, run).await? || router.awaiting_ancestor(id).await?.is_some() =>
        {
            let again_ms = shard.context.group.now_ms().saturating_add(shard.context.retention_ms.min(RECHECK_MS));
            Ok(vec![expiry::hint(again_ms, &subject, of_ms)])
        }
        Subject::Run { id, run } => {
            if shard.call(&id, Input::Expire { run, ended_at_ms: of_ms }, None).await? == Response::Removed(true) {
                shard.context.count_removed();
            }
            Ok(Vec::new())
        }
        Subject::Signal { id, name, dedup_id } => {
            let row = table::signal(&id, &name, &dedup_id);
            let stored = shard.context.group.read(|reader| reader.get(&row)).map_err(of_storage)?;
            let Some(stored) = stored else { return Ok(Vec::new()) };
            let record: SignalRecord = table::decode("signals", &stored).map_err(of_storage)?;
            // Delete the record only if its receipt time matches the hint. The execution id may have been reused by a
            // new execution that received the same signal.
            let is_same_signal = record.received_at_ms == of_ms;
            Ok(if is_same_signal { vec![table::delete(row)] } else { Vec::new() })
        }
        Subject::Batch { id } => Ok(vec![table::delete(table::batch(&id))]),
        Subject::KeyedSignal { ref topic, ref id } => {
            let next = shard.change_topic(topic.clone(), |topic| topic.expire(id, shard.context.retention_ms)).await?;
            Ok(next.map(|due_ms| expiry::hint(due_ms, &subject, of_ms)).into_iter().collect())
        }
        Subject::Subscriptions { prefix } => shard.withdraw_subscriptions(&prefix).await.map(|()| Vec::new()),
        Subject::Row { key } => Ok(vec![table::delete(key)]),
    }
}

/// If an operator has retained the execution, the time at which to look again. It may be released before its time.
fn next_check_of_retained(shard: &Shard, id: &str) -> Option<u64> {
    let group = &shard.context.group;
    // After an error, the execution's actor reports it, and tests the time itself.
    let until_ms = group.read(|reader| RunSnapshot::open(reader, id, None).ok()?.record().retained_until_ms);
    let now_ms = group.now_ms();
    let latest_ms = now_ms.saturating_add(shard.context.retention_ms.min(RETAINED_RECHECK_MS));
    until_ms.filter(|until_ms| now_ms < *until_ms).map(|until_ms| until_ms.min(latest_ms))
}

/// True if the node or the document asks retention to wait, and removing this run would remove an open item.
async fn waits_for_items(shard: &Arc<Shard>, id: &str, run: u32) -> Result<bool> {
    let context = &shard.context;
    let has_marks = |reader: &Reader<'_>| -> Result<bool> {
        Ok(!ledger::is_complete(reader)? || !reader.range(&ledger::marks_of(id), 1).map_err(of_storage)?.is_empty())
    };
    if !context.group.read(has_marks)? {
        return Ok(false);
    }
    let (own, id) = (Arc::clone(context), id.to_owned());
    let has_items = move |reader: &Reader<'_>| {
        let newest = RunSnapshot::open(reader, &id, None)?;
        let definition = own.definitions.of_run(newest.record())?;
        if !own.retention.waits_for_open_items && !definition.extras.retains_open_items {
            return Ok(false);
        }
        let candidates = ledger::candidate_runs(reader, &id, newest.head(), newest.record())?.into_keys();
        let removed = candidates.filter(|number| *number == run || run == newest.latest_run);
        for snapshot in removed.filter_map(|number| RunSnapshot::open(reader, &id, Some(number)).ok()) {
            if ledger::read(reader, Some(&own.definitions), &snapshot, &mut |_| {})?.open_items().next().is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    };
    let group = context.group.clone();
    let found: Option<Result<bool>> = context.budgets.reads.for_scan(move || group.read(has_items)).await;
    match found.ok_or_else(|| of_storage("a scan failed"))? {
        Err(error) if error.code == Code::NotFound => Ok(false),
        found => found,
    }
}

// ---- index backfill

/// Builds the search index of the shard, unless it is complete.
async fn backfill_indexes(shard: &Arc<Shard>) -> Result<()> {
    let group = &shard.context.group;
    if group.read(|reader| reader.get(&search_index::complete_marker())).map_err(of_storage)?.is_some() {
        return Ok(());
    }
    let mut range = table::whole_list();
    loop {
        let rows = group.read(|reader| reader.range(&range, BACKFILL_CHUNK_SIZE)).map_err(of_storage)?;
        let Some((last, _)) = rows.last() else { break };
        let next = [&last[..], &[0]].concat();
        let retention_ms = shard.context.retention_ms;
        let parts = group.read(|reader| {
            rows.iter().map(|(key, value)| backfill_part(reader, key, value, retention_ms)).collect::<Result<Vec<_>>>()
        })?;
        let applied = group.propose(parts).await.map_err(|error| of_proposal("", &error))?;
        // Advance only if every part was applied. If a row changed concurrently, the chunk is read again.
        if applied.outcomes.iter().all(|outcome| *outcome == PartOutcome::Applied) {
            range.from = next;
        }
        tokio::time::sleep(PAUSE).await;
    }
    let part = Part {
        kind: PartKind::Retention.into(),
        writes: vec![table::put(search_index::complete_marker(), vec![1])],
        ..Part::default()
    };
    group.propose(vec![part]).await.map(drop).map_err(|error| of_proposal("", &error))
}

/// Builds a log entry part that adds the missing index rows of an execution that an older release stored. The part
/// applies only if the execution's list row is unchanged.
fn backfill_part(reader: &Reader<'_>, key: &Bytes, value: &Bytes, retention_ms: u64) -> Result<Part> {
    let damaged = || of_storage("a list index key is corrupt");
    let (created_at_ms, id) = table::list_parts(key).ok_or_else(damaged)?;
    let place = ListPosition::new(created_at_ms, id);
    let listed: ListRow = table::decode("list", value).map_err(of_storage)?;
    let record = reader.get(&table::run(id, listed.run)).map_err(of_storage)?;
    let record: RunRecord = match record {
        Some(record) => table::decode("runs", &record).map_err(of_storage)?,
        None => RunRecord::default(),
    };
    let rows = search_index::rows(&listed, &place).into_iter().chain(attribute_rows(&record, &place)?);
    let mut writes: Vec<Write> = rows.map(|key| table::put(key, vec![1])).collect();
    for (run, ended_at_ms) in read::ended_runs(reader, id)? {
        let subject = Subject::Run { id: id.to_owned(), run };
        writes.push(expiry::hint(ended_at_ms.saturating_add(retention_ms), &subject, ended_at_ms));
    }
    let check = Check::RowEquals(RowEquals { key: key.clone(), value: value.clone() });
    let preconditions = vec![Precondition { check: Some(check) }];
    Ok(Part { kind: PartKind::Retention.into(), preconditions, writes, ..Part::default() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn retention_sleeps_until_a_row_is_due_or_the_shard_commits() {
        let commits = Notify::new();
        let slept = async |due_in| {
            let began = Instant::now();
            sleep_until_due(due_in, &commits).await;
            began.elapsed()
        };
        assert_eq!(slept(Duration::ZERO).await, IDLE);
        assert_eq!(slept(IDLE * 20).await, IDLE * 20);
        commits.notify_one();
        assert_eq!(slept(Duration::MAX).await, IDLE);
        assert_eq!(slept(Duration::MAX).await, SLEEP_MAX);
    }
}
