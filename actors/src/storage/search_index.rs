//! The search index. Each indexed value has its own key range, which is ordered like the list of executions.
//!
//! ```text
//!   status     01 │ status u8 │ workflow 00 │ version 00 │ position     one per execution
//!   attention  02 │ position                                            the execution needs an operator
//!   attribute  03 │ name 00 │ type u8 │ length u16 │ value │ position   one per non-null attribute
//!   complete   00                                                       all executions of the shard are indexed
//!
//!   position = !created_at u64 │ id        a value over 200 bytes is stored as its SHA-256
//! ```
//!
//! Rows are written in the commit that changes the indexed value. All ranges are ordered by position, so they can be
//! merged and share cursors.

use std::collections::{BTreeMap, BTreeSet};

use orbit_raft::Write;
use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::ordered;
use orbit_wire::engine::{ListRow, Status};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use workflow::internal::CollectTree;
use workflow::value::Value;

use super::table::{self, SEARCH};

const COMPLETE: u8 = 0;
const STATUS: u8 = 1;
const ATTENTION: u8 = 2;
const ATTRIBUTE: u8 = 3;
/// The two ranges of the problem index, which shares the table.
pub(super) const PROBLEM: u8 = 4;
pub(super) const PROBLEMS_COMPLETE: u8 = 5;

/// The attribute under which the id of an execution's schedule is indexed. No document can declare this name.
pub const SCHEDULE_ATTRIBUTE: &str = "$schedule";

/// The attribute that is true for an execution with a run that format 5 has marked for open items.
pub(crate) const UNCERTAIN_ATTRIBUTE: &str = "$uncertain";

/// An attribute value longer than this is indexed by its SHA-256 digest.
const VALUE_BYTES_MAX: usize = 200;

/// An execution's position in every range: newest first, then by id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct ListPosition {
    /// The creation time, inverted to sort in list order.
    pub(crate) newest_first: u64,
    /// The execution.
    pub(crate) id: String,
}

impl ListPosition {
    pub(crate) fn new(created_at_ms: u64, id: &str) -> Self {
        Self { newest_first: !created_at_ms, id: id.to_owned() }
    }

    pub(crate) fn created_at_ms(&self) -> u64 {
        !self.newest_first
    }

    fn bytes(&self) -> Vec<u8> {
        [&self.newest_first.to_be_bytes()[..], self.id.as_bytes()].concat()
    }

    /// Decodes the position that follows `prefix` bytes of a key.
    pub(crate) fn of_key(key: &[u8], prefix: usize) -> Option<Self> {
        let (newest_first, id) = key.get(prefix..)?.split_first_chunk::<8>()?;
        let id = std::str::from_utf8(id).ok()?.to_owned();
        Some(Self { newest_first: u64::from_be_bytes(*newest_first), id })
    }
}

/// The beginning of all keys of a range.
pub(crate) type Prefix = Vec<u8>;

/// Restricts a range to keys after a position and between two creation times.
pub(crate) fn within(
    prefix: &[u8],
    after: Option<&ListPosition>,
    since_ms: Option<u64>,
    until_ms: Option<u64>,
) -> KeyRange {
    let mut range = KeyRange::prefix(prefix);
    let at = |created_at_ms: u64| [prefix, &(!created_at_ms).to_be_bytes()].concat();
    if let Some(after) = after {
        range.from = [prefix, &after.bytes(), &[0]].concat();
    }
    // `until` is exclusive and `since` is inclusive. Keys sort newest first, so `until` bounds the start of the range.
    match until_ms.map(|until_ms| until_ms.checked_sub(1)) {
        Some(Some(last_ms)) => range.from = range.from.max(at(last_ms)),
        Some(None) => range.to.clone_from(&range.from),
        None => {}
    }
    if let Some(before_ms) = since_ms.and_then(|since_ms| since_ms.checked_sub(1)) {
        range.to = range.to.min(at(before_ms));
    }
    range
}

/// The key prefix of all executions with this status, workflow and version.
pub(crate) fn by_status(status: Status, workflow: &str, version: &str) -> Prefix {
    let parts = [&[STATUS, status as u8][..], workflow.as_bytes(), &[0], version.as_bytes(), &[0]];
    ordered(SEARCH, &parts.concat())
}

/// The prefix for a status and optionally a workflow, for skip-scans.
pub(crate) fn status_prefix(status: Status, workflow: Option<&str>) -> Prefix {
    let workflow = workflow.map_or_else(Vec::new, |workflow| [workflow.as_bytes(), &[0]].concat());
    ordered(SEARCH, &[&[STATUS, status as u8][..], &workflow].concat())
}

/// Status, workflow, version and prefix length of a [`by_status`] key.
pub(crate) fn status_parts(key: &[u8]) -> Option<(Status, &str, &str, usize)> {
    let start = ordered(SEARCH, &[STATUS]).len();
    let (&[status], rest) = key.get(start..)?.split_first_chunk::<1>()?;
    let (workflow, rest) = table::text(rest)?;
    let (version, rest) = table::text(rest)?;
    let status = Status::try_from(i32::from(status)).ok()?;
    Some((status, workflow, version, key.len() - rest.len()))
}

/// The key prefix of all executions that need an operator's attention.
pub(crate) fn attention() -> Prefix {
    ordered(SEARCH, &[ATTENTION])
}

/// The rows of all attributes.
pub(crate) fn attributes() -> KeyRange {
    KeyRange::prefix(&ordered(SEARCH, &[ATTRIBUTE]))
}

/// The key prefix of all executions whose attribute `name` equals `value`. `None` if the value's type is not indexed.
pub(crate) fn attribute(name: &str, value: &Value) -> Option<Prefix> {
    let (kind, text) = match value {
        Value::String(text) => (b's', text.to_string()),
        Value::Bool(value) => (b'b', value.to_string()),
        // Index all numbers under one type, so that a whole number matches whatever its declared type. Times are
        // integers and are included.
        Value::Int(_) | Value::Double(_) => (b'n', value.to_string()),
        _ => return None,
    };
    Some(attribute_of(name, kind, &text))
}

fn attribute_of(name: &str, kind: u8, text: &str) -> Prefix {
    let digest;
    let (kind, value) = match text.len() <= VALUE_BYTES_MAX {
        true => (kind, text.as_bytes()),
        false => {
            digest = Sha256::digest(text.as_bytes());
            (kind.to_ascii_uppercase(), &digest[..])
        }
    };
    // The cast is lossless: a value has at most 200 bytes.
    let len = (value.len() as u16).to_be_bytes();
    ordered(SEARCH, &[&[ATTRIBUTE], name.as_bytes(), &[0, kind], &len, value].concat())
}

/// The key prefixes of all attribute values that this text can denote: a string, a number, a boolean or a time.
pub(crate) fn attribute_like(name: &str, text: &str) -> Vec<Prefix> {
    let mut prefixes = vec![attribute_of(name, b's', text)];
    let scalar = match text {
        "true" => Some(Value::Bool(true)),
        "false" => Some(Value::Bool(false)),
        _ => Value::from_json(text).ok().filter(|value| matches!(value, Value::Int(_) | Value::Double(_))),
    };
    let time = workflow::internal::parse_rfc3339_ms(text).map(Value::Int);
    let values = scalar.into_iter().chain(time);
    prefixes.extend(values.filter_map(|value| attribute(name, &value)));
    prefixes
}

/// The key of a position in a range.
pub(crate) fn key(prefix: &[u8], place: &ListPosition) -> Vec<u8> {
    [prefix, &place.bytes()].concat()
}

/// The status and attention keys of an execution.
pub(crate) fn rows(listed: &ListRow, place: &ListPosition) -> BTreeSet<Vec<u8>> {
    let standing = by_status(listed.status(), &listed.workflow, &listed.version);
    let attention = (listed.attention > 0).then(attention);
    std::iter::once(standing).chain(attention).map(|prefix| key(&prefix, place)).collect_tree()
}

/// The index keys of an execution's attributes and schedule.
pub(crate) fn attribute_rows(
    attributes: &BTreeMap<String, Value>,
    schedule_id: Option<&str>,
    place: &ListPosition,
) -> BTreeSet<Vec<u8>> {
    let prefixes = attributes.iter().filter_map(|(name, value)| attribute(name, value));
    let schedule = schedule_id.map(|id| attribute_of(SCHEDULE_ATTRIBUTE, b's', id));
    prefixes.chain(schedule).map(|prefix| key(&prefix, place)).collect_tree()
}

/// The index key of an execution that has the [`UNCERTAIN_ATTRIBUTE`].
pub(crate) fn uncertain_row(place: &ListPosition) -> Vec<u8> {
    key(&attribute_of(UNCERTAIN_ATTRIBUTE, b'b', "true"), place)
}

/// Adds the writes that replace the index keys in `before` with those in `after`.
pub(crate) fn move_rows(before: &BTreeSet<Vec<u8>>, after: &BTreeSet<Vec<u8>>, writes: &mut Vec<Write>) {
    writes.extend(before.difference(after).cloned().map(table::delete));
    writes.extend(after.difference(before).cloned().map(|key| table::put(key, vec![1])));
}

/// The execution id in a key from the [`everything`] range.
pub(crate) fn execution_of(row: &[u8]) -> Option<String> {
    let start = ordered(SEARCH, &[]).len();
    let (&kind, rest) = row.get(start..)?.split_first()?;
    let prefix = match kind {
        STATUS => status_parts(row)?.3,
        ATTENTION => start + 1,
        ATTRIBUTE => {
            let (_, rest) = table::text(rest)?;
            let (len, rest) = rest.get(1..)?.split_first_chunk::<2>()?;
            row.len() - rest.len() + usize::from(u16::from_be_bytes(*len))
        }
        _ => return None,
    };
    ListPosition::of_key(row, prefix).map(|place| place.id)
}

/// The key that marks all executions of the shard as indexed.
pub(crate) fn complete_marker() -> Vec<u8> {
    ordered(SEARCH, &[COMPLETE])
}

/// The key range of the whole search index, without the completion marker.
pub(crate) fn everything() -> KeyRange {
    KeyRange { from: ordered(SEARCH, &[STATUS]), to: ordered(SEARCH, &[ATTRIBUTE + 1]) }
}
