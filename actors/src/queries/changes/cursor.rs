//! The cursor of the change feed, in URL-safe Base64.
//!
//! ```text
//!   01 │ cluster id [16] │ position [12] of each shard │ XXH3-64 of all that
//! ```

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::json;
use uuid::Uuid;
use xxhash_rust::xxh3::xxh3_64;

use crate::error::{Code, Error, Result};
use crate::id::ShardId;
use crate::storage::changes::Position;

const VERSION: u8 = 1;
const REMEDY: &str = "take a new cursor, list the executions, and then read from that cursor";

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Cursor {
    pub(super) cluster: Uuid,
    /// For each shard, the position up to which its changes were read.
    pub(super) positions: Vec<Position>,
}

impl Cursor {
    pub(super) fn encode(&self) -> String {
        let mut bytes = [&[VERSION], &self.cluster.as_bytes()[..], self.positions.as_flattened()].concat();
        bytes.extend(xxh3_64(&bytes).to_be_bytes());
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// Accepts only a cursor of this cluster.
    pub(super) fn decode(text: &str, cluster: Uuid, shards: u16) -> Result<Self> {
        let damaged =
            || Error::new(Code::InvalidRequest, "the cursor is damaged; pass the `cursor` of a response unchanged");
        let cursor = Self::parse(text).ok_or_else(damaged)?;
        if cursor.cluster != cluster {
            let cause = "the cursor is from another cluster, or from before a restore or a quorum recovery";
            return Err(unusable(cause, "OTHER_CLUSTER"));
        }
        if cursor.positions.len() == usize::from(shards) { Ok(cursor) } else { Err(damaged()) }
    }

    fn parse(text: &str) -> Option<Self> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let (body, checksum) = bytes.split_last_chunk()?;
        let (cluster, positions) = body.strip_prefix(&[VERSION])?.split_first_chunk()?;
        let (positions, rest) = positions.as_chunks();
        (xxh3_64(body) == u64::from_be_bytes(*checksum) && rest.is_empty())
            .then(|| Self { cluster: Uuid::from_bytes(*cluster), positions: positions.to_vec() })
    }
}

pub(super) fn expired(shard: ShardId) -> Error {
    unusable(&format!("changes of shard {shard} after the cursor are past `changes.retention`"), "RETENTION")
}

/// [`Code`] cannot grow, so the API derives `CURSOR_EXPIRED` from the details.
fn unusable(cause: &str, reason: &str) -> Error {
    Error::new(Code::InvalidRequest, format!("{cause}; {REMEDY}")).with_details(json!({ "reason": reason }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn cursor_is_accepted_only_unchanged_and_by_its_cluster(
            positions in prop::collection::vec(any::<Position>(), 1..20),
            at: prop::sample::Index,
        ) {
            let shards = positions.len() as u16;
            let cursor = Cursor { cluster: Uuid::max(), positions };
            let text = cursor.encode();
            assert_eq!(Cursor::decode(&text, Uuid::max(), shards), Ok(cursor));
            assert!(Cursor::decode(&text, Uuid::nil(), shards).unwrap_err().message.contains("another cluster"));
            let (before, after) = text.split_at(at.index(text.len()));
            let other = if after.starts_with('A') { 'B' } else { 'A' };
            for damaged in [before.to_owned(), format!("{before}{other}{}", &after[1..]), format!("{before}é{after}")] {
                assert!(Cursor::decode(&damaged, Uuid::max(), shards).unwrap_err().message.contains("damaged"));
            }
        }
    }
}
