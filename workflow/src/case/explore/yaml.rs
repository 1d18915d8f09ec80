//! Writes a case as YAML that reads back unchanged, and is safe to print on a terminal.

use std::collections::BTreeMap;

use serde_json::Value as Json;
use serde_json::value::RawValue;

use crate::case::file::is_payload;

/// The fields of a generated case, in order.
const FIELDS: [&str; 18] = [
    "name",
    "workflow",
    "input",
    "starts",
    "mocks",
    "signals",
    "cancel",
    "pause",
    "resume",
    "redrive",
    "rerun",
    "migrate",
    "restart",
    "until",
    "took_effect",
    "harmless",
    "checks",
    "invariants",
];
/// Words that some YAML version does not read as a string.
const KEYWORDS: [&str; 12] = ["true", "false", "null", "yes", "no", "on", "off", "y", "n", "nan", "inf", "infinity"];

/// A list with one case. Payloads in `case` are strings of JSON.
pub(super) fn case(case: &Json) -> String {
    let mut lines = Vec::new();
    for field in FIELDS {
        match &case[field] {
            Json::Null => {}
            Json::Array(items) if items.is_empty() && field != "took_effect" => {}
            Json::Object(members) if !members.is_empty() => {
                lines.push(format!("{field}:"));
                lines.extend(
                    members.iter().map(|(name, it)| format!("  {}: {}", string(name), flow(it, &[field, name]))),
                );
            }
            value => lines.push(format!("{field}: {}", flow(value, &[field]))),
        }
    }
    format!("- {}\n", lines.join("\n  "))
}

fn flow(value: &Json, path: &[&str]) -> String {
    match value {
        Json::String(json) if is_payload(path) => payload(json),
        Json::String(text) => string(text),
        Json::Array(items) if items.len() == 1 && matches!(path, ["mocks", _] | ["cancel"]) => flow(&items[0], path),
        Json::Array(items) => list(items.iter().map(|item| flow(item, path))),
        Json::Object(members) => {
            let mut members: Vec<_> = members.iter().collect();
            members.sort_by_key(|(name, _)| !["when", "after_event", "line"].contains(&name.as_str()));
            map(members.into_iter().map(|(name, member)| (name, flow(member, &[path, &[name]].concat()))))
        }
        scalar => scalar.to_string(),
    }
}

/// Converts JSON text. Numbers keep their notation.
fn payload(json: &str) -> String {
    if let Ok(members) = serde_json::from_str::<BTreeMap<String, &RawValue>>(json) {
        map(members.iter().map(|(name, member)| (name, payload(member.get()))))
    } else if let Ok(items) = serde_json::from_str::<Vec<&RawValue>>(json) {
        list(items.iter().map(|item| payload(item.get())))
    } else {
        serde_json::from_str::<String>(json).map_or_else(|_| json.trim().to_owned(), |text| string(&text))
    }
}

fn list(items: impl Iterator<Item = String>) -> String {
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

fn map<'n>(members: impl Iterator<Item = (&'n String, String)>) -> String {
    format!("{{{}}}", members.map(|(name, value)| format!("{}: {value}", string(name))).collect::<Vec<_>>().join(", "))
}

fn string(text: &str) -> String {
    let is_word = text.starts_with(|first: char| first.is_ascii_alphabetic())
        && text.ends_with(|last: char| last.is_ascii_alphanumeric())
        && !KEYWORDS.iter().any(|word| text.eq_ignore_ascii_case(word));
    let is_duration = text.starts_with(|first: char| first.is_ascii_digit())
        && text.ends_with(['d', 'h', 'm', 's'])
        && text.chars().all(|it| it.is_ascii_digit() || "dhms".contains(it));
    if is_duration || is_word && text.chars().all(|it| it.is_ascii_alphanumeric() || " ._-@".contains(it)) {
        return text.to_owned();
    }
    let escaped = text.chars().map(|character| match character {
        '"' | '\\' => format!("\\{character}"),
        '\n' => "\\n".to_owned(),
        _ if character == '\'' || character.escape_debug().len() == 1 => character.to_string(),
        '\0'..='\u{ffff}' => format!("\\u{:04x}", u32::from(character)),
        _ => format!("\\U{:08x}", u32::from(character)),
    });
    format!("\"{}\"", escaped.collect::<String>())
}
