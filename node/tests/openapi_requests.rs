//! The OpenAPI document suits client generators, and a node treats requests as its schemas say.

use serde_json::{Value, json};

use crate::support::routes::{BodyKind, Route, resolve, routes};
use crate::support::{Ask, Node};

async fn start() -> (Node, Value) {
    let node = Node::start().await;
    let document = node.ask(Ask::new("GET", "/v1/openapi.json")).await.json();
    (node, document)
}

fn described<'a>(document: &'a Value, route: &Route) -> &'a Value {
    &document["paths"][route.path][route.method.to_lowercase()]
}

fn has_type(schema: &Value, name: &str) -> bool {
    schema["type"] == name || schema["type"].as_array().is_some_and(|types| types.contains(&json!(name)))
}

fn check_schemas(path: &str, value: &Value) {
    assert!(!has_type(value, "integer") || value["format"] == "int64", "{path}: an integer needs a format");
    assert!(value["enum"].is_null() || has_type(value, "string"), "{path}: an enum needs a type");
    for (key, member) in value.as_object().into_iter().flatten() {
        let is_default_response = path.ends_with("/responses");
        assert!(is_default_response || !["const", "default", "oneOf", "anyOf"].contains(&key.as_str()), "{path}/{key}");
        check_schemas(&format!("{path}/{key}"), member);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn document_avoids_constructs_that_break_generators() {
    let (node, document) = start().await;
    check_schemas("", &document);
    assert_eq!(document["servers"][0]["url"], "http://127.0.0.1:7400");
    assert_eq!(document["components"]["securitySchemes"]["bearer"]["scheme"], "bearer");
    assert_eq!(document["security"], json!([{"bearer": []}, {}]));
    for route in routes(&document) {
        let operation = described(&document, route);
        let is_public = ["health", "completeDeferred", "failDeferred"].contains(&route.id);
        assert_eq!(operation["security"] == json!([]), is_public, "{}", route.path);
        assert_eq!(operation["responses"]["401"].is_null(), is_public, "{}", route.path);
    }
    assert_eq!(document["paths"]["/v1/cluster/raise"]["post"]["requestBody"]["required"], false);
    assert_eq!(node.ask(Ask::new("POST", "/v1/cluster/raise")).await.status, 200);
    node.server.stop().await.unwrap();
}

/// The routes that take an object with fields, each with its schema.
fn bodies(document: &Value) -> impl Iterator<Item = (&'static Route, &Value)> {
    let routes = routes(document).iter().filter(|route| matches!(route.takes, BodyKind::Json | BodyKind::WorkerJson));
    let schema = |route| &described(document, route)["requestBody"]["content"]["application/json"]["schema"];
    let bodies = routes.map(move |route| (route, resolve(document, schema(route))));
    bodies.filter(|(_, schema)| schema["properties"] != json!({}))
}

/// Builds a valid value for a schema, with only its required fields.
fn minimal(document: &Value, schema: &Value) -> Value {
    let schema = resolve(document, schema);
    if has_type(schema, "object") {
        let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let member = |name: &str| match name {
            "filter" => json!({"since": 0}),
            _ => minimal(document, &schema["properties"][name]),
        };
        Value::Object(required.map(|name| (name.to_owned(), member(name))).collect())
    } else if has_type(schema, "array") {
        json!([minimal(document, &schema["items"])])
    } else if has_type(schema, "integer") {
        json!(9)
    } else {
        schema["enum"].get(0).cloned().unwrap_or(json!("X"))
    }
}

/// The status and the error of a request.
async fn outcome(node: &Node, route: &Route, body: &Value) -> (u16, Value) {
    let answer = node.ask(Ask::new(route.method, &route.path.replace(['{', '}'], "")).json(&body.to_string())).await;
    (answer.status, if answer.status < 400 { Value::Null } else { answer.json()["error"].take() })
}

#[tokio::test(flavor = "multi_thread")]
async fn null_in_an_optional_field_is_the_same_as_no_field() {
    let (node, document) = start().await;
    for (route, schema) in bodies(&document) {
        let mut body = minimal(&document, schema);
        let expected = outcome(&node, route, &body).await;
        if body == json!({}) {
            assert_eq!(outcome(&node, route, &Value::Null).await, expected, "{}: an unset body", route.path);
        }
        for (name, field) in schema["properties"].as_object().unwrap() {
            if body.get(name).is_none() {
                assert!(field["type"].is_null() || has_type(field, "null"), "{}: `{name}` is nullable", route.path);
                body[name] = Value::Null;
                assert_eq!(outcome(&node, route, &body).await, expected, "{}: {body}", route.path);
            }
        }
    }
    node.server.stop().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_documented_lengths_and_patterns_are_enforced() {
    let (node, document) = start().await;
    let mut checked = 0;
    for (route, schema) in bodies(&document) {
        for (name, field) in schema["properties"].as_object().unwrap() {
            let text = |length: u64| json!("x".repeat(length as usize));
            let list = |length: u64| json!(vec![minimal(&document, &field["items"]); length as usize]);
            let mut cases = Vec::new();
            if let Some(max) = field["maxLength"].as_u64() {
                cases.extend([(text(max), true), (text(max + 1), false), (text(0), field["minLength"].is_null())]);
                cases.push((json!("a\nb"), field["pattern"].is_null()));
            }
            if let Some(max) = field["maxItems"].as_u64() {
                cases.extend([(list(max), true), (list(max + 1), false), (list(0), field["minItems"].is_null())]);
            }
            for (value, is_valid) in cases {
                let mut body = minimal(&document, schema);
                if route.id == "startBatch" {
                    body["action"] = json!(match name.as_str() {
                        "steps" => "redrive",
                        "signal" => "signal",
                        _ => "cancel",
                    });
                }
                if route.id == "poll" {
                    body["wait_ms"] = json!(0);
                }
                body[name] = value;
                let (status, error) = outcome(&node, route, &body).await;
                assert_eq!(
                    status != 400,
                    is_valid,
                    "{}: `{name}` = {:.20}: {error}",
                    route.path,
                    body[name].to_string()
                );
                checked += 1;
            }
        }
    }
    assert!(checked > 100, "{checked}");
    node.server.stop().await.unwrap();
}
