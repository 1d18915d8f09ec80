//! Text about the keys of limits, their holders and their waiters.

use std::collections::BTreeSet;

use orbit_client::limits::{KeyUsage, LimitWait, Permit};

use super::{Output, time};

/// Maximum keys that [`print_waits`] describes.
const WAITS_MAX: usize = 5;
/// Maximum holders on one line.
const HOLDERS_MAX: usize = 5;

/// A key as a JSON string, so that spaces and an empty key are visible.
pub(crate) fn quoted(key: &str) -> String {
    serde_json::Value::from(key).to_string()
}

/// The number of held permits, such as `2 of 5`.
pub(crate) fn held(key: &KeyUsage) -> String {
    key.concurrency.map_or_else(|| key.held.to_string(), |concurrency| format!("{} of {concurrency}", key.held))
}

/// The counts of a key, and its rate.
pub(crate) fn counts(key: &KeyUsage) -> String {
    let rate = key.rate.as_ref().map(|rate| format!(", rate {rate}")).unwrap_or_default();
    let next = key.next_grant_at_ms.map(|at_ms| format!(", next at {}", time::seconds(at_ms))).unwrap_or_default();
    format!("{} held, {} waiting{rate}{next}", held(key), key.waiting)
}

/// The first holders of a key. `None` if there are none that the caller may see.
pub(crate) fn holders(key: &KeyUsage) -> Option<String> {
    let name = |Permit { execution_id, unit, .. }: &Permit| {
        unit.as_ref().map_or_else(|| execution_id.clone(), |unit| format!("{execution_id} {unit}"))
    };
    let names: Vec<_> = key.holders.iter().take(HOLDERS_MAX).map(name).collect();
    (!names.is_empty()).then(|| match key.held.saturating_sub(names.len() as u64) {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    })
}

/// Prints a paragraph with the counts and holders of each distinct key. Prints nothing if there are no waits.
pub(crate) fn print_waits<'a>(output: &mut Output, waits: impl IntoIterator<Item = &'a LimitWait>) {
    let mut seen = BTreeSet::new();
    let waits: Vec<_> = waits.into_iter().filter(|&wait| seen.insert((&wait.name, &wait.key))).collect();
    if !waits.is_empty() {
        output.line("");
    }
    for wait in waits.iter().take(WAITS_MAX) {
        let key = if wait.key.is_empty() { String::new() } else { format!(", key {}", quoted(&wait.key)) };
        let counts = wait.usage.as_ref().map(|usage| format!(": {}", counts(usage))).unwrap_or_default();
        output.field("limit", [format!("{}{key}{counts}", wait.name)]);
        output.field("key error", wait.key_error.clone());
        output.field("held by", wait.usage.as_ref().and_then(holders));
    }
    if let Some(next) = waits.get(WAITS_MAX) {
        output.line(format_args!("and more keys: `orbit limit show {}`", next.name));
    }
}
