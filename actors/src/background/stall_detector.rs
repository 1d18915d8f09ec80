//! Finds the executions whose due work does not happen, whatever the cause (decision 0484).
//!
//! It compares stored rows over time, and so does not depend on the loops that should handle them. Of a backlog, only
//! the first row counts: a backlog that moves is not a stall. On a read-only shard no backlog moves, so every due timer
//! and every queued task counts.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;
use orbit_wire::node::Stall;
use tokio::time::Instant;

use super::outbox_lanes::visit_first_messages;
use crate::context::{Attempt, Context, Reason, STALLS_MAX};
use crate::error::Result;
use crate::failure::of_storage;
use crate::settings::millis;
use crate::shard::Shard;
use crate::storage::schedule;
use crate::storage::table::{self, Timer};

const SCANS_PER_TIMEOUT: u32 = 6;
/// Maximum rows that one scan reads from a table.
const ROWS_MAX: usize = 100_000;

/// Work that should be done soon.
struct DueWork {
    /// A value that changes when the work makes progress.
    identity: Vec<u8>,
    execution_id: String,
    /// The description of the stall, if it becomes one.
    cause: String,
}

/// Runs whenever this node leads the shard. The engine aborts this task at shutdown.
pub(super) async fn run(shard: Arc<Shard>) {
    shard.while_leader(|| watch(&shard.context)).await;
}

async fn watch(context: &Context) {
    let (timeout, mut first_seen) = (context.progress.stall_timeout, BTreeMap::new());
    loop {
        tokio::time::sleep(timeout / SCANS_PER_TIMEOUT).await;
        let mut due = Vec::new();
        let scan = || context.group.read(|reader| find_due_work(context, reader, &mut due));
        if let Err(error) = context.budgets.reads.for_execution(scan).await {
            tracing::error!(shard = context.shard, %error, "the search for stalled executions has failed");
        }
        let (earlier, mut stalled) = (std::mem::take(&mut first_seen), failing(context));
        let hint = if context.is_disk_full() { ", and the disk is full" } else { "" };
        for DueWork { identity, execution_id, cause } in due {
            let since = earlier.get(&identity).copied().unwrap_or_else(Instant::now);
            first_seen.insert(identity, since);
            stalled.extend((since.elapsed() >= timeout).then_some((execution_id, cause + hint, since)));
        }
        publish(context, stalled);
    }
}

/// The executions with a known error, their causes and the times at which they began to fail.
fn failing(context: &Context) -> Vec<(String, String, Instant)> {
    let refused = context.set_aside.ids().into_iter();
    let refused = refused
        .filter_map(|id| Some((id.to_string(), context.set_aside.reason(&id)?.refused_commit()?, Instant::now())));
    let lasting = context.stalls.lasting_failures(context.progress.stall_timeout).into_iter();
    let lasting = lasting.map(|(id, attempt, failures)| {
        let symptom = match attempt {
            Attempt::Commit => "its commits keep failing",
            Attempt::TaskResult => "a task's result is refused repeatedly",
            Attempt::Messages(_) => "a message for it is refused repeatedly",
        };
        (id, format!("{symptom}: {}", failures.message), failures.first)
    });
    refused.chain(lasting).collect()
}

/// Publishes the first cause of each execution, and logs the stalls that are new.
fn publish(context: &Context, stalled: Vec<(String, String, Instant)>) {
    let (mut stalls, now_ms) = (BTreeMap::new(), context.group.now_ms());
    for (execution_id, cause, since) in stalled {
        if stalls.len() >= STALLS_MAX || stalls.contains_key(&execution_id) {
            continue;
        }
        let known = context.stalls.get(&execution_id);
        let reason = context.set_aside.reason(&execution_id);
        // The overdue work of an execution that is set aside is only a symptom.
        let cause = reason.as_ref().map_or(cause, Reason::clause);
        if known.is_none() && reason.is_none() {
            tracing::warn!(execution = execution_id, cause, "an execution is stalled");
        }
        let since_ms = known.map_or(now_ms.saturating_sub(millis(since.elapsed())), |known| known.since_ms);
        stalls.insert(execution_id.clone(), Stall { execution_id, cause, since_ms });
    }
    context.stalls.publish(stalls);
}

fn find_due_work(context: &Context, reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    let of_executions = find_split_decisions(reader, due).and(find_timers(context, reader, due));
    let of_executions = of_executions.and(find_held_tasks(context, reader, due));
    of_executions.and(find_messages(reader, due)).and(find_schedule(context, reader, due))
}

/// Adds the schedule that has been due the longest.
fn find_schedule(context: &Context, reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    if let Some((due_ms, id)) =
        schedule::due_from(reader, (0, ""), 1)?.pop_if(|first| first.0 <= context.group.now_ms())
    {
        let (execution_id, cause) = (format!("schedule/{id}"), "its next occurrence is overdue".to_owned());
        due.push(DueWork { identity: format!("{execution_id}/{due_ms}").into(), execution_id, cause });
    }
    Ok(())
}

fn find_split_decisions(reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    for (key, _) in reader.range(&table::all_unfinished(), ROWS_MAX).map_err(of_storage)? {
        let Some(id) = table::unfinished_id(&key) else { continue };
        let seq = reader.position(id.as_bytes()).map_err(of_storage)?.map_or(0, |position| position.seq);
        let (identity, cause) = ([&key[..], &seq.to_be_bytes()].concat(), format!("it does not get past event {seq}"));
        due.push(DueWork { identity, execution_id: id.to_owned(), cause });
    }
    Ok(())
}

/// Adds the oldest timer of each execution that has fired without an effect, and the next timer to fire.
fn find_timers(context: &Context, reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    let (mut oldest, mut rows, now_ms) = (BTreeMap::new(), 0, context.group.now_ms());
    let is_held = context.is_read_only();
    let scanned = reader.scan(&table::timers_before(now_ms), |key, _| {
        let Some(timer) = Timer::from_key(key) else { return ControlFlow::Continue(()) };
        rows += 1;
        let goes_on = rows < ROWS_MAX && (is_held || context.timers.has_fired(&timer));
        if context.timers.due_ms(&timer) < now_ms {
            oldest.entry(Arc::clone(&timer.unit.execution_id)).or_insert(timer);
        }
        if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    due.extend(oldest.into_iter().map(|(id, timer)| {
        let cause = match &*timer.unit.unit {
            "" => "its timeout is overdue".to_owned(),
            unit => format!("the timer of {unit} is overdue"),
        };
        DueWork { identity: timer.key(), execution_id: id.to_string(), cause }
    }));
    scanned.map_err(of_storage)
}

/// Adds a queued task of each execution, if the shard dispatches none because it is read-only.
fn find_held_tasks(context: &Context, reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    if !context.is_read_only() {
        return Ok(());
    }
    let mut first = BTreeMap::new();
    for (key, _) in reader.range(&table::all_ready(), ROWS_MAX).map_err(of_storage)? {
        let Some((.., task)) = table::ready_parts(&key) else { continue };
        first.entry(task.execution_id).or_insert((key, task.unit));
    }
    due.extend(first.into_iter().map(|(id, (key, unit))| DueWork {
        identity: key.to_vec(),
        execution_id: id.to_string(),
        cause: format!("the task of {unit} cannot be dispatched"),
    }));
    Ok(())
}

fn find_messages(reader: &Reader<'_>, due: &mut Vec<DueWork>) -> Result<()> {
    visit_first_messages(reader, |slot, key, row| {
        let (execution_id, cause) = match table::decode("messages", row) {
            // An execution may have the same id as the schedule.
            Ok(Message { from, to, body: Some(Body::StartScheduled(_) | Body::CheckScheduled(_)), .. }) => {
                (format!("schedule/{from}"), format!("its message to {to} cannot be delivered"))
            }
            Ok(Message { from, to, .. }) => (from, format!("its message to {to} cannot be delivered")),
            Err(error) => (format!("outbox/{slot}"), error.to_string()),
        };
        due.push(DueWork { identity: key.to_vec(), execution_id, cause });
    })
}
