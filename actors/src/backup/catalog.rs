//! Lists, selects, verifies and prunes the backups in a target. None of this needs a cluster.

use futures::{StreamExt, TryStreamExt, stream};
use orbit_wire::api as pb;
use orbit_wire::engine::{BackupManifest, RestorePoint};
use uuid::Uuid;
use workflow::internal::CollectTree;

use super::layout::{Folder, Segment, backup_id, is_backup_id};
use super::store::{BackupFault, BackupStore};
use crate::error::{Code, Error, Result};

/// Concurrent reads of a target.
const READS_MAX: usize = 4;
/// Problems listed by a verification. Further ones are only counted.
const PROBLEMS_MAX: usize = 50;

/// The backups in one target.
#[derive(Clone, Copy, Debug)]
pub struct Catalog<'a>(pub &'a dyn BackupStore);

/// A backup, and the restore point to which its logs are replayed.
#[derive(Clone, Debug)]
pub struct Selection {
    /// The backed-up cluster.
    pub cluster: String,
    /// The backup id.
    pub backup: String,
    /// The backup's manifest.
    pub manifest: BackupManifest,
    /// The restore point, which has an index for each image of the manifest.
    pub point: RestorePoint,
}

impl Selection {
    fn new(folder: &Folder<'_>, manifest: BackupManifest, point: Option<RestorePoint>) -> Result<Self> {
        let point = point.or_else(|| manifest.point.clone()).unwrap_or_default();
        if manifest.images.len() < 2 || point.indexes.len() != manifest.images.len() {
            return Err(BackupFault::Damaged.error(format!("backup {} does not cover all shards", folder.id)));
        }
        Ok(Self { cluster: folder.cluster.clone(), backup: folder.id.clone(), manifest, point })
    }

    pub(super) fn folder<'a>(&self, store: &'a dyn BackupStore) -> Folder<'a> {
        Folder { store, cluster: self.cluster.clone(), id: self.backup.clone() }
    }

    /// The paths of a group's image.
    pub(super) fn image(&self, folder: &Folder<'_>, group: u16) -> Vec<String> {
        let image = &self.manifest.images[usize::from(group)];
        (0..image.files).map(|file| folder.image_path(group, image.upload, file)).collect()
    }

    /// The segments that take a group from its image to the restore point.
    pub(super) async fn log(&self, folder: &Folder<'_>, group: u16) -> Result<Vec<Segment>> {
        let (image, last) = (&self.manifest.images[usize::from(group)], self.point.indexes[usize::from(group)]);
        folder.segments(group, image.index + 1..=last).await
    }

    /// The number of Raft groups: the shards and the metadata group.
    #[must_use]
    pub fn groups(&self) -> u16 {
        u16::try_from(self.manifest.images.len()).unwrap_or(u16::MAX)
    }
}

fn not_found(message: String) -> Error {
    Error::new(Code::NotFound, message)
}

fn time_of(manifest: &BackupManifest) -> u64 {
    manifest.point.as_ref().map_or(0, |point| point.time_ms)
}

impl<'a> Catalog<'a> {
    /// The folders of one cluster or of all, newest first. Anything else in the target is ignored.
    async fn folders(self, cluster: Option<&str>) -> Result<Vec<Folder<'a>>> {
        let is_wanted =
            |name: &String| Uuid::try_parse(name).is_ok() && cluster.is_none_or(|id| id.eq_ignore_ascii_case(name));
        let mut folders = Vec::new();
        for cluster in self.0.list("").await?.into_iter().filter(is_wanted) {
            let ids = self.0.list(&cluster).await?.into_iter().filter(|id| is_backup_id(id));
            for folder in ids.map(|id| Folder { store: self.0, cluster: cluster.clone(), id }) {
                // Some S3 servers keep listing the empty folders of a deleted backup.
                let names = self.0.list(&folder.path("")).await?;
                folders.extend(names.iter().any(|name| name == "started" || name == "manifest").then_some(folder));
            }
        }
        folders.sort_by(|a, b| b.id.cmp(&a.id));
        Ok(folders)
    }

    async fn find(self, id: &str, cluster: Option<&str>) -> Result<Folder<'a>> {
        let folder = self.folders(cluster).await?.into_iter().find(|folder| folder.id.eq_ignore_ascii_case(id));
        folder
            .ok_or_else(|| not_found(format!("the target has no backup {id:?}; `orbit backup list` shows its backups")))
    }

    /// All backups of all clusters, newest first.
    pub async fn list(self) -> Result<Vec<pb::Backup>> {
        let descriptions: Vec<_> = self.folders(None).await?.into_iter().map(describe).collect();
        stream::iter(descriptions).buffered(READS_MAX).try_collect().await
    }

    /// One backup.
    pub async fn show(self, id: &str) -> Result<pb::Backup> {
        describe(self.find(id, None).await?).await
    }

    /// Selects the last restore point at or before `at_ms`, or the latest restore point if no time is given. With a
    /// backup id and no time, selects the point at which that backup was taken.
    pub async fn select(
        mut self,
        backup: Option<&str>,
        cluster: Option<&str>,
        at_ms: Option<u64>,
    ) -> Result<Selection> {
        self.0 = self.0.with_long_retries().unwrap_or(self.0);
        let folders = match backup {
            Some(id) => vec![self.find(id, cluster).await?],
            None => self.folders_of_one_cluster(cluster).await?,
        };
        let limit_ms = at_ms.unwrap_or(u64::MAX);
        // Compare all backups. Ids need not sort by age, and the archive may have continued in an older backup.
        let mut latest: Option<(u64, &Folder<'_>, BackupManifest, Option<u64>)> = None;
        for folder in &folders {
            let manifest = match folder.manifest().await {
                Ok(Some(manifest)) if time_of(&manifest) <= limit_ms => manifest,
                // An unreadable backup matters only if it is the newest that started before the requested time.
                Err(error) if latest.is_none() && folder.id <= backup_id(limit_ms, u16::MAX) => return Err(error),
                Err(error) if BackupFault::of(&error) == Some(BackupFault::Target) => return Err(error),
                _ => continue,
            };
            let times = if backup.is_some() && at_ms.is_none() { Vec::new() } else { folder.point_times().await? };
            let archived_ms = times.into_iter().rfind(|time| *time <= limit_ms);
            let time_ms = archived_ms.unwrap_or_else(|| time_of(&manifest));
            if latest.as_ref().is_none_or(|(latest_ms, ..)| time_ms > *latest_ms) {
                latest = Some((time_ms, folder, manifest, archived_ms));
            }
        }
        if let Some((_, folder, manifest, archived_ms)) = latest {
            let point = match archived_ms {
                Some(time) => Some(folder.point(time).await?),
                None => None,
            };
            return Selection::new(folder, manifest, point);
        }
        let problem = match (backup, at_ms) {
            (Some(id), None) => format!("backup {id} is incomplete"),
            (_, Some(_)) => "no complete backup is as old as that time".to_owned(),
            (None, None) => "the target has no complete backup".to_owned(),
        };
        Err(not_found(format!("{problem}; `orbit backup list` shows what can be restored")))
    }

    async fn folders_of_one_cluster(self, cluster: Option<&str>) -> Result<Vec<Folder<'a>>> {
        let folders = self.folders(cluster).await?;
        let clusters: std::collections::BTreeSet<_> = folders.iter().map(|folder| &folder.cluster).collect_tree();
        if clusters.len() > 1 {
            let message = format!("the target has backups of the clusters {clusters:?}; name a cluster or a backup");
            return Err(Error::new(Code::InvalidRequest, message));
        }
        Ok(folders)
    }

    /// Reads every file that a restore to any of the backup's restore points needs.
    pub async fn verify(mut self, id: &str) -> Result<pb::VerifyBackupResponse> {
        self.0 = self.0.with_long_retries().unwrap_or(self.0);
        let folder = self.find(id, None).await?;
        let incomplete = || not_found(format!("backup {id} is incomplete, so it cannot be verified or restored"));
        let manifest = folder.manifest().await?.ok_or_else(incomplete)?;
        let mut report = pb::VerifyBackupResponse { id: folder.id.clone(), files: 1, ..Default::default() };
        let mut last_point = None;
        for time in folder.point_times().await? {
            report.files += 1;
            last_point = note(&mut report, folder.point(time).await)?.or(last_point);
        }
        let selection = Selection::new(&folder, manifest, last_point)?;
        report.restore_until_ms = selection.point.time_ms;
        for group in 0..selection.groups() {
            let segments = note(&mut report, selection.log(&folder, group).await)?.unwrap_or_default();
            let paths =
                selection.image(&folder, group).into_iter().chain(segments.into_iter().map(|segment| segment.path));
            let reads: Vec<_> =
                paths.map(|path| async move { self.0.get(&path).await.map(|bytes| bytes.len()) }).collect();
            let mut sizes = stream::iter(reads).buffered(READS_MAX);
            while let Some(size) = sizes.next().await {
                report.files += 1;
                report.bytes += note(&mut report, size)?.unwrap_or(0) as u64;
            }
        }
        Ok(report)
    }

    /// The folders of a cluster that pruning may delete: complete backups that are not needed to restore any time
    /// since `since_ms`, and incomplete ones that have `failed` or are older than a complete one. Unreadable backups
    /// are kept.
    pub(super) async fn expired(self, cluster: &str, since_ms: u64, failed: Option<&str>) -> Result<Vec<Folder<'a>>> {
        let (mut expired, mut complete) = (Vec::new(), Vec::new());
        for folder in self.folders(Some(cluster)).await? {
            match folder.manifest().await {
                Ok(Some(manifest)) => complete.push((time_of(&manifest), folder)),
                Ok(None) if !complete.is_empty() || failed == Some(&folder.id) => expired.push(folder),
                Err(error) if BackupFault::of(&error) == Some(BackupFault::Target) => return Err(error),
                Ok(None) | Err(_) => {}
            }
        }
        // Keep the newest backup from before the period, and any older one whose archive reaches beyond that backup.
        let base_ms = complete.iter().map(|(time_ms, _)| *time_ms).filter(|time_ms| *time_ms <= since_ms).max();
        for (time_ms, folder) in complete {
            if Some(time_ms) < base_ms && folder.point_times().await?.last().copied() <= base_ms {
                expired.push(folder);
            }
        }
        expired.sort_by(|a, b| b.id.cmp(&a.id));
        Ok(expired)
    }
}

/// Finds and reads the start marker of a new backup with the requests that a restore uses. A target may accept files
/// that it cannot list or return.
pub(super) async fn probe(folder: &Folder<'_>) -> Result<()> {
    let own = folder.path("");
    let read = async {
        for (parent, name) in [("", &*folder.cluster), (&*folder.cluster, &*folder.id), (&*own, "started")] {
            if !folder.store.list(parent).await?.iter().any(|listed| listed == name) {
                return Err(BackupFault::Target.error("the target does not list a file that was just written"));
            }
        }
        folder.store.get(&folder.path("started")).await.map(drop)
    };
    read.await.map_err(|error| {
        BackupFault::Target.error(format!(
            "a backup could not be restored: {}; allow listing and reading, and check that an S3 endpoint names the \
             bucket only if AWS_VIRTUAL_HOSTED_STYLE_REQUEST is true",
            error.message
        ))
    })
}

/// Deletes the manifest first and the start marker last, so that an interrupted deletion leaves an incomplete backup.
pub(super) async fn delete(folder: &Folder<'_>) -> Result<()> {
    folder.store.delete(&folder.path("manifest")).await?;
    for name in ["images/", "log/", "points/", ""] {
        folder.store.delete_folder(&folder.path(name)).await?;
    }
    Ok(())
}

/// Adds a missing or damaged file to the report. Other errors end the verification.
fn note<T>(report: &mut pb::VerifyBackupResponse, result: Result<T>) -> Result<Option<T>> {
    match result {
        Err(error) if matches!(BackupFault::of(&error), Some(BackupFault::Missing | BackupFault::Damaged)) => {
            report.problems_total += 1;
            report.problems.extend((report.problems.len() < PROBLEMS_MAX).then_some(error.message));
            Ok(None)
        }
        result => result.map(Some),
    }
}

async fn describe(folder: Folder<'_>) -> Result<pb::Backup> {
    let backup = |status: &str| pb::Backup {
        id: folder.id.clone(),
        cluster: folder.cluster.clone(),
        status: status.to_owned(),
        ..pb::Backup::default()
    };
    let manifest = match folder.manifest().await {
        Ok(Some(manifest)) => manifest,
        Ok(None) => return Ok(backup("INCOMPLETE")),
        Err(error) if BackupFault::of(&error) == Some(BackupFault::Target) => return Err(error),
        Err(error) => return Ok(pb::Backup { error: Some(error.message), ..backup("UNREADABLE") }),
    };
    let (times, groups) = (folder.point_times().await?, manifest.images.len() as u32);
    Ok(pb::Backup {
        restore_from_ms: Some(time_of(&manifest)),
        restore_until_ms: Some(times.last().copied().unwrap_or_else(|| time_of(&manifest))),
        restore_points: times.len() as u64 + 1,
        groups,
        groups_done: groups,
        bytes: manifest.images.iter().map(|image| image.bytes).sum(),
        version: Some(manifest.version),
        ..backup("COMPLETE")
    })
}

#[cfg(test)]
mod tests;
