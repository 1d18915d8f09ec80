//! Fires the timers and heartbeat timeouts of a shard while this node leads it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ractor::ActorRef;
use workflow::internal::RowDetail;
use workflow::internal::working::RunState;

use crate::context::Context;
use crate::execution::{Input, Permit, ShardMsg};
use crate::storage::rows::RunRows;
use crate::storage::table::Timer;
use crate::storage::{UnitRef, index};

/// Maximum number of timers that are fired together. They acquire the background budget at once, and so tend to share a
/// log entry.
const CHUNK_SIZE: usize = 32;
/// Maximum sleep, so that the loop rereads the shard's clock at least this often.
const SLEEP_MAX: Duration = Duration::from_secs(60);
/// The timers of a run with more events than this never fire ahead of a backlog, because finding them requires reading
/// all units of the run.
const OVERTAKING_EVENTS_MAX: u64 = 10_000;
const OVERTAKING_BYTES_MAX: u64 = 8 << 20;

/// Sends due timers to the shard actor until aborted.
pub(crate) async fn run(context: Arc<Context>, shard: ActorRef<ShardMsg>) {
    let timers = &context.timers;
    loop {
        // Hold back due timers until the shard is writable.
        context.until_writable().await;
        let now_ms = context.group.now_ms();
        let limit = timers.permits.available_permits().min(CHUNK_SIZE);
        let Some(due) = take_chunk(&context, now_ms, limit) else {
            // The timers were restarted. Yield, so that an aborted loop ends here and takes no timers of a new term.
            tokio::task::yield_now().await;
            continue;
        };
        let mut share = None;
        if !due.is_empty() {
            share = Some(context.budgets.background.acquire(due.len()).await);
        }
        for timer in due {
            let Ok(permit) = Arc::clone(&timers.permits).acquire_owned().await else { return };
            let permit = Permit::new(permit, share.clone());
            let id = Arc::clone(&timer.unit.execution_id);
            if shard.cast(ShardMsg::notify(id, Input::Timer(timer), Some(permit))).is_err() {
                return;
            }
        }
        drop(share);
        for token in context.heartbeats.take_due(now_ms) {
            let id = Arc::from(token.execution_id.as_str());
            if shard.cast(ShardMsg::notify(id, Input::HeartbeatTimeout(token), None)).is_err() {
                return;
            }
        }
        let next_ms = timers.next_ms().into_iter().chain(context.heartbeats.next_ms()).min();
        let sleep =
            next_ms.map_or(SLEEP_MAX, |next| Duration::from_millis(next.saturating_sub(context.group.now_ms())));
        if sleep.is_zero() {
            // Timers are already due. If no permit is free, wait for one, so that the loop does not spin.
            if timers.permits.available_permits() == 0 && timers.permits.acquire().await.is_err() {
                return;
            }
            continue;
        }
        // Sleep until the next deadline or a change. `Notify` remembers a notification sent before this wait.
        let _ = tokio::time::timeout(sleep.min(SLEEP_MAX), timers.changed.notified()).await;
    }
}

/// Takes up to `limit` due timers. At least half of the chunk goes to the oldest ones, so that they cannot starve.
fn take_chunk(context: &Context, now_ms: u64, limit: usize) -> Option<Vec<Timer>> {
    let of_run = |timer: &Timer| timers_of_run(context, &timer.unit).unwrap_or_default();
    let mut due = context.timers.take_overtaking(now_ms, limit / 2, of_run)?;
    due.extend(context.timers.take_due(&context.group, now_ms, limit - due.len())?);
    Some(due)
}

/// All timers of a unit's run. `None` if the run is too large or unreadable; its timers then fire in the order of the
/// timer table.
fn timers_of_run(context: &Context, unit: &UnitRef) -> Option<BTreeSet<Timer>> {
    let (group, id, prefetch) = (context.group.clone(), Arc::clone(&unit.execution_id), Arc::default());
    let rows = RunRows::with_prefetch(group, id, unit.run, RowDetail::Outline, Arc::downgrade(&prefetch));
    let state = RunState::asleep(&rows).ok()??;
    let _prefetch = prefetch.keep_if_small(&state.head);
    if state.head.seq > OVERTAKING_EVENTS_MAX || state.head.history_bytes > OVERTAKING_BYTES_MAX {
        return None;
    }
    let timers = index::timers_of_run(&state, unit);
    rows.failure().is_none().then_some(timers)
}
