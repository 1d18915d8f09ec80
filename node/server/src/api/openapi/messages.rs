//! OpenAPI schemas of protobuf messages, in the JSON form of [`transcode`].
//!
//! Descriptions are the comments in the `.proto` file. A request field is required if its comment says `Required.`

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::{Map, Value, json};
use workflow::internal::CollectTree;

use super::{json_content, reference};
use crate::api::registry::Shape;
use crate::error::{Code, Error, Result};
use crate::http::transcode;
use crate::operation::Spec;
use crate::schema::{comment, is_required};

/// Fields that were added to released responses. They are not required, because an older node omits them.
const ADDED_FIELDS: [(&str, &[&str]); 12] = [
    ("ActivityInterval", &["cancelled", "expected_failures", "failures_by_code"]),
    ("BackfillScheduleResponse", &["warnings"]),
    ("Batch", &["warnings", "warned", "skipped", "needed_consent"]),
    ("Caller", &["ids"]),
    ("CountStepsResponse", &["unavailable_shards"]),
    ("Explanation", &["uncertain_effects", "uncertain_effects_omitted"]),
    ("ListBatchesResponse", &["unavailable_shards"]),
    ("ListProblemsResponse", &["other_stalls", "limit_backlogs", "unavailable_shards", "read_only_shards", "warnings"]),
    ("ListQueuesResponse", &["unavailable_shards"]),
    ("PreviewCommandResponse", &["warnings", "repeats", "also_redriven", "if_succeeds", "if_fails"]),
    ("QueueSummary", &["running", "oldest_running_ms", "limited", "oldest_limited_ms"]),
    ("RerunExecutionResponse", &["warnings", "repeats", "if_succeeds", "if_fails"]),
];

/// The direction of a message. Requests and responses need separate schemas, because an unset field may be null in a
/// request but is absent in a response.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Request,
    Response,
}

/// Collects the schemas that operations refer to.
pub(super) struct Schemas {
    /// The schema names that `components.json` already uses.
    taken: BTreeSet<String>,
    derived: BTreeMap<String, Value>,
    /// The protobuf fields from which each schema was derived, by schema name.
    sources: BTreeMap<String, Vec<FieldDescriptor>>,
}

impl Schemas {
    pub(super) fn new(components: &Value) -> Self {
        Self {
            taken: components.as_object().into_iter().flat_map(Map::keys).cloned().collect_tree(),
            derived: BTreeMap::new(),
            sources: BTreeMap::new(),
        }
    }

    pub(super) fn into_derived(self) -> BTreeMap<String, Value> {
        self.derived
    }

    /// The parameters, the body and the successful response of an operation.
    pub(super) fn operation(
        &mut self,
        spec: &Spec,
        shape: &Shape,
        request: &MessageDescriptor,
        response: &MessageDescriptor,
    ) -> Result<Value> {
        let content = json_content(&self.define(response, response.fields().collect(), Side::Response)?);
        let mut operation = json!({"responses": {"200": {"description": "Done", "content": content}}});
        if shape.creates {
            operation["responses"]["201"] = json!({"description": "Created", "content": content});
        }
        // If the operation lists its response statuses explicitly, remove all other statuses.
        if let Some(responses) = operation["responses"].as_object_mut().filter(|_| !shape.responses.is_empty()) {
            responses.retain(|status, _| shape.responses.iter().any(|(listed, _)| listed.to_string() == *status));
        }
        let (mut parameters, mut fields) = (Vec::new(), transcode::request_fields(request));
        for name in spec.path_parameters() {
            let missing = || Error::new(Code::Internal, format!("{} has no field for {{{name}}}", request.name()));
            let field = transcode::path_field(request, name).ok_or_else(missing)?;
            parameters.push(self.parameter(name, "path", &field)?);
            fields.retain(|other| *other != field);
        }
        if let Some(body) = transcode::body_field(request) {
            operation["requestBody"] =
                json!({"required": false, "description": comment(&body), "content": json_content("Json")});
            for field in &fields {
                let mut parameter = self.parameter(field.name(), "query", field)?;
                parameter["required"] = (!field.supports_presence()).into();
                parameters.push(parameter);
            }
        } else if shape.body_kind.is_some() {
            let required = spec.method() == "PUT" || fields.iter().any(is_required);
            let content = json_content(&self.define(request, fields, Side::Request)?);
            operation["requestBody"] = json!({"required": required, "content": content});
        } else {
            for field in &fields {
                if matches!(field.kind(), Kind::Message(_)) {
                    return Err(unsupported(field));
                }
                parameters.push(self.parameter(field.name(), "query", field)?);
            }
        }
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        Ok(operation)
    }

    fn parameter(&mut self, name: &str, location: &str, field: &FieldDescriptor) -> Result<Value> {
        let (schema, required) = (self.field(field, Side::Request)?, location == "path" || is_required(field));
        let description = comment(field);
        Ok(json!({"name": name, "in": location, "required": required, "description": description, "schema": schema}))
    }

    /// Adds the schema of a message with these fields, and returns its name.
    fn define(&mut self, message: &MessageDescriptor, fields: Vec<FieldDescriptor>, side: Side) -> Result<String> {
        let suffix = if side == Side::Request && !message.name().ends_with("Request") { "Input" } else { "" };
        let name = format!("{}{suffix}", message.name());
        let name = if self.taken.contains(&name) { format!("{name}Message") } else { name };
        // Return early if the schema is already known. This also ends the recursion if a message contains itself.
        match self.sources.insert(name.clone(), fields.clone()) {
            Some(known) if known == fields => return Ok(name),
            Some(_) => return Err(Error::new(Code::Internal, format!("two different schemas are named {name}"))),
            None => {}
        }
        let mut schema = json!({"type": "object", "properties": {}});
        let mut required = Vec::new();
        for field in &fields {
            let mut property = self.field(field, side)?;
            property["description"] = comment(field).into();
            let is_added =
                ADDED_FIELDS.iter().any(|(of, added)| *of == message.name() && added.contains(&field.name()));
            match side {
                Side::Request if is_required(field) => required.push(field.name()),
                Side::Request if property.get("type").is_some() => property["type"] = json!([property["type"], "null"]),
                Side::Response if !is_added && !transcode::is_optional(field) => required.push(field.name()),
                _ => {}
            }
            schema["properties"][field.name()] = property;
        }
        if !required.is_empty() {
            schema["required"] = required.into();
        }
        if side == Side::Request {
            schema["additionalProperties"] = false.into();
        }
        self.derived.insert(name.clone(), schema);
        Ok(name)
    }

    fn field(&mut self, field: &FieldDescriptor, side: Side) -> Result<Value> {
        let item = match field.kind() {
            Kind::Message(entry) if field.is_map() && entry.map_entry_key_field().kind() == Kind::String => {
                let value = self.field(&entry.map_entry_value_field(), side)?;
                return Ok(json!({"type": "object", "additionalProperties": value}));
            }
            Kind::Message(message) if !field.is_map() => {
                reference(&self.define(&message, message.fields().collect(), side)?)
            }
            Kind::String => json!({"type": "string"}),
            Kind::Bool => json!({"type": "boolean"}),
            Kind::Uint32 | Kind::Uint64 => json!({"type": "integer", "format": "int64", "minimum": 0}),
            Kind::Int64 | Kind::Sint64 => json!({"type": "integer", "format": "int64"}),
            Kind::Double => json!({"type": "number", "format": "double"}),
            Kind::Bytes => reference("Json"),
            _ => return Err(unsupported(field)),
        };
        Ok(if field.is_list() { json!({"type": "array", "items": item}) } else { item })
    }
}

fn unsupported(field: &FieldDescriptor) -> Error {
    Error::new(Code::Internal, format!("the type of {} has no HTTP form here", field.full_name()))
}
