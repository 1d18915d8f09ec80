//! Chooses the moment of a power cut. Data stays unsynced only briefly, so most cuts are timed to follow a write
//! immediately.

use std::path::{Path, PathBuf};
use std::time::Duration;

use orbit_harness::Node;
use rand::RngExt;
use rand::rngs::SmallRng;
use tokio::time::sleep;

use crate::support::Shared;

/// If the awaited write is never seen, the power is cut after this many acknowledgements.
const ACKS_MAX: u64 = 1_000;

#[derive(Debug, Clone, Copy)]
pub enum Trigger {
    /// After a random number of acknowledgements.
    Progress,
    /// Right after an append to the write-ahead log of the log database.
    LogWrite,
    /// Shortly after the database in this folder creates a table file.
    Flush(&'static str),
    /// Right after an append to the manifest of the database in this folder.
    ManifestWrite(&'static str),
}

impl Trigger {
    /// Returns when the power of `node` should be cut.
    pub async fn wait(self, node: &Node, shared: &Shared, random: &mut SmallRng) {
        let data = node.disk(|disk| Ok(disk.data())).unwrap();
        let (acks, delay) = (random.random_range(20..100), Duration::from_millis(random.random_range(0..60)));
        shared.progress(acks).await;
        let write = async {
            match self {
                Self::Progress => {}
                Self::LogWrite => append(&data.join("log"), ".log").await,
                Self::ManifestWrite(database) => append(&data.join(database), "MANIFEST-").await,
                Self::Flush(database) => {
                    new_table(&data.join(database)).await;
                    sleep(delay).await;
                }
            }
        };
        tokio::select! {
            () = write => {}
            () = shared.progress(ACKS_MAX) => println!("{self:?} was not seen; cutting anyway"),
        }
    }
}

async fn append(database: &Path, pattern: &str) {
    let length = || Some(newest(database, pattern)?.metadata().ok()?.len());
    let before = length();
    // Poll instead of sleeping, because a sync can be shorter than the resolution of a timer.
    while length() == before {
        tokio::task::yield_now().await;
    }
}

async fn new_table(database: &Path) {
    let before = newest(database, ".sst");
    while newest(database, ".sst") <= before {
        sleep(Duration::from_millis(2)).await;
    }
}

/// The file with the highest number among those whose name contains `pattern`.
fn newest(database: &Path, pattern: &str) -> Option<PathBuf> {
    let paths = std::fs::read_dir(database).unwrap().flatten().map(|entry| entry.path());
    paths.filter(|path| path.file_name().is_some_and(|name| name.to_string_lossy().contains(pattern))).max()
}
