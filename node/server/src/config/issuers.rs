//! The OIDC issuers that a node trusts: that of the `auth.oidc_*` keys, and those of `auth.oidc_issuers_file`.

use std::path::PathBuf;

use serde::Deserialize;

use super::SecurityOptions;
use crate::util::read_text;

/// The settings of one issuer.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct IssuerOptions {
    /// The `iss` claim.
    pub(crate) name: String,
    pub(crate) audience: String,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) jwks_url: Option<String>,
    pub(crate) jwks_file: Option<PathBuf>,
    pub(crate) token_file: Option<PathBuf>,
    /// True if the web UI signs in here instead of at `auth.oidc_issuer`.
    #[serde(default)]
    ui: bool,
}

pub(super) fn read(path: &str) -> Result<Vec<IssuerOptions>, String> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct File {
        issuer: Vec<IssuerOptions>,
    }
    let file = toml::from_str::<File>(&read_text(path)?);
    file.map(|file| file.issuer).map_err(|error| format!("{path}: {}", error.message()))
}

impl SecurityOptions {
    /// All issuers, beginning with `auth.oidc_issuer`.
    pub(crate) fn issuers(&self) -> Vec<IssuerOptions> {
        let first = self.oidc_issuer.clone().map(|name| IssuerOptions {
            name,
            audience: self.oidc_audience.clone().unwrap_or_default(),
            ca: self.oidc_ca.clone(),
            jwks_url: self.oidc_jwks_url.clone(),
            jwks_file: self.oidc_jwks_file.clone(),
            token_file: self.oidc_token_file.clone(),
            ui: false,
        });
        first.into_iter().chain(self.further_issuers.clone()).collect()
    }

    /// The issuer at which the web UI signs in.
    pub(crate) fn ui_issuer(&self) -> Option<IssuerOptions> {
        self.issuers().into_iter().min_by_key(|issuer| !issuer.ui)
    }

    pub(super) fn validate_issuers(&self) -> Result<(), String> {
        let all = self.issuers();
        for issuer in &self.further_issuers {
            let problem = if issuer.name.is_empty() || issuer.audience.is_empty() {
                "`name` and `audience` must not be empty"
            } else if all.iter().filter(|other| other.name == issuer.name).count() > 1 {
                "this issuer is configured twice"
            } else if issuer.ui && all.iter().filter(|other| other.ui).count() > 1 {
                "only one issuer can have `ui`"
            } else if issuer.jwks_file.is_some() && (issuer.jwks_url.is_some() || issuer.token_file.is_some()) {
                "`jwks_file` excludes `jwks_url` and `token_file`"
            } else {
                continue;
            };
            return Err(format!("auth.oidc_issuers_file: {:?}: {problem}", issuer.name));
        }
        Ok(())
    }
}
