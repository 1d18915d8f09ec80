//! Gets the signing keys of an OIDC issuer: from a file, from a URL, or from the URL in its discovery document.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use serde_json::Value;
use url::Url;

use crate::config::IssuerOptions;
use crate::net;
use crate::reload::{Reloader, Watched};
use crate::tls::{self, ClientFiles};
use crate::util::{causes, read_body, read_text};

const FETCH_TIME_MAX: Duration = Duration::from_secs(5);
const DOCUMENT_BYTES_MAX: usize = 1 << 20;

pub(super) enum KeySource {
    File(Vec<Jwk>),
    Url(Fetcher, Url),
    /// Keys found through the discovery document at `url`. That document must name `issuer`.
    Discovery {
        fetcher: Fetcher,
        url: Url,
        issuer: String,
    },
}

pub(super) struct Fetcher {
    http: reqwest::Client,
    /// The bearer token to send with each fetch, if the issuer requires one.
    token: Option<String>,
}

impl KeySource {
    pub(super) fn watch(options: &IssuerOptions, reloader: &mut Reloader) -> Result<Watched<Self>, String> {
        let (options, tls) = (options.clone(), ClientFiles { ca: options.ca.clone(), identity: None });
        let mut files = tls.paths();
        files.extend([options.jwks_file.clone(), options.token_file.clone()]);
        reloader.watch("OIDC files", files, move || Self::load(&options, &tls))
    }

    fn load(options: &IssuerOptions, tls: &ClientFiles) -> Result<Self, String> {
        if let Some(path) = &options.jwks_file {
            let set = serde_json::from_str(&read_text(path)?).unwrap_or_default();
            return signing_keys(&set).map(Self::File).map_err(|cause| format!("{}: {cause}", path.display()));
        }
        if let Some(url) = &options.jwks_url {
            let url = secure_url("auth.oidc_jwks_url", url)?;
            return Ok(Self::Url(Fetcher::new(&url, options, tls)?, url));
        }
        let issuer = options.name.clone();
        let url = format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'));
        let url = secure_url("auth.oidc_issuer", &url).map_err(|error| error + ", unless auth.oidc_jwks_url is set")?;
        Ok(Self::Discovery { fetcher: Fetcher::new(&url, options, tls)?, url, issuer })
    }

    pub(super) async fn keys(&self) -> Result<Vec<Jwk>, String> {
        match self {
            Self::File(keys) => Ok(keys.clone()),
            Self::Url(fetcher, url) => fetcher.keys(url).await,
            Self::Discovery { fetcher, url, issuer } => {
                let discovery = fetcher.get(url).await?;
                let (name, keys_url) = (&discovery["issuer"], discovery["jwks_uri"].as_str().unwrap_or_default());
                if name != issuer {
                    return Err(format!(
                        "the issuer calls itself {name}; set auth.oidc_issuer to the `iss` claim of its tokens, and \
                         auth.oidc_jwks_url to {keys_url:?}"
                    ));
                }
                fetcher.keys(&secure_url("jwks_uri", keys_url)?).await
            }
        }
    }
}

impl Fetcher {
    fn new(url: &Url, options: &IssuerOptions, tls: &ClientFiles) -> Result<Self, String> {
        let http = net::http_client(url).tls_backend_preconfigured(tls.load()?).https_only(!net::is_loopback(url));
        let http = http.timeout(FETCH_TIME_MAX).build().map_err(|error| causes(&error))?;
        let read_token = |path: &std::path::PathBuf| match read_text(path)?.trim() {
            token if !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic()) => Ok(token.to_owned()),
            _ => Err(format!("{} must hold one token, without spaces", path.display())),
        };
        Ok(Self { http, token: options.token_file.as_ref().map(read_token).transpose()? })
    }

    async fn keys(&self, url: &Url) -> Result<Vec<Jwk>, String> {
        signing_keys(&self.get(url).await?).map_err(|cause| format!("{url}: {cause}"))
    }

    async fn get(&self, url: &Url) -> Result<Value, String> {
        let request = self.token.iter().fold(self.http.get(url.clone()), reqwest::RequestBuilder::bearer_auth);
        let response = request.send().await.map_err(|error| tls::with_advice(causes(&error)))?;
        match response.status() {
            status if matches!(status.as_u16(), 401 | 403) => {
                return Err(format!("{url} returned {status}; if it needs a token, check auth.oidc_token_file"));
            }
            status if !status.is_success() => return Err(format!("{url} returned {status}")),
            _ => {}
        }
        let body = read_body(response, DOCUMENT_BYTES_MAX).await.map_err(|error| format!("{url}: {error}"))?;
        let body = body.body().strip_prefix("\u{feff}".as_bytes()).unwrap_or(body.body());
        serde_json::from_slice(body).map_err(|_| format!("{url} did not return JSON"))
    }
}

/// The signing keys of a JWK set. Skips encryption keys, and key types that the library does not know.
fn signing_keys(set: &Value) -> Result<Vec<Jwk>, &'static str> {
    let keys = set["keys"].as_array().ok_or("expected a JWK set, which is a JSON object with a list `keys`")?;
    let keys = keys.iter().filter_map(|key| serde_json::from_value::<Jwk>(normalized(key)).ok());
    Ok(keys.filter(|key| matches!(key.common.public_key_use, None | Some(PublicKeyUse::Signature))).collect())
}

/// A key with its numbers as RFC 7518 requires them. Issuers also publish padded or standard Base64, sign bytes, and
/// coordinates without their leading zeros.
fn normalized(key: &Value) -> Value {
    let mut key = key.clone();
    let width: usize = match key["crv"].as_str() {
        Some("P-256" | "Ed25519") => 32,
        Some("P-384") => 48,
        Some("P-521") => 66,
        _ => 0,
    };
    for name in ["n", "e", "x", "y"] {
        let text = key[name].as_str().map(|text| text.trim_end_matches('=').replace('+', "-").replace('/', "_"));
        let Some(bytes) = text.and_then(|text| BASE64_URL_SAFE_NO_PAD.decode(text).ok()) else { continue };
        let digits = Vec::from_iter(bytes.into_iter().skip_while(|byte| *byte == 0));
        let zeros = vec![0; width.saturating_sub(digits.len())];
        key[name] = BASE64_URL_SAFE_NO_PAD.encode([zeros, digits].concat()).into();
    }
    key
}

pub(super) fn secure_url(name: &str, text: &str) -> Result<Url, String> {
    let is_secure = |url: &Url| url.scheme() == "https" || (url.scheme() == "http" && net::is_loopback(url));
    let url = Url::parse(text).ok().filter(is_secure);
    url.ok_or_else(|| format!("{name} must be an https URL, or an http URL on loopback"))
}
