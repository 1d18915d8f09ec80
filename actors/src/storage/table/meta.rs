//! Keys of the metadata group.

use orbit_raft::disk::KeyRange;
use orbit_raft::state_store::key::{Table, ordered};

use super::{table, text};

const DEFINITION: Table = table(32);
const BY_HASH: Table = table(33);
const CLUSTER: Table = table(34);
const NODE: Table = table(35);
const REGISTRATION: Table = table(36);

/// The key of a workflow definition.
pub(crate) fn definition(name: &str, version: &str) -> Vec<u8> {
    ordered(DEFINITION, &[name.as_bytes(), &[0], version.as_bytes()].concat())
}

/// The key range of all definitions.
pub(crate) fn definitions() -> KeyRange {
    KeyRange::prefix(&ordered(DEFINITION, &[]))
}

/// Decodes the name and version from a [`definition`] key.
pub(crate) fn definition_parts(key: &[u8]) -> Option<(&str, &str)> {
    let (name, version) = text(key.get(3..)?)?;
    Some((name, std::str::from_utf8(version).ok()?))
}

/// The row that maps a hash to its definition.
pub(crate) fn by_hash(hash: &str) -> Vec<u8> {
    ordered(BY_HASH, hash.as_bytes())
}

/// The key range of all [`by_hash`] rows.
pub(crate) fn hashes() -> KeyRange {
    KeyRange::prefix(&by_hash(""))
}

/// The cluster record.
pub(crate) fn cluster() -> Vec<u8> {
    ordered(CLUSTER, &[])
}

/// The key of a node's row.
pub(crate) fn node(number: u64) -> Vec<u8> {
    ordered(NODE, &number.to_be_bytes())
}

/// The key range of all node rows, ordered by node id.
pub(crate) fn nodes() -> KeyRange {
    KeyRange::prefix(&ordered(NODE, &[]))
}

/// Decodes the node id from a [`node`] key.
pub(crate) fn node_number(key: &[u8]) -> Option<u64> {
    key.last_chunk::<8>().map(|number| u64::from_be_bytes(*number))
}

/// The registration of a polling worker's session.
pub(crate) fn registration(session: &str) -> Vec<u8> {
    ordered(REGISTRATION, session.as_bytes())
}

/// Decodes the session id from a [`registration`] key.
pub(crate) fn registration_session(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.get(3..)?).ok()
}

/// The registrations of all sessions.
pub(crate) fn registrations() -> KeyRange {
    KeyRange::prefix(&ordered(REGISTRATION, &[]))
}
