//! Response and error encoding.

use axum::body::Body;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::Response;
use serde::Serialize;
use serde_json::Value;

use crate::error::{Code, Error, RETRY_AFTER_SECONDS, Result};

#[derive(Serialize)]
struct Envelope<'a> {
    error: ErrorBody<'a>,
}

#[derive(Serialize)]
struct ErrorBody<'a> {
    code: &'static str,
    message: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    details: Option<&'a Value>,
}

pub(super) fn error_json(error: &Error) -> Vec<u8> {
    let inside = ErrorBody { code: error.code.as_str(), message: &error.message, details: error.details.as_deref() };
    // Serializing cannot fail, because the body has only strings and JSON values.
    serde_json::to_vec(&Envelope { error: inside }).unwrap_or_default()
}

/// Encodes an error with its status and headers.
pub(crate) fn error_response(error: &Error) -> Response {
    let mut response = raw(error.code.http(), "application/json", error_json(error));
    response.extensions_mut().insert(error.code);
    if error.code == Code::Unauthenticated {
        response.headers_mut().insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
    }
    if error.code == Code::Overloaded {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(RETRY_AFTER_SECONDS));
    }
    response
}

/// 200 with a JSON body.
pub(crate) fn ok(value: &impl Serialize) -> Result<Response> {
    json(StatusCode::OK, value)
}

pub(crate) fn json(status: StatusCode, value: &impl Serialize) -> Result<Response> {
    let text = serde_json::to_vec(value)
        .map_err(|error| Error::new(Code::Internal, format!("cannot encode the response: {error}")))?;
    Ok(raw(status, "application/json", text))
}

/// A body of any media type. It may be a stream.
pub(crate) fn raw(status: StatusCode, media_type: &'static str, text: impl Into<Body>) -> Response {
    let mut response = Response::new(text.into());
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

/// 204 No Content.
pub(crate) fn empty() -> Response {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::NO_CONTENT;
    response
}
