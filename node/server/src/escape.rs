//! Makes text safe to print on a terminal.
//!
//! Ids, messages, reasons and payloads come from other people. Printed raw, they could move the cursor, change colours,
//! forge a line or reverse the text around them.

use std::fmt::Write as _;

/// Replaces control characters, line separators and bidirectional controls with JSON escapes.
///
/// Backslashes are not escaped. Escaping twice therefore has no further effect, and an escaped JSON string keeps its
/// value.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            // Ignore the result, because writing to a string cannot fail.
            _ if is_unsafe(character) => _ = write!(escaped, "\\u{:04x}", u32::from(character)),
            _ => escaped.push(character),
        }
    }
    escaped
}

/// Like [`escape`], but keeps line breaks and tabs, for formatted text such as JSON.
pub fn escape_keeping_layout(text: &str) -> String {
    let line = |line: &str| line.split('\t').map(escape).collect::<Vec<_>>().join("\t");
    // Drop carriage returns. This does not change a JSON value, because they can occur there only as whitespace.
    text.replace('\r', "").split('\n').map(line).collect::<Vec<_>>().join("\n")
}

fn is_unsafe(character: char) -> bool {
    let is_separator = matches!(character, '\u{2028}' | '\u{2029}');
    let is_bidi =
        matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    character.is_control() || is_separator || is_bidi
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_are_escaped_and_other_text_is_not() {
        let text = "a\x1b[2J\n\r\t\0\x7f\u{9b}\u{202e}\u{2066}\u{2028}";
        assert_eq!(escape(text), r"a\u001b[2J\n\r\t\u0000\u007f\u009b\u202e\u2066\u2028");
        let plain = "C:\\new é שלום 👩\u{200d}💻";
        assert_eq!(escape(plain), plain);
    }

    #[test]
    fn escaped_json_parses_to_the_same_value() {
        let every_character: String = ('\0'..=char::MAX).flat_map(|character| ['\\', character]).collect();
        let json = format!("[\r\n\t{}\n]", serde_json::to_string(&every_character).unwrap());
        let escaped = escape_keeping_layout(&json);
        assert!(!escaped.contains(|character| is_unsafe(character) && !matches!(character, '\n' | '\t')));
        assert!(serde_json::from_str::<[String; 1]>(&escaped).unwrap() == [every_character]);
    }
}
