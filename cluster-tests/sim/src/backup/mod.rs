//! Backups under faults, and the checks of their restore points.
//!
//! - `store`: the in-memory backup target;
//! - `messenger`: a caller whose executions send many messages between shards;
//! - `restore`: restores the backups after the run, and checks each restored node.

use std::sync::Arc;
use std::time::Duration;

use orbit_actors::internal::{BackupSettings, BackupStore, DEFAULT_TARGET};
use rand::RngExt;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};

pub(crate) mod messenger;
pub(crate) mod restore;
pub(crate) mod store;

/// The backups of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupPlan {
    /// Time between full backups.
    pub interval_ms: u64,
    /// Time between restore points.
    pub point_interval_ms: u64,
    /// Bytes that a full backup reads per second. This is also the size of an image's files.
    pub rate_bytes: u64,
    /// Maximum latency of the target, in each direction.
    pub latency_max_ms: u64,
    /// Number of additional callers that run executions with many messages.
    pub messengers: usize,
    /// Maximum number of restore points to check, besides the backups themselves and the last point.
    pub points_max: usize,
}

impl BackupPlan {
    /// Random settings with a light load.
    pub(crate) fn any(rng: &mut SmallRng) -> Self {
        Self {
            interval_ms: rng.random_range(8_000..20_000),
            point_interval_ms: [300, 1_000][rng.random_range(0..2)],
            rate_bytes: [256 << 10, 32 << 20][rng.random_range(0..2)],
            latency_max_ms: [2, 20, 100][rng.random_range(0..3)],
            messengers: 1,
            points_max: 3,
        }
    }

    pub(crate) fn settings(&self, store: Arc<dyn BackupStore>) -> BackupSettings {
        BackupSettings {
            targets: [(DEFAULT_TARGET.to_owned(), store)].into(),
            interval: Some(Duration::from_millis(self.interval_ms)),
            restore_point_interval: Duration::from_millis(self.point_interval_ms),
            rate_bytes: self.rate_bytes,
            ..BackupSettings::default()
        }
    }
}
