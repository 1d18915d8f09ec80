//! The versions of a workflow: withdraw, reinstate, compare, and find their parents.

use orbit_wire::api as pb;

use crate::access::audit::Change;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};

const WITHDRAW: Spec = Spec {
    id: "withdrawWorkflow",
    summary: "Stop new executions of a workflow version",
    http: "POST /v1/workflows/{name}/versions/{version}/withdraw",
    grpc: &["/orbit.api.v1.OrbitService/WithdrawWorkflow"],
    permission: Permission::Needs(Right::Deploy),
    payloads: Payloads::None,
    audit: Some("withdraw"),
    errors: &[Code::WorkflowNotFound, Code::ClusterFormat],
};

const REINSTATE: Spec = Spec {
    id: "reinstateWorkflow",
    summary: "Undo the withdrawal of a workflow version",
    http: "POST /v1/workflows/{name}/versions/{version}/reinstate",
    grpc: &["/orbit.api.v1.OrbitService/ReinstateWorkflow"],
    permission: Permission::Needs(Right::Deploy),
    payloads: Payloads::None,
    audit: Some("reinstate"),
    errors: &[Code::WorkflowNotFound],
};

/// A diff also needs the `list` right, because the response counts executions.
const DIFF: Spec = Spec {
    id: "diffWorkflow",
    summary: "Compare two versions of a workflow",
    http: "GET /v1/workflows/{name}/diff",
    grpc: &["/orbit.api.v1.OrbitService/DiffWorkflow"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::None,
    audit: Some("diff"),
    errors: &[Code::WorkflowNotFound],
};

const PINS: Spec = Spec {
    id: "listPins",
    summary: "List the versions of children that new executions call",
    http: "GET /v1/pins",
    grpc: &["/orbit.api.v1.OrbitService/ListPins"],
    permission: Permission::Needs(Right::Deploy),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&WITHDRAW, withdraw);
    registry.add(&REINSTATE, reinstate);
    registry.add(&DIFF, diff);
    registry.add(&PINS, pins);
}

async fn pins(service: Service, request: pb::ListPinsRequest) -> Result<pb::ListPinsResponse> {
    request.child.iter().try_for_each(|child| validate::name("child", child))?;
    Ok(service.engine().pins(&request, |workflow| service.sees(workflow)).await?)
}

/// Changes a version if the caller may access its workflow, and audits the request.
async fn audited<T>(
    service: &Service,
    spec: &Spec,
    (name, version): (&str, &str),
    operation: impl Future<Output = orbit_actors::error::Result<T>>,
) -> Result<T> {
    let checked = async {
        validate::name("name", name)?;
        validate::name("version", version)?;
        service.check_workflow(name)?;
        operation.await.map_err(Error::from)
    };
    let change = Change { workflow: Some(name.to_owned()), version: Some(version.to_owned()), ..Change::of(spec) };
    service.access().audit(&change, checked.await)
}

async fn withdraw(service: Service, request: pb::WithdrawWorkflowRequest) -> Result<pb::WithdrawWorkflowResponse> {
    let (name, version) = (request.name.as_str(), request.version.as_str());
    audited(&service, &WITHDRAW, (name, version), service.engine().withdraw(name, version)).await
}

async fn reinstate(service: Service, request: pb::ReinstateWorkflowRequest) -> Result<pb::ReinstateWorkflowResponse> {
    let (name, version) = (request.name.as_str(), request.version.as_str());
    audited(&service, &REINSTATE, (name, version), service.engine().reinstate(name, version)).await
}

async fn diff(service: Service, request: pb::DiffWorkflowRequest) -> Result<pb::DiffWorkflowResponse> {
    let compare = async {
        service.access().require(Right::List)?;
        validate::name("name", &request.name)?;
        validate::name("from", &request.from)?;
        request.to.iter().try_for_each(|to| validate::name("to", to))?;
        service.check_workflow(&request.name)?;
        service.engine().diff(&request).await.map_err(Error::from)
    };
    service.access().audit(&Change { workflow: Some(request.name.clone()), ..Change::of(&DIFF) }, compare.await)
}
