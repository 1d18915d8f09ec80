//! Functions of maps.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::wrong;
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::expression::normalize::too_deep;
use crate::value::{DEPTH_MAX, Value, estimated_bytes};

type Map = BTreeMap<Arc<str>, Value>;

fn map_in<'v>(arguments: &'v [Value], name: &str) -> Result<&'v Map, EvalError> {
    let value = arguments.first().unwrap_or(&Value::Null);
    value.as_map().ok_or_else(|| wrong(name, "a map", value))
}

/// Merges maps. For a duplicate key, the later map wins.
pub(super) fn merge(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let mut merged = BTreeMap::new();
    for argument in arguments {
        let entries = argument.as_map().ok_or_else(|| wrong("merge", "maps", argument))?;
        meter.list_of(merged.len() + entries.len())?;
        entries.keys().try_for_each(|key| meter.key(key))?;
        merged.extend(entries.iter().map(|(key, value)| (Arc::clone(key), value.clone())));
    }
    Ok(Value::from(merged))
}

/// As `merge`, but two maps under the same key are merged recursively.
pub(super) fn merge_deep(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let mut merged = Map::new();
    for argument in arguments {
        let entries = argument.as_map().ok_or_else(|| wrong("mergeDeep", "maps", argument))?;
        merge_into(&mut merged, entries, DEPTH_MAX, meter)?;
    }
    Ok(Value::from(merged))
}

fn merge_into(target: &mut Map, source: &Map, depth_left: usize, meter: &mut Meter) -> Result<(), EvalError> {
    let depth_left = depth_left.checked_sub(1).ok_or_else(too_deep)?;
    for (key, value) in source {
        meter.map_entry(key)?;
        if let (Some(Value::Map(inner)), Value::Map(entries)) = (target.get_mut(key), value) {
            // Always charge for a copy, because the cost must not depend on whether the map is shared.
            meter.list_of(inner.len())?;
            merge_into(Arc::make_mut(inner), entries, depth_left, meter)?;
        } else {
            target.insert(Arc::clone(key), value.clone());
        }
    }
    Ok(())
}

/// The map without some keys, given as strings or lists of strings.
pub(super) fn without(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let map = map_in(arguments, "without")?;
    meter.list_of(map.len())?;
    let mut kept = map.clone();
    for key in arguments.iter().skip(1).flat_map(|keys| keys.as_list().unwrap_or(std::slice::from_ref(keys))) {
        let key = key.as_str().ok_or_else(|| wrong("without", "strings", key))?;
        meter.map_entry(key)?;
        kept.remove(key);
    }
    Ok(Value::from(kept))
}

pub(super) fn keys(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let map = map_in(arguments, "keys")?;
    meter.list_of(map.len())?;
    Ok(Value::list(map.keys().cloned().map(Value::String)))
}

/// The values of a map, in the order of their keys.
pub(super) fn values(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let map = map_in(arguments, "values")?;
    meter.list_of(map.len())?;
    Ok(Value::list(map.values().cloned()))
}

/// A list of {key, value}, in the order of the keys.
pub(super) fn entries(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let map = map_in(arguments, "entries")?;
    meter.list_of(map.len().saturating_mul(3))?;
    meter.budget().memory(map.len().saturating_mul(estimated_bytes(r#"{"key":0,"value":0}"#)))?;
    Ok(Value::list(
        map.iter().map(|(key, value)| Value::map([("key", Value::String(Arc::clone(key))), ("value", value.clone())])),
    ))
}
