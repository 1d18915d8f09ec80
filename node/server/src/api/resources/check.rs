//! The consistency check.

use axum::response::Response;
use orbit_actors::api::{CheckReport, Finding, ReplicaCheck, ShardCheck};
use orbit_wire::api as pb;
use serde::Deserialize;

use crate::api::registry::Body::Optional;
use crate::api::registry::Content::Json;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::http::{Call, Empty, Number, response};
use crate::operation::{Payloads, Permission, Spec};

const CHECK: Spec = Spec {
    id: "check",
    summary: "Check the consistency of one or all shards (read-only)",
    http: "POST /v1/admin/check",
    grpc: &["/orbit.api.v1.OrbitService/CheckCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::Needed,
    audit: None,
    errors: &[Code::NotFound, Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry
        .add_http(&CHECK, check_http)
        .body(Optional("CheckBody"))
        .returns(&[200], Json("CheckReport"))
        .grpc(check_grpc);
}

pub(crate) async fn check(service: &Service, shard: Option<u32>) -> Result<CheckReport> {
    // Clamp an oversized shard number to `u16::MAX`. No cluster has such a shard, so the request fails with
    // `NOT_FOUND`.
    let shard = shard.map(|shard| u16::try_from(shard).unwrap_or(u16::MAX));
    Ok(service.engine().check_cluster(shard).await?)
}

async fn check_http(service: Service, call: Call) -> Result<Response> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Body {
        shard: Option<Number>,
    }
    let (Empty {}, Body { shard }) = (call.query()?, call.json().await?);
    response::ok(&check(&service, shard.map(Number::small)).await?)
}

async fn check_grpc(service: Service, request: pb::CheckClusterRequest) -> Result<pb::CheckReport> {
    let CheckReport { findings_total, shards } = check(&service, request.shard).await?;
    Ok(pb::CheckReport { findings_total, shards: shards.into_iter().map(shard_message).collect() })
}

fn shard_message(shard: ShardCheck) -> pb::ShardCheck {
    let finding = |finding: Finding| pb::Finding {
        rule: finding.rule.to_owned(),
        execution_id: finding.execution_id,
        run: finding.run,
        place: finding.place,
        found: finding.found,
        expected: finding.expected,
        advice: finding.advice.to_owned(),
    };
    let replica = |ReplicaCheck { node, name, hash, not_compared }| pb::ReplicaCheck { node, name, hash, not_compared };
    pb::ShardCheck {
        shard: u32::from(shard.shard),
        node: shard.node,
        index: shard.index,
        executions: shard.executions,
        runs: shard.runs,
        events: shard.events,
        rows: shard.rows,
        findings: shard.findings.into_iter().map(finding).collect(),
        findings_total: shard.findings_total,
        replicas: shard.replicas.into_iter().map(replica).collect(),
    }
}
