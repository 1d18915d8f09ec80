//! Webhooks. `api::hooks` receives their deliveries.

use std::sync::Arc;

use orbit_actors::internal::Webhook;
use orbit_wire::api as pb;
use orbit_wire::engine::WebhookRecord;

use crate::access::audit::Change;
use crate::api::hooks::signature::{Scheme, new_secret};
use crate::api::registry::Content::Json;
use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service, hooks};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};
use crate::protocol::secret_issuer;

const PAGE: Bounds = Bounds { default: 100, max: 1_000 };
const GRACE_DEFAULT_MS: u64 = 86_400_000;
const GRACE_MAX_MS: u64 = 90 * 86_400_000;

const CREATE: Spec = Spec {
    id: "createWebhook",
    summary: "Create a webhook",
    http: "POST /v1/webhooks",
    grpc: &["/orbit.api.v1.OrbitService/CreateWebhook"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: Some("webhook-create"),
    errors: &[Code::WorkflowNotFound, Code::UnknownSignal, Code::WebhookConflict, Code::ClusterFormat],
};

const LIST: Spec = Spec {
    id: "listWebhooks",
    summary: "List webhooks, ordered by name",
    http: "GET /v1/webhooks",
    grpc: &["/orbit.api.v1.OrbitService/ListWebhooks"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const GET: Spec = Spec {
    id: "getWebhook",
    summary: "Get a webhook, without its secret",
    http: "GET /v1/webhooks/{name}",
    grpc: &["/orbit.api.v1.OrbitService/GetWebhook"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::WebhookNotFound],
};

const UPDATE: Spec = Spec {
    id: "updateWebhook",
    summary: "Replace the settings of a webhook",
    http: "PUT /v1/webhooks/{name}",
    grpc: &["/orbit.api.v1.OrbitService/UpdateWebhook"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: Some("webhook-update"),
    errors: &[Code::WebhookNotFound, Code::WorkflowNotFound, Code::UnknownSignal, Code::WebhookConflict],
};

const ROTATE: Spec = Spec {
    id: "rotateWebhookSecret",
    summary: "Replace the secret of a webhook",
    http: "POST /v1/webhooks/{name}/rotate",
    grpc: &["/orbit.api.v1.OrbitService/RotateWebhookSecret"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: Some("webhook-rotate"),
    errors: &[Code::WebhookNotFound],
};

const DELETE: Spec = Spec {
    id: "deleteWebhook",
    summary: "Delete a webhook",
    http: "DELETE /v1/webhooks/{name}",
    grpc: &["/orbit.api.v1.OrbitService/DeleteWebhook"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::None,
    audit: Some("webhook-delete"),
    errors: &[Code::WebhookNotFound],
};

const DELIVERIES: Spec = Spec {
    id: "listWebhookDeliveries",
    summary: "List the recent deliveries to a webhook, newest first",
    http: "GET /v1/webhooks/{name}/deliveries",
    grpc: &["/orbit.api.v1.OrbitService/ListWebhookDeliveries"],
    permission: Permission::Needs(Right::Webhook),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::WebhookNotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add_creating(&CREATE, create, Some(|_| true)).returns(&[201], Json("Webhook"));
    registry.add(&LIST, list);
    registry.add(&GET, get);
    registry.add(&UPDATE, update);
    registry.add(&ROTATE, rotate);
    registry.add(&DELETE, delete);
    registry.add(&DELIVERIES, deliveries);
}

async fn create(service: Service, request: pb::CreateWebhookRequest) -> Result<pb::Webhook> {
    let (name, change) = (&request.name, change_of(&CREATE, &request.name, request.settings.as_ref()));
    let created = async {
        let settings = Some(check_settings(&service, request.settings.clone()).await?);
        let secret = given_or_new(request.secret.clone())?;
        service.check_new_name(name)?;
        let id_patterns = service.id_patterns().unwrap_or_default();
        let record = WebhookRecord { settings, secret: secret.clone(), id_patterns, ..WebhookRecord::default() };
        let insert = |old: Option<&Webhook>, _| match old {
            Some(_) => Err(conflict(name, "already exists; choose another name, or update that webhook")),
            None => Ok(record.clone()),
        };
        if request.dry_run {
            return try_write(&service, name, insert).await;
        }
        let webhook = write(&service, name, insert).await;
        webhook.map(|webhook| pb::Webhook { secret: request.secret.is_none().then_some(secret), ..webhook })
    };
    audited(&service, (!request.dry_run).then_some(change), created.await)
}

async fn list(service: Service, request: pb::ListWebhooksRequest) -> Result<pb::ListWebhooksResponse> {
    if let Some(workflow) = &request.workflow {
        validate::name("workflow", workflow)?;
        service.check_workflow(workflow)?;
    }
    let all = service.engine().webhooks().await?;
    let is_listed = |name: &str| service.sees(name) && request.workflow.as_deref().is_none_or(|only| only == name);
    let listed = all.iter().filter(|webhook| is_listed(&webhook.settings().workflow));
    let webhooks = listed.map(|webhook| view(&service, &webhook.name, &webhook.record)).collect();
    Ok(pb::ListWebhooksResponse { webhooks })
}

async fn get(service: Service, request: pb::GetWebhookRequest) -> Result<pb::Webhook> {
    Ok(view(&service, &request.name, &find(&service, &request.name).await?.record))
}

async fn update(service: Service, request: pb::UpdateWebhookRequest) -> Result<pb::Webhook> {
    let (name, change) = (&request.name, change_of(&UPDATE, &request.name, request.settings.as_ref()));
    let updated = async {
        let settings = check_settings(&service, request.settings.clone()).await?;
        let replace = |old: Option<&Webhook>, _| {
            let old = changeable(&service, name, old)?;
            if let Some(stale) = request.revision.filter(|expected| *expected != old.revision) {
                return Err(conflict(name, &format!("has revision {}, not {stale}; read it again", old.revision)));
            }
            // Refuse to change the workflow, because that would also change who may read the earlier deliveries.
            if old.settings.as_ref().is_some_and(|old| old.workflow != settings.workflow) {
                return Err(Error::invalid("the workflow of a webhook cannot change; create another webhook"));
            }
            let id_patterns = service.id_patterns().unwrap_or(old.id_patterns);
            Ok(WebhookRecord { settings: Some(settings.clone()), id_patterns, ..old })
        };
        if request.dry_run { try_write(&service, name, replace).await } else { write(&service, name, replace).await }
    };
    audited(&service, (!request.dry_run).then_some(change), updated.await)
}

/// A dry run has no change to record.
fn audited(service: &Service, change: Option<Change>, result: Result<pb::Webhook>) -> Result<pb::Webhook> {
    let Some(change) = change else {
        service.access().skip_audit();
        return result;
    };
    service.access().audit(&change, result)
}

async fn rotate(service: Service, request: pb::RotateWebhookSecretRequest) -> Result<pb::Webhook> {
    let (name, grace_ms) = (&request.name, request.grace_ms.unwrap_or(GRACE_DEFAULT_MS));
    let rotated = async {
        if grace_ms > GRACE_MAX_MS {
            return Err(Error::invalid("`grace_ms` can be at most 90 days"));
        }
        let secret = given_or_new(request.secret.clone())?;
        let replace = |old: Option<&Webhook>, now_ms: u64| {
            let old = changeable(&service, name, old)?;
            if request.secret.is_none()
                && let Some(sender) = old.settings.as_ref().and_then(|old| secret_issuer(old.scheme()))
            {
                return Err(Error::invalid(format!(
                    "{sender} issues its own secrets; pass one as `secret` or with --secret-file"
                )));
            }
            Ok(with_secret(old, secret.clone(), now_ms, grace_ms))
        };
        let webhook = write(&service, name, replace).await?;
        Ok(pb::Webhook { secret: request.secret.is_none().then_some(secret), ..webhook })
    };
    service.access().audit(&change_of(&ROTATE, name, None), rotated.await)
}

/// Replaces the secret. Setting the current secret again can only shorten the previous secret's grace period, so a
/// retry is safe.
fn with_secret(old: WebhookRecord, secret: String, now_ms: u64, grace_ms: u64) -> WebhookRecord {
    let (previous_secret, previous_secret_until_ms) = match grace_ms {
        // Delete a revoked secret, so that a node with a slow clock cannot accept it.
        0 => (None, 0),
        _ if secret == old.secret => (old.previous_secret, old.previous_secret_until_ms.min(now_ms + grace_ms)),
        _ => (Some(old.secret), now_ms + grace_ms),
    };
    WebhookRecord { secret, previous_secret, previous_secret_until_ms, ..old }
}

async fn delete(service: Service, request: pb::DeleteWebhookRequest) -> Result<pb::DeleteWebhookResponse> {
    let name = request.name;
    let deleted = service.engine().change_webhook(&name, |old, _| changeable(&service, &name, old).map(|_| None)).await;
    service.access().audit(&change_of(&DELETE, &name, None), deleted)?;
    Ok(pb::DeleteWebhookResponse { name })
}

async fn deliveries(
    service: Service,
    request: pb::ListWebhookDeliveriesRequest,
) -> Result<pb::ListWebhookDeliveriesResponse> {
    let limit = PAGE.count("limit", request.limit.map(u64::from))? as usize;
    let webhook = find(&service, &request.name).await?;
    Ok(pb::ListWebhookDeliveriesResponse { deliveries: service.engine().webhook_deliveries(&webhook, limit).await? })
}

async fn find(service: &Service, name: &str) -> Result<Arc<Webhook>> {
    let webhook = service.engine().webhook(name).await?.ok_or_else(|| missing(name))?;
    check_scope(service, &webhook).map(|()| webhook)
}

/// Stores the record that `change` returns, provided that its secret is valid for its signature scheme.
async fn write(
    service: &Service,
    name: &str,
    change: impl Fn(Option<&Webhook>, u64) -> Result<WebhookRecord>,
) -> Result<pb::Webhook> {
    let checked = |old: Option<&Webhook>, now_ms: u64| with_valid_secret(change(old, now_ms)?).map(Some);
    let record = service.engine().change_webhook(name, checked).await?;
    Ok(view(service, name, &record.unwrap_or_default()))
}

/// The dry run of [`write`].
async fn try_write(
    service: &Service,
    name: &str,
    change: impl Fn(Option<&Webhook>, u64) -> Result<WebhookRecord>,
) -> Result<pb::Webhook> {
    let old = service.engine().webhook(name).await?;
    let record = change(old.as_deref(), service.engine().webhook_time_ms()?)?;
    Ok(view(service, name, &with_valid_secret(record)?))
}

fn with_valid_secret(record: WebhookRecord) -> Result<WebhookRecord> {
    let key = Scheme::of(&record.settings.clone().unwrap_or_default()).and_then(|scheme| scheme.key(&record.secret));
    key.map(|_| record).map_err(Error::invalid)
}

async fn check_settings(service: &Service, settings: Option<pb::WebhookSettings>) -> Result<pb::WebhookSettings> {
    let mut settings = settings.ok_or_else(|| Error::invalid("`settings` is required"))?;
    validate::name("settings.workflow", &settings.workflow)?;
    service.check_workflow(&settings.workflow)?;
    require_effect(service, &settings)?;
    Scheme::of(&settings).map_err(Error::invalid)?;
    if settings.scheme().is_empty() {
        settings.scheme = Some("standard".to_owned());
    }
    settings.hmac.take_if(|hmac| *hmac == pb::HmacSettings::default());
    Ok(service.engine().check_webhook_settings(settings).await?)
}

/// The record of a webhook that exists, and that the caller may change.
fn changeable(service: &Service, name: &str, webhook: Option<&Webhook>) -> Result<WebhookRecord> {
    let webhook = webhook.ok_or_else(|| missing(name))?;
    check_scope(service, webhook)?;
    require_effect(service, webhook.settings()).map(|()| webhook.record.clone())
}

fn check_scope(service: &Service, webhook: &Webhook) -> Result<()> {
    if service.sees(&webhook.settings().workflow) {
        return Ok(());
    }
    Err(service.access().forbidden(format_args!("access the webhook {}", webhook.name)))
}

/// Requires the right to perform the webhook's action (start or signal), because anyone who knows the webhook's secret
/// can trigger that action.
fn require_effect(service: &Service, settings: &pb::WebhookSettings) -> Result<()> {
    if !settings.start_input().is_empty() {
        service.access().require(Right::Start)?;
    }
    service.access().require(if settings.signal().is_empty() { Right::Start } else { Right::Signal })
}

fn given_or_new(secret: Option<String>) -> Result<String> {
    secret.or_else(new_secret).ok_or_else(|| Error::new(Code::Internal, "the system provides no random numbers"))
}

/// The API form of a webhook, which has no secret.
fn view(service: &Service, name: &str, record: &WebhookRecord) -> pb::Webhook {
    let (path, now_ms) = (format!("{}{name}", hooks::PREFIX), service.engine().webhook_time_ms().unwrap_or_default());
    pb::Webhook {
        name: name.to_owned(),
        settings: record.settings.clone(),
        url: service.node().webhook_base_url.as_ref().map(|base| format!("{base}{path}")),
        path,
        secret: None,
        previous_secret_until_ms: Some(record.previous_secret_until_ms).filter(|until_ms| now_ms < *until_ms),
        revision: record.revision,
        created_at_ms: record.created_at_ms,
        updated_at_ms: record.updated_at_ms,
    }
}

fn change_of(spec: &Spec, name: &str, settings: Option<&pb::WebhookSettings>) -> Change {
    let (workflow, signal) = (settings.map(|one| one.workflow.clone()), settings.and_then(|one| one.signal.clone()));
    Change { webhook: Some(name.to_owned()), workflow, signal, ..Change::of(spec) }
}

fn missing(name: &str) -> Error {
    Error::new(Code::WebhookNotFound, format!("there is no webhook {name}; check the name"))
}

fn conflict(name: &str, problem: &str) -> Error {
    Error::new(Code::WebhookConflict, format!("webhook {name} {problem}"))
}
