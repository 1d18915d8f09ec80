//! Routing, and the processing common to all requests.
//!
//! A handler is reachable only through its [`Route`], which also holds the required permission. No route or method can
//! therefore be served without a permission check.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use axum::Router;
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{MatchedPath, RawPathParams, Request};
use axum::http::{HeaderName, HeaderValue, Method, Uri, header};
use axum::response::Response;
use axum::routing::{MethodFilter, on};
use futures::FutureExt;
use futures::future::BoxFuture;
use tower::ServiceExt;
use tracing::Instrument;
use uuid::Uuid;

use super::call::{BodyKind, Call, PathParameters};
use super::compression::Encoding;
use super::response::error_response;
use crate::access::{Access, Gateway, Handler};
use crate::error::{Code, Error, Result};
use crate::operation::{Permission, Spec};
use crate::protocol::API_VERSION;
use crate::telemetry::counters::Protocol;
use crate::telemetry::request_span;
use crate::util::with_path;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");
const VERSION: HeaderName = HeaderName::from_static("x-orbit-api-version");

/// The spec for unknown routes. It requires authentication, so that anonymous callers cannot learn which routes exist.
static UNKNOWN: Spec = Spec::unknown(Permission::Authenticated);

type RouteHandler = dyn Fn(Arc<Access>, Call) -> BoxFuture<'static, Result<Response>> + Send + Sync;

/// An operation with its HTTP handler.
#[derive(Clone)]
pub(crate) struct Route {
    pub(crate) spec: &'static Spec,
    pub(crate) body: BodyKind,
    pub(crate) handler: Arc<RouteHandler>,
}

/// The result of routing a request.
type Target = Result<(Route, Result<PathParameters>)>;

/// Serves these routes and no others.
pub(crate) fn router(routes: Vec<Route>, gateway: &Arc<Gateway>) -> Router {
    // Group the routes that differ only in a suffix such as `:start`, because axum cannot match text after a parameter.
    let mut patterns = BTreeMap::<_, Vec<Route>>::new();
    for route in routes {
        patterns.entry((split_suffix(route.spec.path()).0, route.spec.method())).or_default().push(route);
    }
    let mut router = Router::new();
    for ((pattern, method), routes) in patterns {
        let Some(filter) = method.parse::<Method>().ok().and_then(|method| MethodFilter::try_from(method).ok()) else {
            continue;
        };
        let (gateway, routes) = (Arc::clone(gateway), Arc::<[Route]>::from(routes));
        let handler = move |path: Result<RawPathParams, RawPathParamsRejection>, request: Request| {
            serve(gateway, select(&routes, path), request)
        };
        router = router.route(pattern, on(filter, handler));
    }
    let refuse = |error: fn() -> Error| {
        let (error, gateway) = (gateway.fallback.unwrap_or(error), Arc::clone(gateway));
        move |request: Request| serve(gateway, Err(error()), request)
    };
    let wrong_method = || Error::new(Code::MethodNotAllowed, "method not allowed; see the `allow` header");
    let router = router.fallback(refuse(no_route)).method_not_allowed_fallback(refuse(wrong_method));
    // Call `with_state` so that axum turns the handlers into services once, instead of on every request.
    accept_trailing_slash(router.with_state(()))
}

fn no_route() -> Error {
    Error::new(Code::NotFound, "there is no such route; docs/reference/routes.md lists them")
}

/// Splits `/a/{name}:start` into `/a/{name}` and `:start`.
fn split_suffix(path: &'static str) -> (&'static str, &'static str) {
    path.split_at(path.rfind("}:").map_or(path.len(), |brace| brace + 1))
}

/// Chooses among routes that differ only in a suffix such as `:start`, by looking at the end of the last path
/// parameter. The longest matching suffix wins, and is stripped from the parameter.
fn select(routes: &[Route], path: Result<RawPathParams, RawPathParamsRejection>) -> Target {
    let mut path = path
        .map(|path| path.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect::<PathParameters>())
        .map_err(|_| Error::invalid("the percent-decoded path is not UTF-8"));
    let mut none = String::new();
    let last = path.as_mut().ok().and_then(|path| path.last_mut()).map_or(&mut none, |(_, value)| value);
    let suffix = |route: &Route| split_suffix(route.spec.path()).1;
    let matching = routes.iter().filter(|route| last.ends_with(suffix(route)));
    let route = matching.max_by_key(|route| suffix(route).len()).ok_or_else(no_route)?;
    last.truncate(last.len() - suffix(route).len());
    Ok((route.clone(), path))
}

/// Removes a trailing slash before routing, so metrics and the audit log see one path per route.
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

/// Reads the body of an admitted request and runs its route's handler.
fn handler(target: Target, bytes_max: usize) -> Handler {
    Box::new(move |access, request| {
        let response = async move {
            let (route, path) = target?;
            (route.handler)(access, Call::read(route.body, path?, request, bytes_max).await?).await
        };
        response.map(into_response).boxed()
    })
}

fn into_response(result: Result<Response>) -> Response {
    result.unwrap_or_else(|error| error_response(&error))
}

/// Admits and serves a request, catches panics, records the request, and adds the standard headers.
async fn serve(gateway: Arc<Gateway>, target: Target, request: Request) -> Response {
    let counters = &gateway.counters;
    let _in_flight = counters.begin();
    let id = Uuid::now_v7().to_string();
    let method = request.method().clone();
    let route = request.extensions().get::<MatchedPath>().map_or("none", MatchedPath::as_str).to_owned();
    let span = request_span::http(counters, request.headers(), &method, &route);
    let encoding = Encoding::accepted(request.headers());
    let spec = target.as_ref().map_or(&UNKNOWN, |(route, _)| route.spec);
    let response = gateway.admit(spec, request, handler(target, gateway.request_bytes_max));
    let response = AssertUnwindSafe(response.map(into_response).instrument(span.clone())).catch_unwind();
    let mut response = response.await.unwrap_or_else(|_| {
        tracing::error!(request_id = %id, %method, route, "a request handler panicked");
        error_response(&Error::new(Code::Internal, format!("internal error; see the node's log for request {id}")))
    });
    let status = response.status();
    let code = response.extensions().get::<Code>().map(|code| code.as_str());
    request_span::finish_http(&span, status, code);
    code.inspect(|code| counters.rejection(code));
    let trace_id = request_span::trace_id(&span);
    tracing::debug!(request_id = %id, trace_id, %method, route, status = status.as_u16(), "answered");
    if method == Method::HEAD {
        counters.request(Protocol::Http, &format!("HEAD {route}"), status.as_u16());
    } else {
        counters.request(Protocol::Http, &route, status.as_u16());
    }
    let headers = response.headers_mut();
    headers.insert(VERSION, HeaderValue::from_static(API_VERSION));
    if let Ok(id) = HeaderValue::try_from(id) {
        headers.insert(REQUEST_ID, id);
    }
    headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.entry(header::CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    encoding.apply(response).await
}
