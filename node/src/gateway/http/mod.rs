//! The HTTP API.
//!
//! - [`route`]: the route table;
//! - `operation`: maps each operation to its handler;
//! - `node`, `workflows`, `executions`, `command`, `batch`, `cluster`, `admin`, `workers`: the handlers;
//! - `call`, `json`, `query`, `filter`, `number`: request parsing;
//! - `response`, `compression`: response and error encoding;
//! - `openapi`: the OpenAPI document.
//!
//! Every request passes [`guard`](super::guard) first. Every response carries the API version and a request id.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::Router;
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{MatchedPath, RawPathParams, Request, State};
use axum::http::{HeaderName, HeaderValue, Method, Uri, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use axum::routing::{MethodFilter, get, on, post};
use futures::FutureExt;
use orbit_actors::error::{Code, Error};
use orbit_raft::Environment;
use tower::ServiceExt;
use tracing::Instrument;
use uuid::Uuid;

mod admin;
mod batch;
mod call;
mod cluster;
mod command;
mod compression;
mod executions;
mod filter;
mod json;
mod node;
mod number;
mod openapi;
mod operation;
mod query;
mod response;
pub mod route;
mod workers;
mod workflows;

use call::Call;
pub(crate) use filter::status as status_filter;
pub(crate) use response::error_response;
use route::{ROUTES, Route};

use super::access::{AccessControl, MiddlewareState};
use super::caller::Action;
use super::counters::Protocol;
use super::guard::{self, Names};
use super::permission::{NODE_ROUTES, Permission};
use super::status::error_code;
use super::{API_VERSION, Service, request_span};

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const VERSION: HeaderName = HeaderName::from_static("x-orbit-api-version");

/// All routes.
pub fn router<E: Environment>(service: Service<E>, names: Names) -> Router {
    secured_router(service, names, Arc::default())
}

pub(crate) fn secured_router<E: Environment>(service: Service<E>, names: Names, access: Arc<AccessControl>) -> Router {
    let state = Arc::new(MiddlewareState { service: service.clone(), names, access });
    let mut router = Router::new();
    for route in ROUTES.iter().filter(|route| route.is_plain()) {
        let filter = match route.method {
            "GET" => MethodFilter::GET,
            "DELETE" => MethodFilter::DELETE,
            _ => MethodFilter::POST,
        };
        let handler = move |State(service): State<Service<E>>,
                            path: Result<RawPathParams, RawPathParamsRejection>,
                            request: Request| handle(service, *route, path, request);
        router = router.route(route.path, on(filter, handler));
    }
    let router = router
        // A node that waits for a cluster takes it; `orbit join` does not know which it asks.
        .route(
            "/v1/cluster/join",
            post(|| async {
                error_response(&Error::new(
                    Code::ClusterExists,
                    "this node belongs to a cluster already; `orbit cluster` shows it",
                ))
            }),
        )
        .route("/v1/admin/log-level", post(admin::log_level::<E>))
        .route("/v1/queues", get(workers::queues::<E>))
        .fallback(|| async {
            error_response(&Error::new(Code::NotFound, "there is no such route; docs/api.md lists them"))
        })
        .method_not_allowed_fallback(|| async {
            error_response(&Error::new(Code::MethodNotAllowed, "method not allowed; see the `allow` header"))
        })
        .layer(from_fn_with_state(state, middleware))
        .with_state(service);
    accept_trailing_slash(router)
}

/// Removes the slash before routing, so permissions, metrics and the audit log see one path per route.
fn accept_trailing_slash(router: Router) -> Router {
    Router::new().fallback_service(router.map_request(|mut request: Request| {
        if let Some(uri) = without_trailing_slash(request.uri()) {
            *request.uri_mut() = uri;
        }
        request
    }))
}

fn without_trailing_slash(uri: &Uri) -> Option<Uri> {
    with_path(uri, uri.path().strip_suffix('/').filter(|path| !path.is_empty())?)
}

/// Replaces the path of a URI. The authority stays, because the host check reads it.
pub(super) fn with_path(uri: &Uri, path: &str) -> Option<Uri> {
    let target = uri.query().map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(target.parse().ok()?);
    Uri::from_parts(parts).ok()
}

async fn handle<E: Environment>(
    service: Service<E>,
    route: Route,
    path: Result<RawPathParams, RawPathParamsRejection>,
    request: Request,
) -> Response {
    let answered = async {
        let service = service.for_request(request.extensions())?;
        let call = Call::read(route, path, request, service.limits()).await?;
        operation::run(&service, &call).await
    };
    into_response(answered.await)
}

/// A route that is served without a row in the permission table is for admins only.
fn permission(request: &Request) -> Permission {
    let matched = request.extensions().get::<MatchedPath>().map(MatchedPath::as_str);
    let path = matched.unwrap_or(request.uri().path());
    let method = if request.method() == Method::HEAD { "GET" } else { request.method().as_str() };
    let mut routes = ROUTES.iter().filter(|route| route.path == path).peekable();
    let is_not_served = matched.is_none() || routes.peek().is_some();
    let of_operation = routes.find(|route| route.method == method).map(|route| Permission::of(route.operation));
    let listed = of_operation.or_else(|| NODE_ROUTES.iter().find(|(_, known, _)| *known == path).map(|row| row.2));
    listed.unwrap_or(if is_not_served { Permission::Authenticated } else { Permission::Needs(Action::Administer) })
}

async fn admit(
    names: &Names,
    access: &Arc<AccessControl>,
    permission: Permission,
    request: Request,
    next: Next,
) -> Result<Response, Error> {
    guard::check(names, request.uri(), request.headers())?;
    access.serve(permission, request, next).await
}

fn into_response(result: Result<Response, Error>) -> Response {
    result.unwrap_or_else(|error| error_response(&error))
}

/// Protects the routes of a node without data. Without credentials, they answer under any host name.
pub(crate) fn protect(router: Router, names: Names, access: Arc<AccessControl>) -> Router {
    if access.authenticator.is_none() {
        return accept_trailing_slash(router);
    }
    let check = |State((names, access)), request: Request, next| async move {
        into_response(admit(&names, &access, permission(&request), request, next).await)
    };
    accept_trailing_slash(router.layer(from_fn_with_state((names, access), check)))
}

/// Applies the host check and access control, catches panics, records the request, and finishes the response.
async fn middleware<E: Environment>(
    State(state): State<Arc<MiddlewareState<E>>>,
    request: Request,
    next: Next,
) -> Response {
    let _in_flight = state.service.counters().begin();
    let id = Uuid::now_v7().to_string();
    let method = request.method().clone();
    let route = request.extensions().get::<MatchedPath>().map_or("none", MatchedPath::as_str).to_owned();
    let span = request_span::http(state.service.counters(), request.headers(), &method, &route);
    let permission = permission(&request);
    let encoding = compression::Encoding::accepted(request.headers());
    let response = admit(&state.names, &state.access, permission, request, next);
    let response = state.service.before_shutdown(permission, response).map(into_response).instrument(span.clone());
    let mut response = AssertUnwindSafe(response).catch_unwind().await.unwrap_or_else(|_| {
        tracing::error!(request_id = %id, %method, route, "a request handler panicked");
        error_response(&Error::new(Code::Internal, format!("internal error; see the node's log for request {id}")))
    });
    let status = response.status();
    let code = error_code(&response);
    request_span::finish_http(&span, status, code);
    code.inspect(|code| state.service.counters().rejection(code));
    let trace_id = request_span::trace_id(&span);
    tracing::debug!(request_id = %id, trace_id, %method, route, status = status.as_u16(), "answered");
    if method == Method::HEAD {
        state.service.counters().request(Protocol::Http, &format!("HEAD {route}"), status.as_u16());
    } else {
        state.service.counters().request(Protocol::Http, &route, status.as_u16());
    }
    let headers = response.headers_mut();
    headers.insert(VERSION, HeaderValue::from_static(API_VERSION));
    if let Ok(id) = HeaderValue::try_from(id) {
        headers.insert(REQUEST_ID, id);
    }
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    encoding.apply::<E>(response).await
}
