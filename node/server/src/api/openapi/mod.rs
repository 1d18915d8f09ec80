//! The OpenAPI document, generated from the registry.
//!
//! `components.json` has the parameters and schemas of operations with a hand-written HTTP handler. Users' generated
//! clients contain the names in that file, so the names never change. `messages` derives all other schemas from the
//! `.proto` file.
//!
//! Responses may gain fields in later versions, so their schemas allow unknown fields. To suit client generators, every
//! integer has a `format`, optional request fields are nullable, defaults appear only in descriptions, and each
//! response has one shape.

use serde_json::{Map, Value, json};

mod messages;
#[cfg(test)]
mod tests;

use super::registry::{Body, Content, Shape};
use crate::error::{Code, Error, Result};
use crate::operation::{Permission, Spec};
use crate::protocol::API_VERSION;
use messages::Schemas;

const COMPONENTS: &str = include_str!("components.json");

const DESCRIPTION: &str = "Durable workflows. An optional request field that is null counts as absent, except for a \
    payload. `maxLength` limits are enforced in bytes of UTF-8. See docs/api.md for errors, limits and retries.";

/// Client errors: status, component name and description.
const CLIENT_ERRORS: [(u16, &str, &str); 9] = [
    (400, "BadRequest", "A parameter or the body is invalid"),
    (401, "Unauthenticated", "The credential is missing or invalid"),
    (403, "Forbidden", "The caller lacks a permission, or the Host or Origin header is not allowed"),
    (404, "NotFound", "Something that the request names does not exist"),
    (409, "Conflict", "The request conflicts with the current state"),
    (413, "PayloadTooLarge", "A payload or the request exceeds a size limit"),
    (415, "UnsupportedMediaType", "The content type is wrong, or the body is compressed"),
    (422, "ExpressionError", "The query failed on the current state"),
    (429, "Overloaded", "The request had no effect; retry it later"),
];

pub(super) fn document<'a>(operations: impl Iterator<Item = (&'static Spec, &'a Shape)>) -> Result<Value> {
    let invalid = |error| Error::new(Code::Internal, format!("the OpenAPI components are invalid: {error}"));
    let mut components: Value = serde_json::from_str(COMPONENTS).map_err(invalid)?;
    for (_, name, description) in CLIENT_ERRORS {
        components["responses"][name] = response(description, Content::Json("Error"));
    }
    components["responses"]["Overloaded"]["headers"]["retry-after"] =
        json!({"description": "Seconds to wait.", "schema": {"type": "integer", "format": "int64"}});
    let (mut paths, mut schemas) = (Map::new(), Schemas::new(&components["schemas"]));
    for (spec, shape) in operations {
        let mut operation = match shape.messages {
            Some((request, response)) => schemas.operation(spec, shape, &request()?, &response()?)?,
            None => from_components(shape),
        };
        describe(spec, shape, &mut operation);
        paths.entry(spec.path()).or_insert_with(|| json!({}))[spec.method().to_ascii_lowercase()] = operation;
    }
    for (name, schema) in schemas.into_derived() {
        components["schemas"][name] = schema;
    }
    let info = json!({
        "title": "Orbit",
        "version": API_VERSION,
        "description": DESCRIPTION,
        "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
    });
    Ok(json!({
        "openapi": "3.1.0",
        "info": info,
        "servers": [{"url": "http://127.0.0.1:7400", "description": "The default address of a node"}],
        // `{}` makes the bearer token optional: the node may need no credential, or accept a client certificate.
        "security": [{"bearer": []}, {}],
        "paths": paths,
        "components": components,
    }))
}

/// Adds the operation id, summary, security requirement and error responses to an OpenAPI operation.
fn describe(spec: &Spec, shape: &Shape, operation: &mut Value) {
    operation["operationId"] = spec.id.into();
    operation["summary"] = spec.summary.into();
    if !spec.errors.is_empty() {
        let codes: Vec<_> = spec.errors.iter().map(|code| format!("`{code}`")).collect();
        operation["description"] = format!("Specific error codes: {}.", codes.join(", ")).into();
    }
    if spec.permission.is_anonymous() {
        operation["security"] = json!([]);
    }
    let is_possible = |status: u16| match status {
        400 | 403 => true,
        401 => !spec.permission.is_anonymous(),
        429 => spec.permission != Permission::Public,
        413 | 415 => shape.body_kind.is_some(),
        _ => spec.errors.iter().any(|code| code.http() == status),
    };
    for (status, name, _) in CLIENT_ERRORS.into_iter().filter(|(status, ..)| is_possible(*status)) {
        operation["responses"][status.to_string()] = json!({"$ref": format!("#/components/responses/{name}")});
    }
    operation["responses"]["default"] = response("Any other error", Content::Json("Error"));
}

/// The parameters, the body and the successful responses of an operation with a hand-written HTTP handler.
fn from_components(shape: &Shape) -> Value {
    let mut operation = json!({});
    if !shape.parameters.is_empty() {
        let refer = |name| json!({"$ref": format!("#/components/parameters/{name}")});
        operation["parameters"] = shape.parameters.iter().map(refer).collect();
    }
    match shape.body {
        Some(Body::Required(name)) => {
            operation["requestBody"] = json!({"required": true, "content": json_content(name)})
        }
        Some(Body::Optional(name)) => {
            operation["requestBody"] = json!({"required": false, "content": json_content(name)})
        }
        Some(Body::Document) => {
            operation["requestBody"] = json!({"required": true, "content": json_content("Document")});
            operation["requestBody"]["content"]["application/yaml"] = json!({"schema": {"type": "string"}});
        }
        None => {}
    }
    for (status, content) in &shape.responses {
        let description = match status {
            201 => "Created",
            202 => "Started",
            503 => "The node is not accepting requests",
            _ => "Done",
        };
        operation["responses"][status.to_string()] = response(description, *content);
    }
    operation
}

fn reference(schema: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{schema}")})
}

fn json_content(schema: &str) -> Value {
    json!({"application/json": {"schema": reference(schema)}})
}

fn response(description: &str, content: Content) -> Value {
    let text = json!({"schema": {"type": "string"}});
    let content = match content {
        Content::Json(schema) => json_content(schema),
        Content::Text => json!({"text/plain": text}),
        Content::JsonOrText(schema) => json!({"application/json": {"schema": reference(schema)}, "text/plain": text}),
        Content::Events(meaning) => return json!({"description": meaning, "content": {"text/event-stream": text}}),
        Content::None(meaning) => return json!({"description": meaning}),
    };
    json!({"description": description, "content": content})
}
