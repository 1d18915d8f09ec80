//! Parsers of argument values.

use std::io::Read;
use std::time::Duration;

use orbit_server::internal::unix_time;
use workflow::document::{Format, yaml_payload};
use workflow::expression::text::parse_duration_ms;
use workflow::internal::{CORRELATION_KEY_BYTES_MAX, invalid_character, parse_rfc3339_ms};
use workflow::value::Payload;

use super::source;
use crate::cli::Error;

/// Parses a time argument. An age such as `1h` is converted to a Unix time, and anything else is passed to the node
/// unchanged.
#[allow(clippy::unnecessary_wraps, reason = "clap requires this signature; the node validates the time")]
pub(crate) fn moment(text: &str) -> Result<String, String> {
    Ok(ago(text, now_ms()).map_or_else(|| text.to_owned(), |ms| ms.to_string()))
}

/// The current Unix time in milliseconds.
pub(crate) fn now_ms() -> u64 {
    u64::try_from(unix_time().as_millis()).unwrap_or(u64::MAX)
}

/// Parses an RFC 3339 time to a Unix time in milliseconds.
pub(crate) fn time_ms(text: &str) -> Result<u64, String> {
    let expected = "expected a date and time with an offset, like 2027-01-31T09:00:00Z or 2027-01-31T09:00:00+01:00";
    parse_rfc3339_ms(text).and_then(|ms| u64::try_from(ms).ok()).ok_or_else(|| expected.to_owned())
}

/// Parses an RFC 3339 time, a Unix time or an age to a Unix time in milliseconds.
pub(crate) fn moment_ms(text: &str) -> Result<u64, String> {
    moment(text)?.parse().or_else(|_| time_ms(text))
}

fn ago(text: &str, now_ms: u64) -> Option<u64> {
    parse_duration_ms(text).map(|ms| now_ms.saturating_sub(ms))
}

/// A duration of the command line: `250ms`, `30s`, `1h30m`, or 0.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    match parse_duration_ms(text) {
        Some(ms) => Ok(Duration::from_millis(ms)),
        None if text == "0" => Ok(Duration::ZERO),
        None => Err("expected a duration like 250ms, 30s or 1h30m".to_owned()),
    }
}

/// A correlation key. It is validated here because it becomes part of a URL, whose length is limited.
pub(crate) fn correlation_key(text: &str) -> Result<String, String> {
    if (1..=CORRELATION_KEY_BYTES_MAX).contains(&text.len()) {
        return Ok(text.to_owned());
    }
    Err(format!("a key must have 1 to {CORRELATION_KEY_BYTES_MAX} bytes"))
}

/// An execution id. It is validated here because it becomes part of a URL path.
pub(crate) fn execution_id(text: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte);
    // Allow up to 1,000 characters, because generated child ids may be longer than the ids that callers choose.
    if (1..=1_000).contains(&text.len()) && text.bytes().all(allowed) && text.bytes().any(|byte| byte != b'.') {
        Ok(text.to_owned())
    } else {
        Err("an id must have 1 to 200 characters (1 000 for a child) of A-Z a-z 0-9 - _ . : and not only dots"
            .to_owned()
            + &invalid_character(text))
    }
}

/// A schedule id. It is shorter than an execution id, because each execution appends a time to it.
pub(crate) fn schedule_id(text: &str) -> Result<String, String> {
    let rule = "a schedule id must have 1 to 175 characters of A-Z a-z 0-9 - _ . : and not only dots";
    execution_id(text).ok().filter(|id| id.len() <= 175).ok_or_else(|| rule.to_owned() + &invalid_character(text))
}

/// A limit name. It is validated here because it becomes part of a URL path.
pub(crate) fn limit_name(text: &str) -> Result<String, String> {
    resource_name("limit", text)
}

/// A webhook name. It has the same syntax as a limit name.
pub(crate) fn webhook_name(text: &str) -> Result<String, String> {
    resource_name("webhook", text)
}

fn resource_name(kind: &str, text: &str) -> Result<String, String> {
    let rule = "must have 1 to 100 characters of A-Z a-z 0-9 - _ . and begin with a letter or digit";
    let is_valid = text.len() <= 100 && text.starts_with(char::is_alphanumeric) && !text.contains(':');
    execution_id(text)
        .ok()
        .filter(|_| is_valid)
        .ok_or_else(|| format!("a {kind} name {rule}{}", invalid_character(text)))
}

/// Validates a name that will be used as a URL path segment.
pub(crate) fn name(text: &str) -> Result<String, String> {
    if text.is_empty() || text.bytes().all(|byte| byte == b'.') {
        return Err("a name must not be empty or consist only of dots".to_owned());
    }
    Ok(text.to_owned())
}

/// A payload from the command line: JSON, `@FILE`, or `@-` for stdin. JSON is kept byte for byte. A file with a YAML
/// extension is converted.
pub(crate) fn payload(given: &str) -> Result<Payload, Error> {
    let (text, from) = match given.strip_prefix('@') {
        Some("-") => {
            let mut bytes = Vec::new();
            let read = std::io::stdin().read_to_end(&mut bytes);
            read.map_err(|error| Error::Json { from: "stdin".to_owned(), why: error.to_string() })?;
            (source::decode(&bytes), "stdin")
        }
        Some(file) => (source::read(file.as_ref())?, file),
        None => (source::decode(given.as_bytes()), "the command line"),
    };
    let invalid = |why: String| Error::Json { from: from.to_owned(), why };
    let text = text.map_err(|fault| invalid(fault.to_string()))?;
    match Payload::parse(text.trim()) {
        Ok(payload) => Ok(payload),
        Err(_) if source::format(from.as_ref()) == Some(Format::Yaml) => {
            yaml_payload(&text).map_err(|faults| invalid(faults.to_string()))
        }
        Err(error) => Err(invalid(error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::{ago, moment};

    #[test]
    fn time_argument_that_is_not_a_duration_is_passed_on_unchanged() {
        assert_eq!(ago("1h30m", 5_400_001), Some(1));
        assert_eq!(ago("1d", 5), Some(0));
        for text in ["1769860800123", "0", "2026-01-31T12:00:00Z", "yesterday", ""] {
            assert_eq!(moment(text).as_deref(), Ok(text));
        }
    }
}
