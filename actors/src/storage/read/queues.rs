//! Reads the task queues of a shard.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::HeldRow;
use serde::{Deserialize, Serialize};
use workflow::command::Token;
use workflow::event::Queue;
use workflow::state::{Unit, Work};

use super::limits;
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::run_snapshot::RunSnapshot;
use crate::storage::{UnitRef, table};

/// The queues that are not empty. Reads one row per queue.
pub(crate) fn queues(group: &GroupHandle) -> Result<Vec<Queue>> {
    group.read(non_empty)
}

pub(super) fn non_empty(reader: &Reader<'_>) -> Result<Vec<Queue>> {
    let mut queues = Vec::new();
    let mut range = table::all_ready();
    loop {
        let first = reader.range(&range, 1).map_err(of_storage)?;
        let Some((key, _)) = first.first() else { return Ok(queues) };
        let (queue, ..) = table::ready_parts(key).ok_or_else(|| of_storage("a queue key is corrupt"))?;
        range.from = table::ready_in(&queue).to;
        queues.push(queue);
        if range.from >= range.to {
            return Ok(queues);
        }
    }
}

/// Ready rows counted per queue and shard.
const COUNT_MAX: u64 = 100_000;
/// Running tasks, and tasks that wait for a limit, counted per shard. Each takes a read of its unit.
const UNITS_MAX: usize = 10_000;

/// A number of tasks, and the longest time for which one of them has been in its state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TaskCount {
    pub(crate) tasks: u64,
    pub(crate) oldest_ms: u64,
    pub(crate) at_least: bool,
}

impl TaskCount {
    pub(crate) fn add(&mut self, other: Self) {
        self.tasks += other.tasks;
        self.oldest_ms = self.oldest_ms.max(other.oldest_ms);
        self.at_least |= other.at_least;
    }

    fn is_zero(&self) -> bool {
        *self == Self::default()
    }
}

/// The tasks of one queue on one shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct QueueBacklog {
    pub(crate) queue: Queue,
    tasks: u64,
    oldest_age_ms: u64,
    #[serde(default, skip_serializing_if = "TaskCount::is_zero")]
    pub(crate) running: TaskCount,
    #[serde(default, skip_serializing_if = "TaskCount::is_zero")]
    pub(crate) limited: TaskCount,
}

impl QueueBacklog {
    fn new(queue: Queue) -> Self {
        Self { queue, tasks: 0, oldest_age_ms: 0, running: TaskCount::default(), limited: TaskCount::default() }
    }

    /// The tasks that wait for a worker.
    pub(crate) fn waiting(&self) -> TaskCount {
        TaskCount { tasks: self.tasks, oldest_ms: self.oldest_age_ms, at_least: self.tasks >= COUNT_MAX }
    }
}

/// Counts the tasks of each queue.
pub(crate) fn backlogs(group: &GroupHandle) -> Result<Vec<QueueBacklog>> {
    let now_ms = group.now_ms();
    group.read(|reader| {
        let mut all = BTreeMap::new();
        for queue in non_empty(reader)? {
            all.insert(queue.clone(), count_ready(reader, queue, now_ms)?);
        }
        let (running, has_more_running) = running_units(reader)?;
        let (mut limited, is_task) = (Vec::new(), |unit: &UnitRef| unit.run > 0);
        let has_more_limited = limits::visit_waiters(reader, |unit, _| limited.extend(Some(unit).filter(is_task)))?;
        for (units, is_running) in [(running, true), (limited, false)] {
            visit_tasks(reader, &units, |queue, unit| {
                let backlog = all.entry(queue.clone()).or_insert_with(|| QueueBacklog::new(queue.clone()));
                let (count, since_ms, at_least) = match is_running {
                    true => (&mut backlog.running, unit.at_ms, has_more_running),
                    false => (&mut backlog.limited, unit.queued_at_ms, has_more_limited),
                };
                count.add(TaskCount { tasks: 1, oldest_ms: now_ms.saturating_sub(since_ms), at_least });
            });
        }
        Ok(all.into_values().collect())
    })
}

fn count_ready(reader: &Reader<'_>, queue: Queue, now_ms: u64) -> Result<QueueBacklog> {
    let (range, mut backlog) = (table::ready_in(&queue), QueueBacklog::new(queue));
    let scanned = reader.scan(&range, |key, _| {
        let age_ms = table::ready_parts(key).map(|(_, order, _)| now_ms.saturating_sub(order.ready_at_ms));
        backlog.oldest_age_ms = backlog.oldest_age_ms.max(age_ms.unwrap_or(0));
        backlog.tasks += 1;
        if backlog.tasks < COUNT_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.map(|()| backlog).map_err(of_storage)
}

/// The units that workers hold, and true if there may be more. A deferred task has no worker.
pub(super) fn running_units(reader: &Reader<'_>) -> Result<(Vec<UnitRef>, bool)> {
    let mut units = Vec::new();
    let scanned = reader.scan(&table::all_in_flight(), |_, row| {
        let row = table::decode::<HeldRow>("dispatches", row).ok().filter(|row| !row.is_deferred);
        units.extend(row.and_then(|row| dispatched_unit(&row)));
        if units.len() < UNITS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    let has_more = units.len() >= UNITS_MAX;
    scanned.map(|()| (units, has_more)).map_err(of_storage)
}

pub(crate) fn dispatched_unit(row: &HeldRow) -> Option<UnitRef> {
    let token: Token = row.token.parse().ok()?;
    Some(UnitRef { execution_id: token.execution_id.into(), run: token.run, unit: row.unit.as_str().into() })
}

/// Reads tasks. An unreadable one is skipped, so that it does not hide the others; `admin check` reports it.
fn visit_tasks(reader: &Reader<'_>, units: &[UnitRef], mut visit: impl FnMut(&Queue, &Unit)) {
    for of_run in units.chunk_by(|a, b| (&a.execution_id, a.run) == (&b.execution_id, b.run)) {
        let Ok(run) = RunSnapshot::open(reader, &of_run[0].execution_id, Some(of_run[0].run)) else { continue };
        for unit in of_run.iter().filter_map(|at| run.unit(&at.unit).ok()?) {
            if let Some(Work::Task(queue)) = &unit.work {
                visit(queue, &unit);
            }
        }
    }
}
