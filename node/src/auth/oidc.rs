//! Verifies JWTs against the published keys of an OpenID Connect issuer.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header, Validation};
use serde_json::Value;
use tokio::sync::{Notify, Semaphore, watch};
use url::{Host, Url};

use super::token_digest;
use crate::config::SecurityOptions;
use crate::tls::{self, pem};
use crate::util::{causes, read_body};

/// Interval between key refreshes. A retired key is accepted for at most this long while the issuer is reachable.
const REFRESH: Duration = Duration::from_secs(60);
/// An unknown key id causes an early refresh, at most this often.
const REFRESH_MIN: Duration = Duration::from_secs(2);
const FETCH_TIME_MAX: Duration = Duration::from_secs(5);
const DOCUMENT_BYTES_MAX: usize = 1 << 20;
/// Allowed clock difference, in seconds.
const LEEWAY: u64 = 60;
/// Capacity of the cache of verified tokens.
const CACHED_MAX: usize = 4_096;

pub(super) struct Issuer {
    url: String,
    audience: String,
    http: reqwest::Client,
    /// The issuer's keys. Receivers are notified after every refresh, even a failed one.
    keys: watch::Sender<Arc<Keys>>,
    refresh: Notify,
    /// Signatures are checked one at a time and off the runtime, so forged tokens cannot starve other requests.
    checking: Arc<Semaphore>,
    /// Locks selected by a hash of the sender's address. Each admits one request to `checking`, so no sender delays the
    /// others.
    senders: [tokio::sync::Mutex<()>; 32],
}

#[derive(Default)]
struct Keys {
    published: Vec<Jwk>,
    /// Verified tokens by digest.
    verified: Mutex<HashMap<String, Arc<Jwt>>>,
}

pub(super) struct Jwt {
    pub(super) claims: Value,
    /// Seconds since 1970, including the leeway.
    pub(super) expires: u64,
}

impl Jwt {
    pub(super) fn subject(&self) -> Option<String> {
        self.claims["sub"].as_str().map(str::to_owned)
    }
}

impl Keys {
    /// A token without a key id is accepted only if there is one key.
    fn find(&self, header: &Header) -> Option<&Jwk> {
        match &self.published[..] {
            [only] if header.kid.is_none() => Some(only),
            all => all.iter().find(|key| key.common.key_id == header.kid),
        }
    }
}

impl Issuer {
    /// Fetches keys in the background, so a node starts while its issuer is down.
    pub(super) fn start(options: &SecurityOptions, changes: watch::Sender<()>) -> Result<Option<Arc<Self>>, String> {
        let Some((url, audience)) = options.oidc_issuer.clone().zip(options.oidc_audience.clone()) else {
            return Ok(None);
        };
        let parsed = secure_url(&url).map_err(|why| format!("auth.oidc_issuer {why}"))?;
        let tls = tls::client_config(pem::roots_or_system(options.oidc_ca.as_deref())?, None);
        let http = reqwest::Client::builder().use_preconfigured_tls(tls).timeout(FETCH_TIME_MAX);
        let http = if is_loopback(&parsed) { http.no_proxy() } else { http.https_only(true) };
        let http = http.build().map_err(|error| causes(&error))?;
        let (keys, refresh, checking) = (watch::Sender::default(), Notify::new(), Arc::new(Semaphore::new(1)));
        let issuer = Arc::new(Self { url, audience, http, keys, refresh, checking, senders: Default::default() });
        tokio::spawn(Arc::clone(&issuer).keep_keys_current(changes));
        Ok(Some(issuer))
    }

    async fn keep_keys_current(self: Arc<Self>, changes: watch::Sender<()>) {
        let mut last_error = None;
        loop {
            let fetched = self.fetch_keys().await;
            let error = fetched.as_ref().err().cloned();
            if error.is_some() && error != last_error {
                tracing::warn!(error, "cannot fetch the keys of the OIDC issuer; keeping the known ones");
            }
            last_error = error;
            match fetched.ok().filter(|published| *published != self.keys.borrow().published) {
                Some(published) => {
                    tracing::info!(keys = published.len(), "loaded the keys of the OIDC issuer");
                    self.keys.send_replace(Arc::new(Keys { published, ..Keys::default() }));
                    changes.send_replace(());
                }
                None => self.keys.send_modify(|_| {}),
            }
            tokio::time::sleep(REFRESH_MIN).await;
            let _ = tokio::time::timeout(REFRESH - REFRESH_MIN, self.refresh.notified()).await;
        }
    }

    async fn fetch_keys(&self) -> Result<Vec<Jwk>, String> {
        let discovery =
            self.get(&format!("{}/.well-known/openid-configuration", self.url.trim_end_matches('/'))).await?;
        if discovery["issuer"] != self.url {
            return Err(format!("the issuer calls itself {}; set auth.oidc_issuer to that", discovery["issuer"]));
        }
        let url =
            secure_url(discovery["jwks_uri"].as_str().unwrap_or_default()).map_err(|why| format!("jwks_uri {why}"))?;
        let set = self.get(url.as_str()).await?;
        let keys = set["keys"].as_array().ok_or("the key set has no `keys`")?;
        // Issuers also publish encryption keys, and key types that the library does not know.
        let keys = keys.iter().filter_map(|key| serde_json::from_value::<Jwk>(key.clone()).ok());
        Ok(keys.filter(|key| matches!(key.common.public_key_use, None | Some(PublicKeyUse::Signature))).collect())
    }

    async fn get(&self, url: &str) -> Result<Value, String> {
        let response = self.http.get(url).send().await.and_then(reqwest::Response::error_for_status);
        let response = read_body(response.map_err(|error| causes(&error))?, DOCUMENT_BYTES_MAX).await;
        let body = response.map_err(|error| format!("{url}: {error}"))?.into_body();
        serde_json::from_slice(&body).map_err(|_| format!("{url} did not return JSON"))
    }

    /// Verifies a token. The caller must check [`Jwt::expires`], because the result may come from the cache.
    pub(super) async fn verify(&self, token: &str, from: IpAddr) -> Result<Arc<Jwt>, String> {
        let (digest, mut updates) = (token_digest(token), self.keys.subscribe());
        let mut keys = Arc::clone(&updates.borrow_and_update());
        if let Some(jwt) = keys.verified.lock().unwrap_or_else(PoisonError::into_inner).get(&digest) {
            return Ok(Arc::clone(jwt));
        }
        let header =
            jsonwebtoken::decode_header(token).ok().filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
        let header = header.ok_or("the JWT is malformed, or its algorithm is not a public-key signature")?;
        if keys.find(&header).is_none() {
            self.refresh.notify_one();
            let _ = updates.changed().await;
            keys = Arc::clone(&updates.borrow());
        }
        let key = keys.find(&header).ok_or("the JWT is signed with a key that the issuer does not publish")?;
        let sender = BuildHasherDefault::<DefaultHasher>::new().hash_one(from) as usize % self.senders.len();
        let _turn = self.senders[sender].lock().await;
        let claims = self.check(token.to_owned(), &header, key).await.map_err(|why| format!("invalid JWT: {why}"))?;
        let expires = (claims["exp"].as_f64().unwrap_or(0.0) as u64).saturating_add(LEEWAY);
        let jwt = Arc::new(Jwt { claims, expires });
        let mut verified = keys.verified.lock().unwrap_or_else(PoisonError::into_inner);
        if verified.len() >= CACHED_MAX {
            verified.clear();
        }
        verified.insert(digest, Arc::clone(&jwt));
        Ok(jwt)
    }

    async fn check(&self, token: String, header: &Header, key: &Jwk) -> Result<Value, Box<dyn std::error::Error>> {
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&self.url]);
        validation.set_audience(&[&self.audience]);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        (validation.leeway, validation.validate_nbf) = (LEEWAY, true);
        let key = DecodingKey::from_jwk(key)?;
        let permit = Arc::clone(&self.checking).acquire_owned().await?;
        let decode = move || (jsonwebtoken::decode(token, &key, &validation), permit).0;
        Ok(tokio::task::spawn_blocking(decode).await??.claims)
    }
}

fn secure_url(text: &str) -> Result<Url, &'static str> {
    let is_secure = |url: &Url| url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url));
    Url::parse(text).ok().filter(is_secure).ok_or("must be an https URL, or an http URL on loopback")
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        host => host == Some(Host::Domain("localhost")),
    }
}
