//! While this node leads a shard, makes the shard's executions update their claims (the records of the permits that
//! they hold or wait for). This covers the cases that an execution's own commits would miss:
//!
//! - work that was queued or running before its limit was created;
//! - claims that did not fit in the commit that made them stale;
//! - ended dispatches whose grace period is over;
//! - tasks that hold permits, and whose last worker has left.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{Claim, LimitRevision, Status};
use workflow::event::UncertainReason;
use workflow::internal::working::RunState;

use crate::error::Result;
use crate::execution::{Input, Request};
use crate::failure::{of_commit, of_storage};
use crate::limit::Target;
use crate::shard::Shard;
use crate::storage::rows::RunRows;
use crate::storage::{UnitRef, claims, part_if, read, search_index, table};

/// Rows read, and thus executions woken, at a time.
const CHUNK_SIZE: usize = 128;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which tasks keep their permits without a worker. It covers a reconnection, and commits that are under way.
const UNSERVED_GRACE: Duration = Duration::from_secs(1);

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(shard: Arc<Shard>) {
    let reviewer = Reviewer { shard };
    let work = || async {
        tokio::join!(reviewer.follow_limits(), reviewer.follow_claims(), reviewer.follow_workers());
    };
    reviewer.shard.while_leader(work).await;
}

struct Reviewer {
    shard: Arc<Shard>,
}

impl Reviewer {
    async fn follow_limits(&self) {
        loop {
            match self.match_new_limits().await {
                Ok(revision) => self.shard.context.definitions.limits_changed(revision).await,
                Err(error) => {
                    tracing::debug!(shard = self.shard.context.shard, %error, "failed to apply new limits; retrying");
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
            }
        }
    }

    async fn follow_claims(&self) {
        loop {
            match (self.review_marked().await, self.release_stopping().await) {
                (Ok(false), Ok(false)) => self.shard.context.limits.needs_review.notified().await,
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn follow_workers(&self) {
        let mut unserved = self.shard.context.dispatcher.watch_unserved();
        loop {
            tokio::time::sleep(UNSERVED_GRACE).await;
            unserved.mark_unchanged();
            // The wait cannot fail, because the dispatcher owns the sender.
            if self.review_unserved().await.is_ok() && unserved.changed().await.is_err() {
                return;
            }
        }
    }

    /// Reviews the queued tasks that hold a permit and have no worker.
    async fn review_unserved(&self) -> Result<()> {
        let context = &self.shard.context;
        let catalog = context.definitions.limits()?;
        let holder = |key: &[u8], _: &[u8]| {
            let (.., unit) = table::ready_parts(key)?;
            let claim = context.group.read(|reader| claims::read(reader, &unit)).ok()??;
            (!claim.permits.is_empty()).then_some(unit)
        };
        if catalog.limits.is_empty() {
            return Ok(());
        }
        for queue in read::queues(&context.group)? {
            if catalog.matching(Target::Task(&queue.task)).next().is_some() && !context.dispatcher.has_worker(&queue) {
                self.review(table::ready_in(&queue), holder).await?;
            }
        }
        Ok(())
    }

    /// Reviews the work to which new limits may apply, running work first. Returns the revision of the limits.
    async fn match_new_limits(&self) -> Result<u64> {
        let context = &self.shard.context;
        let catalog = context.definitions.limits()?;
        let done = context.group.read(claims::adopted_revision)?;
        let new: Vec<_> = catalog.limits.iter().filter(|limit| limit.record.id > done).collect();
        if new.is_empty() {
            return Ok(catalog.revision);
        }
        context.limits.reviewed_revision.fetch_max(catalog.revision, Ordering::AcqRel);
        if new.iter().any(|limit| limit.record.task.is_some()) {
            self.review(table::all_in_flight(), |_, row| {
                read::dispatched_unit(&table::decode("dispatches", row).ok()?)
            })
            .await?;
        }
        for limit in new.iter().filter(|limit| limit.record.workflow.is_some()) {
            for status in [Status::Running, Status::Paused] {
                let prefix = search_index::status_prefix(status, limit.record.workflow.as_deref());
                let range = KeyRange::prefix(prefix.strip_suffix(b"*\0").unwrap_or(&prefix));
                self.review(range, |key, _| Some(claims::whole_execution(&search_index::execution_of(key)?.into())))
                    .await?;
            }
        }
        for queue in read::queues(&context.group)? {
            if new.iter().any(|limit| limit.applies_to(Target::Task(&queue.task))) {
                self.review(table::ready_in(&queue), |key, _| Some(table::ready_parts(key)?.2)).await?;
            }
        }
        let done = table::put(claims::adopted_key(), table::encode(&LimitRevision { revision: catalog.revision }));
        self.write(done).await?;
        Ok(catalog.revision)
    }

    /// Reviews all claims of the executions that are marked for review. Returns true if marked executions remain.
    async fn review_marked(&self) -> Result<bool> {
        let prefix = claims::review_key("");
        let (mut range, mut remains) = (KeyRange::prefix(&prefix), false);
        while let Some(rows) = self.next_chunk(&mut range)? {
            for (key, nonce) in rows {
                let id = Arc::from(String::from_utf8_lossy(&key[prefix.len()..]));
                let unmark = part_if(PartKind::Limit, key.to_vec(), Some(nonce), vec![table::delete(key.to_vec())]);
                let is_complete = self.review(claims::claims_of(&id), |key, _| claims::claim_unit(key)).await?
                    && self.review_open_tasks(&id).await?;
                remains |= !is_complete || self.commit(unmark).await.is_err();
            }
        }
        Ok(remains)
    }

    /// Reviews an execution and its tasks, including those that have no claim yet.
    async fn review_open_tasks(&self, id: &Arc<str>) -> Result<bool> {
        let context = &self.shard.context;
        let open_tasks = || {
            let run = context.group.read(|reader| reader.position(id.as_bytes())).ok()??.run;
            let state = RunState::asleep(&RunRows::outline(context.group.clone(), Arc::clone(id), run)).ok()??;
            let tasks = state.units.unresolved().filter(|(_, unit)| unit.is_task());
            Some(tasks.map(|(key, _)| UnitRef { execution_id: Arc::clone(id), run, unit: key.clone() }).collect())
        };
        let mut units: Vec<_> = context.budgets.reads.for_execution(open_tasks).await.unwrap_or_default();
        units.push(claims::whole_execution(id));
        for chunk in units.chunks(CHUNK_SIZE) {
            if !self.send(vec![(Arc::clone(id), Input::ReviewClaims(chunk.to_vec()))]).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Gives up on the workers that have not stopped in time. Returns true if any dispatch was stopping.
    async fn release_stopping(&self) -> Result<bool> {
        let (mut range, mut found) = (claims::all_stopping(), false);
        while let Some(rows) = self.next_chunk(&mut range)? {
            found = true;
            let now_ms = self.shard.context.group.now_ms();
            let requeue = |(key, row): (Bytes, Bytes)| {
                table::decode::<Claim>("claims", &row).ok().filter(|claim| claim.release_at_ms <= now_ms)?;
                let token = claims::stopping_token(&key)?;
                let id = Arc::from(&*token.execution_id);
                Some((id, Input::Request(Request::Requeue { token, reason: UncertainReason::Stopped })))
            };
            self.send(rows.into_iter().filter_map(requeue).collect()).await?;
        }
        Ok(found)
    }

    /// Reviews the task or execution that each row in `range` belongs to. Returns false if any review failed.
    async fn review(&self, mut range: KeyRange, claimant: impl Fn(&[u8], &[u8]) -> Option<UnitRef>) -> Result<bool> {
        let mut is_complete = true;
        while let Some(rows) = self.next_chunk(&mut range)? {
            let mut units = BTreeMap::<_, Vec<_>>::new();
            for unit in rows.iter().filter_map(|(key, row)| claimant(key, row)) {
                units.entry(Arc::clone(&unit.execution_id)).or_default().push(unit);
            }
            let inputs = units.into_iter().map(|(id, units)| (id, Input::ReviewClaims(units))).collect();
            is_complete &= self.send(inputs).await?;
        }
        Ok(is_complete)
    }

    /// Sends each review input to its execution. Returns false if any execution could not handle its input. Such an
    /// execution is marked for a later review, so that it does not delay the others.
    async fn send(&self, inputs: Vec<(Arc<str>, Input)>) -> Result<bool> {
        let context = &self.shard.context;
        let send = |(id, input): (Arc<str>, Input)| async move {
            let _share = context.budgets.background.acquire(1).await;
            if context.set_aside.reason(&id).is_none() && self.shard.call(&id, input, None).await.is_ok() {
                return Ok(true);
            }
            if context.group.read(|reader| reader.get(&claims::review_key(&id))).map_err(of_storage)?.is_none() {
                self.write(claims::put_review(&id, context.random.eight_bytes())).await?;
                context.limits.needs_review.notify_one();
            }
            Ok(false)
        };
        tokio::task::yield_now().await;
        let results = join_all(inputs.into_iter().map(send)).await;
        Ok(!results.into_iter().collect::<Result<Vec<_>>>()?.contains(&false))
    }

    /// Reads the first rows of a range, and removes them from it.
    fn next_chunk(&self, range: &mut KeyRange) -> Result<Option<Vec<(Bytes, Bytes)>>> {
        let rows = self.shard.context.group.read(|reader| reader.range(range, CHUNK_SIZE)).map_err(of_storage)?;
        let Some((last, _)) = rows.last() else { return Ok(None) };
        range.from = [&last[..], &[0]].concat();
        Ok(Some(rows))
    }

    async fn write(&self, write: Write) -> Result<()> {
        self.commit(Part { kind: PartKind::Limit.into(), writes: vec![write], ..Part::default() }).await
    }

    async fn commit(&self, part: Part) -> Result<()> {
        self.shard.context.until_writable().await;
        of_commit("", self.shard.context.group.propose(vec![part]).await).map_or(Ok(()), Err)
    }
}
