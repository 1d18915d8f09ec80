//! Declines a worker slot for a task that is not ready, and deletes the task's queue row if it is an orphan.

use workflow::failpoint::{self, Failpoint};

use super::ExecutionActorState;
use super::commit_batch::CommitBatch;
use crate::dispatch::Slot;
use crate::storage::index::Change;
use crate::storage::{Ready, table};

impl ExecutionActorState {
    /// Frees the slot. An orphan row must go, or the dispatcher would offer it every slot of its queue.
    pub(super) fn decline_offer(&self, commit: &mut CommitBatch, ready: Ready, slot: Slot) {
        let Ready { queue, order, unit, .. } = ready;
        let key = table::ready(&queue, &order, &unit);
        // Stored rows match the state only before the batch's first decision. Otherwise a later offer finds the row.
        let is_state_stored = commit.size == 0 && self.loaded.as_ref().is_none_or(|loaded| !loaded.stored_unfinished);
        let is_orphan = is_state_stored && matches!(self.context.group.read(|reader| reader.get(&key)), Ok(Some(_)));
        // Failpoint: no queue row is ever deleted.
        if !is_orphan || failpoint::is_active(Failpoint::SecondToken) {
            return self.context.dispatcher.withdraw(self.context.shard, &queue, &order, &unit);
        }
        tracing::error!(execution = %self.id, unit = %unit.unit, "deleting the queue row of a task that is not ready");
        commit.extra_writes.push(table::delete(key));
        commit.effects.changes.push(Change::NotReady(queue, order, unit));
        commit.effects.unused_slots.push(slot);
    }
}
