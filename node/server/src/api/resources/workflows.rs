//! Workflow definitions.

use axum::http::StatusCode;
use axum::response::Response;
use orbit_actors::api::{RegisteredWorkflow, StoredWorkflow, WorkflowSummary};
use orbit_wire::api as pb;
use serde::{Deserialize, Serialize};
use serde_json::json;
use workflow::document::Format;

use crate::access::audit::Change;
use crate::api::registry::Body;
use crate::api::registry::Content::{Json, JsonOrText};
use crate::api::validate::Bounds;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::http::{Call, response};
use crate::operation::{Payloads, Permission, Spec};

const PAGE_SIZE: Bounds = Bounds { default: 1_000, max: 1_000 };

const DEPLOY: Spec = Spec {
    id: "deploy",
    summary: "Register workflows atomically",
    http: "POST /v1/workflows",
    grpc: &["/orbit.api.v1.OrbitService/RegisterWorkflows"],
    permission: Permission::Needs(Right::Deploy),
    payloads: Payloads::None,
    audit: Some("deploy"),
    errors: &[Code::InvalidIr, Code::ChildNotRegistered, Code::DefinitionConflict, Code::ClusterFormat],
};

const LIST: Spec = Spec {
    id: "workflows",
    summary: "List workflows",
    http: "GET /v1/workflows",
    grpc: &["/orbit.api.v1.OrbitService/ListWorkflows"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const GET_LATEST: Spec = Spec {
    id: "latestWorkflow",
    summary: "Get the latest version of a workflow",
    http: "GET /v1/workflows/{name}",
    grpc: &["/orbit.api.v1.OrbitService/GetWorkflow"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::WorkflowNotFound],
};

const GET: Spec = Spec {
    id: "workflow",
    summary: "Get a version of a workflow",
    http: "GET /v1/workflows/{name}/{version}",
    grpc: &["/orbit.api.v1.OrbitService/GetWorkflow"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::WorkflowNotFound],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&DEPLOY, deploy_http)
        .parameters(&["list_form"])
        .body(Body::Document)
        .returns(&[200, 201], Json("RegisteredWorkflows"))
        .grpc(deploy_grpc);
    registry
        .add_http(&LIST, list_http)
        .parameters(&["versions", "cursor"])
        .returns(&[200], Json("Workflows"))
        .grpc(list_grpc);
    for (spec, parameters) in [(&GET_LATEST, &["name", "form"][..]), (&GET, &["name", "version", "form"])] {
        registry.add_http(spec, get_http).parameters(parameters).returns(&[200], JsonOrText("Document")).grpc(get_grpc);
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FormQuery {
    form: Option<String>,
}

pub(crate) async fn deploy(service: &Service, source: &str, format: Format) -> Result<Vec<RegisteredWorkflow>> {
    service.check_documents(source, format).await?;
    let registered = service.engine().deploy(source, format).await?;
    for workflow in &registered {
        let workflow = Some(format!("{} {}", workflow.name, workflow.version));
        service.access().record(&Change { workflow, ..Change::of(&DEPLOY) }, None);
    }
    Ok(registered)
}

#[derive(Serialize)]
struct Deployed {
    #[serde(flatten)]
    workflow: RegisteredWorkflow,
    #[serde(skip_serializing_if = "Option::is_none")]
    has_outdated_pins: Option<bool>,
}

/// The workflows are already registered, so a failure to read the pins is ignored.
async fn with_pins(service: &Service, registered: Vec<RegisteredWorkflow>) -> Vec<Deployed> {
    let request = pb::ListPinsRequest { child: None, outdated: true };
    let pins = service.engine().pins(&request, |name| service.sees(name)).await.unwrap_or_default().pins;
    let deployed = |workflow: RegisteredWorkflow| {
        let is_this = |name: &str, version: &str| name == workflow.name && version == workflow.version;
        let has_any =
            pins.iter().any(|pin| is_this(&pin.child, pin.latest()) || is_this(&pin.parent, &pin.parent_version));
        Deployed { workflow, has_outdated_pins: has_any.then_some(true) }
    };
    registered.into_iter().map(deployed).collect()
}

async fn deploy_http(service: Service, call: Call) -> Result<Response> {
    let is_list = match call.query::<FormQuery>()?.form.as_deref() {
        None => false,
        Some("list") => true,
        Some(other) => return Err(Error::invalid(format!("`form` is {other:?}; expected `list`"))),
    };
    let (source, format) = call.source()?;
    let registered = deploy(&service, &source, format).await?;
    let status = if registered.iter().any(|workflow| workflow.created) { StatusCode::CREATED } else { StatusCode::OK };
    match with_pins(&service, registered).await.as_slice() {
        [one] if !is_list => response::json(status, one),
        several => response::json(status, &json!({"workflows": several})),
    }
}

pub(super) fn parse_format(name: &str) -> Result<Format> {
    match name {
        "yaml" => Ok(Format::Yaml),
        "json" => Ok(Format::Json),
        other => Err(Error::invalid(format!("`format` is {other:?}; expected `yaml` or `json`"))),
    }
}

async fn deploy_grpc(service: Service, request: pb::RegisterWorkflowsRequest) -> Result<pb::RegisterWorkflowsResponse> {
    let format = parse_format(&request.format)?;
    let message = |Deployed { workflow, has_outdated_pins }| {
        let RegisteredWorkflow { name, version, definition_hash, created, warnings } = workflow;
        pb::RegisteredWorkflow { name, version, definition_hash, created, warnings, has_outdated_pins }
    };
    let registered = deploy(&service, &request.source, format).await?;
    let workflows = with_pins(&service, registered).await.into_iter().map(message).collect();
    Ok(pb::RegisterWorkflowsResponse { workflows })
}

pub(crate) async fn list(service: &Service) -> Result<Vec<WorkflowSummary>> {
    Ok(service.engine().workflows().await?.into_iter().filter(|one| service.sees(&one.name)).collect())
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct PageQuery {
    limit: Option<u64>,
    cursor: Option<String>,
}

async fn page(service: &Service, PageQuery { limit, cursor }: PageQuery) -> Result<pb::ListWorkflowsResponse> {
    cursor.iter().try_for_each(|cursor| validate::opaque("cursor", cursor))?;
    let limit = limit.and(u32::try_from(PAGE_SIZE.count("limit", limit)?).ok());
    Ok(service.engine().workflow_page(&pb::ListWorkflowsRequest { limit, cursor }, |name| service.sees(name)).await?)
}

#[derive(Serialize)]
struct Page {
    workflows: Vec<ListedVersion>,
    #[serde(skip_serializing_if = "Option::is_none")]
    next_cursor: Option<String>,
}

/// The JSON of a listed version, with its members in the released order.
#[derive(Serialize)]
struct ListedVersion {
    definition_hash: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    name: String,
    steps: Vec<String>,
    tasks: Vec<String>,
    version: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    withdrawn_at_ms: Option<u64>,
}

async fn list_http(service: Service, call: Call) -> Result<Response> {
    let pb::ListWorkflowsResponse { workflows, next_cursor } = page(&service, call.query()?).await?;
    let listed =
        |pb::WorkflowSummary { name, version, description, definition_hash, steps, tasks, withdrawn_at_ms }| {
            ListedVersion { definition_hash, description, name, steps, tasks, version, withdrawn_at_ms }
        };
    response::ok(&Page { workflows: workflows.into_iter().map(listed).collect(), next_cursor })
}

async fn list_grpc(service: Service, request: pb::ListWorkflowsRequest) -> Result<pb::ListWorkflowsResponse> {
    page(&service, PageQuery { limit: request.limit.map(u64::from), cursor: request.cursor }).await
}

pub(crate) async fn get(service: &Service, name: &str, version: Option<&str>) -> Result<StoredWorkflow> {
    validate::name("name", name)?;
    if let Some(version) = version {
        validate::name("version", version)?;
    }
    service.check_workflow(name)?;
    Ok(service.with_visible_source(service.engine().workflow(name, version).await?).await)
}

async fn get_http(service: Service, call: Call) -> Result<Response> {
    let is_source = match call.query::<FormQuery>()?.form.as_deref() {
        None | Some("ir") => false,
        Some("source") => true,
        Some(other) => return Err(Error::invalid(format!("`form` is {other:?}; expected `ir` or `source`"))),
    };
    let version = Some(call.path("version")).filter(|version| !version.is_empty());
    let stored = get(&service, call.path("name"), version).await?;
    Ok(if is_source {
        response::raw(StatusCode::OK, "text/plain; charset=utf-8", stored.source)
    } else {
        response::raw(StatusCode::OK, "application/json", stored.normal_form)
    })
}

async fn get_grpc(service: Service, request: pb::GetWorkflowRequest) -> Result<pb::GetWorkflowResponse> {
    let stored = get(&service, &request.name, request.version.as_deref()).await?;
    Ok(pb::GetWorkflowResponse {
        name: stored.name,
        version: stored.version,
        definition_hash: stored.definition_hash,
        document: if request.source { stored.source } else { stored.normal_form },
    })
}
