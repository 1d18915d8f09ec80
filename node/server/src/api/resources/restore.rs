//! Restoring a cluster from a backup, and resuming it.

use orbit_actors::internal::{BackupSettings, Catalog, Selection};
use orbit_wire::api as pb;
use tokio::sync::oneshot;

use super::backups::target;
use super::bootstrap::{Command, EmptyNode, RestoreRequest, unavailable};
use crate::api::{Registry, Service, validate};
use crate::auth::Right;
use crate::error::{Code, Error, Result};
use crate::operation::{Payloads, Permission, Spec};

const RESTORE: Spec = Spec {
    id: "restoreCluster",
    summary: "Start to create a paused cluster from a backup, on a node without data",
    http: "POST /v1/cluster/restore",
    grpc: &["/orbit.api.v1.OrbitService/RestoreCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("restore"),
    errors: &[Code::NotFound, Code::ClusterExists, Code::ClusterFormat, Code::BackupTarget, Code::BackupDamaged],
};

const GET: Spec = Spec {
    id: "getRestore",
    summary: "Get the progress or the result of a restore",
    http: "GET /v1/cluster/restore",
    grpc: &["/orbit.api.v1.OrbitService/GetRestore"],
    permission: Permission::Needs(Right::Inspect),
    payloads: Payloads::None,
    audit: None,
    errors: &[],
};

const RESUME: Spec = Spec {
    id: "resumeCluster",
    summary: "End the pause of a restored cluster, or report the work that waits for it",
    http: "POST /v1/cluster/resume",
    grpc: &["/orbit.api.v1.OrbitService/ResumeCluster"],
    permission: Permission::Needs(Right::Administer),
    payloads: Payloads::None,
    audit: Some("resume-cluster"),
    errors: &[Code::ClusterFormat],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&RESTORE, restore_member);
    registry.add(&GET, get);
    registry.add(&RESUME, resume);
}

pub(super) fn register_without_data(registry: &mut Registry<EmptyNode>) {
    registry.add(&RESTORE, restore);
    registry.add(&GET, |node, _: pb::GetRestoreRequest| std::future::ready(Ok(node.restore.borrow().clone())));
}

async fn select(settings: &BackupSettings, request: &pb::RestoreClusterRequest) -> Result<Selection> {
    let at_ms = request.at.as_deref().map(|at| validate::time_text("at", at)).transpose()?;
    let catalog = Catalog(settings.target(target(&request.target))?);
    Ok(catalog.select(request.backup_id.as_deref(), request.cluster.as_deref(), at_ms).await?)
}

/// True if `restore` already uses the selected backup and restore point. A request for that selection is then a retry.
fn is_of(restore: &pb::Restore, selection: &Selection) -> bool {
    restore.backup_id.as_ref() == Some(&selection.backup) && restore.time_ms == Some(selection.point.time_ms)
}

async fn restore(node: EmptyNode, request: pb::RestoreClusterRequest) -> Result<pb::Restore> {
    let selection = select(&node.backup, &request).await?;
    let current = node.restore.borrow().clone();
    if current.status == "RUNNING" && is_of(&current, &selection) {
        return Ok(current);
    }
    let (reply, result) = oneshot::channel();
    let request = RestoreRequest { target: target(&request.target).to_owned(), selection, reply };
    node.commands.send(Command::Restore(Box::new(request))).await.map_err(unavailable)?;
    result.await.map_err(unavailable)?
}

async fn restore_member(service: Service, request: pb::RestoreClusterRequest) -> Result<pb::Restore> {
    let current = get(service.clone(), pb::GetRestoreRequest {}).await?;
    if current.status == "PAUSED" && is_of(&current, &select(&service.engine().backup_settings()?, &request).await?) {
        return Ok(current);
    }
    let message =
        "this node has the data of a cluster, which was not changed; restore on nodes with empty data directories";
    Err(Error::new(Code::ClusterExists, message))
}

async fn get(service: Service, _: pb::GetRestoreRequest) -> Result<pb::Restore> {
    Ok(service.engine().restore_report().await?)
}

async fn resume(service: Service, request: pb::ResumeClusterRequest) -> Result<pb::ResumeClusterResponse> {
    if request.dry_run {
        service.access().skip_audit();
    }
    Ok(service.engine().resume_cluster_with(request).await?)
}
