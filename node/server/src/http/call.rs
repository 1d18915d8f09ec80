//! A request whose body has been read, within the size and time limits.

use std::borrow::Cow;

use axum::extract::Request;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use bytes::Bytes;
use orbit_actors::parse_within_budget;
use serde::de::DeserializeOwned;
use tokio::sync::Semaphore;
use workflow::document::Format;
use workflow::value::Payload;

use super::json::Input;
use super::{json, query};
use crate::access::body::{BodyReservation, read_body};
use crate::encoding;
use crate::error::{Code, Error, Result};

/// Memory budget of all request bodies in flight, in KiB. Requests beyond it are refused.
const BODIES_KIB_MAX: usize = 256 << 10;

static BODY_BUDGET: Semaphore = Semaphore::const_new(BODIES_KIB_MAX);

/// The request body that a route accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BodyKind {
    /// The body is not read.
    None,
    Json,
    /// JSON, whatever the `content-type` says.
    AnyMediaType,
    /// A workflow document in YAML or JSON.
    Document,
}

/// The names and decoded values of a path's parameters.
pub(super) type PathParameters = Vec<(String, String)>;

/// A request whose body has been read.
pub(crate) struct Call {
    head: Box<Parts>,
    path: PathParameters,
    kind: BodyKind,
    body: Bytes,
    /// The body's share of the memory budget, which is released together with the body.
    reservation: BodyReservation,
    format: Format,
}

impl Call {
    pub(super) async fn read(kind: BodyKind, path: PathParameters, request: Request, bytes_max: usize) -> Result<Self> {
        let (head, mut body) = request.into_parts();
        let reservation = BodyReservation::default();
        let mut call = Self { head: Box::new(head), path, kind, body: Bytes::new(), reservation, format: Format::Json };
        if kind != BodyKind::None {
            (call.body, call.reservation) = read_body(&call.head.headers, &mut body, bytes_max, &BODY_BUDGET).await?;
            // Skip the media type check for an absent body, which is read as `{}`.
            if !call.body.is_empty() && kind != BodyKind::AnyMediaType {
                call.format = format(&call.head.headers, kind)?;
            }
        }
        Ok(call)
    }

    pub(crate) fn head(&self) -> &Parts {
        &self.head
    }

    /// A path parameter.
    pub(crate) fn path(&self, name: &str) -> &str {
        self.path.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }

    pub(super) fn path_parameters(&self) -> &[(String, String)] {
        &self.path
    }

    pub(super) fn body_kind(&self) -> BodyKind {
        self.kind
    }

    /// Parses the query string. A handler that takes no parameters parses it as [`Empty`](super::Empty), which refuses
    /// any parameter.
    pub(crate) fn query<T: DeserializeOwned>(&self) -> Result<T> {
        query::read(&self.head.uri)
    }

    /// Refuses a query string that [`Self::query`] would decode with replacement characters.
    pub(super) fn check_query_encoding(&self) -> Result<()> {
        let decoded = percent_encoding::percent_decode_str(self.head.uri.query().unwrap_or_default()).decode_utf8();
        decoded.map(drop).map_err(|_| Error::invalid("the percent-decoded query is not UTF-8"))
    }

    pub(super) fn has_body(&self) -> bool {
        !self.body.is_empty()
    }

    /// The body as a JSON object.
    pub(crate) async fn json<T: DeserializeOwned>(&self) -> Result<T> {
        self.parse_text(|text| json::object(text.as_bytes())).await
    }

    /// Like [`Self::json`], but does not wait for the node's parsing budget. Heartbeats use this, because they must not
    /// be delayed or reordered.
    pub(crate) fn json_now<T: DeserializeOwned>(&self) -> Result<T> {
        json::object(self.text()?.as_bytes())
    }

    /// The body as a payload.
    pub(crate) async fn payload(&self) -> Result<Payload> {
        self.parse_text(|text| json::any(text.as_bytes()).map(|Input(payload)| payload)).await
    }

    /// The body as workflow documents.
    pub(crate) fn source(&self) -> Result<(Cow<'_, str>, Format)> {
        Ok((self.text()?, self.format))
    }

    /// Parses the body within the node's budget for parsing.
    pub(super) async fn parse_text<T>(&self, parse: impl FnOnce(&str) -> Result<T>) -> Result<T> {
        parse_within_budget(self.body.len(), || parse(&self.text()?)).await
    }

    fn text(&self) -> Result<Cow<'_, str>> {
        if self.body.is_empty() { Ok("{}".into()) } else { text(&self.body) }
    }
}

fn text(body: &[u8]) -> Result<Cow<'_, str>> {
    let invalid = |error: encoding::Error| {
        let message = format!("{error} in the body after {} characters; send UTF-8", error.valid.chars().count());
        Error::new(Code::InvalidRequest, message)
    };
    encoding::decode(body).map_err(invalid)
}

fn format(headers: &HeaderMap, kind: BodyKind) -> Result<Format> {
    let written = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut parts = written.split(';').map(|part| part.trim().to_ascii_lowercase());
    let essence = parts.next().unwrap_or_default();
    let is_unicode = parts.all(|parameter| match parameter.strip_prefix("charset=") {
        Some(charset) => matches!(charset.trim_matches('"'), "utf-8" | "utf8" | "utf-16" | "utf-16le" | "utf-16be"),
        None => true,
    });
    match (essence.as_str(), kind) {
        ("application/json", _) if is_unicode => Ok(Format::Json),
        ("application/yaml" | "application/x-yaml" | "text/yaml", BodyKind::Document) if is_unicode => Ok(Format::Yaml),
        _ => {
            let expected = match kind {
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
    use axum::body::Body;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_body_gets_a_retryable_error() {
        let mut body = Body::from_stream(futures::stream::pending::<std::io::Result<Bytes>>());
        let error = read_body(&HeaderMap::new(), &mut body, 1_024, &BODY_BUDGET).await.map(drop).unwrap_err();
        let response = super::super::response::error_response(&error);
        assert_eq!((response.status().as_u16(), response.headers().contains_key(header::RETRY_AFTER)), (429, true));
    }
}
