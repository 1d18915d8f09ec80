//! A request as operations see it, with its body read.

use std::borrow::Cow;
use std::time::Duration;

use axum::body::Body;
use axum::extract::rejection::RawPathParamsRejection;
use axum::extract::{RawPathParams, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use orbit_actors::error::{Code, Error, Result};
use orbit_actors::parse_within_budget;
use serde::de::DeserializeOwned;
use tokio::sync::{Semaphore, SemaphorePermit};
use workflow::document::Format;
use workflow::value::Payload;

use super::json::Input;
use super::route::{BodyKind, Operation, Route};
use super::{json, query};
use crate::encoding;
use crate::gateway::service::Limits;

/// How long a body may take to arrive.
const BODY_TIME_MAX: Duration = Duration::from_secs(30);
/// How much of a body that is too long is taken in and dropped, as a multiple of what is allowed: who is cut off in the
/// middle of sending may never see the answer.
const DROPPED_MAX: usize = 4;

/// Memory budget of all request bodies in flight, in KiB. Requests beyond it are refused.
const BODIES_KIB_MAX: usize = 256 << 10;
/// KiB per body that are not counted, so that large requests cannot block small ones.
const BODY_KIB_FREE: usize = 16;

static BODY_BUDGET: Semaphore = Semaphore::const_new(BODIES_KIB_MAX);

/// One body's share of the memory budget, released on drop.
#[derive(Default)]
struct BodyReservation(Option<SemaphorePermit<'static>>);

impl BodyReservation {
    /// Takes what a body of this length needs.
    fn grown(mut self, length: usize) -> Result<Self> {
        let needs = length.div_ceil(1 << 10).saturating_sub(BODY_KIB_FREE);
        let more = needs.saturating_sub(self.0.as_ref().map_or(0, SemaphorePermit::num_permits));
        if more == 0 {
            return Ok(self);
        }
        let full = |_| Error::new(Code::Overloaded, "too many concurrent large requests; retry the request");
        let taken = BODY_BUDGET.try_acquire_many(u32::try_from(more).unwrap_or(u32::MAX)).map_err(full)?;
        match &mut self.0 {
            Some(reservation) => reservation.merge(taken),
            None => self.0 = Some(taken),
        }
        Ok(self)
    }
}

/// A request whose body is read.
pub(super) struct Call {
    operation: Operation,
    parts: Parts,
    path: Vec<(String, String)>,
    body: Bytes,
    /// Held as long as the body.
    reservation: BodyReservation,
    format: Format,
}

impl Call {
    /// Reads the body, if the route takes one.
    pub(super) async fn read(
        route: Route,
        path: Result<RawPathParams, RawPathParamsRejection>,
        request: Request,
        limits: Limits,
    ) -> Result<Self> {
        let path = path.map_err(|_| Error::new(Code::InvalidRequest, "the percent-decoded path is not UTF-8"))?;
        let mut path: Vec<_> = path.iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let mut route = route;
        if let Some((_, last)) = path.last_mut() {
            let (found, name) = route.resolve_suffix(last);
            (route, *last) = (found, name.to_owned());
        }
        let (parts, body) = request.into_parts();
        let (operation, reservation) = (route.operation, BodyReservation::default());
        let mut call = Self { operation, parts, path, body: Bytes::new(), reservation, format: Format::Json };
        if route.takes != BodyKind::Nothing {
            (call.body, call.reservation) = read_body(&call.parts.headers, body, limits.request_bytes_max).await?;
            // An absent body is `{}` and needs no media type.
            if !call.body.is_empty() {
                call.format = format(&call.parts.headers, route.takes)?;
            }
        }
        Ok(call)
    }

    /// What is asked for.
    pub(super) fn operation(&self) -> Operation {
        self.operation
    }

    /// A part of the path.
    pub(super) fn path(&self, name: &str) -> &str {
        self.path.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    /// What stands behind the question mark. Every operation asks for it, be it to hear that nothing does.
    pub(super) fn query<T: DeserializeOwned>(&self) -> Result<T> {
        query::read(&self.parts.uri)
    }

    /// The body as a JSON object.
    pub(super) async fn json<T: DeserializeOwned>(&self) -> Result<T> {
        parse_within_budget(self.body.len(), || self.json_now()).await
    }

    /// Like [`Self::json`], without waiting for the node's budget. Heartbeats must stay timely and in order.
    pub(super) fn json_now<T: DeserializeOwned>(&self) -> Result<T> {
        if self.body.is_empty() { json::object(b"{}") } else { json::object(text(&self.body)?.as_bytes()) }
    }

    /// The body as a payload.
    pub(super) async fn payload(&self) -> Result<Payload> {
        if self.body.is_empty() {
            return Ok(Input::default().0);
        }
        let parse = || json::any(text(&self.body)?.as_bytes()).map(|Input(payload)| payload);
        parse_within_budget(self.body.len(), parse).await
    }

    /// The body as a source of workflows.
    pub(super) fn source(&self) -> Result<(Cow<'_, str>, Format)> {
        if self.body.is_empty() {
            return Ok(("{}".into(), Format::Json));
        }
        Ok((text(&self.body)?, self.format))
    }

    /// The caller's trace context, if it is one.
    pub(super) fn traceparent(&self) -> Option<String> {
        let text = self.parts.headers.get("traceparent")?.to_str().ok()?;
        (text.len() == 55 && text.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')).then(|| text.to_owned())
    }
}

/// Reads the small JSON body of a route outside the route table.
pub(super) async fn read_json<T: DeserializeOwned>(request: Request) -> Result<T> {
    let (parts, body) = request.into_parts();
    let (body, _reservation) = read_body(&parts.headers, body, BODY_KIB_FREE << 10).await?;
    if body.is_empty() {
        return json::object(b"{}");
    }
    format(&parts.headers, BodyKind::Json)?;
    json::object(text(&body)?.as_bytes())
}

fn text(body: &[u8]) -> Result<Cow<'_, str>> {
    let invalid = |error: encoding::Error| {
        let message = format!("{error} in the body after {} characters; send UTF-8", error.valid.chars().count());
        Error::new(Code::InvalidRequest, message)
    };
    encoding::decode(body).map_err(invalid)
}

async fn read_body(headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<(Bytes, BodyReservation)> {
    if headers.get(header::CONTENT_ENCODING).is_some_and(|encoding| encoding != "identity") {
        return Err(Error::new(Code::UnsupportedMediaType, "the body is compressed; send it uncompressed"));
    }
    let too_large = || {
        Error::new(Code::PayloadTooLarge, format!("the request exceeds {bytes_max} bytes; store large data elsewhere"))
    };
    let announced = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    if announced.is_some_and(|length| length > bytes_max * DROPPED_MAX) {
        return Err(too_large());
    }
    let read = async {
        let mut body = Limited::new(body, bytes_max * DROPPED_MAX);
        let (mut taken, mut length, mut reservation) = (Vec::new(), 0_usize, Ok(BodyReservation::default()));
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                if error.is::<LengthLimitError>() {
                    return too_large();
                }
                Error::new(Code::InvalidRequest, "the body is incomplete; send it again")
            })?;
            if let Ok(data) = frame.into_data() {
                length += data.len();
                reservation = reservation.and_then(|reservation| reservation.grown(length.min(bytes_max)));
                // The rest is taken in and dropped all the same, see `DROPPED_MAX`.
                if length <= bytes_max && reservation.is_ok() {
                    taken.extend_from_slice(&data);
                } else {
                    taken = Vec::new();
                }
            }
        }
        if length > bytes_max { Err(too_large()) } else { Ok((Bytes::from(taken), reservation?)) }
    };
    // The request itself is valid, and this is the code that every client retries.
    let late = |_| Error::new(Code::Overloaded, "timed out reading the body; retry the request");
    tokio::time::timeout(BODY_TIME_MAX, read).await.map_err(late)?
}

fn format(headers: &HeaderMap, takes: BodyKind) -> Result<Format> {
    let written = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut parts = written.split(';').map(|part| part.trim().to_ascii_lowercase());
    let essence = parts.next().unwrap_or_default();
    let is_unicode = parts.all(|parameter| match parameter.strip_prefix("charset=") {
        Some(charset) => matches!(charset.trim_matches('"'), "utf-8" | "utf8" | "utf-16" | "utf-16le" | "utf-16be"),
        None => true,
    });
    match (essence.as_str(), takes) {
        ("application/json", _) if is_unicode => Ok(Format::Json),
        ("application/yaml" | "application/x-yaml" | "text/yaml", BodyKind::Document) if is_unicode => Ok(Format::Yaml),
        _ => {
            let expected = match takes {
                BodyKind::Document => "application/yaml or application/json",
                _ => "application/json",
            };
            let message = format!("the content-type is {written:?}; send {expected} in UTF-8");
            Err(Error::new(Code::UnsupportedMediaType, message))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_body_gets_a_retryable_error() {
        let body = Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>());
        let error = read_body(&HeaderMap::new(), body, 1_024).await.map(drop).unwrap_err();
        let response = super::super::error_response(&error);
        assert_eq!((response.status().as_u16(), response.headers().contains_key(header::RETRY_AFTER)), (429, true));
    }
}
