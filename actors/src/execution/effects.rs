//! Side effects of an applied commit. Only the leader performs them. If a crash loses them, the next leader recovers
//! them from the stored rows.

use std::sync::Arc;

use orbit_wire::engine::ActivityRow;

use super::commit_batch::Effects;
use super::{ExecutionActorState, Input, Request, ShardMsg};
use crate::context::FinalState;
use crate::format;
use crate::storage::index::Change;
use crate::storage::read::{self, state::RunView};

/// The largest run whose waiters are answered from memory. It always fits into one page of units.
const ANSWERED_EVENTS_MAX: u64 = 200;
const ANSWERED_BYTES_MAX: usize = 256 << 10;

impl ExecutionActorState {
    pub(super) fn do_effects(&mut self, effects: Effects) {
        let (dispatcher, shard) = (&self.context.dispatcher, self.context.shard);
        for (token, tell) in &effects.settled {
            if *tell {
                dispatcher.cancel(shard, token);
            }
            dispatcher.settled(shard, token);
            self.context.heartbeats.forget(token);
        }
        for (token, limit_ms) in effects.heartbeat_timeouts {
            self.context.heartbeats.watch(&token, limit_ms, self.context.group.now_ms());
            self.context.timers.wake();
        }
        for (slot, task) in effects.tasks {
            dispatcher.dispatched(shard, slot, *task);
        }
        effects.inline_tasks.into_iter().for_each(|task| dispatcher.dispatched_inline(shard, task));
        effects.woken_activations.iter().for_each(|token| self.context.changes.wake(token));
        for token in &effects.stop {
            dispatcher.cancel(shard, token);
        }
        let workflow = self.loaded.as_ref().map_or("", |loaded| &loaded.run.definition().name);
        self.context.update_deadlines(workflow, &effects.changes);
        for change in effects.changes {
            match change {
                Change::Ready(ready) => dispatcher.enqueue(shard, ready),
                Change::NotReady(queue, order, unit) => dispatcher.withdraw(shard, &queue, &order, &unit),
                Change::InFlight(..) | Change::NotInFlight(..) | Change::Timer(_) | Change::NoTimer(_) => {}
            }
        }
        drop(effects.unused_slots);
        if effects.marks_ledger {
            self.context.ledger_marks.notify_one();
        }
        if effects.has_changes {
            self.context.feed.notify_waiters();
        }
        if effects.needs_review {
            self.context.limits.needs_review.notify_one();
        }
        if !self.is_paused() {
            for (token, reason) in self.context.lost_tasks.take(&self.id) {
                let requeue = Input::Request(Request::Requeue { token, reason });
                let _ = self.shard.cast(ShardMsg::notify(self.id.clone(), requeue, None));
            }
        }
        for measurements in effects.measurements {
            if let Some((workflow, counts)) = measurements.activity() {
                let counts = storable(counts, self.context.formats.current());
                self.context.activity.add(workflow, self.context.group.now_ms(), &counts);
            }
            self.context.telemetry.metrics.record(measurements);
        }
        self.context.add_active(effects.active_delta);
        self.context.outbox.add(effects.outbox_slots);
        self.context.changes.wake(&self.id);
        if effects.finished {
            self.context.waiters.wake_with(&self.id, || self.final_state());
        }
    }

    fn final_state(&self) -> FinalState {
        let loaded =
            self.loaded.as_ref().filter(|loaded| loaded.rows.is_none() && loaded.bytes <= ANSWERED_BYTES_MAX)?;
        let (run, state) = (loaded.number, loaded.run.state());
        if !read::has_ended(state) || state.head.seq > ANSWERED_EVENTS_MAX {
            return None;
        }
        let (record, definition) = (self.stored_record(run).ok()?, Some(Arc::clone(loaded.run.definition())));
        let view = RunView { run, record, state, definition, more: false };
        read::show(&self.id, &view, || Ok(state.units.len() as u64)).ok().map(Arc::new)
    }
}

/// Drops the counts that a cluster format lacks.
fn storable(mut row: ActivityRow, format: u32) -> ActivityRow {
    if format < format::CANCEL_COUNTS {
        row.cancelled = 0;
    }
    if format < format::BUSINESS_STATE {
        row.failures_by_code.clear();
    }
    row
}
