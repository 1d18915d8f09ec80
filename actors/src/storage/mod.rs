//! The stored form of a shard: keys, rows, indexes and the queries over them. Nothing here writes or waits.
//!
//! - `table`: the tables and their keys; `task_order`: the order of ready tasks, which is part of a key
//! - `rows`: the rows of a run; `index`: its queue, timer and in-flight entries; `unit_step`: the step of a unit
//! - `payloads`: the large payloads of a run; `annotations`: its migrations and its origin
//! - `search_index`, `problem_index`, `expiry`: the indexes for lists, problems and retention
//! - `batch`: records of batch operations; `schedule`: schedules and their due index; `backup`: epochs and progress
//! - `changes`: the change feed
//! - `catalog`: named records that share a revision; `activity`: counts of each workflow over time
//! - `limits`: limits; `permits`: their holders and waiters; `claims`: the permits of each task and execution
//! - `webhooks`: webhooks and their deliveries; `placement`: where the replicas of each shard belong
//! - `correlation`: correlation keys; `completions`: the tokens of deferred tasks
//! - `receiver_watermarks`: the last messages of executions that have held up their slot
//! - `clock`: the last time at which the cluster ran, and the time by which data expires
//! - `read`, `run_snapshot`, `awaited`: queries on one replica; `ledger`: the effects and open items of a run

use bytes::Bytes;
use orbit_raft::internal::PartKind;
use orbit_raft::{Part, Write};
use orbit_wire::store::precondition::Check;
use orbit_wire::store::{Precondition, RowEquals};

pub(crate) mod activity;
pub(crate) mod annotations;
pub(crate) mod awaited;
pub(crate) mod backup;
pub(crate) mod batch;
pub(crate) mod catalog;
pub(crate) mod changes;
pub(crate) mod claims;
pub(crate) mod clock;
pub(crate) mod completions;
pub(crate) mod correlation;
pub(crate) mod drained_workers;
pub(crate) mod expiry;
pub(crate) mod index;
pub(crate) mod lanes;
pub(crate) mod ledger;
mod limits;
pub(crate) mod payloads;
pub(crate) mod permits;
pub(crate) mod placement;
pub(crate) mod problem_index;
pub(crate) mod read;
pub(crate) mod receiver_watermarks;
pub(crate) mod rows;
pub(crate) mod run_snapshot;
pub(crate) mod schedule;
pub(crate) mod search_index;
pub(crate) mod table;
pub(crate) mod task_order;
pub(crate) mod tombstones;
pub(crate) mod unit_step;
pub(crate) mod webhooks;

pub(crate) use task_order::{Order, Ready, UnitRef};

/// Builds a log entry part whose writes apply only if the row `key` still equals `stored`.
pub(crate) fn part_if(kind: PartKind, key: Vec<u8>, stored: Option<Bytes>, writes: Vec<Write>) -> Part {
    Part { kind: kind.into(), preconditions: vec![row_is(key, stored)], writes, ..Part::default() }
}

/// The condition that the row `key` still equals `stored`.
pub(crate) fn row_is(key: Vec<u8>, stored: Option<Bytes>) -> Precondition {
    let key = Bytes::from(key);
    let check = stored
        .map_or_else(|| Check::RowAbsent(key.clone()), |value| Check::RowEquals(RowEquals { key: key.clone(), value }));
    Precondition { check: Some(check) }
}
