//! Rebuilds the waits of all topics from the subscriptions, which agree with their executions at any log index.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use orbit_raft::Write;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::Message;
use orbit_wire::engine::message::Body;

use super::{Replica, commit};
use crate::correlation::{Topic, to_owner};
use crate::error::Result;
use crate::failure::of_storage;
use crate::random::RandomSource;
use crate::storage::correlation::{self, Kind};
use crate::storage::table;

/// The topic address and signal id of each offer or receipt that is in an outbox.
type InTransit = BTreeSet<(String, Bytes)>;

pub(super) async fn reconcile(shards: &[Replica]) -> Result<()> {
    let mut in_transit = InTransit::new();
    for Replica { group, .. } in shards {
        let visit = |_: &[u8], row: &[u8]| {
            let Message { to, from, body } = table::decode("messages", row).unwrap_or_default();
            in_transit.extend(match body {
                Some(Body::SignalOffer(offer)) => Some((from, offer.signal_id)),
                Some(Body::SignalReceipt(receipt)) => Some((to, receipt.signal_id)),
                _ => None,
            });
            ControlFlow::Continue(())
        };
        group.read(|reader| reader.scan(&table::outbox(), visit)).map_err(of_storage)?;
    }
    for Replica { group, .. } in shards {
        commit(group, group.read(|reader| repairs(reader, group.now_ms(), &in_transit))?).await?;
    }
    Ok(())
}

/// Resets the shard's topics, and sends its subscriptions again. Unreadable rows are left to `admin check`.
fn repairs(reader: &Reader<'_>, now_ms: u64, in_transit: &InTransit) -> Result<Vec<Write>> {
    let rows = |kind: Kind| reader.range(&kind.range(&[]), usize::MAX).map_err(of_storage);
    let reset = |key: &[u8]| {
        let id = correlation::key_parts(key)?.1;
        let mut topic = Topic::open(reader, Bytes::copy_from_slice(id), now_ms, RandomSource::default()).ok()?;
        topic.reset(|signal| in_transit.contains(&(correlation::address(id), signal.clone()))).ok()?;
        Some(topic.finish().part?.writes)
    };
    let subscribe = |row: &[u8]| Some(table::put_message(&to_owner(correlation::decode(row).ok()?, Body::Subscribe)));
    let mut writes: Vec<_> = rows(Kind::State)?.iter().filter_map(|(key, _)| reset(key)).flatten().collect();
    writes.extend(rows(Kind::Subscription)?.iter().filter_map(|(_, row)| subscribe(row)));
    Ok(writes)
}
