//! The exporters of `opentelemetry-otlp`, with a [`Collector`] as their client.
//!
//! An exporter builds each request's body. The collector adds headers and compression, and retries. It also carries
//! gRPC, which has the same body: the library's gRPC exporters do not return partial success, and cannot replace their
//! connection when a certificate changes.

use std::cell::Cell;

use bytes::Bytes;
use http::{Request, Response};
use opentelemetry_http::{HttpClient, HttpError};
use opentelemetry_otlp::{
    ExporterBuildError, LogExporter, MetricExporter, Protocol, RetryPolicy, SpanExporter, WithExportConfig,
    WithHttpConfig,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::metrics::Temporality;
use opentelemetry_sdk::trace::{SpanData, SpanExporter as _};

use super::collector::Collector;
use super::settings::Signal;

tokio::task_local! {
    /// The result of [`Collector::deliver`] in the current export of spans. An exporter has no way to return it.
    static REJECTED: Cell<Option<u64>>;
}

pub(super) fn spans(collector: Collector, resource: &Resource) -> Result<SpanExporter, ExporterBuildError> {
    let mut exporter = configure(SpanExporter::builder().with_http(), collector).build()?;
    exporter.set_resource(resource);
    Ok(exporter)
}

pub(super) fn metrics(collector: Collector, temporality: Temporality) -> Result<MetricExporter, ExporterBuildError> {
    configure(MetricExporter::builder().with_http(), collector).with_temporality(temporality).build()
}

pub(super) fn logs(collector: Collector) -> Result<LogExporter, ExporterBuildError> {
    configure(LogExporter::builder().with_http(), collector).build()
}

fn configure<B: WithExportConfig + WithHttpConfig>(builder: B, collector: Collector) -> B {
    builder
        .with_endpoint(collector.target.shown())
        .with_protocol(Protocol::HttpBinary)
        .with_retry_policy(RetryPolicy::disabled())
        // The batch size bounds a request. The exporter would drop a large one without a log line.
        .with_max_request_body_size(usize::MAX)
        .with_http_client(collector)
}

/// Exports spans. Returns the number that the collector rejected, or `None` if the whole request is dropped.
pub(super) async fn export_spans(exporter: &SpanExporter, spans: Vec<SpanData>) -> Option<u64> {
    let export = async { exporter.export(spans).await.ok().and_then(|()| REJECTED.with(Cell::get)) };
    REJECTED.scope(Cell::new(None), export).await
}

#[async_trait::async_trait]
impl HttpClient for Collector {
    /// Delivers the body. It always reports success, because the collector has already retried and logged a failure.
    async fn send_bytes(&self, request: Request<Bytes>) -> Result<Response<Bytes>, HttpError> {
        if self.target.signal == Signal::Traces {
            let rejected = self.deliver(request.body()).await;
            REJECTED.try_with(|result| result.set(rejected))?;
        } else {
            self.deliver_blocking(request.body());
        }
        Ok(Response::default())
    }
}
