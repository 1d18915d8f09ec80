//! The caller's own permissions.

use orbit_wire::api as pb;

use crate::api::{Registry, Service};
use crate::auth::{CLIENT_RIGHTS, Right};
use crate::error::Result;
use crate::operation::{Payloads, Permission, Spec};

const GET: Spec = Spec {
    id: "getCaller",
    summary: "Get the caller's name and permissions",
    http: "GET /v1/caller",
    grpc: &["/orbit.api.v1.OrbitService/GetCaller"],
    permission: Permission::Authenticated,
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&GET, get);
}

async fn get(service: Service, _: pb::GetCallerRequest) -> Result<pb::Caller> {
    let access = service.access();
    let rights = CLIENT_RIGHTS.iter().chain(&[("work", Right::Work), ("administer", Right::Administer)]);
    let may_call = |spec: &&Spec| access.check_operation(spec).is_ok();
    Ok(pb::Caller {
        name: access.caller().map(str::to_owned),
        actions: rights.filter(|(_, right)| access.allows(*right)).map(|(name, _)| (*name).to_owned()).collect(),
        workflows: service.workflow_patterns(),
        payloads: (!access.sees_payloads()).then_some(false),
        ids: service.id_patterns().unwrap_or_default(),
        operations: super::all().specs().filter(may_call).map(|spec| spec.id.to_owned()).collect(),
    })
}
