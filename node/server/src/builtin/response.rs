//! Turns a response into an output, or into a retryable or permanent failure (L13).

use std::collections::BTreeMap;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::StatusCode;
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use workflow::event::TaskError;
use workflow::internal::CollectTree;
use workflow::value::Payload;

use super::exchange::HttpResponse;
use super::failure::Failure;
use super::request::Call;
use super::secret::Redactor;
use super::surrogate::replace_unpaired;
use crate::util::retry_after;

/// A response in the form that the history records.
#[derive(Serialize)]
struct Record<'a> {
    status: u16,
    headers: &'a BTreeMap<String, String>,
    body: &'a RawValue,
    /// The encoding of a body that is not text.
    #[serde(skip_serializing_if = "Option::is_none")]
    encoding: Option<&'static str>,
    /// The reason why a body that is declared as JSON was not parsed.
    #[serde(skip_serializing_if = "Option::is_none")]
    json_error: Option<String>,
    /// True if the body of an error response was omitted because it was too large to record.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    body_omitted: bool,
    /// The server's `Retry-After` delay. The engine waits that long before the next attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    retry_after_ms: Option<u64>,
}

/// Converts a response to the task's result. `now` is needed only if `Retry-After` is a date and the response has no
/// `Date` header.
pub(super) fn outcome(
    answer: &HttpResponse,
    call: &Call,
    redactor: &Redactor,
    now: SystemTime,
) -> Result<Payload, Failure> {
    let failed = !call.accepts(answer.status) || answer.too_many_redirects;
    let body = answer.body.as_deref().map(|body| redactor.bytes(body));
    if body.is_none() && !failed {
        let message = format!("{} answered {} with a body that is longer than a payload", short(call), answer.status);
        return Err(Failure::too_large(message));
    }
    let retryable = failed && (is_retryable(answer.status) || may_be_in_progress(answer, call));
    let retry_after_ms = if retryable { retry_after_ms(&answer.headers, now) } else { None };
    let headers = answer.headers.iter().map(|(name, value)| (name.clone(), redactor.text(value))).collect_tree();
    let recorded = encode_body(body.as_deref().unwrap_or_default(), is_json(&answer.headers), redactor);
    let recorded = recorded.and_then(|Body { value, encoding, json_error }| {
        let (status, body_omitted) = (answer.status.as_u16(), answer.body.is_none());
        let record =
            Record { status, headers: &headers, body: &value, encoding, json_error, body_omitted, retry_after_ms };
        Payload::parse(&serde_json::to_string(&record).ok()?).ok()
    });
    let recorded = recorded.unwrap_or_default();
    if !failed {
        return Ok(recorded);
    }
    let leads_on = if answer.too_many_redirects { ", and leads on too often" } else { "" };
    let message = format!("{} answered {}{leads_on}", short(call), answer.status);
    let error = TaskError { code: "HTTP_ERROR".to_owned(), message, retryable, details: Some(recorded) };
    Err(Failure { error, unknown: may_have_taken_effect(answer, call) })
}

/// True if a failed request may have taken effect, and so must be compensated. A request had no effect if its HTTP
/// method is safe, or if the server states that it did not process the request.
fn may_have_taken_effect(answer: &HttpResponse, call: &Call) -> bool {
    let not_processed = !answer.status.is_server_error() || matches!(answer.status.as_u16(), 501 | 503 | 505);
    !call.method.is_safe() && (answer.resent || answer.became_get || !not_processed)
}

/// Describes the call for messages, without the parts of its URL that may be sensitive.
fn short(call: &Call) -> String {
    let mut url = call.url.clone();
    url.set_query(None);
    format!("{} {url}", call.method)
}

fn is_retryable(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 425 | 429) || status.is_server_error()
}

/// True if the response is a 409 to a repeated write. A server returns 409 while it is still processing an earlier
/// request with the same idempotency key, and a later retry gets that request's result
/// (draft-ietf-httpapi-idempotency-key-header).
fn may_be_in_progress(answer: &HttpResponse, call: &Call) -> bool {
    let is_repeated_write = (call.is_repeat || answer.resent) && !call.method.is_safe() && !answer.became_get;
    answer.status == StatusCode::CONFLICT && is_repeated_write
}

/// A body, and the fields of [`Record`] that describe it.
struct Body {
    value: Box<RawValue>,
    encoding: Option<&'static str>,
    json_error: Option<String>,
}

/// Encodes a response body for the history. A body that is declared as JSON and parses stays JSON. Any other body
/// becomes a string if it is UTF-8, and base64 if it is not.
fn encode_body(body: &[u8], is_json: bool, redactor: &Redactor) -> Option<Body> {
    if body.is_empty() {
        return Some(Body { value: to_raw_value(&()).ok()?, encoding: None, json_error: None });
    }
    let Ok(text) = std::str::from_utf8(body) else {
        let json_error =
            is_json.then(|| "the body is not UTF-8; it may be compressed or use another charset".to_owned());
        return Some(Body { value: to_raw_value(&STANDARD.encode(body)).ok()?, encoding: Some("base64"), json_error });
    };
    let text = redactor.strings(text.strip_prefix('\u{feff}').unwrap_or(text));
    let json_error = match is_json.then(|| parse_json(&text)) {
        Some(Ok(value)) => return Some(Body { value, encoding: None, json_error: None }),
        Some(Err(reason)) => Some(reason),
        None => None,
    };
    Some(Body { value: to_raw_value(&text).ok()?, encoding: None, json_error })
}

/// Parses JSON with the same validation as any payload. Numbers keep all their digits.
fn parse_json(text: &str) -> Result<Box<RawValue>, String> {
    let text = replace_unpaired(text);
    // Wrap the body in an array for the depth check, because the task's output nests it one level deeper.
    if Payload::parse(&format!("[{text}]")).is_err() {
        let reason = Payload::parse(&text).err().map(|error| error.to_string());
        return Err(reason.unwrap_or_else(|| "the body is nested too deeply".to_owned()));
    }
    serde_json::from_str(&text).map_err(|error| format!("not a JSON value: {error}"))
}

fn is_json(headers: &BTreeMap<String, String>) -> bool {
    let media_type = headers.get("content-type").map_or("", |value| value.split(';').next().unwrap_or_default());
    let media_type = media_type.trim().to_ascii_lowercase();
    media_type.ends_with("/json") || media_type.ends_with("+json")
}

fn retry_after_ms(headers: &BTreeMap<String, String>, now: SystemTime) -> Option<u64> {
    let delay = retry_after(headers.get("retry-after")?, headers.get("date").map(String::as_str), now)?;
    Some(delay.as_millis().min(i64::MAX as u128) as u64)
}

#[cfg(test)]
#[path = "response_test.rs"]
mod tests;
