//! The body and the headers of an authenticated request, as expressions see them.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use axum::http::{HeaderMap, HeaderName, header};
use orbit_actors::error::{Code, Error, Result};
use orbit_actors::internal::{WebhookRequest, is_hidden_header};
use ring::digest::{SHA256, digest};
use serde_json::json;
use serde_json::value::RawValue;
use workflow::value::{Payload, Value};

use super::signature::{Kind, Scheme, SignedRequest, standard_header, twilio};
use crate::encoding;
use crate::http::json::Input;

/// Maximum length of a delivery id from a sender. A longer id is replaced by its hash.
const ID_BYTES_MAX: usize = 200;

pub(super) fn parse(scheme: &Scheme, request: &SignedRequest<'_>, payload_bytes_max: usize) -> Result<WebhookRequest> {
    let SignedRequest { headers, body: bytes, target, .. } = *request;
    let is_form = match scheme.kind {
        Kind::Slack => !bytes.trim_ascii_start().starts_with(b"{") && !bytes.starts_with(b"payload="),
        Kind::Twilio => twilio::body_hash(target).is_none(),
        _ => false,
    };
    let body = if is_form { form_body(bytes) } else { json_body(scheme.kind, headers, bytes)? };
    // Read only the top level. The whole tree is far larger than its text, and is built within the engine's budget.
    let members = || serde_json::from_str::<BTreeMap<String, &RawValue>>(body.as_str()).unwrap_or_default();
    let has_members = |names: [&str; 2]| members().keys().filter(|key| names.contains(&key.as_str())).count() == 2;
    // Use only signed data. GitHub's delivery and event headers are not signed, so a replay could change them.
    let own_id = match scheme.kind {
        Kind::Standard => standard_header(headers, "id").ok().map(str::to_owned),
        Kind::Stripe => members().get("id").and_then(|id| serde_json::from_str(id.get()).ok()),
        Kind::Slack => members().get("event_id").and_then(|id| serde_json::from_str(id.get()).ok()),
        Kind::Twilio => Some(hex::encode(digest(&SHA256, twilio::signed_text(request).as_bytes()))),
        Kind::GitHub | Kind::Hmac => None,
    };
    let default_id = match own_id.filter(|id| !id.is_empty()) {
        Some(id) if id.len() <= ID_BYTES_MAX => id,
        id => hex::encode(digest(&SHA256, id.as_ref().map_or(bytes, String::as_bytes))),
    };
    let is_ping = match scheme.kind {
        Kind::GitHub => {
            headers.get("x-github-event").is_some_and(|event| event == "ping") || has_members(["zen", "hook_id"])
        }
        Kind::Slack => slack_challenge(bytes).is_some() || members().contains_key("ssl_check"),
        _ => false,
    };
    Ok(WebhookRequest { body, headers: visible_headers(scheme, headers), default_id, is_ping, payload_bytes_max })
}

/// True for the request with which Slack tests the certificate of a slash command's URL.
pub(super) fn is_unsigned_ssl_check(request: &SignedRequest<'_>) -> bool {
    let has_field = request.body.split(|byte| *byte == b'&').take(8).any(|field| field == b"ssl_check=1");
    has_field && !request.headers.contains_key("x-slack-signature")
}

/// The text that Slack expects in the response when it tests a URL.
pub(super) fn slack_challenge(body: &[u8]) -> Option<String> {
    #[derive(serde::Deserialize)]
    struct Verification {
        r#type: String,
        challenge: String,
    }
    let Verification { r#type, challenge } = serde_json::from_slice(body).ok()?;
    (r#type == "url_verification").then_some(challenge)
}

/// A form as an object of texts. A name with several values has a sorted list, because Twilio signs no order.
fn form_body(bytes: &[u8]) -> Payload {
    let mut fields = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, value) in url::form_urlencoded::parse(bytes) {
        fields.entry(name).or_default().insert(value);
    }
    let members = fields
        .into_iter()
        .map(|(name, values)| (name, if values.len() == 1 { json!(values.first()) } else { json!(values) }));
    Payload::stored(&members.collect::<serde_json::Value>().to_string())
}

/// Reads JSON whatever the `content-type` says, because that header is not signed.
fn json_body(kind: Kind, headers: &HeaderMap, bytes: &[u8]) -> Result<Payload> {
    let not_json = |cause: String| Error::new(Code::InvalidRequest, format!("the body is not JSON: {cause:.200}"));
    let text = match bytes {
        [] => Cow::Borrowed("{}"),
        _ if matches!(kind, Kind::GitHub | Kind::Slack) && bytes.starts_with(b"payload=") => {
            url::form_urlencoded::parse(bytes).next().unwrap_or_default().1
        }
        _ => encoding::decode(bytes).map_err(|error| not_json(error.to_string()))?,
    };
    serde_json::from_str(&text).map(|Input(payload)| payload).map_err(|error| {
        let media_type = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
        if media_type.to_ascii_lowercase().contains("form-") && !text.trim_start().starts_with(['{', '[']) {
            return Error::new(Code::UnsupportedMediaType, "the body is a form; configure the sender to send JSON");
        }
        not_json(error.to_string())
    })
}

fn visible_headers(scheme: &Scheme, headers: &HeaderMap) -> Payload {
    let is_visible = |name: &&HeaderName| name.as_str() != scheme.header && !is_hidden_header(name.as_str());
    let entries = headers.keys().filter(is_visible).map(|name| {
        let values: Vec<_> = headers.get_all(name).iter().map(|one| String::from_utf8_lossy(one.as_bytes())).collect();
        (name.as_str(), Value::from(values.join(", ")))
    });
    Value::map(entries).into()
}
