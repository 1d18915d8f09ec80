//! A folder or a bucket that holds backups.

use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, TryStreamExt};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt};
use orbit_actors::error::{Error, Result};
use orbit_actors::internal::{BackupFault, BackupStore};

use super::envelope::{FILE_BYTES_MAX, Keys};
use super::s3::{self, Clients};
use crate::config::{BackupFiles, Location};
use crate::private_files;
use crate::reload::Watched;
use crate::tls::with_advice;

/// Maximum characters quoted from a store's error. The full error can contain a whole response.
const CAUSE_CHARS_MAX: usize = 600;
const LIST_RETRY_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct Target {
    location: Location,
    clients: Watched<Clients>,
    /// Selects the client that reads and lists.
    reader: fn(&Clients) -> &dyn ObjectStore,
    /// The same target, with a reader that retries for minutes.
    long_retries: Option<Box<Self>>,
    /// The same target, which encrypts with the key of 0.8.0.
    legacy: Option<Box<Self>>,
    is_legacy: bool,
    /// Further attempts at a listing whose response broke off, which the client does not retry.
    list_retries: u32,
    prefix: Path,
    keys: Watched<Keys>,
}

impl Target {
    /// Reads the key, credential and CA files, and reloads them when they change.
    pub fn open(location: &Location, files: &BackupFiles) -> Result<Self, String> {
        let key_file = files.key.clone();
        let read_keys = move || key_file.as_deref().map_or_else(|| Ok(Keys::default()), Keys::read);
        let keys = Watched::start("backup keys", vec![files.key.clone()], read_keys)?;
        let (clients, prefix) = match location {
            Location::Folder(folder) => {
                let load = || Ok(Clients::of(Arc::new(LocalFileSystem::new().with_fsync(true))));
                (Watched::start("backup folder", Vec::new(), load)?, Path::from_absolute_path(folder))
            }
            Location::Bucket(bucket) => (s3::watch(bucket, files)?, Path::from_url_path(&bucket.prefix)),
        };
        let prefix = prefix.map_err(|error| format!("{location} cannot be a backup target: {error}"))?;
        let location = location.clone();
        let target = Self {
            location,
            clients,
            reader: |clients| &*clients.usual,
            long_retries: None,
            legacy: None,
            is_legacy: false,
            list_retries: 1,
            prefix,
            keys,
        };
        let long_retries = Self { reader: |clients| &*clients.long_retries, list_retries: 300, ..target.clone() };
        let legacy = Some(Box::new(Self { is_legacy: true, ..target.clone() }));
        Ok(Self { long_retries: Some(Box::new(long_retries)), legacy, ..target })
    }

    fn path(&self, path: &str) -> Path {
        self.prefix.parts().chain(Path::from(path).parts()).collect()
    }

    fn failed(&self, action: &str, cause: &dyn Display) -> Error {
        let cause: String = cause.to_string().chars().take(CAUSE_CHARS_MAX).collect();
        let cause = cause.split_whitespace().collect::<Vec<_>>().join(" ");
        BackupFault::Target.error(format!("cannot {action} {}: {}", self.location, with_advice(cause)))
    }

    /// Runs `job` with the current keys on a blocking thread. Used to compress and encrypt a file, or to reverse that.
    async fn with_keys(
        &self,
        job: impl FnOnce(Arc<Keys>) -> Result<Vec<u8>, String> + Send + 'static,
    ) -> Result<Bytes, String> {
        let keys = self.keys.get();
        tokio::task::spawn_blocking(move || job(keys)).await.map_err(|error| error.to_string())?.map(Bytes::from)
    }

    async fn write(&self, path: &str, contents: Bytes) -> Result<()> {
        let (name, legacy) = (path.to_owned(), self.keys.get().legacy().filter(|_| self.is_legacy));
        let file = self.with_keys(move |keys| legacy.as_ref().unwrap_or(&keys).seal(&name, &contents)).await;
        let file = file.map_err(|cause| self.failed("write to", &cause))?;
        let created = self.on_local_file(path, |file| file.parent().map_or(Ok(()), private_files::create_dir)).await;
        created.map_err(|error| self.failed("write to", &error))?;
        self.upload(path, file).await?;
        // `object_store` cannot set a mode. Ignore a failure, because some network file systems have no modes.
        let _ = self.on_local_file(path, private_files::restrict).await;
        Ok(())
    }

    /// Runs `job` on a blocking thread, unless the target is a bucket.
    async fn on_local_file(&self, path: &str, job: fn(&std::path::Path) -> io::Result<()>) -> io::Result<()> {
        let Location::Folder(root) = &self.location else { return Ok(()) };
        let file = root.join(Path::from(path).as_ref());
        tokio::task::spawn_blocking(move || job(&file)).await?
    }

    async fn upload(&self, path: &str, file: Bytes) -> Result<()> {
        let (clients, path) = (self.clients.get(), self.path(path));
        let needs_checksum = clients.needs_checksum.load(Ordering::Relaxed);
        let store = if needs_checksum { &clients.fallback } else { &clients.usual };
        let mut written = store.put(&path, file.clone().into()).await;
        if !needs_checksum && written.as_ref().is_err_and(asks_for_checksum) {
            written = clients.fallback.put(&path, file.into()).await;
            clients.needs_checksum.store(written.is_ok(), Ordering::Relaxed);
        }
        written.map(drop).map_err(|error| self.failed("write to", &error))
    }

    async fn read(&self, path: &str) -> Result<Bytes> {
        let damaged = |cause| BackupFault::Damaged.error(format!("{path} cannot be read: {cause}"));
        let file = match (self.reader)(&self.clients.get()).get(&self.path(path)).await {
            Ok(file) if file.meta.size > FILE_BYTES_MAX as u64 => {
                return Err(damaged(format!("it is larger than {FILE_BYTES_MAX} bytes")));
            }
            Ok(file) => file.bytes().await.map_err(|error| self.failed("read from", &error))?,
            // Report the file as missing, unless the error names the bucket: S3 also answers 404 if the whole bucket is
            // missing.
            Err(error @ object_store::Error::NotFound { .. }) if !error.to_string().contains("NoSuchBucket") => {
                return Err(BackupFault::Missing.error(format!("{path} is missing")));
            }
            Err(error) => return Err(self.failed("read from", &error)),
        };
        let name = path.to_owned();
        self.with_keys(move |keys| keys.open(&name, &file)).await.map_err(damaged)
    }

    async fn names(&self, folder: &str) -> Result<Vec<String>> {
        let mut retries = 0..self.list_retries;
        let listed = loop {
            match (self.reader)(&self.clients.get()).list_with_delimiter(Some(&self.path(folder))).await {
                Err(error) if error.to_string().contains("list response body") && retries.next().is_some() => {
                    tokio::time::sleep(LIST_RETRY_DELAY).await;
                }
                listed => break listed.map_err(|error| self.failed("list", &error))?,
            }
        };
        let paths = listed.common_prefixes.iter().chain(listed.objects.iter().map(|object| &object.location));
        Ok(paths.filter_map(Path::filename).map(str::to_owned).collect())
    }

    async fn remove(&self, path: &str) -> Result<()> {
        match self.clients.get().fallback.delete(&self.path(path)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(self.failed("delete from", &error)),
        }
    }

    async fn remove_folder(&self, folder: &str) -> Result<()> {
        // Remove a local folder directly, because `object_store` would leave behind directories and the temporary files
        // of interrupted writes.
        if let Location::Folder(root) = &self.location {
            return match tokio::fs::remove_dir_all(root.join(folder)).await {
                Err(error) if error.kind() != ErrorKind::NotFound => Err(self.failed("delete from", &error)),
                _ => Ok(()),
            };
        }
        let (clients, folder) = (self.clients.get(), self.path(folder));
        // Stores without `DeleteObjects` refuse it in many ways, so fall back after any error.
        if remove_objects(&*clients.usual, &folder).await.is_ok() {
            return Ok(());
        }
        remove_objects(&*clients.fallback, &folder).await.map_err(|error| self.failed("delete from", &error))
    }
}

fn asks_for_checksum(error: &object_store::Error) -> bool {
    let text = error.to_string().to_lowercase();
    ["content-md5", "x-amz-checksum"].iter().any(|header| text.contains(header))
}

async fn remove_objects(store: &dyn ObjectStore, folder: &Path) -> object_store::Result<()> {
    let paths = store.list(Some(folder)).map_ok(|object| object.location).boxed();
    store.delete_stream(paths).try_for_each(|_| std::future::ready(Ok(()))).await
}

impl BackupStore for Target {
    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>> {
        self.write(path, bytes).boxed()
    }

    fn get<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Bytes>> {
        self.read(path).boxed()
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<String>>> {
        self.names(folder).boxed()
    }

    fn delete<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        self.remove(path).boxed()
    }

    fn delete_folder<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<()>> {
        self.remove_folder(folder).boxed()
    }

    fn key_ids(&self) -> Result<Vec<u64>> {
        self.keys.get().ids().map_err(|cause| self.failed("write to", &cause))
    }

    fn with_legacy_key(&self) -> Option<&dyn BackupStore> {
        Some(self.keys.get().legacy().and(self.legacy.as_deref())?)
    }

    fn with_long_retries(&self) -> Option<&dyn BackupStore> {
        Some(self.long_retries.as_deref()?)
    }
}
