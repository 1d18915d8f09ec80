//! Reads of one shard. They are linearizable: the local replica first catches up to the leader's read index.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use opentelemetry::TraceId;
use orbit_raft::internal::block_in_place;
use orbit_raft::state_store::key;
use orbit_raft::{Environment, Group};
use orbit_wire::engine::{BatchRecord, ParentOf, StartRecord};
use tokio::time::Instant;
use workflow::command::Token;
use workflow::event::{Event, Recorded};
use workflow::state::Execution;
use workflow::value::Payload;

use super::ShardClient;
use super::wait::{WaitCondition, is_over};
use crate::api::{ErrorSummary, ExecutionState, HistoryPage, RunPage, UnitPage};
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::peer::{LeaderInfo, LeaderQuery};
use crate::storage::awaited::WaitingUnit;
use crate::storage::batch;
use crate::storage::completions::CompletionToken;
use crate::storage::payloads::event_outline;
use crate::storage::read::history::{EventFilter, filtered_history, whole_history};
use crate::storage::read::{self, Page};
use crate::storage::rows::RunRows;
use crate::storage::table::{self, MessageNumber};
use crate::telemetry::trace::ids::RunIds;

impl<E: Environment> ShardClient<E> {
    /// The local replica, once it has applied every acknowledged write.
    pub(super) async fn up_to_date(&self) -> Result<&Group<E>> {
        self.router.peers.read_index(self.group(), None).await?;
        Ok(self.group())
    }

    /// Reads from the local replica once it is up to date.
    pub(super) async fn read<T>(&self, read: impl FnOnce(&Group<E>) -> Result<T>) -> Result<T> {
        let group = self.up_to_date().await?;
        self.read_local(|| read(group)).await
    }

    /// Runs a client's read within the read budget, without waiting for the replica to catch up.
    pub(super) async fn read_local<T>(&self, read: impl FnOnce() -> T) -> T {
        self.router.budgets.reads.for_client(read).await
    }

    /// The state of a run, by default the newest.
    pub(crate) async fn state(&self, id: &str, run: Option<u32>) -> Result<ExecutionState> {
        let leader = self.router.peers.read_index(self.group(), Some(LeaderQuery::SetAsideReason(id))).await?;
        self.read_local(|| self.local_state(id, run, leader)).await
    }

    /// The state of an execution once it has ended or `deadline` has passed. Before that, `None`.
    pub(crate) async fn final_state(&self, id: &str, deadline: Instant) -> Result<Option<ExecutionState>> {
        let leader = self.router.peers.read_index(self.group(), Some(LeaderQuery::SetAsideReason(id))).await?;
        let state = || {
            let is_final = is_over(self.group(), id)? || Instant::now() >= deadline;
            is_final.then(|| self.local_state(id, None, leader)).transpose()
        };
        self.read_local(state).await
    }

    /// Waits for an execution to end, and returns its state if the wait has brought the local replica up to date.
    pub(crate) async fn wait_for_end(&self, id: &Arc<str>, until: Instant) -> Result<Option<ExecutionState>> {
        if !self.wait_for(id, WaitCondition::End, until).await? {
            return Ok(None);
        }
        let state =
            || is_over(self.group(), id)?.then(|| self.local_state(id, None, LeaderInfo::default())).transpose();
        self.read_local(state).await
    }

    fn local_state(&self, id: &str, run: Option<u32>, leader: LeaderInfo) -> Result<ExecutionState> {
        let mut stored = read::load_for_show(self.group(), id, run)?;
        stored.definition = self.router.definitions.by_hash(&stored.record.definition_hash)?;
        let mut state = read::show(id, &stored, || read::units_total(self.group(), id, stored.run))?;
        let local = || self.local.context.set_aside.reason(id).map(|reason| reason.error().message);
        let has_ended = if run.is_none() { read::has_ended(&stored.state) } else { stored.state.is_over() };
        if let Some(message) = leader.set_aside_reason.or_else(local).filter(|_| !has_ended) {
            state.summary.attention = state.summary.attention.max(1);
            state.internal_error = Some(ErrorSummary { code: Code::Internal.as_str().to_owned(), message });
        }
        Ok(state)
    }

    pub(crate) async fn units(&self, id: &str, run: Option<u32>, page: Page<'_>) -> Result<UnitPage> {
        let mut stored = self.read(|group| read::load(group, id, run, Some(page))).await?;
        stored.definition = self.router.definitions.by_hash(&stored.record.definition_hash)?;
        Ok(read::units(&stored))
    }

    pub(crate) async fn input(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.read(|group| read::payload_of(group, id, run, |state| state.head.input.clone())).await
    }

    pub(crate) async fn output(&self, id: &str, run: Option<u32>) -> Result<Payload> {
        self.read(|group| read::payload_of(group, id, run, |state| state.head.output.clone())).await
    }

    pub(crate) async fn history(&self, id: &str, run: Option<u32>, from: u64, limit: usize) -> Result<HistoryPage> {
        self.read(|group| read::history(group, id, read::run_number(group, id, run)?, from, limit)).await
    }

    pub(crate) async fn filtered_history(
        &self,
        id: &str,
        run: Option<u32>,
        from: u64,
        limit: usize,
        filter: EventFilter<'_>,
    ) -> Result<HistoryPage> {
        let page =
            |group: &Group<E>| filtered_history(group, id, read::run_number(group, id, run)?, from, limit, filter);
        self.read(|group| block_in_place(|| page(group))).await
    }

    /// Runs `analyze` on the history of the newest run, as a scan. Returns `None` if the history is too large. This
    /// does not wait for the replica to catch up, because the list that found the execution has done so.
    pub(crate) async fn analyze_history<T: Send + 'static>(
        &self,
        id: String,
        analyze: impl FnOnce(&str, &[Recorded]) -> T + Send + 'static,
    ) -> Result<Option<T>> {
        let group = self.group().clone();
        let scan = move || Ok(group.read(|reader| whole_history(reader, &id))?.map(|events| analyze(&id, &events)));
        let scanned = self.router.budgets.reads.for_scan::<E, _>(scan).await;
        scanned.ok_or_else(|| Error::new(Code::Internal, "the history could not be analyzed; see the node's log"))?
    }

    pub(crate) async fn runs(&self, id: &str, from: u32, limit: usize) -> Result<RunPage> {
        self.read(|group| read::runs(group, id, from, limit)).await
    }

    pub(crate) async fn workflow_of(&self, id: &str) -> Result<String> {
        let row = self.read(|group| group.read(|reader| reader.get(&table::start(id))).map_err(of_storage)).await?;
        let row = row.ok_or_else(|| read::not_found(id, None))?;
        Ok(table::decode::<StartRecord>("starts", &row).map_err(of_storage)?.workflow)
    }

    /// The worker that a token was issued to.
    pub(crate) async fn worker_of(&self, token: &Token) -> Result<Option<String>> {
        let key = key::event(token.execution_id.as_bytes(), token.run, token.seq);
        let lookup = || {
            let Some(row) = self.group().read(|reader| reader.get(&key)).map_err(of_storage)? else { return Ok(None) };
            Ok(match event_outline(token.seq, &row)?.event {
                Event::StepDispatched(event) if event.token == token.to_string() => Some(event.worker_id),
                _ => None,
            })
        };
        self.read_immutable(lookup).await
    }

    /// Reads data that never changes once written. The replica is brought up to date only if the data is not found at
    /// first.
    ///
    /// This takes no permit from the read budget. A worker stream stops polling this future while its worker is not
    /// reading, and would hold the permit all that time.
    async fn read_immutable<T>(&self, lookup: impl Fn() -> Result<Option<T>>) -> Result<Option<T>> {
        if let Some(found) = lookup()? {
            return Ok(Some(found));
        }
        self.up_to_date().await.and_then(|_| lookup())
    }

    /// Checks a completion token. Only one that the local replica does not know causes a quorum read, at a bounded
    /// rate.
    pub(crate) async fn verify_completion_token(&self, token: &CompletionToken) -> Result<()> {
        let record = || self.group().read(|reader| token.attempt.record(reader));
        if token.verify(self.read_local(record).await?).is_ok() {
            return Ok(());
        }
        let refresh = &self.router.token_refreshes[usize::from(self.local.context.shard)];
        refresh.run(async { self.up_to_date().await.map(drop) }).await?;
        token.verify(self.read_local(record).await?).map(drop)
    }

    pub(super) async fn backlogs(&self) -> Result<Vec<read::QueueBacklog>> {
        let group = self.up_to_date().await?.clone();
        E::spawn_blocking(move || read::backlogs(&group))
            .await
            .ok_or_else(|| of_storage("counting the queues failed"))?
    }

    // ---- traces

    /// The trace of a run, if it is exported. This does not wait for the replica to catch up.
    pub(crate) fn sampled_trace(&self, id: &str, run: u32) -> Option<TraceId> {
        let tracing = self.local.context.telemetry.tracing.as_ref()?;
        let (trace, _) = stored_trace(self.group(), id, run)?;
        tracing.samples(trace).then_some(trace)
    }

    /// The time until which the start of an execution is delayed, according to the local replica.
    pub(crate) fn delayed_until(&self, id: &str) -> Option<u64> {
        let state = Execution::asleep(&RunRows::outline(self.group().clone(), Arc::from(id), 1)).ok()??;
        workflow::internal::delayed_until(&state)
    }

    pub(super) async fn trace_of_parent(&self, parent: &ParentOf) -> Option<TraceId> {
        let lookup = || {
            let stored = stored_trace(self.group(), &parent.execution_id, parent.run);
            Ok(stored.filter(|(_, created_at_ms)| *created_at_ms == parent.created_at_ms))
        };
        self.read_immutable(lookup).await.ok()?.map(|(trace, _)| trace)
    }

    // ---- batches

    /// A batch record, both as stored bytes for [`Self::write_batch`] and in decoded form.
    pub(crate) async fn batch(&self, id: &str) -> Result<(Bytes, BatchRecord)> {
        self.read(|group| batch::read(group, id)).await
    }

    pub(crate) async fn open_batches(&self) -> Result<usize> {
        self.read(batch::count_open).await
    }

    // ---- consistency checks

    pub(crate) async fn applied_index(&self) -> Result<u64> {
        let applied = self.up_to_date().await?.read(|reader| reader.applied()).map_err(of_storage)?;
        Ok(applied.map_or(0, |applied| applied.log_id.index))
    }

    /// The last message received from the shard `source`, by slot.
    pub(crate) async fn inbox_numbers(&self, source: ShardId) -> Result<BTreeMap<u16, MessageNumber>> {
        self.up_to_date().await?.read(|reader| read::inbox_numbers(reader, source))
    }

    /// Returns those of the waiting `units` that no execution of this shard will answer.
    pub(crate) async fn unanswered(&self, units: Vec<WaitingUnit>) -> Result<Vec<WaitingUnit>> {
        self.up_to_date().await?.read(|reader| try_filter(units, |unit| Ok(!unit.target_will_answer(reader)?)))
    }

    pub(crate) async fn still_waits(&self, unit: &WaitingUnit) -> Result<bool> {
        self.up_to_date().await?.read(|reader| unit.still_waits(reader))
    }

    /// Returns those of the parent `units` that neither wait for their child nor are about to stop it.
    pub(crate) async fn orphaning_parents(&self, units: Vec<WaitingUnit>) -> Result<Vec<WaitingUnit>> {
        self.up_to_date().await?.read(|reader| try_filter(units, |unit| unit.has_left_child(reader)))
    }

    pub(crate) async fn child_still_runs(&self, unit: &WaitingUnit) -> Result<bool> {
        self.up_to_date().await?.read(|reader| unit.child_still_runs(reader))
    }

    /// Returns those of the `keys` that have a row.
    pub(crate) async fn existing_keys<K: AsRef<[u8]>>(&self, keys: Vec<K>) -> Result<Vec<K>> {
        let group = self.up_to_date().await?;
        group.read(|reader| try_filter(keys, |key| Ok(reader.get(key.as_ref()).map_err(of_storage)?.is_some())))
    }
}

fn try_filter<T>(items: Vec<T>, keep: impl Fn(&T) -> Result<bool>) -> Result<Vec<T>> {
    items.into_iter().filter_map(|item| keep(&item).map(|keep| keep.then_some(item)).transpose()).collect()
}

/// The trace of a run, and the creation time of its execution.
fn stored_trace<E: Environment>(group: &Group<E>, id: &str, run: u32) -> Option<(TraceId, u64)> {
    let head = Execution::asleep(&RunRows::outline(group.clone(), Arc::from(id), run)).ok()??.head;
    Some((RunIds::of(id, &head).trace, head.first_created_at_ms))
}
