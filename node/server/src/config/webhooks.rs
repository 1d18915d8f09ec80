//! The settings of the webhook listener.

use std::net::SocketAddr;

use url::Url;

use super::key::address;
use super::{Key, Kind, NodeConfig};

pub(super) const WEBHOOK_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "webhooks.listen",
        kind: Kind::Text,
        default: "",
        help: "Listen address of a port that serves only webhooks and the callbacks of deferred tasks",
        set: |config, text| given(text).map(address).transpose().map(|address| config.webhooks_listen = address),
    },
    Key {
        name: "webhooks.public_url",
        kind: Kind::Text,
        default: "",
        help: "URL at which senders reach the node, such as https://hooks.example",
        set: |config, text| given(text).map(base_url).transpose().map(|url| config.webhooks_public_url = url),
    },
];

impl NodeConfig {
    /// The text before `/hooks/` in the URL of a webhook. `bound` is the address of the webhook listener.
    pub(crate) fn webhook_base_url(&self, bound: Option<SocketAddr>) -> Option<String> {
        let bound = bound.filter(|address| !address.ip().is_unspecified());
        self.webhooks_public_url.clone().or(bound.map(|address| format!("{}://{address}", self.scheme())))
    }
}

fn given(text: &str) -> Option<&str> {
    Some(text.trim()).filter(|text| !text.is_empty())
}

fn base_url(text: &str) -> Result<String, String> {
    let url = Url::parse(text).ok().filter(|url| ["http", "https"].contains(&url.scheme()));
    let url = url.filter(|_| !text.contains(['?', '#', '@']));
    let url = url.ok_or("expected an http:// or https:// URL without a user, query or fragment")?;
    Ok(url.as_str().trim_end_matches('/').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_url_is_a_plain_web_address() {
        assert_eq!(base_url("HTTPS://Hooks.Example:443/orbit/").unwrap(), "https://hooks.example/orbit");
        for bad in ["hooks.example", "javascript:alert(1)", "https://a:b@hooks.example", "https://hooks.example?a"] {
            assert!(base_url(bad).is_err(), "{bad}");
        }
    }
}
