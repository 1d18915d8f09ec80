//! Authentication: turns the credential of a request into a principal.
//!
//! - `principal`: roles and their rights
//! - `callers`: the callers file and the built-in tokens
//! - `oidc`, `jwt`, `key_source`: JWTs of OpenID Connect issuers, and their keys
//! - `token_relay`: the web UI's token requests, if they need a client secret
//! - `quota`: rate and connection limits per caller
//! - [`deploy`]: limits on the documents that a client deploys
//!
//! Each operation's `Spec` names the right that it needs, and `access` enforces it.

use std::sync::Arc;
use std::time::Duration;

use http::HeaderMap;
use tokio::sync::watch;

mod callers;
pub(crate) mod deploy;
mod jwt;
mod key_source;
mod oidc;
mod principal;
mod quota;
mod token_relay;

pub use callers::token_digest;
pub(crate) use principal::{CLIENT_RIGHTS, ClientScope, Principal, Right, Role, WorkerScope};
pub(crate) use token_relay::TokenRelay;

use crate::config::SecurityOptions;
use crate::connection::Connection;
use crate::error::{Code, Error, Result};
use crate::reload::{Reloader, Watched};
use crate::tls::Certificates;
use crate::util::{LogThrottle, unix_seconds};
use callers::Callers;
use oidc::Issuer;

pub(crate) struct Authenticator {
    callers: Watched<Callers>,
    certificates: Option<Watched<Certificates>>,
    issuers: Vec<Arc<Issuer>>,
    /// If true, requests without a credential have full access.
    optional: bool,
    /// Notified when the callers, the certificates or the issuer's keys change.
    changes: watch::Sender<()>,
    quotas: quota::Quotas,
    log: LogThrottle,
}

/// The result of authenticating one request.
pub(crate) struct Login {
    pub(crate) principal: Arc<Principal>,
    /// The `sub` claim of a JWT.
    pub(crate) subject: Option<String>,
    /// The credential's expiry, in seconds since 1970.
    expires: Option<u64>,
    token: Option<String>,
    /// Notifications of credential changes. The subscription starts before the credential is checked, so that no change
    /// is missed.
    changes: watch::Receiver<()>,
}

/// The reason why a request is not authenticated. The text is written to the log and is never sent to the caller.
enum Refusal {
    /// The credential is missing or invalid.
    Invalid(String),
    /// The JWT needs a key that cannot be fetched now.
    IssuerUnavailable(String),
    /// The client certificate expired after the TLS handshake. The client may present a renewed certificate on a new
    /// connection.
    CertificateExpired(String),
}

impl From<String> for Refusal {
    fn from(cause: String) -> Self {
        Self::Invalid(cause)
    }
}

impl From<&str> for Refusal {
    fn from(cause: &str) -> Self {
        Self::Invalid(cause.to_owned())
    }
}

impl Authenticator {
    /// Builds the authenticator. Returns `None` if no credential is configured.
    pub(crate) fn new(
        options: &SecurityOptions,
        certificates: Option<Watched<Certificates>>,
        reloader: &mut Reloader,
    ) -> Result<Option<Self>, String> {
        if !options.has_credentials() {
            return Ok(None);
        }
        let files = [&options.callers_file, &options.admin_token.file, &options.worker_token.file].map(Clone::clone);
        let owned = options.clone();
        Ok(Some(Self {
            callers: reloader.watch("credentials", files.into(), move || Callers::load(&owned))?,
            certificates,
            issuers: options.issuers().iter().map(|one| Issuer::start(one, reloader)).collect::<Result<_, _>>()?,
            optional: options.auth_optional,
            changes: reloader.changes(),
            quotas: quota::Quotas::default(),
            log: LogThrottle::default(),
        }))
    }

    pub(crate) fn is_required(&self) -> bool {
        !self.optional
    }

    /// Authenticates a request and charges it to the caller's quota. Returns `None` if the request may proceed without
    /// a credential.
    pub(crate) async fn login(&self, headers: &HeaderMap, connection: &Connection) -> Result<Option<Login>> {
        let from = connection.remote.ip();
        let login = match bearer_token(headers) {
            Ok(None) if self.optional && !connection.has_certificate() => {
                if self.log.allows(&from.to_string()) {
                    tracing::warn!(%from, "auth.optional admitted a request without a credential");
                }
                return Ok(None);
            }
            Ok(token) => self.verify(token, connection).await,
            Err(cause) => Err(cause.into()),
        };
        let login = login.map_err(|refusal| self.refuse(connection, refusal))?;
        self.quotas.charge(&login.principal, connection)?;
        connection.mark_authenticated();
        Ok(Some(login))
    }

    /// Logs a refusal and converts it to an error. Temporary refusals become `NO_LEADER`, which clients retry, because
    /// `UNAUTHENTICATED` would stop a worker.
    fn refuse(&self, connection: &Connection, refusal: Refusal) -> Error {
        let (code, message, cause) = match refusal {
            Refusal::Invalid(cause) => (Code::Unauthenticated, "a valid credential is required", cause),
            Refusal::IssuerUnavailable(cause) => {
                let message = "this node cannot fetch the keys of the OIDC issuer; retry the request";
                (Code::NoLeader, message, format!("the issuer's keys are unavailable: {cause}"))
            }
            Refusal::CertificateExpired(cause) => {
                (Code::NoLeader, "the client certificate has expired; connect again with a renewed one", cause)
            }
        };
        let from = connection.remote.ip();
        if self.log.allows(&format!("{from} {cause}")) {
            tracing::warn!(%from, cause, "authentication failed");
        }
        Error::new(code, message)
    }

    /// Verifies the request's credential. A token takes precedence over a client certificate.
    async fn verify(&self, token: Option<&str>, connection: &Connection) -> Result<Login, Refusal> {
        let changes = self.changes.subscribe();
        let callers = self.callers.get();
        let (principal, subject, expires) = match (token, &self.certificates) {
            (Some(token), _) => match (callers.by_token(token), self.issuers.split_first()) {
                (Some(principal), _) => (principal, None, None),
                (None, Some((first, others))) if token.matches('.').count() == 2 => {
                    let claimed = others.first().and_then(|_| jwt::claimed_issuer(token));
                    let issuer = others.iter().find(|other| Some(&other.name) == claimed.as_ref()).unwrap_or(first);
                    let jwt = issuer.verify(token, connection.remote.ip()).await?;
                    let unknown = || format!("no caller matches the claims of {:?}", jwt.subject().unwrap_or_default());
                    let principal = callers.by_claims(&issuer.name, &jwt.claims).ok_or_else(unknown)?;
                    (principal, jwt.subject(), Some(jwt.expires))
                }
                (None, _) => return Err("unknown token".into()),
            },
            (None, Some(certificates)) if connection.has_certificate() => {
                let certificate = connection.verified_certificate(&certificates.get())?;
                if certificate.expires <= unix_seconds() {
                    let cause = format!("the client certificate of {:?} has expired", certificate.names);
                    return Err(Refusal::CertificateExpired(cause));
                }
                let unknown = || format!("no caller has a client_cert among {:?}", certificate.names);
                (callers.by_certificate(&certificate.names).ok_or_else(unknown)?, None, Some(certificate.expires))
            }
            (None, _) => return Err("no credential".into()),
        };
        if token.is_some() && expires.is_some_and(|expires| expires <= unix_seconds()) {
            return Err(format!("the credential of {} has expired", principal.name).into());
        }
        Ok(Login { principal, subject, expires, token: token.map(str::to_owned), changes })
    }

    /// Resolves once the credential is revoked or expires, or its permissions change.
    pub(crate) async fn revoked(&self, login: &Login, connection: &Connection) -> Error {
        let mut changes = login.changes.clone();
        loop {
            let remaining = login.expires.unwrap_or(u64::MAX).saturating_sub(unix_seconds());
            let _ = tokio::time::timeout(Duration::from_secs(remaining.clamp(1, 3_600)), changes.changed()).await;
            match self.verify(login.token.as_deref(), connection).await {
                Ok(now) if now.principal == login.principal => {}
                Ok(_) => return Error::new(Code::NoLeader, "the caller's permissions have changed; retry the request"),
                Err(refusal) => return self.refuse(connection, refusal),
            }
        }
    }
}

fn bearer_token(headers: &HeaderMap) -> Result<Option<&str>, &'static str> {
    let mut values = headers.get_all(http::header::AUTHORIZATION).iter();
    let Some(value) = values.next() else { return Ok(None) };
    match (value.to_str().ok().and_then(|value| value.split_once(' ')), values.next()) {
        (Some((scheme, token)), None) if scheme.eq_ignore_ascii_case("bearer") => Ok(Some(token.trim())),
        _ => Err("expected one authorization header of the form `Bearer TOKEN`"),
    }
}
