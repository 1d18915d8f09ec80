//! The settings of the web UI.

use std::path::PathBuf;

use url::Url;

use super::key::{optional, switch};
use super::{Key, Kind, NodeConfig};

/// The `ui.*` keys.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct UiOptions {
    pub enabled: bool,
    pub(crate) trace_url: Option<String>,
    pub(crate) logs_url: Option<String>,
    pub(crate) oidc_client_id: Option<String>,
    pub(crate) oidc_scopes: Option<String>,
    pub(crate) oidc_parameters: Option<String>,
    pub(crate) oidc_discovery_url: Option<String>,
    pub(crate) oidc_client_secret_file: Option<PathBuf>,
    pub(crate) connect_origins: Vec<String>,
}

pub(super) const UI_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "ui.enabled",
        kind: Kind::Switch,
        default: "true",
        help: "Serve the web UI under /ui/",
        set: |config, text| switch(text).map(|on| config.ui.enabled = on != Some(false)),
    },
    Key {
        name: "ui.trace_url",
        kind: Kind::Text,
        default: "",
        help: "Link from an execution to its trace, such as https://jaeger.example/trace/{trace_id}",
        set: |config, text| link(text).map(|link| config.ui.trace_url = link),
    },
    Key {
        name: "ui.logs_url",
        kind: Kind::Text,
        default: "",
        help: "Link from an execution to its logs, such as https://logs.example/?q={execution_id}",
        set: |config, text| link(text).map(|link| config.ui.logs_url = link),
    },
    Key {
        name: "ui.oidc_client_id",
        kind: Kind::Text,
        default: "",
        help: "Id of the UI's client at the OIDC issuer; turns on single sign-on",
        set: |config, text| optional(&mut config.ui.oidc_client_id, text),
    },
    Key {
        name: "ui.oidc_scopes",
        kind: Kind::Text,
        default: "openid",
        help: "Scopes that the UI requests, separated by spaces",
        set: |config, text| optional(&mut config.ui.oidc_scopes, text),
    },
    Key {
        name: "ui.oidc_parameters",
        kind: Kind::Text,
        default: "",
        help: "Further parameters of the sign-in request, such as access_type=offline&prompt=consent",
        set: |config, text| optional(&mut config.ui.oidc_parameters, text),
    },
    Key {
        name: "ui.oidc_discovery_url",
        kind: Kind::Text,
        default: "",
        help: "URL of the issuer's discovery document, if it is not under the issuer's name",
        set: |config, text| link(text).map(|link| config.ui.oidc_discovery_url = link),
    },
    Key {
        name: "ui.oidc_client_secret_file",
        kind: Kind::Text,
        default: "",
        help: "File with the secret of the UI's client, if the issuer requires one; browsers never get it",
        set: |config, text| optional(&mut config.ui.oidc_client_secret_file, text),
    },
    Key {
        name: "ui.connect_origins",
        kind: Kind::List,
        default: "",
        help: "Origins that the UI may call besides the node and the issuer, such as that of a token endpoint",
        set: |config, text| {
            let origins = text.split(',').map(str::trim).filter(|text| !text.is_empty()).map(origin);
            origins.collect::<Result<_, _>>().map(|origins| config.ui.connect_origins = origins)
        },
    },
];

impl NodeConfig {
    /// The URL of the discovery document of the UI's issuer, if single sign-on is on.
    pub(crate) fn ui_discovery_url(&self) -> Option<String> {
        const PATH: &str = "/.well-known/openid-configuration";
        let issuer = self.ui.oidc_client_id.as_ref().and(self.security.ui_issuer())?;
        let url = self.ui.oidc_discovery_url.clone().unwrap_or(issuer.name);
        Some(if url.contains("/.well-known/") { url } else { format!("{}{PATH}", url.trim_end_matches('/')) })
    }

    /// The origins that the UI may call, besides its own.
    pub(crate) fn ui_origins(&self) -> Vec<String> {
        let issuer = self.ui_discovery_url();
        issuer.and_then(|issuer| origin(&issuer).ok()).into_iter().chain(self.ui.connect_origins.clone()).collect()
    }
}

fn link(text: &str) -> Result<Option<String>, String> {
    Some(text.trim()).filter(|text| !text.is_empty()).map(|text| origin(text).map(|_| text.to_owned())).transpose()
}

/// The origin of an HTTP or HTTPS URL. The result has no character that is special in a Content Security Policy.
pub(super) fn origin(text: &str) -> Result<String, String> {
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let is_plain = |origin: &String| origin.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:/[]".contains(c));
    let origin = url.map(|url| url.origin().ascii_serialization()).filter(is_plain);
    origin.ok_or_else(|| format!("`{text}` is not an http:// or https:// URL"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_and_origins_must_be_web_addresses() {
        assert_eq!(origin("HTTPS://Id.Example:443/realms/a").unwrap(), "https://id.example");
        assert_eq!(link(" http://a:1/{trace_id} ").unwrap().unwrap(), "http://a:1/{trace_id}");
        assert_eq!(link("").unwrap(), None);
        for bad in ["javascript:alert(1)", "id.example", "https://a;script-src", "https://*", "https://{workflow}/"] {
            assert!(link(bad).is_err(), "{bad}");
        }
    }
}
