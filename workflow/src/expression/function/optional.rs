//! Functions that make or read optionals.

use std::collections::BTreeMap;

use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::expression::scope::Operand;
use crate::value::Value;

type Evaluated<'a> = Result<Operand<'a>, EvalError>;

fn only(arguments: Vec<Operand<'_>>) -> Operand<'_> {
    arguments.into_iter().next().unwrap_or_else(Operand::null)
}

/// `optional.of(x)`, and `optional.none()` without an argument.
pub(super) fn of<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    Ok(Operand::optional(arguments.into_iter().next()))
}

/// An optional of the argument. It is empty for null, false, zero, and an empty string, list or map.
pub(super) fn of_non_zero_value<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    let operand = only(arguments).without_optional();
    let is_zero = match &operand {
        Operand::Value(Value::Null | Value::Bool(false)) => true,
        Operand::Value(Value::String(text)) => text.is_empty(),
        Operand::Value(Value::List(list)) => list.is_empty(),
        Operand::Value(Value::Map(map)) => map.is_empty(),
        Operand::Value(other) => other.as_i64() == Some(0),
        Operand::List(_) | Operand::View(_) => false,
    };
    Ok(Operand::optional((!is_zero).then_some(operand)))
}

pub(super) fn has_value<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    Ok(Operand::value(only(arguments).content("hasValue")?.is_some()))
}

pub(super) fn value<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    only(arguments).content("value")?.ok_or_else(|| EvalError::new("value() of an empty optional"))
}

pub(super) fn first<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    let (list, _) = list_in(arguments, "first")?;
    Ok(Operand::optional(element(&list, 0)))
}

pub(super) fn last<'a>(arguments: Vec<Operand<'a>>, _: &mut Meter) -> Evaluated<'a> {
    let (list, length) = list_in(arguments, "last")?;
    Ok(Operand::optional(element(&list, length.saturating_sub(1))))
}

/// The contents of a list of optionals.
pub(super) fn unwrap<'a>(arguments: Vec<Operand<'a>>, meter: &mut Meter) -> Evaluated<'a> {
    let (list, length) = list_in(arguments, "optional.unwrap")?;
    meter.list_of(length)?;
    contents((0..length).filter_map(|index| element(&list, index)), "optional.unwrap")
}

/// A list literal, from one optional per element.
pub(super) fn list<'a>(arguments: Vec<Operand<'a>>, meter: &mut Meter) -> Evaluated<'a> {
    meter.list_of(arguments.len())?;
    contents(arguments.into_iter(), "[?x]")
}

/// A map literal, from a key and an optional per entry.
pub(super) fn map<'a>(arguments: Vec<Operand<'a>>, meter: &mut Meter) -> Evaluated<'a> {
    let (mut map, mut arguments) = (BTreeMap::new(), arguments.into_iter());
    while let (Some(key), Some(optional)) = (arguments.next(), arguments.next()) {
        let Value::String(key) = key.into_value(meter)? else {
            return Err(EvalError::new("the key of a map is a string"));
        };
        meter.map_entry(&key)?;
        match optional.content("{?k: x}")? {
            Some(content) => map.insert(key, content.into_paid_value(meter)?),
            None => map.remove(&key),
        };
    }
    Ok(Operand::value(map))
}

fn contents<'a>(optionals: impl Iterator<Item = Operand<'a>>, user: &str) -> Evaluated<'a> {
    let contents = optionals.filter_map(|optional| optional.content(user).transpose());
    Ok(Operand::list(contents.collect::<Result<_, _>>()?))
}

/// The only argument, which must be a list, and its length.
fn list_in<'a>(arguments: Vec<Operand<'a>>, name: &str) -> Result<(Operand<'a>, usize), EvalError> {
    let list = only(arguments).without_optional();
    match list.list_length() {
        Some(length) => Ok((list, length)),
        None => Err(EvalError::new(format!("{name}() needs a list, not {}", list.kind()))),
    }
}

fn element<'a>(list: &Operand<'a>, index: usize) -> Option<Operand<'a>> {
    match list {
        Operand::List(elements) => elements.get(index).cloned(),
        Operand::Value(value) => value.index(index).cloned().map(Operand::Value),
        Operand::View(_) => None,
    }
}
