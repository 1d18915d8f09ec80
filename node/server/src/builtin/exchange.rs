//! Sends one request and reads its response, following redirects.
//!
//! ```text
//!   call ─▶ add secrets ─▶ send ─▶ 3xx with Location, up to REDIRECTS_MAX ─▶ send again ─▶ … ─▶ size-limited response
//! ```
//!
//! A redirect to another origin drops secrets, credentials and cookies, even if a later redirect returns to the first
//! origin. Proxy variables are ignored, because a proxy would resolve names itself and bypass the address check.

use std::collections::BTreeMap;
use std::error::Error as StdError;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Full};
use hyper::body::{Body, Incoming};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use tokio::time::Instant;
use url::Url;
use workflow::internal::CollectTree;

use super::allow::Rules;
use super::connect::{self, Connector, TimeoutConnector};
use super::decompress::decompress;
use super::failure::{Failure, Refusal};
use super::request::{Call, check};
use super::reuse::met_closing_connection;
use super::secret::Secret;
use crate::reload::Watched;
use crate::tls::{ClientFiles, with_advice};

/// Maximum number of redirects to follow for one request.
const REDIRECTS_MAX: usize = 5;
/// Idle timeout of a pooled connection. A server may close it earlier.
const IDLE_TIME_MAX: Duration = Duration::from_secs(10);
/// Idle connections kept per server.
const IDLE_MAX: usize = 8;
/// Limits on the number and total size of response headers.
const HEADERS_MAX: usize = 200;
const HEAD_BYTES_MAX: usize = 64 << 10;

/// The headers that are removed when a redirect leads to another origin.
const OF_ONE_ORIGIN: [HeaderName; 3] = [header::AUTHORIZATION, header::COOKIE, header::PROXY_AUTHORIZATION];

/// The final response to a request.
#[derive(Debug)]
pub(super) struct HttpResponse {
    pub(super) status: StatusCode,
    /// Header values by lower-case name. The values of a repeated header are joined by commas.
    pub(super) headers: BTreeMap<String, String>,
    /// `None` if the body exceeds the size limit.
    pub(super) body: Option<Vec<u8>>,
    /// True if the response is a redirect that was not followed, because the redirect limit was reached.
    pub(super) too_many_redirects: bool,
    /// True if the request was sent a second time, because its pooled connection had closed.
    pub(super) resent: bool,
    /// True if a redirect turned the request into a `GET`, which implies that the server has processed the original
    /// request.
    pub(super) became_get: bool,
}

type Transport = Client<TimeoutConnector<HttpsConnector<Connector>>, Full<Bytes>>;

/// HTTP client with a connection pool.
#[derive(Clone, Debug)]
pub(super) struct HttpClient {
    transports: Result<Watched<Transports>, String>,
    bytes_max: usize,
}

struct Transports {
    pooled: Transport,
    /// Opens a new connection for each request.
    unpooled: Transport,
}

impl Transports {
    /// Builds both transports with the system's root certificates. If there are no root certificates, HTTPS requests
    /// fail but HTTP still works.
    fn load(connector: &Connector) -> Result<Self, String> {
        let tls = HttpsConnectorBuilder::new().with_tls_config(ClientFiles::default().load()?);
        let connector = tls.https_or_http().enable_http1().wrap_connector(connector.clone());
        // Tolerate the malformed headers that curl and browsers accept. Refusing them would cause a retry of a request
        // that the server has already processed.
        let transport = |idle_max| {
            Client::builder(TokioExecutor::new())
                .pool_timer(TokioTimer::new())
                .pool_idle_timeout(IDLE_TIME_MAX)
                .pool_max_idle_per_host(idle_max)
                .http1_max_headers(HEADERS_MAX)
                .http1_max_buf_size(HEAD_BYTES_MAX)
                .http1_allow_obsolete_multiline_headers_in_responses(true)
                .http1_allow_spaces_after_header_name_in_responses(true)
                .http1_ignore_invalid_headers_in_responses(true)
                .build(TimeoutConnector(connector.clone()))
        };
        Ok(Self { pooled: transport(IDLE_MAX), unpooled: transport(0) })
    }
}

/// One request in a chain of redirects.
struct Hop {
    method: Method,
    url: Url,
    headers: HeaderMap,
    body: Bytes,
}

impl HttpClient {
    pub(super) fn new(rules: Rules, bytes_max: usize) -> Self {
        let (connector, files) = (Connector::new(rules), ClientFiles::default().paths());
        Self {
            transports: Watched::start("CAs of the HTTP task", files, move || Transports::load(&connector)),
            bytes_max,
        }
    }

    /// Sends a call with its secrets. Dropping the future closes the connection.
    pub(super) async fn exchange(
        &self,
        call: &Call,
        secrets: &[(HeaderName, Secret)],
    ) -> Result<HttpResponse, Failure> {
        let exchanged = tokio::time::timeout(call.timeout, self.follow(call, secrets)).await;
        let late = |_| Failure::unreachable(format!("no answer within {} ms", call.timeout.as_millis()));
        exchanged.map_err(late)?
    }

    async fn follow(&self, call: &Call, secrets: &[(HeaderName, Secret)]) -> Result<HttpResponse, Failure> {
        let mut headers = call.headers.clone();
        for (name, secret) in secrets {
            headers.extend(secret.header().map(|value| (name.clone(), value)));
        }
        // Decompress the response only if the workflow did not set `Accept-Encoding`. A workflow that asks for an
        // encoding gets the body as it was sent.
        let decodes = !headers.contains_key(header::ACCEPT_ENCODING);
        // Default to `Accept-Encoding: identity`, because without the header a server may choose any encoding (RFC
        // 9110, section 12.5.3).
        headers.entry(header::ACCEPT_ENCODING).or_insert(HeaderValue::from_static("identity"));
        let mut hop = Hop { method: call.method.clone(), url: call.url.clone(), headers, body: call.body.clone() };
        let (mut redirects, mut resent) = (0, false);
        loop {
            let response =
                self.send(&hop, &mut resent).await.map_err(|failure| failure.after(redirects > 0 || resent))?;
            let place = redirect_location(&response, call);
            match place {
                Some(place) if redirects < REDIRECTS_MAX => {
                    hop = hop.redirected(response.status(), &place, secrets).map_err(|failure| failure.after(true))?;
                    redirects += 1;
                }
                next => {
                    let is_success = call.accepts(response.status()) && next.is_none();
                    let bytes_max = if is_success { self.bytes_max } else { super::ERROR_BYTES_MAX };
                    let (status, mut headers) = (response.status(), joined(response.headers()));
                    let mut body = read_body(response.into_body(), bytes_max).await?;
                    if decodes {
                        body = body.and_then(|body| decompress(&mut headers, body, bytes_max));
                    }
                    let (too_many_redirects, became_get) = (next.is_some(), hop.method != call.method);
                    return Ok(HttpResponse { status, headers, body, too_many_redirects, resent, became_get });
                }
            }
        }
    }

    /// Sends one request. If the server closes the pooled connection, sends the request once more on a new connection
    /// and sets `resent`.
    async fn send(&self, hop: &Hop, resent: &mut bool) -> Result<Response<Incoming>, Failure> {
        let (transports, start) = (self.transports.as_ref().map_err(Failure::unreachable)?.get(), Instant::now());
        let mut result = transports.pooled.request(hop.request()?).await;
        if met_closing_connection(&result, start) {
            *resent = true;
            result = transports.unpooled.request(hop.request()?).await;
        }
        result.map_err(|error| transport_failure(&error))
    }
}

/// Joins the values of repeated headers with commas.
fn joined(headers: &HeaderMap) -> BTreeMap<String, String> {
    let values = |name| headers.get_all(name).iter().map(|value| String::from_utf8_lossy(value.as_bytes()));
    headers.keys().map(|name| (name.to_string(), values(name).collect::<Vec<_>>().join(", "))).collect_tree()
}

/// Reads a response body. Returns `None` if the body exceeds `bytes_max`.
async fn read_body(mut incoming: Incoming, bytes_max: usize) -> Result<Option<Vec<u8>>, Failure> {
    if incoming.size_hint().lower() > bytes_max as u64 {
        return Ok(None);
    }
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(|error| Failure::unreachable(format!("the answer broke off: {error}")))?;
        let Some(data) = frame.data_ref() else { continue };
        if body.len() + data.len() > bytes_max {
            return Ok(None);
        }
        body.extend_from_slice(data);
    }
    Ok(Some(body))
}

/// The redirect target to follow. `None` if the response is not a redirect, or if the task's `accept` list includes its
/// status.
fn redirect_location(response: &Response<Incoming>, call: &Call) -> Option<HeaderValue> {
    let follows = matches!(response.status().as_u16(), 301 | 302 | 303 | 307 | 308);
    let wanted = call.accept.contains(&response.status().as_u16());
    response.headers().get(header::LOCATION).filter(|_| follows && !wanted).cloned()
}

impl Hop {
    fn request(&self) -> Result<Request<Full<Bytes>>, Failure> {
        let mut request = Request::new(Full::new(self.body.clone()));
        *request.method_mut() = self.method.clone();
        *request.uri_mut() = check(&self.url).map_err(|fault| Failure::input(format!("the URL {fault}")))?;
        *request.headers_mut() = self.headers.clone();
        // Set the length explicitly: hyper omits it for an empty body, and some servers then respond with 411.
        if matches!(self.method, Method::POST | Method::PUT | Method::PATCH) {
            request.headers_mut().insert(header::CONTENT_LENGTH, self.body.len().into());
        }
        Ok(request)
    }

    /// Builds the request that follows a redirect. The method changes to `GET` in the same cases as in a browser.
    fn redirected(
        self,
        status: StatusCode,
        place: &HeaderValue,
        secrets: &[(HeaderName, Secret)],
    ) -> Result<Self, Failure> {
        let no_place = || Failure::input("the server redirects to what is no URL");
        // Servers send characters beyond ASCII unescaped. Like a browser, keep their bytes whatever the encoding.
        let place = percent_encoding::percent_encode(place.as_bytes(), &percent_encoding::AsciiSet::EMPTY);
        let mut url = self.url.join(&place.to_string()).map_err(|_| no_place())?;
        url.set_fragment(None);
        check(&url).map_err(|fault| Failure::input(format!("the server redirects to a URL that {fault}")))?;
        let Self { mut method, url: from, mut headers, mut body } = self;
        let becomes_get = match status.as_u16() {
            301 | 302 => method == Method::POST,
            303 => method != Method::HEAD,
            _ => false,
        };
        if becomes_get {
            method = Method::GET;
            body = Bytes::new();
            headers.remove(header::CONTENT_TYPE);
        }
        if url.origin() != from.origin() {
            OF_ONE_ORIGIN.iter().chain(secrets.iter().map(|(name, _)| name)).for_each(|name| {
                headers.remove(name);
            });
        }
        Ok(Self { method, url, headers, body })
    }
}

/// Converts a transport error to a task failure. The error's source chain may contain the connector's refusal of an
/// address.
fn transport_failure(error: &legacy::Error) -> Failure {
    let mut cause: Option<&(dyn StdError + 'static)> = Some(error);
    let mut last = error.to_string();
    while let Some(inner) = cause {
        match inner.downcast_ref::<connect::Error>() {
            Some(refused @ connect::Error::Refused { .. }) => {
                return Failure::refused(Refusal::Address, refused.to_string());
            }
            Some(other) => return Failure::unreachable(other.to_string()),
            None => last = inner.to_string(),
        }
        cause = inner.source();
    }
    Failure::unreachable(format!("no answer: {}", with_advice(last)))
}
