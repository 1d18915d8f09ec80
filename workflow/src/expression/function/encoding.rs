//! Encodings of strings: Base64, percent-encoding and CEL's string literals.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::{convert, text_in, wrong};
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::value::Value;

/// Everything but the unreserved characters of RFC 3986.
const RESERVED_IN_URLS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Decodes Base64, with or without padding. There is no bytes type, so the result must be UTF-8.
pub(super) fn base64_decode(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "base64.decode")?;
    meter.text_of(text.len())?;
    let engine = if text.ends_with('=') { &STANDARD } else { &STANDARD_NO_PAD };
    // Use our own messages instead of the library's, because histories record them and they must not change.
    let bytes = engine.decode(text).map_err(|_| EvalError::new("base64.decode() needs a Base64 text"))?;
    String::from_utf8(bytes).map(Value::from).map_err(|_| EvalError::new("base64.decode(): the result is not UTF-8"))
}

/// Encodes one path segment or query value. Numbers and booleans are printed first.
pub(super) fn url_encode(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    if let Some(other @ (Value::Null | Value::List(_) | Value::Map(_))) = arguments.first() {
        return Err(wrong("urlEncode", "a string, a number or a boolean", other));
    }
    let printed = convert::string(arguments, meter)?;
    let text = printed.as_str().unwrap_or_default();
    meter.bytes(text.len())?;
    let mut encoded = String::new();
    utf8_percent_encode(text, RESERVED_IN_URLS).try_for_each(|piece| meter.append(&mut encoded, piece))?;
    Ok(Value::from(encoded))
}

/// The text as a CEL string literal in double quotes.
pub(super) fn quote(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "strings.quote")?;
    let (mut quoted, mut buffer) = (String::from('"'), [0; 4]);
    for character in text.chars() {
        let piece = match character {
            '\u{7}' => r"\a",
            '\u{8}' => r"\b",
            '\u{c}' => r"\f",
            '\n' => r"\n",
            '\r' => r"\r",
            '\t' => r"\t",
            '\u{b}' => r"\v",
            '\\' => r"\\",
            '"' => "\\\"",
            other => other.encode_utf8(&mut buffer),
        };
        meter.append(&mut quoted, piece)?;
    }
    meter.append(&mut quoted, "\"")?;
    Ok(Value::from(quoted))
}
