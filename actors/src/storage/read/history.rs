//! Reads a run's history, or one page of it.

use std::ops::{ControlFlow, RangeInclusive};

use orbit_raft::disk::KeyRange;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::key;
use orbit_raft::state_store::read::Reader;
use serde::{Deserialize, Serialize};
use workflow::command::Token;
use workflow::internal::working::{Event, Recorded};
use workflow::key::{COMPENSATE, DEADLINE, GRACE};
use workflow::value::Payload;

use super::size::Budget;
use super::{ANSWER_BYTES_MAX, not_found};
use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::payloads::{PayloadCache, event_outline, logical_bytes};

/// Maximum stored bytes that one filtered page scans.
const SCANNED_BYTES_MAX: usize = 32 << 20;
/// Limits of a history that is read at once.
pub(crate) const WHOLE_EVENTS_MAX: u64 = 50_000;
pub(crate) const WHOLE_BYTES_MAX: usize = 32 << 20;

/// A page of a history.
#[derive(Debug)]
pub struct HistoryPage {
    /// The execution.
    pub execution_id: String,
    /// The run number.
    pub run: u32,
    /// The events in order. The random part of each task token is removed.
    pub events: Vec<Recorded>,
    /// The first event of the next page; absent on the last page.
    pub next: Option<u64>,
}

/// Selects events, and parts of them.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct EventFilter {
    pub(crate) unit: Option<String>,
    pub(crate) omit_payloads: bool,
}

/// An event as sent between nodes: its sequence number and its storage format.
#[derive(Serialize, Deserialize)]
pub(crate) struct WireEvent(#[serde(with = "wire_event")] pub(crate) Recorded);

/// Like [`WireEvent`], for `#[serde(with)]`.
pub(super) mod wire_event {
    use bytes::Bytes;
    use serde::de::Error as _;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use workflow::internal::working::Recorded;

    use crate::history::{decode_event, encode_event};

    pub(crate) fn serialize<S: Serializer>(recorded: &Recorded, serializer: S) -> Result<S::Ok, S::Error> {
        (recorded.seq, encode_event(recorded)).serialize(serializer)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>, T: From<Recorded>>(deserializer: D) -> Result<T, D::Error> {
        let (seq, bytes) = <(u64, Bytes)>::deserialize(deserializer)?;
        decode_event(seq, &bytes).map(T::from).map_err(D::Error::custom)
    }
}

/// Up to `limit` events starting at `from`, within the response size limit.
pub(crate) fn history(group: &GroupHandle, id: &str, run: u32, from: u64, limit: usize) -> Result<HistoryPage> {
    let id_bytes = id.as_bytes();
    let range = KeyRange { from: key::event(id_bytes, run, from), to: key::events(id_bytes, run).to };
    let (mut rows, mut bytes, mut more) = (Vec::new(), 0, false);
    let mut events = group.read(|reader| {
        let scanned = reader.scan(&range, |key, value| {
            // Stop reading at an estimated JSON size of twice the logical size. The exact size is measured below.
            bytes += 2 * logical_bytes(value);
            if rows.len() >= limit || !rows.is_empty() && bytes > ANSWER_BYTES_MAX {
                more = true;
                return ControlFlow::Break(());
            }
            rows.push((seq_of(key), value.to_vec()));
            ControlFlow::Continue(())
        });
        scanned.map_err(of_storage)?;
        decode_events(reader, (id, run), &rows)
    })?;
    events.truncate(Budget::leading(&events));
    let next = events.last().map(|last| last.seq + 1).filter(|_| more || events.len() < rows.len());
    Ok(HistoryPage { execution_id: id.to_owned(), run, events, next })
}

/// The whole history of an execution's newest run. `None` if it exceeds the limits.
pub(crate) fn whole_history(reader: &Reader<'_>, id: &str) -> Result<Option<Vec<Recorded>>> {
    let position = reader.position(id.as_bytes()).map_err(of_storage)?.ok_or_else(|| not_found(id, None))?;
    if position.seq > WHOLE_EVENTS_MAX {
        return Ok(None);
    }
    let (mut rows, mut bytes) = (Vec::new(), 0);
    let scanned = reader.scan(&key::events(id.as_bytes(), position.run), |key, value| {
        bytes += logical_bytes(value);
        rows.push((seq_of(key), value.to_vec()));
        if bytes > WHOLE_BYTES_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    scanned.map_err(of_storage)?;
    (bytes <= WHOLE_BYTES_MAX).then(|| decode_events(reader, (id, position.run), &rows)).transpose()
}

/// The events of a run with these sequence numbers.
pub(crate) fn events(reader: &Reader<'_>, run: (&str, u32), seqs: RangeInclusive<u64>) -> Result<Vec<Recorded>> {
    let [from, to] = [*seqs.start(), seqs.end() + 1].map(|seq| key::event(run.0.as_bytes(), run.1, seq));
    let mut rows = Vec::new();
    let scanned = reader.scan(&KeyRange { from, to }, |key, value| {
        rows.push((seq_of(key), value.to_vec()));
        ControlFlow::Continue(())
    });
    scanned.map_err(of_storage)?;
    decode_events(reader, run, &rows)
}

pub(super) fn decode_events(reader: &Reader<'_>, run: (&str, u32), rows: &[(u64, Vec<u8>)]) -> Result<Vec<Recorded>> {
    let mut payloads = PayloadCache::default();
    let events = rows.iter().map(|(seq, value)| {
        let mut recorded = event_outline(*seq, value)?;
        payloads.resolve(reader, run, value, &mut recorded).map_err(of_storage)?;
        Ok(without_secrets(recorded))
    });
    events.collect()
}

pub(crate) fn seq_of(key: &[u8]) -> u64 {
    key.last_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// Like [`history`], with a filter. A page also ends at the scan limit, so it can be empty without being the last.
pub(crate) fn filtered_history(
    group: &GroupHandle,
    id: &str,
    run: u32,
    from: u64,
    limit: usize,
    filter: &EventFilter,
) -> Result<HistoryPage> {
    let range = KeyRange { from: key::event(id.as_bytes(), run, from), to: key::events(id.as_bytes(), run).to };
    let (mut events, mut budget, mut bytes) = (Vec::new(), Budget::new(), 0);
    let mut payloads = PayloadCache::default();
    // Returns false if the event belongs to the next page.
    let mut add = |reader: &Reader<'_>, seq, value: &[u8]| -> Result<bool> {
        if events.len() >= limit || bytes >= SCANNED_BYTES_MAX {
            return Ok(false);
        }
        bytes += value.len();
        let mut recorded = event_outline(seq, value)?;
        if filter.unit.as_ref().is_some_and(|unit| !concerns(&recorded.event, unit)) {
            return Ok(true);
        }
        if filter.omit_payloads {
            clear_payloads(&mut recorded.event);
        } else {
            payloads.resolve(reader, (id, run), value, &mut recorded).map_err(of_storage)?;
        }
        let fits = budget.take(&recorded) || events.is_empty();
        events.extend(fits.then(|| without_secrets(recorded)));
        Ok(fits)
    };
    let mut next = Ok(None);
    let mut visit = |reader: &Reader<'_>, key: &[u8], value: &[u8]| {
        let seq = seq_of(key);
        next = add(reader, seq, value).map(|is_added| (!is_added).then_some(seq));
        if matches!(next, Ok(None)) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    group.read(|reader| reader.scan(&range, |key, value| visit(reader, key, value))).map_err(of_storage)?;
    Ok(HistoryPage { execution_id: id.to_owned(), run, events, next: next? })
}

/// True if the event is about the unit, one of its timers or, for a block, one of its attempts.
fn concerns(event: &Event, unit: &str) -> bool {
    match event {
        Event::WorkflowRedriven(event) => event.steps.iter().any(|step| **step == *unit),
        // This event names the unit that was being compensated.
        Event::CompensationFailed(event) => *event.step == *unit.strip_prefix(COMPENSATE).unwrap_or(unit),
        _ => event.step().is_some_and(|step| {
            let owner = step.strip_prefix(DEADLINE).or(step.strip_prefix(GRACE)).unwrap_or(step);
            workflow::key::unit_of(owner) == unit
        }),
    }
}

pub(super) fn clear_payloads(event: &mut Event) {
    match event {
        Event::WorkflowCreated(event) => event.input = Payload::null(),
        Event::WorkflowContinuedAsNew(event) => event.input = Payload::null(),
        Event::WorkflowCompleted(event) => event.output = Payload::null(),
        Event::SignalReceived(event) => event.payload = Payload::null(),
        Event::StepFanOut(event) => event.items = Vec::new(),
        Event::StepAdded(event) => event.input = None,
        Event::ItemCorrected(event) => event.item = event.item.as_ref().map(|_| Payload::null()),
        Event::StepScheduled(event) => event.input = None,
        Event::StepSucceeded(event) => event.output = None,
        Event::WorkflowRedriven(event) => (event.output, event.input) = (None, None),
        Event::StepAttemptFailed(event) => event.error.details = None,
        Event::StepFailed(event) => event.error.details = None,
        Event::StepSuspended(event) => event.error.details = None,
        Event::CompensationFailed(event) => event.error.details = None,
        Event::WorkflowFailed(event) => event.error.details = None,
        Event::StepClosing(event) => {
            event.output = None;
            event.error.iter_mut().for_each(|error| error.details = None);
        }
        Event::HandlerStarted(event) => {
            event.event = None;
            event.failure.iter_mut().for_each(|failure| failure.details = None);
        }
        Event::HandlerFinished(event) => {
            event.result = None;
            event.error.iter_mut().for_each(|error| error.details = None);
        }
        _ => {}
    }
}

/// Removes the nonce from tokens, so that readers of a history cannot complete its tasks.
pub(super) fn without_secrets(mut recorded: Recorded) -> Recorded {
    let token = match &mut recorded.event {
        Event::StepDispatched(event) => &mut event.token,
        Event::StaleResultIgnored(event) => &mut event.token,
        _ => return recorded,
    };
    if let Ok(parsed) = token.parse::<Token>() {
        *token = Token { nonce: [0; 8], ..parsed }.to_string();
    }
    recorded
}
