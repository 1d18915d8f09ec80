//! Runs a candidate document over stored histories.

use orbit_wire::api as pb;

use super::workflows::parse_format;
use crate::access::audit::Change;
use crate::api::validate::Bounds;
use crate::api::{Registry, Service, filter};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const EXECUTIONS_PER_PAGE: Bounds = Bounds { default: 1_000, max: 1_000 };

/// A backtest also needs the `list` right, because the response counts and names executions.
const BACKTEST: Spec = Spec {
    id: "backtestWorkflow",
    summary: "Report what a candidate document would change in stored executions",
    http: "POST /v1/backtests",
    grpc: &["/orbit.api.v1.OrbitService/BacktestWorkflow"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Needed,
    audit: Some("backtest"),
    errors: &[Code::InvalidIr],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&BACKTEST, backtest);
}

async fn backtest(service: Service, request: pb::BacktestWorkflowRequest) -> Result<pb::BacktestWorkflowResponse> {
    service.access().require(Right::List)?;
    let format = parse_format(request.format.as_deref().unwrap_or("yaml"))?;
    let mut query = filter::from_message(request.filter.unwrap_or_default(), &[])?;
    query.filter.limit = EXECUTIONS_PER_PAGE.count("limit", request.limit.map(u64::from))? as usize;
    query.filter.cursor = request.cursor;
    let (engine, query) = (service.engine(), service.scoped_query(query).await?);
    let compile = engine.compile_candidate(request.source, format, query.filter.workflow.as_deref());
    let candidate = service.access().while_connected(compile).await?;
    let definition = &candidate.definition;
    let test = async {
        service.check_workflow(&definition.name)?;
        service.access().while_connected(engine.backtest(&candidate, query)).await
    };
    let (workflow, version) = (Some(definition.name.clone()), Some(definition.version.to_string()));
    service.access().audit(&Change { workflow, version, ..Change::of(&BACKTEST) }, test.await)
}
