//! Repairs the links between executions on shards whose logs end at different points.
//!
//! A request or its answer is lost if the sender's log includes its deletion from the outbox, but the receiver's log
//! ends before its delivery. Recovery therefore sends the requests again. This is safe: an existing child ignores a
//! repeated start, or sends its result again. Recovery cancels an execution only if its parent had already decided to
//! cancel it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::Write;
use orbit_raft::internal::GroupHandle;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{ListRow, Message, RunRecord, Status};
use workflow::event::Parent;
use workflow::internal::working::RunState;

use super::messages::LostSend;
use super::{AffectedExecution, Replica, commit};
use crate::error::Result;
use crate::execution::outbox;
use crate::failure::of_storage;
use crate::id::{ShardId, shard_of};
use crate::storage::rows::RunRows;
use crate::storage::{awaited, claims, table};

pub(super) const DEFINITION_LOST: &str = "definition_lost";
/// Maximum difference between the times of two shards.
const CLOCK_SKEW_MS: u64 = 1_000;

/// Resends lost messages. Returns the affected executions, ordered by id.
pub(super) async fn reconcile(
    meta: &GroupHandle,
    shards: &[Replica],
    lost: &[LostSend],
) -> Result<Vec<AffectedExecution>> {
    let mut repairs = Repairs { meta, shards, resends: BTreeMap::new(), affected: BTreeSet::new() };
    let mut lost_sources = BTreeMap::<u16, Vec<ShardId>>::new();
    lost.iter().for_each(|lost| lost_sources.entry(lost.slot).or_default().push(lost.source));
    let complete_until_ms = shards.iter().map(|replica| replica.last_write_ms).min().unwrap_or(0);
    for replica in shards {
        let is_wanted = |created_at_ms: u64, id: &str, row: &ListRow| {
            matches!(row.status(), Status::Running | Status::Paused)
                || lost_sources.contains_key(&table::slot(id))
                || created_at_ms + CLOCK_SKEW_MS >= complete_until_ms
        };
        for (id, run) in list(&replica.group, is_wanted)? {
            let Some(state) = repairs.load(&id, run)? else { continue };
            for source in lost_sources.get(&table::slot(&id)).into_iter().flatten() {
                repairs.check_received(&id, &state, *source);
            }
            if state.is_over() {
                state.head.parent.iter().try_for_each(|parent| repairs.check_finished_child(&id, parent))?;
            } else {
                repairs.check_definition(&id, run)?;
                repairs.check_waits(&id, &state)?;
                state.head.parent.iter().try_for_each(|parent| repairs.check_parent(&id, &state, parent))?;
            }
        }
    }
    for (shard, writes) in repairs.resends {
        commit(&shards[usize::from(shard)].group, writes).await?;
    }
    Ok(repairs.affected.into_iter().collect())
}

/// The id and newest run number of each execution of a shard that `is_wanted` selects.
pub(super) fn list(
    group: &GroupHandle,
    is_wanted: impl Fn(u64, &str, &ListRow) -> bool,
) -> Result<Vec<(Arc<str>, u32)>> {
    let mut found = Vec::new();
    let visit = |key: &[u8], value: &[u8]| {
        // Skip rows that cannot be read; `admin check` reports them.
        if let (Some((created_at_ms, id)), Ok(row)) = (table::list_parts(key), table::decode::<ListRow>("list", value))
            && is_wanted(created_at_ms, id, &row)
        {
            found.push((Arc::from(id), row.run));
        }
        ControlFlow::Continue(())
    };
    group.read(|reader| reader.scan(&table::whole_list(), visit)).map_err(of_storage)?;
    Ok(found)
}

struct Repairs<'a> {
    meta: &'a GroupHandle,
    shards: &'a [Replica],
    /// The outbox rows to write for resent messages, by the sender's shard.
    resends: BTreeMap<ShardId, Vec<Write>>,
    affected: BTreeSet<AffectedExecution>,
}

impl<'a> Repairs<'a> {
    fn shard(&self, id: &str) -> ShardId {
        // The cast is lossless: the shard count is a `u16`.
        shard_of(id, self.shards.len() as u16)
    }

    fn group(&self, id: &str) -> &'a GroupHandle {
        &self.shards[usize::from(self.shard(id))].group
    }

    fn load(&self, id: &str, run: u32) -> Result<Option<RunState>> {
        RunState::asleep(&RunRows::shared(self.group(id).clone(), Arc::from(id), run)).map_err(of_storage)
    }

    fn report(&mut self, id: &str, reason: &'static str, message: String) {
        self.affected.insert(AffectedExecution { execution_id: id.to_owned(), reason, message });
    }

    fn resend(&mut self, message: &Message) {
        let row = table::put_message(message);
        self.resends.entry(self.shard(&message.from)).or_default().push(row);
    }

    /// Reports an execution that may have received a message of which the sending shard `source` has lost its record.
    /// An inbox watermark covers all executions of a slot, so this can also report executions that only share a slot
    /// with the message's receiver.
    fn check_received(&mut self, id: &str, state: &RunState, source: ShardId) {
        if state.head.updated_at_ms + CLOCK_SKEW_MS >= self.shards[usize::from(source)].last_write_ms {
            let message = format!(
                "it received a message that shard {source} has lost; a signal or child that it sent there may be \
                 lost, and a signal from there may arrive again"
            );
            self.report(id, "peer_behind", message);
        }
    }

    fn check_definition(&mut self, id: &str, run: u32) -> Result<()> {
        let row = self.group(id).read(|reader| reader.get(&table::run(id, run))).map_err(of_storage)?;
        let record: RunRecord = table::decode("runs", &row.unwrap_or_default()).map_err(of_storage)?;
        if self.meta.read(|reader| reader.get(&table::by_hash(&record.definition_hash))).map_err(of_storage)?.is_none()
        {
            let message = format!("it waits until you deploy {} {} again, unchanged", record.workflow, record.version);
            self.report(id, DEFINITION_LOST, message);
        }
        Ok(())
    }

    /// Resends the request of each waiting unit whose target execution would otherwise never answer.
    fn check_waits(&mut self, id: &Arc<str>, state: &RunState) -> Result<()> {
        for wait in self.group(id).read(|reader| awaited::of(reader, id, state.head.run, state))? {
            let (unit, target) = (&wait.unit, &wait.target);
            if self.group(target).read(|reader| wait.target_will_answer(reader))? {
                continue;
            }
            let Some(mut request) = outbox::request(id, state, unit, wait.attempt) else { continue };
            if let Some(Body::Start(start)) = &mut request.body
                && let Some(claim) = self.group(id).read(|reader| claims::read(reader, &claims::whole_execution(id)))?
            {
                start.ancestor_permits = claim.ancestor_permits;
                start.ancestor_permits.extend(claim.permits.into_iter().filter_map(|permit| permit.key));
            }
            self.resend(&request);
            let exists = self.group(target).read(|reader| reader.position(target.as_bytes())).map_err(of_storage)?;
            let (reason, message) = match (request.body, exists) {
                (Some(Body::Signal(_)), _) => {
                    ("signal_resent", format!("step {unit} signals {target} again, which may receive it twice"))
                }
                (_, Some(_)) => ("result_resent", format!("step {unit} gets the result of its child {target} again")),
                (_, None) => {
                    outbox::stop_request(id, state, unit).iter().for_each(|stop| self.resend(stop));
                    ("child_restarted", format!("its child {target} is lost and starts again from its first step"))
                }
            };
            self.report(id, reason, message);
        }
        Ok(())
    }

    /// Reports a finished child whose parent was lost. A parent that is started again is a new execution, so it cannot
    /// adopt the children of the lost parent.
    fn check_finished_child(&mut self, id: &str, parent: &Parent) -> Result<()> {
        let parent_id = &parent.execution_id;
        let last_write_ms = self.shards[usize::from(self.shard(parent_id))].last_write_ms;
        // Report a missing parent only if it was created around or after its shard's last surviving write. An older
        // missing parent was deleted, not lost.
        if parent.created_at_ms + CLOCK_SKEW_MS >= last_write_ms
            && self.group(parent_id).read(|reader| reader.position(parent_id.as_bytes())).map_err(of_storage)?.is_none()
        {
            self.report_lost_parent(id, parent_id);
        }
        Ok(())
    }

    fn report_lost_parent(&mut self, id: &str, parent_id: &str) {
        let message = format!("the run of {parent_id} that started it is lost; a new {parent_id} cannot reuse it");
        self.report(id, "parent_lost", message);
    }

    /// Compares a running child with the parent's step that started it. Resends a lost cancel, and reports any other
    /// mismatch.
    fn check_parent(&mut self, id: &str, child: &RunState, parent: &Parent) -> Result<()> {
        let Parent { execution_id: parent_id, run, step, attempt, created_at_ms } = parent;
        let state = self.load(parent_id, *run)?.filter(|state| state.head.first_created_at_ms == *created_at_ms);
        let unit = state.as_ref().and_then(|state| Some((state, state.unit(step)?)));
        let started = unit.filter(|(_, unit)| unit.attempt >= *attempt && unit.work.is_some());
        let current = started.filter(|(_, unit)| unit.attempt == *attempt);
        let stop = current.and_then(|(state, _)| outbox::stop_request(parent_id, state, step));
        let is_cancelled = child.head.cancel.is_some() && (child.head.force || !state.iter().any(|s| s.head.force));
        if let Some(stop) = stop.filter(|_| !is_cancelled) {
            self.resend(&stop);
            self.report(id, "cancel_resent", format!("its parent {parent_id} had cancelled it, and does so again"));
            return Ok(());
        }
        let (reason, message) = match started {
            Some(_) if current.is_some_and(|(_, unit)| unit.is_in_flight()) => return Ok(()),
            Some(_) => ("child_repeats", format!("its parent {parent_id} no longer waits for it; tasks may repeat")),
            None if state.is_some() => {
                ("parent_behind", format!("its parent {parent_id} takes it back on reaching step {step} again"))
            }
            None => {
                self.report_lost_parent(id, parent_id);
                return Ok(());
            }
        };
        self.report(id, reason, message);
        Ok(())
    }
}
