//! The setting for cross-origin requests.

use url::Url;

use super::{Key, Kind, NodeConfig};

pub(super) const CORS_KEYS: &[Key<NodeConfig>] = &[Key {
    name: "cors.allowed_origins",
    kind: Kind::List,
    default: "",
    help: "Origins of web pages that may call the HTTP API, such as https://app.example",
    set: |config, text| {
        let origins = text.split(',').map(str::trim).filter(|text| !text.is_empty()).map(origin);
        origins.collect::<Result<_, _>>().map(|origins| config.cors_origins = origins)
    },
}];

/// An origin in the form that browsers send.
fn origin(text: &str) -> Result<String, String> {
    if text.contains('*') {
        return Err(format!("`{text}` has a wildcard; list each origin, such as https://app.example"));
    }
    let origin = super::ui::origin(text)?;
    if Url::parse(&origin) != Url::parse(text) {
        return Err(format!("`{text}` has more than a scheme, a host and a port; use {origin}"));
    }
    Ok(origin)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_is_normalized_and_has_no_wildcard_or_path() {
        assert_eq!(origin("HTTPS://App.Example:443/").unwrap(), "https://app.example");
        assert_eq!(origin("http://[::1]:3000").unwrap(), "http://[::1]:3000");
        for bad in ["*", "https://*.example", "null", "localhost:3000", "file:///a", "http://a/b", "http://me@a"] {
            assert!(origin(bad).is_err(), "{bad}");
        }
    }
}
