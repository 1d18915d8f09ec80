//! Uploads the rows and the log of this node's replicas, one file per request of the coordinator.

use std::sync::{Arc, Weak};
use std::time::Duration;

use orbit_raft::internal::{GroupHandle, SnapshotHandle, export_rows};
use orbit_wire::engine::BackupImage;
use orbit_wire::node::{UploadAnswer, UploadLog, UploadRows};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::layout::Folder;
use super::store::BackupFault;
use crate::error::{Code, Error, Result};
use crate::failure::of_storage;
use crate::peer::PeerClient;
use crate::task::spawn_boxed;

/// Approximate size of a file. It bounds the memory that a backup or a restore needs.
pub(super) const FILE_BYTES_MAX: u64 = 8 << 20;
/// A snapshot is released after this long without a request. Its coordinator is then probably gone.
const IDLE_TIME_MAX: Duration = Duration::from_secs(120);
/// Time for this replica to apply the entries that it is asked for.
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(5);

/// Holds the image that this node is uploading. A cluster uploads one at a time.
pub(super) struct Uploader(Arc<Mutex<Option<ImageUpload>>>);

struct ImageUpload {
    snapshot: SnapshotHandle,
    /// The files written so far.
    image: BackupImage,
    next_key: Vec<u8>,
    used_at: Instant,
}

impl Uploader {
    pub(super) fn new() -> Self {
        Self(Arc::default())
    }

    /// Releases the snapshot, once no request is using it.
    pub(super) async fn release(&self) {
        *self.0.lock().await = None;
    }

    /// Uploads the next file of an image. The first request takes the snapshot.
    pub(super) async fn rows(
        &self,
        peers: &PeerClient,
        group: &GroupHandle,
        folder: &Folder<'_>,
        request: UploadRows,
    ) -> Result<UploadAnswer> {
        let mut current = self.0.lock().await;
        if request.file == 0 {
            // Catch up first, so that the image is not older than the log that the coordinator archives for it. This
            // also keeps a new, still empty replica from uploading an image.
            peers.read_index(group, None).await?;
            let snapshot = group.hold_state().await.map_err(of_storage)?;
            let image = BackupImage { upload: request.upload, index: snapshot.at().index, ..BackupImage::default() };
            *current = Some(ImageUpload { snapshot, image, next_key: Vec::new(), used_at: Instant::now() });
            spawn_boxed(release_when_idle(Arc::downgrade(&self.0), request.upload));
        }
        let is_asked_for =
            |upload: &&mut ImageUpload| (upload.image.upload, upload.image.files) == (request.upload, request.file);
        let unknown = || Error::new(Code::NotFound, "the node no longer has the snapshot that it was uploading");
        let upload = current.as_mut().filter(is_asked_for).ok_or_else(unknown)?;
        upload.used_at = Instant::now();

        let (from, bytes_max) = (upload.next_key.clone(), request.bytes_max.clamp(1, FILE_BYTES_MAX) as usize);
        let chunk = upload.snapshot.read(move |reader| export_rows(reader, &from, bytes_max)).await;
        let chunk = chunk.and_then(|chunk| chunk).map_err(of_storage)?;
        let bytes = chunk.bytes.len() as u64;
        folder.store.put(&folder.image_path(group.id().get(), request.upload, request.file), chunk.bytes).await?;
        (upload.image.files, upload.image.bytes) = (request.file + 1, upload.image.bytes + bytes);
        let answer =
            UploadAnswer { image: Some(upload.image), is_complete: chunk.next.is_none(), ..Default::default() };
        match chunk.next {
            Some(key) => (upload.next_key, upload.used_at) = (key, Instant::now()),
            None => *current = None,
        }
        Ok(answer)
    }
}

async fn release_when_idle(current: Weak<Mutex<Option<ImageUpload>>>, number: u64) {
    loop {
        tokio::time::sleep(IDLE_TIME_MAX).await;
        let Some(current) = current.upgrade() else { return };
        let mut current = current.lock().await;
        current.take_if(|upload| upload.used_at.elapsed() >= IDLE_TIME_MAX);
        if current.as_ref().is_none_or(|upload| upload.image.upload != number) {
            return;
        }
    }
}

/// Uploads the first segment of a range of the log.
pub(super) async fn log(group: &GroupHandle, folder: &Folder<'_>, request: UploadLog) -> Result<UploadAnswer> {
    let UploadLog { first, last } = request;
    let applied = group.wait_for(Box::new(|now| now.applied.is_some_and(|id| id.index >= last)));
    let behind = || Error::new(Code::NoLeader, "the replica lags behind");
    tokio::time::timeout(CATCH_UP_TIME_MAX, applied).await.ok().flatten().ok_or_else(behind)?;
    let (number, group) = (group.id().get(), group.clone());
    let exported = group.blocking_pool().run(move || group.export_log(first..=last, FILE_BYTES_MAX as usize)).await;
    let exported = exported.ok_or_else(|| Error::new(Code::Internal, "reading the log failed"))?.map_err(of_storage)?;
    let purged =
        || BackupFault::Purged.error(format!("entry {first} of group {number} was purged before it was archived"));
    let (bytes, last) = exported.ok_or_else(purged)?;
    folder.store.put(&folder.segment_path(number, first..=last), bytes).await?;
    Ok(UploadAnswer { next_index: last + 1, ..UploadAnswer::default() })
}
