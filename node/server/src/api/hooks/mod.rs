//! The route `POST /hooks/{name}`, and the router of the webhook listener.
//!
//! The route is not in the registry, because the sender defines the request format, and because the route has neither
//! an authenticated caller nor a gRPC method.
//!
//! - [`signature`]: the signature schemes; `request`: the body and the headers as expressions see them

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use orbit_actors::internal::Webhook;
use orbit_actors::parse_within_budget;
use orbit_wire::api::WebhookDelivery;
use tower::ServiceExt;

mod request;
pub(super) mod signature;

use super::Service;
use crate::access::anonymous::Budget;
use crate::access::{AccessControl, REQUEST_GRACE};
use crate::connection::Connection;
use crate::error::{Code, Error, Result};
use crate::http::response::{self, error_response};
use crate::http::transcode;
use crate::schema;
use crate::telemetry::counters::Protocol;
use signature::{Kind, Scheme, SignedRequest};

pub(super) const PREFIX: &str = "/hooks/";
const ROUTE: &str = "/hooks/{name}";

/// The budget of webhook requests. It is separate, so that unsigned requests cannot use up the API's budgets.
static BUDGET: Budget = Budget::new();

/// Adds the delivery route to a router.
pub(crate) fn mount(router: Router, service: &Service) -> Router {
    let service = service.clone();
    let handler = any(move |request: Request| serve(service, request));
    router.route(ROUTE, handler.clone()).route(&format!("{ROUTE}/"), handler)
}

/// Serves deliveries, and the callbacks of deferred tasks.
pub(crate) fn listener_router(service: &Service, control: Arc<AccessControl>) -> Router {
    let api = service.callback_router(control);
    let callbacks = move |mut request: Request| async move {
        // Load balancers probe this path by default.
        if request.uri().path() == "/" && matches!(*request.method(), Method::GET | Method::HEAD) {
            return response::raw(StatusCode::OK, "text/plain", "ok\n");
        }
        let rest = request.uri().path().strip_prefix("/v1/callbacks/").and_then(|rest| rest.split_once('/'));
        let is_callback = matches!(rest, Some((_, "complete" | "fail" | "complete/" | "fail/")));
        if !is_callback || request.method() != Method::POST {
            let message = "this port accepts only POST, to /hooks/NAME and /v1/callbacks/TOKEN/complete or /fail";
            return error_response(&Error::new(Code::NotFound, message));
        }
        // Ignore any credential, so that this port cannot be used to find out whether one is valid.
        request.headers_mut().remove(header::AUTHORIZATION);
        api.oneshot(request).await.into_response()
    };
    mount(Router::new().fallback(callbacks), service)
}

async fn serve(service: Service, request: Request) -> Response {
    let counters = service.counters();
    let _in_flight = counters.begin();
    let unknown = || Error::new(Code::OutcomeUnknown, "the outcome of the delivery is unknown; send it again");
    // Use a task, so that a delivery is recorded even if its sender disconnects.
    let result = tokio::select! {
        biased;
        result = tokio::spawn(receive(service.clone(), request)) => result.unwrap_or_else(|_| Err(unknown())),
        () = async { service.closing().await; tokio::time::sleep(REQUEST_GRACE).await } => Err(unknown()),
    };
    let mut response = result.unwrap_or_else(|error| error_response(&error));
    counters.request(Protocol::Http, ROUTE, response.status().as_u16());
    let headers = response.headers_mut();
    headers.remove(header::WWW_AUTHENTICATE);
    headers.insert(header::ALLOW, HeaderValue::from_static("POST"));
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}

async fn receive(service: Service, request: Request) -> Result<Response> {
    let (Parts { method, uri, headers, extensions, .. }, body) = request.into_parts();
    let (engine, limits) = (service.engine(), service.limits());
    let name = uri.path().strip_prefix(PREFIX).unwrap_or_default().trim_end_matches('/');
    let refuse = |error: Error| {
        let exists = engine.note_webhook_refusal(name, error.code.as_str(), &error.message);
        service.counters().webhook_delivery(if exists { name } else { "(unknown)" }, "refused");
        error
    };
    if method != Method::POST {
        return Err(refuse(Error::new(Code::MethodNotAllowed, "a webhook accepts only POST")));
    }
    let (body, _permit) = BUDGET.read(&headers, body, limits.request_bytes_max).await.map_err(refuse)?;
    let (base_url, target) = (service.node().webhook_base_url.as_deref(), uri.path_and_query());
    let signed =
        SignedRequest { base_url, target: target.map_or("", |it| it.as_str()), headers: &headers, body: &body };
    let is_ssl_check =
        |webhook: &Webhook| webhook.settings().scheme() == "slack" && request::is_unsigned_ssl_check(&signed);
    let verify = |webhook: &Webhook, now_ms: u64| {
        if is_ssl_check(webhook) {
            return Ok(());
        }
        Scheme::of(webhook.settings())?.verify(&signature::valid_secrets(&webhook.record, now_ms), &signed, now_ms)
    };
    let webhook = engine.authenticate_webhook(name, verify).await.map_err(|error| refuse(error.into()))?;
    let missing = || refuse(Error::new(Code::WebhookNotFound, "there is no such webhook; check the URL"));
    let webhook = webhook.ok_or_else(missing)?;
    if is_ssl_check(&webhook) {
        return Ok(response::raw(StatusCode::OK, "text/plain", ""));
    }
    if let Some(connection) = extensions.get::<Arc<Connection>>() {
        connection.mark_authenticated();
    }
    let scheme = Scheme::of(webhook.settings()).map_err(Error::invalid)?;
    let parse = || request::parse(&scheme, &signed, limits.payload_bytes_max);
    let delivered = engine.deliver_webhook(&webhook, parse_within_budget(body.len(), parse).await).await;
    service.counters().webhook_delivery(name, delivered.as_ref().map_or("failed", |one| one.outcome.as_str()));
    acknowledge(scheme.kind, &body, &delivered?)
}

/// The response to an accepted delivery. Slack would show any other body to its user, and Twilio expects TwiML.
fn acknowledge(kind: Kind, body: &[u8], delivery: &WebhookDelivery) -> Result<Response> {
    match kind {
        Kind::Slack => {
            Ok(response::raw(StatusCode::OK, "text/plain", request::slack_challenge(body).unwrap_or_default()))
        }
        Kind::Twilio => Ok(response::raw(StatusCode::OK, "text/xml", "<Response/>")),
        _ => response::ok(&transcode::Json(&schema::reflect(delivery)?)),
    }
}
