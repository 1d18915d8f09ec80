//! Reloads credentials and certificates when their files change.
//!
//! The files' contents are polled, which also detects a symlink swap by Kubernetes. New contents are loaded only after
//! two polls have read the same bytes. This avoids loading a half-written file, or a certificate without its new key.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use crate::util::read_bytes;

const POLL: Duration = Duration::from_millis(500);
/// Number of polls between attempts to reload files that failed validation. Unchanged files are retried, because a new
/// certificate may not be valid yet.
const RETRY_POLLS: u32 = 20;

/// The last valid value that was loaded from a set of watched files.
pub struct Watched<T>(watch::Receiver<Arc<T>>);

impl<T> Clone for Watched<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> std::fmt::Debug for Watched<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watched").finish_non_exhaustive()
    }
}

impl<T: Send + Sync + 'static> Watched<T> {
    /// Like [`Reloader::watch`], but polls in its own task, which ends when the last clone is dropped. Without a Tokio
    /// runtime, the value is never reloaded.
    pub fn start(
        what: &'static str,
        files: Vec<Option<PathBuf>>,
        load: impl Fn() -> Result<T, String> + Send + 'static,
    ) -> Result<Self, String> {
        let mut reloader = Reloader::default();
        let watched = reloader.watch(what, files, load)?;
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(reloader.run());
        }
        Ok(watched)
    }
}

impl<T> Watched<T> {
    pub fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.borrow())
    }

    /// Runs `check` on the value after each reload, and returns its first error.
    pub(crate) async fn first_error<E>(mut self, check: impl Fn(&T) -> Result<(), E>) -> E {
        loop {
            self.changed().await;
            if let Err(error) = check(&self.get()) {
                return error;
            }
        }
    }

    pub(crate) async fn changed(&mut self) {
        if self.0.changed().await.is_err() {
            std::future::pending::<()>().await;
        }
    }
}

#[derive(Default)]
pub(crate) struct Reloader {
    /// The jobs to run at every poll. A job is removed once it returns false.
    polls: Vec<Box<dyn FnMut() -> bool + Send>>,
    changes: watch::Sender<()>,
}

impl Reloader {
    /// A channel that is notified after every successful reload.
    pub(crate) fn changes(&self) -> watch::Sender<()> {
        self.changes.clone()
    }

    /// Loads a value now, and again whenever one of the files changes.
    pub(crate) fn watch<T: Send + Sync + 'static>(
        &mut self,
        what: &'static str,
        files: Vec<Option<PathBuf>>,
        load: impl Fn() -> Result<T, String> + Send + 'static,
    ) -> Result<Watched<T>, String> {
        let files: Vec<_> = files.into_iter().flatten().collect();
        let mut loaded = fingerprint(&files);
        let (sender, receiver) = watch::channel(Arc::new(load()?));
        let (changes, mut previous, mut unchanged_polls) = (self.changes(), loaded, 0_u32);
        self.polls.push(Box::new(move || {
            let now = fingerprint(&files);
            unchanged_polls =
                if std::mem::replace(&mut previous, now) == now { unchanged_polls.wrapping_add(1) } else { 0 };
            if now == loaded || unchanged_polls % RETRY_POLLS != 1 {
                return !files.is_empty() && !sender.is_closed();
            }
            match load() {
                _ if fingerprint(&files) != now => {}
                Ok(value) => {
                    loaded = now;
                    sender.send_replace(Arc::new(value));
                    changes.send_replace(());
                    tracing::info!("reloaded the {what}");
                }
                Err(error) if unchanged_polls == 1 => {
                    tracing::error!(error, "cannot reload the {what}; keeping the old ones")
                }
                Err(_) => {}
            }
            true
        }));
        Ok(Watched(receiver))
    }

    /// Runs a blocking job at every poll.
    pub(crate) fn poll(&mut self, mut job: impl FnMut() + Send + 'static) {
        self.polls.push(Box::new(move || {
            job();
            true
        }));
    }

    pub(crate) async fn run(self) {
        let mut polls = self.polls;
        while !polls.is_empty() {
            tokio::time::sleep(POLL).await;
            let polled = tokio::task::spawn_blocking(move || {
                polls.retain_mut(|poll| poll());
                polls
            });
            polls = polled.await.unwrap_or_default();
        }
    }
}

fn fingerprint(files: &[PathBuf]) -> u64 {
    let mut hasher = DefaultHasher::new();
    files.iter().for_each(|file| read_bytes(file).hash(&mut hasher));
    hasher.finish()
}
