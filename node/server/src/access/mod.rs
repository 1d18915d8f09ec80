//! Admission of a request, the same for HTTP and gRPC.
//!
//! ```text
//!   request ──▶ host check ──▶ credential ──▶ permission ──▶ handler ──▶ audit record
//! ```
//!
//! - [`host_check`]: refuses requests that a browser sends on behalf of another site's page
//! - `control`: authentication, the operation's permission and revocation
//! - [`body`]: reads a body within limits; [`anonymous`]: bounds the requests that have no credential
//! - [`audit`]: the audit log

use std::sync::Arc;
use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::watch;

pub(crate) mod anonymous;
pub(crate) mod audit;
pub(crate) mod body;
mod control;
pub(crate) mod host_check;

pub(crate) use control::{Access, AccessControl};

use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::health::{self, Lifecycle};
use crate::operation::{Permission, Spec};
use crate::telemetry::counters::Counters;
use host_check::Names;

/// Time that requests have to finish once the node is closing. It must be shorter than the listeners' drain timeout.
pub(crate) const REQUEST_GRACE: Duration = Duration::from_secs(4);

/// A function that serves a request once it has been admitted. If the request fails, the response carries the error
/// [`Code`] as an extension.
pub(crate) type Handler = Box<dyn FnOnce(Arc<Access>, Request) -> BoxFuture<'static, Response> + Send>;

/// The state that both protocols need to admit and record requests.
pub(crate) struct Gateway {
    /// The accepted host names. `None` accepts all.
    pub(crate) names: Option<Names>,
    pub(crate) control: Arc<AccessControl>,
    pub(crate) counters: Arc<Counters>,
    pub(crate) lifecycle: watch::Receiver<Lifecycle>,
    pub(crate) request_bytes_max: usize,
    /// If set, this function builds the error for an unknown route or method, in place of the default error.
    pub(crate) fallback: Option<fn() -> Error>,
}

impl Gateway {
    /// Runs `handler` if the request may call the operation.
    pub(crate) async fn admit(&self, spec: &'static Spec, request: Request, handler: Handler) -> Result<Response> {
        // Skip the host name check for public routes: a load balancer's health check may have any `Host`, or none.
        let names = self.names.as_ref().filter(|_| spec.permission != Permission::Public);
        host_check::check(names, request.uri(), request.headers())?;
        let serve = async {
            let (request, handler) = match spec.permission {
                Permission::CompletionToken => Box::pin(self.read_callback(request, handler)).await?,
                _ => (request, handler),
            };
            self.control.serve(spec, request, handler).await
        };
        tokio::select! {
            biased;
            response = serve => response,
            error = self.shutdown_error(spec) => Err(error),
        }
    }

    /// Buffers the body of a callback. The body's budget permit moves into the returned handler, because the handler
    /// can outlive the connection.
    async fn read_callback(&self, request: Request, handler: Handler) -> Result<(Request, Handler)> {
        static CALLBACKS: anonymous::Budget = anonymous::Budget::new();
        let (mut head, body) = request.into_parts();
        // Drop the query string, because senders add their own parameters to a callback URL.
        head.uri = head.uri.path().parse().unwrap_or_default();
        let (body, permit) = CALLBACKS.read(&head.headers, body, self.request_bytes_max).await?;
        let handler: Handler = Box::new(|access, request| handler(access, request).inspect(|_| drop(permit)).boxed());
        Ok((Request::from_parts(head, body.into()), handler))
    }

    /// Waits until [`REQUEST_GRACE`] after the node begins to close, and returns the error for unfinished requests. A
    /// request that is waiting for a leader then gets a response before its connection is closed.
    async fn shutdown_error(&self, spec: &Spec) -> Error {
        health::closing(self.lifecycle.clone()).await;
        tokio::time::sleep(REQUEST_GRACE).await;
        if spec.audit.is_some() || spec.permission == Permission::Needs(Right::Work) {
            Error::new(Code::OutcomeUnknown, "this node shut down before the outcome of the request was known")
        } else {
            Error::new(Code::NoLeader, "this node is shutting down; try another node")
        }
    }
}
