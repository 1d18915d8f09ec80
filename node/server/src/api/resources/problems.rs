//! Overviews of where executions are stuck: by kind of problem, by step, and over time.

use orbit_actors::api::ListExecutions;
use orbit_actors::internal::Coverage;
use orbit_wire::api as pb;

use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const LIST: Spec = Spec {
    id: "listProblems",
    summary: "Count the executions that need an operator, by kind of problem and by cause",
    http: "GET /v1/problems",
    grpc: &["/orbit.api.v1.OrbitService/ListProblems"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[],
};

const COUNT_STEPS: Spec = Spec {
    id: "countSteps",
    summary: "Count the unfinished executions of a workflow version at each step",
    http: "GET /v1/workflows/{name}/{version}/steps",
    grpc: &["/orbit.api.v1.OrbitService/CountSteps"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::WorkflowNotFound],
};

const ACTIVITY: Spec = Spec {
    id: "getActivity",
    summary: "Get the starts, failures and durations of a workflow over time",
    http: "GET /v1/workflows/{name}/activity",
    grpc: &["/orbit.api.v1.OrbitService/GetActivity"],
    permission: Permission::Needs(Right::List),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::WorkflowNotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&LIST, list);
    registry.add(&COUNT_STEPS, count_steps);
    registry.add(&ACTIVITY, activity);
}

async fn list(service: Service, request: pb::ListProblemsRequest) -> Result<pb::ListProblemsResponse> {
    let filter = ListExecutions { workflow: request.workflow, ..ListExecutions::default() };
    let query = service.scoped_query(filter.into()).await?;
    let report = service.engine().problems(query, request.failed_since_ms);
    let (mut problems, unavailable_shards) =
        service.engine().report(Coverage::of_flag(request.partial), report).await?;
    service.engine().add_advice(&mut problems).await;
    let mistake = request.failed_since_ms.and_then(|ms| workflow::internal::time_mistake("failed_since_ms", ms));
    Ok(pb::ListProblemsResponse { unavailable_shards, warnings: Vec::from_iter(mistake), ..problems })
}

async fn count_steps(service: Service, request: pb::CountStepsRequest) -> Result<pb::CountStepsResponse> {
    validate::name("name", &request.name)?;
    validate::name("version", &request.version)?;
    service.check_workflow(&request.name)?;
    let report = service.engine().count_steps(request.name, request.version);
    let (counts, unavailable_shards) = service.engine().report(Coverage::of_flag(request.partial), report).await?;
    Ok(pb::CountStepsResponse { unavailable_shards, ..counts })
}

async fn activity(service: Service, request: pb::GetActivityRequest) -> Result<pb::GetActivityResponse> {
    validate::name("name", &request.name)?;
    service.check_workflow(&request.name)?;
    Ok(service.engine().activity(&request).await?)
}
