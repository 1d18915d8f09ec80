//! Warnings about parts of a JSON Schema that have no effect: unknown keywords and unchecked formats.

use super::{Report, numbers};
use crate::contract::is_known_format;
use crate::document::marked::{Entry, Marked, Tree};
use crate::suggestion::nearest;
use crate::value::pointer::join;

/// The keywords of JSON Schema 2020-12, and the two of older drafts that are still read.
const KEYWORDS: [&str; 61] = [
    "$anchor",
    "$comment",
    "$defs",
    "$dynamicAnchor",
    "$dynamicRef",
    "$id",
    "$ref",
    "$schema",
    "$vocabulary",
    "additionalItems",
    "additionalProperties",
    "allOf",
    "anyOf",
    "const",
    "contains",
    "contentEncoding",
    "contentMediaType",
    "contentSchema",
    "default",
    "definitions",
    "dependencies",
    "dependentRequired",
    "dependentSchemas",
    "deprecated",
    "description",
    "else",
    "enum",
    "example",
    "examples",
    "exclusiveMaximum",
    "exclusiveMinimum",
    "format",
    "if",
    "items",
    "maxContains",
    "maxItems",
    "maxLength",
    "maxProperties",
    "maximum",
    "minContains",
    "minItems",
    "minLength",
    "minProperties",
    "minimum",
    "multipleOf",
    "not",
    "nullable",
    "oneOf",
    "pattern",
    "patternProperties",
    "prefixItems",
    "properties",
    "propertyNames",
    "readOnly",
    "required",
    "then",
    "title",
    "type",
    "unevaluatedItems",
    "unevaluatedProperties",
    "uniqueItems",
];

/// The types of JSON Schema.
pub(super) const TYPES: [&str; 7] = ["string", "integer", "number", "boolean", "object", "array", "null"];

/// Warns about all unknown keywords at the top level of a schema, and about likely typos at any depth.
pub(super) fn check(schema: &Marked, path: &str, report: &mut Report) {
    report.is_draft_4 = schema.get("$schema").and_then(Marked::text).is_some_and(|uri| uri.contains("draft-04"));
    for entry in schema.entries() {
        if report.has_warned_enough() {
            return;
        }
        if !is_known(&entry.key) && nearest(&entry.key, KEYWORDS).is_none() {
            let (key, value) = (&entry.key, property(&entry.value));
            let message = format!(
                "`{key}` is not a JSON Schema keyword and has no effect; a property is written \
                 properties: {{{key}: {value}}}"
            );
            report.warn(entry.key_place, &join(path, key), message);
        }
    }
    check_subschemas(schema, path, report);
}

fn check_subschemas(schema: &Marked, path: &str, report: &mut Report) {
    numbers::check_schema(schema, path, report);
    format(schema, path, report);
    for entry in schema.entries() {
        if report.has_warned_enough() {
            return;
        }
        let at = join(path, &entry.key);
        if !is_known(&entry.key) {
            warn_if_typo(entry, &at, report);
            continue;
        }
        match entry.key.as_str() {
            "properties" | "patternProperties" | "$defs" | "definitions" | "dependentSchemas" => {
                for named in entry.value.entries() {
                    check_subschemas(&named.value, &join(&at, &named.key), report);
                }
            }
            "allOf" | "anyOf" | "oneOf" | "prefixItems" => {
                for (index, part) in entry.value.items().iter().enumerate() {
                    check_subschemas(part, &join(&at, index), report);
                }
            }
            "items"
            | "additionalProperties"
            | "contains"
            | "not"
            | "if"
            | "then"
            | "else"
            | "propertyNames"
            | "unevaluatedItems"
            | "unevaluatedProperties" => check_subschemas(&entry.value, &at, report),
            _ => {}
        }
    }
}

fn format(schema: &Marked, path: &str, report: &mut Report) {
    let Some((node, name)) = schema.get("format").and_then(|node| Some((node, node.text()?))) else { return };
    // Do not warn about an unknown `format` on a number: JSON Schema defines none for numbers, but OpenAPI does.
    let is_number = matches!(schema.get("type").and_then(Marked::text), Some("integer" | "number"));
    let message = match report.checks_formats {
        None if is_known_format(name) && !report.is_normal_form => format!(
            "`format: {name}` is not checked; add `check_formats: true` to the document to check it, or \
             `check_formats: false` to keep it as an annotation"
        ),
        Some(true) if !is_number && !is_known_format(name) => {
            format!("`{name}` is not a known format and is not checked; use one such as date-time, email, uri or uuid")
        }
        _ => return,
    };
    report.warn(node.place, &join(path, "format"), message);
}

fn warn_if_typo(entry: &Entry, path: &str, report: &mut Report) {
    if let Some(keyword) = nearest(&entry.key, KEYWORDS).filter(|_| !(report.is_draft_4 && entry.key == "id")) {
        let message =
            format!("`{}` is not a JSON Schema keyword and has no effect (did you mean `{keyword}`?)", entry.key);
        report.warn(entry.key_place, path, message);
    }
}

fn is_known(key: &str) -> bool {
    key.starts_with("x-") || key.starts_with('$') || KEYWORDS.contains(&key)
}

/// A suggested schema for a property that was written as `value`.
fn property(value: &Marked) -> String {
    match &value.tree {
        Tree::Text(text) if TYPES.contains(&text.as_str()) => format!("{{type: {text}}}"),
        _ => "{…}".to_owned(),
    }
}
