//! Converts HTTP requests to protobuf messages, and protobuf messages to JSON responses, so that one handler serves
//! both HTTP and gRPC.
//!
//! This is not the canonical JSON mapping of protobuf, which renames fields, quotes 64-bit integers and encodes bytes
//! as base64. It follows the conventions of Orbit's HTTP API:
//!
//! - A path parameter fills the field of the same name. If there is none, it fills the first field whose name ends with
//!   the parameter's name (`execution_id` for `{id}`). The other fields come from the body, or from the query string if
//!   the route has no body.
//! - The fields of a message in [`FLATTENED`] are at the top level of the body.
//! - A payload in [`BODIES`] is the whole body. The other fields then come from the query string.
//! - Unknown and duplicate fields are refused. `null` is the same as an absent field, except in a payload.
//! - A list sets the flag `has_NAME` if the message has one, because protobuf cannot tell empty from absent.
//! - A field whose comment says `Required.` must be present. gRPC cannot check that, so handlers still validate.
//! - A `bytes` field is a payload: any JSON, passed on byte for byte.
//! - Unsigned integers saturate.
//! - A response omits unset `optional` fields, unset messages and empty payloads. All other fields are always present.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::fmt;

use bytes::Bytes;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};
use serde::ser::{self, Serialize, Serializer};
use serde_json::value::RawValue;
use workflow::internal::CollectTree;

mod location;

use super::json::{self, Input};
use super::{BodyKind, Call, Empty, Number};
use crate::error::{Error, Result};
use crate::parse_error;
use crate::schema::{is_required, reflect};
use location::{Location, Step};

/// Maximum nesting depth of a request, not counting its payloads. It is limited because each level parses its part of
/// the body again.
const DEPTH_MAX: usize = 16;

/// Message-typed request fields that are flattened: their nested fields appear at the top level of the body.
const FLATTENED: [&str; 1] = ["orbit.api.v1.SetLimitRequest.settings"];

/// Payloads that are the whole body of their request.
const BODIES: [&str; 2] = ["orbit.api.v1.SignalByKeyRequest.payload", "orbit.api.v1.CompleteDeferredRequest.output"];

/// The field that is the whole body, if there is one.
pub(crate) fn body_field(message: &MessageDescriptor) -> Option<FieldDescriptor> {
    message.fields().find(|field| BODIES.contains(&field.full_name()))
}

/// The fields of a request in its HTTP form, except for its [`body_field`].
pub(crate) fn request_fields(message: &MessageDescriptor) -> Vec<FieldDescriptor> {
    let expand = |field: FieldDescriptor| match field.kind() {
        Kind::Message(inner) if FLATTENED.contains(&field.full_name()) => inner.fields().collect(),
        Kind::Bytes if BODIES.contains(&field.full_name()) => Vec::new(),
        _ => vec![field],
    };
    message.fields().flat_map(expand).collect()
}

/// The field that a path parameter fills.
pub(crate) fn path_field(message: &MessageDescriptor, parameter: &str) -> Option<FieldDescriptor> {
    let has_suffix = |field: &FieldDescriptor| field.name().strip_suffix(parameter).is_some_and(|s| s.ends_with('_'));
    message.get_field_by_name(parameter).or_else(|| message.fields().find(has_suffix))
}

/// Builds the request message from the path, and from the body or the query string.
pub(crate) async fn request(call: &Call, descriptor: MessageDescriptor) -> Result<DynamicMessage> {
    let mut message = DynamicMessage::new(descriptor.clone());
    let mut fields = request_fields(&descriptor);
    for (name, text) in call.path_parameters() {
        if let Some(field) = path_field(&descriptor, name) {
            message.set_field(&field, from_text(&field.kind(), text, name)?);
            fields.retain(|other| *other != field);
        }
    }
    if let Some(field) = body_field(&descriptor) {
        call.check_query_encoding()?;
        read_query(&mut message, &fields, call.query()?)?;
        if call.has_body() {
            message.set_field(&field, Value::Bytes(call.payload().await?.as_str().to_owned().into()));
        }
    } else if call.body_kind() == BodyKind::None {
        read_query(&mut message, &fields, call.query()?)?;
    } else {
        let Empty {} = call.query()?;
        call.parse_text(|text| read_object(&mut message, &fields, json::object(text.as_bytes())?, Location::ROOT))
            .await?;
    }
    Ok(message)
}

fn read_query(message: &mut DynamicMessage, fields: &[FieldDescriptor], pairs: Vec<(String, String)>) -> Result<()> {
    let mut given = HashSet::new();
    for (name, text) in &pairs {
        let field = find("query parameter", fields, name)?;
        let value = from_text(&field.kind(), text, name)?;
        if !given.insert(field.name()) && !field.is_list() {
            return Err(Error::invalid(format!("`{name}` is given twice")));
        }
        match field.is_list().then(|| message.get_field_mut(field)) {
            Some(Value::List(items)) => items.push(value),
            _ => set(message, field, value, name)?,
        }
    }
    check_required(fields, &given, Location::ROOT)
}

/// Reads a path or query parameter.
fn from_text(kind: &Kind, text: &str, name: &str) -> Result<Value> {
    let at = Location::ROOT.child(Step::Key(name));
    match kind {
        Kind::String => Ok(Value::String(text.to_owned())),
        Kind::Message(_) => Err(unsupported(name)),
        _ if serde_json::from_str::<&RawValue>(text).is_ok() => from_json(kind, text, at),
        // The text is not JSON. Pass it as a JSON string, to get the usual error for a value of the wrong type.
        _ => from_json(kind, &serde_json::Value::from(text).to_string(), at),
    }
}

fn read_object(
    message: &mut DynamicMessage,
    fields: &[FieldDescriptor],
    members: Members<'_>,
    at: Location<'_>,
) -> Result<()> {
    if at.depth > DEPTH_MAX {
        return Err(Error::invalid(format!("`{at}` is nested deeper than {DEPTH_MAX} levels")));
    }
    let mut given = HashSet::new();
    for (name, json) in &members.0 {
        let (field, json, at) = (find("field", fields, name)?, json.get(), at.child(Step::Key(name)));
        let kind = field.kind();
        let value = match &kind {
            _ if json == "null" && (kind != Kind::Bytes || field.is_list()) => continue,
            Kind::Message(entry) if field.is_map() => {
                let (kind, Members(members)) = (entry.map_entry_value_field().kind(), parse(json, at)?);
                let entry = |(key, json): (String, &RawValue)| {
                    from_json(&kind, json.get(), at.child(Step::Key(&key))).map(|value| (MapKey::String(key), value))
                };
                Value::Map(members.into_iter().map(entry).collect::<Result<HashMap<_, _>>>()?)
            }
            _ if field.is_list() => {
                let item =
                    |(index, json): (usize, &RawValue)| from_json(&kind, json.get(), at.child(Step::Index(index)));
                Value::List(
                    parse::<Vec<&RawValue>>(json, at)?.into_iter().enumerate().map(item).collect::<Result<_>>()?,
                )
            }
            _ => from_json(&kind, json, at)?,
        };
        set(message, field, value, at)?;
        given.insert(field.name());
    }
    for list in fields.iter().filter(|field| field.is_list() && given.contains(field.name())) {
        if let Some(flag) = message.descriptor().get_field_by_name(&format!("has_{}", list.name())) {
            set(message, &flag, Value::Bool(true), at)?;
        }
    }
    check_required(fields, &given, at)
}

fn set(message: &mut DynamicMessage, field: &FieldDescriptor, value: Value, at: impl fmt::Display) -> Result<()> {
    let descriptor = message.descriptor();
    if *field.parent_message() != descriptor {
        let flattened = descriptor.fields().find(|outer| FLATTENED.contains(&outer.full_name()));
        return match flattened.map(|outer| message.get_field_mut(&outer)) {
            Some(Value::Message(inner)) => set(inner, field, value, at),
            _ => Err(unsupported(at)),
        };
    }
    if let Some(other) = field.containing_oneof().and_then(|oneof| oneof.fields().find(|f| message.has_field(f))) {
        return Err(Error::invalid(format!("`{at}` cannot be combined with `{}`", other.name())));
    }
    message.try_set_field(field, value).map_err(|_| unsupported(at))
}

fn check_required(fields: &[FieldDescriptor], given: &HashSet<&str>, at: Location<'_>) -> Result<()> {
    match fields.iter().find(|field| !given.contains(field.name()) && is_required(field)) {
        Some(field) => Err(Error::invalid(format!("`{}` is required", at.child(Step::Key(field.name()))))),
        None => Ok(()),
    }
}

/// Reads one value, or one item of a list or map.
fn from_json(kind: &Kind, json: &str, at: Location<'_>) -> Result<Value> {
    Ok(match kind {
        Kind::String => Value::String(parse(json, at)?),
        Kind::Bool => Value::Bool(parse(json, at)?),
        Kind::Uint32 => Value::U32(parse::<Number>(json, at)?.small()),
        Kind::Uint64 => Value::U64(parse::<Number>(json, at)?.0),
        Kind::Int64 | Kind::Sint64 => Value::I64(parse(json, at)?),
        Kind::Double => Value::F64(parse(json, at)?),
        Kind::Bytes => Value::Bytes(Bytes::from(parse::<Input>(json, at)?.0.as_str().to_owned())),
        Kind::Message(descriptor) => {
            let mut message = DynamicMessage::new(descriptor.clone());
            read_object(&mut message, &descriptor.fields().collect::<Vec<_>>(), parse(json, at)?, at)?;
            Value::Message(message)
        }
        _ => return Err(unsupported(at)),
    })
}

fn unsupported(at: impl fmt::Display) -> Error {
    Error::invalid(format!("`{at}` cannot be set this way; use gRPC"))
}

fn find<'a>(noun: &str, fields: &'a [FieldDescriptor], name: &str) -> Result<&'a FieldDescriptor> {
    let unknown = || Error::invalid(parse_error::unknown(noun, name, fields.iter().map(FieldDescriptor::name)));
    fields.iter().find(|field| field.name() == name).ok_or_else(unknown)
}

fn parse<'a, T: Deserialize<'a>>(json: &'a str, at: Location<'_>) -> Result<T> {
    serde_json::from_str(json).map_err(|error| Error::invalid(parse_error::of_body(&at.to_string(), &error)))
}

/// The members of a JSON object, with unparsed values.
struct Members<'a>(BTreeMap<String, &'a RawValue>);

impl<'de> Deserialize<'de> for Members<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(BTreeMap::new()))
    }
}

impl<'de> Visitor<'de> for Members<'de> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut members: A) -> Result<Self, A::Error> {
        while let Some((name, json)) = members.next_entry::<String, _>()? {
            if self.0.contains_key(&name) {
                return Err(de::Error::custom(format_args!("duplicate field `{name}`")));
            }
            self.0.insert(name, json);
        }
        Ok(self)
    }
}

/// Serializes a response message, or a value in one.
#[derive(Debug)]
pub struct Json<'a, T>(pub &'a T);

/// Serializes messages inside a hand-written response.
pub(crate) fn serialize_list<S: Serializer>(messages: &[impl prost::Name], serializer: S) -> Result<S::Ok, S::Error> {
    let messages = messages.iter().map(reflect).collect::<Result<Vec<_>>>().map_err(ser::Error::custom)?;
    serializer.collect_seq(messages.iter().map(Json))
}

/// True if a response can lack the field.
pub(crate) fn is_optional(field: &FieldDescriptor) -> bool {
    field.supports_presence() || (field.kind() == Kind::Bytes && !field.is_list())
}

impl Serialize for Json<'_, DynamicMessage> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let fields = self.0.descriptor().fields().collect::<Vec<_>>();
        let present = fields.iter().filter(|field| !is_optional(field) || self.0.has_field(field));
        let values: Vec<_> = present.map(|field| (field.name(), self.0.get_field(field))).collect();
        serializer.collect_map(values.iter().map(|(name, value)| (name, Json(&**value))))
    }
}

impl Serialize for Json<'_, Value> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::String(text) => text.serialize(serializer),
            Value::Bool(flag) => flag.serialize(serializer),
            Value::U32(number) => number.serialize(serializer),
            Value::U64(number) => number.serialize(serializer),
            Value::I64(number) => number.serialize(serializer),
            Value::F64(number) => number.serialize(serializer),
            Value::Bytes(json) if json.is_empty() => serializer.serialize_unit(),
            Value::Bytes(json) => {
                serde_json::from_slice::<&RawValue>(json).map_err(ser::Error::custom)?.serialize(serializer)
            }
            Value::Message(message) => Json(message).serialize(serializer),
            Value::List(items) => serializer.collect_seq(items.iter().map(Json)),
            Value::Map(entries) => {
                let sorted: BTreeMap<_, _> =
                    entries.iter().map(|(key, value)| (key.as_str(), Json(value))).collect_tree();
                sorted.serialize(serializer)
            }
            Value::I32(_) | Value::F32(_) | Value::EnumNumber(_) => Err(ser::Error::custom("unsupported field type")),
        }
    }
}

#[cfg(test)]
mod tests;
