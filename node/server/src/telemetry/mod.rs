//! Metrics and request spans, and OTLP export of traces, metrics and logs.
//!
//! - `settings`, `variables`: combine the `otlp.*` keys with the standard `OTEL_*` variables
//! - `spans`: queues spans
//! - `exporters`: turns spans, metrics and logs into requests, with `opentelemetry-otlp`
//! - `collector`: retries a request, and reports failures once
//! - `transport`: sends a request over HTTP or gRPC
//! - [`counters`], [`gauges`]: metrics of requests, node health and storage size
//! - [`request_span`]: spans of requests
//!
//! Exporters run on a thread of their own. No telemetry problem stops the node: it is logged, and the data is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider;
use opentelemetry_appender_tracing::layer::OpenTelemetryTracingBridge;
use opentelemetry_otlp::ExporterBuildError;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::logs::{BatchConfigBuilder, BatchLogProcessor, SdkLoggerProvider};
use opentelemetry_sdk::metrics::{PeriodicReader, SdkMeterProvider};
use opentelemetry_sdk::resource::TelemetryResourceDetector;
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use orbit_actors::telemetry::Tracing;
use orbit_raft::telemetry::SPAN_TARGET;
use tokio::runtime::Runtime;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;

mod collector;
pub(crate) mod counters;
mod exporters;
pub(crate) mod gauges;
pub(crate) mod request_span;
mod settings;
mod spans;
mod transport;
mod variables;

use crate::config::NodeConfig;
use crate::log::{self, ExtraLayer};
use collector::Collector;
use counters::Counters;
use settings::{Batches, Settings, Target};
use spans::SpanQueue;

/// Time allowed for exporting the last log records at shutdown.
const FLUSH_TIME_MAX: Duration = Duration::from_secs(1);

/// The telemetry that a server records. The default has metrics for Prometheus, and exports nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Telemetry {
    pub(crate) counters: Arc<Counters>,
    pub(crate) tracing: Option<Tracing>,
}

/// Flushes the logs and stops the exporters when dropped.
#[derive(Default)]
pub(crate) struct Exporters {
    runtime: Option<Runtime>,
    logs: Option<SdkLoggerProvider>,
    /// The metrics. They are never dropped, because their final export would delay the exit if the collector is down.
    metrics: Option<Arc<Counters>>,
}

impl Drop for Exporters {
    fn drop(&mut self) {
        if let Some(logs) = &self.logs {
            // Ignore a failed flush: the records are on stderr too.
            let _ = logs.shutdown_with_timeout(FLUSH_TIME_MAX);
        }
        // Leak the runtime and the metrics, because the SDK's threads may use the runtime until the process exits.
        std::mem::forget((self.runtime.take(), self.metrics.take()));
    }
}

/// Starts the log of this process and the configured exporters.
pub(crate) fn start(config: &NodeConfig, environment: &BTreeMap<String, String>) -> (Telemetry, Exporters) {
    let mut settings = Settings::resolve(&config.otlp, environment);
    let (mut exporters, mut layers) = (Exporters::default(), Vec::new());
    let mut telemetry = None;
    if settings.targets().next().is_some() {
        match tokio::runtime::Builder::new_multi_thread().worker_threads(1).thread_name("otlp").enable_all().build() {
            Ok(runtime) => {
                runtime.block_on(async {
                    telemetry = Some(connect(&resource(config, &settings), &mut settings, &mut exporters, &mut layers));
                });
                exporters.runtime = Some(runtime);
            }
            Err(error) => drop(settings.warnings.insert(format!("not exporting over OTLP: {error}"))),
        }
    }
    log::start(config, layers);
    for warning in &settings.warnings {
        tracing::warn!("{warning}");
    }
    for target in settings.targets() {
        let (signal, endpoint) = (target.signal.name(), target.shown());
        tracing::info!(signal, endpoint, grpc = target.grpc, "exporting over OTLP");
    }
    (telemetry.unwrap_or_default(), exporters)
}

fn connect(
    resource: &Resource,
    settings: &mut Settings,
    exporters: &mut Exporters,
    layers: &mut Vec<ExtraLayer>,
) -> Telemetry {
    let (warnings, temporality) = (&mut settings.warnings, settings.temporality);
    let spans = exporter(&mut settings.traces, warnings, |collector| exporters::spans(collector, resource));
    let metrics = exporter(&mut settings.metrics, warnings, |collector| exporters::metrics(collector, temporality));
    let logs = exporter(&mut settings.logs, warnings, exporters::logs);

    let mut provider = SdkMeterProvider::builder().with_resource(resource.clone());
    if let Some(metrics) = metrics {
        let reader = PeriodicReader::builder(metrics);
        provider = provider.with_reader(reader.with_interval(settings.metric_interval).build());
    }
    let counters = Arc::new(Counters::new(provider, spans.is_some().then_some(settings.node_sample_ratio)));
    exporters.metrics = Some(Arc::clone(&counters));

    if let Some(logs) = logs {
        let Batches { interval, queue_max, batch_max } = settings.log_batches;
        let batches = BatchConfigBuilder::default().with_scheduled_delay(interval).with_max_queue_size(queue_max);
        let processor = BatchLogProcessor::builder(logs);
        let processor = processor.with_batch_config(batches.with_max_export_batch_size(batch_max).build()).build();
        let provider =
            SdkLoggerProvider::builder().with_resource(resource.clone()).with_log_processor(processor).build();
        // Export only the log records of Orbit and openraft. The HTTP libraries log during an export, so exporting
        // their records would cause a feedback loop.
        let ours = filter_fn(|record| ["orbit", "openraft"].iter().any(|name| record.target().starts_with(name)));
        layers.push(OpenTelemetryTracingBridge::new(&provider).with_filter(ours).boxed());
        exporters.logs = Some(provider);
    }
    let tracing = spans.map(|spans| {
        let queue = SpanQueue::start(spans, counters.instruments().meter(), settings.span_batches);
        // Keep every span here, because the sampling decision is made before a span is created.
        let provider = SdkTracerProvider::builder().with_sampler(Sampler::AlwaysOn).with_span_processor(queue.clone());
        let layer = tracing_opentelemetry::layer().with_tracer(provider.build().tracer("orbit.node"));
        let layer = layer.with_location(false).with_threads(false).with_target(false).with_tracked_inactivity(false);
        layers.push(layer.with_filter(filter_fn(|span| span.target() == SPAN_TARGET)).boxed());
        let mut tracing = Tracing::new(Arc::new(queue));
        tracing.sample_ratio = settings.sample_ratio;
        tracing.payloads = settings.payloads;
        tracing.interval = settings.span_batches.interval;
        tracing
    });
    Telemetry { counters, tracing }
}

/// Builds the exporter of a target. If that fails, it removes the target and adds a warning.
fn exporter<E>(
    target: &mut Option<Target>,
    warnings: &mut BTreeSet<String>,
    build: impl FnOnce(Collector) -> Result<E, ExporterBuildError>,
) -> Option<E> {
    let built = Collector::new(target.clone()?).and_then(|client| build(client).map_err(|error| error.to_string()));
    if let Err(error) = &built {
        warnings.insert(format!("not exporting over OTLP: {error}"));
        *target = None;
    }
    built.ok()
}

/// Builds the OpenTelemetry resource. Attributes that are added later override earlier ones.
fn resource(config: &NodeConfig, settings: &Settings) -> Resource {
    Resource::builder_empty()
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes([
            KeyValue::new("service.name", "orbit"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", config.node_name.clone()),
            KeyValue::new("orbit.cluster.name", config.cluster_name.clone()),
        ])
        .with_attributes(settings.attributes.iter().cloned().map(|(key, value)| KeyValue::new(key, value)))
        .build()
}
