//! Describes one HTTP request to a node.

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use reqwest::Method;
use serde::Serialize;

/// Default response timeout.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Decides if a request with an unknown outcome is retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Idempotency {
    /// Repeating the request has no further effect.
    Idempotent,
    /// Repeating the request may apply it twice.
    NotIdempotent,
}

/// A request to a node.
#[derive(Clone, Debug)]
pub struct Call {
    pub(super) method: Method,
    pub(super) path: Vec<String>,
    pub(super) query: Vec<(Cow<'static, str>, String)>,
    pub(super) body: Option<(&'static str, Bytes)>,
    pub(super) idempotency: Idempotency,
    pub(super) timeout: Duration,
    /// An error status that still has a regular response body.
    pub(super) accepted_status: Option<u16>,
    /// True if a repeat states the time since the first attempt that may have been applied.
    pub(super) sends_retry_age: bool,
    pub(super) retry_age: Option<Duration>,
    is_read: bool,
}

impl Call {
    fn new<'a>(method: Method, path: impl IntoIterator<Item = &'a str>, idempotency: Idempotency) -> Self {
        let path = path.into_iter().map(str::to_owned).collect();
        Self {
            accepted_status: None,
            sends_retry_age: false,
            retry_age: None,
            is_read: method == Method::GET,
            method,
            path,
            query: Vec::new(),
            body: None,
            idempotency,
            timeout: TIMEOUT,
        }
    }

    /// A GET request. Each path segment is percent-encoded.
    pub fn get<'a>(path: impl IntoIterator<Item = &'a str>) -> Self {
        Self::new(Method::GET, path, Idempotency::Idempotent)
    }

    /// A POST request.
    pub fn post<'a>(path: impl IntoIterator<Item = &'a str>, idempotency: Idempotency) -> Self {
        Self::new(Method::POST, path, idempotency)
    }

    /// A POST request that changes nothing, so that its outcome is never unknown.
    pub fn read_only_post<'a>(path: impl IntoIterator<Item = &'a str>) -> Self {
        Self { method: Method::POST, ..Self::get(path) }
    }

    /// A PUT request.
    pub fn put<'a>(path: impl IntoIterator<Item = &'a str>) -> Self {
        Self::new(Method::PUT, path, Idempotency::Idempotent)
    }

    /// A PATCH request.
    pub fn patch<'a>(path: impl IntoIterator<Item = &'a str>, idempotency: Idempotency) -> Self {
        Self::new(Method::PATCH, path, idempotency)
    }

    /// A DELETE request. It is treated as not idempotent, because repeating it would report `NOT_FOUND`.
    pub fn delete<'a>(path: impl IntoIterator<Item = &'a str>) -> Self {
        Self::new(Method::DELETE, path, Idempotency::NotIdempotent)
    }

    /// Adds a query parameter, unless `value` is `None`.
    pub fn query(mut self, name: impl Into<Cow<'static, str>>, value: Option<impl ToString>) -> Self {
        self.query.extend(value.map(|value| (name.into(), value.to_string())));
        self
    }

    /// Sets the body.
    pub fn body(mut self, media_type: &'static str, body: impl Into<Bytes>) -> Self {
        self.body = Some((media_type, body.into()));
        self
    }

    /// Sets a JSON body.
    pub fn json(self, body: &impl Serialize) -> Self {
        // Request bodies have only string keys, so serializing cannot fail.
        self.body("application/json", serde_json::to_vec(body).unwrap_or_default())
    }

    /// Marks a request that changes nothing, such as a dry run.
    pub fn read_only(self) -> Self {
        Self { is_read: true, ..self }
    }

    /// Makes each repeat state its age, so that the node does not start an expired execution again.
    pub fn with_retry_age(self) -> Self {
        Self { sends_retry_age: true, ..self }
    }

    /// Sets the response timeout.
    pub fn within(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    pub fn accepting(mut self, status: u16) -> Self {
        self.accepted_status = Some(status);
        self
    }

    pub(super) fn repeated_after(&self, age: Duration) -> Self {
        Self { retry_age: Some(age), ..self.clone() }
    }

    /// True for read-only requests.
    pub(super) fn is_read(&self) -> bool {
        self.is_read
    }
}
