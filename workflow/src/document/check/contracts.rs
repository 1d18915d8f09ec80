//! The JSON Schemas of a document must compile, and have no external references.

use serde_json::Value as Json;

use super::Report;
use super::schemas::{self, TYPES};
use crate::contract::{Contract, Formats, PATTERNS_MAX, ignored_keywords};
use crate::document::marked::{Marked, Tree};
use crate::value::pointer::join;

/// Maximum notes about the ignored keywords of one schema.
const IGNORED_KEYWORDS_MAX: usize = 100;

pub(super) fn check(document: &Marked, report: &mut Report) {
    let mut patterns = 0;
    let mut schema = |node: Option<&Marked>, path: &str, report: &mut Report| {
        let Some(node) = node.filter(|node| matches!(node.tree, Tree::Map(_) | Tree::Boolean(_))) else { return };
        let json = node.to_json();
        let before = patterns;
        patterns += Contract::patterns(&json);
        if patterns <= PATTERNS_MAX {
            check_one(node, &json, path, report);
        } else if before <= PATTERNS_MAX {
            let message = format!("too many patterns: the schemas of a document have at most {PATTERNS_MAX} in all");
            report.fault(node.place, path, message);
        }
    };
    for field in ["input", "output"] {
        schema(document.get(field), &join("", field), report);
    }
    for entry in document.get("signals").into_iter().flat_map(Marked::entries) {
        schema(Some(&entry.value), &join("/signals", &entry.key), report);
    }
    for section in ["tasks", "functions"] {
        for entry in document.get(section).into_iter().flat_map(Marked::entries) {
            let path = join(&join("", section), &entry.key);
            for field in ["input", "output"] {
                schema(entry.value.get(field), &join(&path, field), report);
            }
        }
    }
}

fn check_one(node: &Marked, json: &Json, path: &str, report: &mut Report) {
    schemas::check(node, path, report);
    for (pointer, message) in ignored_keywords(json).into_iter().take(IGNORED_KEYWORDS_MAX) {
        report.note(node.place_of(&pointer), &format!("{path}{pointer}"), message);
    }
    let Err(faults) = Contract::compile_within(json, Formats::Ignored, &mut report.patterns.schemas) else { return };
    for fault in faults {
        let place = node.place_of(&fault.pointer);
        let path = format!("{path}{}", fault.pointer);
        match unknown_type(json, &fault.pointer) {
            Some(written) => {
                let message = format!("`{written}` is not a JSON Schema type: {}", TYPES.join(", "));
                report.misnamed(place, &path, message, written, TYPES);
            }
            None => report.fault(place, path, fault.message),
        }
    }
}

/// The value at `pointer`, if it is a `type` that JSON Schema does not define.
fn unknown_type<'a>(schema: &'a Json, pointer: &str) -> Option<&'a str> {
    let written = schema.pointer(pointer)?.as_str()?;
    (pointer.ends_with("/type") && !TYPES.contains(&written)).then_some(written)
}
