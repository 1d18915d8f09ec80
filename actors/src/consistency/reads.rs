//! The reads that the consistency check of one shard makes on other shards.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures::future::try_join_all;
use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::routing::{LocalReplica, ScatterRead, ShardRead};
use crate::storage::awaited::WaitingUnit;
use crate::storage::table::MessageNumber;
use crate::storage::{read, receiver_watermarks};

#[derive(Serialize, Deserialize)]
pub(super) struct AppliedIndex {}

impl ShardRead for AppliedIndex {
    const NAME: &'static str = "check.applied_index";
    type Output = u64;

    async fn run(&self, replica: &LocalReplica) -> Result<u64> {
        let applied = replica.read_current_rows(|reader| reader.applied().map_err(of_storage)).await?;
        Ok(applied.map_or(0, |applied| applied.log_id.index))
    }
}

/// The last message received from the shard `source`, by slot.
#[derive(Serialize, Deserialize)]
pub(super) struct Watermarks {
    pub(super) source: ShardId,
}

impl ScatterRead for Watermarks {
    const NAME: &'static str = "check.watermarks";
    type Output = BTreeMap<u16, MessageNumber>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        try_join_all(replicas.iter().map(LocalReplica::up_to_date)).await?;
        let mut watermarks = BTreeMap::new();
        for replica in replicas {
            watermarks.extend(replica.read_rows(|reader| read::inbox_numbers(reader, self.source)).await?);
        }
        Ok(watermarks)
    }
}

/// The last message from the shard `source` that each execution with its own watermark has received.
#[derive(Serialize, Deserialize)]
pub(super) struct SeparateWatermarks {
    pub(super) source: ShardId,
}

impl ScatterRead for SeparateWatermarks {
    const NAME: &'static str = "check.receiver_watermarks";
    type Output = Vec<(Vec<u8>, MessageNumber)>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        let read = |reader: &Reader<'_>| receiver_watermarks::read(reader, self.source);
        let found = try_join_all(replicas.iter().map(|replica| replica.read_current_rows(read))).await?;
        Ok(found.into_iter().flatten().collect())
    }
}

/// Returns those of the `units` for which `condition` holds.
#[derive(Serialize, Deserialize)]
pub(super) struct FilterUnits {
    pub(super) units: Vec<WaitingUnit>,
    pub(super) condition: UnitCondition,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum UnitCondition {
    /// No execution of this shard will answer the unit.
    Unanswered,
    StillWaits,
    /// The unit neither waits for its child nor is about to stop it.
    HasLeftChild,
    ChildStillRuns,
}

impl UnitCondition {
    /// The execution whose shard can evaluate the condition.
    pub(super) fn execution(self, unit: &WaitingUnit) -> &str {
        match self {
            Self::Unanswered | Self::ChildStillRuns => &unit.target,
            Self::StillWaits | Self::HasLeftChild => &unit.id,
        }
    }

    fn holds(self, unit: &WaitingUnit, reader: &Reader<'_>) -> Result<bool> {
        match self {
            Self::Unanswered => unit.target_will_answer(reader).map(|answers| !answers),
            Self::StillWaits => unit.still_waits(reader),
            Self::HasLeftChild => unit.has_left_child(reader),
            Self::ChildStillRuns => unit.child_still_runs(reader),
        }
    }
}

impl ShardRead for FilterUnits {
    const NAME: &'static str = "check.units";
    type Output = Vec<WaitingUnit>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        replica.read_current_rows(|reader| try_filter(&self.units, |unit| self.condition.holds(unit, reader))).await
    }
}

/// Returns those of the `keys` that have a row.
#[derive(Serialize, Deserialize)]
pub(super) struct ExistingKeys {
    pub(super) keys: Vec<Bytes>,
}

impl ShardRead for ExistingKeys {
    const NAME: &'static str = "check.existing_keys";
    type Output = Vec<Bytes>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let exists = |reader: &Reader<'_>, key: &Bytes| Ok(reader.get(key).map_err(of_storage)?.is_some());
        replica.read_current_rows(|reader| try_filter(&self.keys, |key| exists(reader, key))).await
    }
}

fn try_filter<T: Clone>(items: &[T], keep: impl Fn(&T) -> Result<bool>) -> Result<Vec<T>> {
    items.iter().filter_map(|item| keep(item).map(|keep| keep.then(|| item.clone())).transpose()).collect()
}
