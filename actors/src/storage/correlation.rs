//! The rows of correlation keys (decision 0318).
//!
//! ```text
//!   on the topic's shard
//!   01 │ topic                                          TopicState
//!   02 │ topic │ name 00 │ since u64 │ seq u64 │ run u32 │ id    Subscription: a wait, once per signal name
//!   03 │ topic │ signal id                              KeyedSignalRecord
//!   04 │ workflow 00 │ !received u64 │ topic │ signal id    the index of undelivered signals
//!   06 │ topic │ signal id                              the JSON payload of a queued signal
//!
//!   on the execution's shard
//!   05 │ id 00 │ created u64 │ run u32 │ unit           Subscription, with its key
//! ```

use bytes::Bytes;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, ordered};
use orbit_wire::engine::{KeyedSignalRecord, Subscription};
use sha2::{Digest, Sha256};
use workflow::state::Head;

use super::table::{self, table};
use crate::error::Result;
use crate::failure::of_storage;

const TOPICS: Table = table(22);
/// Length of a topic, and of a signal's id.
pub(crate) const ID_BYTES: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    State = 1,
    Wait = 2,
    Signal = 3,
    Undelivered = 4,
    Subscription = 5,
    Payload = 6,
}

impl Kind {
    pub(crate) fn key(self, parts: &[&[u8]]) -> Vec<u8> {
        ordered(TOPICS, &[&[self as u8], &parts.concat()[..]].concat())
    }

    pub(crate) fn range(self, parts: &[&[u8]]) -> KeyRange {
        KeyRange::prefix(&self.key(parts))
    }
}

pub(crate) fn all() -> KeyRange {
    KeyRange::prefix(&ordered(TOPICS, &[]))
}

/// The kind of a row, and the rest of its key.
pub(crate) fn key_parts(key: &[u8]) -> Option<(Kind, &[u8])> {
    let kinds = [Kind::State, Kind::Wait, Kind::Signal, Kind::Undelivered, Kind::Subscription, Kind::Payload];
    kinds.into_iter().find_map(|kind| Some((kind, key.strip_prefix(&kind.key(&[])[..])?)))
}

/// The topic and signal id with which a key ends.
pub(crate) fn signal_parts(key: &[u8]) -> Option<(&[u8], &[u8])> {
    Some(key.last_chunk::<{ 2 * ID_BYTES }>()?.split_at(ID_BYTES))
}

pub(crate) fn topic_of(workflow: &str, key: &str) -> Bytes {
    hash(workflow, key)
}

/// The id of a signal that has a `dedup_id`.
pub(crate) fn signal_id(name: &str, dedup_id: &str) -> Bytes {
    hash(name, dedup_id)
}

fn hash(name: &str, text: &str) -> Bytes {
    Bytes::copy_from_slice(&Sha256::new_with_prefix(name).chain_update([0]).chain_update(text).finalize()[..ID_BYTES])
}

/// The receiver of a topic's messages, which determines its shard. No execution id has a slash.
pub(crate) fn address(topic: &[u8]) -> String {
    format!("topic/{}", hex::encode(topic))
}

pub(crate) fn topic_at(address: &str) -> Option<Bytes> {
    hex::decode(address.strip_prefix("topic/")?).ok().map(Bytes::from)
}

pub(crate) fn wait_keys(wait: &Subscription) -> impl Iterator<Item = Vec<u8>> {
    let (since, seq, id) = (wait.since_ms.to_be_bytes(), wait.seq.to_be_bytes(), wait.execution_id.as_bytes());
    let run = wait.run.to_be_bytes();
    wait.signals.iter().map(move |name| Kind::Wait.key(&[&wait.topic, name.as_bytes(), &[0], &since, &seq, &run, id]))
}

pub(crate) fn undelivered_key(topic: &[u8], id: &[u8], record: &KeyedSignalRecord) -> Vec<u8> {
    Kind::Undelivered.key(&[record.workflow.as_bytes(), &[0], &(!record.received_at_ms).to_be_bytes(), topic, id])
}

/// The key of a unit's subscription. With an empty `unit`, it is the prefix of all subscriptions of the run.
pub(crate) fn subscription_key(id: &str, head: &Head, unit: &str) -> Vec<u8> {
    unit_key(id, head.first_created_at_ms, head.run, unit)
}

pub(crate) fn subscription_key_of(wait: &Subscription) -> Vec<u8> {
    unit_key(&wait.execution_id, wait.created_at_ms, wait.run, &wait.unit)
}

fn unit_key(id: &str, created_at_ms: u64, run: u32, unit: &str) -> Vec<u8> {
    Kind::Subscription.key(&[id.as_bytes(), &[0], &created_at_ms.to_be_bytes(), &run.to_be_bytes(), unit.as_bytes()])
}

pub(crate) fn decode<M: prost::Message + Default>(row: &[u8]) -> Result<M> {
    table::decode("topics", row).map_err(of_storage)
}
