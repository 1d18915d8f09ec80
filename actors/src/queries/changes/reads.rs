//! The reads of the change feed that run where a shard is stored.

use std::ops::ControlFlow;
use std::time::Duration;

use futures::future::select_all;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::{ChangeKind, ChangeRow};
use serde::{Deserialize, Serialize};

use crate::error::Result;
use crate::failure::of_storage;
use crate::id::ShardId;
use crate::pattern::matches_pattern;
use crate::queries::list::catch_up;
use crate::routing::{LocalReplica, ReadRegistry, ScatterRead};
use crate::storage::changes::{self, Position};
use crate::storage::read::state::status_name;
use crate::wire_format::Proto;

/// Maximum changes that one round examines, over all shards.
const SCANNED_MAX: usize = 100_000;
/// Maximum duration of one wait. It bounds the time that a former leader, or a caller that has left, is waited for.
const WAIT_MAX: Duration = Duration::from_secs(2);

pub(in crate::queries) fn register(reads: &mut ReadRegistry) {
    reads.add_scatter::<FeedStart>();
    reads.add_scatter::<ReadChanges>();
    reads.add_scatter::<AwaitChange>();
}

/// The changes that a reader wants. An empty list accepts all.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs)] // as in `ReadChangesRequest`
pub struct ChangeFilter {
    /// The patterns of the workflows that the caller may list. Unlike the other lists, an empty one accepts none.
    pub scope: Vec<String>,
    pub workflows: Vec<String>,
    pub exclude_workflows: Vec<String>,
    pub kinds: Vec<String>,
    pub statuses: Vec<String>,
    pub attention: bool,
}

impl ChangeFilter {
    /// The names of all kinds of change.
    pub fn kind_names() -> impl Iterator<Item = &'static str> {
        (1..).map_while(|number| ChangeKind::try_from(number).ok()).map(kind_name)
    }

    fn accepts(&self, change: &ChangeRow) -> bool {
        let matches = |patterns: &[String]| patterns.iter().any(|pattern| matches_pattern(pattern, &change.workflow));
        let allows = |names: &[String], name: &str| names.is_empty() || names.iter().any(|one| one == name);
        let fits_statuses = match change.kind() {
            ChangeKind::Status => allows(&self.statuses, status_name(change.status())),
            _ => self.statuses.is_empty() || !self.kinds.is_empty(),
        };
        matches(&self.scope)
            && (self.workflows.is_empty() || matches(&self.workflows))
            && !matches(&self.exclude_workflows)
            && allows(&self.kinds, kind_name(change.kind()))
            && fits_statuses
            && (change.attention || !self.attention)
    }
}

pub(super) fn kind_name(kind: ChangeKind) -> &'static str {
    match kind {
        ChangeKind::Unspecified => "unknown",
        ChangeKind::Status => "status",
        ChangeKind::Attention => "attention",
        ChangeKind::Version => "version",
        ChangeKind::OpenItems => "open_items",
        ChangeKind::Deleted => "deleted",
    }
}

/// The place at which a reader without a cursor begins.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum FeedStart {
    /// After every change that was acknowledged.
    Now,
    /// Before the oldest change that has not expired.
    Oldest,
}

impl ScatterRead for FeedStart {
    const NAME: &'static str = "changes.start";
    type Output = Vec<(ShardId, Position)>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        catch_up(replicas).await?;
        let position = |reader: &Reader<'_>| match self {
            Self::Oldest => changes::expired(reader),
            Self::Now => {
                let applied = reader.applied().map_err(of_storage)?;
                Ok(changes::end_of_entry(applied.map_or(0, |applied| applied.log_id.index)))
            }
        };
        replicas.iter().map(|replica| Ok((replica.id(), replica.group().read(position)?))).collect()
    }
}

fn position_of(positions: &[Position], replica: &LocalReplica) -> Result<Position> {
    positions.get(usize::from(replica.id())).copied().ok_or_else(|| of_storage("a shard has no position"))
}

#[derive(Serialize, Deserialize)]
pub(super) struct ReadChanges {
    pub(super) positions: Vec<Position>,
    pub(super) filter: ChangeFilter,
    /// Maximum changes per shard.
    pub(super) limit: usize,
}

#[derive(Serialize, Deserialize)]
pub(super) struct ShardPage {
    pub(super) shard: ShardId,
    pub(super) changes: Vec<(Position, Proto<ChangeRow>)>,
    /// The position of the last change that was examined.
    pub(super) end: Position,
    pub(super) has_more: bool,
    /// True if changes after the requested position are gone.
    pub(super) is_expired: bool,
}

impl ReadChanges {
    fn page(&self, reader: &Reader<'_>, shard: ShardId, end: Position) -> Result<ShardPage> {
        let is_expired = end < changes::expired(reader)?;
        let mut page = ShardPage { shard, changes: Vec::new(), end, has_more: false, is_expired };
        let mut rows_left = (SCANNED_MAX / self.positions.len()).max(self.limit);
        changes::scan(reader, end, |position, change| {
            page.has_more = rows_left == 0 || page.changes.len() >= self.limit;
            if page.has_more {
                return ControlFlow::Break(());
            }
            rows_left -= 1;
            page.end = position;
            page.changes.extend(self.filter.accepts(&change).then_some((position, Proto(change))));
            ControlFlow::Continue(())
        })?;
        Ok(page)
    }
}

impl ScatterRead for ReadChanges {
    const NAME: &'static str = "changes.read";
    type Output = Vec<ShardPage>;

    async fn run(&self, replicas: &[LocalReplica]) -> Result<Self::Output> {
        let page = |replica: &LocalReplica| {
            let position = position_of(&self.positions, replica)?;
            replica.group().read(|reader| self.page(reader, replica.id(), position))
        };
        replicas[0].read_local(|| orbit_raft::internal::block_in_place(|| replicas.iter().map(page).collect())).await
    }
}

/// Returns when one of the shards has a change after its position, or a little later without one.
#[derive(Serialize, Deserialize)]
pub(super) struct AwaitChange {
    pub(super) positions: Vec<Position>,
}

impl ScatterRead for AwaitChange {
    const NAME: &'static str = "changes.await";
    type Output = ();

    async fn run(&self, replicas: &[LocalReplica]) -> Result<()> {
        // Subscribe first, so that no commit falls between the test and the wait.
        let wakes = Vec::from_iter(replicas.iter().map(|replica| Box::pin(replica.local.context.feed.notified())));
        for replica in replicas {
            let range = changes::after(position_of(&self.positions, replica)?);
            if !replica.group().read(|reader| reader.range(&range, 1)).map_err(of_storage)?.is_empty() {
                return Ok(());
            }
        }
        drop(tokio::time::timeout(WAIT_MAX, select_all(wakes)).await);
        Ok(())
    }
}
