//! `div` and CEL's math library. Only operations that IEEE 754 defines exactly are offered, so all platforms agree.

use std::cmp::Ordering;

use super::convert::integral;
use super::{whole_in, wrong};
use crate::expression::EvalError;
use crate::expression::meter::Meter;
use crate::expression::node::Operator;
use crate::expression::operator::{arithmetic, exact, order};
use crate::value::Value;

fn number_in(arguments: &[Value], place: usize, name: &str) -> Result<f64, EvalError> {
    let value = arguments.get(place).unwrap_or(&Value::Null);
    value.as_f64().ok_or_else(|| wrong(name, "a number", value))
}

/// The quotient without its fraction, whether the numbers are integers or doubles.
pub(super) fn div(arguments: &[Value], _: &mut Meter) -> Result<Value, EvalError> {
    let operand = |place: usize| {
        let double = number_in(arguments, place, "div")?;
        Ok(arguments.get(place).and_then(Value::as_i64).map_or(Value::Double(double), Value::Int))
    };
    Ok(match arithmetic(Operator::Divide, &operand(0)?, &operand(1)?)? {
        Value::Double(quotient) => integral(quotient.trunc()),
        integer => integer,
    })
}

pub(super) fn greatest(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    extreme(arguments, "math.greatest", Ordering::Greater, meter)
}

pub(super) fn least(arguments: &[Value], meter: &mut Meter) -> Result<Value, EvalError> {
    extreme(arguments, "math.least", Ordering::Less, meter)
}

/// The greatest or least number, as `wanted` selects, among the arguments or in a single list. The first wins a tie.
fn extreme(arguments: &[Value], name: &str, wanted: Ordering, meter: &mut Meter) -> Result<Value, EvalError> {
    let numbers = if let [Value::List(list)] = arguments { list.as_slice() } else { arguments };
    meter.elements(numbers.len())?;
    if let Some(other) = numbers.iter().find(|value| value.as_f64().is_none()) {
        return Err(wrong(name, "numbers", other));
    }
    let found = numbers.iter().reduce(|best, next| if order(next, best) == Some(wanted) { next } else { best });
    found.cloned().ok_or_else(|| EvalError::new(format!("{name}() needs at least one number")))
}

/// Applies `round`. The result is a double, as in CEL, so that `math.round(x * 100) / 100` is not an integer division.
/// An integer that no double can hold is returned as it is.
pub(super) fn rounded(arguments: &[Value], name: &str, round: fn(f64) -> f64) -> Result<Value, EvalError> {
    let result = Value::Double(round(number_in(arguments, 0, name)?));
    Ok(match arguments.first() {
        Some(integer @ Value::Int(_)) if *integer != result => integer.clone(),
        _ => result,
    })
}

pub(super) fn abs(arguments: &[Value], _: &mut Meter) -> Result<Value, EvalError> {
    match arguments.first() {
        Some(Value::Int(integer)) => Ok(exact(i128::from(*integer).abs())),
        _ => Ok(Value::Double(number_in(arguments, 0, "math.abs")?.abs())),
    }
}

pub(super) fn sign(arguments: &[Value], _: &mut Meter) -> Result<Value, EvalError> {
    if let Some(Value::Int(integer)) = arguments.first() {
        return Ok(Value::Int(integer.signum()));
    }
    let double = number_in(arguments, 0, "math.sign")?;
    Ok(Value::Double(if double == 0.0 { 0.0 } else { double.signum() }))
}

pub(super) fn sqrt(arguments: &[Value], _: &mut Meter) -> Result<Value, EvalError> {
    Ok(Value::Double(number_in(arguments, 0, "math.sqrt")?.sqrt()))
}

pub(super) fn classify(arguments: &[Value], name: &str, test: fn(f64) -> bool) -> Result<Value, EvalError> {
    Ok(Value::Bool(test(number_in(arguments, 0, name)?)))
}

pub(super) fn bitwise(arguments: &[Value], name: &str, combine: fn(i64, i64) -> i64) -> Result<Value, EvalError> {
    Ok(Value::Int(combine(whole_in(arguments, 0, name)?, whole_in(arguments, 1, name)?)))
}

pub(super) fn bit_not(arguments: &[Value], _: &mut Meter) -> Result<Value, EvalError> {
    Ok(Value::Int(!whole_in(arguments, 0, "math.bitNot")?))
}

/// A logical shift: it fills with zeros, and a shift by 64 or more bits gives 0.
pub(super) fn shift(arguments: &[Value], name: &str, shift: fn(u64, u32) -> Option<u64>) -> Result<Value, EvalError> {
    let (value, bits) = (whole_in(arguments, 0, name)?, whole_in(arguments, 1, name)?);
    if bits < 0 {
        return Err(EvalError::new(format!("{name}() cannot shift by a negative number")));
    }
    let shifted = u32::try_from(bits).ok().and_then(|bits| shift(value.cast_unsigned(), bits));
    Ok(Value::Int(shifted.unwrap_or(0).cast_signed()))
}
