//! What the routes take and answer, as an OpenAPI document: made from the table of routes, with the shapes of bodies
//! and answers from `openapi.json`. A test holds both to what a node really answers.
//!
//! Responses may gain fields in later versions, so their schemas do not forbid them. For the sake of client generators,
//! every integer has a `format`, optional request fields are nullable, defaults appear only in descriptions, and each
//! response has one shape.

#![deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]

use serde_json::{Map, Value, json};

use super::route::{BodyKind, Operation as Op, ROUTES, Route};
use crate::gateway::API_VERSION;
use crate::gateway::permission::Permission;

/// Parameters and shapes, by name.
const COMPONENTS: &str = include_str!("openapi.json");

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

/// The document.
///
/// # Errors
/// What is built in is no JSON.
pub(super) fn document() -> serde_json::Result<Value> {
    let mut components: Value = serde_json::from_str(COMPONENTS)?;
    for (_, name, description) in CLIENT_ERRORS {
        components["responses"][name] = response(description, &ResponseBody::Json("Error"));
    }
    components["responses"]["Overloaded"]["headers"]["retry-after"] =
        json!({"description": "Seconds to wait.", "schema": {"type": "integer", "format": "int64"}});
    let mut paths = Map::new();
    for route in ROUTES {
        let path = paths.entry(route.path).or_insert_with(|| json!({}));
        path[route.method.to_ascii_lowercase()] = operation(route);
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
        // The empty alternative is a node without credentials, or a client certificate.
        "security": [{"bearer": []}, {}],
        "paths": paths,
        "components": components,
    }))
}

fn operation(route: &Route) -> Value {
    let name = format!("{:?}", route.operation);
    let mut operation = json!({
        "operationId": name[..1].to_ascii_lowercase() + &name[1..],
        "summary": summary(route.operation),
        "responses": responses(route.operation),
    });
    for (status, name, _) in CLIENT_ERRORS.into_iter().filter(|(status, ..)| can_fail_with(route, *status)) {
        operation["responses"][status.to_string()] = json!({"$ref": format!("#/components/responses/{name}")});
    }
    if Permission::of(route.operation) == Permission::Public {
        operation["security"] = json!([]);
    }
    let parameters = parameters(route.operation);
    if !parameters.is_empty() {
        let refer = |name| json!({"$ref": format!("#/components/parameters/{name}")});
        operation["parameters"] = parameters.iter().map(refer).collect();
    }
    if let Some(body) = body(route) {
        operation["requestBody"] = body;
    }
    operation
}

fn can_fail_with(route: &Route, status: u16) -> bool {
    let op = route.operation;
    match status {
        401 | 429 => Permission::of(op) != Permission::Public,
        404 => {
            route.path.contains('{')
                || matches!(op, Op::Start | Op::Plan | Op::Transfer | Op::Leave | Op::Check)
                || matches!(op, Op::Heartbeat | Op::Poll | Op::Complete | Op::Fail)
        }
        409 => {
            matches!(op, Op::Deploy | Op::Start | Op::Signal | Op::SignalWithStart | Op::Cancel | Op::Pause)
                || matches!(op, Op::Redrive | Op::Delete | Op::StartBatch)
                || matches!(op, Op::Init | Op::Transfer | Op::Leave | Op::Raise | Op::Check)
        }
        413 | 415 => route.takes != BodyKind::Nothing,
        422 => op == Op::Query,
        _ => true,
    }
}

fn summary(operation: Op) -> &'static str {
    match operation {
        Op::Health => "Get the node's health",
        Op::Metrics => "Get Prometheus metrics",
        Op::OpenApi => "Get this OpenAPI document",
        Op::Deploy => "Register workflows atomically",
        Op::Workflows => "List workflows",
        Op::LatestWorkflow => "Get the latest version of a workflow",
        Op::Workflow => "Get a version of a workflow",
        Op::Start => "Start an execution",
        Op::List => "List executions, newest first",
        Op::Count => "Count executions",
        Op::Show => "Get the state of an execution",
        Op::Units => "List the units of an execution",
        Op::Input => "Get the input of an execution",
        Op::Output => "Get the output of an execution",
        Op::History => "Get the history of an execution",
        Op::Runs => "List the runs of an execution",
        Op::Wait => "Get the state once the execution finishes or the wait times out",
        Op::Cancel => "Cancel an execution and run its compensations",
        Op::Signal => "Send a signal; the body is the payload",
        Op::SignalWithStart => "Send a signal, starting the execution if it does not exist",
        Op::Query => "Evaluate a query",
        Op::Pause => "Pause an execution",
        Op::Resume => "Resume a paused execution",
        Op::Redrive => "Redrive a failed execution or suspended units",
        Op::Delete => "Delete a finished execution with all its runs",
        Op::StartBatch => "Start a batch: one action on all executions that match a filter",
        Op::Batch => "Get the progress of a batch",
        Op::StopBatch => "Stop a batch",
        Op::Cluster => "List the nodes of the cluster",
        Op::Init => "Create a cluster on this node, unless it belongs to one",
        Op::Plan => "List pending shard moves, optionally as if a node had left",
        Op::Transfer => "Transfer the leadership of a shard to one of its voters",
        Op::Leave => "Permanently remove a node from the cluster",
        Op::Raise => "Upgrade the cluster format to the newest this node supports",
        Op::Drain => "Transfer leadership, finish in-flight work and shut down",
        Op::Check => "Check the consistency of one or all shards (read-only)",
        Op::Workers => "List workers recently seen by this node",
        Op::Register => "Register a worker, or resume its session",
        Op::Heartbeat => "Send a worker heartbeat with the tokens it holds",
        Op::Poll => "Poll for tasks",
        Op::Unregister => "End a session",
        Op::Complete => "Report a success",
        Op::Fail => "Report a failure",
        Op::TaskHeartbeat => "Send a task heartbeat",
    }
}

/// Component names of the path, query and header parameters, in that order.
fn parameters(operation: Op) -> &'static [&'static str] {
    match operation {
        Op::Deploy => &["list_form"],
        Op::LatestWorkflow => &["name", "form"],
        Op::Workflow => &["name", "version", "form"],
        Op::Start => &["traceparent"],
        Op::SignalWithStart => &["new_id", "signal", "traceparent"],
        Op::Signal => &["id", "signal", "dedup_id"],
        Op::Query => &["id", "query", "wait_ms"],
        Op::List => {
            &["status", "of_workflow", "of_version", "since", "until", "attention", "attributes", "limit", "cursor"]
        }
        Op::Count => &["status", "of_workflow", "of_version", "since", "until", "attention", "attributes"],
        Op::Show | Op::Input | Op::Output => &["id", "run"],
        Op::Units => &["id", "run", "prefix", "cursor"],
        Op::History => &["id", "run", "from", "events"],
        Op::Wait => &["id", "timeout_ms"],
        Op::Runs => &["id", "from_run", "runs"],
        Op::Cancel | Op::Pause | Op::Resume | Op::Redrive | Op::Delete => &["id"],
        Op::Batch | Op::StopBatch => &["batch_id"],
        Op::Plan => &["without", "lost"],
        Op::Health | Op::Metrics | Op::OpenApi | Op::Workflows | Op::StartBatch => &[],
        Op::Cluster | Op::Init | Op::Transfer | Op::Leave | Op::Raise | Op::Drain | Op::Check => &[],
        Op::Workers | Op::Register | Op::Heartbeat | Op::Poll | Op::Unregister => &[],
        Op::Complete | Op::Fail | Op::TaskHeartbeat => &[],
    }
}

fn body(route: &Route) -> Option<Value> {
    const REQUIRED: bool = true;
    // An absent body is read as `{}`.
    const OPTIONAL: bool = false;
    let (shape, required) = match route.operation {
        Op::Deploy => ("Document", REQUIRED),
        Op::Start => ("StartBody", REQUIRED),
        Op::Cancel => ("CancelBody", OPTIONAL),
        Op::Signal => ("Json", OPTIONAL),
        Op::SignalWithStart => ("SignalWithStartBody", REQUIRED),
        Op::Pause | Op::Resume => ("NoBody", OPTIONAL),
        Op::Redrive => ("RedriveBody", OPTIONAL),
        Op::StartBatch => ("BatchBody", REQUIRED),
        Op::StopBatch | Op::Init | Op::Drain => ("NoBody", OPTIONAL),
        Op::Leave => ("LeaveBody", REQUIRED),
        Op::Transfer => ("TransferBody", REQUIRED),
        Op::Check => ("CheckBody", OPTIONAL),
        Op::Raise => ("RaiseBody", OPTIONAL),
        Op::Register => ("RegisterRequest", REQUIRED),
        Op::Heartbeat => ("HeartbeatRequest", REQUIRED),
        Op::Poll => ("PollRequest", REQUIRED),
        Op::Unregister => ("UnregisterRequest", REQUIRED),
        Op::Complete => ("CompleteRequest", REQUIRED),
        Op::Fail => ("FailRequest", REQUIRED),
        Op::TaskHeartbeat => ("TaskHeartbeatRequest", REQUIRED),
        Op::Health | Op::Metrics | Op::OpenApi | Op::Cluster | Op::Plan | Op::Workers => return None,
        Op::Workflows | Op::LatestWorkflow | Op::Workflow | Op::List | Op::Count | Op::Batch => return None,
        Op::Show | Op::Units | Op::Input | Op::Output | Op::History | Op::Runs => return None,
        Op::Wait | Op::Query | Op::Delete => return None,
    };
    let json = json!({"schema": shape_of(shape)});
    let content = match route.takes {
        BodyKind::Nothing => return None,
        BodyKind::Document => json!({"application/yaml": {"schema": {"type": "string"}}, "application/json": json}),
        BodyKind::Json | BodyKind::Payload | BodyKind::WorkerJson => json!({"application/json": json}),
    };
    Some(json!({"required": required, "content": content}))
}

fn shape_of(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// The body of a response.
enum ResponseBody {
    Json(&'static str),
    Text,
    JsonOrText(&'static str),
    Nothing,
}

fn responses(operation: Op) -> Value {
    use ResponseBody::{Json, JsonOrText, Nothing, Text};
    let answers = match operation {
        Op::Health => vec![(200, Json("Health")), (503, Json("Health"))],
        Op::Metrics => vec![(200, Text)],
        Op::OpenApi => vec![(200, Json("Document"))],
        Op::Deploy => vec![(200, Json("RegisteredWorkflows")), (201, Json("RegisteredWorkflows"))],
        Op::Workflows => vec![(200, Json("Workflows"))],
        Op::LatestWorkflow | Op::Workflow => vec![(200, JsonOrText("Document"))],
        Op::Start => vec![(200, Json("Started")), (201, Json("Started"))],
        Op::List => vec![(200, Json("Executions"))],
        Op::Count => vec![(200, Json("Counted"))],
        Op::Show | Op::Wait | Op::Cancel | Op::Pause | Op::Resume | Op::Redrive => vec![(200, Json("State"))],
        Op::Delete => vec![(204, Nothing)],
        Op::StartBatch => vec![(200, Json("BatchStarted")), (202, Json("BatchStarted"))],
        Op::Batch | Op::StopBatch => vec![(200, Json("Batch"))],
        Op::Signal => vec![(200, Json("Signalled"))],
        Op::SignalWithStart => vec![(200, Json("Signalled")), (201, Json("Signalled"))],
        Op::Query => vec![(200, Json("QueryAnswer"))],
        Op::Units => vec![(200, Json("Units"))],
        Op::Input | Op::Output => vec![(200, Json("Json"))],
        Op::History => vec![(200, Json("History"))],
        Op::Runs => vec![(200, Json("Runs"))],
        Op::Cluster | Op::Leave => vec![(200, Json("Cluster"))],
        Op::Init => vec![(200, Json("Founded"))],
        Op::Plan => vec![(200, Json("ClusterPlan"))],
        Op::Transfer => vec![(200, Json("Transferred"))],
        Op::Raise => vec![(200, Json("Raised"))],
        Op::Drain => vec![(202, Json("NoBody"))],
        Op::Check => vec![(200, Json("CheckReport"))],
        Op::Workers => vec![(200, Json("Workers"))],
        Op::Register => vec![(200, Json("RegisterResponse"))],
        Op::Heartbeat => vec![(200, Json("HeartbeatResponse"))],
        Op::Poll => vec![(200, Json("Tasks")), (204, Nothing)],
        Op::Unregister => vec![(200, Json("UnregisterResponse"))],
        Op::Complete | Op::Fail => vec![(200, Json("ResultResponse"))],
        Op::TaskHeartbeat => vec![(200, Json("TaskHeartbeatResponse"))],
    };
    let mut responses = json!({"default": response("Any other error", &Json("Error"))});
    for (status, answer) in answers {
        let description = match status {
            201 => "Created",
            202 => "Started",
            204 if operation == Op::Delete => "Deleted",
            204 => "No task became available before the timeout",
            503 => "The node is not accepting requests",
            _ => "Done",
        };
        responses[status.to_string()] = response(description, &answer);
    }
    responses
}

fn response(description: &str, answer: &ResponseBody) -> Value {
    let text = json!({"schema": {"type": "string"}});
    let content = match answer {
        ResponseBody::Json(shape) => json!({"application/json": {"schema": shape_of(shape)}}),
        ResponseBody::Text => json!({"text/plain": text}),
        ResponseBody::JsonOrText(shape) => json!({"application/json": {"schema": shape_of(shape)}, "text/plain": text}),
        ResponseBody::Nothing => return json!({"description": description}),
    };
    json!({"description": description, "content": content})
}
