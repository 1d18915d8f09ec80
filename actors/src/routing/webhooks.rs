//! This node's view of the webhooks, and the reads and writes of their deliveries.

use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use orbit_raft::{NodeId, Part};
use orbit_wire::api::{ListWebhookDeliveriesResponse, WebhookDelivery};
use orbit_wire::node::{answer, question};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::refresh::SharedRefresh;
use super::{LocalReplica, ReadRegistry, Router, ShardClient, ShardRead};
use crate::error::Result;
use crate::failure::read_only;
use crate::storage::catalog::CatalogCache;
use crate::storage::webhooks;
use crate::webhook::{Catalog, Webhook};
use crate::wire_format::Proto;

/// Refusals per webhook that a node keeps, and that a list shows.
const REFUSALS_MAX: usize = 20;
/// Maximum wait for the refusals of another node.
const PEER_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) fn register(reads: &mut ReadRegistry) {
    reads.add::<ReadReceipt>();
}

#[derive(Default)]
pub(crate) struct WebhookState {
    catalog: CatalogCache<Catalog>,
    refusals: Mutex<Refusals>,
    refresh: SharedRefresh,
    sequence: AtomicU64,
}

/// The requests that were not stored, by webhook id, newest first.
type Refusals = BTreeMap<u64, VecDeque<WebhookDelivery>>;

impl WebhookState {
    fn lock_refusals(&self) -> MutexGuard<'_, Refusals> {
        self.refusals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add_refusal(&self, webhook: &Webhook, refusal: WebhookDelivery) {
        let mut all = self.lock_refusals();
        let refusals = all.entry(webhook.record.id).or_default();
        refusals.push_front(refusal);
        refusals.truncate(REFUSALS_MAX);
    }

    pub(crate) fn refusals(&self, id: u64) -> ListWebhookDeliveriesResponse {
        ListWebhookDeliveriesResponse { deliveries: self.lock_refusals().get(&id).cloned().unwrap_or_default().into() }
    }
}

impl Router {
    /// The webhooks in the local replica. It reads one row unless they have changed.
    pub(crate) fn local_webhooks(&self) -> Result<Arc<Catalog>> {
        let forget_deleted = |catalog: &Catalog| {
            self.webhooks.lock_refusals().retain(|id, _| catalog.webhooks.values().any(|one| one.record.id == *id));
        };
        self.definitions.meta().read(|reader| self.webhooks.catalog.get(reader, forget_deleted))
    }

    /// Reads the webhooks linearizably.
    pub(crate) async fn current_webhooks(&self) -> Result<Arc<Catalog>> {
        self.definitions.catch_up().await?;
        self.local_webhooks()
    }

    /// Like [`Self::current_webhooks`], but all callers together cause a bounded rate of quorum reads.
    pub(crate) async fn current_webhooks_throttled(&self) -> Result<Arc<Catalog>> {
        self.webhooks.refresh.run(self.definitions.catch_up()).await?;
        self.local_webhooks()
    }

    pub(crate) fn new_delivery_key(&self, webhook: &Webhook, received_at_ms: u64) -> Vec<u8> {
        let sequence = self.webhooks.sequence.fetch_add(1, Ordering::Relaxed);
        webhooks::log_key(webhook, received_at_ms, sequence, self.peers.me)
    }

    /// The newest refusals on this node and those of `nodes` that respond.
    pub(crate) async fn refused_deliveries(&self, id: u64, nodes: Vec<NodeId>) -> Vec<WebhookDelivery> {
        let (peers, mut calls) = (&self.peers, Vec::new());
        for node in nodes {
            if node != peers.me && !peers.health.is_silent(node) {
                calls.push(timeout(PEER_TIMEOUT, peers.call(node, question::What::WebhookRefusals(id))));
            }
        }
        let mut refusals = self.webhooks.refusals(id).deliveries;
        for response in join_all(calls).await {
            if let Ok(Ok(answer::What::WebhookRefusals(list))) = response {
                refusals.extend(list.deliveries);
            }
        }
        refusals.sort_by_key(|refusal| Reverse(refusal.received_at_ms));
        refusals.truncate(REFUSALS_MAX);
        refusals
    }
}

impl ShardClient {
    /// The delivery that has had this effect, if there is one.
    pub(crate) async fn receipt(&self, effect_id: &str) -> Result<Option<WebhookDelivery>> {
        Ok(self.read(ReadReceipt { effect_id: effect_id.to_owned() }).await?.map(|receipt| receipt.0))
    }

    /// Commits the record of a delivery. Returns false if its receipt exists.
    pub(crate) async fn write_delivery(&self, part: Part) -> Result<bool> {
        if self.is_read_only() {
            return Err(read_only());
        }
        Ok(self.propose("", vec![part]).await? == [true])
    }
}

#[derive(Serialize, Deserialize)]
struct ReadReceipt {
    effect_id: String,
}

impl ShardRead for ReadReceipt {
    const NAME: &'static str = "webhooks.receipt";
    type Output = Option<Proto<WebhookDelivery>>;

    async fn run(&self, replica: &LocalReplica) -> Result<Self::Output> {
        Ok(replica.read_current_rows(|reader| webhooks::receipt(reader, &self.effect_id)).await?.map(Proto))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routing::golden::assert_wire_form;

    #[test]
    fn wire_form_is_stable() {
        assert_wire_form::<ReadReceipt>("webhooks.receipt", r#"{"effect_id":"a"}"#, r#""0x""#);
    }
}
