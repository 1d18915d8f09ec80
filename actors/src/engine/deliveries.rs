//! Receives the requests to webhooks.
//!
//! ```text
//!   signature ──▶ filter ──▶ receipt? ──▶ commit: start or signal ──▶ commit: receipt and log row ──▶ response
//! ```
//!
//! The start or signal is idempotent by itself, which covers concurrent repetitions and a crash between the commits.
//! The receipt covers repetitions after the execution is deleted or the webhook is changed. It does not stop the
//! repetition of a keyed signal that was rejected or has expired, because that signal had no effect.

use std::sync::Arc;

use orbit_wire::api::{SignalByKeyRequest, WebhookDelivery};
use orbit_wire::engine::KeyedSignalState;
use workflow::value::Payload;

use super::EngineCore;
use crate::api::{SendSignal, StartExecution};
use crate::error::{Code, Error, Result};
use crate::failure::shutting_down;
use crate::format;
use crate::pattern::matches_pattern;
use crate::storage::{correlation, read, webhooks};
use crate::webhook::Webhook;
use crate::webhook::mapping::{Effect, StartOptions, WebhookRequest};

/// Maximum length of a listed error message.
const MESSAGE_BYTES_MAX: usize = 500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    Filtered,
    /// The delivery has a receipt.
    Repeated,
    /// The execution or the signal existed, but the receipt did not.
    Existed,
    Started,
    SignalledByKey,
    /// The execution has accepted the signal. Its response does not say whether the signal was a duplicate, so the
    /// delivery counts as a duplicate only if it already has a receipt.
    SignalledById,
}

impl Outcome {
    fn name(self) -> &'static str {
        match self {
            Self::Filtered => "filtered",
            Self::Repeated | Self::Existed => "duplicate",
            Self::Started => "started",
            Self::SignalledByKey | Self::SignalledById => "signalled",
        }
    }
}

impl EngineCore {
    /// Finds a webhook and runs `verify` on it, passing the current time. The result reflects every acknowledged
    /// change. A request that passes verification on the local replica gets its own quorum read; other requests share a
    /// rate-limited one.
    pub async fn authenticate_webhook(
        &self,
        name: &str,
        verify: impl Fn(&Webhook, u64) -> Result<(), String>,
    ) -> Result<Option<Arc<Webhook>>> {
        let router = self.router()?;
        let local = router.local_webhooks()?;
        let first = local.webhooks.get(name).map(|webhook| verify(webhook, router.now_ms()));
        let current = match first {
            Some(Ok(())) => router.current_webhooks().await?,
            _ => router.current_webhooks_throttled().await?,
        };
        let Some(webhook) = current.webhooks.get(name) else { return Ok(None) };
        let verdict = first.filter(|_| current.revision == local.revision);
        let verdict = verdict.unwrap_or_else(|| verify(webhook, router.now_ms()));
        verdict.map(|()| Some(Arc::clone(webhook))).map_err(|cause| Error::new(Code::Unauthenticated, cause))
    }

    /// Keeps an unauthenticated request in memory. Returns false if this node knows no such webhook.
    pub fn note_webhook_refusal(&self, name: &str, code: &str, message: &str) -> bool {
        let Ok(router) = self.router() else { return false };
        let catalog = router.local_webhooks().unwrap_or_default();
        let Some(webhook) = catalog.webhooks.get(name) else { return false };
        let refusal = WebhookDelivery { received_at_ms: router.now_ms(), ..WebhookDelivery::default() };
        router.webhooks.add_refusal(webhook, with_error(refusal, "refused", code, message));
        true
    }

    /// Performs and records an authenticated request. `request` is an error if the body could not be parsed.
    pub async fn deliver_webhook(
        &self,
        webhook: &Arc<Webhook>,
        request: Result<WebhookRequest>,
    ) -> Result<WebhookDelivery> {
        let router = self.router()?;
        let mut delivery = WebhookDelivery { received_at_ms: router.now_ms(), ..WebhookDelivery::default() };
        let key = router.new_delivery_key(webhook, delivery.received_at_ms);
        let recorded = match Box::pin(self.perform_delivery(webhook, request, &mut delivery)).await {
            Ok(outcome) => self.record_delivery(webhook, outcome, &key, &mut delivery).await,
            Err(error) => Err(error),
        };
        let Err(error) = recorded else { return Ok(delivery) };
        let failure = with_error(delivery, "failed", error.code.as_str(), &error.message);
        let shard = router.shard(&webhook.effect_id(failure.delivery_id()));
        // Do not record a transient failure, because that would add a commit to an overloaded or unavailable cluster.
        let is_transient = matches!(error.code, Code::Overloaded | Code::NoLeader | Code::OutcomeUnknown);
        if is_transient || shard.write_delivery(webhooks::delivery_part(&failure, &key, None)).await.is_err() {
            router.webhooks.add_refusal(webhook, failure);
        }
        Err(error)
    }

    /// Fills in the ids of `delivery` as they become known, so that a failure is listed with them.
    async fn perform_delivery(
        &self,
        webhook: &Arc<Webhook>,
        request: Result<WebhookRequest>,
        delivery: &mut WebhookDelivery,
    ) -> Result<Outcome> {
        let (request, shared) = (request?, Arc::clone(webhook));
        delivery.delivery_id = Some(request.default_id.clone());
        // The job owns the request, so the parsed body is freed before the budget is.
        let (bytes, map) = (request.body.len(), move || shared.mapping()?.apply(&request));
        let mapped = self.router()?.budgets.webhooks.run(bytes, map).await.ok_or_else(shutting_down)??;
        let Some(mapped) = mapped else { return Ok(Outcome::Filtered) };
        let effect_id = webhook.effect_id(&mapped.id);
        delivery.delivery_id = Some(mapped.id);
        let shard = self.shard(&effect_id)?;
        let receipt = shard.receipt(&effect_id).await?;
        let key = mapped.effect.as_ref().ok().and_then(|effect| effect.key.as_deref());
        if let Some(receipt) = &receipt
            && !self.may_resend(webhook, receipt, key).await?
        {
            (delivery.execution_id, delivery.key) = (receipt.execution_id.clone(), receipt.key.clone());
            return Ok(Outcome::Repeated);
        }
        let Effect { execution_id, key, payload, options } = mapped.effect?;
        let is_derived = execution_id.is_none();
        (delivery.execution_id, delivery.key) = (execution_id, key);
        let outcome = match self.apply_delivery(webhook, effect_id.clone(), payload, options, delivery).await {
            // Treat the conflict as a duplicate, because a sender may change the body when it retries.
            Err(Error { code: Code::DedupConflict, .. }) => Ok(Outcome::Existed),
            Err(Error { code: Code::ExecutionExists, .. }) if is_derived => Ok(Outcome::Existed),
            Err(error) => {
                delivery.execution_id.take_if(|_| is_derived);
                Err(error)
            }
            outcome => outcome,
        }?;
        if let Some(receipt) = receipt.filter(|old| outcome == Outcome::SignalledByKey || old.key != delivery.key) {
            shard.write_delivery(webhooks::redirect_part(&effect_id, receipt, delivery)).await?;
        }
        Ok(outcome)
    }

    /// True if a receipt is that of a keyed signal which no wait has taken, and which may be sent again with `key`.
    async fn may_resend(&self, webhook: &Webhook, receipt: &WebhookDelivery, key: Option<&str>) -> Result<bool> {
        let (router, settings) = (self.router()?, webhook.settings());
        let (Some(first_key), Some(signal)) = (receipt.key.as_deref(), &settings.signal) else { return Ok(false) };
        if router.formats.current() < format::RESENT_SIGNALS {
            return Ok(false);
        }
        let id = correlation::signal_id(signal, &webhook.effect_id(receipt.delivery_id()));
        let record = router.keyed_signal(correlation::topic_of(&settings.workflow, first_key), id).await?;
        Ok(record.is_some_and(|record| match record.state() {
            KeyedSignalState::Rejected | KeyedSignalState::Expired => true,
            // Only the topic's owner can tell whether a wait still gets an overdue signal.
            KeyedSignalState::Queued => key == Some(first_key) && record.expires_at_ms <= router.now_ms(),
            _ => false,
        }))
    }

    async fn apply_delivery(
        &self,
        webhook: &Webhook,
        effect_id: String,
        payload: Payload,
        StartOptions { input, fairness_key, priority }: StartOptions,
        delivery: &mut WebhookDelivery,
    ) -> Result<Outcome> {
        let settings = webhook.settings();
        if settings.signal.is_none() || input.is_some() {
            delivery.execution_id.iter().try_for_each(|id| check_new_id(webhook, id))?;
        }
        let (workflow, version, ttl_ms) = (settings.workflow.clone(), settings.version.clone(), settings.ttl_ms);
        let start =
            StartExecution { workflow: workflow.clone(), version, fairness_key, priority, ..Default::default() };
        let Some(signal) = settings.signal.clone() else {
            let execution_id = Some(delivery.execution_id.get_or_insert(effect_id).clone());
            let start = StartExecution { input: payload, execution_id, ..start };
            return Ok(if self.start(start).await?.created { Outcome::Started } else { Outcome::Existed });
        };
        let dedup_id = Some(effect_id);
        if let Some(key) = delivery.key.clone() {
            let payload = payload.as_str().to_owned().into();
            let request = SignalByKeyRequest { workflow, signal, key, payload, dedup_id, ttl_ms };
            let response = self.resendable_signal(&request).await?;
            delivery.execution_id = response.execution_id;
            return Ok(if response.duplicate { Outcome::Existed } else { Outcome::SignalledByKey });
        }
        let execution_id = delivery.execution_id().to_owned();
        let start = input.map(|input| StartExecution { input, execution_id: Some(execution_id.clone()), ..start });
        // A sender that cannot start executions must not learn that another workflow uses the id.
        if start.is_none() && self.workflow_of(&execution_id).await? != workflow {
            return Err(read::not_found(&execution_id, None));
        }
        let signalled = self.signal(SendSignal { execution_id, signal, payload, dedup_id, start }).await?;
        Ok(if signalled.created == Some(true) { Outcome::Started } else { Outcome::SignalledById })
    }

    async fn record_delivery(
        &self,
        webhook: &Webhook,
        outcome: Outcome,
        key: &[u8],
        delivery: &mut WebhookDelivery,
    ) -> Result<()> {
        let effect_id = webhook.effect_id(delivery.delivery_id());
        let unrecorded = |error: Error| {
            let message = format!("the delivery was accepted, but not recorded ({}); send it again", error.code);
            Error::new(Code::OutcomeUnknown, message)
        };
        let shard = self.shard(&effect_id).map_err(unrecorded)?;
        delivery.outcome = outcome.name().to_owned();
        if !matches!(outcome, Outcome::Filtered | Outcome::Repeated) {
            let part = webhooks::delivery_part(delivery, key, Some(&webhooks::receipt_key(&effect_id)));
            if shard.write_delivery(part).await.map_err(unrecorded)? {
                return Ok(());
            }
        }
        if outcome == Outcome::SignalledById {
            delivery.outcome = Outcome::Repeated.name().to_owned();
        }
        shard.write_delivery(webhooks::delivery_part(delivery, key, None)).await.map(drop).map_err(unrecorded)
    }
}

/// Checks a computed id against the `ids` of the webhook's author.
fn check_new_id(webhook: &Webhook, id: &str) -> Result<()> {
    let patterns = &webhook.record.id_patterns;
    if patterns.is_empty() || patterns.iter().any(|pattern| matches_pattern(pattern, id)) {
        return Ok(());
    }
    let message =
        format!("this webhook may only start ids that match {}; change its `execution_id`", patterns.join(", "));
    Err(Error::new(Code::InvalidExecutionId, message))
}

fn with_error(delivery: WebhookDelivery, outcome: &str, code: &str, message: &str) -> WebhookDelivery {
    let error_message = Some(message[..message.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned());
    WebhookDelivery { outcome: outcome.to_owned(), error_code: Some(code.to_owned()), error_message, ..delivery }
}
