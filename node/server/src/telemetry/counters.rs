//! The metrics of a node, and their Prometheus text.

use std::fmt;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use opentelemetry::KeyValue;
use opentelemetry::metrics::{Counter, MeterProvider, UpDownCounter};
use opentelemetry_sdk::metrics::{MeterProviderBuilder, SdkMeterProvider};
use orbit_raft::telemetry::Instruments;
use prometheus::{Registry, TextEncoder};

use super::gauges;
use crate::error::Code;
use crate::health::Health;

/// Media type of the Prometheus text format.
pub(crate) const METRICS_MEDIA_TYPE: &str = "text/plain; version=0.0.4; charset=utf-8";

/// The protocol of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protocol {
    /// An HTTP request. Its status is the HTTP status code.
    Http,
    /// A gRPC request. Its status is the numeric gRPC status code.
    Grpc,
}

/// The metrics of one node.
pub struct Counters {
    /// Kept alive because dropping the provider stops all metric readers.
    _provider: SdkMeterProvider,
    registry: Registry,
    instruments: Instruments,
    /// The share of spans that are sampled. `None` if spans are not exported.
    pub(super) sample_ratio: Option<f64>,
    pub(crate) scraping: Arc<tokio::sync::Mutex<()>>,
    http_requests: Counter<u64>,
    grpc_requests: Counter<u64>,
    rejections: Counter<u64>,
    webhook_deliveries: Counter<u64>,
    in_flight: UpDownCounter<i64>,
    health: Arc<HealthSource>,
}

// `Counters` is unwind-safe, because a panic cannot leave a counter half updated.
impl std::panic::UnwindSafe for Counters {}
impl std::panic::RefUnwindSafe for Counters {}

#[derive(Default)]
struct HealthSource {
    /// The health that was passed to [`Counters::text`]. It is set only while that call runs.
    given: Mutex<Option<Health>>,
    live: OnceLock<Box<dyn Fn() -> Option<Health> + Send + Sync>>,
}

impl HealthSource {
    fn get(&self) -> Option<Health> {
        let given = self.given.lock().unwrap_or_else(PoisonError::into_inner).clone();
        given.or_else(|| self.live.get()?())
    }
}

impl fmt::Debug for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Counters").finish_non_exhaustive()
    }
}

impl Default for Counters {
    fn default() -> Self {
        Self::new(SdkMeterProvider::builder(), None)
    }
}

/// An HTTP request in flight.
#[derive(Debug)]
pub struct InFlightGuard<'a>(&'a Counters);

impl Drop for InFlightGuard<'_> {
    fn drop(&mut self) {
        self.0.in_flight.add(-1, &[]);
    }
}

impl Counters {
    /// Adds a Prometheus reader to `provider`. `sample_ratio` applies to the node's spans, and is `None` if they are
    /// not exported.
    pub(crate) fn new(provider: MeterProviderBuilder, sample_ratio: Option<f64>) -> Self {
        let registry = Registry::new();
        let reader = opentelemetry_prometheus::exporter().without_target_info().scope_info_enabled(false);
        // Registering with an empty registry cannot fail.
        let reader = reader.with_registry(registry.clone()).build();
        let provider = reader.into_iter().fold(provider, MeterProviderBuilder::with_reader).build();
        let meter = provider.meter("orbit");
        let counter = |name: &'static str, help: &'static str| meter.u64_counter(name).with_description(help).build();
        let in_flight = meter.i64_up_down_counter("orbit.http.requests_under_way");
        let in_flight = in_flight.with_description("HTTP requests in flight.").build();
        in_flight.add(0, &[]);
        let rejections = counter("orbit.rejections", "Requests that ended with an error, by error code.");
        // Initialize the series that alerts use to zero, so that Prometheus's `rate` sees the first burst of errors.
        for code in [Code::Internal, Code::StorageError, Code::NoLeader, Code::OutcomeUnknown, Code::Overloaded] {
            rejections.add(0, &[KeyValue::new("reason", code.as_str())]);
        }
        let health = Arc::<HealthSource>::default();
        let source = Arc::clone(&health);
        gauges::observe_health(&meter, move || source.get());
        Self {
            _provider: provider,
            registry,
            sample_ratio,
            scraping: Arc::default(),
            http_requests: counter("orbit.http.requests", "Requests over HTTP by route and status."),
            grpc_requests: counter("orbit.grpc.requests", "Requests over gRPC by method and status."),
            rejections,
            webhook_deliveries: counter("orbit.webhook.deliveries", "Requests to webhooks by outcome."),
            instruments: Instruments::new(meter, sample_ratio.unwrap_or(0.0)),
            in_flight,
            health,
        }
    }

    pub(crate) fn instruments(&self) -> &Instruments {
        &self.instruments
    }

    /// Sets the source of health gauges for OTLP export. Only the first call has an effect.
    pub(crate) fn observe(&self, health: impl Fn() -> Option<Health> + Send + Sync + 'static) {
        self.health.live.get_or_init(|| Box::new(health));
    }

    /// Counts a request as in flight for as long as the guard lives.
    pub fn begin(&self) -> InFlightGuard<'_> {
        self.in_flight.add(1, &[]);
        InFlightGuard(self)
    }

    /// Counts a request. `route` must be the route's pattern, never the path that the caller sent.
    pub fn request(&self, protocol: Protocol, route: &str, status: u16) {
        let (route, status) = (KeyValue::new("route", route.to_owned()), i64::from(status));
        match protocol {
            Protocol::Http => self.http_requests.add(1, &[route, KeyValue::new("status", status)]),
            Protocol::Grpc => self.grpc_requests.add(1, &[KeyValue::new("code", status), route]),
        }
    }

    /// Counts a request to a webhook. `webhook` becomes a metric label, so never pass an unknown name from a request.
    pub(crate) fn webhook_delivery(&self, webhook: &str, outcome: &str) {
        let labels = [KeyValue::new("outcome", outcome.to_owned()), KeyValue::new("webhook", webhook.to_owned())];
        self.webhook_deliveries.add(1, &labels);
    }

    pub(crate) fn rejection(&self, code: &str) {
        self.rejections.add(1, &[KeyValue::new("reason", code.to_owned())]);
    }

    /// All metrics as Prometheus text. This reads from storage, so it may block.
    #[must_use]
    pub fn text(&self, health: &Health) -> String {
        let give = |health| *self.health.given.lock().unwrap_or_else(PoisonError::into_inner) = health;
        give(Some(health.clone()));
        let families = self.registry.gather();
        give(None);
        // Encoding cannot fail here: it rejects only empty metric families, and `gather` leaves those out.
        TextEncoder::new().encode_to_string(&families).unwrap_or_default()
    }
}
