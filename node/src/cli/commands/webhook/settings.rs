//! The settings of a webhook as options. An empty value removes a setting.

use clap::builder::{PossibleValue, PossibleValuesParser};
use orbit_client::webhooks::Settings;
use serde_json::Value;

use crate::cli::args::values;

const SCHEMES: [&str; 6] = ["standard", "github", "stripe", "slack", "twilio", "hmac"];

#[derive(Debug, Default, PartialEq, clap::Args)]
pub(super) struct Options {
    /// Workflow name; an update cannot change it.
    #[arg(long, value_name = "NAME")]
    workflow: Option<String>,
    /// Workflow version to start; defaults to the latest.
    #[arg(long, value_name = "VERSION")]
    version: Option<String>,
    /// Signal to send, by --key or --execution-id; without it, the webhook starts the workflow.
    #[arg(long, value_name = "NAME")]
    signal: Option<String>,
    /// Expression over `body` and `headers` for the execution id; a start derives one from the delivery by default.
    #[arg(long, value_name = "CEL")]
    execution_id: Option<String>,
    /// Expression for the correlation key, such as body.order_id.
    #[arg(long, value_name = "CEL")]
    key: Option<String>,
    /// Expression for the input or the signal payload; defaults to the body.
    #[arg(long, value_name = "CEL")]
    payload: Option<String>,
    /// Expression for an input; with it, a signal by --execution-id starts the execution if that does not exist.
    #[arg(long, value_name = "CEL")]
    start_input: Option<String>,
    /// Condition; a delivery for which it is false is acknowledged and has no effect.
    #[arg(long, value_name = "CEL")]
    filter: Option<String>,
    /// Expression that identifies a delivery; the default depends on the scheme.
    #[arg(long, value_name = "CEL")]
    dedup_id: Option<String>,
    /// Expression for the fairness key of a start, such as body.tenant.
    #[arg(long, value_name = "CEL")]
    fairness_key: Option<String>,
    /// Expression for the priority of a start, from 1 (highest) to 5.
    #[arg(long, value_name = "CEL")]
    priority: Option<String>,
    /// Time for which a keyed signal is kept if nothing waits for it; defaults to 7d.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    ttl: Option<Value>,
    /// Signature scheme; defaults to standard, which is Standard Webhooks.
    #[arg(long, value_name = "SCHEME", value_parser = one_of(&SCHEMES))]
    scheme: Option<String>,
    /// Maximum difference between a signed timestamp and the node's clock; defaults to 5m.
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    replay_window: Option<Value>,
    /// Header with the signature of the hmac scheme; defaults to x-signature.
    #[arg(long, value_name = "HEADER")]
    hmac_header: Option<String>,
    /// Hash function of the hmac scheme; defaults to sha256.
    #[arg(long, value_name = "HASH", value_parser = one_of(&["sha256", "sha512", "sha1"]))]
    hmac_algorithm: Option<String>,
    /// Encoding of the signature; defaults to hex.
    #[arg(long, value_name = "ENCODING", value_parser = one_of(&["hex", "base64"]))]
    hmac_encoding: Option<String>,
    /// Text before the signature, such as sha256=.
    #[arg(long, value_name = "TEXT")]
    hmac_prefix: Option<String>,
    /// Header with a Unix time in seconds; the signed text is then that time, a dot and the body.
    #[arg(long, value_name = "HEADER")]
    hmac_timestamp_header: Option<String>,
}

fn one_of(names: &[&'static str]) -> PossibleValuesParser {
    PossibleValuesParser::new(names.iter().copied().map(PossibleValue::new).chain([PossibleValue::new("").hide(true)]))
}

fn duration_ms(text: &str) -> Result<Value, String> {
    Ok(if text.is_empty() { text.into() } else { (values::duration(text)?.as_millis() as u64).into() })
}

impl Options {
    /// The settings with the given options applied.
    pub(super) fn apply(&self, mut settings: Settings) -> Settings {
        set(&mut settings, "workflow", self.workflow.as_deref());
        set(&mut settings, "version", self.version.as_deref());
        set(&mut settings, "signal", self.signal.as_deref());
        set(&mut settings, "execution_id", self.execution_id.as_deref());
        set(&mut settings, "key", self.key.as_deref());
        set(&mut settings, "payload", self.payload.as_deref());
        set(&mut settings, "start_input", self.start_input.as_deref());
        set(&mut settings, "filter", self.filter.as_deref());
        set(&mut settings, "dedup_id", self.dedup_id.as_deref());
        set(&mut settings, "fairness_key", self.fairness_key.as_deref());
        set(&mut settings, "priority", self.priority.as_deref());
        set(&mut settings, "ttl_ms", self.ttl.clone());
        set(&mut settings, "scheme", self.scheme.as_deref());
        set(&mut settings, "replay_window_ms", self.replay_window.clone());
        // Keep the stored `hmac` parameters, unless the options select another scheme.
        let mut hmac = match settings.remove("hmac") {
            Some(Value::Object(hmac)) if self.scheme.as_deref().is_none_or(|scheme| scheme == "hmac") => hmac,
            _ => Settings::new(),
        };
        set(&mut hmac, "header", self.hmac_header.as_deref());
        set(&mut hmac, "algorithm", self.hmac_algorithm.as_deref());
        set(&mut hmac, "encoding", self.hmac_encoding.as_deref());
        set(&mut hmac, "prefix", self.hmac_prefix.as_deref());
        set(&mut hmac, "timestamp_header", self.hmac_timestamp_header.as_deref());
        set(&mut settings, "hmac", (!hmac.is_empty()).then_some(hmac));
        settings
    }
}

fn set(settings: &mut Settings, name: &str, value: Option<impl Into<Value>>) {
    match value.map(Into::into) {
        Some(value) if value.as_str() == Some("") => _ = settings.remove(name),
        Some(value) => _ = settings.insert(name.to_owned(), value),
        None => {}
    }
}
