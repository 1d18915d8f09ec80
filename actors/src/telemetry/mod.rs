//! Metrics and traces of the engine.
//!
//! - `metrics`: counters and histograms, recorded after each commit
//! - `backlog`: gauges of pending work, read from storage on demand
//! - `trace`: execution traces, derived from the Raft log
//!
//! This module exposes OpenTelemetry's pre-1.0 types, so it is not part of the stable API.

use orbit_raft::telemetry::Instruments;
use workflow::key::{self, Segment};

pub(crate) mod backlog;
mod limits;
pub(crate) mod metrics;
mod schedules;
mod signals;
pub(crate) mod trace;

pub use trace::ids::parse_traceparent;
pub use trace::{SpanSink, Tracing};

/// Telemetry state that all shards of a node share.
#[derive(Debug)]
pub(crate) struct Telemetry {
    pub(crate) instruments: Instruments,
    pub(crate) metrics: metrics::Metrics,
    /// Absent unless traces are exported.
    pub(crate) tracing: Option<Tracing>,
}

impl Telemetry {
    pub(crate) fn new(instruments: Instruments, tracing: Option<Tracing>) -> Self {
        Self { metrics: metrics::Metrics::new(instruments.meter()), instruments, tracing }
    }
}

/// A unit's key without its numbers, for labels and span names: `ship[3].pack#2~1` becomes `ship[].pack#`.
fn step_name(unit: &str) -> String {
    let mut name = String::with_capacity(unit.len());
    for text in key::segments(unit) {
        let segment = Segment::parse(text);
        name.extend((!name.is_empty()).then_some('.'));
        name.extend(segment.id.split(['@', '~']).next());
        name.extend(text.starts_with('@').then_some('@'));
        name.extend(segment.element.map(|_| "[]"));
        name.extend(segment.iteration.map(|_| '#'));
    }
    name
}

#[cfg(test)]
mod tests {
    use super::step_name;

    #[test]
    fn step_names_have_no_instance_numbers() {
        for (unit, name) in [
            ("pay2", "pay2"),
            ("ship[3].pack#2~1", "ship[].pack#"),
            ("on:event:bell@17.ring", "on:event:bell.ring"),
            ("on:exit~2", "on:exit"),
            ("compensate:on:event:bell@17.book[4]", "compensate:on:event:bell.book[]"),
        ] {
            assert_eq!(step_name(unit), name);
        }
    }
}
