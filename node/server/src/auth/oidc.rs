//! Verifies JWTs against the published keys of an OpenID Connect issuer.

use std::collections::HashMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{AlgorithmFamily, DecodingKey, Header, Validation};
use orbit_actors::internal::spawn_boxed;
use serde_json::Value;
use tokio::sync::{Notify, Semaphore, watch};

use super::key_source::KeySource;
use super::{Refusal, jwt, token_digest};
use crate::config::IssuerOptions;
use crate::reload::{Reloader, Watched};

/// Interval between key refreshes. A retired key is accepted for at most this long while the issuer is reachable.
const REFRESH: Duration = Duration::from_secs(60);
/// Minimum interval between early key refreshes. An early refresh is triggered by a token that no known key verifies.
const REFRESH_MIN: Duration = Duration::from_secs(2);
/// Allowed clock difference, in seconds.
const LEEWAY: u64 = 60;
/// Estimated memory of the claims in the cache of verified tokens.
const CACHED_BYTES_MAX: usize = 16 << 20;
/// Most keys that are tried for one token.
const CANDIDATES_MAX: usize = 8;

pub(super) struct Issuer {
    /// The `iss` claim.
    pub(super) name: String,
    audience: String,
    state: watch::Sender<State>,
    refresh: Notify,
    /// A semaphore that allows one signature check at a time. Checks also run on a blocking thread, so forged tokens
    /// cannot starve other requests.
    checking: Arc<Semaphore>,
    /// Per-sender locks, selected by a hash of the sender's address. A request must hold its lock to wait for
    /// `checking`, so that one sender cannot fill the queue and delay the others.
    senders: [tokio::sync::Mutex<()>; 32],
}

#[derive(Clone, Default)]
struct State {
    keys: Arc<Keys>,
    /// Numbers of refreshes that have started and finished.
    started: u64,
    finished: u64,
    /// The error of the last refresh.
    error: Option<String>,
}

#[derive(Default)]
struct Keys {
    published: Vec<Jwk>,
    verified: Mutex<TokenCache>,
}

#[derive(Default)]
struct TokenCache {
    by_digest: HashMap<String, Arc<Jwt>>,
    bytes: usize,
}

pub(super) struct Jwt {
    pub(super) claims: Value,
    /// The token's expiry, in seconds since 1970, including the leeway.
    pub(super) expires: u64,
}

impl Jwt {
    pub(super) fn subject(&self) -> Option<String> {
        self.claims["sub"].as_str().map(str::to_owned)
    }
}

impl Keys {
    /// The keys that may have signed a token. A key id is optional, and need not be unique (RFC 7517, section 4.5).
    fn candidates(&self, header: &Header) -> Vec<DecodingKey> {
        let may_match = |key: &&Jwk| key.common.key_id.as_ref().zip(header.kid.as_ref()).is_none_or(|(a, b)| a == b);
        let keys = self.published.iter().filter(may_match).filter_map(|key| DecodingKey::from_jwk(key).ok());
        keys.filter(|key| key.family() == header.alg.family()).take(CANDIDATES_MAX).collect()
    }

    fn remember(&self, digest: String, claims: Value) -> Arc<Jwt> {
        let expires = (claims["exp"].as_f64().unwrap_or(0.0) as u64).saturating_add(LEEWAY);
        let bytes = workflow::internal::estimated_bytes(&claims.to_string());
        let jwt = Arc::new(Jwt { claims, expires });
        let mut verified = self.verified.lock().unwrap_or_else(PoisonError::into_inner);
        if verified.bytes + bytes > CACHED_BYTES_MAX {
            *verified = TokenCache::default();
        }
        verified.bytes += bytes;
        verified.by_digest.insert(digest, Arc::clone(&jwt));
        jwt
    }
}

impl Issuer {
    /// Starts fetching the issuer's keys in the background, so that the node can start even if the issuer is down.
    pub(super) fn start(options: &IssuerOptions, reloader: &mut Reloader) -> Result<Arc<Self>, String> {
        let (name, audience) = (options.name.clone(), options.audience.clone());
        let source = KeySource::watch(options, reloader)?;
        let (state, refresh, checking) = (watch::Sender::default(), Notify::new(), Arc::new(Semaphore::new(1)));
        let issuer = Arc::new(Self { name, audience, state, refresh, checking, senders: Default::default() });
        spawn_boxed(Arc::clone(&issuer).keep_keys_current(source, reloader.changes()));
        Ok(issuer)
    }

    async fn keep_keys_current(self: Arc<Self>, mut source: Watched<KeySource>, changes: watch::Sender<()>) {
        let issuer = &self.name;
        loop {
            self.state.send_modify(|state| state.started += 1);
            let fetched = source.get().keys().await;
            let State { keys: known, error: last_error, .. } = self.state.borrow().clone();
            let error = fetched.as_ref().err().cloned();
            if error.is_some() && error != last_error {
                tracing::warn!(issuer, error, "cannot fetch the keys of the OIDC issuer; keeping the known ones");
            }
            let changed = fetched.ok().filter(|published| *published != known.published);
            let keys = changed.map(|published| Arc::new(Keys { published, ..Keys::default() }));
            self.state.send_modify(|state| {
                (state.finished, state.error, state.keys) = (state.started, error, keys.clone().unwrap_or(known));
            });
            if let Some(keys) = keys {
                tracing::info!(issuer, keys = keys.published.len(), "loaded the keys of the OIDC issuer");
                changes.send_replace(());
            }
            tokio::time::sleep(REFRESH_MIN).await;
            tokio::select! {
                () = tokio::time::sleep(REFRESH - REFRESH_MIN) => {}
                () = self.refresh.notified() => {}
                () = source.changed() => {}
            }
        }
    }

    /// Verifies a token. The caller must check [`Jwt::expires`], because the result may come from the cache.
    pub(super) async fn verify(&self, token: &str, from: IpAddr) -> Result<Arc<Jwt>, Refusal> {
        let (digest, mut updates) = (token_digest(token), self.state.subscribe());
        let mut state = updates.borrow_and_update().clone();
        if let Some(jwt) = state.keys.verified.lock().unwrap_or_else(PoisonError::into_inner).by_digest.get(&digest) {
            return Ok(Arc::clone(jwt));
        }
        let header = jwt::header(token).filter(|header| header.alg.family() != AlgorithmFamily::Hmac);
        let header = header.ok_or("the JWT is malformed, or its algorithm is not a public-key signature")?;
        // Reject the token only after a refresh that starts from now on. A refresh that is already running may miss a
        // new key.
        let conclusive = state.started + 1;
        loop {
            let candidates = state.keys.candidates(&header);
            let is_key_known = !candidates.is_empty();
            if is_key_known && let Some(claims) = self.check(token, &header, candidates, from).await? {
                return Ok(state.keys.remember(digest, claims));
            }
            match state.error {
                _ if state.finished < conclusive => {}
                _ if is_key_known => return Err("invalid JWT: InvalidSignature".into()),
                Some(error) => return Err(Refusal::IssuerUnavailable(error)),
                None => return Err("the JWT is signed with a key that the issuer does not publish".into()),
            }
            self.refresh.notify_one();
            let refreshed = updates.wait_for(|next| next.finished > state.finished).await.map(|next| next.clone());
            state = refreshed.map_err(|error| error.to_string())?;
        }
    }

    /// Returns the claims of a valid token, or `None` if none of the keys has signed it.
    async fn check(
        &self,
        token: &str,
        header: &Header,
        keys: Vec<DecodingKey>,
        from: IpAddr,
    ) -> Result<Option<Value>, String> {
        let (token, mut validation) = (token.to_owned(), Validation::new(header.alg));
        validation.set_issuer(&[&self.name]);
        validation.set_audience(&[&self.audience]);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        (validation.leeway, validation.validate_nbf) = (LEEWAY, true);
        let sender = BuildHasherDefault::<DefaultHasher>::new().hash_one(from) as usize % self.senders.len();
        let _turn = self.senders[sender].lock().await;
        let permit = Arc::clone(&self.checking).acquire_owned().await;
        let decode = move || {
            let _permit = permit;
            let mut results = keys.iter().map(|key| jwt::decode(&token, key, &validation));
            results.find(|result| !result.as_ref().is_err_and(|error| is_other_key(error.kind()))).transpose()
        };
        let decoded = tokio::task::spawn_blocking(decode).await.map_err(|error| error.to_string())?;
        Ok(decoded.map_err(|error| format!("invalid JWT: {error}"))?.map(|token| token.claims))
    }
}

/// True if the error means that the token was signed with a different key. The library reports a key on a different
/// elliptic curve as an invalid key.
fn is_other_key(error: &ErrorKind) -> bool {
    matches!(error, ErrorKind::InvalidSignature | ErrorKind::InvalidEcdsaKey | ErrorKind::InvalidKeyFormat)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_of_verified_tokens_is_bounded_by_bytes() {
        let keys = Keys::default();
        for number in 0..500 {
            keys.remember(number.to_string(), serde_json::json!({"groups": "g".repeat(40_000)}));
        }
        let tokens = &keys.verified.lock().unwrap().by_digest;
        assert!(tokens.contains_key("499") && tokens.len() * 40_000 <= CACHED_BYTES_MAX);
    }
}
