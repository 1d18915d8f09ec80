//! Forces a membership change without a quorum.

use orbit_proto::store;

use crate::consensus::Unreadable;
use crate::disk::{Batch, Disk, Error, RocksDisk, View};
use crate::log_store::key::{self, MetaKey, decode, encode};
use crate::state_store::read::Reader;
use crate::types::{GroupId, NodeId};

fn damaged(error: impl ToString) -> Error {
    Error::damaged(error.to_string())
}

/// Adds the log rows that make `node` the only member of `group`, in a new term. Returns the index of the last entry
/// before that change, or `None` if the node has no data of the group.
///
/// Every entry in the log becomes committed. The node cannot know which of its last entries a quorum had stored, and
/// dropping them could lose acknowledged writes.
pub(super) fn force(
    group: GroupId,
    node: NodeId,
    log: &RocksDisk,
    state: &RocksDisk,
    rows: &mut Batch,
) -> Result<Option<u64>, Error> {
    let applied = Reader::new(group, state).record().map_err(damaged)?.log_id;
    let logged = log.last(&key::all_entries(group))?.map(|(key, value)| {
        let record = key::decode_entry(value)?;
        Ok::<_, Unreadable>(store::LogId { term: record.term, index: key::index_of(&key)? })
    });
    let logged = logged.transpose().map_err(damaged)?;
    let Some(last) = [logged, applied].into_iter().flatten().max_by_key(|id| (id.term, id.index)) else {
        return Ok(None);
    };
    if logged != Some(last) {
        // The state is ahead of the log, as after installing a snapshot. Purge the log, so that the new entry does not
        // follow a gap.
        rows.delete_range(key::all_entries(group));
        rows.put(key::meta(group, MetaKey::Purged), encode(&last));
    }
    let vote = log.get(&key::meta(group, MetaKey::Vote))?.map(|row| decode::<store::Vote>("vote", row));
    let term = 1 + vote.transpose().map_err(damaged)?.map_or(0, |vote| vote.term).max(last.term);
    let membership = store::Membership {
        voters: vec![store::VoterSet { node_ids: vec![node.0] }],
        members: vec![store::Member { node_id: node.0, address: String::new() }],
    };
    let entry = store::LogRecord { term, payload: Some(store::log_record::Payload::Membership(membership)) };
    let index = last.index + 1;
    rows.put(key::entry(group, index), encode(&entry));
    rows.put(key::meta(group, MetaKey::Vote), encode(&store::Vote { term, node_id: node.0, committed: false }));
    rows.put(key::meta(group, MetaKey::Committed), encode(&store::LogId { term, index }));
    Ok(Some(last.index))
}
