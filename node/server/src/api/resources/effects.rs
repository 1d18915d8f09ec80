//! The effect ledger of an execution: reading it, and settling its open items.

use orbit_wire::api as pb;

use super::commands::audited;
use crate::access::audit::Change;
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

/// Maximum ids in one request.
const ITEMS_MAX: usize = 10_000;
/// Maximum ids in one audit record. The ledger has all of them.
const AUDITED_ITEMS_MAX: usize = 20;

const GET: Spec = Spec {
    id: "getEffects",
    summary: "Get what an execution and its children have done to the outside world",
    http: "GET /v1/executions/{id}/effects",
    grpc: &["/orbit.api.v1.OrbitService/GetEffects"],
    permission: Permission::Needs(Right::Read),
    payloads: Payloads::Redacted,
    audit: None,
    errors: &[Code::NotFound],
};

const SETTLE: Spec = Spec {
    id: "settleItems",
    summary: "Close open items of an execution, or acknowledge its failure",
    http: "POST /v1/executions/{id}/settle",
    grpc: &["/orbit.api.v1.OrbitService/SettleItems"],
    permission: Permission::Needs(Right::Settle),
    payloads: Payloads::None,
    audit: Some("settle"),
    errors: &[Code::NotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&GET, get);
    registry.add(&SETTLE, settle);
}

async fn get(service: Service, request: pb::GetEffectsRequest) -> Result<pb::GetEffectsResponse> {
    service.check_execution(&request.execution_id).await?;
    Ok(service.engine().effects(&request, &|workflow: &str| service.sees(workflow)).await?)
}

async fn settle(service: Service, request: pb::SettleItemsRequest) -> Result<pb::SettleItemsResponse> {
    let named = &request.item_ids[..request.item_ids.len().min(AUDITED_ITEMS_MAX)];
    let items = (!named.is_empty()).then(|| named.join(","));
    let change = Change { items, ..Change::of_execution(&SETTLE, &request.execution_id) };
    let settle = async {
        check(&request)?;
        Ok(service.engine().settle(&request, service.access().caller()).await?)
    };
    audited(&service, change, settle).await
}

fn check(request: &pb::SettleItemsRequest) -> Result<()> {
    if request.reason.trim().is_empty() {
        return validate::refused("`reason` is empty; say how the items were dealt with");
    } else if request.has_item_ids && request.item_ids.is_empty() {
        return validate::refused("`item_ids` is empty; list items, or omit it to settle all open items");
    } else if request.item_ids.len() > ITEMS_MAX {
        return validate::refused(format!(
            "`item_ids` names more than {ITEMS_MAX} items; settle them in several calls"
        ));
    }
    validate::text("reason", &request.reason)?;
    request.item_ids.iter().try_for_each(|id| validate::text("item_ids", id))
}
