//! Changes and reads webhooks. The results include the secrets, which the gateway needs and never returns.

use std::cmp::Reverse;
use std::sync::Arc;

use futures::future::join;
use orbit_wire::api::{WebhookDelivery, WebhookSettings};
use orbit_wire::engine::WebhookRecord;

use super::EngineCore;
use super::definitions::check_writable;
use super::update::{commit_record, update_with_retry};
use crate::cluster::members;
use crate::definitions::withdrawal::withdrawn_version;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::format;
use crate::routing::Router;
use crate::storage::table;
use crate::webhook::{Catalog, Webhook, settings};

/// Maximum number of webhooks in a cluster. Every node keeps them in memory, and one response lists them.
const WEBHOOKS_MAX: usize = 200;

impl EngineCore {
    /// Validates and normalizes all settings except those of the signature.
    pub async fn check_webhook_settings(&self, given: WebhookSettings) -> Result<WebhookSettings> {
        let valid = self
            .compile_within_budget(prost::Message::encoded_len(&given), move || settings::normalize(given))
            .await??;
        let definitions = &self.router()?.definitions;
        let definition = match definitions.resolve(&valid.workflow, valid.version.as_deref()).await {
            // The executions of withdrawn versions still take signals.
            Err(error) if valid.signal.is_some() && withdrawn_version(&error).is_some() => {
                definitions.resolve(&valid.workflow, withdrawn_version(&error)).await?
            }
            resolved => resolved?,
        };
        settings::check_signal(&valid, &definition).map(|()| valid)
    }

    /// Atomically replaces a webhook by the result of `change`, which also gets the time. `None` stands for a webhook
    /// that does not exist. The engine sets the id, the revision and the times.
    pub async fn change_webhook<X: From<Error>>(
        &self,
        name: &str,
        change: impl Fn(Option<&Webhook>, u64) -> Result<Option<WebhookRecord>, X>,
    ) -> Result<Option<WebhookRecord>, X> {
        settings::check_name(name)?;
        let router = self.router()?;
        let attempt = || async {
            let catalog = router.current_webhooks().await?;
            let (old, now_ms) = (catalog.webhooks.get(name).map(Arc::as_ref), router.now_ms());
            let new = change(old, now_ms)?;
            if new.as_ref() == old.map(|old| &old.record) {
                return Ok(Some(new));
            }
            let revision = catalog.revision + 1;
            let (id, created_at_ms) = old.map_or((revision, now_ms), |old| (old.record.id, old.record.created_at_ms));
            let new = new.map(|new| WebhookRecord { id, revision, created_at_ms, updated_at_ms: now_ms, ..new });
            let is_applied = commit(&router, &catalog, name, new.as_ref()).await?;
            Ok(is_applied.then_some(new))
        };
        update_with_retry("the webhooks are", attempt).await
    }

    /// All webhooks, ordered by name.
    pub async fn webhooks(&self) -> Result<Vec<Arc<Webhook>>> {
        Ok(self.router()?.current_webhooks().await?.webhooks.values().cloned().collect())
    }

    pub async fn webhook(&self, name: &str) -> Result<Option<Arc<Webhook>>> {
        settings::check_name(name)?;
        Ok(self.router()?.current_webhooks().await?.webhooks.get(name).cloned())
    }

    /// The stored deliveries and the refusals of all nodes, newest first.
    pub async fn webhook_deliveries(&self, webhook: &Webhook, limit: usize) -> Result<Vec<WebhookDelivery>> {
        let router = self.router()?;
        let nodes = members::present(&members::nodes(router.definitions.meta())?).into_keys().collect();
        let (stored, refused) =
            join(router.stored_deliveries(webhook, limit), router.refused_deliveries(webhook.record.id, nodes)).await;
        let mut deliveries = [stored?, refused].concat();
        deliveries.sort_by_key(|delivery| Reverse(delivery.received_at_ms));
        deliveries.truncate(limit);
        Ok(deliveries)
    }

    /// The current time, for checking whether a secret's grace period has ended.
    pub fn webhook_time_ms(&self) -> Result<u64> {
        Ok(self.router()?.now_ms())
    }
}

/// Deletes the previous secrets whose grace period has ended.
pub(super) async fn drop_expired_secrets(router: &Router) -> Result<()> {
    let is_expired = |webhook: &Webhook| {
        webhook.record.previous_secret.is_some() && webhook.record.previous_secret_until_ms <= router.now_ms()
    };
    let drop_one = || async {
        let catalog = router.current_webhooks().await?;
        let Some((name, webhook)) = catalog.webhooks.iter().find(|(_, webhook)| is_expired(webhook)) else {
            return Ok::<_, Error>(Some(false));
        };
        let (revision, old) = (catalog.revision + 1, webhook.record.clone());
        let record = WebhookRecord { previous_secret: None, previous_secret_until_ms: 0, revision, ..old };
        Ok(commit(router, &catalog, name, Some(&record)).await?.then_some(true))
    };
    while update_with_retry("the webhooks are", drop_one).await? {}
    Ok(())
}

/// Writes or deletes a webhook. Returns false if `catalog` is no longer current.
async fn commit(router: &Router, catalog: &Catalog, name: &str, record: Option<&WebhookRecord>) -> Result<bool> {
    let meta = router.definitions.meta();
    let cluster = meta.read(|reader| reader.get(&table::cluster())).map_err(of_storage)?;
    format::require(format::CALLBACKS, cluster.as_deref())?;
    if record.and_then(|record| record.settings.as_ref()).is_some_and(settings::has_newer_options) {
        format::require(format::WEBHOOK_OPTIONS, cluster.as_deref())?;
    }
    if record.is_some_and(|record| !record.id_patterns.is_empty()) {
        format::require(format::TEAM_SCOPES, cluster.as_deref())?;
    }
    // When the disks are full, refuse only new webhooks, so that a secret can always be revoked.
    if !catalog.webhooks.contains_key(name) {
        check_writable(router)?;
        if catalog.webhooks.len() >= WEBHOOKS_MAX {
            let message = format!("a cluster can have {WEBHOOKS_MAX} webhooks; delete one");
            return Err(Error::new(Code::InvalidRequest, message));
        }
    }
    commit_record::<Catalog>(router, catalog.revision, name, record).await
}
