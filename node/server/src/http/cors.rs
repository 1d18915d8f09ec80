//! Cross-origin resource sharing, for the origins in `cors.allowed_origins`.
//!
//! This layer removes an allowed `Origin` header, so that the request passes the origin check. The checks of the host,
//! the credential and the permission still apply. Any other origin reaches the origin check unchanged.

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderValue, Method, header};
use axum::middleware::{Next, from_fn};
use axum::response::Response;

use super::response;
use crate::config::NodeConfig;

const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PUT, PATCH, DELETE");
/// Time for which a browser may cache a preflight. The origin of each request is checked anyway.
const MAX_AGE_SECONDS: HeaderValue = HeaderValue::from_static("7200");

/// Lets pages of the configured origins call `router`.
pub(crate) fn allow(router: Router, config: &NodeConfig) -> Router {
    if config.cors_origins.is_empty() {
        return router;
    }
    let origins = Arc::<[String]>::from(config.cors_origins.clone());
    router.layer(from_fn(move |request: Request, next: Next| serve(Arc::clone(&origins), request, next)))
}

async fn serve(origins: Arc<[String]>, mut request: Request, next: Next) -> Response {
    let origin = take_allowed(&origins, request.headers_mut());
    let is_preflight =
        request.method() == Method::OPTIONS && request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    let mut response =
        if origin.is_some() && is_preflight { preflight(request.headers()) } else { next.run(request).await };
    let headers = response.headers_mut();
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    if let Some(origin) = origin {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
    }
    response
}

fn take_allowed(origins: &[String], headers: &mut HeaderMap) -> Option<HeaderValue> {
    let is_allowed = |origin: &HeaderValue| origins.iter().any(|allowed| allowed.as_bytes() == origin.as_bytes());
    if headers.get_all(header::ORIGIN).iter().all(is_allowed) { headers.remove(header::ORIGIN) } else { None }
}

/// Builds the response to a preflight request. It is the same for all paths, because a preflight has no credential.
fn preflight(request: &HeaderMap) -> Response {
    let mut response = response::empty();
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
    headers.insert(header::ACCESS_CONTROL_MAX_AGE, MAX_AGE_SECONDS);
    if let Some(names) = request.get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
    }
    response
}
