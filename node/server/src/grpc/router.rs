//! Routing, and the processing common to all calls.
//!
//! The generated server traits are not used. A handler is reachable only through its [`Method`], which also holds the
//! required permission.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::any;
use futures::FutureExt;
use futures::future::BoxFuture;
use tonic::Status;
use tracing::Instrument;

use super::{error, json_text};
use crate::access::{Access, Gateway, Handler};
use crate::auth::Right;
use crate::error::{Code, Error};
use crate::operation::{Permission, Spec};
use crate::telemetry::counters::Protocol;
use crate::telemetry::request_span;
use crate::util::with_path;

static UNKNOWN: Spec = Spec::unknown(Permission::Needs(Right::Administer));

type MethodHandler = dyn Fn(Arc<Access>, Request) -> BoxFuture<'static, Response> + Send + Sync;

/// A gRPC method of an operation, with its handler.
#[derive(Clone)]
pub(crate) struct Method {
    pub(crate) spec: &'static Spec,
    pub(crate) path: &'static str,
    pub(crate) handler: Arc<MethodHandler>,
}

/// Serves these methods and their JSON text variants. Operations may share a method.
pub(crate) fn router(methods: Vec<Method>, gateway: &Arc<Gateway>) -> Router {
    let mut paths = BTreeMap::new();
    for method in methods {
        if method.path.starts_with("/orbit.") {
            paths.insert(json_text::in_json_package(method.path), method.clone());
        }
        paths.insert(method.path.to_owned(), method);
    }
    let handler = |method: Method| {
        let gateway = Arc::clone(gateway);
        move |request: Request| serve(gateway, method, request)
    };
    let unknown = gateway.fallback.unwrap_or(|| Error::new(Code::MethodNotAllowed, "there is no such method"));
    let refuse = move |_, _| async move { error::response(&unknown()) }.boxed();
    // Use one metric label for all unknown paths, because callers can make up any number of them.
    let router = Router::new().fallback(handler(Method { spec: &UNKNOWN, path: "none", handler: Arc::new(refuse) }));
    paths.into_iter().fold(router, |router, (path, method)| router.route(&path, any(handler(method)))).with_state(())
}

/// Admits, serves and records a call.
async fn serve(gateway: Arc<Gateway>, Method { spec, path, handler }: Method, mut request: Request) -> Response {
    // Rewrite the path of a JSON text variant to that of the original method, so that the audit log names the original.
    if path.starts_with('/')
        && request.uri().path() != path
        && let Some(uri) = with_path(request.uri(), path)
    {
        *request.uri_mut() = uri;
    }
    let counters = &gateway.counters;
    let span = request_span::grpc(counters, request.headers(), path);
    let handler: Handler = Box::new(move |access, request| handler(access, request).map(error::with_code).boxed());
    let response = gateway.admit(spec, request, handler).instrument(span.clone()).await;
    let response = response.unwrap_or_else(|refused| error::response(&refused));
    let status = Status::from_header_map(response.headers()).map_or(tonic::Code::Ok, |status| status.code());
    let code = response.extensions().get::<Code>().map(|code| code.as_str());
    request_span::finish_grpc(&span, status, code);
    counters.request(Protocol::Grpc, path, status as u16);
    code.inspect(|code| counters.rejection(code));
    response
}
