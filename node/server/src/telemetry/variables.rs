//! Reads `OTEL_*` variables by the rules of the OpenTelemetry specification: an empty one is unset, and an invalid one
//! is reported and then treated as unset.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::percent_decode_str;

/// The largest number that the specification requires an implementation to accept.
const NUMBER_MAX: u32 = i32::MAX as u32;
/// The duration that replaces a timeout of 0, which means no limit.
const NO_LIMIT: Duration = Duration::from_millis(NUMBER_MAX as u64);

pub(super) struct Variables<'a> {
    environment: &'a BTreeMap<String, String>,
    /// Warnings to log once logging has started.
    pub(super) warnings: BTreeSet<String>,
}

impl<'a> Variables<'a> {
    pub(super) fn new(environment: &'a BTreeMap<String, String>) -> Self {
        Self { environment, warnings: BTreeSet::new() }
    }

    pub(super) fn ignore(&mut self, name: &str, cause: &str) {
        self.warnings.insert(format!("ignoring an invalid OTLP setting: {name} {cause}"));
    }

    pub(super) fn text(&self, name: &str) -> Option<&'a str> {
        self.environment.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// Converts a variable's value to lower case and parses it. `expected` describes the valid values.
    pub(super) fn parse<T>(&mut self, name: &str, expected: &str, parse: impl FnOnce(&str) -> Option<T>) -> Option<T> {
        let text = self.text(name)?;
        let value = parse(&text.to_lowercase());
        if value.is_none() {
            self.ignore(name, &format!("is {text:?}; use {expected}"));
        }
        value
    }

    pub(super) fn boolean(&mut self, name: &str) -> Option<bool> {
        self.parse(name, "true or false", |text| text.parse().ok())
    }

    /// Reads an interval in milliseconds. A value of 0 becomes 1 ms, because the exporters need a pause between
    /// exports.
    pub(super) fn duration(&mut self, name: &str) -> Option<Duration> {
        self.milliseconds(name).map(|duration| duration.max(Duration::from_millis(1)))
    }

    pub(super) fn timeout(&mut self, name: &str) -> Option<Duration> {
        self.milliseconds(name).map(|timeout| if timeout.is_zero() { NO_LIMIT } else { timeout })
    }

    fn milliseconds(&mut self, name: &str) -> Option<Duration> {
        let parse = |text: &str| text.parse::<u32>().ok().filter(|ms| *ms <= NUMBER_MAX);
        self.parse(name, "a number of milliseconds without a unit", parse).map(|ms| Duration::from_millis(ms.into()))
    }

    /// Reads a queue or batch size. The size is capped, because a queue allocates its whole capacity up front.
    pub(super) fn size(&mut self, name: &str) -> Option<usize> {
        self.parse(name, "a number from 1 to 1000000", |text| text.parse().ok().filter(|n| (1..=1_000_000).contains(n)))
    }

    /// Reads a list of attributes, written as `key=value,…`. If any entry is invalid, the whole variable is ignored.
    pub(super) fn attributes(&mut self, name: &str) -> Option<Vec<(String, String)>> {
        let decode = |text: &str| {
            let is_escape = |rest: &str| rest.bytes().take(2).filter(u8::is_ascii_hexdigit).count() == 2;
            let decoded = percent_decode_str(text).decode_utf8().ok().map(String::from);
            decoded.filter(|_| text.split('%').skip(1).all(is_escape))
        };
        let attribute = |pair: Option<_>| pair.and_then(|(key, value)| decode(key).zip(decode(value)));
        let attributes: Option<_> = pairs(self.text(name)?).map(attribute).collect();
        if attributes.is_none() {
            self.ignore(name, "must have the form key=value,key=value, with any comma or % percent-encoded");
        }
        attributes
    }

    /// Reads a list of headers, written as `name=value,…`. An invalid entry is skipped. The warning does not quote it,
    /// because it may be a secret.
    pub(super) fn headers(&mut self, name: &str) -> Option<HeaderMap> {
        let mut headers = HeaderMap::new();
        for (number, pair) in (1..).zip(pairs(self.text(name)?)) {
            let decoded = pair.and_then(|(name, value)| header(name, &percent_decode_str(value).collect::<Vec<_>>()));
            if decoded.is_none() {
                self.ignore(name, &format!("has an entry, number {number}, that is not a header as name=value"));
            }
            headers.extend(decoded);
        }
        Some(headers)
    }
}

/// Splits a comma-separated list into `key=value` pairs. Empty entries are skipped, and a malformed entry gives `None`.
fn pairs(text: &str) -> impl Iterator<Item = Option<(&str, &str)>> {
    let entries = text.split(',').filter(|entry| !entry.trim().is_empty()).map(|entry| entry.split_once('='));
    entries.map(|pair| pair.map(|(key, value)| (key.trim(), value.trim())).filter(|(key, _)| !key.is_empty()))
}

pub(super) fn header(name: &str, value: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let mut value = HeaderValue::from_bytes(value).ok()?;
    value.set_sensitive(true);
    Some((name.parse().ok()?, value))
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use proptest::prelude::*;
    use proptest::test_runner::Config;

    use super::*;

    proptest! {
        #![proptest_config(Config { failure_persistence: None, ..Config::default() })]

        #[test]
        fn encoded_attributes_round_trip(attributes in prop::collection::vec(("[a-z,=% é]{1,5}", ".{0,8}"), 1..4)) {
            let encode = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
            let entries: Vec<_> =
                attributes.iter().map(|(key, value)| format!(" {}= {}", encode(key), encode(value))).collect();
            let environment = [("A".to_owned(), entries.join(",") + ",")].into();
            prop_assert_eq!(Variables::new(&environment).attributes("A"), Some(attributes));
        }

        #[test]
        fn list_variable_is_either_parsed_or_reported_in_a_warning(text in "[a=,%2Cf é\n]{0,12}") {
            let environment = [("A".to_owned(), text.clone())].into();
            let mut variables = Variables::new(&environment);
            let is_read = variables.attributes("A").is_some() || text.trim().is_empty();
            prop_assert_eq!(is_read, variables.warnings.is_empty());
            prop_assert_eq!(variables.headers("A").is_some(), !text.trim().is_empty());
        }
    }
}
