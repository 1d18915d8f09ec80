//! Read-only operations for debugging an execution: its explanation, its units and expressions over its state.

use orbit_wire::api as pb;

use crate::api::validate::{self, Bounds};
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const UNITS_PER_PAGE: Bounds = Bounds { default: 100, max: 1_000 };
const PAYLOADS: &[&str] = &["input", "output", "error_details", "heartbeat_details"];
const STATUSES: &[&str] = &[
    "PENDING",
    "SCHEDULED",
    "DISPATCHED",
    "RETRY_WAIT",
    "WAITING",
    "RUNNING",
    "SUSPENDED",
    "SUCCEEDED",
    "FAILED",
    "SKIPPED",
    "CANCELLED",
];

const EXPLAIN: Spec = Spec {
    id: "explainExecution",
    summary: "Say what an execution waits for, or why it failed",
    http: "GET /v1/executions/{id}/explanation",
    grpc: &["/orbit.api.v1.OrbitService/ExplainExecution"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const SEARCH_UNITS: Spec = Spec {
    id: "searchUnits",
    summary: "Find units by step, key prefix or status",
    http: "GET /v1/executions/{id}/units:search",
    grpc: &["/orbit.api.v1.OrbitService/SearchUnits"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const GET_UNIT: Spec = Spec {
    id: "getUnit",
    summary: "Get one unit with its payloads",
    http: "GET /v1/executions/{id}/unit",
    grpc: &["/orbit.api.v1.OrbitService/GetUnit"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const EVALUATE: Spec = Spec {
    id: "evaluateExpression",
    summary: "Evaluate an expression on the state of an execution",
    http: "POST /v1/executions/{id}/evaluate",
    grpc: &["/orbit.api.v1.OrbitService/EvaluateExpression"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound, Code::ExpressionError],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&EXPLAIN, explain);
    registry.add(&SEARCH_UNITS, search_units);
    registry.add(&GET_UNIT, get_unit);
    registry.add(&EVALUATE, evaluate);
}

async fn explain(service: Service, request: pb::ExplainExecutionRequest) -> Result<pb::Explanation> {
    service.check_execution(&request.execution_id).await?;
    let mut explanation =
        service.engine().explain(&request.execution_id, request.run, |name| service.sees(name)).await?;
    service.redact_limit_waits(&mut explanation.units);
    service.redact_limit_waits(explanation.steps.iter_mut().filter_map(|step| step.unit.as_mut()));
    if let Some(usage) = explanation.limit.as_mut().and_then(|wait| wait.usage.as_mut()) {
        service.redact_permits(usage);
    }
    Ok(explanation)
}

async fn search_units(service: Service, mut request: pb::SearchUnitsRequest) -> Result<pb::SearchUnitsResponse> {
    service.check_execution(&request.execution_id).await?;
    validate::text("step", request.step())?;
    validate::text("prefix", request.prefix())?;
    one_of("status", request.status.as_deref().map(str::to_ascii_uppercase).as_deref(), STATUSES)?;
    request.limit = Some(UNITS_PER_PAGE.count("limit", request.limit.map(u64::from))? as u32);
    let mut page = service.engine().search_units(&request).await?;
    service.redact_limit_waits(&mut page.units);
    Ok(page)
}

async fn get_unit(service: Service, request: pb::GetUnitRequest) -> Result<pb::Unit> {
    service.check_execution(&request.execution_id).await?;
    unit_key("key", &request.key)?;
    one_of("only", request.only.as_deref(), PAYLOADS)?;
    let mut unit = service.engine().unit(&request).await?;
    service.redact_limit_waits(&mut unit.summary);
    Ok(unit)
}

async fn evaluate(service: Service, request: pb::EvaluateExpressionRequest) -> Result<pb::EvaluateExpressionResponse> {
    service.check_execution(&request.execution_id).await?;
    let text = request.expression.trim();
    let bare = text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).unwrap_or(text);
    if bare.is_empty() {
        return validate::refused("`expression` is empty; give an expression such as `input`");
    }
    let value = service.engine().evaluate(&request.execution_id, bare).await?;
    Ok(pb::EvaluateExpressionResponse { value: value.into() })
}

pub(super) fn unit_key(field: &str, key: &str) -> Result<()> {
    if key.is_empty() {
        return validate::refused(format!("`{field}` is empty; give the key of a unit, such as `ship[2]`"));
    }
    validate::text(field, key)
}

fn one_of(field: &str, value: Option<&str>, allowed: &[&str]) -> Result<()> {
    if value.is_none_or(|value| allowed.contains(&value)) {
        return Ok(());
    }
    validate::refused(format!("`{field}` must be one of {}", allowed.join(", ")))
}
