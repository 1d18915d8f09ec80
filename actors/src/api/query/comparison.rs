//! Filters that compare an attribute with a bound or a prefix.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use workflow::internal::parse_rfc3339_ms;
use workflow::value::Value;

use crate::error::{Code, Error, Result};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Operator {
    Gt,
    Gte,
    Lt,
    Lte,
    Prefix,
}

impl Operator {
    const ALL: [Self; 5] = [Self::Gt, Self::Gte, Self::Lt, Self::Lte, Self::Prefix];

    fn name(self) -> &'static str {
        match self {
            Self::Gt => "gt",
            Self::Gte => "gte",
            Self::Lt => "lt",
            Self::Lte => "lte",
            Self::Prefix => "prefix",
        }
    }
}

/// A condition such as `amount.gt=100`. An attribute that is missing or has another type never matches.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Comparison {
    attribute: String,
    operator: Operator,
    operand: String,
}

impl Comparison {
    /// Parses a key of the form `ATTRIBUTE.OPERATOR`, and its operand.
    ///
    /// # Errors
    /// `INVALID_REQUEST`.
    pub fn parse(key: &str, operand: &str) -> Result<Self> {
        let invalid = |why: &str| Err(Error::new(Code::InvalidRequest, format!("the filter on {key:?} {why}")));
        let (attribute, name) = key.split_once('.').unwrap_or((key, ""));
        match Operator::ALL.into_iter().find(|operator| operator.name() == name) {
            None => invalid("has an unknown comparison; use NAME.gt, NAME.gte, NAME.lt, NAME.lte or NAME.prefix"),
            Some(Operator::Prefix) if operand.is_empty() => invalid("needs at least one character"),
            Some(operator) if operator != Operator::Prefix && bound(operand).is_none() => {
                invalid("needs a number, or a time such as 2026-01-31T12:00:00Z")
            }
            Some(operator) => Ok(Self { attribute: attribute.to_owned(), operator, operand: operand.to_owned() }),
        }
    }

    /// The arguments of [`Self::parse`].
    pub(crate) fn to_pair(&self) -> (String, String) {
        (format!("{}.{}", self.attribute, self.operator.name()), self.operand.clone())
    }

    pub(crate) fn matches(&self, attributes: &BTreeMap<String, Value>) -> bool {
        let Some(value) = attributes.get(&self.attribute) else { return false };
        let accepts = match self.operator {
            Operator::Prefix => return value.as_str().is_some_and(|text| text.starts_with(&self.operand)),
            Operator::Gt => Ordering::is_gt,
            Operator::Gte => Ordering::is_ge,
            Operator::Lt => Ordering::is_lt,
            Operator::Lte => Ordering::is_le,
        };
        bound(&self.operand).and_then(|bound| compare(value, &bound)).is_some_and(accepts)
    }
}

fn bound(text: &str) -> Option<Value> {
    let whole = text.parse().ok().or_else(|| parse_rfc3339_ms(text)).map(Value::Int);
    whole.or_else(|| text.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Double))
}

fn compare(value: &Value, bound: &Value) -> Option<Ordering> {
    match (value, bound) {
        (Value::Int(value), Value::Int(bound)) => Some(value.cmp(bound)),
        (Value::Int(value), Value::Double(bound)) => (*value as f64).partial_cmp(bound),
        (Value::Double(value), Value::Int(bound)) => value.partial_cmp(&(*bound as f64)),
        (Value::Double(value), Value::Double(bound)) => value.partial_cmp(bound),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn integers_compare_exactly(value: i64, offset in -1..=1_i64) {
            let (attributes, bound) = ([("n".to_owned(), Value::Int(value))].into(), value.saturating_add(offset));
            let holds = |key| Comparison::parse(key, &bound.to_string()).unwrap().matches(&attributes);
            let expected = [value > bound, value >= bound, value < bound, value <= bound, false, false];
            assert_eq!(["n.gt", "n.gte", "n.lt", "n.lte", "n.prefix", "m.gte"].map(holds), expected);
        }

        #[test]
        fn accepted_text_is_stored_unchanged(key in "[a.]{0,3}(gt|lte|prefix|é)", operand in "[-0-9.eé]{0,5}") {
            if let Ok(comparison) = Comparison::parse(&key, &operand) {
                assert_eq!(comparison.to_pair(), (key, operand));
            }
        }
    }
}
