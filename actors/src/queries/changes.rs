//! Reads the change feed. Each round reads all shards at their leaders, without a quorum: a leader that was deposed
//! only returns less. If nothing matches, the reader waits until any shard has a new change, and reads again.
//!
//! - `cursor`: the positions that a client keeps; `reads`: the part that runs on each leader

mod cursor;
mod reads;

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, select_all};
use orbit_wire::api as pb;
use orbit_wire::engine::{ChangeRow, Status};
use sha2::{Digest, Sha256};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use uuid::Uuid;

use self::cursor::Cursor;
use self::reads::{AwaitChange, ReadChanges, ShardPage};
use crate::error::{Code, Result};
use crate::format;
use crate::id::ShardId;
use crate::routing::Router;
use crate::storage::changes::Position;
use crate::storage::read::state::status_name;
use crate::wire_format::Proto;

pub(super) use reads::register;
pub use reads::{ChangeFilter, FeedStart};

/// Minimum time between two rounds of one request, so that a filter that matches little costs little.
const ROUND_INTERVAL: Duration = Duration::from_millis(20);
/// The same while a shard is unavailable.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// A leader that takes longer is unavailable.
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// Minimum changes that one shard may return, if the page has room.
const SHARD_LIMIT_MIN: usize = 16;

impl Router {
    pub(crate) async fn change_cursor(self: &Arc<Self>, cluster: Uuid, start: FeedStart) -> Result<String> {
        self.formats.allows(format::CHANGE_FEED)?;
        let mut positions = self.scatter(start).await?.concat();
        positions.sort_unstable();
        Ok(Cursor { cluster, positions: positions.into_iter().map(|(_, position)| position).collect() }.encode())
    }

    pub(crate) async fn read_changes(
        self: &Arc<Self>,
        (cluster, cursor): (Uuid, &str),
        filter: &ChangeFilter,
        limit: usize,
        wait: Duration,
    ) -> Result<pb::ReadChangesResponse> {
        self.formats.allows(format::CHANGE_FEED)?;
        let mut cursor = Cursor::decode(cursor, cluster, self.shard_count())?;
        let until = Instant::now() + wait;
        let mut outage_ends = None;
        loop {
            let began = Instant::now();
            let pages = self.read_shards(&cursor, filter, limit).await?;
            if pages.is_empty() {
                // This node may be cut off, so the client must try another one.
                self.shard_at(0).await_retry(&mut outage_ends).await?;
                continue;
            }
            outage_ends = None;
            let page = merge(&mut cursor, pages, limit);
            if !page.changes.is_empty() || page.has_more || Instant::now() >= until {
                return Ok(page);
            }
            let is_complete = page.unavailable_shards.is_empty();
            let waits = self.read_at_leaders(&AwaitChange { positions: cursor.positions.clone() })?;
            if is_complete && !waits.is_empty() {
                // The next round reports an error.
                drop(timeout_at(until, select_all(waits)).await);
            }
            sleep_until(until.min(began + if is_complete { ROUND_INTERVAL } else { RETRY_INTERVAL })).await;
        }
    }

    /// The pages of the available shards.
    async fn read_shards(
        self: &Arc<Self>,
        cursor: &Cursor,
        filter: &ChangeFilter,
        limit: usize,
    ) -> Result<Vec<ShardPage>> {
        let limit = (2 * limit / cursor.positions.len()).max(SHARD_LIMIT_MIN).min(limit);
        let read = ReadChanges { positions: cursor.positions.clone(), filter: filter.clone(), limit };
        let calls = self.read_at_leaders(&read)?.into_iter().map(|call| timeout(READ_TIMEOUT, call));
        let mut pages = Vec::new();
        for outcome in join_all(calls).await.into_iter().flatten() {
            match outcome {
                Err(error) if error.code == Code::NoLeader => {}
                outcome => pages.extend(outcome?.into_iter().flatten()),
            }
        }
        match pages.iter().find(|page| page.is_expired) {
            Some(page) => Err(cursor::expired(page.shard)),
            None => Ok(pages),
        }
    }
}

/// Takes the oldest changes of all pages, and moves the cursor past them.
fn merge(cursor: &mut Cursor, pages: Vec<ShardPage>, limit: usize) -> pb::ReadChangesResponse {
    let mut unavailable = vec![true; cursor.positions.len()];
    let mut ends = cursor.positions.clone();
    let mut has_more = false;
    let mut found = Vec::new();
    for page in pages {
        unavailable[usize::from(page.shard)] = false;
        ends[usize::from(page.shard)] = page.end;
        has_more |= page.has_more;
        // The times of one shard need not increase, and its order must be kept.
        let mut time_ms = 0;
        for (position, Proto(change)) in page.changes {
            time_ms = time_ms.max(change.time_ms);
            found.push((time_ms, page.shard, position, change));
        }
    }
    found.sort_by_key(|(time_ms, ..)| *time_ms);
    let rest = found.split_off(limit.min(found.len()));
    for (_, shard, position, _) in &found {
        cursor.positions[usize::from(*shard)] = *position;
    }
    for (_, shard, ..) in &rest {
        ends[usize::from(*shard)] = cursor.positions[usize::from(*shard)];
    }
    cursor.positions = ends;
    let changes = found.into_iter().map(|(_, shard, position, row)| message(id(shard, position, &row), row));
    pb::ReadChangesResponse {
        changes: changes.collect(),
        cursor: cursor.encode(),
        has_more: has_more || !rest.is_empty(),
        unavailable_shards: (0..).zip(unavailable).filter_map(|(shard, is_out)| is_out.then_some(shard)).collect(),
    }
}

/// A change keeps its id in a restored cluster. That uses later positions again, but at other times.
fn id(shard: ShardId, position: Position, row: &ChangeRow) -> String {
    let place = [&shard.to_be_bytes()[..], &position, &row.time_ms.to_be_bytes()].concat();
    hex::encode(&Sha256::new().chain_update(place).chain_update(&row.execution_id).finalize()[..16])
}

fn message(id: String, row: ChangeRow) -> pb::ExecutionChange {
    pb::ExecutionChange {
        id,
        kind: reads::kind_name(row.kind()).to_owned(),
        status: (row.status() != Status::Unspecified).then(|| status_name(row.status()).to_owned()),
        time_ms: row.time_ms,
        execution_id: row.execution_id,
        created_at_ms: row.created_at_ms,
        run: row.run,
        seq: row.seq,
        workflow: row.workflow,
        version: row.version,
        attention: row.attention,
        error_code: row.error_code,
        expected_failure: row.expected_failure,
        open_items: row.open_items,
        item_kinds: row.item_kinds,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::changes::end_of_entry;

    /// A page whose changes are at the entries 1, 2, … with these times, and whose scan has ended at entry 9.
    fn page(shard: ShardId, times_ms: &[u64]) -> ShardPage {
        let change = |(entry, &time_ms)| (end_of_entry(entry), Proto(ChangeRow { time_ms, ..ChangeRow::default() }));
        let changes = (1..).zip(times_ms).map(change).collect();
        ShardPage { shard, changes, end: end_of_entry(9), has_more: false, is_expired: false }
    }

    #[test]
    fn id_survives_a_restore_but_differs_if_its_position_is_used_again() {
        let id = |cluster, time_ms| {
            let mut cursor = Cursor { cluster, positions: vec![end_of_entry(0)] };
            merge(&mut cursor, vec![page(0, &[time_ms])], 1).changes.remove(0).id
        };
        assert_eq!(id(Uuid::nil(), 5), id(Uuid::max(), 5));
        assert_ne!(id(Uuid::nil(), 5), id(Uuid::nil(), 6));
    }

    #[test]
    fn full_page_moves_each_position_only_past_the_changes_that_it_has() {
        let mut cursor = Cursor { cluster: Uuid::nil(), positions: vec![end_of_entry(0); 5] };
        let merged = merge(&mut cursor, vec![page(0, &[5, 1, 8]), page(1, &[2]), page(2, &[7]), page(3, &[])], 3);
        assert_eq!(Vec::from_iter(merged.changes.iter().map(|change| change.time_ms)), [2, 5, 1]);
        assert_eq!(cursor.positions, [2, 9, 0, 9, 0].map(end_of_entry));
        assert_eq!((merged.has_more, merged.unavailable_shards), (true, vec![4]));
    }
}
