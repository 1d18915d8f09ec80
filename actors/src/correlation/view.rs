//! Keyed signals and waits, as the API returns them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use orbit_raft::state_store::read::Reader;
use orbit_wire::api as pb;
use orbit_wire::engine::{KeyedSignalRecord, KeyedSignalState, Subscription, TopicState};

use crate::error::Result;
use crate::failure::of_storage;
use crate::storage::correlation::{self, Kind, decode};
use crate::storage::table;

/// Maximum signals of one key that a list reads, and maximum waits.
const SCANNED_MAX: usize = 10_000;

fn state(record: &KeyedSignalRecord) -> String {
    let state = match record.state() {
        KeyedSignalState::Delivered => "delivered",
        KeyedSignalState::Expired => "expired",
        KeyedSignalState::Rejected => "rejected",
        _ if record.execution_id.is_some() => "delivering",
        _ => "kept",
    };
    state.to_owned()
}

pub(super) fn response(record: KeyedSignalRecord) -> pb::SignalByKeyResponse {
    let (state, KeyedSignalRecord { execution_id, expires_at_ms, .. }) = (state(&record), record);
    pb::SignalByKeyResponse { accepted: true, duplicate: false, state, execution_id, expires_at_ms }
}

fn signal(record: KeyedSignalRecord) -> pb::KeyedSignal {
    let state = state(&record);
    let KeyedSignalRecord { name, key, dedup_id, received_at_ms, expires_at_ms, execution_id, error, .. } = record;
    pb::KeyedSignal { signal: name, key, dedup_id, state, received_at_ms, expires_at_ms, execution_id, error }
}

/// The newest undelivered signals of a workflow on one shard.
pub(crate) fn undelivered(reader: &Reader<'_>, workflow: &str, limit: usize) -> Result<Vec<pb::KeyedSignal>> {
    let rows = reader.range(&Kind::Undelivered.range(&[workflow.as_bytes(), &[0]]), limit).map_err(of_storage)?;
    let mut signals = Vec::new();
    for (topic, id) in rows.iter().filter_map(|(key, _)| correlation::signal_parts(key)) {
        signals.extend(table::get(reader, "topics", &Kind::Signal.key(&[topic, id]))?.map(signal));
    }
    Ok(signals)
}

/// The signals and waits of one topic.
pub(crate) fn of_topic(reader: &Reader<'_>, topic: &[u8]) -> Result<pb::ListKeyedSignalsResponse> {
    let rows = |kind: Kind| reader.range(&kind.range(&[topic]), SCANNED_MAX).map_err(of_storage);
    let wait = |Subscription { execution_id, run, unit, signals, since_ms, .. }| pb::KeyedWait {
        execution_id,
        run,
        unit,
        signals,
        since_ms,
    };
    let mut records = BTreeMap::from_iter(rows(Kind::Signal)?);
    // Also read the signals in the topic's queue, because the scan may have ended before it found them all.
    for queued in table::get::<TopicState>(reader, "topics", &Kind::State.key(&[topic]))?.unwrap_or_default().queue {
        let key = Kind::Signal.key(&[topic, &queued.id]);
        records.extend(reader.get(&key).map_err(of_storage)?.map(|row| (key.into(), row)));
    }
    let signals = records.values().map(|row| decode(row).map(signal)).collect::<Result<_>>()?;
    let mut waits: Vec<Subscription> = rows(Kind::Wait)?.iter().map(|(_, row)| decode(row)).collect::<Result<_>>()?;
    waits.sort_by_cached_key(|wait| (wait.since_ms, wait.seq, wait.run, wait.execution_id.clone()));
    waits.dedup();
    Ok(pb::ListKeyedSignalsResponse { signals, waits: waits.into_iter().map(wait).collect(), truncated: false })
}

/// Keeps the newest signals and the oldest waits.
pub(crate) fn truncate(list: &mut pb::ListKeyedSignalsResponse, limit: usize) {
    list.truncated |= list.signals.len().max(list.waits.len()) > limit;
    list.signals.sort_by_key(|signal| Reverse(signal.received_at_ms));
    list.signals.truncate(limit);
    list.waits.truncate(limit);
}
