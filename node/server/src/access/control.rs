//! Access control of one request: authentication, the operation's permission, revocation and the audit record.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use futures::{TryStreamExt, stream};
use http::{HeaderMap, Version};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::Handler;
use super::audit::{AuditLog, Change, Origin};
use super::body::discard;
use crate::auth::{Authenticator, CLIENT_RIGHTS, ClientScope, Login, Right, Role, WorkerScope};
use crate::connection::Connection;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};
use crate::protocol::{RETRY_AGE_HEADER, START_KEY_HEADER};

/// Limits on reading the body of a refused request.
const DISCARD_TIME_MAX: Duration = Duration::from_secs(1);
const DISCARD_BYTES_MAX: usize = 64 << 10;

/// Authenticates and audits requests. The default value allows every request.
#[derive(Default)]
pub(crate) struct AccessControl {
    pub(crate) authenticator: Option<Authenticator>,
    pub(crate) audit: Arc<AuditLog>,
}

/// The identity and rights of one request's caller. The default value has full access.
#[derive(Default)]
pub(crate) struct Access {
    control: Arc<AccessControl>,
    connection: Option<Arc<Connection>>,
    login: Option<Login>,
    /// True if a completion token takes the place of a login.
    is_callback: bool,
    /// The caller's W3C trace context.
    pub(crate) traceparent: Option<String>,
    /// Present if the request is a repeat: the time since its first attempt that may have reached a node.
    pub(crate) retry_age: Option<Duration>,
    /// Present if a step sends the request: its idempotency key.
    pub(crate) start_key: Option<String>,
    /// True once the request's audit record is written, or if it needs none.
    audited: AtomicBool,
    /// Present if the request is an audited read: the creation time of its execution, or 0.
    pub(crate) read_created_at_ms: Option<AtomicU64>,
    /// Cancelled when the caller of an audited request leaves. Other requests are simply dropped.
    caller_left: CancellationToken,
}

fn execution_in(path: &str) -> Option<String> {
    let id = path.strip_prefix("/v1/executions/")?.split('/').next()?;
    Some(percent_encoding::percent_decode_str(id).decode_utf8_lossy().into_owned())
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl AccessControl {
    /// True if a call of this operation must be recorded as a read. Changes have their own records, and histories name
    /// the workers.
    fn audits_read(&self, spec: &Spec) -> bool {
        let is_read = spec.audit.is_none() && spec.permission != Permission::Needs(Right::Work);
        self.audit.records_reads() && is_read && spec.payloads != Payloads::None
    }

    /// Runs a request if its caller has the operation's permission.
    pub(super) async fn serve(
        self: &Arc<Self>,
        spec: &'static Spec,
        mut request: Request,
        handler: Handler,
    ) -> Result<Response> {
        let connection = request.extensions().get::<Arc<Connection>>().cloned();
        let login = match self.authenticator.as_ref().filter(|_| !spec.permission.is_anonymous()) {
            Some(authenticator) => {
                let unknown =
                    || Error::new(Code::Internal, "the request did not come from one of the node's listeners");
                match authenticator.login(request.headers(), connection.as_ref().ok_or_else(unknown)?).await {
                    Ok(login) => login,
                    Err(error) => return refuse(request, error),
                }
            }
            None => None,
        };
        // Do not audit a refused callback: anyone could fill the log that way, and the path contains the token.
        let is_callback = spec.permission == Permission::CompletionToken;
        let (audited, caller_left) = (is_callback.into(), CancellationToken::new());
        let access = Arc::new(Access {
            control: Arc::clone(self),
            connection,
            login,
            is_callback,
            traceparent: traceparent(request.headers()),
            retry_age: retry_age(request.headers()),
            start_key: start_key(request.headers()),
            audited,
            read_created_at_ms: self.audits_read(spec).then(AtomicU64::default),
            caller_left,
        });
        let allowed = access.check_operation(spec);
        if spec.audit.is_none() {
            if let Err(error) = allowed {
                let path = Some(request.uri().path().to_owned());
                let execution_id = execution_in(request.uri().path());
                access.record_read(&Change { path, execution_id, ..Change::of_read(spec) }, Some(error.code));
                return refuse(request, error);
            }
            return tokio::select! {
                biased;
                response = handler(Arc::clone(&access), request) => Ok(response),
                error = access.revoked() => Err(error),
            };
        }
        if access.login.is_some() {
            request = request.map(|body| until_revoked(body, Arc::clone(&access)));
        }
        let _connected = access.caller_left.clone().drop_guard();
        // Run a mutating request in its own Tokio task, so that its audit record is written even if the caller
        // disconnects.
        let change = async move {
            let uri = request.uri().clone();
            let result = match allowed {
                Ok(()) => Ok(handler(Arc::clone(&access), request).await),
                Err(error) => refuse(request, error),
            };
            if !access.audited.load(Ordering::Relaxed) {
                let code = result.as_ref().map_or_else(|error| Some(error.code), |ok| ok.extensions().get().copied());
                access.record(&Change { path: Some(uri.path().to_owned()), ..Change::of(spec) }, code);
            }
            result
        };
        let aborted = |_| Error::new(Code::Internal, "the request handler failed; see the node's log");
        tokio::spawn(change.in_current_span()).await.map_err(aborted)?
    }
}

/// Returns `error`, and reads the rest of an HTTP/2 request in the background.
///
/// Dropping the body would reset its stream. The HTTP/2 library remembers only a few reset streams, and counts late
/// data on a forgotten stream as a protocol error. After 1,024 such errors it closes the connection, which would also
/// end the permitted calls on that connection.
fn refuse(request: Request, error: Error) -> Result<Response> {
    if request.version() == Version::HTTP_2 {
        discard(request.into_body(), DISCARD_BYTES_MAX, DISCARD_TIME_MAX);
    }
    Err(error)
}

/// The age of a repeated request. A malformed one counts as the highest, which is the safe choice.
fn retry_age(headers: &HeaderMap) -> Option<Duration> {
    let age_ms = headers.get(RETRY_AGE_HEADER)?.to_str().ok().and_then(|text| text.parse().ok());
    Some(age_ms.map_or(Duration::MAX, Duration::from_millis))
}

fn start_key(headers: &HeaderMap) -> Option<String> {
    let key = headers.get(START_KEY_HEADER).filter(|key| !key.is_empty())?;
    Some(String::from_utf8_lossy(key.as_bytes()).into_owned())
}

/// Returns the `traceparent` header, unless it is malformed. Header versions after `00` may have extra fields at the
/// end.
fn traceparent(headers: &HeaderMap) -> Option<String> {
    let text = headers.get("traceparent")?.to_str().ok()?;
    let (known, rest) = text.split_at_checked(55)?;
    let is_valid = known.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
        && (rest.is_empty() || (!known.starts_with("00") && rest.starts_with('-') && rest.len() <= 512));
    is_valid.then(|| text.to_owned())
}

/// Wraps a request body, so that reading it fails once the caller's credential is revoked.
fn until_revoked(body: Body, access: Arc<Access>) -> Body {
    Body::from_stream(stream::try_unfold((body.into_data_stream(), access), |(mut body, access)| async {
        let data = tokio::select! {
            biased;
            error = access.revoked() => return Err(axum::Error::new(error)),
            data = body.try_next() => data?,
        };
        Ok(data.map(|data| (data, (body, access))))
    }))
}

impl Access {
    /// The caller's name, if it presented a credential.
    pub(crate) fn caller(&self) -> Option<&str> {
        self.login.as_ref().map(|login| login.principal.name.as_str())
    }

    fn name(&self) -> &str {
        self.caller().unwrap_or(if self.is_callback { "callback" } else { "open" })
    }

    fn role(&self) -> &Role {
        self.login.as_ref().map_or(&Role::Admin, |login| &login.principal.role)
    }

    pub(crate) fn client(&self) -> Option<&ClientScope> {
        if let Role::Client(client) = self.role() { Some(client) } else { None }
    }

    pub(crate) fn worker(&self) -> Option<&WorkerScope> {
        if let Role::Worker(worker) = self.role() { Some(worker) } else { None }
    }

    pub(crate) fn forbidden(&self, what: impl fmt::Display) -> Error {
        Error::new(Code::Forbidden, format!("{} may not {what}", self.name()))
    }

    pub(crate) fn allows(&self, right: Right) -> bool {
        self.role().allows(right)
    }

    pub(crate) fn require(&self, right: Right) -> Result<()> {
        match CLIENT_RIGHTS.iter().find(|(_, known)| *known == right) {
            _ if self.allows(right) => Ok(()),
            Some((name, _)) => Err(self.forbidden(format_args!("use the action `{name}`"))),
            None if right == Right::Work => Err(self.forbidden("act as a worker")),
            None => Err(self.forbidden("administer the cluster")),
        }
    }

    pub(crate) fn check_operation(&self, spec: &Spec) -> Result<()> {
        if let Permission::Needs(right) = spec.permission {
            self.require(right)?;
        }
        if spec.payloads == Payloads::Needed && !self.sees_payloads() {
            return Err(self.forbidden("see payloads, which this operation needs"));
        }
        Ok(())
    }

    pub(crate) fn sees_payloads(&self) -> bool {
        self.client().is_none_or(|client| client.payloads)
    }

    pub(crate) fn audits_read(&self) -> bool {
        self.read_created_at_ms.is_some()
    }

    pub(crate) fn record_read(&self, read: &Change, error: Option<Code>) {
        if let Some(created_at_ms) = &self.read_created_at_ms {
            let outcome = error.map_or("DONE", Code::as_str);
            self.control.audit.write_read(&self.origin(), read, created_at_ms.load(Ordering::Relaxed), outcome);
        }
    }

    /// Resolves once the caller's credential no longer grants these rights. A streamed response must end at that point.
    pub(crate) async fn revoked(&self) -> Error {
        match (&self.control.authenticator, &self.login, &self.connection) {
            (Some(authenticator), Some(login), Some(connection)) => {
                Box::pin(authenticator.revoked(login, connection)).await
            }
            _ => std::future::pending().await,
        }
    }

    /// Runs work that changes nothing, and stops it if the caller leaves. The request is still audited.
    pub(crate) async fn while_connected<T>(
        &self,
        work: impl Future<Output = Result<T, impl Into<Error>>>,
    ) -> Result<T> {
        let result = self.caller_left.run_until_cancelled(work).await;
        result.ok_or_else(|| Error::invalid("the caller disconnected; send the request again"))?.map_err(Into::into)
    }

    /// Writes the request's audit record, and returns `result`. If a handler never calls this, the request is still
    /// audited, but the record shows the request path instead of the target.
    pub(crate) fn audit<T>(&self, change: &Change, result: Result<T, impl Into<Error>>) -> Result<T> {
        let result = result.map_err(Into::into);
        self.record(change, result.as_ref().err().map(|error| error.code));
        result
    }

    /// Marks the request's connection as authenticated, so that it is not evicted as an anonymous connection.
    pub(crate) fn mark_authenticated(&self) {
        if let Some(connection) = &self.connection {
            connection.mark_authenticated();
        }
    }

    /// Marks the request as needing no audit record. Dry runs use this, because they change nothing.
    pub(crate) fn skip_audit(&self) {
        self.audited.store(true, Ordering::Relaxed);
    }

    /// Writes the audit record of a change. `error` is the error code, or `None` if the change succeeded.
    pub(crate) fn record(&self, change: &Change, error: Option<Code>) {
        self.record_outcome(change, error.map_or("DONE", Code::as_str));
    }

    pub(crate) fn record_outcome(&self, change: &Change, outcome: &str) {
        self.audited.store(true, Ordering::Relaxed);
        self.control.audit.write(&self.origin(), change, outcome);
    }

    fn origin(&self) -> Origin<'_> {
        Origin {
            caller: self.name(),
            subject: self.login.as_ref().and_then(|login| login.subject.as_deref()),
            from: self.connection.as_ref().map(|connection| connection.remote),
        }
    }
}
