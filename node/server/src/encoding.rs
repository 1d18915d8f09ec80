//! Decodes text as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark.

use std::borrow::Cow;

/// Bytes that are not text in a supported encoding.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}")]
pub struct Error {
    problem: &'static str,
    /// The text before the first invalid byte.
    pub valid: String,
}

/// Decodes bytes to text, and removes a byte order mark.
///
/// UTF-16 without a byte order mark is recognized by a zero byte in its first character. This works because any JSON
/// text starts with an ASCII character.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, Error> {
    match bytes {
        [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] | [1..=0x7F, 0, 0, 0, ..] | [0, 0, 0, 1..=0x7F, ..] => {
            Err(Error { problem: "UTF-32 is not supported", valid: String::new() })
        }
        [0xFF, 0xFE, rest @ ..] | rest @ [1..=0x7F, 0, ..] => utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xFE, 0xFF, rest @ ..] | rest @ [0, 1..=0x7F, ..] => utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        [0xEF, 0xBB, 0xBF, rest @ ..] | rest => std::str::from_utf8(rest).map(Cow::Borrowed).map_err(|error| Error {
            problem: "invalid UTF-8",
            valid: String::from_utf8_lossy(&rest[..error.valid_up_to()]).into_owned(),
        }),
    }
}

/// Encodes `text` so that it can follow `existing`.
pub fn encode_like(existing: &[u8], text: &str) -> Vec<u8> {
    match existing {
        [0xFF, 0xFE, ..] | [1..=0x7F, 0, ..] => text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        [0xFE, 0xFF, ..] | [0, 1..=0x7F, ..] => text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        _ => text.into(),
    }
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, Error> {
    let (pairs, odd) = bytes.as_chunks();
    let mut text = String::with_capacity(pairs.len());
    let mut characters = char::decode_utf16(pairs.iter().copied().map(unit));
    let decoded = characters.try_for_each(|character| character.map(|character| text.push(character)));
    if decoded.is_ok() && odd.is_empty() { Ok(text) } else { Err(Error { problem: "invalid UTF-16", valid: text }) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_supported_encoding_gives_the_same_text() {
        for text in ["", "7", "{\"city\": \"Köln 🚀\"}\r\n"] {
            for mark in ["", "\u{feff}"] {
                let marked = format!("{mark}{text}");
                let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
                let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
                for bytes in [marked.as_bytes(), &little, &big] {
                    assert_eq!(decode(bytes).as_deref(), Ok(text), "{bytes:?}");
                }
            }
        }
    }

    #[test]
    fn an_error_names_the_encoding_and_keeps_the_valid_part() {
        for (bytes, problem, valid) in [
            (&b"ab\xF6"[..], "invalid UTF-8", "ab"),
            (b"\xFF\xFEa\0b", "invalid UTF-16", "a"),
            (b"\xFF\xFEa\0\x3D\xD8", "invalid UTF-16", "a"),
            (b"\xFF\xFE\0\0a\0\0\0", "UTF-32 is not supported", ""),
        ] {
            assert_eq!(decode(bytes), Err(Error { problem, valid: valid.to_owned() }));
        }
    }
}
