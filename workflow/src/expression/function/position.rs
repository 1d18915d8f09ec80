//! Functions of positions in strings and lists. A position in a string counts Unicode scalar values from 0.

use super::{list, text_in, whole_in, wrong};
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::expression::operator::equal;
use crate::value::Value;

/// The byte offset of the position that an argument gives. The end of the text is a valid position.
fn offset_in(text: &str, arguments: &[Value], place: usize, name: &str) -> Result<Option<usize>, EvalError> {
    if place >= arguments.len() {
        return Ok(None);
    }
    let position = whole_in(arguments, place, name)?;
    let mut offsets = text.char_indices().map(|(offset, _)| offset).chain([text.len()]);
    match usize::try_from(position).ok().and_then(|position| offsets.nth(position)) {
        Some(offset) => Ok(Some(offset)),
        None => {
            let length = text.chars().count();
            Err(EvalError::new(format!("{name}(): the position {position} is outside a string of length {length}")))
        }
    }
}

/// The position at a byte offset, or -1.
fn position_at(text: &str, offset: Option<usize>) -> Value {
    offset.map_or(Value::Int(-1), |offset| Value::from(text[..offset].chars().count()))
}

pub(super) fn char_at(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "charAt")?;
    meter.bytes(text.len())?;
    let start = offset_in(text, arguments, 1, "charAt")?.unwrap_or(0);
    Ok(Value::from(text[start..].chars().take(1).collect::<String>()))
}

pub(super) fn substring(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    let text = text_in(arguments, 0, "substring")?;
    meter.text_of(text.len())?;
    let start = offset_in(text, arguments, 1, "substring")?.unwrap_or(0);
    let end = offset_in(text, arguments, 2, "substring")?.unwrap_or(text.len());
    text.get(start..end).map(Value::from).ok_or_else(|| EvalError::new("substring(): the start is after the end"))
}

/// The first occurrence in a list, or in a string at or after a position.
pub(super) fn index_of(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    if let [Value::List(_), _] = arguments {
        return list::index_of(arguments, meter);
    }
    let (text, part) = (text_in(arguments, 0, "indexOf")?, text_in(arguments, 1, "indexOf")?);
    meter.bytes(text.len() + part.len())?;
    let start = offset_in(text, arguments, 2, "indexOf")?.unwrap_or(0);
    Ok(position_at(text, text[start..].find(part).map(|offset| start + offset)))
}

/// The last occurrence in a list, or in a string at or before a position.
pub(super) fn last_index_of(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    if let [Value::List(list), wanted] = arguments {
        for (index, value) in list.iter().enumerate().rev() {
            if equal(value, wanted, meter)? {
                return Ok(Value::from(index));
            }
        }
        return Ok(Value::Int(-1));
    }
    let (text, part) = (text_in(arguments, 0, "lastIndexOf")?, text_in(arguments, 1, "lastIndexOf")?);
    meter.bytes(text.len() + part.len())?;
    let start = offset_in(text, arguments, 2, "lastIndexOf")?.unwrap_or(text.len());
    let end = (0..=text.len().min(start + part.len())).rfind(|end| text.is_char_boundary(*end)).unwrap_or(0);
    Ok(position_at(text, text[..end].rfind(part)))
}

pub(super) fn reverse(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    match arguments.first().unwrap_or(&Value::Null) {
        Value::String(text) => {
            meter.text_of(text.len())?;
            Ok(Value::from(text.chars().rev().collect::<String>()))
        }
        Value::List(list) => {
            meter.list_of(list.len())?;
            Ok(Value::list(list.iter().rev().cloned()))
        }
        other => Err(wrong("reverse", "a string or a list", other)),
    }
}
