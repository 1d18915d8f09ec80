//! Counts the messages and keyed signals that a shard had at some point, and has not delivered yet.

use std::ops::ControlFlow;

use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{KeyedSignalRecord, TopicState};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::failure::of_storage;
use crate::routing::{LocalReplica, ReadRegistry, ShardClient, ShardRead};
use crate::storage::correlation::{self, Kind};
use crate::storage::table;

/// Approximate maximum keyed signals that one read counts.
const SIGNALS_MAX: usize = 100_000;

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<CountUndelivered>();
}

/// A log entry. Later messages and signals are not counted.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Cutoff {
    index: u64,
    time_ms: u64,
}

impl ShardClient {
    /// Returns the count and its cutoff, which is by default the last applied entry.
    pub(crate) async fn undelivered(&self, cutoff: Option<Cutoff>) -> Result<(u64, Cutoff)> {
        self.read(CountUndelivered { cutoff }).await
    }
}

#[derive(Serialize, Deserialize)]
struct CountUndelivered {
    cutoff: Option<Cutoff>,
}

impl ShardRead for CountUndelivered {
    const NAME: &'static str = "undelivered";
    type Output = (u64, Cutoff);

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        let count = |reader: &Reader<'_>| {
            let applied = reader.applied().map_err(of_storage)?;
            let last = applied.map(|applied| Cutoff { index: applied.log_id.index, time_ms: applied.time_ms });
            let cutoff = self.cutoff.or(last).unwrap_or_default();
            Ok((messages(reader, cutoff.index)? + keyed_signals(reader, cutoff.time_ms)?, cutoff))
        };
        replica.read_current_rows(count).await
    }
}

fn messages(reader: &Reader<'_>, until_index: u64) -> Result<u64> {
    let (mut count, last) = (0, until_index.to_be_bytes());
    let scanned = reader.scan(&table::outbox(), |key, _| {
        count += u64::from(table::outbox_parts(key).is_some_and(|(_, number)| number[..last.len()] <= last[..]));
        ControlFlow::Continue(())
    });
    scanned.map(|()| count).map_err(of_storage)
}

/// Counts the signals from each outstanding offer on. A topic has only one of them in the outbox at a time.
fn keyed_signals(reader: &Reader<'_>, until_ms: u64) -> Result<u64> {
    let mut offered = Vec::new();
    let scanned = reader.scan(&Kind::State.range(&[]), |key, row| {
        // Skip an unreadable topic, which delivers nothing.
        if let (Some((_, topic)), Ok(state)) = (correlation::key_parts(key), correlation::decode::<TopicState>(row)) {
            let queue = state.queue.iter().skip_while(|queued| queued.offered_to.is_none());
            offered.extend(queue.map(|queued| Kind::Signal.key(&[topic, &queued.id])));
        }
        if offered.len() < SIGNALS_MAX { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    scanned.map_err(of_storage)?;
    let mut count = 0;
    for key in offered {
        let record: Option<KeyedSignalRecord> = table::get(reader, "topics", &key)?;
        count += u64::from(record.is_some_and(|record| record.received_at_ms <= until_ms));
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<CountUndelivered>("undelivered", r#"{"cutoff":null}"#, r#"[1,{"index":2,"time_ms":3}]"#);
    }
}
