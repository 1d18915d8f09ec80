//! Combines the `otlp.*` keys with the standard `OTEL_*` variables. A key wins over a variable.
//!
//! The OpenTelemetry libraries read the variables for headers, compression and the metric interval themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use url::Url;

use crate::config::{Otlp, ratio};

const NODE_SAMPLE_RATIO: f64 = 0.001;
const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Settings {
    pub(super) traces: Option<Target>,
    pub(super) metrics: Option<Target>,
    pub(super) logs: Option<Target>,
    pub(super) sample_ratio: f64,
    pub(super) node_sample_ratio: f64,
    pub(super) payloads: bool,
    pub(super) interval: Duration,
    /// Invalid settings, to be logged once the log has started.
    pub(super) problems: BTreeSet<String>,
}

/// The destination of one OTLP signal: traces, metrics or logs.
#[derive(Clone, Debug)]
pub(super) struct Target {
    pub(super) signal: &'static str,
    pub(super) url: Url,
    pub(super) grpc: bool,
    pub(super) timeout: Duration,
    pub(super) headers_file: Option<String>,
    pub(super) ca: Option<String>,
    /// Files of the client certificate and its key.
    pub(super) identity: Option<(String, String)>,
}

impl Target {
    /// The URL without credentials or query.
    pub(super) fn shown(&self) -> String {
        format!("{}{}", self.url.origin().ascii_serialization(), self.url.path())
    }
}

impl Settings {
    pub(super) fn resolve(keys: &Otlp, environment: &BTreeMap<String, String>) -> Self {
        let sources = Sources { keys, environment };
        let mut problems = BTreeSet::new();
        Self {
            traces: valid(sources.target("traces"), &mut problems),
            metrics: valid(sources.target("metrics"), &mut problems),
            logs: valid(sources.target("logs"), &mut problems),
            sample_ratio: keys.sample_ratio.or_else(|| valid(sources.sampler(), &mut problems)).unwrap_or(1.0),
            node_sample_ratio: keys.node_sample_ratio.unwrap_or(NODE_SAMPLE_RATIO),
            payloads: keys.payloads.unwrap_or(false),
            interval: valid(sources.duration("OTEL_BSP_SCHEDULE_DELAY"), &mut problems).unwrap_or(INTERVAL),
            problems,
        }
    }

    pub(super) fn targets(&self) -> impl Iterator<Item = &Target> {
        [&self.traces, &self.metrics, &self.logs].into_iter().flatten()
    }
}

fn valid<T>(setting: Result<Option<T>, String>, problems: &mut BTreeSet<String>) -> Option<T> {
    setting.map_err(|problem| problems.insert(problem)).ok().flatten()
}

struct Sources<'a> {
    keys: &'a Otlp,
    environment: &'a BTreeMap<String, String>,
}

impl Sources<'_> {
    fn get(&self, name: &str) -> Option<String> {
        self.environment.get(name).map(|value| value.trim().to_owned()).filter(|value| !value.is_empty())
    }

    fn word(&self, name: &str) -> Option<String> {
        self.get(name).map(|value| value.to_lowercase())
    }

    fn duration(&self, name: &str) -> Result<Option<Duration>, String> {
        let parse = |text: String| match text.parse() {
            Ok(ms @ 1..=3_600_000) => Ok(Duration::from_millis(ms)),
            _ => Err(format!("{name} is {text:?}; use 1 to 3600000 milliseconds")),
        };
        self.get(name).map(parse).transpose()
    }

    /// An execution is the root of its trace, so parent-based samplers equal the plain ones.
    fn sampler(&self) -> Result<Option<f64>, String> {
        let Some(name) = self.word("OTEL_TRACES_SAMPLER") else { return Ok(None) };
        match name.trim_start_matches("parentbased_") {
            "always_on" => Ok(Some(1.0)),
            "always_off" => Ok(Some(0.0)),
            "traceidratio" => ratio(&self.get("OTEL_TRACES_SAMPLER_ARG").unwrap_or_default())
                .map_err(|problem| format!("OTEL_TRACES_SAMPLER_ARG: {problem}")),
            _ => Err(format!("OTEL_TRACES_SAMPLER is {name:?}; use always_on, always_off or traceidratio")),
        }
    }

    /// The name of an exporter variable: the signal's own if that is set, or else the shared one.
    fn variable(&self, signal: &str, suffix: &str) -> String {
        let own = format!("OTEL_EXPORTER_OTLP_{}_{suffix}", signal.to_uppercase());
        if self.get(&own).is_some() { own } else { format!("OTEL_EXPORTER_OTLP_{suffix}") }
    }

    fn is_enabled(&self, signal: &str, has_own_endpoint: bool) -> bool {
        let exporters = self.word(&format!("OTEL_{}_EXPORTER", signal.to_uppercase()));
        match (&self.keys.signals, exporters) {
            _ if self.word("OTEL_SDK_DISABLED").as_deref() == Some("true") => false,
            (Some(signals), _) => signals.iter().any(|name| name == signal),
            (None, Some(exporters)) => exporters.split(',').any(|name| name.trim() == "otlp"),
            (None, None) => signal != "logs" || has_own_endpoint,
        }
    }

    fn target(&self, signal: &'static str) -> Result<Option<Target>, String> {
        let get = |suffix| self.get(&self.variable(signal, suffix));
        let is_own = self.keys.endpoint.is_none() && self.variable(signal, "ENDPOINT") != "OTEL_EXPORTER_OTLP_ENDPOINT";
        let endpoint = self.keys.endpoint.clone().or_else(|| get("ENDPOINT"));
        let Some(mut endpoint) = endpoint.filter(|_| self.is_enabled(signal, is_own)) else { return Ok(None) };
        let protocol = self.keys.protocol.clone().or_else(|| get("PROTOCOL")).map(|name| name.to_lowercase());
        let grpc = match protocol.as_deref() {
            Some("grpc") => true,
            Some("http/protobuf" | "http") | None => false,
            Some(other) => return Err(format!("the protocol is {other:?}; use http/protobuf or grpc")),
        };
        if grpc && !endpoint.contains("://") {
            let insecure = get("INSECURE").is_some_and(|value| value.eq_ignore_ascii_case("true"));
            endpoint.insert_str(0, if insecure { "http://" } else { "https://" });
        }
        let url = Url::parse(&endpoint).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
        let mut url = url.ok_or("the endpoint is not a URL such as http://127.0.0.1:4318")?;
        if !grpc && !is_own {
            url.set_path(&format!("{}/v1/{signal}", url.path().trim_end_matches('/')));
        }
        Ok(Some(Target {
            signal,
            url,
            grpc,
            timeout: self.duration(&self.variable(signal, "TIMEOUT"))?.unwrap_or(TIMEOUT),
            headers_file: self.keys.headers_file.clone(),
            ca: self.keys.ca.clone().or_else(|| get("CERTIFICATE")),
            identity: get("CLIENT_CERTIFICATE").zip(get("CLIENT_KEY")),
        }))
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
            ("*ENDPOINT=http://a *TRACES_ENDPOINT=http://b/own", "http://b/own http://a/v1/metrics"),
            ("*TRACES_ENDPOINT=a:1 *PROTOCOL=GRPC", "https://a:1/"),
            ("*LOGS_ENDPOINT=a:1 *LOGS_PROTOCOL=grpc *INSECURE=true", "http://a:1/"),
        ] {
            let settings = resolve(&Otlp::default(), variables);
            assert_eq!(settings.targets().map(Target::shown).collect::<Vec<_>>().join(" "), expected, "{variables}");
            assert!(settings.problems.is_empty(), "{variables}");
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
    fn each_invalid_value_is_reported_once() {
        for variables in [
            "*ENDPOINT=collector:4318",
            "*ENDPOINT=http://a *PROTOCOL=thrift",
            "*ENDPOINT=http://a *TIMEOUT=10s",
            "TRACES_SAMPLER=traceidratio TRACES_SAMPLER_ARG=NaN",
            "BSP_SCHEDULE_DELAY=0",
        ] {
            assert_eq!(resolve(&Otlp::default(), variables).problems.len(), 1, "{variables}");
        }
    }
}
