//! The task queues of a shard.

use orbit_raft::{Environment, Group};
use workflow::event::Queue;

use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::table;

/// The queues that are not empty. Reads one row per queue.
pub(crate) fn queues<E: Environment>(group: &Group<E>) -> Result<Vec<Queue>> {
    let mut queues = Vec::new();
    let mut range = table::all_ready();
    loop {
        let first = group.read(|reader| reader.range(&range, 1)).map_err(of_storage)?;
        let Some((key, _)) = first.first() else { return Ok(queues) };
        let (queue, ..) = table::ready_parts(key).ok_or_else(|| of_storage("a queue key is corrupt"))?;
        range.from = table::ready_in(&queue).to;
        queues.push(queue);
        if range.from >= range.to {
            return Ok(queues);
        }
    }
}
