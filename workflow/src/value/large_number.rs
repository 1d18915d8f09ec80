//! Numbers that a double cannot hold exactly.

use serde_json::Value as Json;

/// The largest integer that canonical JSON can carry: doubles represent all integers up to it exactly.
pub(crate) const INTEGER_MAX: i64 = 1 << 53;

/// True if a value contains a number beyond 2^53. -2^63 does not count: a double holds it exactly, and earlier releases
/// accept and hash it as one.
pub(crate) fn has_large_number(json: &Json) -> bool {
    match json {
        Json::Number(number) => match number.as_i64() {
            Some(integer) => integer != i64::MIN && !(-INTEGER_MAX..=INTEGER_MAX).contains(&integer),
            None => {
                number.as_f64().is_some_and(|double| double.abs() > INTEGER_MAX as f64 && double != i64::MIN as f64)
            }
        },
        Json::Array(items) => items.iter().any(has_large_number),
        Json::Object(members) => members.values().any(has_large_number),
        _ => false,
    }
}
