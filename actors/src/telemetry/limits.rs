//! Counters and histograms of limits. They have no key label, because a limit can have any number of keys.

use opentelemetry::KeyValue;
use opentelemetry::metrics::{Counter, Histogram, Meter};
use orbit_raft::telemetry::seconds;

use super::metrics::{DURATION_BUCKETS, to_seconds};

#[derive(Debug)]
pub(crate) struct LimitMetrics {
    wait: Histogram<f64>,
    cancellations: Counter<u64>,
    key_errors: Counter<u64>,
}

pub(super) fn labels(name: &str) -> [KeyValue; 1] {
    [KeyValue::new("limit", name.to_owned())]
}

impl LimitMetrics {
    pub(super) fn new(meter: &Meter) -> Self {
        let counter = |name: &'static str, help: &'static str| meter.u64_counter(name).with_description(help).build();
        Self {
            wait: seconds(meter, "orbit.limit.wait", "Time until a permit was granted.", DURATION_BUCKETS),
            cancellations: counter("orbit.limit.cancellations", "Executions cancelled because a key was full."),
            key_errors: counter("orbit.limit.key_errors", "Requests for a permit whose key expression failed."),
        }
    }

    /// Exports zeros for a limit, so that an alert sees the first increase.
    pub(crate) fn declare(&self, name: &str) {
        self.cancellations.add(0, &labels(name));
        self.key_errors.add(0, &labels(name));
    }

    pub(crate) fn granted(&self, name: &str, waited_ms: u64) {
        self.wait.record(to_seconds(waited_ms), &labels(name));
    }

    pub(crate) fn cancelled(&self, name: &str) {
        self.cancellations.add(1, &labels(name));
    }

    pub(crate) fn key_failed(&self, name: &str) {
        self.key_errors.add(1, &labels(name));
    }
}
