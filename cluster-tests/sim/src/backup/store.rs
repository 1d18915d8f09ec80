//! An in-memory backup target, with seeded latency and outages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use orbit_actors::error::Result;
use orbit_actors::internal::{BackupFault, BackupStore};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use tokio::time::sleep;

use crate::machine::lock;

type Files = BTreeMap<String, Bytes>;

/// One client's connection to the target. Clients share the files, but each has its own latency and outages.
#[derive(Debug)]
pub(crate) struct MemoryStore {
    files: Arc<Mutex<Files>>,
    latency_max_ms: u64,
    rng: Mutex<SmallRng>,
    /// If true, requests fail.
    pub(crate) is_down: AtomicBool,
    /// If true, requests never return.
    pub(crate) hangs: AtomicBool,
}

impl MemoryStore {
    /// An empty target, without latency.
    pub(crate) fn new() -> Self {
        Self::of(Arc::default(), 0, 0)
    }

    /// Another connection to the same files.
    pub(crate) fn connect(&self, latency_max_ms: u64, seed: u64) -> Self {
        Self::of(Arc::clone(&self.files), latency_max_ms, seed)
    }

    fn of(files: Arc<Mutex<Files>>, latency_max_ms: u64, seed: u64) -> Self {
        let rng = Mutex::new(SmallRng::seed_from_u64(seed));
        Self { files, latency_max_ms, rng, is_down: AtomicBool::new(false), hangs: AtomicBool::new(false) }
    }

    /// Carries a request or a response.
    async fn transmit(&self) -> Result<()> {
        let latency_ms = lock(&self.rng).random_range(0..=self.latency_max_ms);
        if latency_ms > 0 {
            sleep(Duration::from_millis(latency_ms)).await;
        }
        if self.hangs.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
        match self.is_down.load(Ordering::Relaxed) {
            true => Err(BackupFault::Target.error("the simulated target is down")),
            false => Ok(()),
        }
    }

    /// An outage may lose only the response, so a write that fails may have taken effect.
    fn request<'a, T: Send + 'a>(
        &'a self,
        operation: impl FnOnce(&mut Files) -> Result<T> + Send + 'a,
    ) -> BoxFuture<'a, Result<T>> {
        Box::pin(async move {
            self.transmit().await?;
            let result = operation(&mut lock(&self.files));
            self.transmit().await?;
            result
        })
    }
}

/// The rest of `path`, if it is below `folder`.
fn below<'a>(path: &'a str, folder: &str) -> Option<&'a str> {
    match folder.trim_end_matches('/') {
        "" => Some(path),
        folder => path.strip_prefix(folder)?.strip_prefix('/'),
    }
}

impl BackupStore for MemoryStore {
    fn put<'a>(&'a self, path: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<()>> {
        self.request(move |files| {
            files.insert(path.to_owned(), bytes);
            Ok(())
        })
    }

    fn get<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Bytes>> {
        let missing = move || BackupFault::Missing.error(format!("{path} does not exist"));
        self.request(move |files| files.get(path).cloned().ok_or_else(missing))
    }

    fn list<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<Vec<String>>> {
        self.request(move |files| {
            let names: BTreeSet<_> = files.keys().filter_map(|path| below(path, folder)?.split('/').next()).collect();
            // Reverse the names, to expose callers that rely on their order.
            Ok(names.into_iter().rev().map(ToOwned::to_owned).collect())
        })
    }

    fn delete<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<()>> {
        self.request(move |files| {
            files.remove(path);
            Ok(())
        })
    }

    fn delete_folder<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<()>> {
        self.request(move |files| {
            files.retain(|path, _| below(path, folder).is_none());
            Ok(())
        })
    }
}
