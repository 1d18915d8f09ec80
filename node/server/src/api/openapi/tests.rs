use std::fs;
use std::path::Path;

use flate2::read::GzDecoder;
use orbit_wire::api as pb;

use super::*;
use crate::api::{Registry, resources};

/// Lists the differences between two OpenAPI documents that could break a client. Changed descriptions are allowed, and
/// so are added operations, schemas, properties, responses and parameters, and values appended to an enum that only
/// requests have.
fn breaks(path: &str, old: &Value, new: &Value, found: &mut Vec<String>) {
    let is_in_request = ["Body/properties/", "/BatchFilter/", "/parameters/"].iter().any(|part| path.contains(part));
    let may_grow =
        ["/paths", "/schemas", "/properties", "/responses", "/parameters"].iter().any(|end| path.ends_with(end))
            || (is_in_request && path.ends_with("/enum"));
    match (old, new) {
        (Value::Object(before), Value::Object(after)) => {
            for key in before.keys().chain(after.keys().filter(|key| !may_grow && !before.contains_key(*key))) {
                let is_prose = ["description", "summary"].contains(&key.as_str()) && !new[key].is_object();
                let is_new_method = new[key]["operationId"].is_string() && old[key].is_null();
                if !is_prose && !is_new_method {
                    breaks(&format!("{path}/{key}"), &old[key], &new[key], found);
                }
            }
        }
        (Value::Array(before), Value::Array(_)) if may_grow => {
            for (index, value) in before.iter().enumerate() {
                breaks(&format!("{path}/{index}"), value, &new[index], found);
            }
        }
        (Value::Null, Value::Array(_)) if path.ends_with("/parameters") => {}
        _ if old != new => found.push(format!("{path}: was {old}, is {new}")),
        _ => {}
    }
}

#[test]
fn the_openapi_document_is_compatible_with_each_release() {
    let node = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    // From 0.8.0 on, a release keeps its document in `compat/<version>`.
    let releases = fs::read_dir(node.join("../compat")).unwrap();
    let later = releases.map(|folder| folder.unwrap().path().join("openapi.json.gz")).filter(|path| path.exists());
    let current = document(resources::all().shapes()).unwrap();
    for path in later.chain([node.join("tests/golden/openapi-0.7.0.json.gz")]) {
        let released: Value = serde_json::from_reader(GzDecoder::new(&fs::read(&path).unwrap()[..])).unwrap();
        assert!(released["components"]["schemas"].as_object().unwrap().len() >= 75, "{}", path.display());
        let mut found = Vec::new();
        breaks("", &released, &current, &mut found);
        assert!(found.is_empty(), "{}: {found:#?}", path.display());
        let mut parameters = current["components"]["parameters"].as_object().unwrap().iter();
        let is_new = |name: &str| released["components"]["parameters"][name].is_null();
        let required = parameters.find(|(name, new)| is_new(name) && new["in"] != "path" && new["required"] == true);
        assert_eq!(required, None, "{}", path.display());
    }
}

#[test]
fn parameters_and_schemas_derive_from_the_messages() {
    const ANY: Spec = Spec::unknown(Permission::Public);
    let mut registry = Registry::<()>::new();
    let runs = &Spec { http: "GET /e/{id}/runs", grpc: &["/orbit.api.v1.OrbitService/ListRuns"], ..ANY };
    registry.add(runs, |(), _: pb::ListRunsRequest| async { Ok(pb::ListRunsResponse::default()) });
    let batch = &Spec { http: "POST /b/{action}", grpc: &["/orbit.api.v1.OrbitService/StartBatch"], ..ANY };
    registry.add(batch, |(), _: pb::StartBatchRequest| async { Ok(pb::StartBatchResponse::default()) });
    let stop = &Spec { http: "POST /b/{id}/stop", grpc: &["/orbit.api.v1.OrbitService/StopBatch"], ..ANY };
    registry.add(stop, |(), _: pb::StopBatchRequest| async { Ok(pb::Batch::default()) });
    let evaluate = &Spec { http: "POST /e/{id}", grpc: &["/orbit.api.v1.OrbitService/EvaluateExpression"], ..ANY };
    registry
        .add(evaluate, |(), _: pb::EvaluateExpressionRequest| async { Ok(pb::EvaluateExpressionResponse::default()) });
    let document = document(registry.shapes()).unwrap();

    let parameters = document["paths"]["/e/{id}/runs"]["get"]["parameters"].as_array().unwrap();
    let parameters: Value = parameters.iter().map(|p| json!([p["name"], p["in"], p["required"]])).collect();
    assert_eq!(parameters, json!([["id", "path", true], ["from", "query", false], ["limit", "query", false]]));
    let schemas = &document["components"]["schemas"];
    assert_eq!(schemas["ListRunsResponse"]["required"], json!(["runs"]));
    let request = &schemas["StartBatchRequest"];
    assert_eq!((&request["required"], &request["properties"]["action"]), (&Value::Null, &Value::Null));
    assert_eq!(schemas["EvaluateExpressionRequest"]["required"], json!(["expression"]));
    assert_eq!(request["properties"]["steps"]["type"], json!(["array", "null"]));
    assert_eq!(request["properties"]["dry_run"]["description"], "If true, only counts the matching executions.");
    assert_eq!(schemas["ExecutionFilterInput"]["properties"]["attributes"]["additionalProperties"]["type"], "string");
    assert!(schemas["BatchMessage"].is_object(), "the released `Batch` keeps its name");
}
