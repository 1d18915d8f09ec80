//! Parses JSON bodies and payloads.

use std::collections::HashSet;
use std::fmt;

use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;
use workflow::value::Payload;

use crate::error::{Code, Error, Result};
use crate::parse_error;

/// Reads a body that must be one JSON object. `null` is read as `{}`, because typed clients send it for an unset body.
pub(super) fn object<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T> {
    match body.trim_ascii() {
        b"null" => any(b"{}"),
        [b'{', ..] => any(body),
        _ => Err(Error::new(Code::InvalidRequest, "the body is not a JSON object")),
    }
}

/// Reads a body of any JSON.
pub(super) fn any<'a, T: Deserialize<'a>>(body: &'a [u8]) -> Result<T> {
    serde_json::from_slice(body).map_err(|error| {
        // Parse the invalid body a second time to find the path of the bad field. The first parse does not track paths,
        // because tracking allocates.
        let tracked = serde_path_to_error::deserialize::<_, T>(&mut serde_json::Deserializer::from_slice(body));
        let path = tracked.err().map(|error| error.path().to_string()).unwrap_or_default();
        Error::new(Code::InvalidRequest, parse_error::of_body(&path, &error))
    })
}

/// A client's payload, kept byte for byte. Duplicate keys are refused, because JSON parsers disagree about them.
#[derive(Debug)]
pub(crate) struct Input(pub(crate) Payload);

impl Default for Input {
    fn default() -> Self {
        Self(Payload::parse("{}").unwrap_or_default())
    }
}

impl<'de> Deserialize<'de> for Input {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let raw = Box::<RawValue>::deserialize(deserializer)?;
        // Parse the payload first, because that limits the nesting depth before the recursive check for duplicate keys.
        let payload = Payload::parse(raw.get()).map_err(de::Error::custom)?;
        let mut reader = serde_json::Deserializer::from_str(raw.get());
        Unambiguous.deserialize(&mut reader).map_err(de::Error::custom)?;
        Ok(Self(payload))
    }
}

/// Reads a payload field that may be absent. Unlike `Option<Input>`, this keeps `null` as a payload.
pub(crate) fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Payload>, D::Error> {
    Input::deserialize(deserializer).map(|Input(payload)| Some(payload))
}

/// A visitor that accepts any JSON value unless one of its objects has a duplicate key.
struct Unambiguous;

impl<'de> DeserializeSeed<'de> for Unambiguous {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Unambiguous {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(Unambiguous)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let mut seen = HashSet::new();
        while let Some(key) = items.next_key::<String>()? {
            if seen.contains(&key) {
                return Err(de::Error::custom(format_args!("duplicate key {key:?} in an object")));
            }
            seen.insert(key);
            items.next_value_seed(Unambiguous)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        #[serde(default)]
        input: Input,
    }

    fn refused(body: &str) -> String {
        let error = object::<Body>(body.as_bytes()).unwrap_err();
        assert_eq!(error.code, Code::InvalidRequest);
        error.message
    }

    #[test]
    fn a_payload_is_kept_byte_for_byte() {
        let text = r#"{ "n": 9007199254740993, "d": 1.10, "e": 1e2 }"#;
        let body: Body = object(format!(r#"{{"input": {text}}}"#).as_bytes()).unwrap();
        assert_eq!(body.input.0.as_str(), text);
        assert_eq!(object::<Body>(b"{}").unwrap().input.0.as_str(), "{}");
        assert_eq!(object::<Body>(br#"{"input": null}"#).unwrap().input.0.as_str(), "null");
    }

    #[test]
    fn a_whole_body_can_be_read_as_a_payload() {
        for text in ["null", "\"a\"", "9007199254740993", "[1.10]", "{ \"a\": 1e2 }"] {
            assert_eq!(any::<Input>(format!(" {text}\n").as_bytes()).unwrap().0.as_str(), text);
        }
        for text in ["1 2", "{\"a\": 1, \"a\": 2}", "nul", "", "1e999"] {
            assert_eq!(any::<Input>(text.as_bytes()).unwrap_err().code, Code::InvalidRequest, "{text}");
        }
    }

    #[test]
    fn malformed_and_ambiguous_bodies_are_refused() {
        assert!(refused("[1]").contains("not a JSON object"));
        assert!(refused("").contains("not a JSON object"));
        assert!(refused("{\"colour\": 1}").contains("unknown field `colour`"));
        assert!(refused("{\"input\": 1, \"input\": 2}").contains("`input` is given twice"));
        assert!(refused("{\"input\": {\"a\": [{\"b\": 1, \"b\": 2}]}}").contains("duplicate key \"b\""));
        assert!(refused(&format!("{{\"input\": {}}}", "[".repeat(100_000))).contains("not valid JSON"), "cut off");
        let deep = format!("{{\"input\": {}{}}}", "[".repeat(10_000), "]".repeat(10_000));
        assert!(refused(&deep).contains("nested deeper than 127 levels"));
        assert!(refused("{\"input\": 1e999}").contains("number out of range"));
        assert!(refused("{} {}").contains("trailing"));
    }
}
