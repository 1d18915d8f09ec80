//! Decodes JWTs with the `jsonwebtoken` crate, and adds the algorithm ES512, which it lacks.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jsonwebtoken::errors::{ErrorKind, Result};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, TokenData, Validation};
use p521::ecdsa::signature::Verifier;
use p521::ecdsa::{Signature, VerifyingKey};
use serde_json::Value;

/// The unverified `iss` claim, which only selects the keys to try.
pub(super) fn claimed_issuer(token: &str) -> Option<String> {
    part(token, 1)?["iss"].as_str().map(str::to_owned)
}

/// The header of a token. ES512 appears as ES384, which has the same family of keys.
pub(super) fn header(token: &str) -> Option<Header> {
    let relabelled = relabel_es512(token, "ES384").map(|message| message + ".");
    jsonwebtoken::decode_header(relabelled.as_deref().unwrap_or(token)).ok()
}

/// Verifies the signature and the claims of a token.
pub(super) fn decode(token: &str, key: &DecodingKey, validation: &Validation) -> Result<TokenData<Value>> {
    let Some(relabelled) = relabel_es512(token, "HS256") else { return jsonwebtoken::decode(token, key, validation) };
    let (message, signature) = token.rsplit_once('.').ok_or(ErrorKind::InvalidToken)?;
    let key = VerifyingKey::from_sec1_bytes(key.try_get_as_bytes()?).map_err(|_| ErrorKind::InvalidEcdsaKey)?;
    Signature::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap_or_default())
        .and_then(|signature| key.verify(message.as_bytes(), &signature))
        .map_err(|_| ErrorKind::InvalidSignature)?;
    // The token is authentic. The library validates claims only together with a signature that it knows, so sign them
    // again. This key protects nothing.
    let (key, mut validation) = ([1; 32], validation.clone());
    validation.algorithms = vec![Algorithm::HS256];
    let mac = jsonwebtoken::crypto::sign(relabelled.as_bytes(), &EncodingKey::from_secret(&key)?, Algorithm::HS256)?;
    jsonwebtoken::decode(format!("{relabelled}.{mac}"), &DecodingKey::from_secret(&key)?, &validation)
}

/// The header and the claims of an ES512 token, under another algorithm. `None` for any other token.
fn relabel_es512(token: &str, algorithm: &str) -> Option<String> {
    let mut header = part(token, 0).filter(|header| header["alg"] == "ES512")?;
    header["alg"] = algorithm.into();
    let (_, claims) = token.rsplit_once('.')?.0.split_once('.')?;
    Some(format!("{}.{claims}", BASE64_URL_SAFE_NO_PAD.encode(header.to_string())))
}

fn part(token: &str, index: usize) -> Option<Value> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(index)?).ok()?).ok()
}
