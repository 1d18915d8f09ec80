//! Filters that compare an attribute with a bound, a prefix or a list of values.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use workflow::internal::parse_rfc3339_ms;
use workflow::value::Value;

use crate::error::{Code, Error, Result};

/// In a list of values, the name that stands for every attribute.
pub const ANY_ATTRIBUTE: &str = "*";
/// Maximum values in a list.
const VALUES_MAX: usize = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Operator {
    Gt,
    Gte,
    Lt,
    Lte,
    Prefix,
    In,
}

impl Operator {
    const ALL: [Self; 6] = [Self::Gt, Self::Gte, Self::Lt, Self::Lte, Self::Prefix, Self::In];

    fn name(self) -> &'static str {
        match self {
            Self::Gt => "gt",
            Self::Gte => "gte",
            Self::Lt => "lt",
            Self::Lte => "lte",
            Self::Prefix => "prefix",
            Self::In => "in",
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
            None => {
                invalid("has an unknown comparison; use NAME.gt, NAME.gte, NAME.lt, NAME.lte, NAME.prefix or NAME.in")
            }
            Some(Operator::In) if list(operand).is_none() => invalid(&format!(
                "needs a JSON array of 1 to {VALUES_MAX} strings, numbers or booleans, such as [\"a\",\"b\"]"
            )),
            Some(operator) if operator != Operator::In && attribute == ANY_ATTRIBUTE => {
                invalid("needs the name of an attribute")
            }
            Some(Operator::Prefix) if operand.is_empty() => invalid("needs at least one character"),
            Some(Operator::Gt | Operator::Gte | Operator::Lt | Operator::Lte) if bound(operand).is_none() => {
                invalid("needs a number, or a time such as 2026-01-31T12:00:00Z")
            }
            Some(operator) => Ok(Self { attribute: attribute.to_owned(), operator, operand: operand.to_owned() }),
        }
    }

    /// The arguments of [`Self::parse`].
    pub(crate) fn to_pair(&self) -> (String, String) {
        (format!("{}.{}", self.attribute, self.operator.name()), self.operand.clone())
    }

    /// The attribute and the text of each value, if this is a list of values.
    pub(crate) fn as_list(&self) -> Option<(&str, Vec<String>)> {
        (self.operator == Operator::In).then(|| (self.attribute.as_str(), list(&self.operand).unwrap_or_default()))
    }

    pub(crate) fn matches(&self, attributes: &BTreeMap<String, Value>) -> bool {
        match self.attribute.as_str() {
            ANY_ATTRIBUTE => attributes.values().any(|value| self.accepts(value)),
            name => attributes.get(name).is_some_and(|value| self.accepts(value)),
        }
    }

    fn accepts(&self, value: &Value) -> bool {
        let accepts = match self.operator {
            Operator::In => return list(&self.operand).into_iter().flatten().any(|text| denotes(&text, value)),
            Operator::Prefix => return value.as_str().is_some_and(|text| text.starts_with(&self.operand)),
            Operator::Gt => Ordering::is_gt,
            Operator::Gte => Ordering::is_ge,
            Operator::Lt => Ordering::is_lt,
            Operator::Lte => Ordering::is_le,
        };
        bound(&self.operand).and_then(|bound| compare(value, &bound)).is_some_and(accepts)
    }
}

fn list(text: &str) -> Option<Vec<String>> {
    use serde_json::Value as Json;
    let items = serde_json::from_str::<Vec<Json>>(text).ok().filter(|items| (1..=VALUES_MAX).contains(&items.len()))?;
    let text = |item| match item {
        Json::String(text) => Some(text),
        Json::Number(_) | Json::Bool(_) => Some(item.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    };
    items.into_iter().map(text).collect()
}

/// True if a filter for one value would match.
fn denotes(text: &str, value: &Value) -> bool {
    match value {
        Value::String(string) => **string == *text,
        Value::Bool(flag) => text.parse() == Ok(*flag),
        _ => {
            let number = Value::from_json(text).ok().or_else(|| parse_rfc3339_ms(text).map(Value::Int));
            number.and_then(|number| compare(value, &number)) == Some(Ordering::Equal)
        }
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
        fn list_matches_exactly_its_values(
            values in proptest::collection::vec("[a,\"\\\\é]{0,3}", 1..4),
            text in "[a,]{0,2}",
        ) {
            let attributes = [("s".to_owned(), Value::from(text.as_str()))].into();
            let list = serde_json::json!(values).to_string();
            let holds = |key| Comparison::parse(key, &list).unwrap().matches(&attributes);
            assert_eq!(["s.in", "*.in", "t.in"].map(holds), [values.contains(&text), values.contains(&text), false]);
        }

        #[test]
        fn accepted_text_is_stored_unchanged(key in "[a.]{0,3}(gt|lte|prefix|é)", operand in "[-0-9.eé]{0,5}") {
            if let Ok(comparison) = Comparison::parse(&key, &operand) {
                assert_eq!(comparison.to_pair(), (key, operand));
            }
        }
    }
}
