//! Settings of the `orbit` binary that are not part of [`Config`](super::Config), whose public fields are fixed.

use super::key::{number, switch};
use super::security::{SECURITY_KEYS, SecurityOptions};
use super::{Key, Kind};

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Options {
    pub(crate) otlp: Otlp,
    pub(crate) security: SecurityOptions,
    /// Size of the block cache, and of the cache of executions.
    pub(crate) cache_bytes: Option<usize>,
    pub(crate) init_needs_all_seeds: bool,
}

pub(super) fn option_keys() -> impl Iterator<Item = &'static Key<Options>> {
    [&MEMORY, &INIT].into_iter().chain(SECURITY_KEYS).chain(OTLP_KEYS)
}

/// The `otlp.*` keys. An unset key falls back to the `OTEL_*` variables.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Otlp {
    pub(crate) endpoint: Option<String>,
    pub(crate) protocol: Option<String>,
    pub(crate) signals: Option<Vec<String>>,
    pub(crate) ca: Option<String>,
    pub(crate) headers_file: Option<String>,
    pub(crate) sample_ratio: Option<f64>,
    pub(crate) node_sample_ratio: Option<f64>,
    pub(crate) payloads: Option<bool>,
}

const MEMORY: Key<Options> = Key {
    name: "limits.memory_bytes",
    kind: Kind::Number,
    default: "",
    help: "Memory available to the node; the block cache and the cache of executions each get an eighth",
    set: |options, text| number(text, 256 << 20, 1 << 44).map(|bytes| options.cache_bytes = Some(bytes as usize / 8)),
};

const INIT: Key<Options> = Key {
    name: "cluster.init_needs_all_seeds",
    kind: Kind::Switch,
    default: "false",
    help: "Refuse orbit init while a seed is unreachable, because it may belong to a cluster",
    set: |options, text| switch(text).map(|on| options.init_needs_all_seeds = on == Some(true)),
};

const OTLP_KEYS: &[Key<Options>] = &[
    Key {
        name: "otlp.endpoint",
        kind: Kind::Text,
        default: "",
        help: "Base URL of an OpenTelemetry collector, such as http://127.0.0.1:4318; turns on OTLP export",
        set: |options, text| optional(&mut options.otlp.endpoint, text),
    },
    Key {
        name: "otlp.protocol",
        kind: Kind::Text,
        default: "",
        help: "OTLP protocol: http/protobuf (the default) or grpc",
        set: |options, text| optional(&mut options.otlp.protocol, text),
    },
    Key {
        name: "otlp.signals",
        kind: Kind::List,
        default: "",
        help: "Signals to export: any of traces, metrics and logs; defaults to traces,metrics",
        set: |options, text| signals(text).map(|signals| options.otlp.signals = signals),
    },
    Key {
        name: "otlp.ca",
        kind: Kind::Text,
        default: "",
        help: "CA certificates (PEM file) of an https collector; defaults to the system's",
        set: |options, text| optional(&mut options.otlp.ca, text),
    },
    Key {
        name: "otlp.headers_file",
        kind: Kind::Text,
        default: "",
        help: "File of headers for the collector, one name=value per line",
        set: |options, text| optional(&mut options.otlp.headers_file, text),
    },
    Key {
        name: "otlp.sample_ratio",
        kind: Kind::Number,
        default: "",
        help: "Fraction of executions that are traced, 0 to 1; defaults to 1",
        set: |options, text| ratio(text).map(|ratio| options.otlp.sample_ratio = ratio),
    },
    Key {
        name: "otlp.node_sample_ratio",
        kind: Kind::Number,
        default: "",
        help: "Fraction of the node's own operations that are traced, 0 to 1; defaults to 0.001",
        set: |options, text| ratio(text).map(|ratio| options.otlp.node_sample_ratio = ratio),
    },
    Key {
        name: "otlp.payloads",
        kind: Kind::Switch,
        default: "",
        help: "Add inputs, outputs and error messages to spans; off by default",
        set: |options, text| switch(text).map(|payloads| options.otlp.payloads = payloads),
    },
];

/// An empty value unsets the key.
pub(super) fn optional<T: From<String>>(field: &mut Option<T>, text: &str) -> Result<(), String> {
    *field = Some(text.trim()).filter(|text| !text.is_empty()).map(|text| text.to_owned().into());
    Ok(())
}

fn signals(text: &str) -> Result<Option<Vec<String>>, String> {
    let names: Vec<_> =
        text.split(',').map(|name| name.trim().to_lowercase()).filter(|name| !name.is_empty()).collect();
    match names.iter().find(|name| !["traces", "metrics", "logs"].contains(&name.as_str())) {
        Some(name) => Err(format!("{name:?} is not a signal; use traces, metrics or logs")),
        None => Ok(Some(names).filter(|names| !names.is_empty())),
    }
}

pub(crate) fn ratio(text: &str) -> Result<Option<f64>, String> {
    match text.parse() {
        Ok(ratio) if (0.0..=1.0).contains(&ratio) => Ok(Some(ratio)),
        _ if text.is_empty() => Ok(None),
        _ => Err(format!("{text:?} is not a number from 0 to 1")),
    }
}
