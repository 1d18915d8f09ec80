//! Messages about requests that cannot be parsed.
//!
//! serde describes a failure in terms of Rust types. These messages name the field and use the terms of JSON.

use serde_json::error::Category;

/// Longest part of a request that a message quotes, in characters.
const QUOTE_CHARS_MAX: usize = 100;

/// Describes an invalid JSON body. `path` leads to the invalid value, such as `contracts[0].task_name`.
pub fn of_body(path: &str, error: &serde_json::Error) -> String {
    if error.classify() != Category::Data {
        return format!("the body is not valid JSON: {}", of_json(error));
    }
    let (message, position) = (error.to_string(), format!(" at line {} column {}", error.line(), error.column()));
    describe("field", path, message.strip_suffix(&position).unwrap_or(&message))
}

/// Describes an invalid query parameter.
pub(crate) fn of_query(path: &str, message: &str) -> String {
    describe("query parameter", path, message)
}

/// Describes text that is not JSON, with the position of the error.
pub fn of_json(error: &impl ToString) -> String {
    let message = error.to_string().replace("recursion limit exceeded", "nested deeper than 127 levels");
    match message.strip_prefix("EOF while parsing ") {
        Some(rest) => format!("it ends inside {rest}"),
        None => message,
    }
}

/// Describes an unknown field or query parameter, and lists the known ones.
pub fn unknown<'a>(noun: &str, name: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.map(|name| format!("`{name}`")).collect();
    let hint = match known.as_slice() {
        [] => "this route takes none".to_owned(),
        [one] => format!("expected {one}"),
        several => format!("expected one of {}", several.join(", ")),
    };
    format!("unknown {noun} `{}`; {hint}", quote(name))
}

fn describe(noun: &str, path: &str, message: &str) -> String {
    let path = quote(path.trim_start_matches('.'));
    let subject = if path.is_empty() { "the body".to_owned() } else { format!("`{path}`") };
    let named = |prefix: &str| message.strip_prefix(prefix).and_then(|rest| rest.strip_suffix('`'));
    let wrong = message.strip_prefix("invalid type: ").or_else(|| message.strip_prefix("invalid value: "));
    if let Some((found, expected)) = wrong.and_then(|wrong| wrong.rsplit_once(", expected ")) {
        let text = found.strip_prefix("string ").unwrap_or_default().trim_matches('"');
        let is_quoted = matches!(expected, "u32" | "u64") && text.parse::<u64>().is_ok();
        let advice = if is_quoted { "; remove the quotes" } else { "" };
        format!("{subject} must be {}, not {}{advice}", json_term(expected), json_term(found))
    } else if let Some((name, known)) = message.strip_prefix("unknown field `").and_then(unknown_field) {
        format!("unknown {noun} `{}`; {known}", quote(name))
    } else if let Some(name) = named("missing field `") {
        format!("`{path}{}{name}` is required", if path.is_empty() { "" } else { "." })
    } else if let Some(name) = named("duplicate field `") {
        format!("`{}` is given twice", quote(name))
    } else if message == "provided string was not `true` or `false`" {
        format!("{subject} must be true or false")
    } else {
        format!("{subject} is invalid: {}", quote(&of_json(&message)))
    }
}

/// Splits the rest of serde's message into the unknown name and a hint at the known ones.
fn unknown_field(rest: &str) -> Option<(&str, String)> {
    if let Some(name) = rest.strip_suffix("`, there are no fields") {
        return Some((name, "this route takes none".to_owned()));
    }
    rest.rsplit_once("`, expected ").map(|(name, known)| (name, format!("expected {known}")))
}

fn json_term(serde_term: &str) -> String {
    match serde_term.split_once(' ').unwrap_or((serde_term, "")) {
        ("sequence", "") | ("a", "sequence") => "a list".to_owned(),
        ("map", "") | ("struct", _) => "an object".to_owned(),
        ("u32", "") => format!("an integer from 0 to {}", u32::MAX),
        ("u64", "") => "an integer from 0".to_owned(),
        ("a", "boolean") => "true or false".to_owned(),
        ("string", text) => format!("the string {}", quote(text)),
        ("boolean", value) => value.replace('`', ""),
        ("integer" | "floating", value) => format!("the number {}", value.split('`').nth(1).unwrap_or(value)),
        _ => serde_term.to_owned(),
    }
}

fn quote(text: &str) -> String {
    text.char_indices().nth(QUOTE_CHARS_MAX).map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[derive(Debug, serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        #[allow(dead_code)]
        flag: bool,
    }

    proptest::proptest! {
        #[test]
        fn error_messages_stay_correct_and_short_for_any_quoted_input(
            text in "(é|`|\"|, expected |`, there are no fields| at line 1 column 2){1,40}"
        ) {
            let message = |body: serde_json::Value| {
                of_body("flag", &serde_json::from_str::<Body>(&body.to_string()).unwrap_err())
            };
            let (value, key) = (message(json!({"flag": text})), message(json!({text: true})));
            assert!(value.starts_with("`flag` must be true or false, not the string \""), "{value}");
            assert!(key.starts_with("unknown field `") && key.ends_with("`; expected `flag`"), "{key}");
            assert!(value.chars().count().max(key.chars().count()) < 2 * QUOTE_CHARS_MAX);
        }
    }
}
