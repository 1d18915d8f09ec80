//! Combines the `otlp.*` keys with the standard `OTEL_*` variables. A key wins over a variable.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use http::HeaderMap;
use opentelemetry_sdk::metrics::Temporality;
use url::Url;

use super::variables::Variables;
use crate::config::{Otlp, ratio};
use crate::tls::ClientFiles;

const NODE_SAMPLE_RATIO: f64 = 0.001;
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_FOR: Duration = Duration::from_secs(300);
const METRIC_INTERVAL: Duration = Duration::from_secs(60);
/// Default batching of spans. Even with payloads, 512 spans stay below gRPC's usual message limit of 4 MiB.
const SPAN_BATCHES: Batches = Batches { interval: Duration::from_secs(1), queue_max: 4_096, batch_max: 512 };
const LOG_BATCHES: Batches = Batches { queue_max: 2_048, ..SPAN_BATCHES };
/// Exporters that the specification names besides `otlp`. Orbit's Prometheus endpoint is always on.
const OTHER_EXPORTERS: [&str; 6] = ["none", "prometheus", "console", "logging", "zipkin", "jaeger"];

#[derive(Debug)]
pub(super) struct Settings {
    pub(super) traces: Option<Target>,
    pub(super) metrics: Option<Target>,
    pub(super) logs: Option<Target>,
    pub(super) sample_ratio: f64,
    pub(super) node_sample_ratio: f64,
    pub(super) payloads: bool,
    pub(super) span_batches: Batches,
    pub(super) log_batches: Batches,
    pub(super) metric_interval: Duration,
    pub(super) temporality: Temporality,
    /// Resource attributes. Later ones override earlier ones.
    pub(super) attributes: Vec<(String, String)>,
    /// Warnings to log once logging has started.
    pub(super) warnings: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Batches {
    /// Delay between exports.
    pub(super) interval: Duration,
    pub(super) queue_max: usize,
    /// Items per request.
    pub(super) batch_max: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Signal {
    Traces,
    Metrics,
    Logs,
}

impl Signal {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Traces => "traces",
            Self::Metrics => "metrics",
            Self::Logs => "logs",
        }
    }

    /// The name of the environment variable that limits the time of one export, including its retries.
    fn export_timeout(self) -> &'static str {
        match self {
            Self::Traces => "OTEL_BSP_EXPORT_TIMEOUT",
            Self::Metrics => "OTEL_METRIC_EXPORT_TIMEOUT",
            Self::Logs => "OTEL_BLRP_EXPORT_TIMEOUT",
        }
    }
}

/// The destination of one OTLP signal: traces, metrics or logs.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) signal: Signal,
    pub(super) url: Url,
    pub(super) grpc: bool,
    pub(super) gzip: bool,
    /// Timeout of one request.
    pub(super) timeout: Duration,
    /// Time for which a failed export is retried, counted from its first attempt.
    pub(super) retry_for: Duration,
    pub(super) headers: HeaderMap,
    pub(super) headers_file: Option<PathBuf>,
    pub(super) tls: ClientFiles,
}

impl Target {
    /// The URL without credentials or query.
    pub(super) fn shown(&self) -> String {
        format!("{}{}", self.url.origin().ascii_serialization(), self.url.path())
    }
}

impl Settings {
    pub(super) fn resolve(keys: &Otlp, environment: &BTreeMap<String, String>) -> Self {
        let variables = &mut Variables::new(environment);
        let metric_interval = variables.duration("OTEL_METRIC_EXPORT_INTERVAL").unwrap_or(METRIC_INTERVAL);
        let [traces, mut metrics, logs] =
            [Signal::Traces, Signal::Metrics, Signal::Logs].map(|signal| Sources { keys, variables, signal }.target());
        // Stop retrying a metrics export when the next collection is due, because the next export has newer values.
        metrics.iter_mut().for_each(|target| target.retry_for = target.retry_for.min(metric_interval));
        let mut attributes = variables.attributes("OTEL_RESOURCE_ATTRIBUTES").unwrap_or_default();
        attributes.extend(variables.text("OTEL_SERVICE_NAME").map(|name| ("service.name".into(), name.into())));
        let preference = "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE";
        let temporality = variables.parse(preference, "cumulative, delta or lowmemory", |text| text.parse().ok());
        Self {
            traces,
            metrics,
            logs,
            sample_ratio: keys.sample_ratio.or_else(|| sampler(variables)).unwrap_or(1.0),
            node_sample_ratio: keys.node_sample_ratio.unwrap_or(NODE_SAMPLE_RATIO),
            payloads: keys.payloads.unwrap_or(false),
            span_batches: batches(variables, "OTEL_BSP", SPAN_BATCHES),
            log_batches: batches(variables, "OTEL_BLRP", LOG_BATCHES),
            metric_interval,
            temporality: temporality.unwrap_or_default(),
            attributes,
            warnings: std::mem::take(&mut variables.warnings),
        }
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = &Target> {
        [&self.traces, &self.metrics, &self.logs].into_iter().flatten()
    }
}

fn batches(variables: &mut Variables<'_>, prefix: &str, default: Batches) -> Batches {
    Batches {
        interval: variables.duration(&format!("{prefix}_SCHEDULE_DELAY")).unwrap_or(default.interval),
        queue_max: variables.size(&format!("{prefix}_MAX_QUEUE_SIZE")).unwrap_or(default.queue_max),
        batch_max: variables.size(&format!("{prefix}_MAX_EXPORT_BATCH_SIZE")).unwrap_or(default.batch_max),
    }
}

/// Reads the sampling ratio from `OTEL_TRACES_SAMPLER`. A `parentbased_` prefix is ignored, because an execution is
/// always the root of its trace.
fn sampler(variables: &mut Variables<'_>) -> Option<f64> {
    let fixed_ratio = |name: &str| match name.trim_start_matches("parentbased_") {
        "always_on" => Some(Some(1.0)),
        "always_off" => Some(Some(0.0)),
        "traceidratio" => Some(None),
        _ => None,
    };
    let fixed = variables.parse("OTEL_TRACES_SAMPLER", "always_on, always_off or traceidratio", fixed_ratio)?;
    fixed.or_else(|| variables.parse("OTEL_TRACES_SAMPLER_ARG", "a number from 0 to 1", |text| ratio(text).ok()?))
}

/// The configuration keys and environment variables for one OTLP signal: traces, metrics or logs.
struct Sources<'a, 'e> {
    keys: &'a Otlp,
    variables: &'a mut Variables<'e>,
    signal: Signal,
}

impl<'e> Sources<'_, 'e> {
    fn own_variable(&self, suffix: &str) -> String {
        format!("OTEL_EXPORTER_OTLP_{}_{suffix}", self.signal.name().to_uppercase())
    }

    /// Reads the exporter variable specific to this OTLP signal, and falls back to the variable that all signals share.
    fn read<T>(&mut self, suffix: &str, read: impl Fn(&mut Variables<'e>, &str) -> Option<T>) -> Option<T> {
        let own = self.own_variable(suffix);
        read(self.variables, &own).or_else(|| read(self.variables, &format!("OTEL_EXPORTER_OTLP_{suffix}")))
    }

    fn text(&mut self, suffix: &str) -> Option<String> {
        self.read(suffix, |variables, name| variables.text(name).map(str::to_owned))
    }

    fn is_enabled(&mut self, has_own_endpoint: bool) -> bool {
        let has_otlp = |text: &str| {
            let mut names = text.split(',').map(str::trim);
            let has_otlp = names.clone().any(|name| name == "otlp");
            (has_otlp || names.any(|name| OTHER_EXPORTERS.contains(&name))).then_some(has_otlp)
        };
        let variable = format!("OTEL_{}_EXPORTER", self.signal.name().to_uppercase());
        match (&self.keys.signals, self.variables.parse(&variable, "otlp or none", has_otlp)) {
            _ if self.variables.boolean("OTEL_SDK_DISABLED") == Some(true) => false,
            (Some(signals), _) => signals.iter().any(|name| name == self.signal.name()),
            (None, Some(has_otlp)) => has_otlp,
            (None, None) => self.signal != Signal::Logs || has_own_endpoint,
        }
    }

    fn is_grpc(&mut self) -> bool {
        const EXPECTED: &str = "http/protobuf or grpc";
        let parse = |name: &str| matches!(name, "grpc" | "http/protobuf" | "http").then_some(name == "grpc");
        if let Some(name) = &self.keys.protocol {
            match parse(&name.to_lowercase()) {
                Some(is_grpc) => return is_grpc,
                None => self.variables.ignore("otlp.protocol", &format!("is {name:?}; use {EXPECTED}")),
            }
        }
        self.read("PROTOCOL", |variables, name| variables.parse(name, EXPECTED, parse)).unwrap_or(false)
    }

    fn tls(&mut self) -> ClientFiles {
        let (cert, key) = (self.text("CLIENT_CERTIFICATE"), self.text("CLIENT_KEY"));
        if cert.is_some() != key.is_some() {
            let names = "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY";
            self.variables.ignore(names, "must be set together");
        }
        let ca = self.keys.ca.clone().or_else(|| self.text("CERTIFICATE")).map(PathBuf::from);
        ClientFiles { ca, identity: cert.zip(key).map(|(cert, key)| (cert.into(), key.into())) }
    }

    fn target(mut self) -> Option<Target> {
        let (keys, signal) = (self.keys, self.signal);
        let is_own = keys.endpoint.is_none() && self.variables.text(&self.own_variable("ENDPOINT")).is_some();
        let mut endpoint =
            keys.endpoint.clone().or_else(|| self.text("ENDPOINT")).filter(|_| self.is_enabled(is_own))?;
        let grpc = self.is_grpc();
        if grpc && !endpoint.contains("://") {
            let is_insecure = self.read("INSECURE", Variables::boolean) == Some(true);
            endpoint.insert_str(0, if is_insecure { "http://" } else { "https://" });
        }
        let Some(mut url) = Url::parse(&endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https")) else {
            let warning = "not exporting to an OTLP endpoint that is not a URL such as http://127.0.0.1:4318";
            self.variables.warnings.insert(warning.to_owned());
            return None;
        };
        if !grpc && !is_own {
            url.set_path(&format!("{}/v1/{}", url.path().trim_end_matches('/'), signal.name()));
        }
        let is_gzip = |name: &str| matches!(name, "gzip" | "none").then_some(name == "gzip");
        let gzip = self.read("COMPRESSION", |variables, name| variables.parse(name, "gzip or none", is_gzip));
        Some(Target {
            signal,
            tls: if url.scheme() == "https" { self.tls() } else { ClientFiles::default() },
            url,
            grpc,
            gzip: gzip.unwrap_or(false),
            timeout: self.read("TIMEOUT", Variables::timeout).unwrap_or(TIMEOUT),
            retry_for: keys.retry_for.or_else(|| self.variables.timeout(signal.export_timeout())).unwrap_or(RETRY_FOR),
            headers: self.read("HEADERS", Variables::headers).unwrap_or_default(),
            headers_file: keys.headers_file.clone().map(PathBuf::from),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(keys: &Otlp, variables: &str) -> Settings {
        let pairs = variables.split_whitespace().filter_map(|pair| pair.split_once('='));
        let name = |name: &str| format!("OTEL_{}", name.replace('*', "EXPORTER_OTLP_"));
        Settings::resolve(keys, &pairs.map(|(key, value)| (name(key), value.to_owned())).collect())
    }

    #[test]
    fn endpoints_follow_the_specification() {
        for (variables, expected) in [
            ("", ""),
            ("*ENDPOINT=", ""),
            ("*ENDPOINT=http://u:secret@a:1/b/", "http://a:1/b/v1/traces http://a:1/b/v1/metrics"),
            ("*ENDPOINT=http://a:1 SDK_DISABLED=TRUE", ""),
            ("*ENDPOINT=http://a METRICS_EXPORTER=none LOGS_EXPORTER=otlp", "http://a/v1/traces http://a/v1/logs"),
            ("*ENDPOINT=http://a METRICS_EXPORTER=prometheus TRACES_EXPORTER=console,OTLP", "http://a/v1/traces"),
            ("*ENDPOINT=http://a *TRACES_ENDPOINT=http://b/own", "http://b/own http://a/v1/metrics"),
            ("*TRACES_ENDPOINT=a:1 *PROTOCOL=GRPC", "https://a:1/"),
            ("*LOGS_ENDPOINT=a:1 *LOGS_PROTOCOL=grpc *INSECURE=true", "http://a:1/"),
        ] {
            let settings = resolve(&Otlp::default(), variables);
            assert_eq!(settings.targets().map(Target::shown).collect::<Vec<_>>().join(" "), expected, "{variables}");
            assert!(settings.warnings.is_empty(), "{variables}");
        }
    }

    #[test]
    fn config_keys_override_environment_variables() {
        let variables = "*TRACES_ENDPOINT=http://b TRACES_SAMPLER=parentbased_traceidratio TRACES_SAMPLER_ARG=0.25";
        assert_eq!(resolve(&Otlp::default(), variables).sample_ratio, 0.25);
        let keys = Otlp { endpoint: Some("http://a".to_owned()), sample_ratio: Some(0.5), ..Otlp::default() };
        let settings = resolve(&keys, variables);
        assert_eq!((settings.traces.unwrap().shown().as_str(), settings.sample_ratio), ("http://a/v1/traces", 0.5));
    }

    #[test]
    fn invalid_variable_is_reported_once_and_acts_like_an_empty_or_unset_one() {
        const BASE: &str = "*ENDPOINT=https://a *TIMEOUT=500 TRACES_SAMPLER=traceidratio";
        for invalid in [
            "*PROTOCOL=http/json",
            "*TRACES_TIMEOUT=10s",
            "*METRICS_TIMEOUT=-1",
            "*COMPRESSION=zstd",
            "*HEADERS=secret",
            "*CLIENT_KEY=key.pem",
            "*METRICS_TEMPORALITY_PREFERENCE=daily",
            "SDK_DISABLED=1",
            "TRACES_EXPORTER=oltp",
            "TRACES_SAMPLER_ARG=NaN",
            "BSP_SCHEDULE_DELAY=1.5",
            "BSP_EXPORT_TIMEOUT=4294967296",
            "BSP_MAX_EXPORT_BATCH_SIZE=0",
            "BLRP_MAX_QUEUE_SIZE=2147483647",
            "METRIC_EXPORT_INTERVAL=1m",
            "RESOURCE_ATTRIBUTES=a=1,b",
            "RESOURCE_ATTRIBUTES=a=1,b=100%",
        ] {
            let name = invalid.split('=').next().unwrap();
            let [mut settings, empty, unset] =
                [invalid, &format!("{name}="), ""].map(|more| resolve(&Otlp::default(), &format!("{BASE} {more}")));
            let warning = settings.warnings.pop_first().expect(invalid);
            assert!(warning.contains(name.trim_start_matches('*')) && !warning.contains("secret"), "{warning}");
            assert_eq!(format!("{settings:?}"), format!("{unset:?}"), "{invalid}");
            assert_eq!(format!("{empty:?}"), format!("{unset:?}"), "{invalid}");
        }
    }

    #[test]
    fn values_are_percent_decoded_and_a_timeout_of_zero_is_no_limit() {
        let lists = "*HEADERS=Authorization=Basic%20a+b==,x=1 *TRACES_HEADERS= RESOURCE_ATTRIBUTES=a%3Db=c%2C%C3%A9";
        let settings = resolve(&Otlp::default(), &format!("*ENDPOINT=http://a *TIMEOUT=0 {lists}"));
        assert_eq!(settings.attributes, [("a=b".to_owned(), "c,é".to_owned())]);
        let traces = settings.traces.unwrap();
        assert_eq!((traces.headers["authorization"].to_str().unwrap(), traces.headers.len()), ("Basic a+b==", 2));
        assert!(traces.timeout > Duration::from_secs(86_400));
    }
}
