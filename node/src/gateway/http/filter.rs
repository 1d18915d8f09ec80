//! Which executions are wanted: the parameters of a list, and the `filter` of a batch.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use chrono::DateTime;
use orbit_actors::api::{ListExecutions, StatusWord};
use orbit_actors::error::{Code, Error, Result};
use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

use super::number::Number;

/// What a filter may name; behind `attr.` stands the name of an attribute.
const NAMES: [&str; 10] =
    ["status", "workflow", "version", "since", "until", "attention", "limit", "cursor", "attr", "attr.NAME"];

fn invalid(message: impl Into<String>) -> Error {
    Error::new(Code::InvalidRequest, message)
}

/// As it was written, read by [`Filter::request`].
#[derive(Debug, Default)]
pub(super) struct Filter {
    status: Option<String>,
    workflow: Option<String>,
    version: Option<String>,
    since: Option<String>,
    until: Option<String>,
    attention: Option<String>,
    attributes: BTreeMap<String, String>,
    pub(super) limit: Option<Number>,
    pub(super) cursor: Option<String>,
}

impl Filter {
    fn add_attribute<E: de::Error>(&mut self, name: &str, value: String) -> Result<(), E> {
        match self.attributes.insert(name.to_owned(), value) {
            None => Ok(()),
            Some(_) => Err(E::custom(format_args!("duplicate field `attr.{name}`"))),
        }
    }

    pub(super) fn request(self) -> Result<ListExecutions> {
        let attention = match self.attention.as_deref() {
            None | Some("false") => false,
            Some("true") => true,
            Some(other) => return Err(invalid(format!("`attention` is {other:?}; expected true or false"))),
        };
        Ok(ListExecutions {
            status: self.status.as_deref().map(status).transpose()?,
            workflow: self.workflow,
            version: self.version,
            since_ms: self.since.as_deref().map(|text| moment("since", text)).transpose()?,
            until_ms: self.until.as_deref().map(|text| moment("until", text)).transpose()?,
            attention,
            attributes: self.attributes,
            limit: 0,
            cursor: self.cursor,
        })
    }
}

/// The statuses of executions.
const STATUSES: [StatusWord; 7] = ["RUNNING", "PAUSED", "COMPLETED", "FAILED", "CANCELLED", "TIMED_OUT", "CONTINUED"];

/// A status in any case.
pub(crate) fn status(text: &str) -> Result<StatusWord> {
    let known = STATUSES.into_iter().find(|known| known.eq_ignore_ascii_case(text));
    known.ok_or_else(|| invalid(format!("`status` is {text:?}; expected one of {}", STATUSES.join(", "))))
}

/// Milliseconds since 1970, or RFC 3339.
fn moment(field: &str, text: &str) -> Result<u64> {
    if !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit()) {
        return Ok(text.parse().unwrap_or(u64::MAX));
    }
    let time = DateTime::parse_from_rfc3339(text).map_err(|_| {
        invalid(format!("`{field}` is {text:?}; expected ms since 1970, or a time such as 2026-01-31T12:00:00Z"))
    })?;
    Ok(u64::try_from(time.timestamp_millis()).unwrap_or(0))
}

/// By hand, for serde cannot both refuse what is unknown and take any name behind `attr.`.
impl<'de> Deserialize<'de> for Filter {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Reader)
    }
}

struct Reader;

impl<'de> Visitor<'de> for Reader {
    type Value = Filter;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of filters")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Filter, A::Error> {
        let (mut filter, mut seen) = (Filter::default(), BTreeSet::new());
        while let Some(name) = members.next_key::<String>()? {
            if name != "attr" && !seen.insert(name.clone()) {
                return Err(de::Error::custom(format_args!("duplicate field `{name}`")));
            }
            let mut optional = || members.next_value::<Option<Word>>().map(|word| word.map(|word| word.0));
            match name.as_str() {
                "status" => filter.status = optional()?,
                "workflow" => filter.workflow = optional()?,
                "version" => filter.version = optional()?,
                "since" => filter.since = optional()?,
                "until" => filter.until = optional()?,
                "attention" => filter.attention = optional()?,
                "cursor" => filter.cursor = optional()?,
                "limit" => filter.limit = members.next_value()?,
                "attr" => {
                    for (name, value) in members.next_value::<Option<Pairs>>()?.into_iter().flat_map(|pairs| pairs.0) {
                        filter.add_attribute(&name, value)?;
                    }
                }
                other => {
                    let name = other.strip_prefix("attr.").ok_or_else(|| de::Error::unknown_field(other, &NAMES))?;
                    // Null is refused: no typed client leaves this key unset, and dropping it would widen a batch.
                    filter.add_attribute(name, members.next_value::<Word>()?.0)?;
                }
            }
        }
        Ok(filter)
    }
}

/// The value of `attr`: `NAME:VALUE`, or a list of those.
struct Pairs(Vec<(String, String)>);

impl<'de> Deserialize<'de> for Pairs {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(PairsReader)
    }
}

struct PairsReader;

impl<'de> Visitor<'de> for PairsReader {
    type Value = Pairs;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one or more strings of the form NAME:VALUE")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Pairs, E> {
        let (name, value) = text.split_once(':').ok_or_else(|| E::invalid_value(de::Unexpected::Str(text), &self))?;
        Ok(Pairs(vec![(name.to_owned(), value.to_owned())]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Pairs, A::Error> {
        let mut pairs = Vec::new();
        while let Some(text) = items.next_element::<String>()? {
            pairs.extend(PairsReader.visit_str::<A::Error>(&text)?.0);
        }
        // A list that came out empty by mistake must not widen a batch.
        if pairs.is_empty() {
            return Err(de::Error::invalid_value(de::Unexpected::Other("an empty list"), &self));
        }
        Ok(Pairs(pairs))
    }
}

/// A text, or a JSON number or truth value as the text that a query would have for it.
struct Word(String);

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WordReader)
    }
}

struct WordReader;

impl Visitor<'_> for WordReader {
    type Value = Word;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, a number, true or false")
    }

    fn visit_str<E>(self, text: &str) -> Result<Word, E> {
        Ok(Word(text.to_owned()))
    }

    fn visit_bool<E>(self, value: bool) -> Result<Word, E> {
        Ok(Word(value.to_string()))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Word, E> {
        Ok(Word(number.to_string()))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Word, E> {
        Ok(Word(number.to_string()))
    }

    fn visit_f64<E>(self, number: f64) -> Result<Word, E> {
        // With its exponent, and with `.0` where it is whole.
        Ok(Word(format!("{number:?}")))
    }
}

#[cfg(test)]
mod tests {
    use super::super::query::read;
    use super::*;

    fn filter(query: &str) -> Result<ListExecutions> {
        read::<Filter>(&format!("/v1/executions?{query}").parse().unwrap())?.request()
    }

    #[test]
    fn filters_are_read() {
        let times = "since=5&until=1970-01-01T00:00:01Z";
        let query = format!("status=running&workflow=w&version=1.0.0&{times}&attention=true&attr.who=a+b&attr.n=");
        let all = filter(&query);
        let expected = ListExecutions {
            status: Some("RUNNING"),
            workflow: Some("w".into()),
            version: Some("1.0.0".into()),
            since_ms: Some(5),
            until_ms: Some(1_000),
            attention: true,
            attributes: [("who".into(), "a b".into()), ("n".into(), "".into())].into(),
            ..ListExecutions::default()
        };
        assert_eq!(all, Ok(expected));
        let page = read::<Filter>(&"/x?limit=99999999999999999999999&cursor=c".parse().unwrap()).unwrap();
        assert_eq!((page.limit, page.cursor.as_deref()), (Some(Number(u64::MAX)), Some("c")));
    }

    proptest::proptest! {
        #[test]
        fn all_spellings_of_an_attribute_filter_agree(
            attributes in proptest::collection::btree_map("[a-z_]{1,4}", "[a-z:&=+%, é]{0,8}", 1..5)
        ) {
            let encode = |pairs: Vec<(String, String)>| serde_urlencoded::to_string(pairs).unwrap();
            let pairs: Vec<_> = attributes.iter().map(|(name, value)| format!("{name}:{value}")).collect();
            let dotted = attributes.iter().map(|(name, value)| (format!("attr.{name}"), value.clone())).collect();
            let repeated = pairs.iter().map(|pair| ("attr".to_owned(), pair.clone())).collect();
            let body = serde_json::json!({"attr": pairs}).to_string();
            let expected = Ok(ListExecutions { attributes, ..ListExecutions::default() });
            assert_eq!(filter(&encode(dotted)), expected);
            assert_eq!(filter(&encode(repeated)), expected);
            assert_eq!(serde_json::from_str::<Filter>(&body).unwrap().request(), expected);
        }
    }

    #[test]
    fn what_is_not_known_is_refused_by_name() {
        for (query, name) in [
            ("status=asleep", "status"),
            ("since=yesterday", "since"),
            ("until=", "until"),
            ("attention=yes", "attention"),
            ("limit=-1", "limit"),
            ("limit=1.5", "limit"),
            ("limit=", "limit"),
            ("colour=red", "colour"),
            ("status=RUNNING&status=FAILED", "status"),
            ("attr.a=1&attr.b=1&attr.a=2", "`attr.a`"),
            ("attr=1", "NAME:VALUE"),
            ("attr=a:1&attr=a:2", "`attr.a`"),
            ("attr=a:1&attr.a=1", "`attr.a`"),
        ] {
            let error = filter(query).unwrap_err();
            assert!(error.code == Code::InvalidRequest && error.message.contains(name), "{query}: {error}");
        }
    }

    #[test]
    fn as_json_a_filter_may_have_numbers_and_truth_values() {
        let read = |text: &str| serde_json::from_str::<Filter>(text);
        let filter = read(r#"{"since": 5, "attention": true, "attr.n": -7, "attr.x": 1.5, "attr.w": "a"}"#).unwrap();
        let attributes = [("n", "-7"), ("w", "a"), ("x", "1.5")].map(|(name, value)| (name.into(), value.into()));
        let expected = ListExecutions {
            since_ms: Some(5),
            attention: true,
            attributes: attributes.into(),
            ..ListExecutions::default()
        };
        assert_eq!(filter.request(), Ok(expected));
        for (text, said) in [
            (r#"{"attr.a": null}"#, "a string, a number"),
            (r#"{"attr": []}"#, "an empty list"),
            (r#"{"status": null, "status": "running"}"#, "`status`"),
            (r#"{"attr.a": [1]}"#, "a string, a number"),
            (r#"{"attr.a": 1, "attr.a": 1}"#, "`attr.a`"),
            (r#"["status"]"#, "an object of filters"),
        ] {
            let error = read(text).unwrap_err().to_string();
            assert!(error.contains(said), "{text}: {error}");
        }
    }
}
