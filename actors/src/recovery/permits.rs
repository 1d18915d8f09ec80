//! Rebuilds the holders and waiters of all limits from the claims, which agree with their executions at any log index.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use orbit_raft::Write;
use orbit_raft::internal::GroupHandle;
use orbit_raft::state_store::read::Reader;
use orbit_wire::engine::message::Body;
use orbit_wire::engine::{Claim, LimitRecord, LimitRevision, PermitAction, PermitRequest};

use super::{Replica, commit};
use crate::error::Result;
use crate::failure::of_storage;
use crate::format;
use crate::id::{ShardId, shard_of};
use crate::limit::Catalog;
use crate::permits::{Ledger, Progress, request, revision_of};
use crate::storage::catalog::MetadataCatalog;
use crate::storage::{claims, permits, table};

const REQUESTS_PER_COMMIT: usize = 2_000;

pub(super) async fn reconcile(meta: &GroupHandle, shards: &[Replica]) -> Result<()> {
    // The cast is lossless: the shard count is a `u16`.
    let mut found =
        Survey { shards: shards.len() as u16, revision: meta.read(Catalog::read_revision)?, requests: BTreeMap::new() };
    for Replica { group, .. } in shards {
        commit(group, group.read(|reader| found.add_shard(reader))?).await?;
    }
    if found.revision == 0 {
        return Ok(());
    }
    commit(meta, new_revision(&meta.read(Catalog::read)?, found.revision)).await?;
    let catalog = meta.read(Catalog::read)?;
    for (owner, requests) in found.requests {
        rebuild(&shards[usize::from(owner)].group, &catalog, requests).await?;
    }
    Ok(())
}

struct Survey {
    shards: u16,
    /// The highest revision of the limits that any group has stored.
    revision: u64,
    /// A request for each claimed permit, by its owner.
    requests: BTreeMap<ShardId, Vec<PermitRequest>>,
}

impl Survey {
    /// Adds the claims of a shard. Returns the deletions of its owner rows and permit messages. Unreadable claims and
    /// messages are skipped; `admin check` reports them.
    fn add_shard(&mut self, reader: &Reader<'_>) -> Result<Vec<Write>> {
        let mut deletes = Vec::new();
        self.revision = self.revision.max(Ledger::revision(reader).unwrap_or(0));
        let owned = reader.scan(&permits::all(), |key, _| {
            deletes.push(table::delete(key.to_vec()));
            ControlFlow::Continue(())
        });
        let sent = reader.scan(&table::outbox(), |key, row| {
            if let Some(revision) = revision_of(&table::decode("messages", row).unwrap_or_default()) {
                self.revision = self.revision.max(revision);
                deletes.push(table::delete(key.to_vec()));
            }
            ControlFlow::Continue(())
        });
        let claimed = reader.scan(&claims::all(), |key, row| {
            if key == claims::adopted_key() {
                let adopted: LimitRevision = table::decode("claims", row).unwrap_or_default();
                self.revision = self.revision.max(adopted.revision);
                // Match all work with the limits again, because the deletion of a limit may be lost.
                deletes.push(table::delete(key.to_vec()));
            } else if !key.starts_with(&claims::review_key("")) {
                self.add_claim(&table::decode("claims", row).unwrap_or_default());
            }
            ControlFlow::Continue(())
        });
        owned.and(sent).and(claimed).map(|()| deletes).map_err(of_storage)
    }

    fn add_claim(&mut self, claim: &Claim) {
        let granted = claim.permits.iter().filter_map(|permit| permit.granted_revision);
        let inherited = claim.ancestor_permits.iter().map(|key| key.limit_id);
        self.revision = granted.chain(inherited).fold(self.revision.max(claim.revision), u64::max);
        for permit in &claim.permits {
            let action = match &permit.key {
                _ if permit.granted_revision.is_some() => PermitAction::Adopt,
                Some(key) if claim.ancestor_permits.contains(key) => PermitAction::AcquireNested,
                _ => PermitAction::Enqueue,
            };
            let message = request(claim, permit, action);
            if let Some(Body::PermitRequest(request)) = message.body {
                self.requests.entry(shard_of(&message.to, self.shards)).or_default().push(request);
            }
        }
    }
}

/// Moves the limits to the revision after `highest`, so that no lost id is used again. Each limit counts as changed,
/// which makes queued tasks request their permits again: a shard may have lost the release of a permit that was then
/// granted to other work.
fn new_revision(catalog: &Catalog, highest: u64) -> Vec<Write> {
    let changes = catalog.limits.iter().flat_map(|limit| {
        let record = LimitRecord { revision: highest + 1, ..limit.record.clone() };
        Catalog::change_part(highest, &limit.name, Some(&record)).writes
    });
    changes.chain([Catalog::put_revision(highest + 1)]).collect()
}

/// Runs an owner's ledger. All holders precede the waiters, so that only permits which are free are granted.
async fn rebuild(owner: &GroupHandle, catalog: &Catalog, mut requests: Vec<PermitRequest>) -> Result<()> {
    requests.sort_by_cached_key(|request| {
        let position = request.claimant.as_ref().map(|claimant| permits::position(claimant, request.ticket));
        (request.action() != PermitAction::Adopt, position)
    });
    for chunk in requests.chunks(REQUESTS_PER_COMMIT) {
        let decided = owner.read(|reader| {
            let mut ledger = Ledger::open(reader, catalog, format::LIMITS, owner.now_ms(), Progress::default())?;
            chunk.iter().try_for_each(|request| ledger.handle(request))?;
            ledger.finish()
        })?;
        commit(owner, decided.part.unwrap_or_default().writes).await?;
    }
    Ok(())
}
