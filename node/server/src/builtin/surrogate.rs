//! Replaces unpaired UTF-16 surrogates in JSON escapes. Servers produce them when they cut a string in the middle of an
//! emoji.

use std::borrow::Cow;

/// Length of `\uXXXX`.
const ESCAPE_BYTES: usize = 6;

/// Replaces the escape of each unpaired surrogate with `\ufffd`, the replacement character.
pub(super) fn replace_unpaired(json: &str) -> Cow<'_, str> {
    let (mut repaired, mut at) = (Cow::Borrowed(json), 0);
    while let Some(offset) = json.as_bytes().get(at..).and_then(|rest| rest.iter().position(|byte| *byte == b'\\')) {
        at += offset;
        at += match (code_unit(json, at), code_unit(json, at + ESCAPE_BYTES)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => 2 * ESCAPE_BYTES,
            (Some(0xd800..=0xdfff), _) => {
                repaired.to_mut().replace_range(at..at + ESCAPE_BYTES, r"\ufffd");
                ESCAPE_BYTES
            }
            // Skip the escaped character too, because it may be another backslash.
            _ => 2,
        };
    }
    repaired
}

/// The value of the `\uXXXX` escape at a byte offset.
fn code_unit(json: &str, at: usize) -> Option<u16> {
    u16::from_str_radix(json.get(at..at + ESCAPE_BYTES)?.strip_prefix(r"\u")?, 16).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn valid_and_malformed_escapes_are_left_unchanged() {
        for json in [r#""\\ud83d""#, r#""\ud83d\ude00\n\u00e9""#, r#""\ud83"#, r#""\é\ud8é3""#, "\\"] {
            assert_eq!(replace_unpaired(json), json);
        }
    }

    proptest! {
        #[test]
        fn replacement_matches_lossy_utf16_decoding(units in prop::collection::vec(0xd7f0..0xe010_u16, 0..8)) {
            let escapes: String = units.iter().map(|unit| format!(r"\u{unit:04X}")).collect();
            let read: String = serde_json::from_str(&replace_unpaired(&format!(r#""\\{escapes}""#))).unwrap();
            prop_assert_eq!(read, format!(r"\{}", String::from_utf16_lossy(&units)));
        }
    }
}
