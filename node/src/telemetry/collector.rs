//! Connections to a collector. Every export has a deadline, and an outage is logged once.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use http::HeaderMap;
use opentelemetry_http::{HttpClient, HttpError};
use opentelemetry_otlp::{self as otlp, Protocol, WithExportConfig, WithHttpConfig, WithTonicConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::{OTelSdkError, OTelSdkResult};
use opentelemetry_sdk::logs::{LogBatch, LogExporter};
use opentelemetry_sdk::metrics::Temporality;
use opentelemetry_sdk::metrics::data::ResourceMetrics;
use opentelemetry_sdk::metrics::exporter::PushMetricExporter;
use prost::Message;
use tokio::runtime::Handle;
use tonic::metadata::MetadataMap;

use super::settings::Target;
use crate::tls::{self, pem};
use crate::util::{LogThrottle, causes, read_body, read_text};

const RESPONSE_BYTES_MAX: usize = 64 << 10;

type Result<T> = std::result::Result<T, HttpError>;

/// An exporter and the state of its connection.
#[derive(Debug)]
pub(super) struct Collector<T> {
    pub(super) exporter: T,
    pub(super) link: Link,
}

#[derive(Debug)]
pub(super) struct Link {
    target: Target,
    runtime: Handle,
    /// An outage was logged and has not ended yet.
    reported: AtomicBool,
    log: LogThrottle,
    /// The library reports every HTTP client error as "network error", so the cause is kept here.
    last_cause: Arc<Mutex<Option<String>>>,
}

/// Builds an exporter for the target. If that fails, removes the target and notes the problem.
pub(super) fn connect<T>(
    target: &mut Option<Target>,
    problems: &mut BTreeSet<String>,
    build: fn(&Link) -> Result<T>,
) -> Option<Collector<T>> {
    let (reported, log, last_cause) = Default::default();
    let link = Link { target: target.take()?, runtime: Handle::current(), reported, log, last_cause };
    let exporter = build(&link).map_err(|error| problems.insert(error.to_string())).ok()?;
    *target = Some(link.target.clone());
    Some(Collector { exporter, link })
}

pub(super) fn spans(link: &Link) -> Result<otlp::SpanExporter> {
    let new = otlp::SpanExporter::builder();
    Ok(if link.target.grpc { link.grpc(new.with_tonic())?.build()? } else { link.http(new.with_http())?.build()? })
}

pub(super) fn metrics(link: &Link) -> Result<otlp::MetricExporter> {
    let new = otlp::MetricExporter::builder();
    Ok(if link.target.grpc { link.grpc(new.with_tonic())?.build()? } else { link.http(new.with_http())?.build()? })
}

pub(super) fn logs(link: &Link) -> Result<otlp::LogExporter> {
    let new = otlp::LogExporter::builder();
    Ok(if link.target.grpc { link.grpc(new.with_tonic())?.build()? } else { link.http(new.with_http())?.build()? })
}

impl Link {
    fn headers(&self) -> Result<HashMap<String, String>> {
        let Some(path) = &self.target.headers_file else { return Ok(HashMap::new()) };
        let pair = |line: &str| line.split_once('=').map(|(name, value)| (name.trim().into(), value.trim().into()));
        let headers: Option<HashMap<_, _>> =
            read_text(path)?.lines().filter(|line| !line.trim().is_empty()).map(pair).collect();
        let headers = headers.filter(|headers| HeaderMap::<http::HeaderValue>::try_from(headers).is_ok());
        Ok(headers.ok_or_else(|| format!("{path} must have one header per line, as name=value"))?)
    }

    fn grpc<B: WithExportConfig + WithTonicConfig>(&self, builder: B) -> Result<B> {
        let Target { url, timeout, ca, identity, .. } = &self.target;
        let builder = builder.with_protocol(Protocol::Grpc).with_endpoint(url.as_str()).with_timeout(*timeout);
        let builder = builder.with_metadata(MetadataMap::from_headers((&self.headers()?).try_into()?));
        if url.scheme() == "http" {
            return Ok(builder);
        }
        Ok(builder.with_tls_config(tls::grpc_client_config(ca.clone(), identity.clone())?))
    }

    fn http<B: WithExportConfig + WithHttpConfig>(&self, builder: B) -> Result<B> {
        let Target { url, timeout, ca, identity, .. } = &self.target;
        let mut client = reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none());
        if url.scheme() == "https" {
            let identity = identity.as_ref().map(|(cert, key)| pem::Identity::read(cert.as_ref(), key.as_ref()));
            let roots = pem::roots_or_system(ca.as_ref().map(AsRef::as_ref))?;
            client = client.use_preconfigured_tls(tls::client_config(roots, identity.transpose()?.as_ref()));
        }
        let client = Http { client: client.build()?, last_cause: Arc::clone(&self.last_cause) };
        let builder = builder.with_protocol(Protocol::HttpBinary).with_endpoint(url.as_str()).with_timeout(*timeout);
        Ok(builder.with_headers(self.headers()?).with_http_client(client))
    }

    /// Runs an export, and returns whether it succeeded.
    pub(super) async fn deliver(&self, export: impl Future<Output = OTelSdkResult>) -> bool {
        let Target { signal, timeout, grpc, .. } = self.target;
        let result = tokio::time::timeout(timeout, export).await.unwrap_or(Err(OTelSdkError::Timeout(timeout)));
        let cause = self.last_cause.lock().unwrap_or_else(PoisonError::into_inner).take();
        let (endpoint, protocol) = (self.target.shown(), if grpc { "grpc" } else { "http/protobuf" });
        match &result {
            Err(error) if self.log.allows("") && !self.reported.swap(true, Ordering::Relaxed) => tracing::warn!(
                endpoint,
                protocol,
                error = cause.unwrap_or_else(|| error.to_string()),
                "OTLP export failed; dropping {signal} until it recovers; check the endpoint, protocol and otlp.signals"
            ),
            Ok(()) if self.reported.swap(false, Ordering::Relaxed) => {
                tracing::info!(endpoint, "OTLP export of {signal} has recovered");
            }
            _ => {}
        }
        result.is_ok()
    }

    /// Runs an export from an SDK thread, which has no Tokio runtime. `deliver` logs any failure.
    fn deliver_blocking(&self, export: impl Future<Output = OTelSdkResult>) -> OTelSdkResult {
        self.runtime.block_on(self.deliver(export));
        Ok(())
    }
}

impl PushMetricExporter for Collector<otlp::MetricExporter> {
    async fn export(&self, metrics: &ResourceMetrics) -> OTelSdkResult {
        self.link.deliver_blocking(self.exporter.export(metrics))
    }

    fn force_flush(&self) -> OTelSdkResult {
        self.exporter.force_flush()
    }

    fn shutdown_with_timeout(&self, timeout: Duration) -> OTelSdkResult {
        self.exporter.shutdown_with_timeout(timeout)
    }

    fn temporality(&self) -> Temporality {
        self.exporter.temporality()
    }
}

impl LogExporter for Collector<otlp::LogExporter> {
    async fn export(&self, batch: LogBatch<'_>) -> OTelSdkResult {
        self.link.deliver_blocking(self.exporter.export(batch))
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

#[derive(Debug)]
struct Http {
    client: reqwest::Client,
    last_cause: Arc<Mutex<Option<String>>>,
}

impl Http {
    async fn send(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>> {
        let response = self.client.execute(request.try_into()?).await.map_err(reqwest::Error::without_url)?;
        let response = read_body(response, RESPONSE_BYTES_MAX).await?;
        // Accept only protobuf, or JSON, which some collectors send. A web server on the wrong port may answer 200 with
        // a page.
        let body = &response.body()[..];
        if response.status().is_success() && <()>::decode(body).is_err() && !body.starts_with(b"{") {
            return Err("the response is not OTLP".into());
        }
        Ok(response)
    }
}

#[async_trait::async_trait]
impl HttpClient for Http {
    async fn send_bytes(&self, request: http::Request<Bytes>) -> Result<http::Response<Bytes>> {
        let result = self.send(request).await;
        let cause = result.as_ref().err().map(|error| causes(&**error));
        *self.last_cause.lock().unwrap_or_else(PoisonError::into_inner) = cause;
        result
    }
}
