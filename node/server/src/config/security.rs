//! The settings for credentials, TLS and the audit log.

use std::fmt;
use std::path::PathBuf;

use super::key::{number, optional, switch};
use super::{IssuerOptions, Key, Kind, NodeConfig, issuers};
use crate::util::read_text;

const SECRET_CHARS_MIN: usize = 16;

#[derive(Clone, Debug, Default, PartialEq)]
pub struct SecurityOptions {
    pub(crate) admin_token: Secret,
    pub(crate) worker_token: Secret,
    pub(crate) cluster_secret: Secret,
    pub(crate) callers_file: Option<PathBuf>,
    pub(crate) client_ca: Option<PathBuf>,
    pub(crate) oidc_issuer: Option<String>,
    pub(crate) oidc_audience: Option<String>,
    pub(crate) oidc_ca: Option<PathBuf>,
    pub(crate) oidc_jwks_url: Option<String>,
    pub(crate) oidc_jwks_file: Option<PathBuf>,
    pub(crate) oidc_token_file: Option<PathBuf>,
    /// The contents of `auth.oidc_issuers_file`.
    pub(crate) further_issuers: Vec<IssuerOptions>,
    pub(crate) auth_optional: bool,
    pub tls_cert: Option<PathBuf>,
    pub(crate) tls_key: Option<PathBuf>,
    pub(crate) tls_ca: Option<PathBuf>,
    pub(crate) tls_peer_name: Option<String>,
    pub(crate) tls_optional: bool,
    pub(crate) audit_file: Option<PathBuf>,
    pub(crate) audit_reads: bool,
    pub(crate) caller_rate: u32,
    pub(crate) caller_connections: u32,
}

impl SecurityOptions {
    pub fn has_credentials(&self) -> bool {
        self.admin_token.is_set() || self.worker_token.is_set() || self.callers_file.is_some()
    }

    /// Refuses a setting that would have no effect because a setting that it depends on is missing.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let (has_cert, has_issuer) =
            (("tls.cert", self.tls_cert.is_some()), ("auth.oidc_issuer", self.oidc_issuer.is_some()));
        let (has_key, has_audience) =
            (("tls.key", self.tls_key.is_some()), ("auth.oidc_audience", self.oidc_audience.is_some()));
        let has_callers = ("auth.callers_file", self.callers_file.is_some());
        let has_client_ca = ("auth.client_ca", self.client_ca.is_some());
        let has_credentials = ("a token or auth.callers_file", self.has_credentials());
        if self.oidc_jwks_file.is_some() && (self.oidc_jwks_url.is_some() || self.oidc_token_file.is_some()) {
            return Err("auth.oidc_jwks_file excludes auth.oidc_jwks_url and auth.oidc_token_file".to_owned());
        }
        self.validate_issuers()?;
        let dependencies = [
            (has_cert, has_key),
            (has_key, has_cert),
            (("tls.ca", self.tls_ca.is_some()), has_cert),
            (has_client_ca, has_cert),
            (has_client_ca, has_callers),
            (has_issuer, has_audience),
            (has_audience, has_issuer),
            (has_issuer, has_callers),
            (("auth.oidc_issuers_file", !self.further_issuers.is_empty()), has_issuer),
            (("auth.oidc_jwks_url", self.oidc_jwks_url.is_some()), has_issuer),
            (("auth.oidc_jwks_file", self.oidc_jwks_file.is_some()), has_issuer),
            (("auth.oidc_token_file", self.oidc_token_file.is_some()), has_issuer),
            (("limits.caller_rate", self.caller_rate > 0), has_credentials),
            (("limits.caller_connections", self.caller_connections > 0), has_credentials),
        ];
        let unmet = dependencies.into_iter().find(|((_, is_set), (_, is_met))| *is_set && !is_met);
        unmet.map_or(Ok(()), |((key, _), (needed, _))| Err(format!("{key} needs {needed}")))
    }
}

/// A secret setting, given directly or as a file.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Secret {
    value: Option<String>,
    pub(crate) file: Option<PathBuf>,
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secret").field("file", &self.file).finish_non_exhaustive()
    }
}

impl Secret {
    pub(crate) fn is_set(&self) -> bool {
        self.value.is_some() || self.file.is_some()
    }

    /// Reads the secret values, one per line. Returns at least one if the setting is present, and none if it is absent.
    pub(crate) fn values(&self, key: &str) -> Result<Vec<String>, String> {
        match (&self.value, &self.file) {
            (None, None) => Ok(Vec::new()),
            (Some(_), Some(_)) => Err(format!("set either {key} or {key}_file")),
            (Some(value), None) => parse_secrets(value).map_err(|why| format!("{key}: {why}")),
            (None, Some(file)) => parse_secrets(&read_text(file)?).map_err(|why| format!("{}: {why}", file.display())),
        }
    }
}

/// Parses a text with one secret per line.
pub fn parse_secrets(text: &str) -> Result<Vec<String>, String> {
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim).filter(|line| !line.is_empty());
    let secrets: Vec<_> = lines.map(str::to_owned).collect();
    let is_valid =
        |secret: &String| secret.len() >= SECRET_CHARS_MIN && secret.bytes().all(|byte| byte.is_ascii_graphic());
    if secrets.is_empty() || !secrets.iter().all(is_valid) {
        return Err(format!(
            "expected at least {SECRET_CHARS_MIN} ASCII characters without spaces; use `orbit token new`"
        ));
    }
    Ok(secrets)
}

/// Sets a value, and refuses an empty one. An empty value usually comes from an unset shell variable, and ignoring it
/// would leave the node unprotected.
fn required<T: From<String>>(field: &mut Option<T>, text: &str) -> Result<(), String> {
    if text.trim().is_empty() {
        Err("the value is empty; set it or remove the setting".to_owned())
    } else {
        optional(field, text)
    }
}

pub(super) const SECURITY_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "auth.admin_token",
        kind: Kind::Text,
        default: "",
        help: "Token with full access; prefer auth.admin_token_file",
        set: |config, text| required(&mut config.security.admin_token.value, text),
    },
    Key {
        name: "auth.admin_token_file",
        kind: Kind::Text,
        default: "",
        help: "File of admin tokens, one per line",
        set: |config, text| required(&mut config.security.admin_token.file, text),
    },
    Key {
        name: "auth.worker_token",
        kind: Kind::Text,
        default: "",
        help: "Token that all workers may share; prefer auth.worker_token_file",
        set: |config, text| required(&mut config.security.worker_token.value, text),
    },
    Key {
        name: "auth.worker_token_file",
        kind: Kind::Text,
        default: "",
        help: "File of shared worker tokens, one per line",
        set: |config, text| required(&mut config.security.worker_token.file, text),
    },
    Key {
        name: "auth.workers_file",
        kind: Kind::Text,
        default: "",
        help: "Another name for auth.callers_file",
        set: |config, text| required(&mut config.security.callers_file, text),
    },
    Key {
        name: "auth.callers_file",
        kind: Kind::Text,
        default: "",
        help: "TOML file of admins, clients and worker identities",
        set: |config, text| required(&mut config.security.callers_file, text),
    },
    Key {
        name: "auth.client_ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) that sign client certificates",
        set: |config, text| required(&mut config.security.client_ca, text),
    },
    Key {
        name: "auth.oidc_issuer",
        kind: Kind::Text,
        default: "",
        help: "OpenID Connect issuer whose JWTs are accepted, exactly as in their iss claim",
        set: |config, text| required(&mut config.security.oidc_issuer, text),
    },
    Key {
        name: "auth.oidc_audience",
        kind: Kind::Text,
        default: "",
        help: "Audience that a JWT must name",
        set: |config, text| required(&mut config.security.oidc_audience, text),
    },
    Key {
        name: "auth.oidc_ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) of the issuer; defaults to the system's",
        set: |config, text| required(&mut config.security.oidc_ca, text),
    },
    Key {
        name: "auth.oidc_jwks_url",
        kind: Kind::Text,
        default: "",
        help: "URL of the issuer's keys; by default, its discovery document names it",
        set: |config, text| required(&mut config.security.oidc_jwks_url, text),
    },
    Key {
        name: "auth.oidc_jwks_file",
        kind: Kind::Text,
        default: "",
        help: "File with the issuer's keys as a JWK set, used instead of fetching them",
        set: |config, text| required(&mut config.security.oidc_jwks_file, text),
    },
    Key {
        name: "auth.oidc_token_file",
        kind: Kind::Text,
        default: "",
        help: "File with a bearer token that the node sends to fetch the issuer's keys",
        set: |config, text| required(&mut config.security.oidc_token_file, text),
    },
    Key {
        name: "auth.oidc_issuers_file",
        kind: Kind::Text,
        default: "",
        help: "TOML file of further OpenID Connect issuers; it is read only at the start",
        set: |config, text| issuers::read(text).map(|issuers| config.security.further_issuers = issuers),
    },
    Key {
        name: "auth.optional",
        kind: Kind::Switch,
        default: "false",
        help: "During a migration, also give full access to callers and nodes without a credential",
        set: |config, text| switch(text).map(|on| config.security.auth_optional = on == Some(true)),
    },
    Key {
        name: "cluster.secret",
        kind: Kind::Text,
        default: "",
        help: "Shared secret that authenticates nodes without TLS; prefer cluster.secret_file",
        set: |config, text| required(&mut config.security.cluster_secret.value, text),
    },
    Key {
        name: "cluster.secret_file",
        kind: Kind::Text,
        default: "",
        help: "File of cluster secrets, one per line; the first is used and all are accepted",
        set: |config, text| required(&mut config.security.cluster_secret.file, text),
    },
    Key {
        name: "tls.cert",
        kind: Kind::Text,
        default: "",
        help: "Certificate chain (PEM file) of this node; turns on TLS for HTTP, gRPC and peers",
        set: |config, text| required(&mut config.security.tls_cert, text),
    },
    Key {
        name: "tls.key",
        kind: Kind::Text,
        default: "",
        help: "Private key (PEM file) of tls.cert",
        set: |config, text| required(&mut config.security.tls_key, text),
    },
    Key {
        name: "tls.ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) that sign the certificates of nodes",
        set: |config, text| required(&mut config.security.tls_ca, text),
    },
    Key {
        name: "tls.peer_name",
        kind: Kind::Text,
        default: "",
        help: "DNS name that every node certificate carries; defaults to node.orbit.internal",
        set: |config, text| required(&mut config.security.tls_peer_name, text),
    },
    Key {
        name: "tls.optional",
        kind: Kind::Switch,
        default: "false",
        help: "During a migration, also accept and make connections without TLS",
        set: |config, text| switch(text).map(|on| config.security.tls_optional = on == Some(true)),
    },
    Key {
        name: "audit.file",
        kind: Kind::Text,
        default: "",
        help: "File to which every requested change is appended as a JSON line",
        set: |config, text| required(&mut config.security.audit_file, text),
    },
    Key {
        name: "audit.reads",
        kind: Kind::Switch,
        default: "false",
        help: "Also record who reads payloads, once per caller, execution and minute",
        set: |config, text| switch(text).map(|on| config.security.audit_reads = on == Some(true)),
    },
    Key {
        name: "limits.caller_rate",
        kind: Kind::Number,
        default: "0",
        help: "Requests per second that each client or worker may send to this node; 0 is no limit",
        set: |config, text| number(text, 0, 1 << 24).map(|max| config.security.caller_rate = max as u32),
    },
    Key {
        name: "limits.caller_connections",
        kind: Kind::Number,
        default: "0",
        help: "Connections that each client or worker may open to this node; 0 is no limit",
        set: |config, text| number(text, 0, 1 << 24).map(|max| config.security.caller_connections = max as u32),
    },
];
