//! Sends one OTLP request over HTTP or gRPC, and classifies the response as the OTLP specification says.

use std::error::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use bytes::Bytes;
use http::uri::PathAndQuery;
use http::{HeaderMap, HeaderValue, Uri, header};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use opentelemetry_proto::tonic::collector::trace::v1::{ExportTracePartialSuccess, ExportTraceServiceResponse};
use prost::Message;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde_json::Value;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_util::either::Either;
use tonic::codec::CompressionEncoding;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use tonic_types::StatusExt;
use tower::ServiceExt;

use super::settings::{Signal, Target};
use super::variables::header;
use crate::net::codec::Encoded;
use crate::net::resolver::Resolver;
use crate::util::{causes, gzip, read_body, read_text, retry_after, unix_time};
use crate::{net, tls};

const RESPONSE_BYTES_MAX: usize = 64 << 10;
/// Timeout for opening a gRPC connection. It is needed because a request that times out does not cancel the connection
/// attempt.
const CONNECT_TIME_MAX: Duration = Duration::from_secs(10);
/// Interval between HTTP/2 pings, which detect a collector that has vanished. gRPC servers refuse pings at shorter
/// intervals.
const KEEP_ALIVE: Duration = Duration::from_secs(300);

type BoxError = Box<dyn Error + Send + Sync>;

/// The partial-success message of a trace export. It also decodes the responses for metrics and logs, which have the
/// same wire format.
pub(super) type PartialSuccess = ExportTracePartialSuccess;

#[derive(Debug)]
pub(super) struct Failure {
    pub(super) cause: String,
    /// The shortest delay before a retry, or `None` if the request must not be retried.
    pub(super) retry_after: Option<Duration>,
}

impl Failure {
    pub(super) fn transient(cause: impl ToString) -> Self {
        Self { cause: tls::with_advice(cause), retry_after: Some(Duration::ZERO) }
    }

    fn permanent(cause: impl ToString) -> Self {
        Self { cause: cause.to_string(), retry_after: None }
    }
}

/// A client built from the target's TLS and header files. It is replaced when they change.
pub(super) struct Transport {
    client: Client,
    headers: HeaderMap,
}

enum Client {
    Http(reqwest::Client),
    Grpc(Channel),
}

impl Transport {
    /// Reads the files. Connections open on first use.
    pub(super) fn load(target: &Target) -> Result<Self, String> {
        let mut headers = target.headers.clone();
        headers.extend(target.headers_file.as_deref().map(read_headers).transpose()?.unwrap_or_default());
        let tls = (target.url.scheme() == "https").then(|| target.tls.load()).transpose()?;
        let client = if target.grpc {
            Client::Grpc(channel(target, tls).map_err(|error| causes(&*error))?)
        } else {
            let client = net::http_client(&target.url).redirect(reqwest::redirect::Policy::none());
            // Configure TLS even for an `http` endpoint, because its proxy may use TLS.
            let client = client.tls_backend_preconfigured(tls.map_or_else(|| target.tls.load(), Ok)?);
            Client::Http(client.build().map_err(|error| causes(&error))?)
        };
        Ok(Self { client, headers })
    }

    pub(super) async fn send(&self, target: &Target, request: &Bytes) -> Result<PartialSuccess, Failure> {
        match &self.client {
            Client::Http(client) => self.post(client, target, request.clone()).await,
            Client::Grpc(channel) => self.call(channel.clone(), target, request.to_vec()).await,
        }
    }

    async fn post(&self, client: &reqwest::Client, target: &Target, body: Bytes) -> Result<PartialSuccess, Failure> {
        let mut headers = self.headers.clone();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-protobuf"));
        headers.extend(target.gzip.then(|| (header::CONTENT_ENCODING, HeaderValue::from_static("gzip"))));
        let body = if target.gzip { gzip(&body).map_err(Failure::permanent)?.into() } else { body };
        let response = client.post(target.url.clone()).headers(headers).body(body).send().await;
        let response = response.map_err(|error| Failure::transient(causes(&error.without_url())))?;
        let status = response.status();
        if !status.is_success() {
            let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
            let delay =
                text("retry-after").and_then(|delay| retry_after(delay, text("date"), UNIX_EPOCH + unix_time()));
            let retry_after = matches!(status.as_u16(), 429 | 502 | 503 | 504).then(|| delay.unwrap_or_default());
            return Err(Failure { cause: format!("the collector returned {status}"), retry_after });
        }
        let response = read_body(response, RESPONSE_BYTES_MAX).await.map_err(Failure::permanent)?;
        parse_response(response.body()).ok_or_else(|| Failure::permanent("the response is not OTLP"))
    }

    async fn call(&self, channel: Channel, target: &Target, message: Vec<u8>) -> Result<PartialSuccess, Failure> {
        let method = PathAndQuery::from_static(match target.signal {
            Signal::Traces => "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
            Signal::Metrics => "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
            Signal::Logs => "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
        });
        let mut client = tonic::client::Grpc::new(channel).accept_compressed(CompressionEncoding::Gzip);
        if target.gzip {
            client = client.send_compressed(CompressionEncoding::Gzip);
        }
        let mut request = tonic::Request::new(message);
        *request.metadata_mut() = MetadataMap::from_headers(self.headers.clone());
        client.ready().await.map_err(|error| Failure::transient(causes(&error)))?;
        let response = client.unary(request, method, Encoded).await.map_err(|status| grpc_failure(&status))?;
        parse_response(response.get_ref()).ok_or_else(|| Failure::permanent("the response is not OTLP"))
    }
}

fn read_headers(path: &Path) -> Result<HeaderMap, String> {
    let parse = |line: &str| line.split_once('=').and_then(|(name, value)| header(name.trim(), value.trim().as_ref()));
    let headers: Option<_> = read_text(path)?.lines().filter(|line| !line.trim().is_empty()).map(parse).collect();
    headers.ok_or_else(|| format!("{} must have one header per line, as name=value", path.display()))
}

/// Parses a response as protobuf, or as JSON, which some collectors send. Returns `None` for another kind of body,
/// such as a page that a web server on the wrong port returns with status 200.
fn parse_response(body: &[u8]) -> Option<PartialSuccess> {
    if !body.starts_with(b"{") {
        return ExportTraceServiceResponse::decode(body)
            .ok()
            .map(|response| response.partial_success.unwrap_or_default());
    }
    let partial = &serde_json::from_slice::<Value>(body).unwrap_or_default()["partialSuccess"];
    // Accept both forms: OTLP's JSON encodes 64-bit integers as numbers or as strings.
    let number = |value: &Value| value.as_i64().or_else(|| value.as_str()?.parse().ok());
    let mut counts = ["rejectedSpans", "rejectedDataPoints", "rejectedLogRecords"].into_iter();
    Some(PartialSuccess {
        rejected_spans: counts.find_map(|name| number(&partial[name])).unwrap_or(0),
        error_message: partial["errorMessage"].as_str().unwrap_or_default().to_owned(),
    })
}

fn grpc_failure(status: &Status) -> Failure {
    // Treat a status that has a source error as a connection failure. A status that the collector sent never has one.
    if let Some(source) = status.source() {
        return Failure::transient(causes(source));
    }
    let delay = status.get_details_retry_info().map(|info| info.retry_delay.unwrap_or_default());
    let retry_after = match status.code() {
        Code::Cancelled
        | Code::DeadlineExceeded
        | Code::Aborted
        | Code::OutOfRange
        | Code::Unavailable
        | Code::DataLoss => Some(delay.unwrap_or_default()),
        // Retry only with `RetryInfo`. Without it, this code may mean that the request is too large.
        Code::ResourceExhausted => delay,
        _ => None,
    };
    Failure { cause: format!("the collector returned {:?}: {}", status.code(), status.message()), retry_after }
}

fn channel(target: &Target, tls: Option<ClientConfig>) -> Result<Channel, BoxError> {
    let (url, origin) = (&target.url, target.url.origin().ascii_serialization().parse::<Uri>()?);
    let (host, port) = url.host_str().zip(url.port_or_known_default()).ok_or("the endpoint has no host")?;
    let server_name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
    let tls = match tls {
        Some(mut tls) => {
            tls.alpn_protocols = vec![b"h2".to_vec()];
            Some((TlsConnector::from(Arc::new(tls)), server_name?))
        }
        None => None,
    };
    let proxy = Matcher::from_env().intercept(&origin).filter(|_| !net::is_loopback(url));
    let tunnel = proxy.map(|proxy| {
        let tunnel = Tunnel::new(proxy.uri().clone(), HttpConnector::new());
        proxy.basic_auth().into_iter().cloned().fold(tunnel, Tunnel::with_auth)
    });
    let (address, resolver) = (format!("{host}:{port}"), Resolver::default());
    // The endpoint's scheme is http, because the connector below does the TLS handshake instead of tonic.
    let endpoint = Endpoint::from_shared(format!("http://{address}"))?.origin(origin).user_agent(net::USER_AGENT)?;
    let connector = tower::service_fn(move |uri: Uri| {
        let (tunnel, tls, address, resolver) = (tunnel.clone(), tls.clone(), address.clone(), resolver.clone());
        async move {
            let stream: TcpStream = match tunnel {
                Some(tunnel) => tunnel.oneshot(uri).await?.into_inner(),
                None => resolver.connect(&address, CONNECT_TIME_MAX).await?,
            };
            Ok::<_, BoxError>(TokioIo::new(match tls {
                Some((tls, name)) => Either::Left(tls.connect(name, stream).await?),
                None => Either::Right(stream),
            }))
        }
    });
    let endpoint = endpoint.connect_timeout(CONNECT_TIME_MAX).http2_keep_alive_interval(KEEP_ALIVE);
    Ok(endpoint.connect_with_connector_lazy(connector))
}
