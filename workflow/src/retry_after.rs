//! Retry delays that a worker or an HTTP server requests (L3, L13). They are stored in the error's details, so that a
//! resumed or replayed run decides the same delay.

use std::collections::BTreeMap;

use serde_json::value::{RawValue, to_raw_value};

use crate::event::TaskError;
use crate::value::{Payload, Value};

/// The reserved member of the details that holds a worker's delay.
const MEMBER: &str = "$retry_after_ms";
/// Maximum requested delay. Longer values are capped.
const DELAY_MS_MAX: u64 = 3_600_000;

/// Adds a worker's delay to the details of its failure. Details that are not an object move to the member `details`.
/// Nothing changes if the delay is 0, or if that move would nest them too deeply.
#[must_use]
pub fn with_retry_after(details: Option<Payload>, delay_ms: u64) -> Option<Payload> {
    if delay_ms == 0 {
        return details;
    }
    let text = details.as_ref().filter(|details| !details.is_null()).map_or("{}", Payload::as_str);
    insert_delay(text, delay_ms.min(DELAY_MS_MAX)).ok().or(details)
}

fn insert_delay(text: &str, delay_ms: u64) -> serde_json::Result<Payload> {
    let delay = to_raw_value(&delay_ms)?;
    let mut members: BTreeMap<String, &RawValue> = match serde_json::from_str(text) {
        Ok(members) => members,
        Err(_) => BTreeMap::from([("details".to_owned(), serde_json::from_str(text)?)]),
    };
    members.insert(MEMBER.to_owned(), &delay);
    serde_json::from_str(&serde_json::to_string(&members)?)
}

/// The delay that `error` requests in ms, or 0.
pub(crate) fn retry_after_ms(error: &TaskError) -> u64 {
    let Some(details) = &error.details else { return 0 };
    let read = |member: &str| {
        // Most details have no delay, and need not be parsed.
        let value = details.as_str().contains(member).then(|| details.value())?;
        u64::try_from(value.get(member).and_then(Value::as_i64)?).ok()
    };
    let header_ms = if error.code == "HTTP_ERROR" { read("retry_after_ms") } else { None };
    header_ms.or_else(|| read(MEMBER)).unwrap_or(0).min(DELAY_MS_MAX)
}
