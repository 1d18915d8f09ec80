//! The tables of a shard and their keys.
//!
//! ```text
//!   RUN_STATE  by id    run u32 │ kind u8 │ key       a row of a run, as `workflow` writes it
//!   RUN        by id    run u32                       RunRecord
//!   START      by id                                  StartRecord
//!   LIST       ordered  !created_at u64 │ id          ListRow: newest first
//!   READY      ordered  queue │ order │ unit          ReadyRow: the queues of tasks
//!   TIMER      ordered  due u64 │ kind u8 │ unit      timers by due time
//!   IN_FLIGHT  by id    run u32 │ seq u64             HeldRow: in-flight tasks
//!   UNFINISHED by id    run u32                       the run has an incomplete split decision
//!   OUTBOX     ordered  slot u16 │ number             Message: unacknowledged, numbered by the log
//!   INBOX      ordered  slot u16 │ shard u16          watermark: the last message number from that shard
//!   SIGNAL     by id    name 00 dedup_id              SignalRecord: signal deduplication
//!   SEARCH     ordered  see `search_index`            the search index
//!   EXPIRY     ordered  see `expiry`                  the expiry index
//!   BATCH      by id                                  BatchRecord: one action on many executions
//!
//!   queue = task 00 version 00 language 00            order = priority u8 │ turn u64 │ since u64 │ seq u64
//!   unit  = id 00 │ run u32 │ key
//! ```
//!
//! The metadata group:
//!
//! ```text
//!   DEFINITION ordered  name 00 version               DefinitionRecord
//!   BY_HASH    ordered  hash                          DefinitionName
//!   CLUSTER    ordered  (nothing)                     ClusterRecord, see `format`
//! ```
//!
//! Names, versions and ids hold no zero byte.

mod meta;
mod row;

use std::sync::Arc;

use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, hashed, ordered, slot_of};
use orbit_raft::state_store::read::Reader;
use orbit_wire::store::{Put, write};
use workflow::event::Queue;
use workflow::internal::working::RowKind;
use workflow::key::Key;

use super::{Order, UnitRef};
use crate::failure::of_storage;
use crate::id::ShardId;
use row::FORMAT;

pub(crate) use meta::{
    by_hash, cluster, definition, definition_parts, definitions, hashes, node, node_number, nodes, registration,
    registration_session, registrations,
};
pub(crate) use row::{UnreadableRow, decode, delete, encode, get, put, put_or_delete};

/// The table with this number. Panics if the Raft layer has reserved the number.
pub(crate) const fn table(number: u8) -> Table {
    match Table::new(number) {
        Some(table) => table,
        None => panic!("the number is taken by the layer below"),
    }
}

const RUN_STATE: Table = table(3);
const RUN: Table = table(4);
const START: Table = table(5);
const LIST: Table = table(6);
const READY: Table = table(7);
const TIMER: Table = table(8);
const IN_FLIGHT: Table = table(9);
const UNFINISHED: Table = table(10);
const OUTBOX: Table = table(11);
const INBOX: Table = table(12);
const SIGNAL: Table = table(13);
pub(crate) const SEARCH: Table = table(14);
pub(crate) const EXPIRY: Table = table(15);
const BATCH: Table = table(16);

/// The slot of an execution: the fixed hash bucket of its id, which also determines its shard.
pub(crate) fn slot(id: &str) -> u16 {
    slot_of(id.as_bytes())
}

/// The write that adds a message to the outbox. The message's number comes from the log.
pub(crate) fn put_message(message: &orbit_wire::engine::Message) -> Write {
    let (key, value) = (ordered(OUTBOX, &slot(&message.to).to_be_bytes()), encode(message));
    Write { op: Some(write::Op::Put(Put { key: key.into(), value, numbered: true })) }
}

/// The key range of the outbox messages for the executions of one slot, in order.
pub(crate) fn outbox_of(slot: u16) -> KeyRange {
    KeyRange::prefix(&ordered(OUTBOX, &slot.to_be_bytes()))
}

/// The key range of all outbox messages.
pub(crate) fn outbox() -> KeyRange {
    KeyRange::prefix(&ordered(OUTBOX, &[]))
}

/// The slot of a key that [`put_message`] writes. `None` for a key of another table.
pub(crate) fn outbox_slot(key: &[u8]) -> Option<u16> {
    key.strip_prefix(ordered(OUTBOX, &[]).as_slice())?.first_chunk().copied().map(u16::from_be_bytes)
}

/// Decodes the slot and message number from an outbox key.
pub(crate) fn outbox_parts(key: &[u8]) -> Option<(u16, MessageNumber)> {
    let rest = key.get(ordered(OUTBOX, &[]).len()..)?;
    let (slot, number) = rest.split_first_chunk::<2>()?;
    Some((u16::from_be_bytes(*slot), number.try_into().ok()?))
}

/// The key of an inbox watermark: the number of the last message that the slot of execution `to` has received from the
/// shard `from`.
pub(crate) fn inbox(to: &str, from: ShardId) -> Vec<u8> {
    inbox_of_slot(slot(to), from)
}

pub(crate) fn inbox_of_slot(slot: u16, from: ShardId) -> Vec<u8> {
    ordered(INBOX, &[slot.to_be_bytes(), from.to_be_bytes()].concat())
}

/// The write that stores a watermark under an [`inbox`] key.
pub(crate) fn put_watermark(key: Vec<u8>, number: MessageNumber) -> Write {
    put(key, [&[FORMAT], &number[..]].concat())
}

/// Reads the watermark under an [`inbox`] key.
pub(crate) fn watermark(reader: &Reader<'_>, key: &[u8]) -> crate::error::Result<Option<MessageNumber>> {
    Ok(reader.get(key).map_err(of_storage)?.and_then(|row| row.get(1..)?.try_into().ok()))
}

/// All inbox watermarks.
pub(crate) fn all_inbox() -> KeyRange {
    KeyRange::prefix(&ordered(INBOX, &[]))
}

/// Decodes the slot and the sending shard from an [`inbox`] key.
pub(crate) fn inbox_parts(key: &[u8]) -> Option<(u16, ShardId)> {
    let (slot, from) = key.get(ordered(INBOX, &[]).len()..)?.split_first_chunk::<2>()?;
    Some((u16::from_be_bytes(*slot), u16::from_be_bytes(from.try_into().ok()?)))
}

/// A message's position in the log of its source shard. Increases monotonically.
pub(crate) type MessageNumber = [u8; 12];

/// The key of one state row of a run. With a partial `key`, it is a prefix of the rows of that kind.
pub(crate) fn run_state(id: &str, run: u32, kind: RowKind, key: &[u8]) -> Vec<u8> {
    let mut rest = run.to_be_bytes().to_vec();
    rest.push(kind as u8);
    rest.extend(key);
    hashed(RUN_STATE, id.as_bytes(), &rest)
}

/// The length of a [`run_state`] key before the row's own key.
pub(crate) fn run_state_prefix_len(id: &str) -> usize {
    hashed(RUN_STATE, id.as_bytes(), &[]).len() + 5
}

/// The key of a run's record.
pub(crate) fn run(id: &str, run: u32) -> Vec<u8> {
    hashed(RUN, id.as_bytes(), &run.to_be_bytes())
}

/// The key range of all run records of an execution.
pub(crate) fn runs(id: &str) -> KeyRange {
    KeyRange::prefix(&hashed(RUN, id.as_bytes(), &[]))
}

/// Decodes the run number from a [`run`] key.
pub(crate) fn run_of(key: &[u8]) -> Option<u32> {
    key.last_chunk::<4>().map(|bytes| u32::from_be_bytes(*bytes))
}

/// The start record of an execution.
pub(crate) fn start(id: &str) -> Vec<u8> {
    hashed(START, id.as_bytes(), &[])
}

pub(crate) fn all_starts() -> KeyRange {
    KeyRange::prefix(&ordered(START, &[]))
}

/// The lowest start key of a slot whose id begins with `prefix`.
pub(crate) fn starts_from(slot: u16, prefix: &str) -> Vec<u8> {
    ordered(START, &[&slot.to_be_bytes(), prefix.as_bytes()].concat())
}

pub(crate) fn start_id(key: &[u8]) -> Option<&str> {
    Some(text(key.get(5..)?)?.0)
}

/// The deduplication record of a signal.
pub(crate) fn signal(id: &str, name: &str, dedup_id: &str) -> Vec<u8> {
    hashed(SIGNAL, id.as_bytes(), &[name.as_bytes(), &[0], dedup_id.as_bytes()].concat())
}

/// All signal deduplication records of an execution.
pub(crate) fn signals(id: &str) -> KeyRange {
    KeyRange::prefix(&hashed(SIGNAL, id.as_bytes(), &[]))
}

/// The key of a batch operation.
pub(crate) fn batch(id: &str) -> Vec<u8> {
    hashed(BATCH, id.as_bytes(), &[])
}

/// Decodes the batch id from a [`batch`] key.
pub(crate) fn batch_id(key: &[u8]) -> Option<&str> {
    Some(text(key.get(5..)?)?.0)
}

/// All batches.
pub(crate) fn batches() -> KeyRange {
    KeyRange::prefix(&ordered(BATCH, &[]))
}

/// The key range of the state rows of all runs of an execution.
pub(crate) fn run_states(id: &str) -> KeyRange {
    KeyRange::prefix(&hashed(RUN_STATE, id.as_bytes(), &[]))
}

/// All state rows of one run.
pub(crate) fn run_states_of(id: &str, run: u32) -> KeyRange {
    KeyRange::prefix(&hashed(RUN_STATE, id.as_bytes(), &run.to_be_bytes()))
}

/// The key of an execution's row in the execution list.
pub(crate) fn list(created_at_ms: u64, id: &str) -> Vec<u8> {
    ordered(LIST, &[(!created_at_ms).to_be_bytes().as_slice(), id.as_bytes()].concat())
}

pub(crate) fn list_prefix() -> Vec<u8> {
    ordered(LIST, &[])
}

/// The key range of the whole execution list.
pub(crate) fn whole_list() -> KeyRange {
    KeyRange::prefix(&list_prefix())
}

/// The creation time and execution id in a list key.
pub(crate) fn list_parts(key: &[u8]) -> Option<(u64, &str)> {
    let (created, id) = key.get(3..)?.split_first_chunk::<8>()?;
    Some((!u64::from_be_bytes(*created), std::str::from_utf8(id).ok()?))
}

fn queue_bytes(queue: &Queue) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in [Some(&queue.task), queue.version.as_ref(), queue.language.as_ref()] {
        bytes.extend(part.map_or("", String::as_str).as_bytes());
        bytes.push(0);
    }
    bytes
}

pub(super) fn unit_bytes(unit: &UnitRef) -> Vec<u8> {
    let mut bytes = unit.execution_id.as_bytes().to_vec();
    bytes.push(0);
    bytes.extend(unit.run.to_be_bytes());
    bytes.extend(unit.unit.as_bytes());
    bytes
}

/// The key of a task that waits for a worker.
pub(crate) fn ready(queue: &Queue, order: &Order, unit: &UnitRef) -> Vec<u8> {
    let mut rest = queue_bytes(queue);
    rest.push(order.priority);
    rest.extend(order.lane.to_be_bytes());
    rest.extend(order.ready_at_ms.to_be_bytes());
    rest.extend(order.seq.to_be_bytes());
    rest.extend(unit_bytes(unit));
    ordered(READY, &rest)
}

/// The key range of all tasks that wait for a worker.
pub(crate) fn all_ready() -> KeyRange {
    KeyRange::prefix(&ordered(READY, &[]))
}

/// The key range of the tasks that wait in one queue.
pub(crate) fn ready_in(queue: &Queue) -> KeyRange {
    KeyRange::prefix(&ordered(READY, &queue_bytes(queue)))
}

/// The key before all tasks of a queue that have this priority and lane.
pub(crate) fn ready_from(queue: &Queue, priority: u8, lane: u64) -> Vec<u8> {
    ordered(READY, &[&queue_bytes(queue)[..], &[priority], &lane.to_be_bytes()].concat())
}

/// Decodes a [`ready`] key.
pub(crate) fn ready_parts(key: &[u8]) -> Option<(Queue, Order, UnitRef)> {
    let (task, rest) = text(key.get(3..)?)?;
    let (version, rest) = text(rest)?;
    let (language, rest) = text(rest)?;
    let optional = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    let queue = Queue { task: task.to_owned(), version: optional(version), language: optional(language) };
    let (&[priority], rest) = rest.split_first_chunk::<1>()?;
    let (lane, rest) = rest.split_first_chunk::<8>()?;
    let (ready_at_ms, rest) = rest.split_first_chunk::<8>()?;
    let (seq, rest) = rest.split_first_chunk::<8>()?;
    let order = Order {
        priority,
        lane: u64::from_be_bytes(*lane),
        ready_at_ms: u64::from_be_bytes(*ready_at_ms),
        seq: u64::from_be_bytes(*seq),
    };
    Some((queue, order, unit_ref(rest)?))
}

/// Splits off a NUL-terminated string.
pub(crate) fn text(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let end = bytes.iter().position(|byte| *byte == 0)?;
    Some((std::str::from_utf8(&bytes[..end]).ok()?, &bytes[end + 1..]))
}

pub(super) fn unit_ref(bytes: &[u8]) -> Option<UnitRef> {
    let (id, rest) = text(bytes)?;
    let (run, key) = rest.split_first_chunk::<4>()?;
    let unit = Key::from(std::str::from_utf8(key).ok()?);
    Some(UnitRef { execution_id: Arc::from(id), run: u32::from_be_bytes(*run), unit })
}

/// An entry of the timer table.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Timer {
    pub(crate) due_ms: u64,
    pub(crate) kind: TimerKind,
    /// The unit that the timer belongs to. Its key is empty for a run timeout.
    pub(crate) unit: UnitRef,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub(crate) enum TimerKind {
    /// A workflow timer, which is recorded in the history.
    Timer = 1,
    /// The timeout of the run.
    Run = 2,
    /// The timeout of a dispatched attempt.
    Attempt = 3,
    /// The timeout of a task that waits in its queue.
    Queue = 4,
}

impl Timer {
    pub(crate) fn key(&self) -> Vec<u8> {
        let mut rest = self.due_ms.to_be_bytes().to_vec();
        rest.push(self.kind as u8);
        rest.extend(unit_bytes(&self.unit));
        ordered(TIMER, &rest)
    }

    /// Decodes a timer from its key.
    pub(crate) fn from_key(key: &[u8]) -> Option<Self> {
        let (due, rest) = key.get(3..)?.split_first_chunk::<8>()?;
        let (&[kind], rest) = rest.split_first_chunk::<1>()?;
        let kind = match kind {
            1 => TimerKind::Timer,
            2 => TimerKind::Run,
            3 => TimerKind::Attempt,
            4 => TimerKind::Queue,
            _ => return None,
        };
        Some(Self { due_ms: u64::from_be_bytes(*due), kind, unit: unit_ref(rest)? })
    }
}

/// All timers.
pub(crate) fn all_timers() -> KeyRange {
    KeyRange::prefix(&ordered(TIMER, &[]))
}

/// The timers that are due before this time.
pub(crate) fn timers_before(time_ms: u64) -> KeyRange {
    KeyRange { to: ordered(TIMER, &time_ms.to_be_bytes()), ..all_timers() }
}

/// The key of an in-flight task.
pub(crate) fn in_flight(id: &str, run: u32, seq: u64) -> Vec<u8> {
    let mut rest = run.to_be_bytes().to_vec();
    rest.extend(seq.to_be_bytes());
    hashed(IN_FLIGHT, id.as_bytes(), &rest)
}

/// Decodes the execution id from an [`in_flight`] key.
pub(crate) fn in_flight_id(key: &[u8]) -> Option<&str> {
    Some(text(key.get(5..)?)?.0)
}

pub(crate) fn all_in_flight() -> KeyRange {
    KeyRange::prefix(&ordered(IN_FLIGHT, &[]))
}

/// The key of the marker for a run whose last decision was split over several commits and is incomplete.
pub(crate) fn unfinished(id: &str, run: u32) -> Vec<u8> {
    hashed(UNFINISHED, id.as_bytes(), &run.to_be_bytes())
}

/// The value of an [`unfinished`] marker if the run's queue and timer rows may not reflect its status yet.
pub(crate) const ROWS_PENDING: &[u8] = &[2];

pub(crate) fn has_pending_rows(reader: &Reader<'_>, id: &str, run: u32) -> crate::error::Result<bool> {
    Ok(reader.get(&unfinished(id, run)).map_err(of_storage)?.as_deref() == Some(ROWS_PENDING))
}

/// The key range of all [`unfinished`] markers.
pub(crate) fn all_unfinished() -> KeyRange {
    KeyRange::prefix(&ordered(UNFINISHED, &[]))
}

/// Decodes the execution id from an [`unfinished`] key.
pub(crate) fn unfinished_id(key: &[u8]) -> Option<&str> {
    Some(text(key.get(5..)?)?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unit() -> UnitRef {
        UnitRef { execution_id: Arc::from("order:7"), run: 2, unit: Key::from("ship[3]") }
    }

    #[test]
    fn ready_key_round_trips() {
        let order = Order { priority: 3, lane: 0, ready_at_ms: 1_700_000_000_000, seq: 9 };
        for version in [None, Some("1.0.0".to_owned())] {
            for language in [None, Some("python".to_owned())] {
                let queue = Queue { task: "pay".to_owned(), version: version.clone(), language };
                let key = ready(&queue, &order, &unit());
                assert!(ready_in(&queue).contains(&key) && all_ready().contains(&key));
                assert_eq!(ready_parts(&key), Some((queue, order, unit())));
            }
        }
    }

    #[test]
    fn queues_with_a_common_prefix_are_not_mixed() {
        let queue = |task: &str| Queue { task: task.to_owned(), version: None, language: None };
        let order = Order { priority: 1, lane: 0, ready_at_ms: 1, seq: 1 };
        assert!(!ready_in(&queue("pay")).contains(&ready(&queue("pay.more"), &order, &unit())));
    }

    #[test]
    fn timers_are_ordered_by_time() {
        let at = |due_ms, kind| Timer { due_ms, kind, unit: unit() };
        let (early, late) = (at(5, TimerKind::Queue), at(256, TimerKind::Timer));
        assert!(early.key() < late.key());
        assert_eq!(Timer::from_key(&late.key()), Some(late.clone()));
        assert!(all_timers().contains(&late.key()));
    }

    #[test]
    fn the_list_is_newest_first() {
        assert!(list(2, "a") < list(1, "a"));
        assert_eq!(list_parts(&list(7, "x:y")), Some((7, "x:y")));
        assert!(whole_list().contains(&list(0, "z")));
    }

    #[test]
    fn run_definition_and_marker_keys_round_trip() {
        assert_eq!(run_of(&run("a", 7)), Some(7));
        assert!(runs("a").contains(&run("a", 7)) && !runs("a").contains(&run("ab", 7)));
        assert_eq!(unfinished_id(&unfinished("order:7", 1)), Some("order:7"));
        assert_eq!(definition_parts(&definition("pay", "1.0.0")), Some(("pay", "1.0.0")));
        assert!(definitions().contains(&definition("pay", "1.0.0")));
        assert!(hashes().contains(&by_hash("sha256:0")) && !definitions().contains(&by_hash("sha256:0")));
        assert_eq!(run_state("a", 1, RowKind::Unit, b"k").len(), run_state_prefix_len("a") + 1);
        assert!(all_in_flight().contains(&in_flight("a", 1, 2)) && all_unfinished().contains(&unfinished("a", 1)));
    }

    #[test]
    fn rows_of_another_format_are_refused() {
        let row = encode(&orbit_wire::engine::ClusterRecord { shards: 16, ..Default::default() });
        let read: orbit_wire::engine::ClusterRecord = decode("cluster", &row).unwrap();
        assert_eq!(read.shards, 16);
        for bad in [&b""[..], &b"\x02\x08\x10"[..], &b"\x01\x08"[..]] {
            assert!(decode::<orbit_wire::engine::ClusterRecord>("cluster", bad).is_err());
        }
    }
}
