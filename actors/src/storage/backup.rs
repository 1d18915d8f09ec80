//! The rows that backups use, and the log entry parts that change those rows.
//!
//! Every group has a *backup epoch*, and a *cut*: the log entry that raised the epoch to its current value. The cut is
//! stored as a numbered row, which means that its key holds the index of the entry that wrote it.

use std::ops::ControlFlow;

use bytes::Bytes;
use orbit_proto::store::{Put, write};
use orbit_raft::disk::KeyRange;
use orbit_raft::internal::PartKind;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;
use orbit_raft::{Part, Write};
use orbit_wire::engine::{BackupNumber, BackupState, RestoreRecord};
use prost::Message;
use serde::{Deserialize, Serialize};

use super::table::{self, Timer, TimerKind, table};
use super::{part_if, schedule};
use crate::error::Result;
use crate::failure::of_storage;

const GROUP_ROWS: Table = table(17);
pub(super) const CLUSTER_ROWS: Table = table(37);

fn epoch_key() -> Vec<u8> {
    ordered(GROUP_ROWS, b"e")
}

fn cut_prefix() -> Vec<u8> {
    ordered(GROUP_ROWS, b"c")
}

pub(crate) fn pin_key() -> Vec<u8> {
    ordered(GROUP_ROWS, b"p")
}

pub(crate) fn state_key() -> Vec<u8> {
    ordered(CLUSTER_ROWS, b"s")
}

pub(crate) fn restore_key() -> Vec<u8> {
    ordered(CLUSTER_ROWS, b"r")
}

/// A decoded row, with its stored bytes for a conditional write.
#[derive(Clone, Debug, Default)]
pub(crate) struct Row<M> {
    pub(crate) stored: Option<Bytes>,
    pub(crate) value: M,
}

pub(super) fn row<M: Message + Default>(reader: &Reader<'_>, key: &[u8]) -> Result<Row<M>> {
    let stored = reader.get(key).map_err(of_storage)?;
    let value = stored.as_ref().map(|row| table::decode("backups", row)).transpose().map_err(of_storage)?;
    Ok(Row { stored, value: value.unwrap_or_default() })
}

/// The group's epoch. It is 0 before the first backup.
pub(crate) fn epoch(reader: &Reader<'_>) -> Result<u64> {
    Ok(row::<BackupNumber>(reader, &epoch_key())?.value.value)
}

/// The backup epoch and log index of each cut row. A consistent group has exactly one such row, for its current epoch,
/// or none in epoch 0.
pub(crate) fn cuts(reader: &Reader<'_>) -> Result<Vec<(u64, u64)>> {
    let parse = |(key, value): (Bytes, Bytes)| {
        let index =
            key.get(4..).and_then(|number| number.first_chunk()).ok_or_else(|| of_storage("a cut is corrupt"))?;
        Ok((table::decode::<BackupNumber>("backups", &value).map_err(of_storage)?.value, u64::from_be_bytes(*index)))
    };
    cut_rows(reader)?.into_iter().map(parse).collect()
}

fn cut_rows(reader: &Reader<'_>) -> Result<Vec<(Bytes, Bytes)>> {
    reader.range(&KeyRange::prefix(&cut_prefix()), 2).map_err(of_storage)
}

/// Builds the log entry part that raises the backup epoch to `epoch`. Returns `None` if the epoch is already that high.
pub(crate) fn marker(reader: &Reader<'_>, epoch: u64) -> Result<Option<Part>> {
    let current = row::<BackupNumber>(reader, &epoch_key())?;
    if current.value.value >= epoch {
        return Ok(None);
    }
    let value = table::encode(&BackupNumber { value: epoch });
    let cut = Put { key: cut_prefix().into(), value: value.clone(), numbered: true };
    let mut writes: Vec<_> = cut_rows(reader)?.into_iter().map(|(key, _)| table::delete(key.to_vec())).collect();
    writes.extend([table::put(epoch_key(), value), Write { op: Some(write::Op::Put(cut)) }]);
    Ok(Some(part_if(PartKind::Backup, epoch_key(), current.stored, writes)))
}

/// The first log index that is not archived yet. Replicas keep their logs from there.
pub(crate) fn pin(reader: &Reader<'_>) -> Result<Option<u64>> {
    let row = row::<BackupNumber>(reader, &pin_key())?;
    Ok(row.stored.map(|_| row.value.value))
}

pub(crate) fn pin_part(index: Option<u64>) -> Part {
    let put = |value| table::put(pin_key(), table::encode(&BackupNumber { value }));
    let writes = vec![index.map_or_else(|| table::delete(pin_key()), put)];
    Part { kind: PartKind::Backup.into(), writes, ..Part::default() }
}

/// The state of the cluster's backups, in the metadata group.
pub(crate) fn state(reader: &Reader<'_>) -> Result<Row<BackupState>> {
    row(reader, &state_key())
}

/// The row of the metadata group that records which backup the cluster was restored from, and its last recovery.
pub(crate) fn restore(reader: &Reader<'_>) -> Result<Row<RestoreRecord>> {
    row(reader, &restore_key())
}

/// Builds a log entry part that writes the row's value, unless the row has changed since it was read.
pub(crate) fn update(key: Vec<u8>, row: &Row<impl Message>) -> Part {
    part_if(PartKind::Backup, key.clone(), row.stored.clone(), vec![table::put(key, table::encode(&row.value))])
}

/// Work of one kind that starts when a paused cluster resumes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Pending {
    pub(crate) count: u64,
    /// Some of the executions or schedules concerned.
    pub(crate) examples: Vec<String>,
}

impl Pending {
    const EXAMPLES_MAX: usize = 10;

    fn add(&mut self, id: &str) {
        self.count += 1;
        if self.examples.len() < Self::EXAMPLES_MAX && self.examples.iter().all(|known| known != id) {
            self.examples.push(id.to_owned());
        }
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.count += other.count;
        self.examples.extend(other.examples);
        self.examples.truncate(Self::EXAMPLES_MAX);
    }
}

/// The overdue timers, the overdue timeouts of runs and tasks, the tasks in flight and the due schedules of a shard.
pub(crate) fn pending(reader: &Reader<'_>, now_ms: u64) -> Result<[Pending; 4]> {
    let [mut timers, mut timeouts, mut in_flight, mut schedules] = <[Pending; 4]>::default();
    let visit_timer = |key: &[u8], _: &[u8]| {
        let Some(timer) = Timer::from_key(key).filter(|timer| timer.due_ms <= now_ms) else {
            return ControlFlow::Break(());
        };
        if timer.kind == TimerKind::Timer { &mut timers } else { &mut timeouts }.add(&timer.unit.execution_id);
        ControlFlow::Continue(())
    };
    reader.scan(&table::all_timers(), visit_timer).map_err(of_storage)?;
    let visit_task = |key: &[u8], _: &[u8]| {
        table::in_flight_id(key).into_iter().for_each(|id| in_flight.add(id));
        ControlFlow::Continue(())
    };
    reader.scan(&table::all_in_flight(), visit_task).map_err(of_storage)?;
    let visit_schedule = |key: &[u8], _: &[u8]| {
        schedule::key_parts(key).into_iter().for_each(|(id, _)| schedules.add(id));
        ControlFlow::Continue(())
    };
    reader.scan(&schedule::due_until(now_ms), visit_schedule).map_err(of_storage)?;
    Ok([timers, timeouts, in_flight, schedules])
}
