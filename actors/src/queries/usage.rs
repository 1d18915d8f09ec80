//! The executions, queued tasks and stored bytes of each workflow, from a bounded scan.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use orbit_wire::api::{Usage, WorkflowUsage};
use orbit_wire::engine::{ListRow, StartRecord, Status};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::failure::of_storage;
use crate::routing::{LocalReplica, ReadRegistry, Router, ShardRead};
use crate::storage::table;
use crate::wire_format::Proto;

/// Maximum rows per table and shard.
const ROWS_MAX: usize = 200_000;
/// Executions that are measured per workflow and shard. They are in hash order, so the sample is unbiased.
const SAMPLE_MAX: u64 = 100;
/// Once a shard has read this much, it measures only one execution per workflow. It also bounds each measurement.
const SAMPLE_BYTES_MAX: u64 = 64 << 20;
const CONCURRENT_SHARDS: usize = 2;

pub(super) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadUsage>();
}

impl Router {
    pub(crate) async fn usage(self: &Arc<Self>) -> Result<Usage> {
        let read = |shard| async move { self.shard_at(shard).read(ReadUsage {}).await };
        let mut shards = stream::iter(0..self.shard_count()).map(read).buffered(CONCURRENT_SHARDS);
        let mut totals = Totals::default();
        while let Some(Proto(shard)) = shards.try_next().await? {
            totals.at_least |= shard.at_least;
            for part in shard.workflows {
                let total = totals.of(part.workflow);
                total.executions += part.executions;
                total.open += part.open;
                total.queued_tasks += part.queued_tasks;
                total.stored_bytes += part.stored_bytes;
                total.estimated |= part.estimated;
            }
        }
        Ok(totals.finish())
    }
}

#[derive(Default)]
struct Totals {
    workflows: BTreeMap<String, WorkflowUsage>,
    at_least: bool,
}

impl Totals {
    fn of(&mut self, workflow: String) -> &mut WorkflowUsage {
        self.workflows.entry(workflow).or_default()
    }

    fn finish(self) -> Usage {
        let named = self.workflows.into_iter().map(|(workflow, usage)| WorkflowUsage { workflow, ..usage });
        let mut workflows: Vec<_> = named.collect();
        workflows.sort_by_key(|usage| Reverse(usage.stored_bytes));
        Usage { workflows, at_least: self.at_least, ..Default::default() }
    }
}

#[derive(Serialize, Deserialize)]
struct ReadUsage {}

impl ShardRead for ReadUsage {
    const NAME: &'static str = "usage";
    type Output = Proto<Usage>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let group = replica.up_to_date().await?.clone();
        let scanned = replica.router.budgets.reads.for_scan(move || group.read(of_shard)).await;
        scanned.ok_or_else(|| of_storage("scanning the executions failed"))?.map(Proto)
    }
}

fn of_shard(reader: &Reader<'_>) -> Result<Usage> {
    let (mut totals, mut samples, mut read_bytes) = (Totals::default(), BTreeMap::<String, u64>::new(), 0);
    totals.at_least |= visit(reader, &table::all_starts(), |key, row| {
        let start: StartRecord = table::decode("starts", row).map_err(of_storage)?;
        let (sampled, usage) = (samples.entry(start.workflow.clone()).or_default(), totals.of(start.workflow));
        usage.executions += 1;
        if *sampled == 0 || (*sampled < SAMPLE_MAX && read_bytes < SAMPLE_BYTES_MAX) {
            let bytes = stored_bytes(reader, table::start_id(key).unwrap_or_default())?;
            (*sampled, read_bytes) = (*sampled + 1, read_bytes + bytes);
            usage.stored_bytes += bytes;
            totals.at_least |= bytes >= SAMPLE_BYTES_MAX;
        }
        Ok(())
    })?;
    for (workflow, sampled) in samples {
        let usage = totals.of(workflow);
        usage.stored_bytes = usage.stored_bytes * usage.executions / sampled;
        usage.estimated = sampled < usage.executions;
    }
    totals.at_least |= visit(reader, &table::whole_list(), |_, row| {
        let row: ListRow = table::decode("list", row).map_err(of_storage)?;
        let is_open = matches!(row.status(), Status::Running | Status::Paused | Status::Continued);
        totals.of(row.workflow).open += u64::from(is_open);
        Ok(())
    })?;
    totals.at_least |= visit(reader, &table::all_ready(), |key, _| {
        let (_, _, unit) = table::ready_parts(key).ok_or_else(|| of_storage("a ready key is corrupt"))?;
        if let Some(start) = table::get::<StartRecord>(reader, "starts", &table::start(&unit.execution_id))? {
            totals.of(start.workflow).queued_tasks += 1;
        }
        Ok(())
    })?;
    Ok(totals.finish())
}

/// Visits up to [`ROWS_MAX`] rows. Returns true if there are more.
fn visit(reader: &Reader<'_>, range: &KeyRange, mut each: impl FnMut(&[u8], &[u8]) -> Result<()>) -> Result<bool> {
    let (mut rows, mut result) = (0, Ok(false));
    let scanned = reader.scan(range, |key, row| {
        rows += 1;
        result = if rows > ROWS_MAX { Ok(true) } else { each(key, row).map(|()| false) };
        if matches!(result, Ok(false)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.map_err(of_storage).and(result)
}

fn stored_bytes(reader: &Reader<'_>, id: &str) -> Result<u64> {
    let mut bytes = 0;
    for range in [key::all_events(id.as_bytes()), table::run_states(id), table::runs(id), table::signals(id)] {
        let scanned = reader.scan(&range, |key, row| {
            bytes += (key.len() + row.len()) as u64;
            if bytes < SAMPLE_BYTES_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        scanned.map_err(of_storage)?;
    }
    Ok(bytes)
}
