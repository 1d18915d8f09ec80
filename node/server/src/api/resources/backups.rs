//! Backups.

use std::time::Duration;

use orbit_actors::internal::{Catalog, DEFAULT_TARGET};
use orbit_wire::api as pb;

use super::bootstrap::EmptyNode;
use crate::access::audit::Change;
use crate::api::{Registry, Service};
use crate::auth::Right;
use crate::error::{Code, Result};
use crate::operation::{Payloads, Permission, Spec};

const CREATE: Spec = Spec {
    id: "createBackup",
    summary: "Start a backup, or join the one that is running",
    http: "POST /v1/backups",
    grpc: &["/orbit.api.v1.OrbitService/CreateBackup"],
    permission: Permission::Needs(Right::Backup),
    payloads: Payloads::None,
    audit: Some("backup-create"),
    errors: &[Code::ClusterFormat, Code::BackupTarget, Code::BackupDamaged],
};

const LIST: Spec = Spec {
    id: "listBackups",
    summary: "List the backups in a target",
    http: "GET /v1/backups",
    grpc: &["/orbit.api.v1.OrbitService/ListBackups"],
    permission: Permission::Needs(Right::Backup),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::BackupTarget],
};

const GET: Spec = Spec {
    id: "getBackup",
    summary: "Get a backup, with its progress while it runs",
    http: "GET /v1/backups/{id}",
    grpc: &["/orbit.api.v1.OrbitService/GetBackup"],
    permission: Permission::Needs(Right::Backup),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::NotFound, Code::BackupTarget],
};

const VERIFY: Spec = Spec {
    id: "verifyBackup",
    summary: "Read all files of a backup, and report the missing and damaged ones",
    http: "POST /v1/backups/{id}/verify",
    grpc: &["/orbit.api.v1.OrbitService/VerifyBackup"],
    permission: Permission::Needs(Right::Backup),
    payloads: Payloads::None,
    audit: None,
    errors: &[Code::NotFound, Code::ClusterFormat, Code::BackupTarget, Code::BackupDamaged],
};

const PRUNE: Spec = Spec {
    id: "pruneBackups",
    summary: "Delete the backups that the retention period does not need",
    http: "POST /v1/backups/prune",
    grpc: &["/orbit.api.v1.OrbitService/PruneBackups"],
    permission: Permission::Needs(Right::Backup),
    payloads: Payloads::None,
    audit: Some("backup-prune"),
    errors: &[Code::BackupTarget],
};

pub(super) fn register(registry: &mut Registry<Service>) {
    registry.add(&CREATE, create);
    registry.add(&LIST, list);
    registry.add(&GET, get);
    registry.add(&VERIFY, verify);
    registry.add(&PRUNE, prune);
}

/// Registers the backup operations of a node that has no data yet. Such a node can read its backup targets, so that an
/// operator can choose a backup to restore.
pub(super) fn register_without_data(registry: &mut Registry<EmptyNode>) {
    registry.add(&LIST, |node, request: pb::ListBackupsRequest| async move {
        let backups = Catalog(node.backup.target(target(&request.target))?).list().await?;
        Ok(pb::ListBackupsResponse { backups, ..Default::default() })
    });
    registry.add(&GET, |node, request: pb::GetBackupRequest| async move {
        Ok(Catalog(node.backup.target(target(&request.target))?).show(&request.backup_id).await?)
    });
    registry.add(&VERIFY, |node, request: pb::VerifyBackupRequest| async move {
        Ok(Catalog(node.backup.target(target(&request.target))?).verify(&request.backup_id).await?)
    });
}

pub(super) fn target(name: &Option<String>) -> &str {
    name.as_deref().filter(|name| !name.is_empty()).unwrap_or(DEFAULT_TARGET)
}

async fn create(service: Service, request: pb::CreateBackupRequest) -> Result<pb::Backup> {
    let result = service.engine().create_backup(target(&request.target)).await;
    let backup_id = result.as_ref().ok().map(|backup| backup.id.clone());
    service.access().audit(&Change { backup_id, ..Change::of(&CREATE) }, result)
}

async fn list(service: Service, request: pb::ListBackupsRequest) -> Result<pb::ListBackupsResponse> {
    Ok(service.engine().list_backups(target(&request.target)).await?)
}

async fn get(service: Service, request: pb::GetBackupRequest) -> Result<pb::Backup> {
    Ok(service.engine().show_backup(target(&request.target), &request.backup_id).await?)
}

async fn verify(service: Service, request: pb::VerifyBackupRequest) -> Result<pb::VerifyBackupResponse> {
    Ok(service.engine().verify_backup(target(&request.target), &request.backup_id).await?)
}

async fn prune(service: Service, request: pb::PruneBackupsRequest) -> Result<pb::PruneBackupsResponse> {
    let retention = request.retention_ms.map(Duration::from_millis);
    let result = service.engine().prune_backups(target(&request.target), retention, request.dry_run).await;
    if request.dry_run {
        service.access().skip_audit();
        return Ok(pb::PruneBackupsResponse { deleted: result? });
    }
    let change = Change { backup_id: result.as_ref().ok().map(|ids| ids.join(",")), ..Change::of(&PRUNE) };
    Ok(pb::PruneBackupsResponse { deleted: service.access().audit(&change, result)? })
}
