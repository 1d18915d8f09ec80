//! Twilio's signature. It covers the URL and the fields of a form. For any other body, the URL has the body's hash.

use std::borrow::Cow;
use std::collections::BTreeSet;

use ring::digest::{SHA256, SHA256_OUTPUT_LEN, digest};
use ring::hmac;
use url::{Position, Url, form_urlencoded};
use workflow::internal::CollectTree;

use super::{SignedRequest, from_base64};

/// Maximum size of a form, which must be decoded and sorted before its sender is known.
const FORM_BYTES_MAX: usize = 128 << 10;

/// The hash of the body in the query, unless the body is a form.
pub(in crate::api::hooks) fn body_hash(target: &str) -> Option<Cow<'_, str>> {
    let mut query = form_urlencoded::parse(target.split_once('?')?.1.as_bytes());
    query.find_map(|(name, hash)| (name == "bodySHA256").then_some(hash))
}

/// The signed text after the node's URL. It identifies a delivery, however the form is ordered and encoded.
pub(in crate::api::hooks) fn signed_text(request: &SignedRequest<'_>) -> String {
    let mut text = request.target.to_owned();
    if body_hash(request.target).is_none() {
        let fields: BTreeSet<_> = form_urlencoded::parse(request.body).collect_tree();
        text.extend(fields.into_iter().flat_map(|(name, value)| [name, value]));
    }
    text
}

pub(super) fn verify(secrets: &[&str], signature: &str, request: &SignedRequest<'_>) -> Result<(), String> {
    // The `Host` header is no substitute: a request to any other server of the same account would then be valid here.
    let base = request.base_url.and_then(|base| Url::parse(base).ok());
    let base = base.ok_or("Twilio signs the URL, which this node does not know; set webhooks.public_url")?;
    match body_hash(request.target) {
        Some(hash) if hash != hex::encode(digest(&SHA256, request.body)) => {
            return Err("the body does not match bodySHA256; check that no proxy changes it".to_owned());
        }
        None if request.body.len() > FORM_BYTES_MAX => return Err(format!("the form exceeds {FORM_BYTES_MAX} bytes")),
        _ => {}
    }
    let given = from_base64(signature).unwrap_or_default();
    let is_sha256 = given.len() == SHA256_OUTPUT_LEN;
    let algorithm = if is_sha256 { hmac::HMAC_SHA256 } else { hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY };
    let (host, prefix, rest) = (&base[..Position::AfterHost], base.path().trim_end_matches('/'), signed_text(request));
    // Twilio includes the port for some products, and omits it for others.
    let port = base.port_or_known_default().unwrap_or_default();
    let texts = [format!("{host}{prefix}{rest}"), format!("{host}:{port}{prefix}{rest}")];
    let mut keys = secrets.iter().map(|secret| hmac::Key::new(algorithm, secret.as_bytes()));
    if keys.any(|key| texts.iter().any(|text| hmac::verify(&key, text.as_bytes(), &given).is_ok())) {
        return Ok(());
    }
    Err("the signature does not match; check the secret, and that Twilio calls webhooks.public_url".to_owned())
}
