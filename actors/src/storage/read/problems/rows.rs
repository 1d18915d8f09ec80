//! Reads the heads and unresolved units of many runs, and limits the work.

use std::ops::ControlFlow;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::read::Reader;
use workflow::internal::RowDetail;
use workflow::internal::working::{ReadRows, RowKind, RunState};
use workflow::state::{RowError, StoredRow, Unit};

use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::read::state::may_be_closing;
use crate::storage::table;

/// Rows and bytes that may still be read.
#[derive(Clone, Copy, Debug)]
pub(super) struct RowBudget {
    rows: usize,
    bytes: usize,
}

impl RowBudget {
    /// The limit of one scan, over all shards.
    const SCAN: Self = Self { rows: 2_000_000, bytes: 512 << 20 };
    /// The limit for the units of one run.
    const RUN: Self = Self { rows: 200_000, bytes: 64 << 20 };
    /// The units that are in memory at a time.
    const CHUNK: Self = Self { rows: 512, bytes: 1 << 20 };

    pub(super) fn divided_by(shares: usize) -> Self {
        Self { rows: Self::SCAN.rows / shares, bytes: Self::SCAN.bytes / shares }
    }

    pub(super) fn is_spent(self) -> bool {
        self.rows == 0 || self.bytes == 0
    }

    pub(super) fn spend(&mut self, row: &[u8]) {
        *self = Self { rows: self.rows.saturating_sub(1), bytes: self.bytes.saturating_sub(row.len()) };
    }

    /// Reads a row and charges for it.
    pub(super) fn get(&mut self, reader: &Reader<'_>, key: &[u8]) -> Result<Option<Bytes>> {
        Ok(reader.get(key).map_err(of_storage)?.inspect(|row| self.spend(row)))
    }
}

/// A head and some units, in the form that `workflow` decodes.
#[derive(Debug)]
struct Chunk {
    head: Bytes,
    units: Vec<StoredRow>,
    failure: OnceLock<RowError>,
}

impl ReadRows for Chunk {
    fn get(&self, kind: RowKind, key: &[u8]) -> Result<Option<Vec<u8>>, RowError> {
        Ok((kind == RowKind::Head && key.is_empty()).then(|| self.head.to_vec()))
    }

    fn scan(&self, kind: RowKind, prefix: &[u8]) -> Result<Vec<StoredRow>, RowError> {
        Ok(self.units.iter().filter(|(key, _)| kind == RowKind::Unit && key.starts_with(prefix)).cloned().collect())
    }

    fn detail(&self) -> RowDetail {
        RowDetail::Outline
    }

    fn fail(&self, error: RowError) {
        self.failure.get_or_init(|| error);
    }

    fn failure(&self) -> Option<RowError> {
        self.failure.get().cloned()
    }
}

fn decode(head: &Bytes, units: Vec<StoredRow>) -> Result<RunState> {
    let rows: Arc<dyn ReadRows> = Arc::new(Chunk { head: head.clone(), units, failure: OnceLock::new() });
    let state = RunState::asleep(&rows).map_err(of_storage)?;
    let state = state.ok_or_else(|| of_storage("the head of the run is missing"))?;
    // Load the units now, so that an unreadable row causes an error.
    let _ = state.units.len();
    rows.failure().map_or(Ok(state), |error| Err(of_storage(error)))
}

/// A run of an execution.
pub(super) struct RunHead<'a> {
    pub(super) id: &'a str,
    pub(super) number: u32,
    /// Only the head is loaded, without large payloads.
    pub(super) state: RunState,
    head: Bytes,
}

impl<'a> RunHead<'a> {
    /// Returns `None` if the shard has no such execution.
    pub(super) fn newest(reader: &Reader<'_>, id: &'a str, budget: &mut RowBudget) -> Result<Option<Self>> {
        let Some(position) = reader.position(id.as_bytes()).map_err(of_storage)? else { return Ok(None) };
        Self::numbered(reader, id, position.run, budget)
    }

    /// Returns `None` if the shard has no such run.
    fn numbered(reader: &Reader<'_>, id: &'a str, number: u32, budget: &mut RowBudget) -> Result<Option<Self>> {
        let head = budget.get(reader, &table::run_state(id, number, RowKind::Head, &[]))?;
        head.map(|head| Ok(Self { id, number, state: decode(&head, Vec::new())?, head })).transpose()
    }

    /// True if the unit waits for its own compensation instead of another attempt.
    pub(super) fn is_closing(&self, reader: &Reader<'_>, key: &str, unit: &Unit) -> bool {
        let row = || reader.get(&table::run_state(self.id, self.number, RowKind::Closing, key.as_bytes()));
        may_be_closing(unit) && matches!(row(), Ok(Some(_)))
    }

    /// Visits the units whose keys start with `prefix`. Returns false if there are too many to visit them all.
    ///
    /// This continues when `budget` is spent, so that the result for a run does not depend on the runs before it.
    pub(super) fn visit_units(
        &self,
        reader: &Reader<'_>,
        prefix: &str,
        budget: &mut RowBudget,
        mut visit: impl FnMut(&str, &Unit),
    ) -> Result<bool> {
        let mut range = KeyRange::prefix(&table::run_state(self.id, self.number, RowKind::Unit, prefix.as_bytes()));
        let (skip, mut run_budget) = (table::run_state_prefix_len(self.id), RowBudget::RUN);
        while !run_budget.is_spent() {
            let (mut units, mut chunk_budget, mut next) = (Vec::new(), RowBudget::CHUNK, None);
            let scanned = reader.scan(&range, |key, row| {
                if chunk_budget.is_spent() {
                    next = Some(key.to_vec());
                    return ControlFlow::Break(());
                }
                for budget in [&mut chunk_budget, &mut run_budget, &mut *budget] {
                    budget.spend(row);
                }
                units.push((key[skip..].to_vec(), row.to_vec()));
                ControlFlow::Continue(())
            });
            scanned.map_err(of_storage)?;
            decode(&self.head, units)?.units.iter().for_each(|(key, unit)| visit(key, unit));
            let Some(next) = next else { return Ok(true) };
            range.from = next;
        }
        Ok(false)
    }
}
