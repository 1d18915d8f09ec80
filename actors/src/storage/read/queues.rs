//! Reads the task queues of a shard.

use std::ops::ControlFlow;

use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::event::Queue;

use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::table;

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

/// Rows counted per queue and shard.
const COUNT_MAX: u64 = 100_000;

/// The waiting tasks of one queue on one shard.
#[derive(Serialize, Deserialize)]
pub(crate) struct QueueBacklog {
    pub(crate) queue: Queue,
    pub(crate) tasks: u64,
    pub(crate) oldest_age_ms: u64,
}

impl QueueBacklog {
    pub(crate) fn is_truncated(&self) -> bool {
        self.tasks >= COUNT_MAX
    }
}

/// Counts the tasks of each queue.
pub(crate) fn backlogs(group: &GroupHandle) -> Result<Vec<QueueBacklog>> {
    let now_ms = group.now_ms();
    let count = |queue: Queue| {
        let range = table::ready_in(&queue);
        let mut backlog = QueueBacklog { queue, tasks: 0, oldest_age_ms: 0 };
        let scanned = group.read(|reader| {
            reader.scan(&range, |key, _| {
                let age_ms = table::ready_parts(key).map(|(_, order, _)| now_ms.saturating_sub(order.ready_at_ms));
                backlog.oldest_age_ms = backlog.oldest_age_ms.max(age_ms.unwrap_or(0));
                backlog.tasks += 1;
                if backlog.is_truncated() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            })
        });
        scanned.map(|()| backlog).map_err(of_storage)
    };
    queues(group)?.into_iter().map(count).collect()
}
