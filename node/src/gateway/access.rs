//! Access control of one request: authentication, the permission table, revocation and the audit record.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::Body;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use futures::{TryStreamExt, stream};
use orbit_actors::error::{Code, Error, Result};
use tracing::Instrument;

use super::audit::{AuditLog, Change, Origin};
use super::caller::Action;
use super::permission::Permission;
use super::status::error_code;
use crate::auth::{Authenticator, CLIENT_ACTIONS, ClientScope, Login, Role, WorkerScope};
use crate::server::connection::Connection;

/// State of the HTTP and gRPC middleware.
pub(super) struct MiddlewareState<E: orbit_raft::Environment> {
    pub(super) service: super::Service<E>,
    pub(super) names: super::guard::Names,
    pub(super) access: Arc<AccessControl>,
}

/// The default lets everyone do everything.
#[derive(Default)]
pub(crate) struct AccessControl {
    pub(crate) authenticator: Option<Authenticator>,
    pub(crate) audit: AuditLog,
}

/// The caller of one request. The default has full access.
#[derive(Default)]
pub(crate) struct Access {
    control: Arc<AccessControl>,
    connection: Option<Arc<Connection>>,
    login: Option<Login>,
    /// The request has its audit record, or needs none.
    audited: AtomicBool,
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl AccessControl {
    /// Runs a request if its caller has the permission. The handler finds an [`Access`] in the request's extensions.
    pub(crate) async fn serve(
        self: &Arc<Self>,
        permission: Permission,
        mut request: Request,
        next: Next,
    ) -> Result<Response> {
        let connection = request.extensions().get::<Arc<Connection>>().cloned();
        let login = match self.authenticator.as_ref().filter(|_| permission != Permission::Public) {
            Some(authenticator) => {
                authenticator.login(request.headers(), connection.as_ref().ok_or_else(unknown_caller)?).await?
            }
            None => None,
        };
        let access = Arc::new(Access { control: Arc::clone(self), connection, login, audited: false.into() });
        request.extensions_mut().insert(Arc::clone(&access));
        let allowed = permission.action().map_or(Ok(()), |action| access.require(action));
        let Permission::Audited(_, name) = permission else {
            allowed?;
            return tokio::select! {
                biased;
                response = next.run(request) => Ok(response),
                error = access.revoked() => Err(error),
            };
        };
        if access.login.is_some() {
            request = request.map(|body| until_revoked(body, Arc::clone(&access)));
        }
        // A change runs in its own task, so it reaches the audit log even if the caller disconnects.
        let change = async move {
            let uri = request.uri().clone();
            let result = match allowed {
                Ok(()) => Ok(next.run(request).await),
                Err(error) => Err(error),
            };
            if !access.audited.load(Ordering::Relaxed) {
                let code = result.as_ref().map_or_else(|error| Some(error.code.as_str()), error_code);
                access.record(&Change { path: Some(uri.path().to_owned()), ..Change::new(name) }, code);
            }
            result
        };
        let aborted = |_| Error::new(Code::Internal, "the request handler failed; see the node's log");
        tokio::spawn(change.in_current_span()).await.map_err(aborted)?
    }
}

/// Fails a body that is still arriving when its credential is revoked.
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

pub(super) fn unknown_caller() -> Error {
    Error::new(Code::Internal, "the request bypassed access control")
}

impl Access {
    fn name(&self) -> &str {
        self.login.as_ref().map_or("open", |login| &login.principal.name)
    }

    fn role(&self) -> &Role {
        self.login.as_ref().map_or(&Role::Admin, |login| &login.principal.role)
    }

    pub(super) fn client(&self) -> Option<&ClientScope> {
        if let Role::Client(client) = self.role() { Some(client) } else { None }
    }

    pub(super) fn worker(&self) -> Option<&WorkerScope> {
        if let Role::Worker(worker) = self.role() { Some(worker) } else { None }
    }

    pub(super) fn forbidden(&self, what: impl fmt::Display) -> Error {
        Error::new(Code::Forbidden, format!("{} may not {what}", self.name()))
    }

    pub(super) fn allows(&self, action: Action) -> bool {
        self.role().allows(action)
    }

    pub(super) fn require(&self, action: Action) -> Result<()> {
        match CLIENT_ACTIONS.iter().find(|(_, known)| *known == action) {
            _ if self.allows(action) => Ok(()),
            Some((name, _)) => Err(self.forbidden(format_args!("use the action `{name}`"))),
            None if action == Action::Work => Err(self.forbidden("act as a worker")),
            None => Err(self.forbidden("administer the cluster")),
        }
    }

    /// Resolves once the credential no longer grants this access.
    pub(super) async fn revoked(&self) -> Error {
        match (&self.control.authenticator, &self.login, &self.connection) {
            (Some(authenticator), Some(login), Some(connection)) => {
                Box::pin(authenticator.revoked(login, connection)).await
            }
            _ => std::future::pending().await,
        }
    }

    /// Writes the request's audit record, and passes its result on.
    pub(super) fn audit<T>(&self, change: &Change, result: Result<T>) -> Result<T> {
        self.record(change, result.as_ref().err().map(|error| error.code.as_str()));
        result
    }

    /// For dry runs, which change nothing.
    pub(super) fn skip_audit(&self) {
        self.audited.store(true, Ordering::Relaxed);
    }

    fn record(&self, change: &Change, error_code: Option<&str>) {
        self.audited.store(true, Ordering::Relaxed);
        let origin = Origin {
            caller: self.name(),
            subject: self.login.as_ref().and_then(|login| login.subject.as_deref()),
            from: self.connection.as_ref().map(|connection| connection.remote),
        };
        self.control.audit.write(&origin, change, error_code.unwrap_or("DONE"));
    }
}
