//! The settings for OTLP export.

use std::time::Duration;

use workflow::expression::text::parse_duration_ms;

use super::key::{optional, switch};
use super::{Key, Kind, NodeConfig};

/// The `otlp.*` keys. An unset key falls back to the `OTEL_*` variables.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Otlp {
    pub(crate) endpoint: Option<String>,
    pub(crate) protocol: Option<String>,
    pub(crate) signals: Option<Vec<String>>,
    pub(crate) ca: Option<String>,
    pub(crate) headers_file: Option<String>,
    pub(crate) retry_for: Option<Duration>,
    pub(crate) sample_ratio: Option<f64>,
    pub(crate) node_sample_ratio: Option<f64>,
    pub(crate) payloads: Option<bool>,
}

pub(super) const OTLP_KEYS: &[Key<NodeConfig>] = &[
    Key {
        name: "otlp.endpoint",
        kind: Kind::Text,
        default: "",
        help: "Base URL of an OpenTelemetry collector, such as http://127.0.0.1:4318; turns on OTLP export",
        set: |config, text| optional(&mut config.otlp.endpoint, text),
    },
    Key {
        name: "otlp.protocol",
        kind: Kind::Text,
        default: "",
        help: "OTLP protocol: http/protobuf (the default) or grpc",
        set: |config, text| optional(&mut config.otlp.protocol, text),
    },
    Key {
        name: "otlp.signals",
        kind: Kind::List,
        default: "",
        help: "Signals to export: any of traces, metrics and logs; defaults to traces,metrics",
        set: |config, text| signals(text).map(|signals| config.otlp.signals = signals),
    },
    Key {
        name: "otlp.ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) of an https collector; defaults to the system's",
        set: |config, text| optional(&mut config.otlp.ca, text),
    },
    Key {
        name: "otlp.headers_file",
        kind: Kind::Text,
        default: "",
        help: "File of headers for the collector, one name=value per line",
        set: |config, text| optional(&mut config.otlp.headers_file, text),
    },
    Key {
        name: "otlp.retry_for",
        kind: Kind::Text,
        default: "",
        help: "How long an export is retried before its data is dropped; defaults to 5m",
        set: |config, text| duration(text).map(|duration| config.otlp.retry_for = duration),
    },
    Key {
        name: "otlp.sample_ratio",
        kind: Kind::Number,
        default: "",
        help: "Fraction of executions that are traced, 0 to 1; defaults to 1",
        set: |config, text| ratio(text).map(|ratio| config.otlp.sample_ratio = ratio),
    },
    Key {
        name: "otlp.node_sample_ratio",
        kind: Kind::Number,
        default: "",
        help: "Fraction of the node's own operations that are traced, 0 to 1; defaults to 0.001",
        set: |config, text| ratio(text).map(|ratio| config.otlp.node_sample_ratio = ratio),
    },
    Key {
        name: "otlp.payloads",
        kind: Kind::Switch,
        default: "",
        help: "Add inputs, outputs and error messages to spans; off by default",
        set: |config, text| switch(text).map(|payloads| config.otlp.payloads = payloads),
    },
];

fn signals(text: &str) -> Result<Option<Vec<String>>, String> {
    let names: Vec<_> =
        text.split(',').map(|name| name.trim().to_lowercase()).filter(|name| !name.is_empty()).collect();
    match names.iter().find(|name| !["traces", "metrics", "logs"].contains(&name.as_str())) {
        Some(name) => Err(format!("{name:?} is not a signal; use traces, metrics or logs")),
        None => Ok(Some(names).filter(|names| !names.is_empty())),
    }
}

fn duration(text: &str) -> Result<Option<Duration>, String> {
    let duration = parse_duration_ms(text).map(Duration::from_millis);
    if duration.is_some() || text.is_empty() {
        Ok(duration)
    } else {
        Err(format!("{text:?} is not a duration such as 90s"))
    }
}

pub fn ratio(text: &str) -> Result<Option<f64>, String> {
    match text.parse() {
        Ok(ratio) if (0.0..=1.0).contains(&ratio) => Ok(Some(ratio)),
        _ if text.is_empty() => Ok(None),
        _ => Err(format!("{text:?} is not a number from 0 to 1")),
    }
}
