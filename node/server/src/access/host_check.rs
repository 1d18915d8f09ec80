//! Refuses requests that a browser sends on behalf of another site's page.
//!
//! Any page can make a browser send requests to a local port, and with DNS rebinding it can also read the responses.
//! Such a request has a `Host` that is not one of the node's names, or an `Origin` that differs from its `Host`.
//! Rebinding needs a DNS name, so an IP address is always a valid `Host`.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

use crate::error::{Code, Error, Result};

/// The accepted host names: `localhost`, IP addresses and the configured names.
#[derive(Clone, Debug, Default)]
pub struct Names(Vec<String>);

impl Names {
    /// Creates the list from the `configured` names, which must be in lower case and have no port. `*.NAME` matches all
    /// subdomains.
    #[must_use]
    pub fn new(configured: Vec<String>) -> Self {
        Self(configured)
    }

    fn accepts(&self, authority: &Authority) -> bool {
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').trim_end_matches('.');
        let host = host.to_ascii_lowercase();
        let matches = |name: &String| name.strip_prefix('*').map_or(*name == host, |domain| host.ends_with(domain));
        let is_address = host.parse::<IpAddr>().is_ok_and(|address| !address.is_unspecified());
        is_address || host == "localhost" || self.0.iter().any(matches)
    }
}

/// Checks the `Host` and `Origin` headers. Without `names`, any host is accepted.
pub(crate) fn check(names: Option<&Names>, uri: &Uri, headers: &HeaderMap) -> Result<()> {
    let mut hosts = headers.get_all(header::HOST).iter();
    let host = match (hosts.next(), hosts.next()) {
        (Some(host), None) => Some(Authority::try_from(host.as_bytes()).map_err(|_| foreign_host())?),
        (None, _) => None,
        (Some(_), Some(_)) => return Err(foreign_host()),
    };
    let named = [host.as_ref(), uri.authority()];
    let is_accepted =
        |names: &Names| named.iter().any(Option::is_some) && named.iter().flatten().all(|host| names.accepts(host));
    if !names.is_none_or(is_accepted) {
        return Err(foreign_host());
    }
    for origin in headers.get_all(header::ORIGIN) {
        let origin = Uri::try_from(origin.as_bytes()).ok();
        let same = |authority: &Authority| {
            let origin = origin.as_ref().and_then(Uri::authority);
            origin.is_some_and(|origin| origin.as_str().eq_ignore_ascii_case(authority.as_str()))
        };
        if !named.iter().flatten().all(|authority| same(authority)) {
            let message = "the Origin header does not match this node; cross-origin requests are not allowed";
            return Err(Error::new(Code::Forbidden, message));
        }
    }
    Ok(())
}

fn foreign_host() -> Error {
    let message = "the Host header does not match this node; use an IP address, or add the name to http.names";
    Error::new(Code::Forbidden, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passes(uri: &str, headers: &[(&'static str, &str)]) -> bool {
        let names = Names::new(vec!["orbit.example".to_owned(), "*.apps.example".to_owned()]);
        let headers = headers.iter().map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect();
        check(Some(&names), &uri.parse().unwrap(), &headers).is_ok()
    }

    #[test]
    fn host_must_be_a_name_of_the_node() {
        for host in [
            "localhost",
            "localhost:7400",
            "LOCALHOST.:1",
            "127.0.0.1:7400",
            "127.9.9.9",
            "[::1]:7400",
            "orbit.example",
            "10.0.0.5:80",
            "[fd00::5]",
            "a.b.Apps.example",
        ] {
            assert!(passes("/v1/health", &[("host", host)]), "{host}");
        }
        for host in [
            "evil.example",
            "localhost.evil.example",
            "apps.example",
            "myapps.example",
            "",
            "a b",
            "127.0.0.1.evil.example",
            "0.0.0.0",
        ] {
            assert!(!passes("/v1/health", &[("host", host)]), "{host}");
        }
        assert!(!passes("/v1/health", &[]), "no host at all");
        assert!(!passes("/v1/health", &[("host", "localhost"), ("host", "localhost")]), "two hosts");
        assert!(passes("http://localhost:7401/x", &[]), "the authority of HTTP/2");
        assert!(!passes("http://evil.example/x", &[]));
        assert!(
            !passes("http://evil.example/x", &[("host", "localhost")]),
            "the authority and the header are both checked"
        );
    }

    #[test]
    fn origin_must_match_the_host() {
        let with = |origin| passes("/v1/executions", &[("host", "localhost:7400"), ("origin", origin)]);
        assert!(with("http://localhost:7400"));
        for origin in ["http://localhost:3000", "https://evil.example", "null", "http://127.0.0.1:7400", "localhost:"] {
            assert!(!with(origin), "{origin}");
        }
    }
}
