//! Metrics and request spans, and OTLP export of traces, metrics and logs.
//!
//! - `settings`: combines the `otlp.*` keys with the standard `OTEL_*` variables
//! - `collector`: connects to a collector, and reports failures once
//! - `spans`: the bounded queue of spans
//! - [`counters`], [`gauges`]: metrics of requests, node health and storage size
//! - [`request_span`]: spans of requests
//!
//! Exporters run on a thread of their own. No telemetry problem stops the node: it is logged, and the data is dropped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use opentelemetry::KeyValue;
use opentelemetry::trace::TracerProvider;
use opentelemetry_appender_tracing::layer::OpenTelemetryTracingBridge;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::logs::SdkLoggerProvider;
use opentelemetry_sdk::metrics::SdkMeterProvider;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::{Sampler, SdkTracerProvider};
use orbit_actors::telemetry::Tracing;
use orbit_raft::telemetry::SPAN_TARGET;
use tokio::runtime::Runtime;
use tracing_subscriber::Layer;
use tracing_subscriber::filter::filter_fn;

mod collector;
pub(crate) mod counters;
pub(crate) mod gauges;
pub(crate) mod request_span;
mod settings;
mod spans;

use crate::config::NodeConfig;
use crate::log::{self, ExtraLayer};
use counters::Counters;
use settings::Settings;
use spans::SpanQueue;

/// Time for the last log records at shutdown.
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
    /// Never dropped, because its final export would delay the exit if the collector is down.
    metrics: Option<Arc<Counters>>,
}

impl Drop for Exporters {
    fn drop(&mut self) {
        if let Some(logs) = &self.logs {
            // Ignore a failed flush: the records are on stderr too.
            let _ = logs.shutdown_with_timeout(FLUSH_TIME_MAX);
        }
        // The SDK's threads may use the runtime until the process exits.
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
                    telemetry =
                        Some(connect(&resource(config, environment), &mut settings, &mut exporters, &mut layers));
                });
                exporters.runtime = Some(runtime);
            }
            Err(error) => drop(settings.problems.insert(error.to_string())),
        }
    }
    log::start(config, layers);
    for problem in &settings.problems {
        tracing::warn!("ignoring an invalid OTLP setting: {problem}");
    }
    for target in settings.targets() {
        tracing::info!(signal = target.signal, endpoint = target.shown(), grpc = target.grpc, "exporting over OTLP");
    }
    (telemetry.unwrap_or_default(), exporters)
}

fn connect(
    resource: &Resource,
    settings: &mut Settings,
    exporters: &mut Exporters,
    layers: &mut Vec<ExtraLayer>,
) -> Telemetry {
    let problems = &mut settings.problems;
    let spans = collector::connect(&mut settings.traces, problems, collector::spans);
    let metrics = collector::connect(&mut settings.metrics, problems, collector::metrics);
    let logs = collector::connect(&mut settings.logs, problems, collector::logs);

    let provider = SdkMeterProvider::builder().with_resource(resource.clone());
    let provider = metrics.into_iter().fold(provider, |provider, metrics| provider.with_periodic_exporter(metrics));
    let counters = Arc::new(Counters::new(provider, spans.is_some().then_some(settings.node_sample_ratio)));
    exporters.metrics = Some(Arc::clone(&counters));

    if let Some(logs) = logs {
        let provider = SdkLoggerProvider::builder().with_resource(resource.clone()).with_batch_exporter(logs).build();
        // Export only Orbit's and openraft's records. Those of the HTTP libraries would cause further exports.
        let ours = filter_fn(|record| ["orbit", "openraft"].iter().any(|name| record.target().starts_with(name)));
        layers.push(OpenTelemetryTracingBridge::new(&provider).with_filter(ours).boxed());
        exporters.logs = Some(provider);
    }
    let tracing = spans.map(|spans| {
        let queue = SpanQueue::start(spans, resource, counters.instruments().meter(), settings.interval);
        // Keep every span here, because the sampling decision is made before a span is created.
        let provider = SdkTracerProvider::builder().with_sampler(Sampler::AlwaysOn).with_span_processor(queue.clone());
        let layer = tracing_opentelemetry::layer().with_tracer(provider.build().tracer("orbit.node"));
        let layer = layer.with_location(false).with_threads(false).with_target(false).with_tracked_inactivity(false);
        layers.push(layer.with_filter(filter_fn(|span| span.target() == SPAN_TARGET)).boxed());
        let mut tracing = Tracing::new(Arc::new(queue));
        tracing.sample_ratio = settings.sample_ratio;
        tracing.payloads = settings.payloads;
        tracing.interval = settings.interval;
        tracing
    });
    Telemetry { counters, tracing }
}

/// Later sources override earlier ones.
fn resource(config: &NodeConfig, environment: &BTreeMap<String, String>) -> Resource {
    let named = environment.get("OTEL_SERVICE_NAME").filter(|name| !name.is_empty());
    Resource::builder_empty()
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_attributes([
            KeyValue::new("service.name", "orbit"),
            KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            KeyValue::new("service.instance.id", config.node_name.clone()),
            KeyValue::new("orbit.cluster.name", config.cluster_name.clone()),
        ])
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(named.map(|name| KeyValue::new("service.name", name.clone())))
        .build()
}
