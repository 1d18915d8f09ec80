//! Adds up the activity of a workflow over all shards. It reads at most one row per shard and interval.

use std::collections::BTreeMap;
use std::sync::Arc;

use orbit_raft::disk::KeyRange;
use orbit_wire::api as pb;
use orbit_wire::engine::ActivityRow;
use serde::{Deserialize, Serialize};

use super::scan::{PreparedQuery, Scan, ScanRequest};
use crate::api::query::ExecutionQuery;
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::routing::{ReadRegistry, Router};
use crate::storage::activity::{self, Period};
use crate::storage::read::ShardSet;
use crate::wire_format::Proto;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<ScanRequest<ReadActivity>>();
}

impl Router {
    pub(crate) async fn activity(self: &Arc<Self>, workflow: &str, period: &str) -> Result<pb::GetActivityResponse> {
        let read = ReadActivity { workflow: workflow.to_owned(), period: period.to_owned() };
        let period = Period::named(period)?;
        let starts_ms: Vec<_> = period.starts_ms(self.now_ms()).collect();
        let deployments = self.definitions.deployments(workflow, starts_ms.first().copied().unwrap_or(0)).await?;
        self.formats.allows(format::ACTIVITY)?;
        let parts = self.scan(&PreparedQuery::plain(ExecutionQuery::default()), read).await?;
        let interval = |start_ms| {
            let mut sum = ActivityRow::default();
            parts.iter().filter_map(|part| part.get(&start_ms)).for_each(|Proto(row)| activity::add(&mut sum, row));
            pb::ActivityInterval {
                start_ms,
                started: sum.started,
                completed: sum.durations.values().sum(),
                failed: sum.failed,
                cancelled: sum.cancelled,
                failed_attempts: sum.failed_attempts,
                duration_p50_ms: activity::percentile_ms(&sum, 50),
                duration_p95_ms: activity::percentile_ms(&sum, 95),
                expected_failures: sum.expected_failures,
                failures_by_code: sum.failures_by_code,
            }
        };
        let intervals = starts_ms.into_iter().map(interval).collect();
        Ok(pb::GetActivityResponse { interval_ms: period.interval_ms, intervals, deployments })
    }
}

#[derive(Clone, Serialize, Deserialize)]
struct ReadActivity {
    workflow: String,
    period: String,
}

impl Scan for ReadActivity {
    const NAME: &'static str = "count.activity";
    /// Sums by the start of their interval.
    type Output = BTreeMap<u64, Proto<ActivityRow>>;

    fn run(&self, shards: &ShardSet, _: &ExecutionQuery) -> Result<Self::Output> {
        let range = KeyRange::prefix(&Period::named(&self.period)?.prefix(&self.workflow));
        let mut sums = Self::Output::new();
        for group in shards.groups.values() {
            for (_, row) in group.read(|reader| reader.range(&range, usize::MAX)).map_err(of_storage)? {
                let row = activity::decode(&row)?;
                activity::add(&mut sums.entry(row.start_ms).or_default().0, &row);
            }
        }
        Ok(sums)
    }
}
