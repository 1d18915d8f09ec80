//! Scans all rows of a shard in chunks.

use std::ops::ControlFlow;
use std::sync::Arc;

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_raft::state_store::read::Reader;

use super::callbacks::CallbackCheck;
use super::index::{self, Indexes};
use super::limits::{self, LimitCheck};
use super::messages::MessageCheck;
use super::{Findings, Rule, Scope, run};
use crate::definitions::Definitions;
use crate::error::Result;
use crate::failure::of_storage;
use crate::id::shard_of;
use crate::storage::awaited::WaitingUnit;
use crate::storage::table;

/// Maximum executions per chunk.
const EXECUTIONS: usize = 32;
/// A chunk also ends after this many events.
const EVENTS: u64 = 5_000;

#[derive(Debug)]
enum Stage {
    /// The scan is reading the executions, and continues at this key.
    Executions(Vec<u8>),
    /// The scan is reading an index table, and continues at this key.
    Index(usize, Vec<u8>),
    /// The scan is reading the schedules, and continues at this key.
    Schedules(Vec<u8>),
    /// The scan is reading the deliveries of webhooks, and continues at this key.
    Deliveries(Vec<u8>),
    /// The scan is reading the batches, and continues at this key.
    Batches(Vec<u8>),
    /// The scan is reading the counts for charts, and continues at this key.
    Activity(Vec<u8>),
    /// The scan is reading the tombstones, and continues at this key.
    Tombstones(Vec<u8>),
    /// The scan is reading the change feed, and continues at this key.
    Changes(Vec<u8>),
    /// The scan is reading the claims and permits, and continues at this key.
    Limits(Vec<u8>),
    /// The scan is reading the topics and completion tokens, and continues at this key.
    Callbacks(Vec<u8>),
    /// The scan reads the outbox and inbox next.
    Messages,
    Done,
}

/// A scan of one shard. All chunks must be read from the same snapshot.
#[derive(Debug)]
pub(crate) struct Scan {
    shard: (u16, u16),
    stage: Stage,
    indexes: Indexes,
    pub(crate) findings: Findings,
    /// Units that wait for another execution. The caller checks and clears them after each chunk.
    pub(crate) awaited: Vec<WaitingUnit>,
    /// The parent units of running children. The caller checks and clears them after each chunk.
    pub(crate) parents: Vec<WaitingUnit>,
    pub(crate) limits: LimitCheck,
    pub(crate) callbacks: CallbackCheck,
    pub(crate) messages: MessageCheck,
    /// Number of executions scanned so far.
    pub(crate) executions: u64,
    pub(crate) runs: u64,
    pub(crate) events: u64,
}

impl Scan {
    /// Starts a scan. `shard` is the shard id and the shard count.
    pub(crate) fn new(shard: (u16, u16)) -> Self {
        let first = KeyRange::prefix(&ordered(Table::POSITION, &[])).from;
        Self {
            shard,
            stage: Stage::Executions(first),
            indexes: Indexes::default(),
            findings: Findings::default(),
            awaited: Vec::new(),
            parents: Vec::new(),
            limits: LimitCheck::default(),
            callbacks: CallbackCheck::default(),
            messages: MessageCheck::default(),
            executions: 0,
            runs: 0,
            events: 0,
        }
    }

    /// Checks the next chunk. Returns true if there is more.
    ///
    /// # Errors
    /// The disk cannot be read. Undecodable rows are findings instead.
    pub(crate) fn next_chunk(&mut self, reader: &Reader<'_>, definitions: &Definitions) -> Result<bool> {
        self.stage = match std::mem::replace(&mut self.stage, Stage::Done) {
            Stage::Executions(from) => match self.scan_executions(reader, definitions, from)? {
                Some(from) => Stage::Executions(from),
                None => Stage::Index(0, Vec::new()),
            },
            Stage::Index(table, from) => match self.indexes.scan_chunk(reader, table, from, &mut self.findings)? {
                Some(from) => Stage::Index(table, from),
                None if table + 1 < index::TABLES => Stage::Index(table + 1, Vec::new()),
                None => Stage::Schedules(crate::storage::schedule::all().from),
            },
            Stage::Schedules(from) => super::schedules::scan_chunk(reader, from, &mut self.findings)?
                .map_or(Stage::Deliveries(Vec::new()), Stage::Schedules),
            Stage::Deliveries(from) => {
                if self.shard.0 == 0 && from.is_empty() {
                    definitions.meta().read(|meta| super::webhooks::check_catalog(meta, &mut self.findings));
                    super::cluster_rows::check(definitions.meta(), &mut self.findings);
                }
                super::webhooks::scan_chunk(reader, from, &mut self.findings)?
                    .map_or_else(|| Stage::Batches(table::batches().from), Stage::Deliveries)
            }
            Stage::Batches(from) => super::batches::scan_chunk(reader, from, &mut self.findings)?
                .map_or_else(|| Stage::Activity(crate::storage::activity::all().from), Stage::Batches),
            Stage::Activity(from) => super::activity::scan_chunk(reader, from, &mut self.findings)?
                .map_or_else(|| Stage::Tombstones(crate::storage::tombstones::all().from), Stage::Activity),
            Stage::Tombstones(from) => super::tombstones::scan_chunk(reader, from, &mut self.findings)?
                .map_or_else(|| Stage::Changes(crate::storage::changes::all().from), Stage::Tombstones),
            Stage::Changes(from) => super::changes::scan_chunk(reader, from, &mut self.findings)?
                .map_or(Stage::Callbacks(Vec::new()), Stage::Changes),
            Stage::Callbacks(from) => self
                .callbacks
                .scan_chunk(reader, from, &mut self.findings)?
                .map_or(Stage::Limits(Vec::new()), Stage::Callbacks),
            Stage::Limits(from) => {
                self.limits.scan_chunk(reader, from, &mut self.findings)?.map_or(Stage::Messages, Stage::Limits)
            }
            Stage::Messages => {
                self.messages.check(reader, self.shard.1, &mut self.findings)?;
                Stage::Done
            }
            Stage::Done => Stage::Done,
        };
        Ok(!matches!(self.stage, Stage::Done))
    }

    fn scan_executions(
        &mut self,
        reader: &Reader<'_>,
        definitions: &Definitions,
        from: Vec<u8>,
    ) -> Result<Option<Vec<u8>>> {
        let range = KeyRange { from, to: KeyRange::prefix(&ordered(Table::POSITION, &[])).to };
        let (mut keys, mut next) = (Vec::new(), None);
        let scanned = reader.scan(&range, |key, _| {
            if keys.len() < EXECUTIONS {
                keys.push(key.to_vec());
                return ControlFlow::Continue(());
            }
            next = Some(key.to_vec());
            ControlFlow::Break(())
        });
        scanned.map_err(of_storage)?;
        let before = self.events;
        for key in keys {
            if self.events - before > EVENTS {
                return Ok(Some(key));
            }
            match key.get(5..).and_then(table::text) {
                Some((id, [])) => self.execution(reader, definitions, &Arc::from(id))?,
                _ => self.findings.add(
                    Rule::History,
                    Scope::SHARD,
                    key.escape_ascii(),
                    "a key",
                    "the id of an execution",
                ),
            }
        }
        Ok(next)
    }

    fn execution(&mut self, reader: &Reader<'_>, definitions: &Definitions, id: &Arc<str>) -> Result<()> {
        self.executions += 1;
        let (here, shards) = self.shard;
        let belongs = shard_of(id, shards);
        if belongs != here {
            let expected = format!("on shard {belongs}, to which its id belongs");
            self.findings.add(Rule::History, Scope::id(id), "position", format!("on shard {here}"), expected);
        }
        let position = match reader.position(id.as_bytes()) {
            Ok(Some(position)) => position,
            Ok(None) => return Ok(()),
            Err(error) => {
                self.findings.add(Rule::History, Scope::id(id), "position", error, "a position");
                return Ok(());
            }
        };
        let rows = reader.range(&table::runs(id), usize::MAX).map_err(of_storage)?;
        let runs: Vec<u32> = rows.iter().filter_map(|(key, _)| table::run_of(key)).collect();
        if runs.last() != Some(&position.run) {
            let expected = format!("run {}, as the position says", position.run);
            self.findings.add(Rule::History, Scope::id(id), "runs", format!("runs {runs:?}"), expected);
        }
        if reader.get(&table::start(id)).map_err(of_storage)?.is_none() {
            self.findings.add(Rule::Fold, Scope::id(id), "start", "nothing", "the start record of the first run");
        }
        for run in runs {
            self.runs += 1;
            let seq = (run == position.run).then_some(position.seq);
            let looked = run::check(reader, definitions, id, run, seq, &mut self.findings)?;
            super::ledger::check_run(reader, definitions, (id, run), &mut self.findings)?;
            self.events += looked.events;
            self.awaited.extend(looked.awaited);
            if let (true, Some((state, record))) = (seq.is_some(), looked.state) {
                self.parents.extend(WaitingUnit::of_child(id, &state));
                limits::check_run(reader, id, &state, &mut self.findings)?;
                self.indexes.check_run(reader, id, &state, &record, &mut self.findings)?;
            }
        }
        Ok(())
    }
}
