//! Caches the span builders of recently active runs. The builder of an idle run is evicted, and is rebuilt from the
//! history when the run continues.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use opentelemetry_sdk::trace::SpanData;
use orbit_raft::Part;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::key::event as event_key;
use orbit_wire::engine::RunRecord;
use orbit_wire::store::precondition::Check;
use orbit_wire::store::write::Op;
use tokio::time::Instant;
use workflow::event::Seq;
use workflow::internal::working::{Event, Recorded, RunState, WorkflowCreated};
use workflow::internal::{Envelope, PayloadRef};
use workflow::state::RowError;
use workflow::value::Payload;

use super::Tracing;
use super::builder::SpanBuilder;
use super::ids::RunIds;
use super::span::SpanFactory;
use crate::definitions::Definitions;
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::payloads::{self, event_outline};
use crate::storage::rows::RunRows;
use crate::storage::{annotations, read, table};

/// A run is evicted after this long without events.
const IDLE_MAX: Duration = Duration::from_secs(30);
/// Runs kept per shard.
const RUNS_MAX: usize = 1_024;
/// Open units kept per shard for runs that had no event in the last round. Each takes 1 to 5 KiB.
const OPEN_UNITS_MAX: usize = 4_096;
/// A history up to this length is replayed from its start, without looking for a later starting point.
const SHORT_HISTORY: Seq = 64;
/// Events read at a time while rebuilding.
const PAGE: u64 = 1_000;
/// Stands for a payload whose run was deleted before its span was exported.
const DELETED_PAYLOAD: &str = r#""(deleted)""#;

pub(crate) struct ActiveRuns {
    group: GroupHandle,
    definitions: Definitions,
    tracing: Tracing,
    runs: HashMap<String, ActiveRun>,
    round_began: Instant,
}

struct ActiveRun {
    number: u32,
    /// The builder has seen the events `from..next`.
    from: Seq,
    next: Seq,
    last_used: Instant,
    /// The run's span builder. It is absent if the run is not sampled.
    builder: Option<Box<SpanBuilder>>,
}

impl ActiveRuns {
    pub(crate) fn new(group: GroupHandle, definitions: Definitions, tracing: Tracing) -> Self {
        Self { group, definitions, tracing, runs: HashMap::new(), round_began: Instant::now() }
    }

    /// Ends a round of the exporter.
    pub(crate) fn evict_idle(&mut self) {
        let now = Instant::now();
        let round_began = std::mem::replace(&mut self.round_began, now);
        // Keep the runs of this round whatever their size, because rebuilding one reads its history.
        let idle = self.runs.values().filter(|run| run.last_used < round_began);
        let excess =
            newest_excess(idle.filter_map(|run| Some((run.last_used, run.builder.as_ref()?.open_units()))).collect());
        self.runs.retain(|_, run| now - run.last_used < IDLE_MAX && Some(run.last_used) > excess);
    }

    fn make_room(&mut self) {
        if self.runs.len() >= RUNS_MAX {
            let mut times: Vec<_> = self.runs.values().map(|run| run.last_used).collect();
            let median = *times.select_nth_unstable(RUNS_MAX / 2).1;
            self.runs.retain(|_, run| run.last_used > median);
        }
    }

    /// Adds the spans that end in this part of an applied entry.
    pub(crate) fn apply(&mut self, part: &Part, spans: &mut Vec<SpanData>) -> Result<()> {
        self.evict_if_migrated(part);
        let Some(first) = first_seq(part) else { return Ok(()) };
        let id = std::str::from_utf8(&part.execution_id).map_err(of_storage)?;
        let known = self.runs.remove_entry(id).filter(|(_, run)| (run.number, run.next) == (part.run, first));
        let (id, mut run) = match known {
            Some(known) => known,
            None => match self.load(id, part, first)? {
                Some(run) => (id.to_owned(), run),
                None => return Ok(()),
            },
        };
        if run.builder.is_some() {
            let events = (first..).zip(&part.events).map(|(seq, bytes)| self.decode(&id, part, seq, bytes));
            let events = events.collect::<Result<Vec<_>>>()?;
            self.extend(&id, &mut run, &events, spans)?;
            if events.last().is_some_and(|last| last.event.is_terminal()) {
                return Ok(());
            }
        }
        (run.next, run.last_used) = (first + part.events.len() as u64, Instant::now());
        self.make_room();
        self.runs.insert(id, run);
        Ok(())
    }

    /// A builder holds the run's definition, so it is rebuilt when the run's record changes.
    fn evict_if_migrated(&mut self, part: &Part) {
        let Some(id) = std::str::from_utf8(&part.execution_id).ok().filter(|id| self.runs.contains_key(*id)) else {
            return;
        };
        let key = table::run(id, part.run);
        if part.writes.iter().any(|write| matches!(&write.op, Some(Op::Put(put)) if put.key == key)) {
            self.runs.remove(id);
        }
    }

    /// Updates `created` to the workflow version that the run had after `part`, if the run had been migrated by then.
    fn apply_migrations(&self, id: &str, part: &Part, first: Seq, created: &mut WorkflowCreated) -> Result<()> {
        let row = self.group.read(|reader| reader.get(&table::run(id, part.run))).map_err(of_storage)?;
        let Some(row) = row else { return Ok(()) };
        let record: RunRecord = table::decode("runs", &row).map_err(of_storage)?;
        let end = first + part.events.len() as u64;
        if let Some((_, migration)) = annotations::migrations(&record.annotations).filter(|(seq, _)| *seq < end).last()
        {
            created.version.clone_from(&migration.version);
            created.definition_hash.clone_from(&migration.definition_hash);
        }
        Ok(())
    }

    /// Decodes an event of the log. Its large payloads are read only if spans include them.
    fn decode(&self, id: &str, part: &Part, seq: Seq, bytes: &[u8]) -> Result<Recorded> {
        let mut recorded = event_outline(seq, bytes)?;
        if self.tracing.payloads {
            let envelope = Envelope::open(bytes).map_err(of_storage)?;
            envelope.resolve(&mut recorded, |reference| self.payload(id, part, reference)).map_err(of_storage)?;
        }
        Ok(recorded)
    }

    /// Finds a payload in the part, or else in the state. The run may have been deleted since the part was applied.
    fn payload(&self, id: &str, part: &Part, reference: &PayloadRef) -> Result<Payload, RowError> {
        let key = payloads::key(id, part.run, &reference.sha256);
        let written = part.writes.iter().find_map(|write| match &write.op {
            Some(Op::Put(put)) if put.key == key => Some(put.value.clone()),
            _ => None,
        });
        let row = if written.is_some() { Ok(written) } else { self.group.read(|reader| reader.get(&key)) };
        match row.map_err(|error| RowError::Unreadable(error.to_string()))? {
            Some(row) => payloads::decode(reference, Some(&row)),
            None => Ok(Payload::stored(DELETED_PAYLOAD)),
        }
    }

    fn stored_event(&self, part: &Part, seq: Seq) -> Result<Option<Bytes>> {
        self.group.read(|reader| reader.get(&event_key(&part.execution_id, part.run, seq))).map_err(of_storage)
    }

    /// Creates the cache entry of the run that a log entry part belongs to. Returns `None` if the run has been deleted,
    /// or the part was skipped because its precondition failed.
    fn load(&self, id: &str, part: &Part, first: Seq) -> Result<Option<ActiveRun>> {
        let creation = if first == 1 { part.events.first().cloned() } else { self.stored_event(part, 1)? };
        let Some(creation) = creation else { return Ok(None) };
        let Recorded { timestamp_ms, event, .. } = event_outline(1, &creation)?;
        let Event::WorkflowCreated(mut created) = event else {
            return Err(of_storage("a history lacks its first event"));
        };
        let created_at_ms = created.first_created_at_ms.unwrap_or(timestamp_ms);
        let ids = RunIds::new(id, created_at_ms, created.run, created.parent.as_ref(), created.traceparent.as_deref());
        let mut run =
            ActiveRun { number: part.run, from: first, next: first, last_used: Instant::now(), builder: None };
        if self.tracing.samples(ids.trace) {
            if self.stored_event(part, first)?.is_some_and(|stored| Some(&stored) != part.events.first()) {
                return Ok(None);
            }
            self.apply_migrations(id, part, first, &mut created)?;
            let definition = self.definitions.by_hash(&created.definition_hash)?;
            let factory = SpanFactory::new(ids, id, &created, definition, self.tracing.payloads);
            run.builder = Some(Box::new(SpanBuilder::new(factory)));
        }
        Ok(Some(run))
    }

    /// Applies new events, after replaying as much of the history as their spans need.
    fn extend(&self, id: &str, run: &mut ActiveRun, events: &[Recorded], spans: &mut Vec<SpanData>) -> Result<()> {
        let Some(builder) = &mut run.builder else { return Ok(()) };
        let mut needed = 1;
        if run.from > SHORT_HISTORY {
            let rows = RunRows::outline(self.group.clone(), Arc::from(id), run.number);
            needed =
                RunState::asleep(&rows).map_err(of_storage)?.map_or(1, |state| builder.replay_from(&state, events));
        }
        if needed < run.from {
            // Replay at least twice as many events as last time, which keeps the total cost linear in the history
            // length.
            run.from = needed.min(run.from.saturating_sub(run.next - run.from)).max(1);
            builder.reset();
            let mut seq = run.from;
            while seq < run.next {
                let page = read::history(&self.group, id, run.number, seq, PAGE.min(run.next - seq) as usize)?;
                // An empty page means that the run has been deleted.
                let Some(last) = page.events.last() else { return Ok(()) };
                seq = last.seq + 1;
                page.events.iter().for_each(|recorded| drop(builder.apply(recorded)));
            }
        }
        events.iter().for_each(|recorded| spans.extend(builder.apply(recorded)));
        Ok(())
    }
}

/// The number of a part's first event.
fn first_seq(part: &Part) -> Option<Seq> {
    part.events.first()?;
    match part.preconditions.first()?.check.as_ref()? {
        Check::Position(position) if position.run == part.run => Some(position.seq + 1),
        _ => Some(1),
    }
}

/// The last use of the newest run whose open units no longer fit.
fn newest_excess(mut runs: Vec<(Instant, usize)>) -> Option<Instant> {
    runs.sort_unstable();
    let mut total = 0;
    runs.into_iter().rev().find_map(|(last_used, units)| {
        total += units;
        (total > OPEN_UNITS_MAX).then_some(last_used)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_runs_are_evicted_when_their_open_units_exceed_the_limit() {
        let (began, half) = (Instant::now(), OPEN_UNITS_MAX / 2);
        let at = |seconds| began + Duration::from_secs(seconds);
        assert_eq!(newest_excess(vec![(at(1), half), (at(2), half)]), None);
        assert_eq!(newest_excess(vec![(at(2), half), (at(0), 1), (at(3), 1), (at(1), half)]), Some(at(1)));
    }
}
