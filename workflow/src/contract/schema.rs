//! Static checks of a schema: its size, references and patterns.

use std::collections::{HashMap, HashSet};

use jsonschema::meta;
use serde_json::Value as Json;

use super::compile_budget::Patterns;
use super::references::References;
use super::{ContractFault, dialect};
use crate::value::pointer::join;

/// Maximum faults reported for one schema.
const FAULTS_MAX: usize = 20;

/// Maximum subschemas in one schema.
const PARTS_MAX: usize = 10_000;

/// Maximum patterns in one schema, and in one document. Compiling one may take milliseconds.
pub(super) const PATTERNS_MAX: usize = 500;

/// Maximum length of a chain of subschemas that apply to one value. It bounds the recursion.
const CHAIN_MAX: usize = 100;

/// Maximum subschemas that validating one value may visit.
const VISITS_MAX: usize = 1_000;

/// Keywords that hold one schema.
const ONE: [&str; 13] = [
    "items",
    "contains",
    "additionalProperties",
    "unevaluatedProperties",
    "unevaluatedItems",
    "propertyNames",
    "not",
    "if",
    "then",
    "else",
    "contentSchema",
    "additionalItems",
    "dependencies",
];
/// Keywords that hold a list of schemas.
const LIST: [&str; 4] = ["allOf", "anyOf", "oneOf", "prefixItems"];
/// Keywords that hold schemas by name.
const NAMED: [&str; 5] = ["properties", "patternProperties", "$defs", "definitions", "dependentSchemas"];
/// Keywords whose subschemas apply to the same value as their parent schema.
pub(super) const IN_PLACE: [&str; 8] = ["allOf", "anyOf", "oneOf", "not", "if", "then", "else", "dependentSchemas"];

/// The errors in `schema`, up to [`FAULTS_MAX`].
pub(super) fn faults(schema: &Json, compiled: &mut Patterns<'_>) -> Vec<ContractFault> {
    if !(schema.is_object() || schema.is_boolean()) {
        let message = "a JSON Schema is an object or a boolean".to_owned();
        return vec![ContractFault { pointer: String::new(), message }];
    }
    let mut found = Vec::new();
    if dialect::of(schema).is_none() {
        let message = format!("unknown dialect; use draft-04, draft-06, draft-07, 2019-09 or {}", dialect::DEFAULT);
        found.push(ContractFault::new("/$schema", message));
    }
    let mut parts = 0;
    each(schema, &mut |_, _| parts += 1);
    if parts > PARTS_MAX || patterns(schema) > PATTERNS_MAX {
        let message = format!("too big: a schema has at most {PARTS_MAX} parts and {PATTERNS_MAX} patterns");
        return vec![ContractFault::new("", message)];
    }
    let references = References::of(schema);
    each(schema, &mut |pointer, part| {
        if found.len() < FAULTS_MAX {
            part_faults(&references, compiled, pointer, part, &mut found);
        }
    });
    if found.is_empty() {
        let validator = meta::options();
        if let Err(error) = validator.validate(schema) {
            let pointer = error.instance_path().as_str();
            found.push(ContractFault::new(pointer, format!("{error}{}", dialect::hint(schema, pointer))));
        }
    }
    if found.is_empty() {
        check_recursion(schema, &mut found);
    }
    found.truncate(FAULTS_MAX);
    found
}

/// The number of patterns in a schema.
pub(super) fn patterns(schema: &Json) -> usize {
    let mut patterns = 0;
    each(schema, &mut |_, part| {
        patterns += usize::from(part.get("pattern").is_some());
        patterns += part.get("patternProperties").and_then(Json::as_object).map_or(0, serde_json::Map::len);
    });
    patterns
}

fn part_faults(
    references: &References<'_>,
    compiled: &mut Patterns<'_>,
    pointer: &str,
    part: &Json,
    found: &mut Vec<ContractFault>,
) {
    for keyword in ["$ref", "$dynamicRef"] {
        let Some(target) = part.get(keyword).and_then(Json::as_str) else { continue };
        let (resource, fragment) = target.split_once('#').unwrap_or((target, ""));
        let at = format!("{pointer}/{keyword}");
        if !resource.is_empty() && references.resource(part, resource).is_none() {
            found
                .push(ContractFault::new(&at, format!("refers outside this schema, which is never fetched: {target}")));
        } else if resource.is_empty()
            && fragment.starts_with('/')
            && !references.has_ids()
            && references.resolve(part, target).is_none()
        {
            found.push(ContractFault::new(&at, format!("refers to nothing: {target}")));
        }
    }
    let patterns = part.get("pattern").and_then(Json::as_str).map(|text| ("pattern".to_owned(), text));
    let keys = part.get("patternProperties").and_then(Json::as_object);
    let keys = keys.into_iter().flatten().map(|(key, _)| (format!("patternProperties/{}", escaped(key)), key.as_str()));
    for (at, text) in patterns.into_iter().chain(keys) {
        if let Err(message) = compiled.compile(text) {
            found.push(ContractFault::new(&format!("{pointer}/{at}"), message));
        }
    }
}

/// The size of the tree of subschemas that apply to a single value.
#[derive(Clone, Copy)]
struct Reach {
    /// The length of the longest chain of subschemas.
    length: usize,
    /// The number of visits without short-circuiting. A subschema that is referenced twice counts twice.
    visits: usize,
}

/// Reports cycles and overlong chains of subschemas for one value, whose validation would never end or take too long.
fn check_recursion(root: &Json, found: &mut Vec<ContractFault>) {
    let (mut known, references) = (HashMap::new(), References::of(root));
    each(root, &mut |pointer, part| {
        if found.is_empty()
            && let Err(message) = reach(&references, part, &mut Vec::new(), &mut known)
        {
            found.push(ContractFault::new(pointer, message));
        }
    });
}

fn reach<'a>(
    references: &References<'a>,
    part: &'a Json,
    open: &mut Vec<*const Json>,
    known: &mut HashMap<*const Json, Reach>,
) -> Result<Reach, String> {
    let here = std::ptr::from_ref(part);
    if open.contains(&here) {
        return Err("refers to itself without end".to_owned());
    }
    if let Some(reach) = known.get(&here) {
        return Ok(*reach);
    }
    let mut all = Reach { length: 1, visits: 1 };
    open.push(here);
    let mut next: Vec<&Json> = references.target(part).into_iter().collect();
    next.extend(in_place(part));
    for part in next {
        // Check the chain limit before recursing, so that the limit also bounds this function's stack use.
        if open.len() >= CHAIN_MAX {
            return Err(format!("a chain of more than {CHAIN_MAX} schemas about one value"));
        }
        let further = reach(references, part, open, known)?;
        all = Reach { length: all.length.max(further.length + 1), visits: all.visits.saturating_add(further.visits) };
    }
    open.pop();
    if all.length > CHAIN_MAX {
        return Err(format!("a chain of more than {CHAIN_MAX} schemas about one value"));
    }
    if all.visits > VISITS_MAX {
        return Err(format!("too costly: checking one value may take more than {VISITS_MAX} schemas"));
    }
    known.insert(here, all);
    Ok(all)
}

/// The subschemas of `part` that apply to the same value.
fn in_place(part: &Json) -> Vec<&Json> {
    let mut all: Vec<&Json> = Vec::new();
    for keyword in IN_PLACE {
        match part.get(keyword) {
            Some(Json::Array(list)) => all.extend(list),
            Some(Json::Object(named)) if keyword == "dependentSchemas" => all.extend(named.values()),
            Some(one) => all.push(one),
            None => {}
        }
    }
    all
}

/// Visits `schema` and all its subschemas. The values of `const`, `enum`, `default` and `examples` are not schemas.
pub(super) fn each<'a>(schema: &'a Json, visit: &mut impl FnMut(&str, &'a Json)) {
    each_at(schema, "", dialect::is_older(schema), visit);
}

fn each_at<'a>(schema: &'a Json, pointer: &str, is_older: bool, visit: &mut impl FnMut(&str, &'a Json)) {
    let Json::Object(members) = schema else { return };
    visit(pointer, schema);
    for (keyword, value) in members {
        let at = join(pointer, keyword);
        let has_older_form = is_older && (keyword == "dependencies" || (keyword == "items" && value.is_array()));
        match value {
            Json::Object(_) if ONE.contains(&keyword.as_str()) && !has_older_form => {
                each_at(value, &at, is_older, visit)
            }
            Json::Array(list) if LIST.contains(&keyword.as_str()) || has_older_form => {
                for (index, part) in list.iter().enumerate() {
                    each_at(part, &join(&at, index), is_older, visit);
                }
            }
            Json::Object(named) if NAMED.contains(&keyword.as_str()) || has_older_form => {
                for (name, part) in named {
                    each_at(part, &join(&at, name), is_older, visit);
                }
            }
            _ => {}
        }
    }
}

/// True if any subschema has a default.
pub(super) fn mentions_default(schema: &Json) -> bool {
    let mut mentions = false;
    each(schema, &mut |_, part| mentions |= part.get("default").is_some());
    mentions
}

/// A copy of `schema` that rejects undeclared top-level properties, where L1 requires it.
pub(super) fn closed(schema: &Json) -> Json {
    let (mut parts, mut seen) = (Vec::new(), HashSet::new());
    let references = References::of(schema);
    same_value(&references, schema, &mut parts, &mut seen);
    let is_single = parts.len() == 1;
    parts.retain(|part| !references.is_only_reference(part));
    let says = |keyword: &str| parts.iter().any(|part| part.get(keyword).is_some());
    let declares = parts
        .iter()
        .any(|part| part.get("properties").and_then(Json::as_object).is_some_and(|properties| !properties.is_empty()));
    let mut closed = schema.clone();
    if !declares || says("additionalProperties") || says("unevaluatedProperties") {
        return closed;
    }
    if let Json::Object(members) = &mut closed {
        // If other subschemas apply to the same value, use `unevaluatedProperties`, because `additionalProperties`
        // would ignore the properties that they declare.
        let keyword = if is_single { "additionalProperties" } else { "unevaluatedProperties" };
        members.insert(keyword.to_owned(), Json::Bool(false));
    }
    closed
}

/// Collects `part` and all its subschemas that apply to the same value.
fn same_value<'a>(
    references: &References<'a>,
    part: &'a Json,
    parts: &mut Vec<&'a Json>,
    seen: &mut HashSet<*const Json>,
) {
    if !seen.insert(std::ptr::from_ref(part)) {
        return;
    }
    parts.push(part);
    let mut next: Vec<&Json> = references.target(part).into_iter().collect();
    for keyword in IN_PLACE.into_iter().filter(|keyword| *keyword != "not") {
        match part.get(keyword) {
            Some(Json::Array(list)) => next.extend(list),
            Some(Json::Object(named)) if keyword == "dependentSchemas" => next.extend(named.values()),
            Some(one) => next.push(one),
            None => {}
        }
    }
    for part in next {
        same_value(references, part, parts, seen);
    }
}

pub(super) fn escaped(segment: &str) -> String {
    segment.replace('~', "~0").replace('/', "~1")
}
