//! Functions of strings.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};

use super::{DURATION_COST_PER_BYTE, limit_in, text_in};
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::expression::text::{parse_duration_ms, parse_timestamp_ms};
use crate::value::Value;

pub(super) fn base64(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "base64")?;
    meter.text_of(text.len().div_ceil(3) * 4)?;
    Ok(Value::from(STANDARD.encode(text)))
}

/// The digest in hexadecimal.
pub(super) fn sha256(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "sha256")?;
    meter.steps(1)?;
    meter.bytes(text.len())?;
    Ok(Value::from(hex::encode(Sha256::digest(text))))
}

/// Parses a duration into milliseconds.
pub(super) fn duration(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "duration")?;
    meter.bytes(text.len())?;
    meter.budget().work(text.len(), DURATION_COST_PER_BYTE)?;
    let ms = parse_duration_ms(text).and_then(|ms| i64::try_from(ms).ok());
    ms.map(Value::Int).ok_or_else(|| EvalError::new("duration() needs a text like 250ms, 1.5s or 1h30m"))
}

/// Parses a timestamp into milliseconds since 1970.
pub(super) fn timestamp(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "timestamp")?;
    meter.bytes(text.len())?;
    let ms = parse_timestamp_ms(text).map(Value::Int);
    ms.ok_or_else(|| EvalError::new("timestamp() needs an RFC 3339 text like 2026-01-31T12:00:00Z"))
}

pub(super) fn starts_with(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let (text, part) = (text_in(arguments, 0, "startsWith")?, text_in(arguments, 1, "startsWith")?);
    meter.bytes(part.len())?;
    Ok(Value::Bool(text.starts_with(part)))
}

pub(super) fn ends_with(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let (text, part) = (text_in(arguments, 0, "endsWith")?, text_in(arguments, 1, "endsWith")?);
    meter.bytes(part.len())?;
    Ok(Value::Bool(text.ends_with(part)))
}

pub(super) fn contains(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let (text, part) = (text_in(arguments, 0, "contains")?, text_in(arguments, 1, "contains")?);
    meter.bytes(text.len() + part.len())?;
    Ok(Value::Bool(text.contains(part)))
}

/// Splits at each separator, or into characters if the separator is empty.
pub(super) fn split(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let (text, separator) = (text_in(arguments, 0, "split")?, text_in(arguments, 1, "split")?);
    meter.bytes(text.len())?;
    if separator.is_empty() {
        meter.list_of(text.chars().count())?;
        return Ok(Value::list(text.chars().map(|c| Value::from(c.encode_utf8(&mut [0; 4]) as &str))));
    }
    if separator.len() > text.len() {
        // Skip the search: the separator cannot occur, and reading it would be work that is not charged.
        return meter.list_of(1).map(|()| Value::list([Value::from(text)]));
    }
    meter.list_of(text.matches(separator).count() + 1)?;
    Ok(Value::list(text.split(separator).map(Value::from)))
}

/// `split` with a limit on the number of parts. The last part is the rest of the text.
pub(super) fn split_at_most(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let (text, separator) = (text_in(arguments, 0, "split")?, text_in(arguments, 1, "split")?);
    let limit = limit_in(arguments, 2, "split")?;
    meter.bytes(text.len() + separator.len())?;
    if !separator.is_empty() {
        meter.list_of(text.splitn(limit, separator).count())?;
        return Ok(Value::list(text.splitn(limit, separator).map(Value::from)));
    }
    let count = text.chars().count().min(limit);
    meter.list_of(count)?;
    let parts = text.char_indices().zip(1..=count).map(|((start, character), number)| {
        Value::from(if number == count { &text[start..] } else { &text[start..start + character.len_utf8()] })
    });
    Ok(Value::list(parts))
}

pub(super) fn lower_ascii(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "lowerAscii")?;
    meter.text_of(text.len())?;
    Ok(Value::from(text.to_ascii_lowercase()))
}

pub(super) fn upper_ascii(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "upperAscii")?;
    meter.text_of(text.len())?;
    Ok(Value::from(text.to_ascii_uppercase()))
}

/// Replaces all occurrences, or up to a limit. An empty search string matches before, between and after the characters.
pub(super) fn replace(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "replace")?;
    let (part, by) = (text_in(arguments, 1, "replace")?, text_in(arguments, 2, "replace")?);
    let limit = limit_in(arguments, 3, "replace")?;
    meter.bytes(text.len())?;
    // Skip the search if `part` is longer than the text, because reading `part` is work that is not charged.
    let count = if part.len() > text.len() { 0 } else { text.matches(part).take(limit).count() };
    meter.text_of((text.len() - count * part.len()).saturating_add(count.saturating_mul(by.len())))?;
    Ok(Value::from(if count == 0 { text.to_owned() } else { text.replacen(part, by, count) }))
}

pub(super) fn trim(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "trim")?;
    meter.text_of(text.len())?;
    Ok(Value::from(text.trim()))
}
