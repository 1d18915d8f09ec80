//! Searches a history for the reply to a signal, one page at a time.

use std::sync::Arc;

use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::internal::working::{Event, ReplySearch, SearchEnd, Unanswered};
use workflow::state::RunStatus;
use workflow::value::Payload;

use crate::definitions::Definitions;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::routing::wait::Position;
use crate::routing::{LocalReplica, ReadRegistry, ShardRead};
use crate::storage::payloads::{PayloadCache, event_outline};
use crate::storage::run_snapshot::RunSnapshot;

/// Maximum stored bytes that one read scans.
const SCANNED_BYTES_MAX: usize = 1 << 20;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<FindReply>();
}

/// A search, which each read continues.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FindReply {
    id: Arc<str>,
    dedup_id: Option<String>,
    /// Tells the execution from a later one with its id.
    created_at_ms: Option<u64>,
    pub(crate) run: u32,
    pub(crate) search: ReplySearch,
    /// The last event that the search has seen.
    seen: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ReplyProgress {
    Replied(Payload),
    Unanswered,
    /// There are more events to read.
    Partial,
    /// The history ends at this position.
    Pending(Position),
}

impl ShardRead for FindReply {
    const NAME: &'static str = "execution.find_reply";
    type Output = (Self, ReplyProgress);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let (mut next, definitions) = (self.clone(), &replica.router.definitions);
        let progress = replica.read(|group| group.read(|reader| next.advance(reader, definitions))).await?;
        Ok((next, progress))
    }
}

impl FindReply {
    pub(crate) fn new(id: Arc<str>, run: u32, seq: u64, dedup_id: Option<String>) -> Self {
        Self { id, dedup_id, created_at_ms: None, run, search: ReplySearch::new(seq), seen: seq }
    }

    fn advance(&mut self, reader: &Reader<'_>, definitions: &Definitions) -> Result<ReplyProgress> {
        let id = Arc::clone(&self.id);
        let run = RunSnapshot::open(reader, &id, Some(self.run))?;
        let (head, mut bytes) = (run.head(), 0);
        let signal = self.check_signal(reader, head.first_created_at_ms)?;
        let position = reader.position(id.as_bytes()).map_err(of_storage)?.map(|at| (at.run, at.seq));
        for seq in self.seen + 1..=head.seq {
            let row = self.event(reader, self.run, seq)?.ok_or_else(|| of_storage("an event is missing"))?;
            let mut recorded = event_outline(seq, &row)?;
            match self.search.advance(&recorded) {
                Some(SearchEnd::Replied) => {
                    PayloadCache::default()
                        .resolve(reader, (&id, self.run), &row, &mut recorded)
                        .map_err(of_storage)?;
                    let Event::StepSucceeded(event) = recorded.event else { return Err(of_storage("not a reply")) };
                    return Ok(ReplyProgress::Replied(event.output.unwrap_or_else(Payload::null)));
                }
                Some(SearchEnd::Unanswered) => return Ok(ReplyProgress::Unanswered),
                Some(SearchEnd::Carried(later)) => {
                    // The carried signals follow `WorkflowCreated`, possibly over several commits.
                    let (run, seq) = (self.run + 1, 1 + head.unconsumed_signals.saturating_sub(later));
                    if position < Some((run, seq)) && !self.has_ended(reader)? {
                        return Ok(ReplyProgress::Pending(position));
                    }
                    (self.run, self.search, self.seen) = (run, ReplySearch::new(seq), seq);
                    return Ok(ReplyProgress::Partial);
                }
                None => (self.seen, bytes) = (seq, bytes + row.len()),
            }
            if bytes >= SCANNED_BYTES_MAX {
                return Ok(ReplyProgress::Partial);
            }
        }
        let definition = definitions.by_hash(&run.record().definition_hash)?;
        if let Some(steps) = definition.as_ref().and_then(|definition| definition.replying_steps(&signal)) {
            self.check_steps(&run, &steps)?;
        }
        Ok(if self.search.unanswered.is_some() { ReplyProgress::Unanswered } else { ReplyProgress::Pending(position) })
    }

    /// Gives up if all steps that could reply have ended. A signal that is still buffered may reach the next run.
    fn check_steps(&mut self, run: &RunSnapshot<'_>, steps: &[&str]) -> Result<()> {
        let mut error = None;
        for step in steps {
            match run.unit(step)?.filter(|unit| unit.is_resolved() && self.search.receiver.is_some()) {
                Some(unit) => error = error.or(unit.error),
                None => return Ok(()),
            }
        }
        let reason = if steps.is_empty() { "no step replies to this signal" } else { "no step is left to reply" };
        self.search.unanswered.get_or_insert(Unanswered::new(reason.to_owned(), error.as_ref()));
        Ok(())
    }

    fn has_ended(&self, reader: &Reader<'_>) -> Result<bool> {
        let status = RunSnapshot::open(reader, &self.id, None)?.head().status;
        Ok(!matches!(status, RunStatus::Running | RunStatus::Continued))
    }

    /// Returns the signal's name.
    fn check_signal(&mut self, reader: &Reader<'_>, created_at_ms: u64) -> Result<String> {
        let (run, seq) = (self.run, self.search.seq);
        let event = self.event(reader, run, seq)?.map(|row| event_outline(seq, &row)).transpose()?;
        if let Some(Event::SignalReceived(signal)) = event.map(|recorded| recorded.event)
            && (self.dedup_id.is_none() || self.dedup_id == signal.dedup_id)
            && *self.created_at_ms.get_or_insert(created_at_ms) == created_at_ms
        {
            return Ok(signal.signal);
        }
        let advice = "pass the `run` and `seq` from the response to the signal";
        Err(Error::new(Code::NotFound, format!("event {seq} of run {run} of {} is not that signal; {advice}", self.id)))
    }

    fn event(&self, reader: &Reader<'_>, run: u32, seq: u64) -> Result<Option<bytes::Bytes>> {
        reader.get(&key::event(self.id.as_bytes(), run, seq)).map_err(of_storage)
    }
}
