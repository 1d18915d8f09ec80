//! Shows the effects of an execution and its children, and closes open items. The caller validates the requests.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use orbit_wire::api as pb;
use orbit_wire::node::CloseItems;
use tokio::time::{Instant, timeout_at};
use workflow::internal::CollectTree;
use workflow::internal::ledger::EffectState;
use workflow::internal::working::Redeliver;

use super::EngineCore;
use crate::error::{Code, Error, Result};
use crate::format;
use crate::queries::ledger::{FindItems, Ledgers, PrepareRedelivery, ReadLedgers};
use crate::wire_format::Proto;

/// Maximum children that are read for one response.
const CHILDREN_MAX: usize = 1_000;
/// The number of rows at which a response takes no further child.
const ROWS_MAX: usize = 5_000;
const CONCURRENT_READS: usize = 8;
/// Maximum time for all children, so that a shard without a leader does not hide the others.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The ledgers of some executions and of their descendants.
#[derive(Default)]
struct Family {
    response: pb::GetEffectsResponse,
    has_undone_work: bool,
    /// True if a rerun has taken over the work of any of them.
    has_rerun: bool,
    rows: usize,
    /// The children to read, each with the id of its parent.
    pending: VecDeque<(String, String)>,
}

impl Family {
    fn add(&mut self, id: &str, found: Ledgers) {
        self.has_undone_work |= found.has_undone_work;
        self.has_rerun |= found.successor.is_some();
        self.response.truncated |= found.is_truncated;
        self.pending.extend(found.children.into_iter().map(|child| (child, id.to_owned())));
        for Proto(run) in found.runs {
            self.rows += run.effects.len() + run.signals.len() + run.open_items.len() + run.closed_items.len();
            self.response.ledgers.push(run);
        }
    }
}

impl EngineCore {
    /// The ledgers of an execution and of its descendants, breadth first. A child whose workflow `may_read` refuses is
    /// unavailable.
    pub async fn effects(
        &self,
        request: &pb::GetEffectsRequest,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<pb::GetEffectsResponse> {
        let (id, open_only) = (&request.execution_id, request.open_only);
        let mut root = self.shard(id)?.read(ReadLedgers { id: id.clone(), open_only }).await?;
        if let Some(rerun) = root.successor.take().filter(|_| !open_only) {
            self.show_kept_work(&mut root, rerun).await;
        }
        let mut family = Family::default();
        family.add(id, root);
        self.add_descendants(&mut family, open_only, may_read).await?;
        let mut response = family.response;
        response.ledgers.retain(|run| !open_only || !run.open_items.is_empty());
        Ok(response)
    }

    /// Only the rerun knows all the results that it has kept. If it cannot be read, they show as they were.
    async fn show_kept_work(&self, origin: &mut Ledgers, rerun: String) {
        let read = async { self.shard(&rerun)?.read(ReadLedgers { id: rerun.clone(), open_only: false }).await };
        let Ok(Ok(found)) = timeout_at(Instant::now() + TIMEOUT, read).await else { return };
        let kept = found.runs.iter().flat_map(|run| &run.0.effects).filter(|row| row.kind == "kept");
        let kept: BTreeSet<_> = kept.map(|row| &row.idempotency_key).collect_tree();
        let rows = origin.runs.iter_mut().flat_map(|run| &mut run.0.effects);
        for row in rows.filter(|row| kept.contains(&row.idempotency_key) && row.state != EffectState::Undone.name()) {
            EffectState::HandedOver.name().clone_into(&mut row.state);
            row.owner_execution_id = Some(rerun.clone());
        }
    }

    async fn add_descendants(
        &self,
        family: &mut Family,
        open_only: bool,
        may_read: &(impl Fn(&str) -> bool + Sync),
    ) -> Result<()> {
        let (router, deadline, mut reads_left) = (self.router()?, Instant::now() + TIMEOUT, CHILDREN_MAX);
        while !family.pending.is_empty() && reads_left > 0 && family.rows < ROWS_MAX && Instant::now() < deadline {
            let count = family.pending.len().min(CONCURRENT_READS).min(reads_left);
            reads_left -= count;
            let reads = Vec::from_iter(family.pending.drain(..count).map(|(id, parent)| {
                let shard = router.shard(&id);
                async move {
                    (timeout_at(deadline, shard.read(ReadLedgers { id: id.clone(), open_only })).await, id, parent)
                }
            }));
            for (found, id, parent) in futures::future::join_all(reads).await {
                // The id may belong to another execution.
                let is_child = |run: &Proto<pb::RunLedger>| {
                    run.0.parent_execution_id.as_ref() == Some(&parent) && may_read(&run.0.workflow)
                };
                match found {
                    Ok(Ok(found)) if found.runs.iter().all(is_child) => family.add(&id, found),
                    _ => family.response.unavailable_execution_ids.push(id),
                }
            }
        }
        family.response.truncated |= !family.pending.is_empty();
        Ok(())
    }

    /// Settles items of one execution. `by` is the caller's name. An item that is already closed stays as it is.
    pub async fn settle(&self, request: &pb::SettleItemsRequest, by: Option<&str>) -> Result<pb::SettleItemsResponse> {
        let (id, shard) = (&request.execution_id, self.shard(&request.execution_id)?);
        shard.require_format(format::LEDGER)?;
        let ids_of =
            |found: &CloseItems| Vec::from_iter(found.items.keys().map(|name| format!("{}/{name}", found.run)));
        let (by, mut sent) = (by.map(str::to_owned), BTreeSet::new());
        let find =
            FindItems { id: id.clone(), items: request.item_ids.iter().cloned().collect_tree(), settled_with: None };
        for Proto(found) in shard.read(find).await? {
            sent.extend(ids_of(&found));
            shard.close_items(id, CloseItems { reason: request.reason.clone(), by: by.clone(), ..found }).await?;
        }
        let mut item_ids = Vec::new();
        if !sent.is_empty() {
            // Another operator may have closed some of them first.
            let own = FindItems { id: id.clone(), items: sent, settled_with: Some((by, request.reason.clone())) };
            item_ids.extend(shard.read(own).await?.iter().flat_map(|found| ids_of(&found.0)));
        }
        Ok(pb::SettleItemsResponse { execution_id: id.clone(), item_ids })
    }

    /// Delivers the dropped signal of an item to the execution's current run, with its idempotency keys.
    pub async fn redeliver(&self, id: &str, item: &str) -> Result<()> {
        let shard = self.shard(id)?;
        shard.require_format(format::LEDGER)?;
        let (Proto(request), children) =
            shard.read(PrepareRedelivery { id: id.to_owned(), item: item.to_owned() }).await?;
        let pending = children.into_iter().map(|child| (child, id.to_owned())).collect();
        let mut family = Family { pending, ..Family::default() };
        self.add_descendants(&mut family, true, &|_| true).await?;
        if family.has_undone_work {
            return Err(Error::new(Code::NotRedrivable, Redeliver::COMPENSATED));
        } else if family.has_rerun {
            let message =
                "a child of the signal's handler was rerun, and a new one would repeat that work; settle the item";
            return Err(Error::new(Code::NotRedrivable, message));
        } else if family.response.truncated || !family.response.unavailable_execution_ids.is_empty() {
            let message = "a child of the signal's handler could not be checked; retry the request";
            return Err(Error::new(Code::NotRedrivable, message));
        }
        shard.close_items(id, request).await
    }
}
