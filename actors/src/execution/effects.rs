//! Side effects of an applied commit. Only the leader performs them. If a crash loses them, the next leader recovers
//! them from the stored rows.

use super::commit_batch::Effects;
use super::{ExecutionActorState, Input, Request, ShardMsg};
use crate::storage::index::Change;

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
            self.context.telemetry.metrics.record(measurements);
        }
        self.context.add_active(effects.active_delta);
        self.context.outbox.add(effects.outbox_slots);
        self.context.changes.wake(&self.id);
        if effects.finished {
            self.context.waiters.wake(&self.id);
        }
    }
}
