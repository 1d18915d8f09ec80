//! Encodes server-sent events.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, Method, StatusCode, Version, header};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;
use futures::{Stream, StreamExt};

use super::response::{error_json, raw};
use crate::error::Result;

/// Maximum size of an error body that becomes an event.
const ERROR_BYTES_MAX: usize = 64 << 10;

/// Encodes a keepalive: a comment with an id. An `EventSource` fires no event for it, but resumes from that id after
/// reconnecting.
pub(crate) fn keepalive(id: &str) -> Bytes {
    format!(": keepalive\nid: {id}\n\n").into()
}

/// An event whose data is one line of JSON.
pub(crate) fn event(id: Option<&str>, name: &str, json: &[u8]) -> Bytes {
    let id = id.map(|id| format!("id: {id}\n")).unwrap_or_default();
    let mut event = format!("{id}event: {name}\ndata: ").into_bytes();
    event.reserve_exact(json.len() + 2);
    // Replace line breaks, which would end the data line. This is safe, because JSON allows them only as white space.
    event.extend(json.iter().map(|byte| if matches!(byte, b'\n' | b'\r') { b' ' } else { *byte }));
    event.extend(b"\n\n");
    event.into()
}

/// A response of encoded events. An error becomes the event `error`.
pub(crate) fn response(version: Version, events: impl Stream<Item = Result<Bytes>> + Send + 'static) -> Response {
    let events = events.map(|result| result.unwrap_or_else(|error| event(None, "error", &error_json(&error))));
    let body = Body::from_stream(events.map(Ok::<_, std::convert::Infallible>));
    let mut response = raw(StatusCode::OK, "text/event-stream", body);
    // Ask proxies neither to compress nor to buffer the response.
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store, no-transform"));
    response.headers_mut().insert("x-accel-buffering", HeaderValue::from_static("no"));
    if version < Version::HTTP_2 {
        // Forbid reuse of the connection, because the node closes it if the stream fails.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// Middleware that sends a temporary refusal to an `EventSource` as the event `error`. After any status but 200, it
/// would never connect again. Other clients keep the status, so this requires both headers that browsers send.
pub(crate) async fn keep_reconnecting(mut request: Request, next: Next) -> Response {
    let is_event_source = request.method() == Method::GET
        && request.uri().path().trim_end_matches('/').ends_with("/stream")
        && request.headers().get(header::ACCEPT).is_some_and(|accepted| accepted == "text/event-stream")
        && request.headers().get(header::CACHE_CONTROL).is_some_and(|directive| directive == "no-cache");
    if !is_event_source {
        return next.run(request).await;
    }
    // The error body must stay readable.
    request.headers_mut().remove(header::ACCEPT_ENCODING);
    let (version, last_id) = (request.version(), request.headers().get("last-event-id").cloned());
    let answer = next.run(request).await;
    if !matches!(answer.status(), StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS) {
        return answer;
    }
    let error = axum::body::to_bytes(answer.into_body(), ERROR_BYTES_MAX).await.unwrap_or_default();
    // Repeat the position, which a client may otherwise reset with the first event of a connection.
    let error = event(last_id.as_ref().and_then(|id| id.to_str().ok()), "error", &error);
    response(version, futures::stream::iter([Ok(error)]))
}
