//! Warnings about settings that have no effect. Earlier releases start with them, so they are not errors.

use std::collections::BTreeMap;

use super::{Flags, NodeConfig, keys};

impl NodeConfig {
    /// A warning for each setting that is ignored. `environment` and `flags` are those that it was loaded from.
    pub(crate) fn warnings(&self, environment: &BTreeMap<String, String>, flags: &Flags) -> Vec<String> {
        let (security, ui) = (&self.security, &self.ui);
        let has_scopes = ui.oidc_scopes.as_deref().is_some_and(|scopes| scopes != "openid");
        let has_client = ui.oidc_client_id.is_some();
        let dependencies = [
            ("auth.oidc_ca", security.oidc_ca.is_some(), "auth.oidc_issuer", security.oidc_issuer.is_some()),
            ("tls.peer_name", security.tls_peer_name.is_some(), "tls.cert", security.tls_cert.is_some()),
            ("ui.oidc_scopes", has_scopes, "ui.oidc_client_id", has_client),
            ("ui.oidc_parameters", ui.oidc_parameters.is_some(), "ui.oidc_client_id", has_client),
            ("ui.oidc_discovery_url", ui.oidc_discovery_url.is_some(), "ui.oidc_client_id", has_client),
            ("ui.oidc_client_secret_file", ui.oidc_client_secret_file.is_some(), "ui.oidc_client_id", has_client),
        ];
        let unmet = dependencies.into_iter().filter(|(_, is_set, _, is_met)| *is_set && !is_met);
        let mut warnings: Vec<_> =
            unmet.map(|(key, _, needed, _)| format!("{key} has no effect without {needed}")).collect();
        let given = |name: &str| {
            let variable = keys().find(|key| key.name == name)?.variable();
            flags.named(name).or(environment.get(&variable).map(String::as_str))
        };
        if let (Some(ignored), Some(used)) = (given("auth.workers_file"), given("auth.callers_file"))
            && ignored != used
        {
            warnings.push(format!("auth.workers_file has no effect, because auth.callers_file is set to {used}"));
        }
        warnings
    }
}
