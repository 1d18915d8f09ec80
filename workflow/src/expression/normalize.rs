//! Normalizes the result of an expression: whole doubles become integers; size, depth and finiteness are checked.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::EvalError;
use super::meter::{BYTES_MAX, too_big};
use crate::collect::CollectTree;
use crate::value::text::{BLOCK_BYTES, is_plain};
use crate::value::{DEPTH_MAX, Value, whole};

/// Normalizes a result. Unchanged parts are shared, not copied.
pub(super) fn normalize(value: &Value) -> Result<Value, EvalError> {
    size(value)?;
    Ok(with_integers(value))
}

/// The value with whole doubles as integers. Its [`size`] must have been checked.
pub(super) fn with_integers(value: &Value) -> Value {
    normal(value).unwrap_or_else(|| value.clone())
}

/// The length of a value's JSON text in bytes. Doubles are slightly overestimated.
///
/// # Errors
///
/// The value exceeds [`BYTES_MAX`] or [`DEPTH_MAX`], or holds a double that is not finite. The walk stops at the limit,
/// because a value with shared parts can print far larger than it is in memory.
pub(super) fn size(value: &Value) -> Result<usize, EvalError> {
    let mut bytes = 0;
    measure(value, DEPTH_MAX, &mut bytes)?;
    Ok(bytes)
}

fn measure(value: &Value, depth_left: usize, bytes: &mut usize) -> Result<(), EvalError> {
    let container = matches!(value, Value::List(_) | Value::Map(_));
    if container && depth_left == 0 {
        return Err(too_deep());
    }
    *bytes += match value {
        Value::Null | Value::Bool(true) => 4,
        Value::Bool(false) => 5,
        Value::Int(integer) => integer_length(*integer),
        Value::Double(double) if !double.is_finite() => return Err(EvalError::new("a number beyond a double")),
        Value::Double(double) => whole(*double).map_or(DOUBLE_LENGTH, integer_length),
        Value::String(text) => text_length(text),
        // Count the brackets and commas. An empty container has only its two brackets.
        Value::List(values) => 1 + values.len().max(1),
        Value::Map(entries) => 1 + entries.len().max(1),
    };
    if *bytes > BYTES_MAX {
        return Err(too_big());
    }
    match value {
        Value::List(values) => values.iter().try_for_each(|value| measure(value, depth_left - 1, bytes)),
        Value::Map(entries) => entries.iter().try_for_each(|(key, value)| {
            *bytes += text_length(key) + 1;
            measure(value, depth_left - 1, bytes)
        }),
        _ => Ok(()),
    }
}

pub(super) fn too_deep() -> EvalError {
    EvalError::new(format!("a value nested more than {DEPTH_MAX} levels deep"))
}

/// The maximum length of a printed double, such as `-2.2250738585072014e-308`.
const DOUBLE_LENGTH: usize = 24;

fn integer_length(integer: i64) -> usize {
    let digits = integer.unsigned_abs().checked_ilog10().map_or(1, |digits| digits as usize + 1);
    digits + usize::from(integer < 0)
}

/// The length of a string as JSON, with quotes and escapes.
fn text_length(text: &str) -> usize {
    let blocks = text.as_bytes().chunks(BLOCK_BYTES).filter(|block| !is_plain(block));
    let escapes = blocks.flatten().map(|byte| match byte {
        b'"' | b'\\' | b'\n' | b'\r' | b'\t' | 0x08 | 0x0c => 1,
        0..=0x1f => 5,
        _ => 0,
    });
    2 + text.len() + escapes.sum::<usize>()
}

/// The value with whole doubles as integers; `None` if it has none.
fn normal(value: &Value) -> Option<Value> {
    match value {
        Value::Double(double) => whole(*double).map(Value::Int),
        Value::List(values) => {
            // Visit each element only once: two visits per level would take exponential time.
            let mut elements = values.iter().enumerate();
            let (first, changed) = elements.find_map(|(place, value)| Some((place, normal(value)?)))?;
            let mut normalised = values[..first].to_vec();
            normalised.push(changed);
            normalised.extend(elements.map(|(_, value)| normal(value).unwrap_or_else(|| value.clone())));
            Some(Value::from(normalised))
        }
        Value::Map(entries) => {
            let changed = entries.iter().filter_map(|(key, value)| Some((Arc::clone(key), normal(value)?)));
            let changed = changed.collect_tree::<BTreeMap<_, _>>();
            if changed.is_empty() {
                return None;
            }
            let mut normalised = BTreeMap::clone(entries);
            normalised.extend(changed);
            Some(Value::from(normalised))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn size_equals_the_json_length() {
        for text in ["null", "[]", "{}", "[1,-20,true,false]", r#"{"a":"b\n\u0001","ä":[{}]}"#, "-9223372036854775808"]
        {
            let value = Value::from_json(text).unwrap();
            assert_eq!(size(&value).unwrap(), value.to_json().len(), "{text}");
        }
    }

    #[test]
    fn unchanged_parts_are_shared() {
        let value = Value::from_json(r#"{"a":[1,2.5],"b":[1.0,"x"]}"#).unwrap();
        let left = normalize(&value).unwrap();
        assert_eq!(left.to_json(), r#"{"a":[1,2.5],"b":[1,"x"]}"#);
        assert!(matches!(left.get("b").unwrap().index(0), Some(Value::Int(1))));
        let (Value::List(before), Value::List(after)) = (value.get("a").unwrap(), left.get("a").unwrap()) else {
            panic!("lists")
        };
        assert!(Arc::ptr_eq(before, after));
    }

    #[test]
    fn non_finite_and_oversized_values_are_refused() {
        assert!(normalize(&Value::Double(f64::INFINITY)).is_err());
        assert!(normalize(&Value::list([Value::Double(f64::NAN)])).is_err());
        let nested = |depth: usize| (0..depth).fold(Value::Null, |inner, _| Value::list([inner]));
        assert!(Value::from_json(&normalize(&nested(DEPTH_MAX)).unwrap().to_json()).is_ok());
        assert!(normalize(&nested(DEPTH_MAX + 1)).is_err());
        let doubled = (0..60).fold(Value::from("x"), |inner, _| Value::list([inner.clone(), inner]));
        assert!(normalize(&doubled).is_err());
    }
}
