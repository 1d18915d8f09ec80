//! Sets executions aside, so that one of them cannot stop its shard (decision 0483).
//!
//! ```text
//!   a decision takes 10 s ─────────▶ Slow ───the decision ends──▶ running again
//!   a forced cancel waits for it ──▶ Abandoned ─┐
//!   the actor panics ──────────────▶ Panicked ──┼─forced cancel or delete──▶ released
//!   the process died twice ────────▶ KilledNode ┘
//! ```

use std::sync::Arc;
use std::time::Duration;

use orbit_raft::Environment;
use ractor::{ActorProcessingErr, ActorRef};

use super::ShardState;
use crate::context::{Context, Reason, SLOW_DECISION};
use crate::execution::{Envelope, Input, Request, ShardMsg};
use crate::id::shard_of;
use crate::storage::read;

/// A forced cancel waits this long for a decision. Most end sooner, and abandoning one wastes its work.
const CANCEL_PATIENCE: Duration = Duration::from_secs(1);

/// True for the inputs that still reach an execution that is set aside.
pub(super) fn admits(reason: &Reason, input: &Input) -> bool {
    // Nobody would send a timer again, so it waits for a slow decision.
    input.is_forced_cancel() || input.is_removal() || (*reason == Reason::Slow && input.for_retry().is_some())
}

pub(super) fn reject<E: Environment>(context: &Context<E>, reason: &Reason, envelope: Envelope) {
    match &envelope.input {
        // Other executions get the slot.
        Input::Offer(ready, _) => context.dispatcher.withdraw(context.shard, &ready.queue, &ready.order, &ready.unit),
        // The worker is alive, so its task must not time out.
        Input::Request(Request::TaskHeartbeat { token, .. }) => context.heartbeats.reset(token, context.group.now_ms()),
        _ => {}
    }
    envelope.reject(reason.error());
}

/// Sets aside the executions of this shard that have killed this node, unless another leader has ended them.
pub(super) fn restore_culprits<E: Environment>(context: &Context<E>) {
    for id in context.journal.culprits().into_iter().filter(|id| shard_of(id, context.shards) == context.shard) {
        if read::load(&context.group, &id, None, None).is_ok_and(|stored| stored.state.is_over()) {
            context.journal.release(&id);
        } else {
            context.set_aside.insert(id.into(), Reason::KilledNode);
        }
    }
}

impl<E: Environment> ShardState<E> {
    /// Looks for decisions that have become slow, and for slow ones that have ended.
    pub(super) async fn watch_decisions(&mut self, myself: &ActorRef<ShardMsg>) -> Result<(), ActorProcessingErr> {
        self.release_recovered();
        let Some(leading) = self.leading.as_mut() else { return Ok(()) };
        let mut redelivered = Vec::new();
        for (id, queue) in leading.residents.deciding_for(CANCEL_PATIENCE) {
            if queue.find_map(|input| input.is_forced_cancel().then_some(())).is_some() && queue.abandon() {
                tracing::warn!(execution = %id, "abandoned a slow decision for a forced cancel");
                leading.residents.forget(&id);
                self.context.set_aside.insert(Arc::clone(&id), Reason::Abandoned);
                redelivered.extend(queue.take_all(|_| true).into_iter().map(|envelope| (Arc::clone(&id), envelope)));
            } else if queue.has_decided_for(SLOW_DECISION) && self.context.set_aside.reason(&id).is_none() {
                tracing::error!(execution = %id, "a decision is too slow; the execution is set aside until it ends");
                self.context.set_aside.insert(Arc::clone(&id), Reason::Slow);
                let rejected = leading.residents.take_back(&id, |input| !admits(&Reason::Slow, input));
                rejected.into_iter().for_each(|envelope| reject(&self.context, &Reason::Slow, envelope));
            }
        }
        for (id, envelope) in redelivered {
            self.deliver(myself, id, envelope).await?;
        }
        Ok(())
    }

    fn release_recovered(&self) {
        let (Some(leading), set_aside) = (&self.leading, &self.context.set_aside) else { return };
        let mut recovered = set_aside.ids();
        recovered.retain(|id| !set_aside.is_stopped(id) && !leading.residents.has_decided_for(id, SLOW_DECISION));
        for id in &recovered {
            tracing::info!(execution = %id, "a slow decision has ended");
            set_aside.remove(id);
        }
        if recovered.is_empty() {
            return;
        }
        // Their tasks were withdrawn from the queues in memory.
        match read::queues(&self.context.group) {
            Ok(queues) => queues.iter().for_each(|queue| self.context.dispatcher.reread(self.context.shard, queue)),
            Err(error) => tracing::error!(shard = self.context.shard, %error, "the queues cannot be read"),
        }
    }
}
